// A join whose tables are looked up inside a scan gives the answer that SQLite gives over the rows of the log.
#include "base/prng.h"
#include "both_paths.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

// The streams `e`, `u` and `g` have the same columns. `u` and `g` are short, and no two of their rows agree in a
// column, except in `few` and in NULL. The view `v` has the columns n, t and few, without types.
class JoinWorld {
  public:
    explicit JoinWorld(std::uint64_t seed) : prng_(seed) {
        const std::string columns =
            " (n INTEGER, r REAL, t TEXT, digits TEXT, price DECIMAL(9, 2) EXACT, day DATE, doc JSON, few INTEGER, "
            "ts TIMESTAMP) PARTITIONS 2";
        const auto events = shard.add_stream(5, "CREATE STREAM e" + columns);
        send(*shard.add_stream(6, "CREATE STREAM u" + columns), 14, true);
        send(*shard.add_stream(7, "CREATE STREAM g" + columns), 7, true);
        send(*events, 70, false);
        SteppedCompactor(shard).catch_up();
        send(*events, 12, false);
        shard.add_view(8, *events, "CREATE MATERIALIZED VIEW v AS SELECT n, t, count(*) AS few FROM e GROUP BY n, t");
        shard.exec("INSERT INTO v0_8 VALUES (x'01', 1, 'k1', 2), (x'02', 2.0, 'k2', 2), (x'03', NULL, 'k5', NULL)");
        shard.exec("INSERT INTO _views VALUES (8, 3, 0, 0, 0, 0, 0)");
    }

    std::string query() {
        const std::string join = pick({" JOIN ", " JOIN ", " LEFT JOIN "}), other = relation() + " b";
        std::string from = "e a" + join + other + " ON " + on("a", "b");
        tables_ = {"a", "b", "b"};
        switch (prng_.below(8)) {
            case 0:
                from = other + " JOIN e a ON " + on("a", "b");
                break;
            case 1:
                from = "e a" + join + other + pick({" USING (n)", " USING (t)", " USING (day, price)"});
                break;
            case 2:
            case 3:
                from += pick({" JOIN ", " LEFT JOIN "}) + pick({"g", "g", "u"}) + " c ON " + on(pick({"a", "b"}), "c");
                tables_.emplace_back("c");
                break;
            case 4:
                from += pick({" JOIN ", " LEFT JOIN "}) + "v ON " + pick({"v.n = a.n", "v.t = b.t", "v.n = a.digits"});
                break;
            default:
                break;
        }
        from += pick({"", "", " WHERE " + test(), " WHERE " + test() + pick({" AND ", " OR "}) + test()});
        const std::string with = "WITH w AS (SELECT * FROM u WHERE few < 2) ", key = value(pick(tables_));
        const std::string sums = aggregate() + " AS x, " + aggregate();
        switch (prng_.below(5)) {
            case 0:
                return with + "SELECT " + sums + " FROM " + from;
            case 1:
                return with + "SELECT count(*), count(k), count(k = '1' OR NULL), count(k > 1 OR NULL) FROM (SELECT " +
                       pick({"b.n", "b.digits", "b.few", "b.doc->>'mixed'", "+b.digits"}) + " AS k, " + sums +
                       " FROM " + from + " GROUP BY 1)";
            case 2:
                return with + "SELECT " + key + ", b.few, " + sums + " FROM " + from + " GROUP BY b.few, " + key +
                       " HAVING count(*) > 1 ORDER BY b.few DESC, 1 LIMIT 5";
            default:
                return with + "SELECT " + key + ", " + sums + " FROM " + from + " GROUP BY 1 ORDER BY 1";
        }
    }

    SmallShard shard;

  private:
    std::string pick(const std::vector<std::string>& choices) { return choices[prng_.below(choices.size())]; }

    void send(const record::Stream& stream, std::uint64_t count, bool is_unique) {
        std::vector<TestEvent> even, odd;
        for (std::uint64_t row = 0; row < count; ++row) {
            std::string json = "{";
            const auto add = [&](const char* name, const auto& value_of) {
                if (prng_.below(7) > 0)
                    append_all(json, "\"", name, "\":", value_of(is_unique ? row : prng_.below(18)), ",");
            };
            add("n", [](auto i) { return concat(i); });
            add("r", [](auto i) { return concat(i, i % 3 == 0 ? ".5" : ".0"); });
            add("t", [](auto i) { return concat("\"k", i, "\""); });
            add("digits", [](auto i) { return concat(i % 4 == 0 ? "\"0" : "\"", i, "\""); });
            add("price", [](auto i) { return concat(i, i % 2 == 0 ? ".25" : ""); });
            add("day", [](auto i) { return concat("\"2026-01-", 10 + i, "\""); });
            add("ts", [](auto i) { return concat("\"2026-01-", 10 + i, i % 2 == 0 ? "T00" : "T07", ":00:00Z\""); });
            add("few", [](auto i) { return concat(i % 3); });
            add("doc", [](auto i) {
                const char* const quote = i % 2 == 0 ? "\"" : "";
                return concat(R"({"n":)", i, R"(,"t":"k)", i, R"(","mixed":)", quote, i, quote, R"(,"ok":)",
                              i % 3 == 0 ? "true" : "1", "}");
            });
            (row % 2 == 0 ? even : odd).push_back({1, json + "\"end\":1}"});
        }
        shard.entry(stream, 1, {{0, even}, {1, odd}});
        shard.commit();
    }

    // It has the columns of a stream.
    std::string relation() {
        const std::string rest = " price, day, doc, few, ts FROM u";
        return pick({"u", "u", "u", "w", "(SELECT * FROM u WHERE n > 2)",
                     "(SELECT n + 0 AS n, r * 1 AS r, lower(t) AS t, CAST(n AS TEXT) AS digits," + rest + ")",
                     "(SELECT CAST(digits AS INTEGER) AS n, r, t, digits || '' AS digits," + rest + ")",
                     concat("(SELECT n, sum(r) AS r, max(t) AS t, min(digits) AS digits, sum(price) AS price, ",
                            "max(day) AS day, '{}' AS doc, count(*) AS few, min(ts) AS ts FROM ", pick({"u", "e"}),
                            " GROUP BY n)")});
    }

    std::string equality(const std::string& x, const std::string& y) {
        const std::string same = pick({".n", ".n", ".r", ".t", ".t", ".digits", ".price", ".day", ".ts"});
        std::string left = x + same, right = y + same;
        if (prng_.below(3) == 0) {
            const auto side = [this](const std::string& of) {
                return pick({of + ".n", of + ".r", of + ".digits", of + ".price", of + ".few", of + ".n + 1",
                             of + ".doc->>'n'", of + ".doc->>'mixed'", "coalesce(" + of + ".n, 3)",
                             "CAST(" + of + ".n AS TEXT)"});
            };
            left = side(x);
            right = side(y);
        } else if (prng_.below(5) == 0) {
            left = pick({x + ".doc->>'t'", x + ".doc", "'k' || " + x + ".n"});
            right = y + pick({".t", ".doc->>'t'", ".doc"});
        } else if (prng_.below(12) == 0) {
            left = x + ".ts";
            right = y + ".day";
        }
        return prng_.below(2) == 0 ? left + " = " + right : right + " = " + left;
    }

    std::string on(const std::string& x, const std::string& y) {
        return equality(x, y) +
               pick({"", "", "", "", " AND " + own_test(y), " AND " + own_test(y), " AND " + own_test(x),
                     " AND " + equality(x, y), " AND " + x + ".r > " + y + ".n"});
    }

    std::string own_test(const std::string& table) {
        return table + pick({".few = 1", ".few = '1'", ".n > 3", ".n > '3'", ".digits = 5", ".digits < 5", ".t IS NULL",
                             ".t LIKE 'k1%'", ".price > 4.25", ".day >= '2026-01-15'", ".doc->>'mixed' = 3",
                             ".n IN (1, '2', 5)", ".digits IN (1, 2)", ".r BETWEEN 2 AND 9", ".n IS NOT NULL",
                             ".n < (SELECT avg(n) FROM g)"});
    }

    std::string test() {
        return pick({own_test(pick(tables_)), own_test(pick(tables_)), "a.n < b.n", "a.digits >= b.n", "a.n = b.digits",
                     "a.digits <> b.few", "coalesce(b.few, 1) = 1", "a.price <= b.price", "a.ts > b.day"});
    }

    std::string value(const std::string& of) {
        return pick({of + ".few", of + ".few", of + ".t", of + ".n", of + ".r", of + ".digits", of + ".price",
                     of + ".day", of + ".ts", of + ".doc->>'mixed'", of + ".doc->'t'", "coalesce(" + of + ".t, 'none')",
                     "a.few + " + of + ".few", "bucket(" + of + ".ts, '7d')", "+" + of + ".digits",
                     "CASE json_type(" + of + ".doc -> 'ok') WHEN 'true' THEN 'yes' ELSE 'no' END"});
    }

    // None depends on the order of the rows, which a join leaves open.
    std::string aggregate() {
        const std::string of = pick(tables_);
        return pick({"count(*)", "count(" + value(of) + ")", "count(DISTINCT " + value(of) + ")",
                     "sum(a.n * " + of + ".n)", "avg(" + of + ".r)", "sum(a.price * " + of + ".price)",
                     "max(" + value(of) + ")", "median(" + of + ".n)", "sum(a.n) FILTER (WHERE " + test() + ")"});
    }

    Prng prng_;
    std::vector<std::string> tables_;  // of the present query
};

}  // namespace

TEST_CASE("lookups: generated joins, with keys that are NULL, missing, repeated or of mixed types") {
    const char* const asked = std::getenv("WEIR_TEST_QUERIES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
    const int queries = asked == nullptr ? 400 : std::stoi(asked);
    JoinWorld world(static_cast<std::uint64_t>(queries));
    os::TaskPool threads("weir-scan", {.threads = 2});
    // The second has room for few rows, and for the third only `e` is large enough for a scan.
    BothPaths roomy(world.shard, {.threads = &threads, .rows_min = 0}),
        cramped(world.shard, {.rows_min = 0, .group_bytes_max = 2'500}), mixed(world.shard, {.rows_min = 20});
    int with_one = 0, with_several = 0, repeated = 0, converted = 0, too_large = 0;
    for (int i = 0; i < queries; ++i) {
        const std::string text = world.query();
        INFO(text);
        BothPaths::Answers answers = (i % 8 == 0 ? cramped : i % 2 == 0 ? mixed : roomy).run(text);
        CHECK_FALSE(answers.plain.starts_with("error"));
        // A worker runs the original statement in both cases.
        if (answers.pushed.empty() || answers.pushed.ends_with("one group needs more memory than a query has"))
            continue;
        with_one += answers.lookups == 1 ? 1 : 0;
        with_several += answers.lookups > 1 ? 1 : 0;
        repeated += answers.refusal.ends_with("repeats") ? 1 : 0;
        converted += answers.refusal.ends_with("converting") ? 1 : 0;
        too_large += answers.refusal.ends_with("than it has") ? 1 : 0;
        for (std::string* answer : {&answers.plain, &answers.pushed})
            if (answer->ends_with("warned")) answer->resize(answer->size() - 6);
        CHECK(answers.pushed == answers.plain);
    }
    CHECK(with_one > queries / 4);
    CHECK(with_several > queries / 16);
    CHECK(std::min({repeated, converted, too_large}) > queries / 100);
}

TEST_CASE("lookups: names, types and parameters are those of the original") {
    JoinWorld world(1);
    BothPaths both(world.shard);
    for (const std::string text :
         {"SELECT u.FEW, (e.few), u.day, u.ts, count(*) FROM e JOIN u USING (n) WHERE u.n > ?1 GROUP BY 1, 2, 3, 4",
          "SELECT u.n, count(*) FROM e LEFT JOIN u USING (n) WHERE n > ?1 GROUP BY u.n, n ORDER BY n DESC",
          "SELECT u.few AS n, count(*) AS r FROM e JOIN u ON u.t = e.t AND u.n > ?1 GROUP BY u.few ORDER BY r, n",
          "SELECT m AS k, sum(n) FROM e, (SELECT t AS name, few AS m FROM u WHERE n > ?1) WHERE name = t GROUP BY k",
          "SELECT v.few, count(*) + ?1 FROM e LEFT JOIN v ON v.n = e.n GROUP BY 1 HAVING v.few = '2' OR v.few IS NULL",
          ("SELECT y.c, count(*) FROM e JOIN (SELECT u.few, count(*) AS c FROM e JOIN u USING (t) GROUP BY 1) y "
           "USING (few) WHERE n > ?1 GROUP BY 1")}) {
        INFO(text);
        const BothPaths::Answers answers = both.run(text, {store::Value::of(std::int64_t{2})});
        CHECK(answers.lookups > 0);
        CHECK(answers.pushed == answers.plain);
    }
    const BothPaths::Answers twins = both.run("SELECT u.n, -u.n AS n FROM e JOIN u USING (t) GROUP BY 1 ORDER BY n");
    CHECK(twins.pushed == twins.plain);
}

TEST_CASE("lookups: a large table is not read for a few events") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM e (n INTEGER) PARTITIONS 1");
    std::vector<TestEvent> events;
    events.reserve(3'000);
    for (int i = 0; i < 3'000; ++i)
        events.push_back({1, concat("{\"n\":", i, "}")});
    shard.entry(*stream, 1, {{0, events}});
    shard.commit();
    shard.add_view(8, *stream, "CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS m FROM e GROUP BY n");
    shard.exec(
        "WITH RECURSIVE i(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM i WHERE i < 2500) "
        "INSERT INTO v0_8 SELECT CAST(i AS BLOB), i, 1 FROM i; INSERT INTO _views VALUES (8, 2500, 0, 0, 0, 0, 0)");
    BothPaths both(shard);
    both.runs_plain = false;
    const BothPaths::Answers few = both.run("SELECT sum(m) FROM e JOIN v USING (n) WHERE n < 4");
    CHECK(few.refusal == "error: few rows need the lookups");
    CHECK(few.pushed.ends_with(" 3|\n"));
    const BothPaths::Answers most = both.run("SELECT sum(m) FROM e JOIN v USING (n) WHERE n > 4");
    CHECK(most.lookups == 1);
    CHECK(most.pushed.ends_with(" 2496|\n"));
}
