#include "sql/statement.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <variant>
#include <vector>

namespace weir::sql {
namespace {

ChangeAlert alert_of(const std::string& text) {
    const Statement statement = test::ok(parse(text));
    CHECK_FALSE(is_read(statement));
    return std::get<ChangeAlert>(statement);
}

TEST_CASE("an alert's query ends where its clauses begin") {
    const ChangeAlert all =
        alert_of("CREATE OR REPLACE ALERT a AS SELECT every, 'TO' FROM v -- x\nEVERY 1m FOR 5m TO ops;");
    CHECK(all.query == "SELECT every, 'TO' FROM v");
    CHECK((all.or_replace && all.every_ms == 60'000 && all.for_ms == 300'000 && all.connection == "ops"));
    const ChangeAlert least = alert_of("create alert if not exists a as with t as (select 1) select * from t");
    CHECK((least.is_optional && least.every_ms == 10'000 && least.for_ms == 0 && least.connection.empty()));
    const ChangeAlert silence = alert_of("SILENCE ALERT sys.node_down ON 'n2' FOR 2h");
    CHECK((silence.name == "sys.node_down" && silence.object == "n2" && silence.for_ms == 7'200'000));
    CHECK(alert_of("DROP ALERT IF EXISTS a").is_optional);
    CHECK(alert_of("TEST ALERT TO ops").verb == ChangeAlert::Verb::test);
}

TEST_CASE("EACH ends an alert's query, unless it is a name in it") {
    const ChangeAlert each = alert_of("CREATE ALERT a AS SELECT * FROM (SELECT 1) each (host, \"a b\") FOR 1m");
    CHECK(each.query == "SELECT * FROM (SELECT 1)");
    CHECK(each.each == std::vector<std::string>{"host", "a b"});
    for (const std::string query :
         {"WITH each (x) AS (SELECT 1) SELECT x AS each FROM each", "SELECT x FROM (SELECT 1) AS each (x)",
          "SELECT x FROM (SELECT 1) each (x) WHERE x"})
        CHECK(alert_of("CREATE ALERT a AS " + query + " TO ops").query == query);
}

TEST_CASE("mistakes in statements about alerts are named") {
    const auto f = [](const std::string& text, const std::string& want) {
        const auto parsed = parse(text);
        REQUIRE_FALSE(parsed);
        INFO(parsed.error().detail);
        CHECK(parsed.error().detail.find(want) != std::string::npos);
    };
    f("CREATE ALERT a AS DROP STREAM s", "expected SELECT");
    f("CREATE ALERT a AS SELECT 1 EVERY 99ms", "at least 100ms");
    f("CREATE ALERT a AS SELECT 1 EVERY 10", "expected a duration");
    f("CREATE ALERT a AS SELECT 1 TO ops FOR 1m", "EVERY, FOR, TO");
    f("CREATE ALERT a AS SELECT 1 AS x EVERY 1m EACH (x)", "EACH, EVERY, FOR, TO");
    f("CREATE ALERT a AS SELECT 1 AS x EACH ()", "a column of the query's result");
    f("CREATE ALERT a AS SELECT 1 AS x EACH (lower(x))", "only names");
    f("CREATE ALERT a AS SELECT 1 EACH (a, b, c, d, e, f, g, h, i)", "8 columns");
    f("CREATE ALERT a AS SELECT ?", "no parameters");
    f("CREATE ALERT a AS SELECT '" + std::string(16 << 10, 'x') + "'", "16 KiB");
    f("CREATE ALERT \"sys.a\" AS SELECT 1", "reserved");
    f("CREATE OR REPLACE ALERT IF NOT EXISTS a AS SELECT 1", "cannot be combined");
    f("SILENCE ALERT a", "FOR");
    f("SILENCE ALERT a ON b FOR 1h", "single quotes");
}

}  // namespace
}  // namespace weir::sql
