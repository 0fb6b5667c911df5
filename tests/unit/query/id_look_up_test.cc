// Look-ups by the DEDUP KEY against scans of the same log, which apply has written. `WHERE +id = x` is the same
// question to SQLite, and nothing that a table could look up.
#include "query/id_look_up.h"

#include "base/prng.h"
#include "base/sanitizer.h"
#include "binder/rewrite.h"
#include "query/catalog_reader.h"
#include "query/explain.h"
#include "store/reader.h"
#include "support/ok.h"
#include "unit/apply/bench.h"
#include "unit/query/small_shard.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

using namespace weir;
using namespace weir::query;
using weir::test::ok;

namespace {

constexpr record::FingerprintKey hash_key{4711};
constexpr std::int64_t minute_ms = 60'000;

struct RowBag final : store::RowSink {
    bool columns(const std::vector<store::ResultColumn>&) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        rows.insert(query::test::shown(values));
        return true;
    }
    std::multiset<std::string> rows;
};

// A stream whose log and runs are made by apply, and a reader of it.
class World {
  public:
    explicit World(const std::string& statement) {
        bench.settle();
        id_ = bench.make(log::ObjectKind::stream, "s", statement.c_str());
        ends_.resize(static_cast<std::size_t>(stream().schema.partitions));
    }

    const record::Stream& stream() const { return *bench.definitions->streams.begin()->value; }

    // One entry: a line an event. `duplicates`: what the log holds already comes once more, as after WITHIN.
    void add(const std::string& lines) {
        std::string body = lines;
        body.reserve(body.size() + record::JsonDecoder::padding_bytes);
        record::DecodedEvents events;
        record::JsonDecoder().decode(stream().schema, record::BodyShape::ndjson, body, INT64_MAX / 2, hash_key, nullptr,
                                     events);
        INFO(lines);
        REQUIRE(events.rejected.empty());
        std::map<PartitionNo, std::vector<std::pair<std::int64_t, std::string>>> records;
        std::map<PartitionNo, std::vector<record::Fingerprint>> fingerprints;
        for (std::size_t row = 0; row < events.raw.size(); ++row) {
            const PartitionNo p = std::max(events.partition[row], 0);
            records[p].emplace_back(bench.append_ms, body.substr(events.raw[row].offset, events.raw[row].size));
            fingerprints[p].push_back(events.fingerprint[row]);
        }
        std::vector<log::Section> sections;
        for (const auto& [p, list] : records) {
            std::int64_t& end = ends_[static_cast<std::size_t>(p)];
            log::BatchSection section = bench.batch_of(id_, p, end, list);
            section.version = stream().version;
            section.fingerprints = fingerprints[p];
            end += static_cast<std::int64_t>(list.size());
            sections.emplace_back(std::move(section));
        }
        ok(bench.add(sections));
    }

    void checkpoint() {
        bench.applier->want_checkpoint();
        bench.settle();
        if (!bench.jobs.empty()) bench.run_job();
        bench.settle();
    }

    // What the leader says is over, by the append clock: events, buckets.
    void retain(std::optional<std::int64_t> events_before_ms, std::optional<std::int64_t> ids_before_ms) {
        log::Retain retain;
        retain.stream = id_;
        retain.version = stream().version;
        if (events_before_ms) retain.appended_before_ms = *events_before_ms;
        const std::int64_t within_ms = stream().schema.dedup_within_ms;
        if (ids_before_ms) retain.dedup_bucket = dedup::bucket_of(*ids_before_ms, within_ms) - 1;
        ok(bench.add({retain}));
    }

    void alter(const std::string& statement) {
        ok(bench.add({log::DefineStream{id_, stream().version + 1, "s", statement}}));
        bench.settle();
    }

    // "a|b;c": the rows, sorted. `?`: where events are looked up or, the second time, not.
    std::string ask(const std::string& sql) {
        const std::string looked_up = run(replaced(sql, ""));
        INFO(sql);
        CHECK(run(replaced(sql, "+")) == looked_up);
        return looked_up;
    }

    std::string run(const std::string& sql) {
        auto reader = ok(store::Reader::open(bench.shard() + "/view.db", [] { return std::int64_t{0}; }));
        ok(reader->begin_snapshot());
        CatalogReader catalog(*reader, *bench.disk, bench.shard(), hash_key);
        counters = std::make_shared<ScanCounters>();
        catalog.set_counters(counters);
        ok(catalog.begin());
        const auto query = ok(sql::rewrite_query(sql, [&](std::string_view name) { return catalog.find(name); }));
        ok(catalog.add_tables(query.tables));
        if (between) between();
        RowBag rows;
        ok(reader->run(query.sql, {}, {}, rows));
        std::string out;
        for (const std::string& row : rows.rows)
            out += (out.empty() ? "" : ";") + row;
        return out;
    }

    apply::Bench bench;
    std::function<void()> between;  // a query knows what there is, and has read nothing of it
    std::shared_ptr<ScanCounters> counters;

  private:
    static std::string replaced(std::string sql, const std::string& by) {
        for (std::size_t at = sql.find('?'); at != std::string::npos; at = sql.find('?', at))
            sql.replace(at, 1, by);
        return sql;
    }
    ObjectId id_;
    std::vector<std::int64_t> ends_;
};

std::string line(const std::string& id, int n) {
    return "{\"id\":\"" + id + "\",\"n\":" + std::to_string(n) + "}\n";
}

constexpr const char* by_text = "CREATE STREAM s (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1h) PARTITIONS 3 RETAIN 1d";

// Thousands of events, all in runs.
void fill(World& world, int events) {
    std::string lines;
    for (int i = 0; i < events; ++i) {
        lines += line("e" + std::to_string(i), i);
        if (i % 100 == 99) world.add(std::exchange(lines, ""));
    }
    world.checkpoint();
}

}  // namespace

TEST_CASE("an event is found by its id without a look at the others") {
    World world(by_text);
    fill(world, 4000);
    CHECK(world.run("SELECT n FROM s WHERE id = 'e1234'") == "1234");
    CHECK(world.counters->records <= 100);  // of one batch
    CHECK(world.run("SELECT n FROM s WHERE id = 'nobody'").empty());
    CHECK(world.counters->batches == 0);
    CHECK(world.run("SELECT n FROM s WHERE id IN ('e5', 'e3999', 'nobody', NULL)") == "3999;5");
    CHECK(world.counters->records <= 200);
    CHECK(world.run("SELECT n FROM s WHERE +id = 'e1234'") == "1234");
    CHECK(world.counters->records == 4000);
    CHECK(world.ask("SELECT count(*), _append_time > 0 FROM s WHERE ?id IN ('e0', 'e1', 'e3998')") == "3|1");
    // After a restart, before anything new.
    world.bench.reopen_and_replay();
    world.bench.settle();
    CHECK(world.run("SELECT n FROM s WHERE id = 'e1234'") == "1234");
    CHECK(world.counters->records <= 100);
}

TEST_CASE("what came since the last checkpoint is found, and what is applied and not visible is not") {
    World world(by_text);
    fill(world, 1000);
    world.add(line("new", 1) + line("newer", 2));
    CHECK(world.ask("SELECT n FROM s WHERE ?id IN ('new', 'e7')") == "7");
    world.bench.settle();
    CHECK(world.ask("SELECT n FROM s WHERE ?id IN ('new', 'e7')") == "1;7");
    // A checkpoint that comes while a query runs tells of events that its snapshot does not have.
    world.add(line("newest", 3));
    world.between = [&] { world.checkpoint(); };
    CHECK(world.run("SELECT n FROM s WHERE id = 'newest'").empty());
    world.between = nullptr;
    CHECK(world.ask("SELECT n FROM s WHERE ?id = 'newest'") == "3");
}

TEST_CASE("an id that WITHIN has forgotten is found, once for each time that it was stored") {
    World world(by_text);
    world.bench.step_ms = 1;
    fill(world, 1000);
    const std::int64_t first_ms = world.bench.append_ms;
    for (int again = 1; again <= 5; ++again) {
        world.bench.append_ms += 2 * 60 * minute_ms;
        world.retain({}, world.bench.append_ms - 60 * minute_ms);
        world.add(line("e7", 7000 + again));
        if (again != 3) world.bench.checkpoint();  // once the ids expire before they come to a run
        world.bench.settle();
    }
    CHECK(world.run("SELECT n FROM s WHERE id = 'e7'") == "7;7001;7002;7003;7004;7005");
    CHECK(world.counters->records < 400);  // of one partition
    CHECK(world.ask("SELECT n FROM s WHERE ?id = 'e8'") == "8");
    // Wider from here on; what was forgotten stays so, and is found all the same.
    world.alter("CREATE STREAM s (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 20h) PARTITIONS 3 RETAIN 1d");
    world.checkpoint();
    CHECK(world.ask("SELECT n FROM s WHERE ?id = 'e7'") == "7;7001;7002;7003;7004;7005");
    // Retention takes the first ones, and then their runs.
    world.retain(first_ms + 60 * minute_ms, {});
    world.bench.settle();
    CHECK(world.ask("SELECT n FROM s WHERE ?id = 'e7'") == "7001;7002;7003;7004;7005");
    CHECK(world.ask("SELECT n FROM s WHERE ?id = 'e8'").empty());
    world.checkpoint();
    CHECK(world.ask("SELECT n FROM s WHERE ?id = 'e7'") == "7001;7002;7003;7004;7005");
    world.bench.reopen_and_replay();
    world.bench.settle();
    CHECK(world.ask("SELECT n FROM s WHERE ?id = 'e7'") == "7001;7002;7003;7004;7005");
}

TEST_CASE("a run that is damaged, or was removed since the query began, is no answer: the log is") {
    for (const bool is_removed : {true, false}) {
        World world(by_text);
        fill(world, 500);
        world.between = [&] {
            const std::string dir = apply::stream_dir(world.bench.shard(), world.stream().id) + "/dedup/";
            for (const std::string& name : world.bench.names_in(dir)) {
                if (is_removed) {
                    ok(world.bench.disk->remove(dir + name));
                } else {
                    auto file = world.bench.disk->open(dir + name, os::OpenMode::write).value();
                    const std::string_view nonsense = "nonsense";
                    for (std::uint64_t at = 0; at < file->size().value(); at += 512)
                        ok(file->write_at(at, {&nonsense, 1}));
                }
            }
            world.between = nullptr;
        };
        CHECK(world.run("SELECT n FROM s WHERE id = 'e77'") == "77");
        CHECK(world.counters->records == 500);
    }
}

TEST_CASE("two keys with one fingerprint: each event is its own key's") {
    World world(by_text);
    world.add(line("a", 1));
    // As if b had a's fingerprint: the run says that b is where a stands, and the other way round.
    const auto fingerprint_of = [&](const std::string& text) {
        std::string typed;
        record::append_key(typed, record::ColumnType::text, text);
        return record::fingerprint(hash_key, typed);
    };
    log::BatchSection section = world.bench.batch_of(world.stream().id, 2, 0, {{1, line("b", 2)}});
    section.fingerprints = {fingerprint_of("a")};
    ok(world.bench.add({section}));
    world.checkpoint();
    CHECK(world.ask("SELECT n FROM s WHERE ?id = 'a'") == "1");
}

TEST_CASE("typed keys: what is equal to SQL is found, in every type and way to write it") {
    World world(
        "CREATE STREAM s (i INTEGER, t TEXT, at TIMESTAMP, r REAL, b BOOLEAN, x BLOB, n INTEGER, "
        "DEDUP KEY (i, t, at, r, b, x) WITHIN 1h)");
    const auto add = [&](const std::string& i, const std::string& t, const std::string& r, int n) {
        world.add("{\"i\":" + i + ",\"t\":" + t + ",\"at\":\"2024-01-01T02:00:00+02:00\",\"r\":" + r +
                  ",\"b\":true,\"x\":\"YWI=\",\"n\":" + std::to_string(n) + "}\n");
    };
    add("1", "\"1\"", "0.0", 1);
    add("1", "\"2\"", "-0.0", 2);
    add("-9223372036854775808", "1", "1", 3);
    add("1", "\"a\\u0000b\"", "1e300", 4);
    world.checkpoint();
    const std::string rest = " AND at = '2024-01-01' AND b = TRUE AND x = x'6162'";
    const auto finds = [&](const std::string& where, const std::string& rows) {
        CHECK(world.ask("SELECT n FROM s WHERE " + where + rest) == rows);
    };
    finds("?i = 1 AND t = '1' AND r = 0", "1");
    finds("?i = 1 AND t = '2' AND r = 0.0", "2");
    finds("?i = 1.0 AND t = '2' AND r = -0.0", "2");
    finds("?i = 1 AND t IN ('1', '2') AND r IN (0, 5, 7.5)", "1;2");
    finds("?i = -9223372036854775808 AND t = '1' AND r = 1", "3");
    finds("?i = 1 AND t = 'a' || char(0) || 'b' AND r = 1e300", "4");
    finds("?i = 1 AND t = 'a' AND r = 1e300", "");
    finds("?i = 1 AND t = 1 AND r = 0", "1");
    finds("?i = 1 AND t = '1' AND r = 0 AND n > 1", "");
    CHECK(world.run("SELECT n FROM s WHERE i = '1' AND t = '1' AND r = 0" + rest) == "1");  // +i would be no number
    CHECK(world.ask("SELECT n FROM s WHERE ?i = 1") == "1;2;4");
    CHECK(world.ask("SELECT n FROM s WHERE ?t = '1'") == "1;3");
}

TEST_CASE("an undeclared stream: events without an id are there, and found by nobody") {
    World world("CREATE STREAM s (event_id TEXT, n INTEGER, DEDUP KEY (event_id) WITHIN 1d) LENIENT");
    world.add("{\"event_id\":\"a\",\"n\":1}\n{\"event_id\":null,\"n\":2}\n{\"event_id\":[],\"n\":3}\n{\"n\":4}\n");
    world.checkpoint();
    CHECK(world.ask("SELECT n FROM s WHERE ?event_id = 'a'") == "1");
    CHECK(world.ask("SELECT n FROM s WHERE ?event_id IS NULL") == "2;3;4");
    CHECK(world.ask("SELECT n FROM s WHERE ?event_id = NULL").empty());
}

TEST_CASE("OR, NOT, joins and subqueries: the same rows as by scans") {
    World world(by_text);
    fill(world, 300);
    world.add(line("fresh", 1000));
    world.bench.settle();
    const auto finds = [&](const std::string& sql, const std::string& rows) { CHECK(world.ask(sql) == rows); };
    finds("SELECT n FROM s WHERE ?id = 'e1' OR ?id = 'e2' OR (?id = 'fresh' AND n = 1000) OR (?id = 'e3' AND n = 4)",
          "1;1000;2");
    finds("SELECT n FROM s WHERE ?id = 'e1' OR n = 2", "1;2");
    finds("SELECT count(*) FROM s WHERE ?_partition = 0 OR (?_partition = 1 AND ?_offset = 7)",
          world.run("SELECT count(*) + 1 FROM s WHERE _partition = 0"));
    finds("SELECT count(*) FROM s WHERE NOT ?id = 'e1'", "300");
    finds("SELECT count(*) FROM s WHERE ?id <> 'e1' AND ?id IN ('e1', 'e2')", "1");
    finds("SELECT count(*) FROM s WHERE ?id NOT IN ('e1', 'e2')", "299");
    finds("SELECT n FROM s WHERE ?id = 'e9' AND _partition IN (0, 1, 2)", "9");
    finds("SELECT n FROM s WHERE ?id = 'e9' AND _partition = 7", "");
    finds("SELECT n FROM s WHERE ?id = 'e9' AND _offset < 1000000", "9");
    finds("SELECT n FROM s WHERE ?id = 'e9' AND _offset BETWEEN 0 AND 99", "9");
    finds("SELECT n FROM s WHERE ?id = 'e1' COLLATE NOCASE", "1");
    finds("SELECT n FROM s WHERE ?id = 'E1' COLLATE NOCASE", "1");
    const std::string list =
        "(SELECT 'e' || value AS k FROM json_each('[1, 2, 299, 300, null]') UNION ALL SELECT 'fresh')";
    finds("SELECT l.k, s.n FROM " + list + " l JOIN s ON ?s.id = l.k", "e1|1;e299|299;e2|2;fresh|1000");
    finds("SELECT l.k, s.n FROM " + list + " l LEFT JOIN s ON ?s.id = l.k",
          "NULL|NULL;e1|1;e299|299;e2|2;e300|NULL;fresh|1000");
    finds("SELECT l.k FROM " + list + " l LEFT JOIN s ON ?s.id = l.k WHERE s.id IS NULL", "NULL;e300");
    finds("SELECT l.k FROM " + list + " l WHERE NOT EXISTS (SELECT 1 FROM s WHERE ?s.id = l.k)", "NULL;e300");
    finds("SELECT n FROM s WHERE ?id IN (SELECT k FROM " + list + ")", "1;1000;2;299");
    finds("SELECT a.n, b.n FROM s a JOIN s b ON ?b.id = a.id WHERE ?a.id IN ('e4', 'fresh')", "1000|1000;4|4");
    // Thousands of look-ups read what is new once.
    CHECK(world.run("SELECT count(*) FROM s a CROSS JOIN s b ON b.id = a.id") == "301");
    CHECK(world.counters->records < 301 + 301 * 101);
}

TEST_CASE("EXPLAIN tells that events are looked up, and how many are looked at besides") {
    World world(by_text);
    const auto explained = [&](const std::string& where) {
        auto reader = ok(store::Reader::open(world.bench.shard() + "/view.db", [] { return std::int64_t{0}; }));
        ok(reader->begin_snapshot());
        CatalogReader catalog(*reader, *world.bench.disk, world.bench.shard(), hash_key);
        ok(catalog.begin());
        std::vector<std::string> notes;
        catalog.explain_into(&notes);
        const auto query = ok(sql::rewrite_query("SELECT n FROM s WHERE " + where,
                                                 [&](std::string_view name) { return catalog.find(name); }));
        ok(catalog.add_tables(query.tables));
        std::string out;
        for (const std::string& each : ok(explain_query(*reader, query.sql, {}, {}, notes)))
            out += each + "\n";
        return out;
    };
    world.add(line("a", 1));
    world.bench.settle();
    CHECK(explained("id = 'a'") ==
          "scan s: all 3 partitions: at most 1 events; decodes id, n\nSCAN s BY THE DEDUP INDEX\n");
    fill(world, 300);
    const std::string head = "scan s: all 3 partitions: id by the dedup index (";
    const std::string tail = "; decodes id, n\nSCAN s BY THE DEDUP INDEX\n";
    CHECK(explained("id = 'a'") == head + "1 id, 1 run)" + tail);
    world.add(line("b", 1) + line("c", 1));
    world.bench.settle();
    CHECK(explained("id IN ('a', 'b', 'z')") ==
          head + "3 ids, 1 run), and at most 2 events that it does not know yet" + tail);
    CHECK(explained("n = 1") == "scan s: all 3 partitions: at most 303 events; decodes n\nSCAN s\n");
}

TEST_CASE("random histories: a look-up answers what a scan does", "[one-thread]") {
    for (std::uint64_t seed = 1; seed <= (sanitized ? 2 : 12); ++seed) {
        INFO("seed " << seed);
        Prng prng(seed);
        int within_minutes = 10 + static_cast<int>(prng.below(50));
        const auto statement = [&](int retain_minutes) {
            return "CREATE STREAM s (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN " + std::to_string(within_minutes) +
                   "m) PARTITIONS 2 RETAIN " + std::to_string(retain_minutes) + "m";
        };
        World world(statement(600));
        std::map<std::string, std::int64_t> stored;  // an id's last append, as long as dedup knows it
        std::int64_t known_from_ms = INT64_MIN;
        int n = 0;
        for (int step = 0; step < 250; ++step) {
            world.bench.step_ms = static_cast<std::int64_t>(prng.below(4 * minute_ms));
            switch (prng.below(20)) {
                case 0:
                case 7:
                    known_from_ms = world.bench.append_ms - within_minutes * minute_ms;
                    world.retain({}, known_from_ms);
                    known_from_ms = dedup::bucket_of(known_from_ms, within_minutes * minute_ms) *
                                    dedup::bucket_width_ms(within_minutes * minute_ms);
                    break;
                case 1:
                    world.retain(world.bench.append_ms - 600 * minute_ms, {});
                    break;
                case 2:
                case 3:
                    world.checkpoint();
                    break;
                case 4:  // what is retired, merged or expired while a checkpoint is written
                    world.bench.applier->want_checkpoint();
                    world.bench.settle();
                    world.add(line("during " + std::to_string(n), n));
                    ++n;
                    world.checkpoint();
                    break;
                case 5:
                    if (prng.chance(0.3)) world.bench.reopen_and_replay();
                    break;
                case 6:
                    if (prng.chance(0.2) && within_minutes < 200) {
                        within_minutes += static_cast<int>(prng.below(100)) + 1;
                        world.alter(statement(600));
                    }
                    break;
                default: {
                    std::string lines;
                    for (std::size_t left = prng.below(6) + 1; left > 0; --left) {
                        const std::string id = "e" + std::to_string(prng.below(100));
                        const auto known = stored.find(id);
                        if (known != stored.end() && known->second >= known_from_ms) continue;
                        stored[id] = world.bench.next_append_ms();
                        lines += line(id, n++);
                    }
                    if (!lines.empty()) world.add(lines);
                }
            }
            if (prng.chance(0.2)) world.bench.settle();
            world.bench.clock.advance_ms(static_cast<std::int64_t>(prng.below(3000)));
            if (!prng.chance(0.2)) continue;
            const std::string one = "'e" + std::to_string(prng.below(105)) + "'";
            const std::string other = "'e" + std::to_string(prng.below(105)) + "'";
            (void)world.ask("SELECT _partition, _offset, n FROM s WHERE ?id = " + one);
            (void)world.ask("SELECT _partition, _offset, n FROM s WHERE ?id IN (" + one + ", " + other + ")");
            (void)world.ask("SELECT a.n, b.n, b._append_time FROM s a JOIN s b ON ?b.id = a.id WHERE a.n % 7 = 3");
        }
        CHECK(n > 100);
    }
}
