#include "sql/statement.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <variant>

namespace weir::sql {
namespace {

ChangeConnector connector_of(const std::string& text) {
    const Statement statement = ::weir::test::ok(parse(text));
    CHECK_FALSE(is_read(statement));
    return std::get<ChangeConnector>(statement);
}

TEST_CASE("statements about sinks and sources") {
    const ChangeConnector sink =
        connector_of("create sink if not exists h from orders into lake('it''s') every 1m FORMAT Iceberg FROM NOW");
    CHECK((sink.verb == ChangeConnector::Verb::create && !sink.is_source && sink.is_optional));
    CHECK((sink.name == "h" && sink.relation == "orders" && sink.connection == "lake" && sink.target == "it's"));
    CHECK((sink.format == "iceberg" && sink.every_ms == 60'000 && sink.from == ChangeConnector::From::now));
    CHECK(connector_of("CREATE SINK h FROM orders INTO hook").target.empty());
    const ChangeConnector source = connector_of("CREATE SOURCE d FROM lake('in/*.csv') INTO orders");
    CHECK((source.is_source && source.relation == "orders" && source.target == "in/*.csv"));
    CHECK_FALSE(source.follows);
    CHECK(connector_of("CREATE SOURCE d FROM logs('app.log') INTO app FOLLOW FORMAT RAW").follows);
    CHECK(connector_of("RESUME SINK h FROM '1970-01-02'").from_ms == 86'400'000);
    CHECK(connector_of("PAUSE SOURCE d").verb == ChangeConnector::Verb::pause);
    CHECK(connector_of("DROP SINK IF EXISTS h").is_optional);
    const ChangeConnector strict = connector_of("CREATE SINK h FROM v INTO pg('v') ON ERROR STOP OVERWRITE");
    CHECK((strict.stops_on_error && strict.overwrites && !sink.stops_on_error && !sink.overwrites));
    CHECK(connector_of("CREATE SINK h FROM s INTO pg('t') KEY (k) DELETE ON TOMBSTONE ON ERROR STOP")
              .deletes_on_tombstone);
    CHECK(connector_of("RESUME SINK h SKIP").skips);
    CHECK(connector_of("RESUME SINK h FROM NOW OVERWRITE").overwrites);
    CHECK(connector_of("ALTER SINK h RESEND DEAD LETTERS").verb == ChangeConnector::Verb::resend);
    CHECK(connector_of("ALTER SINK h DISCARD DEAD LETTERS").verb == ChangeConnector::Verb::discard);
}

TEST_CASE("mistakes in statements about sinks and sources") {
    const auto refuses = [](const char* text, const char* why) {
        const auto parsed = parse(text);
        REQUIRE_FALSE(parsed);
        INFO(parsed.error().detail);
        CHECK(parsed.error().detail.find(why) != std::string::npos);
    };
    refuses("RESUME SOURCE d SKIP", "end of the statement");
    refuses("ALTER SINK h RENAME TO i", "RESEND, DISCARD, VERIFY");
    refuses("PAUSE h", "SINK or SOURCE");
    refuses("CREATE SINK h FROM orders INTO pg(orders)", "single quotes");
    refuses("CREATE SINK h FROM orders pg('a')", "INTO");
    refuses("CREATE SINK h FROM orders INTO pg('a') FROM 'soon'", "NOW, BEGINNING or a time");
    refuses("CREATE SINK h FROM orders INTO pg('a') EVERY 0", "longer than 0");
    refuses("CREATE SOURCE d FROM lake('a') INTO orders EVERY 1m", "end of the statement");
    refuses("CREATE SOURCE d FROM db('a', 'b') INTO orders", "with INTO, a source reads one target");
    refuses("CREATE SOURCE d FROM db('a') PREFIX p INTO orders", "with INTO, a source reads one target");
    refuses("CREATE SOURCE d FROM db('a.*') ON ERROR SKIP", "CONTINUE");
    refuses("ALTER SOURCE d RESEND DEAD LETTERS", "VERIFY");
    refuses("CREATE OR REPLACE SINK h FROM orders INTO pg('a')", "drop it first");
}

}  // namespace
}  // namespace weir::sql
