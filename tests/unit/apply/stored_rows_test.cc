// Tables from format 6 on, whose rows are only in view.db: replays, the cache, the migration and the limits.
#include "base/prng.h"
#include "planner/flow_plan.h"
#include "sql/statement.h"
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::apply {
namespace {

struct TableBench : Bench {
    explicit TableBench(Format format, std::function<void(ApplyOptions&)> tuning = {}) : Bench(std::move(tuning)) {
        REQUIRE(add({log::RaiseFormat{format}}));
        create("CREATE STREAM s (k INTEGER, n INTEGER, doc JSON, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1");
    }

    void create(const std::string& text) {
        const sql::FindStream find = [this](std::string_view name) { return definitions->source(name); };
        sql::Statement parsed = sql::parse(text).value();
        if (auto* stream = std::get_if<sql::CreateStream>(&parsed)) {
            if (stream->query) *stream = settle_flow(*stream, nullptr, find, Format::v5).value();
            make(log::ObjectKind::stream, stream->name.c_str(), sql::canonical(*stream).c_str());
        } else {
            auto& view = std::get<sql::CreateView>(parsed);
            view.is_row_view = true;
            sql::settle(view, applier->format() >= Format::v6 ? 7 : 6);
            const record::StreamPtr root = definitions->root_stream(view.stream);
            view.printed = plan_flow(*root, view, find).value().printed;
            make(log::ObjectKind::view, view.name.c_str(), sql::canonical(view).c_str(), root->id);
        }
        REQUIRE(answers.back().has_value());
    }
    void send(const std::string& to, const std::vector<std::string>& members) {
        REQUIRE(add({section_of(to, members)}).has_value());
    }
    log::BatchSection section_of(const std::string& to, const std::vector<std::string>& members) {
        std::vector<std::pair<std::int64_t, std::string>> records;
        records.reserve(members.size());
        for (const std::string& some : members) {
            const std::size_t ts = some.find("\"ts\":");
            const std::int64_t time_ms = ts == std::string::npos ? t0 : std::stoll(some.substr(ts + 5));
            records.emplace_back(time_ms, concat('{', some, '}'));
        }
        const std::int64_t base = std::exchange(ends[to], ends[to] + std::ssize(members));
        return batch_of(definitions->stream(to)->id, 0, base, records);
    }
    ObjectId id(const std::string& name) const { return definitions->flow(name)->id; }
    std::string table(const std::string& name, const std::string& columns = "c0, c1") {
        settle();
        return rows(concat("SELECT ", columns, " FROM ", view_table(id(name)), " ORDER BY _k"));
    }
    std::size_t records_of(const std::string& name) const {
        std::size_t count = 0;
        REQUIRE(state->scan(object_key('o', id(name)), [&count](auto, auto) { return ++count > 0; }));
        return count;
    }
    void finish_checkpoints() {
        if (!jobs.empty()) run_job();
        applier->want_checkpoint();
        settle();
        if (!jobs.empty()) run_job();
    }

    std::map<std::string, std::int64_t> ends;
};

constexpr const char* plain_table_sql = "CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER)";
constexpr const char* seen_table_sql =
    "CREATE TABLE seen AS SELECT s.n, t.n AS w FROM s LEFT JOIN t ON t.k = s.k PRIMARY KEY (n)";

std::string k_and_n(std::integral auto k, std::integral auto n) {
    return concat("\"k\":", k, ",\"n\":", n);
}

// The same for each seed, whatever the format and the crashes. Returns the rows of all flows.
std::vector<std::string> random_table_history(TableBench& b, std::uint64_t seed, int raise_at, bool crashes) {
    b.create("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER, r REAL, note TEXT)");
    b.create("CREATE TABLE rates (since TIMESTAMP PRIMARY KEY, n INTEGER)");
    b.create(
        "CREATE TABLE latest AS SELECT k % 50 AS k, doc ->> 'x' AS x FROM s PRIMARY KEY (k) DELETE WHEN n % 5 = 0");
    b.create(
        "CREATE TABLE seen AS SELECT s.n, t.n AS w, t.r, t.note, l.x, a.n AS rate, z.n AS below FROM s "
        "LEFT JOIN t ON t.k = s.k LEFT JOIN latest l ON l.k = s.k % 50 ASOF LEFT JOIN rates a ON a.since <= s.ts "
        "ASOF LEFT JOIN t z ON z.k < s.k PRIMARY KEY (n)");
    const std::vector<std::string> tokens{"1", "\"1\"", "1.50", "true", "null", "\"{\"", "[1]", R"("a\"b")", "-0.0"};
    Prng events(seed), faults(seed + 1);
    for (int round = 0, sent = 0; round < 40; ++round) {
        if (round == raise_at) REQUIRE(b.add({log::RaiseFormat{Format::v6}}));
        if (round == 20) {
            b.create("CREATE MATERIALIZED VIEW sums AS SELECT n % 3 AS part, sum(n) AS n FROM t GROUP BY 1");
            b.create("CREATE MATERIALIZED VIEW xs AS SELECT count(*) AS n, count(DISTINCT x) AS xs FROM latest");
        }
        const auto time = [&events] { return t0 - static_cast<std::int64_t>(events.below(40)) * 1000; };
        std::map<std::string, std::vector<std::string>> entries;
        for (int i = 0; i < 60; ++i, ++sent) {
            entries["t"].push_back(concat(k_and_n(events.below(900), sent), ",\"r\":", sent % 2 == 0 ? "-0.0" : "2.0",
                                          ",\"note\":\"", std::string(events.below(300), 'a'), '"',
                                          events.chance(0.2) ? ",\"_deleted\":true" : ""));
            if (i % 4 != 0) continue;
            entries["s"].push_back(concat(k_and_n(events.below(900), sent / 4), ",\"doc\":{\"x\":",
                                          tokens[static_cast<std::size_t>(sent) / 4 % tokens.size()], '}'));
            append_all(entries["s"].back(), ",\"ts\":", time());
        }
        entries["rates"] = {concat("\"since\":", time(), ",\"n\":", sent, round % 4 == 0 ? ",\"_deleted\":true" : "")};
        for (const auto& [to, members] : entries) {
            b.send(to, members);
            if (!crashes) continue;
            if (faults.chance(0.6)) b.settle();
            if (faults.chance(0.15)) b.finish_checkpoints();
            if (faults.chance(0.15)) b.reopen_and_replay();
        }
    }
    return {b.table("t", "c0, c1, c2, c3"),
            b.table("rates"),
            b.table("latest", "c0, quote(c1)"),
            b.table("seen", "c0, c1, c2, c3, quote(c4), c5, c6"),
            b.table("sums"),
            b.table("xs"),
            b.rows("SELECT view, row_count FROM _views ORDER BY 1 LIMIT 1")};
}

// Views whose joins meet a table that is ahead of them: an entry changes several sides, or one table reaches both.
constexpr std::array key_join_selects{
    "a.k, b.n FROM a JOIN b ON b.k = a.n",
    "a.k, b.n FROM a LEFT JOIN b ON b.k = a.k",
    "a.k, b.n FROM a JOIN (SELECT k, n + 1 AS n FROM b WHERE n % 3 > 0) b ON b.k = a.k WHERE a.n % 2 = 0",
    "x.k, y.n FROM a x JOIN a y ON y.k = x.n",
    "x.k, y.n + z.n AS n FROM a x JOIN a y ON y.k = x.k LEFT JOIN b z ON z.k = y.n",
    "u.k, a.n FROM upper_view u JOIN a ON a.k = u.n",
    "a.k, a.n FROM a WHERE EXISTS (SELECT 1 FROM b WHERE b.k = a.k AND b.n % 2 = a.n % 2)",
    "e.k, b.n + e.c AS n FROM (SELECT k, count(*) AS c FROM s GROUP BY k) e JOIN b ON b.k = e.k",
};

// Returns the rows of those views. A wrong old row would stay in the sums.
std::vector<std::string> key_join_history(TableBench& b, bool crashes) {
    constexpr std::uint64_t keys = 2600;  // more than a slice of changes
    b.create("CREATE TABLE a (k INTEGER PRIMARY KEY, n INTEGER)");
    b.create("CREATE TABLE b (k INTEGER PRIMARY KEY, n INTEGER)");
    b.create("CREATE MATERIALIZED VIEW upper_view AS SELECT k, n FROM a WHERE n > 5");
    Prng values(7);
    for (int round = 0; round < 5; ++round) {
        std::vector<log::Section> sections;
        for (const std::string to : {"b", "s", "a"}) {
            std::vector<std::string> members;
            for (std::uint64_t k = 0; k < keys; k += (round % 2 == 0 && to != "s" ? 1 : 1 + values.below(40)))
                members.push_back(k_and_n(k, values.below(keys)) + (values.chance(0.05) ? ",\"_deleted\":true" : ""));
            sections.emplace_back(b.section_of(to, members));
        }
        REQUIRE(b.add(sections).has_value());
        b.settle();
        for (std::size_t v = 0; round == 0 && v < key_join_selects.size(); ++v)
            b.create(concat("CREATE MATERIALIZED VIEW j", v,
                            " AS SELECT count(*) AS c, sum(k * n) AS total FROM (SELECT ", key_join_selects[v], ")"));
        if (round == 1) b.finish_checkpoints();
        if (round == 2) b.make_live();  // the last view has been built until now
        if (crashes && round == 3) b.reopen_and_replay();
    }
    std::vector<std::string> rows;
    for (std::size_t v = 0; v < key_join_selects.size(); ++v)
        rows.push_back(b.table(concat("j", v)));
    return rows;
}

}  // namespace

TEST_CASE("stored rows: joins that look into tables equal those that copy them") {
    TableBench copying(Format::v5);
    const std::vector<std::string> wanted = key_join_history(copying, false);
    for (const std::string& rows : wanted)
        REQUIRE(rows.size() > 10);
    TableBench b(Format::v6, [](ApplyOptions& options) {
        options.views_cache_bytes = 1;
        options.checkpoint_dirty_bytes = 100'000;
    });
    CHECK(key_join_history(b, true) == wanted);
    b.finish_checkpoints();
    for (const char* both_by_key : {"j1", "j2"})
        CHECK(b.records_of(both_by_key) < 5);
    // Only the left side, which has one record for each join key.
    CHECK(b.records_of("j0") < 2000);
}

TEST_CASE("stored rows: tables and what reads them equal those of format 5, with a small cache and crashes") {
    for (const std::uint64_t seed : {1u, 2u}) {
        TableBench earlier(Format::v5);
        const std::vector<std::string> wanted = random_table_history(earlier, seed, -1, false);
        REQUIRE(wanted[3].size() > 10'000);
        for (const int raise_at : {-1, 10, 30}) {
            INFO("seed " << seed << ", raised in round " << raise_at);
            TableBench b(raise_at < 0 ? Format::v6 : Format::v5,
                         [](ApplyOptions& options) { options.views_cache_bytes = 1; });
            CHECK(random_table_history(b, seed, raise_at, true) == wanted);
        }
    }
}

TEST_CASE("stored rows: a replayed event joins the row of its time, also if the table was dropped since") {
    TableBench b(Format::v6);
    b.create(plain_table_sql);
    b.create(seen_table_sql);
    b.create("CREATE STREAM copied AS SELECT s.n, t.n AS w FROM s JOIN t ON t.k = s.k");
    b.send("t", {k_and_n(1, 10), k_and_n(2, 20)});
    b.finish_checkpoints();
    for (int n = 1; n <= 3; ++n) {
        b.send("s", {k_and_n(n, n), k_and_n(1, 10 + n)});
        b.send("t", {k_and_n(1, 100 * n), k_and_n(3, 30), "\"k\":2,\"_deleted\":true"});
        b.settle();
    }
    const std::string before = b.digest();
    b.reopen_and_replay();
    CHECK(b.table("seen") == "1|10 2|NULL 3|30 11|10 12|100 13|200");
    CHECK(b.digest() == before);

    const std::string exists = concat("SELECT count(*) FROM sqlite_master WHERE name = '", view_table(b.id("t")), "'");
    REQUIRE(b.add({log::DropStream{b.id("t"), true}}));
    const std::string dropped = b.digest();
    b.reopen_and_replay();
    CHECK(b.digest() == dropped);
    CHECK(b.rows(exists) == "1");
    b.finish_checkpoints();
    (void)b.digest();
    CHECK(b.rows(exists) == "0");
    CHECK(b.rows("SELECT sum(length(rows)) FROM _undo") == "0");
}

TEST_CASE("stored rows: the migration takes the rows out of the state store, also if a crash repeats its entry") {
    TableBench b(Format::v5);
    b.create("CREATE TABLE t AS SELECT k, n FROM s PRIMARY KEY (k) DELETE WHEN n = 0");
    const auto change = [&b](int k, int n, int second) {
        b.send("s", {concat(k_and_n(k, n), ",\"ts\":", t0 - 60'000 + std::int64_t{second} * 1000)});
    };
    for (int k = 1; k <= 30; ++k)
        change(k, k == 2 ? 0 : k, 5);
    b.finish_checkpoints();
    CHECK(b.records_of("t") > 30);
    const std::string rows_before = b.table("t");
    REQUIRE(b.add({log::RaiseFormat{Format::v6}}));
    b.reopen_and_replay();  // before its transaction was committed
    change(3, 33, 6);
    b.settle();
    b.reopen_and_replay();  // before a checkpoint has it
    change(3, 3, 7);
    b.finish_checkpoints();
    CHECK(b.records_of("t") < 6);
    b.reopen_and_replay();
    change(1, 11, 4);  // older than the row
    change(2, 22, 4);  // older than the deletion
    CHECK(b.table("t") == rows_before);
}

TEST_CASE("stored rows: a migration runs beside apply, and goes on after a crash where its checkpoint was") {
    TableBench b(Format::v5);
    b.create("CREATE TABLE t AS SELECT k, n FROM s PRIMARY KEY (k) DELETE WHEN n = 0");
    const auto change = [](int k, int n, int second) {
        return concat(k_and_n(k, n), ",\"ts\":", t0 - 60'000 + std::int64_t{second} * 1000);
    };
    std::vector<std::string> all;
    for (int k = 1; k <= 3000; ++k)
        all.push_back(change(k, 1, 5));
    b.send("s", all);
    b.finish_checkpoints();
    const auto left = [&b] {
        return std::stoi(b.rows(concat("SELECT total(_x IS NULL) FROM ", view_table(b.id("t")))));
    };
    REQUIRE(b.add({log::RaiseFormat{Format::v6}}));
    b.send("s", {change(1, 2, 6), change(2, 7, 4), change(3, 0, 6)});  // of rows that it reaches last
    CHECK(b.table("t", "c0, c1").starts_with("1|2 2|1 4|1 "));
    CHECK(left() > 2500);
    while (left() > 1500)
        b.settle();
    b.finish_checkpoints();
    const int at_checkpoint = left();
    REQUIRE(at_checkpoint > 500);
    b.send("s", {change(4, 3, 6), change(3000, 3, 6)});
    b.reopen_and_replay();
    b.settle();
    CHECK(left() <= at_checkpoint - 256);  // it would first visit the finished rows if it began again
    while (left() > 0)
        b.settle();
    b.settle();
    b.finish_checkpoints();
    CHECK(b.records_of("t") < 6);
    b.reopen_and_replay();
    for (std::string& older : all)
        older.replace(older.find("\"n\""), std::string::npos, concat("\"n\":9,\"ts\":", t0 - 60'000));
    b.send("s", all);
    b.settle();
    CHECK(b.rows(concat("SELECT count(*), sum(c1) FROM ", view_table(b.id("t")))) == "2999|3004");
}

TEST_CASE("stored rows: a state store from before the migration still gives each event its row") {
    TableBench b(Format::v5);
    b.create(plain_table_sql);
    b.create(seen_table_sql);
    b.send("t", {k_and_n(1, 10)});
    REQUIRE(b.add({log::RaiseFormat{Format::v6}}));
    b.send("s", {k_and_n(1, 1), k_and_n(2, 2)});
    b.send("t", {k_and_n(1, 11), k_and_n(2, 20)});
    b.finish_checkpoints();
    const std::string before = b.digest();
    b.applier.reset();
    b.state = stream::make_memory_store();
    b.reopen_and_replay();
    CHECK(b.table("seen") == "1|10 2|NULL");
    CHECK(b.digest() == before);
}

TEST_CASE("stored rows: a view keeps no copy of its table, and is told each change once") {
    TableBench b(Format::v6);
    b.create(plain_table_sql);
    std::vector<std::string> many;
    for (int k = 1; k <= 100; ++k)
        many.push_back(k_and_n(k, 1));
    b.send("t", many);
    b.create("CREATE MATERIALIZED VIEW total AS SELECT count(*) AS keys, sum(n) AS n FROM t");
    CHECK(b.table("total") == "100|100");
    b.send("t",
           {k_and_n(1, 5), k_and_n(1, 7), k_and_n(101, 1), "\"k\":101,\"_deleted\":true", "\"k\":2,\"_deleted\":true"});
    CHECK(b.table("total") == "99|105");
    b.reopen_and_replay();
    b.finish_checkpoints();
    CHECK(b.table("total") == "99|105");
    CHECK(b.records_of("total") < 5);
    CHECK(b.records_of("t") == 1);
}

// limit: Derived streams and tables: keys of a table
TEST_CASE("stored rows: a table has a limit of its own") {
    CHECK(ApplyOptions().table_keys_max == 50'000'000);
    TableBench b(Format::v6, [](ApplyOptions& options) {
        options.groups_max = 1;
        options.table_keys_max = 3;
    });
    b.create(plain_table_sql);
    b.send("t", {k_and_n(1, 1), k_and_n(2, 2), k_and_n(3, 3)});
    b.finish_checkpoints();
    b.reopen_and_replay();
    CHECK(b.definitions->flow("t")->state.is_live());
    b.send("t", {k_and_n(4, 4)});
    b.settle();
    CHECK(b.definitions->flow("t")->state.text().starts_with("stopped: it has more than 3 keys"));
}

TEST_CASE("stored rows: a start refuses a checkpoint whose undo records are gone") {
    TableBench b(Format::v6);
    b.create(plain_table_sql);
    b.send("t", {k_and_n(1, 1)});
    b.finish_checkpoints();
    std::vector<stream::StateChange> older;
    REQUIRE(b.state->scan("", [&older](std::string_view key, std::string_view value) {
        older.push_back({std::string(key), std::string(value)});
        return true;
    }));
    b.send("t", {k_and_n(1, 2)});
    b.finish_checkpoints();
    (void)b.digest();
    REQUIRE(b.state->commit(older));
    const Status opened = b.try_open(LogIndex(b.entries.size()));
    REQUIRE_FALSE(opened.has_value());
    CHECK(opened.error().detail.find("older than the undo log") != std::string::npos);
}

}  // namespace weir::apply
