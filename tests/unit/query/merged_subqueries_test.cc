// A query whose subqueries are merged gives the names, types and rows that SQLite gives for the original, and loses no
// error or warning.
#include "base/prng.h"
#include "base/text.h"
#include "both_paths.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstdlib>
#include <regex>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

// The streams `e` and `u` have the same columns. So has each generated relation, but often with other meanings.
class MergeWorld {
  public:
    explicit MergeWorld(std::uint64_t seed) : prng_(seed) {
        const std::string columns = " (n INTEGER, r REAL, t TEXT, digits TEXT, doc JSON, ts TIMESTAMP, EVENT TIME ts)";
        const auto events = shard.add_stream(5, "CREATE STREAM e" + columns + " PARTITIONS 1");
        send(*shard.add_stream(6, "CREATE STREAM u" + columns + " PARTITIONS 1"), 6);
        send(*events, 40);
        SteppedCompactor(shard).catch_up();
        send(*events, 8);
    }

    std::string query() {
        commons_.clear();
        std::string from = relation(2), of = "";
        if (prng_.below(3) == 0) {
            const std::string join = pick({" JOIN ", " JOIN ", " LEFT JOIN ", " LEFT JOIN ", " FULL JOIN "});
            const std::string other = relation(1), left = pick({"e", "a"}), right = pick({"u", "b"});
            from += " " + left + join + other + " " + right + " ON " + equality(left + ".", right + ".");
            of = pick({left, right}) + ".";
        }
        if (prng_.below(2) == 0) from += " WHERE " + test(of);
        const std::string key = value(of), sum = aggregate(of), alias = pick({"k", "k", "n", "t", "_offset"});
        const std::string select = pick(
            {"SELECT " + key + ", " + sum + " FROM " + from + " GROUP BY 1",
             "SELECT " + key + " AS " + alias + ", count(*) FROM " + from + " GROUP BY " + key + " ORDER BY " + alias,
             "SELECT " + key + " AS _offset, " + sum + " FROM " + from + " GROUP BY _offset HAVING count(*) > 1",
             "SELECT " + sum + ", count(*) FROM " + from, "SELECT DISTINCT " + key + " FROM " + from,
             "SELECT * FROM " + from + (of.empty() ? " ORDER BY r DESC, n, t LIMIT 4" : ""),
             "SELECT count(*) FROM " + from + " UNION ALL SELECT " + aggregate("") + " FROM " +
                 (commons_.empty() ? "e" : "w0")});
        return (commons_.empty() ? "" : "WITH " + join_with(commons_, ", ") + " ") + select;
    }

    SmallShard shard;

  private:
    std::string pick(const std::vector<std::string>& choices) { return choices[prng_.below(choices.size())]; }

    void send(const record::Stream& stream, int count) {
        std::vector<TestEvent> events;
        for (int row = 0; row < count; ++row) {
            std::string json = concat(R"({"ts":"2026-01-1)", prng_.below(3), R"(T00:00:00Z")");
            const auto add = [&](const char* name, const std::vector<std::string>& values) {
                if (prng_.below(7) > 0) append_all(json, ",\"", name, "\":", pick(values));
            };
            add("n", {"0", "1", "2", "3"});
            add("r", {"0.5", "1.5", "2.25"});
            add("t", {"\"a\"", "\"A\"", "\"b\"", "\"2\""});
            add("digits", {"\"1\"", "\"01\"", "\"2\"", "\"3\""});
            add("doc", {R"({"x":1})", R"({"x":"2"})", R"({"x":"no"})", R"({"y":{"x":3}})"});
            events.push_back({1, json + "}"});
        }
        shard.entry(stream, 1, {{0, events}});
        shard.commit();
    }

    // Recurses `depth` deep.
    std::string relation(int depth) {
        if (depth == 0) return pick({"e", "e", "u"});
        std::string from = relation(prng_.below(3) == 0 ? depth - 1 : 0), of, other;
        if (prng_.below(5) == 0) {
            from += " AS e" + pick({" JOIN", " LEFT JOIN"}) + " u AS b ON " + equality("e.", "b.");
            of = "e.";
            other = "b.";
        }
        if (prng_.below(2) == 0) from += " WHERE " + test(of);
        const auto item = [&](const std::string& name, const std::vector<std::string>& others) {
            return prng_.below(3) > 0 ? pick({of, other}) + name : pick(others) + " AS " + name;
        };
        const std::string items = join_with(
            std::vector{
                item("n", {of + "n + 1", "CAST(" + of + "digits AS INTEGER)", "2", "TRUE", of + "digits"}),
                item("r", {of + "n", of + "r * 2", "coalesce(" + of + "r, 0)", "-1"}),
                item("t", {of + "digits", "lower(" + of + "t)", "'a'", of + "doc->>'x'", "NULL"}),
                item("digits", {"CAST(" + of + "n AS TEXT)", of + "digits || ''", "+" + of + "digits", of + "t"}),
                item("doc", {of + "doc->'y'"}), of + pick({"ts", "TS"})},
            ", ");
        std::string select = "SELECT " + pick({items, items, of + "*"}) + " FROM " + from;
        if (prng_.below(10) == 0) select += " ORDER BY 2 DESC";
        if (prng_.below(6) == 0) select = "WITH source AS (" + select + "), unread AS (SELECT 1) SELECT * FROM source";
        if (prng_.below(2) == 0) return "(" + select + ")";
        std::string name = concat("w", commons_.size());
        commons_.push_back(name + pick({"", "", "(n, r, digits, t, doc, ts)"}) + " AS (" + select + ")");
        return name;
    }

    std::string equality(const std::string& x, const std::string& y) {
        const std::string left = x + pick({"n", "n", "digits", "t"});
        return left + " = " + y + pick({"n", "n", "digits", "t"});
    }
    std::string value(const std::string& of) {
        return pick({of + "n", of + "N", of + "t", of + "digits", of + "doc->>'x'", of + "n * 2", "(" + of + "r)",
                     "date_trunc('day', " + of + "ts)", of + "digits = 1", of + "n = '2'", "1 IS " + of + "n"});
    }
    std::string test(const std::string& of) {
        const auto one = [&] {
            return pick({of + "n > 0", of + "t <> 'a'", of + "digits = 1", of + "digits IN (1, 2)", of + "r IS NULL",
                         of + "n = " + of + "digits", of + "ts > '2026-01-10'", of + "t = 'a' COLLATE NOCASE",
                         "(" + of + "doc->>'x')::int > 0", of + "n IN (SELECT n FROM u)",
                         of + "n = 1 OR " + of + "r > 1"});
        };
        const std::string first = one();
        return prng_.below(3) == 0 ? first + " AND " + one() : first;
    }
    // None depends on the order of the rows, which a join leaves open.
    std::string aggregate(const std::string& of) {
        return pick({"count(*)", "count(" + value(of) + ")", "count(DISTINCT " + of + "t)", "sum(" + of + "n)",
                     "avg(" + of + "r)", "sum((" + of + "doc->>'x')::int)",
                     "count(*) FILTER (WHERE " + test(of) + ")"});
    }

    Prng prng_;
    std::vector<std::string> commons_;  // of the present query
};

// The names and types of the columns, and then the rows in their order or sorted.
std::vector<std::string> merged_lines(std::string answer, bool sorts) {
    if (answer.ends_with("warned")) answer.resize(answer.size() - 6);
    const std::size_t rows_at = answer.rfind(' ', answer.find('|')) + 1;
    std::vector<std::string> lines = {answer.substr(0, rows_at)};
    for (std::size_t at = rows_at; at < answer.size(); at += lines.back().size() + 1)
        lines.push_back(answer.substr(at, answer.find('\n', at) - at));
    if (sorts) std::sort(lines.begin() + 1, lines.end());
    return lines;
}

}  // namespace

TEST_CASE("merged subqueries: generated queries keep their names, types, rows and warnings") {
    const char* const asked = std::getenv("WEIR_TEST_QUERIES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
    const int queries = asked == nullptr ? 500 : std::stoi(asked);
    MergeWorld world(static_cast<std::uint64_t>(queries));
    BothPaths merging(world.shard);
    const std::regex cast(R"(\(((\w\.)?doc->>'x')\)::int)");
    int merged = 0, warned = 0;
    for (int i = 0; i < queries; ++i) {
        const std::string text = world.query();
        INFO(text);
        const BothPaths::Answers answers = merging.run(text);
        if (!answers.is_merged) continue;
        ++merged;
        const bool has_join = text.find(" JOIN ") != std::string::npos;
        // Without ORDER BY on all columns, a join also leaves open which rows LIMIT keeps.
        if (!has_join || text.find("LIMIT") == std::string::npos)
            CHECK(merged_lines(answers.pushed, has_join) == merged_lines(answers.plain, has_join));
        if (!answers.plain.ends_with("warned")) continue;
        // The bad value affects the result if a good one in its place gives other rows.
        const std::string mended = std::regex_replace(text, cast, "replace($1, 'no', '7')::int");
        const std::vector<std::string> rows = merged_lines(answers.plain, true);
        const std::vector<std::string> others = merged_lines(merging.run(mended).plain, true);
        if (std::equal(rows.begin() + 1, rows.end(), others.begin() + 1, others.end())) continue;
        ++warned;
        CHECK(answers.pushed.ends_with("warned"));
    }
    CHECK(merged > queries / 3);
    CHECK(warned > queries / 100);
}

TEST_CASE("merged subqueries: which are merged, and which stay") {
    MergeWorld world(1);
    BothPaths both(world.shard);
    const auto check = [&both](bool is_merged, const std::string& text) {
        INFO(text);
        const BothPaths::Answers answers = both.run(text);
        CHECK_FALSE(answers.plain.starts_with("error"));
        CHECK(answers.is_merged == is_merged);
        if (is_merged) CHECK(merged_lines(answers.pushed, true) == merged_lines(answers.plain, true));
    };
    // Names that the stream's columns, or a nearer WITH, would capture.
    check(true, "SELECT m % 2 AS n, count(*) FROM (SELECT n AS m FROM e) GROUP BY n HAVING n >= 0 ORDER BY n + 1");
    check(true, "SELECT t, sum(m) FROM (SELECT n AS m FROM e) JOIN u ON m = n GROUP BY t");
    check(true, "SELECT count(*) FROM (SELECT n + 1 AS m, t AS r FROM e WHERE m > 2 AND r > 1) WHERE r = 'a'");
    check(true, "SELECT e.t, count(*) FROM (SELECT e.n FROM e) x JOIN u AS e ON e.n = x.n GROUP BY 1");
    check(true, "SELECT k, count(*) FROM (SELECT 2 AS k, n FROM e) GROUP BY k ORDER BY k");
    check(true, "SELECT n, count(*) FROM (SELECT n FROM e JOIN u USING (n)) GROUP BY 1");
    check(false, "WITH v AS (SELECT n FROM e) SELECT * FROM (WITH e AS (SELECT 1 AS n) SELECT sum(n) FROM v)");
    check(false, "SELECT a, b AS a FROM (SELECT n AS a, r AS b FROM e) ORDER BY a");
    check(false, "SELECT count(*) FROM (SELECT n AS m FROM e) WHERE EXISTS (SELECT 1 FROM u WHERE n < m)");
    check(true, "SELECT count(*) FROM (SELECT n AS m FROM e) WHERE EXISTS (SELECT 1 FROM u WHERE n = m)");
    // The nullable side of a join.
    check(true, "SELECT u.n, count(v.t) FROM u LEFT JOIN (SELECT * FROM e WHERE r > 1) v ON v.n = u.n GROUP BY 1");
    check(false, "SELECT count(v.one) FROM u LEFT JOIN (SELECT n, 1 AS one FROM e) v ON v.n = u.n");
    check(false, "SELECT count(*) FROM (SELECT * FROM e WHERE r > 1) v RIGHT JOIN u ON v.n = u.n");
    // Collations, chance and other rows than the stream's.
    check(false, "SELECT count(*) FROM (SELECT t COLLATE NOCASE AS t FROM e) WHERE t = 'a'");
    check(false, "SELECT count(*) FROM (SELECT random() AS x FROM e) WHERE x = x");
    check(false, "SELECT count(*) FROM (SELECT DISTINCT n FROM e)");
    check(false, "SELECT sum(n) FROM (SELECT n FROM e LIMIT 3)");
    check(false, "WITH v AS MATERIALIZED (SELECT n FROM e) SELECT sum(n) FROM v");
    // The order of a subquery.
    const std::string sorted = " FROM (SELECT * FROM e ORDER BY r DESC)";
    check(true, "SELECT n + 1 AS k, sum(r), max(t), median(r)" + sorted + " GROUP BY k HAVING k > 1 ORDER BY n + 1");
    check(true, "SELECT n, rank() OVER (ORDER BY count(DISTINCT t))" + sorted + " GROUP BY 1");
    check(false, "SELECT n, string_agg(t, ',')" + sorted + " GROUP BY 1");
    check(false, "SELECT n, t, count(*)" + sorted + " GROUP BY 1");
    check(false, "SELECT t COLLATE NOCASE, count(*)" + sorted + " GROUP BY 1");
    check(false, "SELECT DISTINCT n" + sorted);
    check(false, "SELECT n" + sorted + " WHERE n > 0");
    check(false, "SELECT sum(n) FROM (SELECT * FROM e ORDER BY r LIMIT -1 OFFSET 2)");
    // A scan would skip rows in which a cast can fail. One that only warns does not matter.
    for (const bool only_warns : {true, false}) {
        const std::string converting =
            concat("(SELECT *, ", only_warns ? "(doc->>'x')::int" : "(digits::int || '') ->> '$'", " AS x FROM e)");
        check(true, "SELECT sum(x) FROM " + converting + " WHERE n > 0 AND x > 0 AND ts > '2026-01-10'");
        check(true, "SELECT n FROM " + converting + " ORDER BY ts LIMIT 1");
        check(true, "SELECT x FROM " + converting + " ORDER BY ts LIMIT 1");
        check(only_warns, "SELECT n FROM " + converting + " WHERE x > 0 ORDER BY ts LIMIT 1");
        check(only_warns, "SELECT count(*) FROM " + converting + " WHERE x > 0 AND n > 5");
        check(only_warns, "SELECT count(*) FROM " + converting + " v JOIN u ON u.n = v.n WHERE x > 0");
    }
}
