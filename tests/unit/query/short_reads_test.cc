#include "query/short_reads.h"

#include "os/clock.h"
#include "small_shard.h"
#include "support/sim_clock.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

struct PageText final : ResultSink {
    bool columns(const std::vector<QueryColumn>& columns) override {
        for (const QueryColumn& column : columns)
            text += column.name + ":" + column.type + " ";
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        text += "| " + shown(values);
        return true;
    }
    std::string text;
};

constexpr const char* pages_stream =
    "CREATE STREAM access (ts TIMESTAMP, path TEXT, EVENT TIME ts DELAY 1m) PARTITIONS 1";
constexpr const char* pages_view =
    "CREATE MATERIALIZED VIEW pages AS SELECT window_start, path, count(*) AS n FROM TUMBLE(access, 1h) GROUP BY 1, 2";

class PagesWorld {
  public:
    PagesWorld() {
        const auto access = shard_.add_stream(5, pages_stream);
        shard_.add_view(7, *access, pages_view);
        shard_.add_view(8, *access,
                        "CREATE MATERIALIZED VIEW slow AS SELECT window_end, count(*) AS n FROM TUMBLE(access, 1h) "
                        "GROUP BY 1",
                        "building");
        const std::string at = std::to_string(ms("2015-05-18"));
        shard_.exec("INSERT INTO v0_7 VALUES (x'01', " + at + ", 'a', 4), (x'02', " + at + ", 'b''s', 6), (x'03', " +
                    std::to_string(ms("2015-05-18T01:00:00Z")) + ", 'a', 5)");
        shard_.entry(*access, 1000, {{0, {{1, "{}"}}}});
        shard_.commit();
        reads_ = ShortReads::make(shard_.dir(), shard_.disk(), clock_);
    }
    // The columns and rows, or the error's name.
    std::string read(const std::string& sql, std::vector<OwnedValue> parameters = {}) {
        QueryRequest request;
        request.sql = sql;
        request.parameters = std::move(parameters);
        PageText sink;
        const auto summary = reads_->read(request, sink);
        return summary ? sink.text : errc_name(summary.error().code);
    }
    SmallShard& shard() { return shard_; }

  private:
    SmallShard shard_;
    os::SimClock clock_;
    std::unique_ptr<ShortReads> reads_;
};

}  // namespace

TEST_CASE("Only a page of one table is a short statement, by its words") {
    const auto text = [](std::string_view sql) {
        const auto page = parse_page_statement(sql);
        return page ? page->table + ": " + page->text + " " + std::to_string(page->literals.size()) : "no";
    };
    CHECK(text("SELECT a, \"b\" FROM v WHERE a = 'x''y' AND b >= 17 ORDER BY a DESC, b ASC LIMIT 100;") ==
          "v: SELECT a, \"b\" FROM v WHERE a = ? AND b >= ? ORDER BY a DESC, b ASC LIMIT ?; 3");
    CHECK(text("select * from \"my view\" limit 5 -- why not") ==
          "my view: select * from \"my view\" limit ? -- why not 1");
    CHECK(text("SELECT a FROM v WHERE b > 1.5 LIMIT 1e1") == "v: SELECT a FROM v WHERE b > 1.5 LIMIT 1e1 0");
    CHECK(text("SELECT a FROM v WHERE b > :b AND a = 'x' LIMIT 10") ==
          "v: SELECT a FROM v WHERE b > :b AND a = 'x' LIMIT 10 0");
    CHECK(text("SELECT a FROM v WHERE b = 3 AND a > 'x'") == "v: SELECT a FROM v WHERE b = ? AND a > ? 2");
    for (const char* other : {"",
                              "SELECT a FROM v WHERE b > 3",
                              "SELECT",
                              "SELECT a FROM v",
                              "SELECT a FROM v LIMIT",
                              "SELECT a FROM v LIMIT 5 OFFSET 5",
                              "SELECT a FROM v LIMIT 5; SELECT 1",
                              "SELECT a FROM v, w LIMIT 5",
                              "SELECT a FROM \"\" LIMIT 5",
                              "SELECT a FROM v JOIN w LIMIT 5",
                              "SELECT a FROM v AS w LIMIT 5",
                              "SELECT a, FROM v LIMIT 5",
                              "SELECT a AS b FROM v LIMIT 5",
                              "SELECT count(*) FROM v LIMIT 5",
                              "SELECT DISTINCT a FROM v LIMIT 5",
                              "SELECT a FROM v WHERE a LIKE 'x' LIMIT 5",
                              "SELECT a FROM v WHERE a = 'x' OR b = 1 LIMIT 5",
                              "SELECT a FROM v WHERE a = b LIMIT 5",
                              "SELECT a FROM v WHERE a = now() LIMIT 5",
                              "SELECT a FROM v WHERE a = -1 LIMIT 5",
                              "SELECT a FROM v ORDER BY a + 1 LIMIT 5",
                              "SELECT a FROM v GROUP BY a LIMIT 5",
                              "SELECT a FROM (v) LIMIT 5",
                              "SELECT a FROM v WHERE a = 'x LIMIT 5",
                              "WITH v AS (SELECT 1) SELECT a FROM v LIMIT 5",
                              "DROP STREAM v"}) {
        INFO(other);
        CHECK(text(other) == "no");
    }
}

TEST_CASE("A page has what a worker would answer") {
    PagesWorld world;
    const std::string head = "window_start:TIMESTAMP path:TEXT n:INTEGER ";
    const std::string first = std::to_string(ms("2015-05-18")), second = std::to_string(ms("2015-05-18T01:00:00Z"));
    CHECK(world.read("SELECT * FROM pages WHERE window_start = '2015-05-18' AND path > 'a' ORDER BY path LIMIT 9") ==
          head + "| " + first + "|b's|6");
    // The same text with other literals, and of another window.
    CHECK(world.read(
              "SELECT * FROM pages WHERE window_start = '2015-05-18T01:00:00Z' AND path > '' ORDER BY path LIMIT 9") ==
          head + "| " + second + "|a|5");
    CHECK(world.read("SELECT n FROM PAGES WHERE path = 'b''s' LIMIT 1") == "n:INTEGER | 6");
    CHECK(world.read("SELECT n FROM pages ORDER BY n DESC LIMIT 2") == "n:INTEGER | 6| 5");
    CHECK(world.read("SELECT n FROM pages WHERE n > ?1 ORDER BY n LIMIT ?2",
                     {{store::ValueType::integer, 4, 0, {}}, {store::ValueType::integer, 1, 0, {}}}) ==
          "n:INTEGER | 5");
}

TEST_CASE("What is no page of a view, or goes wrong, is for a worker") {
    PagesWorld world;
    CHECK(world.read("SELECT path FROM access LIMIT 5") == "unsupported");  // a stream
    CHECK(world.read("SELECT name FROM absent LIMIT 5") == "unsupported");
    CHECK(world.read("SELECT raw FROM pages_late LIMIT 5") == "unsupported");
    CHECK(world.read("SELECT count(*) FROM pages") == "unsupported");
    CHECK(world.read("SELECT n FROM pages LIMIT 5", {{store::ValueType::integer, 4, 0, {}}}) == "unsupported");
    CHECK(world.read("SELECT absent FROM pages LIMIT 5") == "not_found");
    CHECK(world.read("SELECT n FROM slow LIMIT 5") == "building");
    CHECK(world.read("SELECT n FROM pages WHERE window_start = 'soon' LIMIT 5") == "unsupported");
    CHECK(world.read("SELECT n FROM pages LIMIT 'many'") != "n:INTEGER ");
    CHECK(world.read("SELECT n FROM pages WHERE n = 4 LIMIT 5") == "n:INTEGER | 4");  // and it goes on
}

TEST_CASE("A page that would take long or much is given up") {
    PagesWorld world;
    world.shard().exec(
        "WITH RECURSIVE i(n) AS (SELECT 1000 UNION ALL SELECT n + 1 FROM i WHERE n < 20000) INSERT INTO v0_7 SELECT "
        "CAST(n AS BLOB), 0, 'p' || n, n FROM i");
    CHECK(world.read("SELECT n FROM pages WHERE path = 'p1000' LIMIT 1") == "n:INTEGER | 1000");
    CHECK(world.read("SELECT n FROM pages WHERE path = 'nobody' LIMIT 1") == "deadline");
    CHECK(world.read("SELECT n FROM pages ORDER BY path LIMIT 1") == "deadline");
    world.shard().exec("UPDATE v0_7 SET c1 = hex(zeroblob(50000)) WHERE c2 < 1004");
    CHECK(world.read("SELECT path FROM pages WHERE n > 3 LIMIT 4") == "too_large");
    CHECK(world.read("SELECT n FROM pages WHERE n > 3 LIMIT 1") == "n:INTEGER | 4");
}

TEST_CASE("A view that was dropped and made anew is read as it is now") {
    PagesWorld world;
    const std::string page = "SELECT n FROM pages WHERE path = 'a' ORDER BY n LIMIT 1";
    CHECK(world.read(page) == "n:INTEGER | 4");
    world.shard().exec("DELETE FROM _objects WHERE name = 'pages'; DROP TABLE v0_7; DROP TABLE l0_7");
    CHECK(world.read(page) == "unsupported");
    record::Stream access;
    access.id = {ShardId(0), LogIndex(5)};
    world.shard().add_view(9, access,
                           "CREATE MATERIALIZED VIEW pages AS SELECT path, window_end AS n FROM TUMBLE(access, 1h) "
                           "GROUP BY 1, 2");
    world.shard().exec("INSERT INTO v0_9 VALUES (x'01', 'a', 60000)");
    CHECK(world.read(page) == "n:TIMESTAMP | 60000");
}
