// Derived streams, tables and joins: what depends on the place in the log. tests/system/views/test_flows.py has the
// rest.
#include "definitions/table_key.h"
#include "planner/flow_plan.h"
#include "sql/statement.h"
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

#include <deque>
#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::apply {
namespace {

struct FlowBench : Bench {
    using Bench::Bench;
    std::map<std::string, std::int64_t> ends;

    ObjectId id(const std::string& name) const { return definitions->stream(name)->id; }
    std::string state_of(const std::string& name) const { return definitions->flow(name)->state.text(); }
    std::string table(const std::string& name, const std::string& columns) const {
        return rows("SELECT " + columns + " FROM " + view_table(definitions->flow(name)->id) + " ORDER BY 1");
    }
    void create(const std::string& text) {
        auto statement = std::get<sql::CreateStream>(sql::parse(text).value());
        if (statement.query)
            statement = settle_flow(
                            statement, nullptr, [this](auto name) { return definitions->stream(name); }, Format::v3)
                            .value();
        make(log::ObjectKind::stream, statement.name.c_str(), sql::canonical(statement).c_str());
    }
    log::BatchSection events(const std::string& to, const std::vector<std::string>& values, std::int64_t time_ms = t0) {
        std::vector<std::pair<std::int64_t, std::string>> records;
        records.reserve(values.size());
        for (const std::string& value : values)
            records.emplace_back(time_ms, value);
        return batch_of(id(to), 0, std::exchange(ends[to], ends[to] + static_cast<std::int64_t>(values.size())),
                        records);
    }
    void send(const std::string& to, const std::vector<std::string>& values, std::int64_t time_ms = t0) {
        REQUIRE(add({events(to, values, time_ms)}).has_value());
    }
};

constexpr const char* keyed_stream_sql = "CREATE STREAM s (k INTEGER, n INTEGER) PARTITIONS 1";
constexpr const char* joining_table_sql =
    "CREATE TABLE j AS SELECT s.n, t.n AS w FROM s LEFT JOIN t ON t.k = s.k PRIMARY KEY (n)";

std::string keyed(int k, int n) {
    return "{\"k\":" + std::to_string(k) + ",\"n\":" + std::to_string(n) + "}";
}

}  // namespace

TEST_CASE("flows: a build sees a table as it was at each event, however far the table has moved on") {
    for (const bool restarts : {false, true}) {
        FlowBench b;
        b.create(keyed_stream_sql);
        b.create("CREATE TABLE t (k INTEGER, since TIMESTAMP, n INTEGER, PRIMARY KEY (k, since))");
        const auto version = [](int day, const std::string& rest) {
            return "{\"k\":1,\"since\":\"2023-01-0" + std::to_string(day) + "T00:00:00Z\"," + rest + "}";
        };
        b.send("s", {keyed(1, 0)});
        b.send("t", {version(1, "\"n\":10"), version(3, "\"n\":30")});
        b.create(
            "CREATE TABLE j AS SELECT s.n, t.n AS w FROM s ASOF LEFT JOIN t ON t.k = s.k AND t.since < '2023-01-06' "
            "PRIMARY KEY (n)");
        b.send("t", {version(5, "\"n\":50"), version(6, "\"n\":60")});
        b.send("s", {keyed(1, 1)});
        b.applier->pause();  // the build stays where it is
        if (restarts) b.checkpoint();
        b.send("t", {version(5, "\"_deleted\":true"), version(3, "\"_deleted\":true")});
        b.send("s", {keyed(1, 2)});
        REQUIRE(
            b.add({b.events("s", {keyed(1, 3), keyed(2, 4)}), b.events("t", {version(4, "\"n\":40")})}).has_value());
        b.send("t", {version(5, "\"n\":51")});
        if (restarts) b.reopen_and_replay();
        CHECK(b.state_of("j") == "building");
        b.make_live();
        b.send("s", {keyed(1, 5)});
        b.settle();
        CHECK(b.table("j", "c0, c1") == "0|30 1|50 2|10 3|40 4|NULL 5|51");
        b.checkpoint();
        bool has_overlay = false;
        REQUIRE(b.state->scan(object_key('o', b.id("j")) + "O", [&](auto, auto) { return !(has_overlay = true); })
                    .has_value());
        CHECK_FALSE(has_overlay);
    }
}

TEST_CASE("flows: the key of a table's row reads as its values") {
    FlowBench b;
    b.create("CREATE TABLE t (a TEXT, r REAL, n INTEGER, at TIMESTAMP, PRIMARY KEY (n, a, r, at))");
    b.send("t", {R"({"a":"x\u0000y","r":-1.5,"n":-7,"at":"1970-01-02T00:00:00Z"})"});
    b.settle();
    std::vector<store::Value> values;
    std::deque<std::string> scratch;
    const std::string key = b.table("t", "_k");
    REQUIRE(table_key_values(*b.definitions->stream("t"), key, values, scratch));
    REQUIRE(values.size() == 4);
    CHECK(values[0].integer == -7);
    CHECK(values[1].text == std::string("x\0y", 3));
    CHECK(values[2].real == -1.5);
    CHECK(values[3].integer == 86'400'000);
    CHECK_FALSE(table_key_values(*b.definitions->stream("t"), key.substr(0, 11), values, scratch));
}

TEST_CASE("flows: retention and statements wait for a build") {
    FlowBench b;
    b.create(keyed_stream_sql);
    b.create("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER)");
    b.send("t", {keyed(1, 7)});
    b.send("s", {keyed(1, 1)});
    b.create("CREATE STREAM d AS SELECT s.n FROM s JOIN t ON t.k = s.k");
    const auto retain_nothing = [&b] {
        for (const char* name : {"s", "t", "d"})
            REQUIRE(b.add({log::Retain{b.id(name), INT64_MAX}}).has_value());
        b.settle();
        return b.rows("SELECT sum(start_offset), sum(end_offset) FROM _ends");
    };
    CHECK(retain_nothing() == "0|3");
    CHECK((b.needs[b.id("s")].second && b.needs[b.id("t")].second && b.needs[b.id("d")].second));
    b.create("CREATE STREAM e AS SELECT * FROM d");
    CHECK(b.answers.back().error().code == Errc::building);
    b.make_live();
    CHECK(retain_nothing() == "3|3");
    CHECK(b.table("t", "c0, c1") == "1|7");
}

TEST_CASE("flows: a deleted key keeps older changes out for seven days of append time") {
    FlowBench b;
    b.create(keyed_stream_sql);
    b.create("CREATE TABLE t AS SELECT k, n FROM s PRIMARY KEY (k) DELETE WHEN n < 0");
    b.send("s", {keyed(1, -1), keyed(2, 2), "{\"n\":3}"}, t0 + 5);
    b.append_ms += 7LL * 86'400'000 - 2 * b.step_ms;
    b.send("s", {keyed(1, 4), keyed(2, 5)});
    b.settle();
    CHECK(b.table("t", "c0, c1") == "2|2");
    b.append_ms += b.step_ms;
    b.send("s", {keyed(1, 6), keyed(2, 7)});
    b.settle();
    CHECK(b.table("t", "c0, c1") == "1|6 2|2");
    CHECK(b.rows("SELECT row_count, seen, filtered FROM _views") == "2|7|1");
}

TEST_CASE("flows: a table stops at its limit, and so do those that join it, live or building") {
    for (const bool is_built : {false, true}) {
        FlowBench b([](ApplyOptions& options) { options.groups_max = 3; });
        b.create(keyed_stream_sql);
        b.create("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER)");
        if (is_built) b.send("s", {keyed(1, 1)});
        b.create(joining_table_sql);
        if (!is_built) b.send("s", {keyed(1, 1)});
        b.send("t", {keyed(1, 10), keyed(2, 20), keyed(3, 30)});
        b.send("s", {keyed(2, 2)});
        REQUIRE(b.add({b.events("s", {keyed(3, 3)}), b.events("t", {keyed(4, 40)})}).has_value());
        b.send("t", {keyed(5, 50)});
        if (is_built) b.make_live();
        b.checkpoint();
        b.reopen_and_replay();
        CHECK(b.state_of("t").starts_with("stopped: it has more than 3 keys"));
        CHECK(b.state_of("j") == "stopped: table t, which it joins, has stopped");
        CHECK(b.table("t", "c0") == "1 2 3 4");
        CHECK(b.table("j", "c0, c1") == "1|NULL 2|20");
    }
}

TEST_CASE("flows: what one entry derives may be more than memory keeps, and a table more than its cache") {
    FlowBench b([](ApplyOptions& options) {
        options.views_cache_bytes = 64 * limits::kib;
        options.checkpoint_dirty_bytes = 256 * limits::kib;
    });
    b.create("CREATE STREAM s (pad TEXT, list JSON) PARTITIONS 1");
    b.create("CREATE STREAM d AS SELECT e.value AS k, pad FROM s, json_each(list) e");
    b.create("CREATE TABLE t AS SELECT k, pad FROM d PRIMARY KEY (k)");
    std::vector<std::string> events(40, "{\"pad\":\"" + std::string(64'000, 'x') + "\",\"list\":");
    for (std::size_t i = 0; i < events.size(); i++) {
        const std::string k = std::to_string(i + 1);
        events[i] += "[" + k + "0," + k + "1," + k + "2," + k + "3]}";
    }
    b.send("s", events);
    const std::string digest = b.digest();
    CHECK(b.applier->counters().spills > 0);
    CHECK(b.table("t", "count(DISTINCT c0), sum(length(c1))") == "160|10240000");
    b.reopen_and_replay();
    CHECK(b.digest() == digest);
}

}  // namespace weir::apply
