// The window operator gives SQLite's rows in SQLite's order, on any number of threads and when it spills.
#include "base/prng.h"
#include "both_paths.h"
#include "store/spill.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdlib>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

// Events with NULLs, ties, decimals and mixed types, and window queries about them.
class WindowWorld {
  public:
    WindowWorld(SmallShard& shard, std::uint64_t seed, std::size_t batch_events) : prng_(seed) {
        const auto stream =
            shard.add_stream(5,
                             "CREATE STREAM s (id INTEGER, n INTEGER, r REAL, t TEXT, d DECIMAL(12, 2), "
                             "ts TIMESTAMP, doc JSON, EVENT TIME ts) PARTITIONS 2");
        for (int batch = 0; batch < 6; ++batch) {
            if (batch == 4) SteppedCompactor(shard).catch_up();
            std::vector<TestEvent> events;
            while (events.size() < batch_events)
                events.push_back(event());
            shard.entry(*stream, start_ms, {{batch % 2, events}});
            shard.commit();
        }
    }

    std::string query() {
        usual_ = keys();
        const std::string stream = pick({"s", "s", "s", "(SELECT * FROM s WHERE " + test() + ")",
                                         "(SELECT id, n + 0 AS n, r, CAST(n AS TEXT) AS t, d, ts, doc FROM s)"});
        const std::string named = " WINDOW w AS (" + usual_ + ")";
        const std::string from = " FROM " + stream + pick({"", "", " WHERE " + test()}) + named;
        const std::string rows = "(SELECT *, " + call() + " AS a, " + call() + " AS b" + from + ")";
        const std::string where = pick({"", " WHERE " + test(), " WHERE a IS NOT NULL", " WHERE a = b", " WHERE a > 1",
                                        " WHERE t = a", " WHERE b <= 2 AND " + test()});
        const std::string limit = pick({"", "", " LIMIT 9", " LIMIT 5 OFFSET 3"});
        switch (prng_.below(9)) {
            case 0:
                return "SELECT id, " + call() + " AS a, " + call() + ", " + call() + ", " + value() + from +
                       pick({"", " ORDER BY 2 DESC", " ORDER BY 3, a", " ORDER BY a IS NULL", " ORDER BY n",
                             " ORDER BY " + call()}) +
                       limit;
            case 1:
                return "SELECT " + pick({"*", "x.a, id, doc->>'m'", "DISTINCT n, b"}) + " FROM " + rows + " x" + where +
                       pick({"", " ORDER BY b", " ORDER BY n DESC"}) + limit;
            case 2:
                return "SELECT " + pick({"a", "n", "doc->>'m'"}) + ", count(b), sum(d), group_concat(id) FROM " + rows +
                       where + " GROUP BY 1" + pick({"", " HAVING count(*) > 1", " ORDER BY 2"}) + limit;
            case 3:
                return "WITH x AS " + rows + " SELECT id, b, " + pick({"lag(a)", "max(a)", "count(a)"}) + " OVER w, " +
                       call() + " FROM x" + where + named;
            case 4:
                return "WITH x AS (SELECT *, ts - lag(ts) OVER w > 2000 AS is_new" + from +
                       "), y(k, visit, stamp) AS (SELECT t, sum(is_new) OVER w, ts FROM x" + named +
                       ") SELECT k, visit, count(*), max(stamp) - min(stamp) FROM y GROUP BY k, visit";
            case 5:
                return "SELECT id, t" + from + " QUALIFY " + call() + pick({" = 1", " <= 3", " IS NULL"});
            case 6:
                return "SELECT o.id, x.id, b FROM s o " + pick({"", "LEFT ", "FULL "}) + "JOIN " + rows + " x ON " +
                       pick({"x.n = o.n", "a = o.n", "x.id > o.id AND x.t = o.t", "x.r = o.r AND x.n = o.n"}) +
                       " WHERE o.id < 4 ORDER BY 1, 2";
            case 7:
                return "SELECT id, (SELECT count(*) FROM s o WHERE o.t = a) FROM " + rows +
                       " WHERE n IN (SELECT n FROM s WHERE id < 2)";
            default:
                return "SELECT count(*), count(DISTINCT a) FROM " + rows + where +
                       " UNION ALL SELECT id, rank() OVER w" + from;
        }
    }

    std::string moving_query() {
        const std::string unit = pick({"ROWS", "RANGE", "GROUPS"});
        const std::string frame =
            pick({"2 PRECEDING AND CURRENT ROW", "30 PRECEDING AND 1 PRECEDING", "1 PRECEDING AND 3 FOLLOWING",
                  "1 FOLLOWING AND UNBOUNDED FOLLOWING", "2 FOLLOWING AND 1 FOLLOWING"});
        return concat("SELECT id, ",
                      pick({"sum(n)", "sum(r)", "avg(d)", "min(t)", "max(r)", "count(*) FILTER (WHERE n > 1)",
                            "first_value(t)", "last_value(n)"}),
                      " OVER (", pick({"", "PARTITION BY t "}), "ORDER BY ",
                      pick({"n", "n DESC", "id", "n NULLS LAST"}), " ", unit, " BETWEEN ", frame, ") FROM s");
    }

  private:
    static constexpr std::int64_t start_ms = 1'500'000'000'000;

    std::string pick(const std::vector<std::string>& choices) { return choices[prng_.below(choices.size())]; }

    TestEvent event() {
        const auto member = [this](const std::string& name, const std::vector<std::string>& values) {
            return prng_.below(6) == 0 ? "" : "\"" + name + "\": " + pick(values) + ", ";
        };
        const std::int64_t ms = start_ms + static_cast<std::int64_t>(prng_.below(40)) * 1000;
        const std::string alike = "\"" + std::string(pick({"short", "short", "long"}) == "long" ? 600 : 20, 'x');
        std::string json = "{" + member("n", {"1", "2", "3", "-5", std::to_string(prng_.below(1000))});
        json += member("r", {"0.1", "1", "2.5", "1e30", "-3", "-1e-300"});
        json += member("t", {R"("a")", R"("A")", R"("a\u0001")", R"("a\u0002b")", R"("\u00e4")", R"("1")", R"("2")",
                             R"("")", alike + "a\"", alike + "b\""});
        json += member("d", {"0.10", "-0.1", "19.99", "1", "0", "9999999999.99"});
        json += "\"doc\": {" + member("m", {"1", "1.0", "2", "-0.0", "0", "2.5", "\"1\"", "\"a\"", "true", "null", "-7",
                                            "9007199254740993", "9007199254740992", "9007199254740992.0"});
        return {ms, concat(json, "\"q\": 1}, \"id\": ", ++last_id_, ", \"ts\": ", ms, "}")};
    }

    std::string value() {
        return pick({"n", "n", "t", "t", "r", "d", "ts", "id", "doc->>'m'", "doc->>'m'", "n % 2", "lower(t)",
                     "coalesce(n, t)", "bucket(ts, '10s')", "iif(n = 1, x'0001', iif(n = 2, x'00', t))"});
    }
    std::string test() {
        return pick({"n = 2", "n > 1", "t = 'a'", "t = 1", "n = '1'", "r < 2", "d > 0.5", "doc->>'m' = 1",
                     "t IS NOT NULL", "n IN (1, 3)", "t LIKE 'a%'", "id < 0"});
    }
    std::string keys() {
        const auto sort = [this] { return value() + pick({"", "", " DESC", " NULLS LAST", " DESC NULLS FIRST"}); };
        return pick({"", "PARTITION BY n", "PARTITION BY " + value(), "PARTITION BY " + value() + ", " + value()}) +
               pick({"", " ORDER BY " + sort(), " ORDER BY " + sort(), " ORDER BY " + sort() + ", " + sort()});
    }
    std::string call() {
        const std::string x = value(), number = pick({"n", "r", "d", "d * n", "doc->>'m'", "t"});
        const std::string filter = pick({"", "", " FILTER (WHERE " + test() + ")"});
        const std::string frame = pick({"", "", pick({" ROWS", " ROWS", " GROUPS"}) + " UNBOUNDED PRECEDING",
                                        pick({" ROWS", " RANGE"}) + " BETWEEN UNBOUNDED PRECEDING AND " +
                                            pick({"CURRENT ROW", "UNBOUNDED FOLLOWING"})});
        return pick({pick({"row_number()", "rank()", "dense_rank()"}),
                     pick({"percent_rank()", "cume_dist()", "ntile(3)", "ntile(50)"}),
                     pick({"lag(", "lead("}) + x + pick({"", "", ", 0", ", 17", ", 2, " + x}) + ")",
                     pick({"first_value(", "last_value("}) + x + ")",
                     pick({"count(*", "count(" + x, "min(" + x, "max(" + x}) + ")" + filter,
                     pick({"sum(", "sum(", "avg(", "total("}) + number + ")" + filter}) +
               " OVER " + pick({"w", "(w" + frame + ")", "(" + usual_ + frame + ")", "(" + keys() + frame + ")"});
    }

    Prng prng_;
    std::string usual_;  // the keys of the window `w`
    int last_id_ = 0;
};

struct CountingSpillDisk final : store::SpillDisk {
    explicit CountingSpillDisk(std::size_t size) : stored(size, '\0') {}
    Result<std::uint64_t> grow() override {
        if (std::exchange(is_granted, true)) return Error{Errc::too_large, "no room"};
        return std::uint64_t{stored.size()};
    }
    Status write(std::uint64_t offset, std::string_view bytes) override {
        written += bytes.copy(&stored[offset], bytes.size());
        return {};
    }
    Status read(std::uint64_t offset, std::span<char> bytes) override {
        stored.copy(bytes.data(), bytes.size(), offset);
        return {};
    }
    std::string stored;
    std::size_t written = 0;
    bool is_granted = false;
};

// A value may be converted for a row that SQLite never gets to, and the other way round.
std::string without_warning(std::string answer) {
    if (answer.ends_with("warned")) answer.resize(answer.size() - 6);
    return answer;
}

}  // namespace

TEST_CASE("window operator: generated queries on one and on eight threads, and when they spill") {
    const char* const asked = std::getenv("WEIR_TEST_QUERIES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
    const int queries = asked == nullptr ? 250 : std::stoi(asked);
    SmallShard shard;
    WindowWorld world(shard, static_cast<std::uint64_t>(queries), 20);
    os::TaskPool threads("weir-scan", {.threads = 7});
    CountingSpillDisk disk(32 * limits::mib);
    store::SpillSpace space(&disk, 0);
    BothPaths alone(shard),
        threaded(shard, {.threads = &threads, .rows_min = 0, .group_bytes_max = 40'000, .spill = &space}),
        cramped(shard, {.rows_min = 0, .group_bytes_max = 8'000, .spill = &space});
    threaded.runs_plain = cramped.runs_plain = false;
    int with_windows = 0, spilled = 0;
    for (int i = 0; i < queries; ++i) {
        const std::string text = world.query();
        INFO(text);
        const BothPaths::Answers answers = alone.run(text);
        if (answers.windows == 0 || answers.plain.starts_with("error: a TIMESTAMP is compared")) continue;
        CHECK_FALSE(answers.plain.starts_with("error"));
        ++with_windows;
        const std::string want = without_warning(answers.plain);
        CHECK(without_warning(answers.pushed) == want);
        CHECK(without_warning(threaded.run(text).pushed) == want);
        disk.written = 0;
        CHECK(without_warning(cramped.run(text).pushed) == want);
        spilled += disk.written > 0 ? 1 : 0;
    }
    CHECK(with_windows > queries * 8 / 10);
    CHECK(spilled > queries / 2);
}

// tests/system/sql/test_frames.py compares the results with PostgreSQL's.
TEST_CASE("window operator: moving frames give the same rows on any number of threads and when they spill") {
    SmallShard shard;
    WindowWorld world(shard, 1, 20);
    os::TaskPool threads("weir-scan", {.threads = 7});
    CountingSpillDisk disk(32 * limits::mib);
    store::SpillSpace space(&disk, 0);
    BothPaths alone(shard),
        cramped(shard, {.threads = &threads, .rows_min = 0, .group_bytes_max = 4'000, .spill = &space});
    alone.runs_plain = cramped.runs_plain = false;
    for (int i = 0; i < 60; ++i) {
        const std::string text = world.moving_query();
        INFO(text);
        const BothPaths::Answers answers = alone.run(text);
        CHECK(answers.windows > 0);
        CHECK_FALSE(answers.pushed.starts_with("error"));
        disk.written = 0;
        CHECK(cramped.run(text).pushed == answers.pushed);
        CHECK(disk.written > 0);
    }
}

TEST_CASE("window operator: a partition may be far larger than the memory, and one order is sorted once") {
    SmallShard shard;
    const WindowWorld world(shard, 1, 500);
    os::TaskPool threads("weir-scan", {.threads = 7});
    CountingSpillDisk disk(8 * limits::mib);
    store::SpillSpace space(&disk, 0);
    BothPaths paths(
        shard,
        {.threads = &threads, .rows_min = 0, .group_bytes_max = 16'000, .block_bytes_max = 32'000, .spill = &space});
    const auto spilled_by = [&](const std::string& text) {
        INFO(text);
        disk.written = 0;
        const BothPaths::Answers answers = paths.run(text);
        CHECK(answers.pushed == answers.plain);
        return disk.written;
    };
    CHECK(spilled_by("SELECT id, lead(id, 1000) OVER w, cume_dist() OVER w, sum(d) OVER w, max(r) OVER () FROM s "
                     "WINDOW w AS (ORDER BY n = 1)") > 100'000);
    const std::string ranked = "FROM (SELECT n, ts, rank() OVER (PARTITION BY n ORDER BY ts) AS k FROM s)";
    CHECK(spilled_by("SELECT sum(k) OVER (PARTITION BY n ORDER BY ts) " + ranked) + 3'000 * 24 <
          spilled_by("SELECT sum(k) OVER (PARTITION BY ts ORDER BY n) " + ranked));
}

TEST_CASE("window operator: it fails where only SQLite can give the answer") {
    SmallShard shard;
    const WindowWorld world(shard, 1, 20);
    CountingSpillDisk disk(0);
    disk.is_granted = true;
    store::SpillSpace full(&disk, 0);
    const auto fails = [&shard](const CatalogReader::ScanOptions& options, const std::string& call,
                                const std::string& why) {
        const std::string answer = BothPaths(shard, options).run("SELECT " + call + " OVER (ORDER BY t) FROM s").pushed;
        INFO(answer);
        CHECK(answer.find(why) != std::string::npos);
    };
    fails({.rows_min = 0}, "sum(id + 9000000000000000000)", "overflow");
    fails({.rows_min = 0, .block_bytes_max = 100}, "lag(n)", "do not fit");
    fails({.rows_min = 0, .group_bytes_max = 100, .spill = &full}, "lag(n)", "no room");
}
