#include "http/detail/short_sql.h"

#include "fakes.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::http;
using namespace weir::http::test;

namespace {

// Answers whatever has a LIMIT; each read takes `takes_us`.
class FakeReads final : public query::ShortReads {
  public:
    Result<query::QuerySummary> read(const query::QueryRequest& request, query::ResultSink& sink) override {
        clock.us += takes_us;
        if (!has(request.sql, "LIMIT")) return Error{Errc::unsupported, "no page"};
        if (has(request.sql, "absent")) return Error{Errc::not_found, "no such column"};
        ++pages;
        sink.columns({{"n", "INTEGER"}});
        sink.row({store::Value::of(request.rows_max)});
        return query::QuerySummary{LogIndex(7), false, 1};
    }
    FakeClock clock;
    std::int64_t takes_us = 100;
    int pages = 0;
};

struct ShortWorld {
    FakeReads reads;
    FakeCatalog catalog;
    FakePool pool;
    obs::Metrics metrics;
    std::unique_ptr<os::Disk> disk = os::make_real_disk();
    ShortSql sql{{catalog, pool, metrics, *disk, reads.clock, nullptr, nullptr, nullptr, &reads}};

    std::optional<Answer> ask(std::string body, std::string query = {}, auth::Role role = auth::Role::reader) {
        Call call;
        call.body = std::move(body);
        call.query = std::move(query);
        call.caller.role = role;
        call.arrived_us = reads.clock.monotonic_us();
        call.committed = catalog.shard.committed();
        return sql.answer(call);
    }
};

constexpr const char* first_page = "SELECT n FROM v LIMIT 5";

}  // namespace

TEST_CASE("The loop answers a page itself, with the fields of other answers") {
    ShortWorld world;
    const auto rows = world.ask(first_page);
    REQUIRE(rows);
    CHECK(rows->status == 200);
    CHECK(rows->body ==
          "{\"columns\":[{\"name\":\"n\",\"type\":\"INTEGER\"}],\"rows\":[[9223372036854775807]],\"truncated\":false,"
          "\"applied_index\":\"0:7\",\"elapsed_ms\":0.100}\n");
    CHECK(rows->headers == "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n");
    const auto csv = world.ask(first_page, "format=csv");
    REQUIRE(csv);
    CHECK(csv->body == "n\n9223372036854775807\n");
    CHECK(has(csv->headers, "X-Applied-Index: 0:7\r\nX-Truncated: false\r\n"));
}

TEST_CASE("What has to wait, is refused or is no page goes to the workers") {
    ShortWorld world;
    CHECK_FALSE(world.ask("SELECT count(*) FROM v"));
    CHECK_FALSE(world.ask("SELECT absent FROM v LIMIT 5"));
    CHECK_FALSE(world.ask(first_page, "format=none"));
    CHECK_FALSE(world.ask(first_page, "min_index=0:8"));
    CHECK_FALSE(world.ask(first_page, "min_index=1:1"));
    CHECK_FALSE(world.ask(first_page, "timeout_ms=10001"));  // a reader may not
    CHECK(world.ask(first_page, "timeout_ms=10001", auth::Role::admin));
    CHECK(world.ask(first_page, "max_rows=10001"));
    CHECK_FALSE(world.ask(first_page + std::string(5000, ' ')));
    world.catalog.shard.visible_index = 6;  // committed, and not applied yet
    CHECK_FALSE(world.ask(first_page));
    CHECK(world.ask(first_page, "min_index=0:6"));
    world.catalog.shard.is_ready = false;
    CHECK_FALSE(world.ask(first_page, "min_index=0:6"));
}

TEST_CASE("Pages have half of the loop's time, and less where they are tried in vain") {
    ShortWorld world;
    int answered = 0;
    for (int i = 0; i < 10'000; ++i)  // one right behind the other
        answered += world.ask(first_page) ? 1 : 0;
    CHECK(answered < 500);
    answered = 0;
    for (int i = 0; i < 10'000; ++i) {
        world.reads.clock.us += 100;
        answered += world.ask(first_page) ? 1 : 0;
    }
    CHECK(answered >= 9'999);
    world.reads.clock.advance_s(1);
    REQUIRE(world.ask(first_page));
    for (int i = 0; i < 5; ++i)
        CHECK_FALSE(world.ask("SELECT absent FROM v LIMIT 5"));
    CHECK_FALSE(world.ask(first_page));
    world.reads.clock.advance_s(1);
    CHECK(world.ask(first_page));
}
