// Groups of a stream's rows: every answer is SQLite's own over the rows themselves.
#include "query/grouped_table.h"

#include "query/pool.h"
#include "small_shard.h"

#include <catch2/catch_test_macros.hpp>

#include <limits>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

struct RowText final : store::RowSink {
    bool columns(const std::vector<store::ResultColumn>& columns) override {
        for (const auto& column : columns)
            text += column.name + ":" + column.declared_type + " ";
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        text += shown(values) + ";";
        return true;
    }
    std::string text;
};

class BothWays {
  public:
    explicit BothWays(SmallShard& shard)
        : reader_(must(store::Reader::open(shard.dir() + "/view.db", [this] { return now_us; }))),
          catalog_(*reader_, shard.disk(), shard.dir(), {}) {
        catalog_.set_grouped_rows_min(0);
    }

    struct Answers {
        std::string of_rows, of_groups;  // the second empty: the query is none for groups
    };
    Answers run(const std::string& text, const std::vector<store::Value>& parameters = {},
                std::int64_t deadline_us = 0) {
        must(reader_->begin_snapshot());
        reader_->set_clock({1'000'000, 1'000'000});
        must(catalog_.begin());
        const auto query =
            must(sql::rewrite_query(text, [this](std::string_view name) { return catalog_.find(name); }));
        must(catalog_.add_tables(query.tables));
        const auto grouped = must(catalog_.group_below(query));
        const auto answer = [&](const std::string& sql) {
            RowText rows;
            store::ReadLimits limits;
            limits.deadline_us = deadline_us;
            limits.rows_max = INT64_MAX;
            const auto ran = reader_->run(sql, parameters, limits, rows);
            return ran ? rows.text : std::string(errc_name(ran.error().code)) + ": " + ran.error().detail;
        };
        Answers answers{answer(query.sql), grouped ? answer(*grouped) : ""};
        reader_->end_snapshot();
        reader_->clear_names();
        return answers;
    }

    void same(const std::string& text, const std::vector<store::Value>& parameters = {}) {
        INFO(text);
        const Answers answers = run(text, parameters);
        CHECK(answers.of_groups == answers.of_rows);
    }
    void only_rows(const std::string& text) {
        INFO(text);
        CHECK(run(text).of_groups.empty());
    }

    void set_rows_min(std::int64_t rows) { catalog_.set_grouped_rows_min(rows); }
    std::int64_t now_us = 1;

  private:
    std::unique_ptr<store::Reader> reader_;
    CatalogReader catalog_;
};

constexpr const char* many_types =
    "CREATE STREAM s (id TEXT NOT NULL, status INTEGER, bytes INTEGER, path TEXT, ratio REAL, ok BOOLEAN, ts "
    "TIMESTAMP, "
    "EVENT TIME ts, DEDUP KEY (id) WITHIN 1d) PARTITIONS 2";

}  // namespace

TEST_CASE("groups: the answers are those of the rows, over conditions, keys and aggregates of every kind",
          "[one-thread]") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, many_types);
    std::vector<TestEvent> events;
    for (int i = 0; i < 400; ++i) {
        std::string event =
            "{\"id\":\"e" + std::to_string(i) + "\",\"ts\":" + std::to_string(1'500'000'000'000 + i * 7'000);
        if (i % 7 != 0) event += ",\"status\":" + std::to_string(200 + i % 5);
        if (i % 11 != 0) event += ",\"bytes\":" + std::to_string(i * 3 - 100);
        if (i % 13 != 0) event += R"(,"path":"/p)" + std::to_string(i % 9) + "\"";
        // Sums of eighths are exact, in whatever order.
        if (i % 3 != 0) event += ",\"ratio\":" + std::to_string(i / 8.0);
        if (i % 4 != 0) event += i % 2 == 0 ? ",\"ok\":true" : ",\"ok\":false";
        events.push_back({1'500'000'000'000 + i * 7'000, event + "}"});
    }
    for (int b = 0; b < 8; ++b)
        shard.entry(*stream, 1000 + b, {{b % 2, {events.begin() + b * 50, events.begin() + b * 50 + 50}}});
    shard.commit();
    BothWays both(shard);

    const std::vector<std::string> keys = {
        "",          "status", "path", "ok, status", "bucket(ts, '10m')", "ratio", "_partition", "lower(path) || '!'",
        "status / 2"};
    const std::vector<std::string> aggregates = {
        "count(*), count(bytes), count(path)", "sum(bytes), avg(bytes), total(bytes), min(bytes), max(bytes)",
        "sum(ratio), avg(ratio), min(ratio), max(ratio)", "sum(ok), min(ts), max(ts), count(DISTINCT path)",
        "count(*) FILTER (WHERE status > 202), sum(bytes) FILTER (WHERE path = '/p1'), 100 * count(*) / 3"};
    const std::vector<std::string> conditions = {
        "",
        " WHERE status = 202",
        " WHERE status > 201.5 AND status <= 203 AND bytes < 1e3",
        " WHERE path = '/p3' OR bytes < 0",
        " WHERE ts >= '2017-07-14T02:50:00Z' AND ts < '2017-07-14T03:10:00Z'",
        " WHERE ts BETWEEN '2017-07-14T02:50:00Z' AND '2017-07-14T02:55:00Z' AND ok",
        " WHERE bucket(ts, '10m') = '2017-07-14T02:50:00Z'",
        " WHERE path >= '/p5' AND ratio > 3 AND _partition = 1",
        " WHERE status IS NULL AND path IS NOT NULL",
        " WHERE status = '201'",
        " WHERE status = 1 AND status = 2",
        " WHERE ratio = 5 AND ratio >= 4.99 AND NOT status = 200"};
    for (const std::string& key : keys) {
        for (const std::string& aggregate : aggregates) {
            for (const std::string& condition : conditions) {
                const std::string head =
                    "SELECT " + (key.empty() ? "" : key + ", ") + aggregate + " FROM s" + condition;
                both.same(head + (key.empty() ? "" : " GROUP BY " + key + " ORDER BY " + key));
            }
        }
    }
    both.same("SELECT path, max(bytes) FROM s");  // the row that has the greatest
    both.same("SELECT status FROM s GROUP BY status HAVING sum(bytes) > 1000 ORDER BY count(*) DESC, 1 LIMIT 3");
    both.same("SELECT a.status AS x, count(*) AS status FROM s a GROUP BY a.status ORDER BY x");
    both.same("SELECT count(*), ?2 FROM s WHERE ts > ?1",
              {store::Value::of(std::string_view("2017-07-14T03:00:00Z")), store::Value::of(std::int64_t{4})});
    both.same("SELECT count(*) FROM s WHERE ts > ?1", {store::Value::null()});
    both.same("SELECT count(*) FROM s WHERE ts > ?1", {store::Value::of(1.5e12)});
    both.same("SELECT count(*), sum(bytes) FROM s WHERE id = 'e17'");
    CHECK(both.run("SELECT count(*) FROM s WHERE id = 'e17'").of_groups == "count(*): 1;");
    // As many groups as rows: SQLite reads the rows.
    both.only_rows("SELECT ts, count(*) FROM s GROUP BY ts");
    both.only_rows("SELECT id, count(*) FROM s GROUP BY id");
    both.only_rows("SELECT count(*) FROM s WHERE id IN ('e1', 'e2')");
    both.only_rows("SELECT _offset / 10, count(*) FROM s GROUP BY 1");
    both.only_rows("SELECT count(*) FROM sys.streams");
    both.only_rows("SELECT count(*) FROM s_dead_letters");
}

TEST_CASE("groups: more of them than a scan holds at once come in parts, and alone where hardly two rows share one",
          "[one-thread]") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (a INTEGER, b INTEGER, text TEXT) PARTITIONS 2");
    constexpr int rows = 70'000;  // above groups_max
    for (int b = 0; b < rows / 10'000; ++b) {
        std::vector<TestEvent> events;
        for (int i = b * 10'000; i < (b + 1) * 10'000; ++i) {
            events.push_back({i, "{\"a\":" + std::to_string(i) + ",\"b\":" + std::to_string(i % 1000) + "}"});
        }
        shard.entry(*stream, 1000 + b, {{b % 2, events}});
    }
    shard.commit();
    BothWays both(shard);
    both.same("SELECT a, count(*) FROM s GROUP BY a ORDER BY a");
    both.same("SELECT b, count(*), sum(a) FROM s GROUP BY b ORDER BY b");
    both.same("SELECT count(*), count(DISTINCT a), sum(b) FROM s");
    both.same("SELECT a % 7, count(*), sum(b) FROM s GROUP BY 1 ORDER BY 1");
}

TEST_CASE("groups: a sum that leaves its range is the error that it is over rows, or what it comes back to") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (n INTEGER, k INTEGER) PARTITIONS 1");
    const std::string most = std::to_string(std::numeric_limits<std::int64_t>::max());
    shard.entry(*stream, 1, {{0, {{1, "{\"n\":" + most + ",\"k\":1}"}, {2, "{\"n\":1,\"k\":2}"}}}});
    shard.commit();
    BothWays both(shard);
    both.same("SELECT sum(n) FROM s");
    CHECK(both.run("SELECT sum(n) FROM s").of_groups.find("integer overflow") != std::string::npos);
    both.same("SELECT k, sum(n), max(n), min(n) FROM s GROUP BY k");
    both.same("SELECT total(n), avg(n) FROM s");
}

TEST_CASE("groups: a sum that only groups take out of its range is asked of the rows") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (path TEXT, v INTEGER) PARTITIONS 1");
    const std::string half = std::to_string(std::int64_t{1} << 62);
    std::vector<TestEvent> events = {{1, "{\"path\":\"a\",\"v\":" + half + "}"},
                                     {1, "{\"path\":\"b\",\"v\":1}"},
                                     {1, "{\"path\":\"c\",\"v\":-" + half + "}"},
                                     {1, "{\"path\":\"b\",\"v\":" + half + "}"}};
    events.resize(2'100, {1, "{\"path\":\"d\",\"v\":0}"});
    shard.entry(*stream, 1, {{0, events}});
    shard.commit();
    PoolOptions options;
    options.program = WEIR_TEST_WORKER;
    options.shard_dir = shard.dir();
    const auto pool = Pool::make(options);
    struct One final : ResultSink {
        bool columns(const std::vector<QueryColumn>&) override { return true; }
        bool row(const std::vector<store::Value>& values) override {
            text += shown(values) + ";";
            return true;
        }
        std::string text;
    } one;
    QueryRequest request;
    request.sql = "SELECT sum(v) FROM s WHERE path <> 'x'";
    must(pool->run(request, one));
    CHECK(one.text == std::to_string((std::int64_t{1} << 62) + 1) + ";");
}

TEST_CASE("groups: few rows are not worth any") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (n INTEGER) PARTITIONS 1");
    shard.entry(*stream, 1, {{0, std::vector<TestEvent>(100, {1, "{\"n\":1}"})}});
    shard.commit();
    BothWays both(shard);
    CHECK_FALSE(both.run("SELECT sum(n) FROM s").of_groups.empty());
    both.set_rows_min(101);
    both.only_rows("SELECT sum(n) FROM s");
}

TEST_CASE("groups: a scan without rows for SQLite ends at the query's deadline") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (n INTEGER) PARTITIONS 1");
    for (int b = 0; b < 5; ++b)
        shard.entry(*stream, 1 + b, {{0, std::vector<TestEvent>(1000, {1, "{\"n\":1}"})}});
    shard.commit();
    BothWays both(shard);
    both.now_us = 10;
    CHECK(both.run("SELECT sum(n) FROM s", {}, 11).of_groups == "sum(n): 5000;");
    CHECK(both.run("SELECT sum(n) FROM s", {}, 10).of_groups == "deadline: the query ran out of time");
}
