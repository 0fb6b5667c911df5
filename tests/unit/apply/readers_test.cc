// Flows that follow tables and views: what depends on the place in the log. tests/system/views/test_row_views.py has
// the rest.
#include "planner/flow_plan.h"
#include "sql/statement.h"
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::apply {
namespace {

struct ReaderBench : Bench {
    explicit ReaderBench(std::function<void(ApplyOptions&)> tuning = {}, Format format = Format::v4)
        : Bench(std::move(tuning)) {
        REQUIRE(add({log::RaiseFormat{format}}));
        create("CREATE STREAM s (k INTEGER, n INTEGER) PARTITIONS 1");
        create("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER)");
    }

    void create(const std::string& text) {
        const sql::FindStream find = [this](std::string_view name) { return definitions->source(name); };
        sql::Statement parsed = sql::parse(text).value();
        if (auto* stream = std::get_if<sql::CreateStream>(&parsed)) {
            if (stream->query)
                *stream =
                    settle_flow(*stream, nullptr, find, stream->query->is_changes ? format_newest : Format::v4).value();
            make(log::ObjectKind::stream, stream->name.c_str(), sql::canonical(*stream).c_str());
        } else {
            auto& view = std::get<sql::CreateView>(parsed);
            view.is_row_view = view.is_row_view || find(view.stream)->is_table();
            sql::settle(view, 4);  // unless it names another
            const record::StreamPtr root = definitions->root_stream(view.stream);
            view.printed = plan_flow(*root, view, find).value().printed;
            make(log::ObjectKind::view, view.name.c_str(), sql::canonical(view).c_str(), root->id);
        }
        REQUIRE(answers.back().has_value());
    }
    void view(const std::string& name, const std::string& select) {
        create("CREATE MATERIALIZED VIEW " + name + " AS " + select);
    }
    void send(const std::string& to, const std::vector<std::pair<int, int>>& keyed) {
        std::vector<std::pair<std::int64_t, std::string>> records;
        records.reserve(keyed.size());
        for (const auto& [k, n] : keyed)
            records.emplace_back(t0, "{\"k\":" + std::to_string(k) + ",\"n\":" + std::to_string(n) + "}");
        const std::int64_t base = std::exchange(ends[to], ends[to] + static_cast<std::int64_t>(keyed.size()));
        REQUIRE(add({batch_of(definitions->stream(to)->id, 0, base, records)}).has_value());
    }
    std::string table(const std::string& name) {
        settle();
        return rows("SELECT c0, c1 FROM " + view_table(definitions->flow(name)->id) + " ORDER BY 1");
    }
    std::string seeds() const { return rows("SELECT count(*) FROM sqlite_master WHERE name GLOB 'seed_*'"); }

    std::map<std::string, std::int64_t> ends;
};

}  // namespace

TEST_CASE("readers: a replay gives a new reader the rows of its entry, though view.db has later ones") {
    ReaderBench b([](ApplyOptions& options) { options.checkpoint_every_us = INT64_MAX / 2; });
    b.view("totals", "SELECT k, sum(n) AS n FROM t GROUP BY k");
    b.send("t", {{1, 10}});
    b.create("CREATE TABLE seen AS SELECT s.n, v.n AS total FROM s JOIN totals v ON v.k = s.k PRIMARY KEY (n)");
    b.view("all_seen", "SELECT count(*) AS events, sum(total) AS total FROM seen");
    b.send("s", {{1, 1}});
    b.send("t", {{1, 20}});
    b.send("s", {{1, 2}});
    const std::string before = b.digest();
    b.jobs.clear();  // the checkpoint that was asked for never ends
    b.reopen_and_replay();
    CHECK(b.digest() == before);
    b.send("s", {{1, 3}});
    CHECK(b.table("seen") == "1|10 2|20 3|20");
    CHECK(b.table("all_seen") == "3|50");
    CHECK(b.seeds() == "3");
    while (!b.jobs.empty())
        b.run_job();
    b.checkpoint();
    b.settle();
    CHECK(b.seeds() == "0");
}

TEST_CASE("readers: builds follow views meanwhile, and a join of a stream sees them as they were at each event") {
    for (const bool restarts : {false, true}) {
        ReaderBench b;
        b.view("doubled", "SELECT k, 2 * n AS n FROM t");
        b.send("s", {{1, 1}});
        b.send("t", {{1, 10}});
        b.applier->pause();  // builds stay where they are
        b.create("CREATE TABLE seen AS SELECT s.n, d.n AS w FROM s JOIN doubled d ON d.k = s.k PRIMARY KEY (n)");
        b.view(
            "mixed",
            "SELECT g.k, g.n + d.n AS n FROM (SELECT k, sum(n) AS n FROM s GROUP BY k) g JOIN doubled d ON d.k = g.k");
        b.send("t", {{1, 20}, {2, 5}});
        b.send("s", {{1, 2}, {2, 3}});
        while (!b.jobs.empty())
            b.run_job();
        if (restarts) b.checkpoint();
        b.send("t", {{1, 30}});
        b.reopen_and_replay();
        while (!b.definitions->flow("seen")->state.is_live() || !b.definitions->flow("mixed")->state.is_live())
            b.make_live();
        b.send("s", {{1, 4}});
        CHECK(b.table("seen") == "1|20 2|40 3|10 4|60");
        CHECK(b.table("mixed") == "1|67 2|13");
    }
}

TEST_CASE("readers: the clock follows the log to the millisecond, and asks for a tick at most once a second") {
    ReaderBench b({}, Format::v5);
    b.create("CREATE TABLE timed (k INTEGER PRIMARY KEY, n TIMESTAMP)");
    b.view("inside", "SELECT k, 0 AS n FROM timed WHERE n > now() - 10s AND n <= now() SEMANTICS 6");
    b.view("beside", "SELECT k, 0 AS n FROM timed WHERE n >= now() - 10s AND n < now() SEMANTICS 6");
    const ObjectId table = b.definitions->stream("timed")->id;
    const std::int64_t at_ms = b.next_append_ms() + 5000;
    REQUIRE(b.add({b.batch_of(table, 0, 0, {{t0, concat("{\"k\":1,\"n\":", at_ms, "}")}})}).has_value());
    b.settle();
    CHECK(b.needs[table].first == at_ms);
    const auto rows_at = [&](std::int64_t ms) {
        b.append_ms = ms - b.step_ms;
        REQUIRE(b.add({log::Tick{table}}).has_value());
        return b.table("inside") + "," + b.table("beside");
    };
    CHECK(rows_at(at_ms - 1) == ",");
    CHECK(b.needs[table].first == at_ms + 999);
    CHECK(rows_at(at_ms) == "1|0,");
    CHECK(rows_at(at_ms + 1) == "1|0,1|0");
    CHECK(b.needs[table].first == at_ms + 10'000);
    const std::string before = b.digest();
    b.jobs.clear();
    b.reopen_and_replay();
    CHECK(b.digest() == before);
    CHECK(rows_at(at_ms + 9999) == "1|0,1|0");
    CHECK(rows_at(at_ms + 10'000) == ",1|0");
    CHECK(rows_at(at_ms + 10'001) == ",");
    CHECK(b.needs[table].first == INT64_MAX);
}

// limit: Derived streams and tables: rows and values that the steps
TEST_CASE("readers: a view that keeps too much stops, and so do those that read it") {
    ReaderBench b([](ApplyOptions& options) { options.groups_max = 4; });
    b.view("sums", "SELECT * FROM (SELECT k, sum(n) AS n FROM s GROUP BY k)");
    b.view("best", "SELECT k, n FROM sums ORDER BY n DESC LIMIT 1");
    b.send("s", {{1, 1}, {2, 2}});
    CHECK(b.table("best") == "2|2");
    b.send("s", {{3, 0}, {4, 0}, {5, 0}, {6, 0}, {7, 0}, {8, 0}, {9, 0}});
    b.settle();
    CHECK(b.definitions->flow("sums")->state.text().starts_with("stopped: it keeps more than 16 rows and values"));
    CHECK(b.definitions->flow("best")->state.text() == "stopped: sums, which it reads, has stopped");
}

TEST_CASE("readers: a stream of changes stops with its view, and gets the differences when that is replaced") {
    ReaderBench b([](ApplyOptions& options) { options.groups_max = 4; }, format_newest);
    b.view("sums", "SELECT * FROM (SELECT k, sum(n) AS n FROM s GROUP BY k)");
    b.create("CREATE STREAM changed AS CHANGES OF sums");
    const auto records = [&b] {
        b.settle();
        return b.rows(
            concat("SELECT stored FROM _counters WHERE stream = ", b.definitions->stream("changed")->id.packed()));
    };
    b.send("s", {{1, 1}, {1, 1}, {2, 2}, {3, 3}});
    b.send("s", {{1, 0}, {2, 5}, {2, -5}});
    CHECK(records() == "3");
    b.checkpoint();
    b.send("s", {{2, 1}, {4, 0}, {5, 0}, {6, 0}, {7, 0}, {8, 0}, {9, 0}});
    CHECK(records() == "3");
    CHECK(b.definitions->flow("changed")->state.text() == "stopped: sums, which it reads, has stopped");
    b.create(
        "CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT * FROM (SELECT k, sum(n) AS n FROM s WHERE k < 3 GROUP BY "
        "k)");
    b.make_live();
    CHECK(records() == "5");  // 2 has another sum, and 3 is gone
    CHECK(b.definitions->flow("changed")->state.is_live());
    const std::string before = b.digest();
    b.jobs.clear();
    b.reopen_and_replay();
    CHECK(b.digest() == before);
}

TEST_CASE("readers: from format 6 on, the checkpoint has when a view stopped, and whether it was ever built") {
    for (const Format format : {Format::v5, Format::v6}) {
        ReaderBench b([](ApplyOptions& options) { options.groups_max = 4; }, format);
        b.view("sums", "SELECT * FROM (SELECT k, sum(n) AS n FROM s GROUP BY k)");
        b.send("s", {{1, 1}, {2, 2}, {3, 0}, {4, 0}, {5, 0}, {6, 0}, {7, 0}, {8, 0}, {9, 0}});
        b.view("never", "SELECT * FROM (SELECT k, sum(n) AS n FROM s GROUP BY k)");
        b.make_live();
        const FlowState sums = b.definitions->flow("sums")->state, never = b.definitions->flow("never")->state;
        REQUIRE((sums.is_stopped() && never.is_stopped()));
        CHECK((sums.stopped_ms != 0) == (format == Format::v6));
        CHECK(!sums.has_no_rows);
        CHECK(never.has_no_rows == (format == Format::v6));
        b.checkpoint();
        b.reopen_and_replay();
        CHECK(b.definitions->flow("sums")->state == sums);
        CHECK(b.definitions->flow("never")->state == never);
    }
}

TEST_CASE("readers: an oversized group stops a view before format 7, however far its build is at that entry") {
    ReaderBench b({}, Format::v6);
    const std::string select = "SELECT k, string_agg(n, '" + std::string(5000, '-') + "') AS list FROM s GROUP BY k";
    b.view("running", select);
    b.send("s", std::vector(900, std::pair(1, 1)));
    b.view("building", select);
    REQUIRE(b.add({log::RaiseFormat{Format::v7}}));
    b.view("later", select);
    b.make_live();
    CHECK(b.definitions->flow("running")->state.is_stopped());
    CHECK(b.definitions->flow("building")->state.is_stopped());
    CHECK(!b.definitions->flow("later")->state.is_stopped());
    const std::vector<OversizedColumn> oversized = b.definitions->flow("later")->oversized;
    REQUIRE(oversized.size() == 1);
    CHECK(oversized[0].name == "list");
    b.reopen_and_replay();
    CHECK(b.definitions->flow("building")->state.is_stopped());
    CHECK(b.definitions->flow("later")->oversized == oversized);
}

TEST_CASE("readers: an oversized join key stops a view before format 8, however far its build is at that entry") {
    ReaderBench b({}, Format::v7);
    // The low limit keeps the test quick. Before format 8, a server only has the default one.
    const std::string side = "(SELECT k, n FROM s GROUP BY k, n)";
    const std::string select = concat("SELECT a.k, count(*) AS n FROM ", side, " a JOIN ", side,
                                      " b ON b.k = a.k GROUP BY 1 MAX 4 PAIRS PER KEY SEMANTICS 8");
    b.view("running", select);
    b.send("s", {{1, 1}, {1, 2}, {1, 3}});
    b.view("building", select);
    REQUIRE(b.add({log::RaiseFormat{Format::v8}}));
    b.view("later", select);
    b.make_live();
    CHECK(b.definitions->flow("running")->state.is_stopped());
    CHECK(b.definitions->flow("building")->state.is_stopped());
    CHECK(!b.definitions->flow("later")->state.is_stopped());
    b.reopen_and_replay();  // in a replay, the build has read nothing when the format is raised
    CHECK(b.definitions->flow("building")->state.is_stopped());
    CHECK(!b.definitions->flow("later")->state.is_stopped());
}

TEST_CASE("readers: those that stopped with a view run again when it is replaced, or say what to do") {
    ReaderBench b([](ApplyOptions& options) { options.groups_max = 4; }, Format::v6);
    b.view("sums", "SELECT k, sum(n) AS n FROM s GROUP BY k");
    b.view("large", "SELECT k, n FROM sums WHERE n > 0");
    b.view("total", "SELECT count(*) AS groups, sum(n) AS n FROM large");
    b.create("CREATE STREAM asks (k INTEGER, n INTEGER) PARTITIONS 1");
    b.view("asked", "SELECT count(*) AS asks, sum(v.n) AS n FROM asks a JOIN sums v ON v.k = a.k");
    b.send("s", {{1, 1}, {2, 2}});
    b.send("s", {{3, 30}, {4, 0}, {5, 0}, {6, 0}});
    b.settle();
    REQUIRE(b.definitions->flow("total")->state.is_stopped());
    b.create("CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT k, sum(n) AS n FROM s WHERE n > 1 GROUP BY k");
    b.settle();
    REQUIRE(b.add({log::ViewLive{b.definitions->flow("sums")->replacement}}).has_value());
    b.send("s", {{2, 5}});
    CHECK(b.table("total") == "2|37");
    CHECK(b.definitions->flow("total")->state.is_live());
    CHECK(b.definitions->flow("asked")->state.reason.ends_with("use ALTER MATERIALIZED VIEW asked REBUILD"));
    const std::string before = b.digest();
    b.jobs.clear();
    b.reopen_and_replay();
    CHECK(b.digest() == before);
}

TEST_CASE("readers: each flow knows its nearest limit, and whether time bounds it") {
    ReaderBench b([](ApplyOptions& options) { options.groups_max = 10; });
    b.view("sums", "SELECT k, sum(n) AS n FROM s GROUP BY k");
    b.view("parities", "SELECT n % 2 AS parity, count(*) AS n FROM t GROUP BY 1");
    b.view("kept", "SELECT window_start, k, count(*) AS n FROM TUMBLE(s, 1d) GROUP BY 1, 2 KEEP 30d");
    b.view("over_kept", "SELECT k, sum(n) AS n FROM kept GROUP BY k");
    b.send("s", {{1, 1}, {2, 2}, {3, 3}, {4, 4}});
    b.send("t", {{1, 1}, {2, 2}, {3, 3}});
    b.settle();
    const auto limit_of = [&b](const std::string& name) {
        return b.rows(
            "SELECT l.name || ' ' || share || ' ' || stops || is_bounded FROM _limits l JOIN _objects o ON "
            "o.id = view WHERE o.name = '" +
            name + "'");
    };
    CHECK(limit_of("sums") == "10 groups 0.4 10");
    CHECK(limit_of("t") == "10 keys 0.3 10");
    CHECK(limit_of("parities").starts_with("40 rows and values 0."));
    CHECK(limit_of("kept") == "10 open groups 0.4 01");
    CHECK(limit_of("over_kept").ends_with(" 11"));
    CHECK(limit_of("parities").ends_with(" 10"));
}

TEST_CASE("readers: the pairs of a join count towards the limit of its view, and those that go no longer do") {
    ReaderBench b([](ApplyOptions& options) { options.groups_max = 20; });
    REQUIRE(b.add({log::RaiseFormat{Format::v5}}));
    b.view("pairs", "SELECT count(*) AS n, max(x.k) AS k FROM t x JOIN t y ON y.n = x.n SEMANTICS 6");
    for (int n = 0; n < 20; ++n)
        b.send("t", {{1, n}, {2, n}, {3, n}});
    CHECK(b.table("pairs") == "9|3");
    b.send("t", {{4, 19}, {5, 19}, {6, 19}, {7, 19}, {8, 19}, {9, 19}});
    b.settle();
    CHECK(b.definitions->flow("pairs")->state.text().starts_with(
        "stopped: too many pairs: the join with y takes the view"));
}

TEST_CASE("readers: a build gives the same view however far it was when its table changed") {
    for (const bool is_slow : {false, true}) {
        ReaderBench b([](ApplyOptions& options) { options.groups_max = 20; }, Format::v6);
        const auto send_nine = [&b](const std::string& to, bool have_one_n) {
            for (int k = 1; k <= 9; ++k)
                b.send(to, {{k, have_one_n ? 0 : k}});
        };
        send_nine("s", true);
        if (is_slow) b.applier->pause();
        b.view("pairs",
               "SELECT count(*) AS n, max(t.k) AS k FROM (SELECT DISTINCT k, n FROM s) g JOIN t ON t.n = g.n "
               "SEMANTICS 6");
        for (int i = 0; !is_slow && b.caught_up.empty() && i < 1000; ++i)
            b.settle();
        send_nine("t", true);  // too many pairs, if the build had all events and took these at once
        while (!b.jobs.empty())
            b.run_job();
        b.checkpoint();
        send_nine("t", false);
        b.send("t", {{2, 0}});
        if (is_slow) b.reopen_and_replay();
        b.make_live();
        CHECK(b.definitions->flow("pairs")->state.text() == "live");
        CHECK(b.table("pairs") == "9|2");
    }
}

TEST_CASE("readers: with SEMANTICS 7, only the pairs that pass count towards the limit of a view") {
    ReaderBench b([](ApplyOptions& options) { options.groups_max = 30; }, Format::v6);
    b.view("pairs", "SELECT count(*) AS n, max(x.k) AS k FROM t x JOIN t y ON y.n <> x.n SEMANTICS 7");
    for (int round = 0; round < 20; ++round)
        for (int k = 1; k <= 12; ++k)
            b.send("t", {{k, k == 1 ? round % 2 : 0}});
    CHECK(b.table("pairs") == "22|12");
    for (int k = 1; k <= 12; ++k)
        b.send("t", {{k, k}});
    b.settle();
    CHECK(b.definitions->flow("pairs")->state.text().starts_with(
        "stopped: too many pairs: the join with y takes the view"));
}

}  // namespace weir::apply
