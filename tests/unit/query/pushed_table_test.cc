// Every answer of a pushed scan is the one that SQLite gives over the rows of the log, to the order of ties.
#include "query/pushed_table.h"

#include "base/prng.h"
#include "both_paths.h"
#include "query/pool.h"
#include "store/spill.h"
#include "support/paths.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

using Choices = std::vector<std::string>;

// Events with NULLs, ties and mixed types, and queries about them.
class RandomWorld {
  public:
    static constexpr const char* first_columns =
        "CREATE STREAM s (n INTEGER, r REAL, t TEXT, ok BOOLEAN, ts TIMESTAMP, doc JSON, big INTEGER, wide REAL";
    static constexpr const char* clauses = ", EVENT TIME ts) PARTITIONS 2";

    explicit RandomWorld(std::uint64_t seed) : prng_(seed) {}

    void send(SmallShard& shard, const record::Stream& stream, int batches) {
        for (int b = 0; b < batches; ++b) {
            std::vector<TestEvent> events;
            while (events.size() < 15)
                events.push_back(event());
            shard.entry(stream, now_ms_, {{b % 2, events}});
        }
        shard.commit();
    }

    std::string query() {
        const std::string where = pick({"", " WHERE " + condition(), " WHERE " + condition() + " AND " + condition()});
        const std::string limit = pick({"", " LIMIT 1", " LIMIT 7", " LIMIT 5 OFFSET 3", " LIMIT 0", " LIMIT 500"});
        const std::string direction = pick({"", " DESC", " NULLS LAST", " DESC NULLS FIRST"});
        const std::string grouped = "SELECT " + value() + " AS k, " + aggregate() + " AS a, " + aggregate() +
                                    " AS b FROM s" + where + " GROUP BY 1";
        const std::string key = value();
        switch (prng_.below(10)) {
            case 0:
                return "SELECT " + aggregate() + ", " + aggregate() + " FROM s" + where;
            case 1:
            case 2:
                return grouped + pick({"", " HAVING count(*) > 3", " HAVING a > 1"}) +
                       pick({"", " ORDER BY a" + direction, " ORDER BY k" + direction, " ORDER BY 2 DESC, count(*)"}) +
                       limit;
            case 3:
                return "SELECT typeof(" + key + "), " + aggregate() + " FROM s" + where + " GROUP BY " + key + ", " +
                       value();
            case 4:
            case 5:
                return "SELECT " + pick({"*", value(), "_value"}) + ", _partition, _offset FROM s" + where +
                       " ORDER BY " + key + direction + limit;
            case 6:
                return "SELECT " + pick({"", "DISTINCT "}) + key + ", " + value() + " FROM s" + where + limit;
            case 7:
                return "SELECT name, count(*), sum(n), avg(doc->>'m'), max(length(name)) FROM s " +
                       pick({"", "LEFT "}) + "JOIN c ON " + pick({"code", "name"}) + " = " + key + where +
                       " GROUP BY 1 ORDER BY 1";
            case 8:
                return "WITH g AS (" + grouped + ") SELECT *, (SELECT count(*) FROM c WHERE name = k) FROM g" +
                       pick({"", " WHERE a > 1"});
            default:
                return "SELECT " + key + ", count(*), sum(count(*)) OVER () FROM s" + where +
                       " GROUP BY 1 UNION ALL SELECT 0, 0, count(*) FROM s";
        }
    }

    // `o` is a short stream with the columns of `s`. The order of a join's rows is open, so these have their own.
    std::string join_query() {
        const std::string kind = pick({"JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"});
        const std::string small = pick({"o", "o", "o", "(SELECT *, _offset, _value FROM o)", "named"});
        const bool is_first = prng_.below(2) == 0;
        const std::string tables = (is_first ? "s" : small) + " a " + kind + " " + (is_first ? small : "s") + " b";
        const std::string equal = join_key("a") + " = " + join_key("b");
        const std::string more = pick({"", "", " AND " + join_test(), " AND " + join_key("b") + " = " + join_key("a")});
        const std::string where = pick({"", " WHERE " + join_test(), " WHERE " + join_test() + " AND " + join_test()});
        const std::string sums =
            "count(*), count(b._offset), sum(" + pick({"a.n", "b.n", "a._offset * b._offset"}) + ")";
        const std::string with =
            "WITH named AS (SELECT n, r, t COLLATE NOCASE AS t, ok, ts, doc, _offset, _value FROM o) ";
        switch (prng_.below(7)) {
            case 0:
                return with + "SELECT a._offset, b._offset, quote(" + join_key("a") + "), quote(" + join_key("b") +
                       ") FROM " + tables + " ON " + equal + more + where + " ORDER BY 1, 2, 3, 4";
            case 1:
                return with + "SELECT " + pick({"a.ok", "b.ok", "a.n % 2"}) + ", " + sums + " FROM " + tables + " ON " +
                       equal + more + where + " GROUP BY 1 ORDER BY 1";
            case 2:
                return with + "SELECT n, " + pick({"count(*), sum(a.r > 1)", sums}) + " FROM " + tables +
                       pick({" USING (n)", " USING (t, n)"}) + pick({where, " WHERE n > 1", " WHERE n IS NULL"}) +
                       " GROUP BY 1 ORDER BY 1";
            case 3:
                return "SELECT n, count(*) FROM " +
                       pick({"s NATURAL " + kind + " (SELECT n, ok FROM o)",
                             "(SELECT n, t FROM o) NATURAL " + kind + " s"}) +
                       pick({"", " WHERE n < 3", " WHERE r > 0"}) + " GROUP BY 1 ORDER BY 1";
            case 4:
                return "SELECT _offset, (SELECT count(*) FROM s b WHERE " + equal + more + ") FROM o a WHERE " +
                       pick({"", "NOT "}) + "EXISTS (SELECT 1 FROM s b WHERE b.n = a.n AND " + join_test() +
                       ") ORDER BY 1";
            case 5:
                return "SELECT " + sums + ", count(name) FROM s a " + pick({"", "LEFT "}) + "JOIN o b ON " + equal +
                       " " + kind + " c ON code = " + join_key(pick({"a", "b"})) + more + where;
            default:
                return "SELECT " + sums + " FROM s a, s b WHERE a.n = b.n AND a.ts < b.ts AND a.t = 'a' AND " +
                       join_test();
        }
    }

    // Joins of filtered tables, subqueries and WITHs, in which keys may pass or must not.
    std::string keyed_query() {
        const std::string with = "WITH w AS " + relation(false) + " ";
        const std::string a = relation() + " a", b = relation() + " b", d = relation() + " d";
        const auto kind = [this] {
            return pick({" JOIN ", " JOIN ", " JOIN ", " LEFT JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN "});
        };
        const auto on = [this](const std::string& x, const std::string& y) {
            const std::string equal = passed_key(x) + " = " + passed_key(y);
            return pick({equal, equal, equal + " AND " + own_test(x), equal + " AND " + own_test(y),
                         equal + " AND " + passed_key(y) + pick({" < ", " >= ", " = "}) + passed_key(x),
                         "(" + equal + " AND " + own_test(x) + " AND " + own_test(y) + " OR " + own_test(y) + " AND " +
                             pick({equal, own_test(x)}) + ")"});
        };
        const std::string where = pick({"", " WHERE " + own_test("a"), " WHERE " + own_test("b"),
                                        " WHERE " + own_test("a") + " AND " + own_test("b")});
        const std::string sums = "SELECT count(*), sum(a.id), sum(b.id), sum(a.id * b.id), count(a.n = b.t OR NULL)";
        const std::string inner = " FROM " + b + " WHERE " + on("a", "b");
        const std::string set =
            "(SELECT " + passed_key("b") + " FROM " + b + pick({"", " WHERE " + own_test("b")}) +
            pick({")", ")", " GROUP BY 1 HAVING count(*) > 2)", " ORDER BY b.id LIMIT 3)", " UNION SELECT 3)"});
        const std::string ids =
            with + "SELECT a.id FROM " + a + " WHERE " + pick({"", own_test("a") + " AND ", own_test("a") + " OR "});
        switch (prng_.below(10)) {
            case 0:
            case 1:
                return with + sums + " FROM " + a + kind() + b + " ON " + on("a", "b") + where;
            case 2:
                return with + sums + ", sum(d.id) FROM " + a + kind() + b + " ON " + on("a", "b") + kind() + d +
                       " ON " + on(pick({"a", "b"}), "d") + where;
            case 3:
                return with + sums + ", count(n > '1' OR NULL) FROM " + a + kind() + b +
                       pick({" USING (n)", " USING (t, n)"}) + where;
            case 4:
                return ids + pick({"", "", "NOT "}) + "EXISTS (SELECT " + pick({"*", "*", "max(b.id)"}) + inner +
                       ") ORDER BY 1";
            case 5:
                return ids + passed_key("a") + pick({" IN ", " IN ", " NOT IN "}) + set + " ORDER BY 1";
            case 6:
                return with + "SELECT " + pick({"a.id", "count(*)"}) + ", (SELECT sum(b.id)" + inner + ") FROM " + a +
                       " WHERE " + own_test("a") + " AND " + passed_key("a") + pick({" <= ", " = ", " <> "}) +
                       "(SELECT " + pick({"max(n)", "min(t)", "avg(r)", "max(doc->>'m')"}) + " FROM o) ORDER BY 1, 2";
            case 7:
                return with +
                       "SELECT count(*), sum(id * other), count(n = t OR NULL) FROM (SELECT b.*, a.id AS other FROM " +
                       a + kind() + b + " ON " + on("a", "b") + where + ")";
            default:
                return with + sums + " FROM " + a + pick({" ASOF JOIN ", " ASOF LEFT JOIN "}) + b + " ON " +
                       pick({"", passed_key("a") + " = " + passed_key("b") + " AND ",
                             passed_key("b") + " = " + passed_key("a") + " AND "}) +
                       pick({"b.id", "b.id", "b.id / 2.0", "'x' || b.id", "CAST(b.id AS TEXT)", "nullif(b.id, 7)"}) +
                       pick({" <= ", " < ", " >= ", " > "}) +
                       pick({"a.id", "a.id", "a.n", "'x' || a.id", "a.t", "a.r"}) + where;
        }
    }

    std::string first_rows_query() {
        const std::string where = pick({"", " WHERE " + condition()});
        const std::string key = value() + pick({"", "", ", " + value()});
        const std::string order =
            value() + pick({"", " DESC", " NULLS LAST", " DESC NULLS FIRST"}) + pick({"", ", r DESC"});
        const std::string window =
            "(" + pick({"PARTITION BY " + key, "PARTITION BY " + key, ""}) + " ORDER BY " + order + ")";
        const std::string function = pick({"row_number()", "row_number()", "rank()", "dense_rank()"});
        const std::string call = function + " OVER " + window;
        const std::string test =
            pick({" = 1", " <= 2", " < 4", " BETWEEN 2 AND 3", " > 1", " = 1 OR n = 2", " <= 1 AND n > 1"});
        const std::string items = "SELECT _partition, _offset, " + pick({"n", "*"});
        switch (prng_.below(6)) {
            case 0:
                return "SELECT * FROM (" + items + ", " + call + " AS place" +
                       pick({"", "", ", count(*) OVER " + window, ", lead(n) OVER " + window}) + " FROM s" + where +
                       ") WHERE place" + test;
            case 1:
                return "WITH g AS (" + items + ", " + function + " OVER w AS place FROM s" + where + " WINDOW w AS " +
                       window + ") SELECT *" + pick({"", ", (SELECT count(*) FROM g)"}) + " FROM g WHERE g.place" +
                       test;
            case 2:
                return items + " FROM s" + where + " QUALIFY " + call + test;
            case 3:
                return items + ", " + call + " AS place FROM s" + where + " QUALIFY place" + test;
            case 4:
                return "SELECT DISTINCT ON (" + key + ")" + items.substr(6) + " FROM s" + where + " ORDER BY " +
                       pick({"", key + ", "}) + order;
            default:
                return "SELECT t, sum(count(*)) OVER w FROM s" + where + " GROUP BY 1 WINDOW w AS (ORDER BY " +
                       pick({"t", "count(*), t", "sum(n), t"}) + ")";
        }
    }

    // The value of an expression in each row, with its type and all its digits.
    std::string query_of_operators() {
        return "SELECT first(" + computed(1 + static_cast<int>(prng_.below(3))) +
               ") FROM s GROUP BY _partition, _offset";
    }

  private:
    std::string join_key(const std::string& table) {
        const std::string of = table + ".";
        return pick({of + "n", of + "n", of + "r", of + "t", of + "t", of + "doc->>'m'", of + "_value->>'x'",
                     "lower(" + of + "t)", of + "n + 1", "coalesce(" + of + "n, 1)", of + "t COLLATE NOCASE",
                     "CAST(" + of + "n AS TEXT)", "+" + of + "t"});
    }

    // Rows with the columns id, n, r, t and doc. No two have the same id.
    std::string relation(bool may_be_named = true) {
        const std::string from = pick({" FROM s", " FROM o"});
        const std::string where = pick({"", " WHERE ok", " WHERE n < 3"});
        if (may_be_named && prng_.below(5) == 0) return "w";
        if (may_be_named && prng_.below(5) < 2) return from.substr(6);
        const std::string rows = "(SELECT id, ";
        return pick(
            {rows + "n, r, t, doc" + from + where + ")",
             rows + "n + 0 AS n, r, CAST(n AS TEXT) AS t, doc" + from + where + ")",
             rows + "coalesce(n, 1) AS n, r, lower(t) AS t, doc" + from + where + " ORDER BY 1 LIMIT 9)",
             rows + "n, r, t COLLATE NOCASE AS t, doc" + from + where + ")",
             rows + "n, count(*) OVER (PARTITION BY " + pick({"n", "t"}) + ") AS r, t, doc" + from + where + ")",
             "(SELECT sum(id) * 1000 + min(id) AS id, n, count(*) AS r, max(t) AS t, '{}' AS doc" + from + where +
                 " GROUP BY n)",
             "(SELECT 1 AS id, count(*) AS n, max(r) AS r, min(t) AS t, '{}' AS doc" + from + where + ")",
             concat("(SELECT x.id * 1000 + coalesce(y.id, 0) AS id, coalesce(y.n, 2) AS n, y.r, x.t, x.doc ",
                    "FROM o x LEFT JOIN o y ON y.n = x.n AND y.ok)"),
             rows + "n, r, t, doc FROM o UNION ALL SELECT -1 - id, n, r, t, doc" + from + where + ")"});
    }

    std::string passed_key(const std::string& table) {
        const std::string of = table + ".";
        return prng_.below(3) > 0
                   ? of + pick({"n", "n", "t", "r", "id"})
                   : pick({of + "doc->>'m'", "lower(" + of + "t)", of + "n + 1", "coalesce(" + of + "n, 1)",
                           "CAST(" + of + "n AS TEXT)", of + "t COLLATE NOCASE"});
    }

    std::string own_test(const std::string& table) {
        return table + pick({".n = 2", ".n > 3", ".t = 'a'", ".t IS NULL", ".r < 2", ".id % 5 = 0", ".n IS NULL"});
    }

    std::string join_test() {
        const std::string key = join_key(pick({"a", "b"}));
        return pick({key + " IS NULL", key + " IS NOT NULL", key + " > 1", key + " = 'a'", "a.ts < b.ts", "1 = 1",
                     "(" + key + " = 1 OR a.ok)", "coalesce(b.ok, 1)", "coalesce(b.n, 1) = a.n"});
    }

    std::string pick(const Choices& choices) { return choices[prng_.below(choices.size())]; }

    TestEvent event() {
        now_ms_ += static_cast<std::int64_t>(prng_.below(40'000));
        const std::int64_t ms = now_ms_ - static_cast<std::int64_t>(prng_.below(3)) * 30'000;
        const auto member = [this](const std::string& name, const Choices& values) {
            return prng_.below(6) == 0 ? "" : "\"" + name + "\": " + pick(values) + ", ";
        };
        const Choices mixed = {"1",     "1.0",   "2",    "-0.0", "0",    "2.5", "\"1\"",
                               "\"a\"", "\"A\"", "true", "null", "\"\"", "-7",  "1E2"};
        const Choices texts = {R"("a")",       R"("A")", R"("ab\"c\\")", R"("\u00e4b")",
                               "\"\xc3\x84\"", R"("1")", R"("10")",      R"("")"};
        std::string json = "{" + member("n", {"1", "2", "3", "-5", std::to_string(prng_.below(1000))});
        json += member("r", {"0.1", "1", "2.5", "1e30", "-3"});
        json += member("t", texts);
        json += member("ok", {"true", "false"});
        json += member("big", {"9223372036854775807", "-9223372036854775808", "9007199254740993", "-1", "0", "3"});
        json += member("wide", {"9007199254740992.0", "9223372036854775808.0", "-1e308", "-0.0", "0.5", "-2.5"});
        json += "\"id\": " + std::to_string(++last_id_) + ", ";
        json += member("late", {"7", "8"});
        json += member(pick({"x", "\\u0078"}), mixed);
        json += member("x", {"99"});
        json += "\"doc\": {" + member("m", mixed);
        json += member("deep", {R"({"z": 1})", R"({"z": "}"})", "[1, {\"z\": 3}]", "4"});
        return {ms, json + "\"q\": 12345678901234567890}, \"ts\": " + std::to_string(ms) + "}"};
    }

    // Operators over all types, and over numbers at which integers overflow or REALs round.
    std::string computed(int depth = 2) {
        if (depth == 0 || prng_.below(8) == 0)
            return prng_.below(6) == 0
                       ? pick({"t", "doc->>'m'", "'1'", "'a'", "NULL", "length(t)", "doc"})
                       : pick({"n", "r", "ok", "late", "big", "big", "wide", "wide", "0", "-1", "2", "0.5"});
        const auto next = [&] { return "(" + computed(depth - 1) + ")"; };
        const std::string a = next(), b = next(), c = next();
        const std::string order = pick({" < ", " <= ", " > ", " >= ", " = ", " <> "});
        if (prng_.below(2) == 0) return a + pick({" + ", " - ", " * ", " / ", " % ", order}) + b;
        return pick({"-" + a, "NOT " + a, a + " AND " + b, a + " OR " + b + " OR " + c, "t" + order + "lower(t)",
                     a + pick({" IS NULL", " IS NOT NULL", " NOTNULL"}),
                     a + pick({"", " NOT"}) + " BETWEEN " + b + " AND " + c,
                     a + pick({"", " NOT"}) + pick({" IN (1, 2.5)", " IN (3, NULL)", " IN ('1', 'a')"}),
                     "CASE WHEN " + a + " THEN " + b + pick({"", " ELSE " + c, " WHEN r > 1 THEN t"}) + " END",
                     "CASE " + a + " WHEN " + b + " THEN n" + pick({"", " ELSE " + c}) + " END",
                     "iif(" + a + ", " + b + ", " + c + ")", "coalesce(" + a + ", " + b + ")",
                     pick({"length", "floor", "ceil"}) + a, "abs(" + a + " / 2)",
                     "CAST(" + a + " AS " + pick({"INTEGER", "REAL", "TEXT"}) + ")"});
    }

    std::string value() {
        if (prng_.below(4) == 0) return "coalesce(" + computed() + ", n)";
        return pick({"n",
                     "r",
                     "t",
                     "ok",
                     "ts",
                     "late",
                     "_partition",
                     "_append_time",
                     "s.n",
                     "doc->>'m'",
                     "_value->>'$.x'",
                     "doc->'deep'->>'z'",
                     "json_extract(_value, '$.doc.deep')",
                     "doc->>'$.absent'",
                     "doc->>'q'",
                     "_value->>'n'",
                     "bucket(ts, '10m')",
                     "bucket(ts, '7d')",
                     "date_part('hour', ts)",
                     "date(ts)",
                     "strftime('%H:%M', ts)",
                     "n % 3",
                     "lower(t)",
                     "n + r",
                     "t || n",
                     "CAST(doc->>'m' AS TEXT)",
                     "+n",
                     "t COLLATE NOCASE",
                     "CASE WHEN n > 2 THEN t ELSE r END",
                     "coalesce(n, t)",
                     "n IS NULL",
                     "-r"});
    }

    std::string condition() {
        if (prng_.below(4) == 0) return "(" + computed() + ")";
        const std::string left =
            pick({"n", "r", "t", "ok", "late", "_partition", "doc->>'m'", "_value->>'x'", "n % 3", "lower(t)", "+n"});
        const std::string constant = pick({"1", "2", "2.5", "'a'", "'1'", "NULL", "-5", "8", "1 + 1"});
        const std::string time = "'2017-07-14T0" + pick({"2:50", "3:10", "3:30", "9:00"}) + ":00Z'";
        const std::string order = pick({" < ", " <= ", " > ", " >= ", " = ", " <> "});
        return pick({left + order + constant, constant + order + left, "ts" + order + time,
                     "bucket(ts, '10m') = " + time, left + " BETWEEN 1 AND " + constant,
                     left + " IN (1, 'a', " + constant + ")", left + " IS NOT NULL", left + " IS NULL",
                     left + pick({" LIKE ", " NOT LIKE "}) + pick({"'a%'", "'%1%'", "'_'", "'\xc3\xa4%'"}),
                     "(n > 2 OR " + left + " = " + constant + ")", "NOT ok", "t = 'A' COLLATE NOCASE",
                     "n IN (SELECT code FROM c)"});
    }

    std::string other_aggregate(const std::string& number) {
        const std::string x = value(), y = value();
        return pick({pick({"stddev(", "stddev_pop(", "variance(", "var_pop("}) + pick({"", "DISTINCT "}) + number + ")",
                     pick({"corr(", "covar_samp(", "covar_pop("}) + number + ", n)",
                     pick({"arg_max(", "arg_min("}) + x + ", " + y + ")", pick({"first(", "last("}) + x + ")",
                     pick({"first(", "last("}) + x + " ORDER BY " + y + ")", "mode(" + x + ")",
                     pick({"avg", "total", "median"}) + "(DISTINCT " + number + ")", "total(" + computed() + ")",
                     "group_concat(" + pick({x, "DISTINCT " + x, x + ", t"}) + ")",
                     "string_agg(" + pick({"", "DISTINCT "}) + x + ", ';' ORDER BY " + y + " DESC)",
                     "array_agg(" + pick({"n", "t", "DISTINCT r"}) + ")", "json_group_object(t, r)",
                     "count_if(" + condition() + ")"});
    }

    std::string aggregate() {
        const std::string number = pick({"n", "r", "ok", "late", "doc->>'m'", "n * 2", "t", "n / r"});
        if (prng_.below(2) == 0) return other_aggregate(number) + pick({"", "", " FILTER (WHERE " + condition() + ")"});
        return pick({"count(*)", "count(" + value() + ")", "count(DISTINCT " + value() + ")", "sum(" + number + ")",
                     "avg(" + number + ")", "total(" + number + ")",
                     pick({"min(", "max("}) + pick({"n", "r", "t", "ts"}) + ")", "median(" + number + ")",
                     "percentile_disc(" + number + ", 0.9)", "approx_quantile(n, 0.25)",
                     "sum(n) FILTER (WHERE " + condition() + ")", "sum(DISTINCT n)", "group_concat(t)"});
    }

    Prng prng_;
    std::int64_t now_ms_ = 1'500'000'000'000;
    int last_id_ = 0;
};

void answers_alike(BothPaths& both, const std::string& text, const std::vector<store::Value>& parameters = {}) {
    INFO(text);
    const BothPaths::Answers answers = both.run(text, parameters);
    CHECK(answers.pushed == answers.plain);
}

// `count` events {"a": i, "b": i % 100, "text": ...} in each of two partitions.
record::StreamPtr counted_stream(SmallShard& shard, int count, std::size_t text_bytes = 1) {
    auto stream = shard.add_stream(5, "CREATE STREAM s (a INTEGER, b INTEGER, text TEXT) PARTITIONS 2");
    std::vector<TestEvent> events;
    events.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i)
        events.push_back({i, "{\"a\":" + std::to_string(i) + ",\"b\":" + std::to_string(i % 100) + ",\"text\":\"" +
                                 std::string(text_bytes, 'x') + "\"}"});
    shard.entry(*stream, 1, {{0, events}, {1, events}});
    shard.commit();
    return stream;
}

struct FullDisk final : store::SpillDisk {
    Result<std::uint64_t> grow() override { return Error{Errc::too_large, "no room"}; }
    Status write(std::uint64_t, std::string_view) override { return Error{Errc::io, "not granted"}; }
    Status read(std::uint64_t, std::span<char>) override { return Error{Errc::io, "not granted"}; }
};

// The answer of a worker process, which runs the original statement if the rewritten one fails.
std::string worker_answer(SmallShard& shard, const std::string& text) {
    PoolOptions options;
    options.program = weir::test::worker_program();
    options.shard_dir = shard.dir();
    struct Rows final : ResultSink {
        bool columns(const std::vector<QueryColumn>&) override { return true; }
        bool row(const std::vector<store::Value>& values) override {
            text += shown(values) + ";";
            return true;
        }
        std::string text;
    } rows;
    QueryRequest request;
    request.sql = text;
    request.timeout_ms = 600'000;
    const auto ran = Pool::make(options)->run(request, rows);
    return ran ? rows.text : ran.error().detail;
}

}  // namespace

TEST_CASE("pushed scans: generated queries over column files, older files, retention and a live tail") {
    const char* const asked = std::getenv("WEIR_TEST_QUERIES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
    const int queries = asked == nullptr ? 450 : std::stoi(asked);
    SmallShard shard;
    RandomWorld world(static_cast<std::uint64_t>(queries));
    const auto codes = shard.add_stream(4, "CREATE STREAM c (code INTEGER, name TEXT) PARTITIONS 1");
    shard.entry(*codes, 1,
                {{0, {{1, R"({"code":1,"name":"1"})"}, {1, R"({"code":2,"name":"a"})"}, {1, R"({"code":2})"}}}});
    const std::string first = std::string(RandomWorld::first_columns);
    const auto stream = shard.add_stream(5, first + RandomWorld::clauses);
    SteppedCompactor files(shard);
    for (int round = 0; round < 3; ++round) {
        world.send(shard, *stream, 4);
        files.catch_up();
    }
    shard.exec("UPDATE _objects SET version = 2, statement = " +
               store::quote_text(first + ", late INTEGER" + RandomWorld::clauses) + " WHERE name = 's'");
    world.send(shard, *stream, 2);
    shard.retain(*stream, 1, 7);
    shard.commit();
    os::TaskPool threads("weir-scan", {.threads = 7});
    BothPaths alone(shard), threaded(shard, {.threads = &threads, .rows_min = 0});
    threaded.runs_plain = false;
    int pushed = 0;
    for (int i = 0; i < queries; ++i) {
        if (i == queries / 2) {
            files.catch_up();
            world.send(shard, *stream, 4);
            files.catch_up();
            world.send(shard, *stream, 1);
        }
        const std::string text = i % 3 == 2 ? world.query_of_operators() : world.query();
        INFO(text);
        // A group of 1 and 1.0 may show either, and SQLite takes that of the row with the min() or max().
        const auto has = [&text](std::string_view part) { return text.find(part) != std::string::npos; };
        if ((has("min(") || has("max(")) && (has("'m'") || has("x'")) && !has("JOIN")) continue;
        BothPaths::Answers answers = alone.run(text);
        CHECK(threaded.run(text).pushed == answers.pushed);
        if (answers.pushed.empty()) continue;
        ++pushed;
        // The worker reports the original's error, so only the reason has to agree.
        if (constexpr std::string_view own = "error: internal query: "; answers.pushed.starts_with(own))
            answers.pushed.replace(0, own.size(), "error: ");
        // A value may be converted for a row that SQLite never gets to, and the other way round.
        for (std::string* answer : {&answers.plain, &answers.pushed})
            if (answer->ends_with("warned")) answer->resize(answer->size() - 6);
        CHECK(answers.pushed == answers.plain);
    }
    CHECK(pushed > queries * 3 / 4);
}

TEST_CASE("pushed scans: generated joins, and the first rows of each group") {
    const char* const asked = std::getenv("WEIR_TEST_QUERIES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
    const int queries = asked == nullptr ? 300 : std::stoi(asked);
    SmallShard shard;
    RandomWorld world(static_cast<std::uint64_t>(queries));
    const auto codes = shard.add_stream(4, "CREATE STREAM c (code INTEGER, name TEXT) PARTITIONS 1");
    shard.entry(*codes, 1, {{0, {{1, R"({"code":1,"name":"1"})"}, {1, R"({"name":"a"})"}, {1, R"({"code":2})"}}}});
    const std::string columns = RandomWorld::first_columns + std::string(", late INTEGER") + RandomWorld::clauses;
    const auto stream = shard.add_stream(5, columns);
    world.send(shard, *shard.add_stream(6, "CREATE STREAM o" + columns.substr(columns.find(" ("))), 1);
    world.send(shard, *stream, 6);
    SteppedCompactor(shard).catch_up();
    world.send(shard, *stream, 2);
    // The second has room for only a few groups.
    os::TaskPool threads("weir-scan", {.threads = 7});
    BothPaths roomy(shard, {.threads = &threads, .rows_min = 0}),
        cramped(shard, {.rows_min = 0, .group_bytes_max = 1'000});
    int pushed = 0;
    for (int i = 0; i < queries; ++i) {
        const std::string text = i % 2 == 0 ? world.join_query() : world.first_rows_query();
        INFO(text);
        BothPaths::Answers answers = (i % 3 == 0 ? cramped : roomy).run(text);
        if (answers.pushed.empty()) continue;
        ++pushed;
        for (std::string* answer : {&answers.plain, &answers.pushed})
            if (answer->ends_with("warned")) answer->resize(answer->size() - 6);
        CHECK_FALSE(answers.plain.starts_with("error"));
        CHECK(answers.pushed == answers.plain);
    }
    CHECK(pushed > queries * 9 / 10);
}

TEST_CASE("pushed scans: generated outer joins and subqueries, with keys that are NULL or of mixed types") {
    const char* const asked = std::getenv("WEIR_TEST_QUERIES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
    const int queries = asked == nullptr ? 300 : std::stoi(asked);
    SmallShard shard;
    RandomWorld world(static_cast<std::uint64_t>(queries));
    const std::string columns = RandomWorld::first_columns + std::string(", id INTEGER") + RandomWorld::clauses;
    const auto stream = shard.add_stream(5, columns);
    world.send(shard, *shard.add_stream(6, "CREATE STREAM o" + columns.substr(columns.find(" ("))), 1);
    world.send(shard, *stream, 4);
    SteppedCompactor(shard).catch_up();
    world.send(shard, *stream, 1);
    // The second has room for few keys, and for the third `o` is too small for a scan.
    os::TaskPool threads("weir-scan", {.threads = 7});
    BothPaths roomy(shard, {.threads = &threads, .rows_min = 0}),
        cramped(shard, {.rows_min = 0, .group_bytes_max = 3'000}), mixed(shard, {.rows_min = 20});
    int with_passes = 0, with_subqueries = 0;
    for (int i = 0; i < queries; ++i) {
        const std::string text = world.keyed_query();
        INFO(text);
        BothPaths::Answers answers = (i % 4 == 0 ? cramped : i % 4 == 1 ? mixed : roomy).run(text);
        CHECK_FALSE(answers.plain.starts_with("error"));
        if (answers.pushed.empty()) continue;
        with_passes += answers.passes > 0 ? 1 : 0;
        with_subqueries += answers.subqueries > 0 ? 1 : 0;
        for (std::string* answer : {&answers.plain, &answers.pushed}) {
            if (answer->ends_with("warned")) answer->resize(answer->size() - 6);
            // SQLite declares no type for a column of a union, and a scan does. Users get the binder's type.
            if (text.find("UNION") != std::string::npos && answer->starts_with("id:INTEGER ")) answer->erase(3, 7);
        }
        CHECK(answers.pushed == answers.plain);
    }
    CHECK(with_passes > queries / 6);
    CHECK(with_subqueries > queries / 6);
}

TEST_CASE("pushed scans: SQLite sees only the rows that have a partner") {
    SmallShard shard;
    counted_stream(shard, 2000);
    SteppedCompactor(shard).catch_up();
    BothPaths both(shard);
    both.deadline_us = INT64_MAX;
    const std::uint64_t of_all_rows = both.run("SELECT sum(x.a * y.a) FROM s x JOIN s y ON y.a = x.a").work;
    for (const std::string from : {"s x JOIN s y ON y.a = x.b JOIN s z ON z.a = y.a + 1 WHERE x.a = 7",
                                   "s x LEFT JOIN s y USING (a) WHERE x.b = 7 AND x.a < 300",
                                   "s x, s y WHERE (x.a = y.a AND y.b = 1 AND x.a < 200) OR (y.a = x.a AND y.a = 3)",
                                   "s x JOIN (SELECT a, count(*) FROM s GROUP BY a) y ON y.a = x.b WHERE x.a = 7",
                                   "s x WHERE x.a = 7 AND NOT EXISTS (SELECT * FROM s y WHERE y.a = x.b AND y.b > x.a)",
                                   "s x WHERE x.a = 7 AND 1 < (SELECT count(*) FROM s y WHERE y.a = x.b)",
                                   "s x WHERE EXISTS (SELECT * FROM s y WHERE y.b = x.a AND y.a = 7)",
                                   "s x WHERE a IN (SELECT b FROM s WHERE a < 5)",
                                   "s x WHERE a IN (SELECT b FROM s GROUP BY b HAVING max(a) > 1997)",
                                   "s x WHERE a > (SELECT max(a) - 3 FROM s)"}) {
        INFO(from);
        const BothPaths::Answers answers = both.run("SELECT sum(x.a), max(x.text) FROM " + from);
        CHECK(answers.pushed == answers.plain);
        CHECK(answers.work < of_all_rows / 3);
    }
}

TEST_CASE("pushed scans: ASOF, FULL and RIGHT JOIN of ten times the rows take at most 15 times the work") {
    SmallShard few, many;
    counted_stream(few, 150);
    counted_stream(many, 1500);
    BothPaths small(few), large(many);
    small.deadline_us = large.deadline_us = INT64_MAX;
    large.runs_plain = false;
    for (const std::string join :
         {"ASOF JOIN s y ON y.text = x.text AND y.a <= x.a", "ASOF LEFT JOIN s y ON y.a > x.a",
          "ASOF JOIN s y ON y.b % 2 = x.b % 2 AND printf('x%05d', y.a / 40) <= printf('x%05d', x.a / 40)",
          "FULL JOIN (SELECT a, count(*) FROM s GROUP BY a) y ON y.a = x.a + 5", "FULL JOIN g y USING (a)",
          "RIGHT JOIN g y ON y.a - 1 = x.a"}) {
        INFO(join);
        const std::string text =
            "WITH g AS (SELECT a + 5 AS a FROM s) SELECT count(*), sum(x.a - y.a) FROM s x " + join;
        const BothPaths::Answers answers = small.run(text);
        CHECK(answers.pushed == answers.plain);
        CHECK(large.run(text).work <= 15 * answers.work);
    }
}

TEST_CASE("pushed scans: short arrays come from column files") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (tags JSON, payload JSON FROM '$') PARTITIONS 1");
    const Choices arrays = {"[]", R"([ "a b", 1.50 ])", R"([{"x": [1]}, null])", R"(["\u00e4"])"};
    std::vector<TestEvent> events;
    for (std::size_t i = 0; i < 40; ++i)
        events.push_back(
            {1, concat("{", i % 5 == 0 ? "" : R"("tags":)" + arrays[i % 4] + ",", R"("mixed":)",
                       Choices{"[1]", R"("[1]")", "null", "true"}[i % 4], R"(,"long":[")", std::string(i * 100, 'x'),
                       R"("],"longer":[")", std::string(i * 110, 'x'), "\"]}")});
    shard.entry(*stream, 1, {{0, events}});
    shard.commit();
    SteppedCompactor(shard).catch_up();
    BothPaths both(shard);
    const auto reads_log = [&both](const std::string& text) {
        INFO(text);
        const BothPaths::Answers answers = both.run(text);
        CHECK(answers.pushed == answers.plain);
        return answers.log_records > 0;
    };
    for (const std::string array :
         {"tags", "payload -> 'tags'", "payload ->> 'tags'", "_value -> '$.tags'", "payload -> 'absent'"})
        CHECK_FALSE(reads_log("SELECT value, count(*) FROM s, json_each(" + array + ") GROUP BY 1 ORDER BY 1"));
    for (const std::string value : {"tags", "payload -> 'tags' -> 0", "payload ->> 'mixed'", "payload ->> '$.tags.x'",
                                    "payload -> 'long'", "payload ->> '$.long[0]'"})
        CHECK_FALSE(reads_log("SELECT " + value + " FROM s WHERE _partition = 0"));
    for (const std::string value : {"payload -> 'mixed'", "payload -> 'longer'", "payload"})
        CHECK(reads_log("SELECT " + value + " FROM s WHERE _partition = 0"));
}

TEST_CASE("pushed scans: two columns of each type compare on vectors, and a constant skips files") {
    struct Typed {
        std::string type, low, high;
    };
    for (const Typed& each :
         std::vector<Typed>{{"INTEGER", "1", "2"},
                            {"REAL", "1.5", "2.5"},
                            {"TEXT", "'a'", "'b'"},
                            {"BOOLEAN", "false", "true"},
                            {"DATE", "'2026-01-01'", "'2026-01-02'"},
                            {"TIME", "'01:00:00'", "'02:00:00'"},
                            {"INTERVAL", "1000", "2000"},
                            {"TIMESTAMP", "'2026-01-01T00:00:00Z'", "'2026-01-02T00:00:00Z'"},
                            {"TIMESTAMP(6) EXACT", "'2026-01-01T00:00:00Z'", "'2026-01-02T00:00:00Z'"},
                            {"DECIMAL(9, 2) EXACT", "1.25", "2.25"}}) {
        INFO(each.type);
        SmallShard shard;
        const auto stream = shard.add_stream(
            5, concat("CREATE STREAM s (x ", each.type, ", y ", each.type, ", doc JSON) PARTITIONS 1"));
        std::string event = concat(R"({"x":)", each.low, R"(,"y":)", each.high, R"(,"doc":{}})");
        std::ranges::replace(event, '\'', '"');
        shard.entry(*stream, 1, {{0, std::vector<TestEvent>(30, {1, event})}});
        shard.commit();
        SteppedCompactor(shard).catch_up();
        BothPaths both(shard);
        const BothPaths::Answers compared = both.run("SELECT count(*) FROM s WHERE x < y");
        CHECK(compared.pushed.ends_with(" 30|\n"));
        CHECK(compared.compares_vectors);
        // The first condition would read the log.
        const BothPaths::Answers skipped =
            both.run("SELECT count(*) FROM s WHERE length(doc) > 0 AND x >= " + each.high);
        CHECK(skipped.pushed.ends_with(" 0|\n"));
        CHECK(skipped.log_records == 0);
    }
}

TEST_CASE("pushed scans: parameters, names and warnings are those of the original") {
    SmallShard shard;
    counted_stream(shard, 300);
    BothPaths both(shard);
    const store::Value five = store::Value::of(std::int64_t{5});
    answers_alike(both, "SELECT count(*), ? FROM s WHERE a > ? AND b < ?", {five, five, store::Value::of(7.5)});
    answers_alike(both, "SELECT a FROM s WHERE b = :b ORDER BY a DESC LIMIT :n",
                  {store::Value::of(std::string_view("7")), five});
    answers_alike(both, "SELECT count(*) FROM s WHERE a > ?1", {store::Value::null()});
    answers_alike(both, "SELECT \"sum(a)\" FROM (SELECT sum(a) FROM s GROUP BY b)");
    answers_alike(both, "SELECT x.b AS a, count(*) AS b FROM s x GROUP BY x.b ORDER BY b, a DESC");
    answers_alike(both, "SELECT text, max(a) FROM s");
    answers_alike(both, "SELECT sum(text) FROM s");
    answers_alike(both, "SELECT (SELECT max(s.a)) FROM s ORDER BY a LIMIT 1");
    answers_alike(both, "SELECT (SELECT count(x.a) + 1) FROM s x ORDER BY b DESC LIMIT 2");
    answers_alike(both, "SELECT percentile_cont(0.3) WITHIN GROUP (ORDER BY a DESC) FROM s");
    answers_alike(both, "SELECT * FROM (SELECT a, _partition AS p FROM s WHERE b = 3) WHERE p = 1");
    both.now_us = both.deadline_us = 10;
    CHECK(both.run("SELECT sum(a) FROM s").pushed == "error: the query ran out of time");
}

TEST_CASE("pushed scans: every aggregate is computed in the scan") {
    SmallShard shard;
    counted_stream(shard, 30);
    BothPaths both(shard);
    for (const std::string call :
         {"stddev(a)", "var_pop(a) FILTER (WHERE a > 3)", "corr(a, a * b)", "covar_samp(a, b)", "arg_max(text, a)",
          "arg_min(a, text)", "first(a)", "last(a)", "mode(a / 7)", "sum(DISTINCT a)", "bool_or(a > 28)",
          "string_agg(a, '')", "string_agg(a, ',' ORDER BY a DESC)", "array_agg(a)", "json_group_object(a, text)"}) {
        INFO(call);
        const BothPaths::Answers answers = both.run("SELECT b % 4, " + call + " FROM s GROUP BY 1");
        CHECK(answers.is_grouped);
        CHECK(answers.pushed == answers.plain);
    }
}

TEST_CASE("pushed scans: column files tell true from 1 without the log") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (ok BOOLEAN, payload JSON FROM '$') PARTITIONS 1");
    const Choices mixed = {"true", "1", "false", "0", R"("true")", "null", "2.5"};
    std::vector<TestEvent> events;
    for (std::size_t i = 0; i < 40; ++i)
        events.push_back({1, concat(R"({"ok":)", i % 3 == 0 ? "true" : "false", R"(,"n":)", i % 2, R"(,"\u0078":)",
                                    mixed[i % mixed.size()], R"(,"in":{"deep":)", mixed[i % 2], "}}")});
    shard.entry(*stream, 1, {{0, events}});
    shard.commit();
    BothPaths both(shard);
    for (const bool has_files : {false, true}) {
        if (has_files) SteppedCompactor(shard).catch_up();
        for (const std::string path : {"'ok'", "'n'", "'x'", "'$.in.deep'", "'missing'"}) {
            const std::string text =
                concat("CASE json_type(payload -> ", path, ") WHEN 'true' THEN 'yes' WHEN 'false' ",
                       "THEN 'no' ELSE CAST(payload ->> ", path, " AS TEXT) END");
            for (const std::string& query : {"SELECT " + text + ", count(*) FROM s GROUP BY 1 ORDER BY 1",
                                             "SELECT _offset FROM s WHERE " + text + " IN ('yes', '0')"}) {
                INFO(query);
                const BothPaths::Answers answers = both.run(query);
                CHECK(answers.pushed == answers.plain);
                CHECK((answers.log_records == 0) == has_files);
            }
        }
    }
}

TEST_CASE("pushed scans: a branch that is not taken neither fails nor warns") {
    SmallShard shard;
    counted_stream(shard, 30);
    BothPaths both(shard);
    answers_alike(both, "SELECT sum(CASE WHEN a >= 0 THEN a ELSE text->>'a' END) FROM s");
    answers_alike(both, "SELECT sum(coalesce(a, text::integer)) FROM s");
    answers_alike(both, "SELECT count(*) FROM s WHERE a >= b OR text::integer > 0");
    CHECK(both.run("SELECT sum(abs(a - 9223372036854775807 - 1) > 0) FROM s").pushed.ends_with("integer overflow"));
}

TEST_CASE("pushed scans: groups that do not fit into memory spill, or come in passes or in parts") {
    SmallShard shard;
    counted_stream(shard, 1500);
    os::TaskPool threads("weir-scan", {.threads = 7});
    FullDisk disk;
    store::SpillSpace roomy(nullptr, 0), full(&disk, 2 * store::SpillSpace::extent_bytes);
    CatalogReader::ScanOptions options{.rows_min = 0, .group_bytes_max = 24'000};
    SECTION("without a spill file") {}
    SECTION("with a spill file") {
        options.spill = &roomy;
    }
    SECTION("with a spill file that fills up") {
        options.spill = &full;
    }
    SECTION("on eight threads") {
        options.spill = &roomy;
        options.threads = &threads;
    }
    BothPaths both(shard, options);
    answers_alike(both, "SELECT a, count(*), sum(b) FROM s GROUP BY a");
    answers_alike(both, "SELECT b, median(a), count(DISTINCT a) FROM s GROUP BY b");
    answers_alike(both, "SELECT count(DISTINCT a), count(*), count(DISTINCT b), max(a) FROM s");
    answers_alike(both, "SELECT a, stddev(b), arg_max(text, b), mode(b), group_concat(b) FROM s GROUP BY a");
    answers_alike(both, "SELECT count(DISTINCT a), sum(DISTINCT b), var_pop(a), last(a ORDER BY b) FROM s");
    answers_alike(both, "SELECT a, count(*), rank() OVER (ORDER BY a) FROM s GROUP BY a");
    answers_alike(both, "SELECT * FROM (SELECT b, a % 7, sum(a) AS n FROM s GROUP BY 2, 1 HAVING n > 9) WHERE b > 0");
    answers_alike(both, "SELECT group_concat(n) FROM (SELECT sum(b) AS n FROM s GROUP BY -a)");
    answers_alike(
        both, "WITH g AS (SELECT b, min(a) AS m FROM s GROUP BY b) SELECT sum(m), count(*) FROM s JOIN g USING (b)");
}

TEST_CASE("pushed scans: distinct values that spill need one pass, and many groups at most two") {
    SmallShard shard;
    counted_stream(shard, 1500);
    store::SpillSpace space(nullptr, 0);
    BothPaths both(shard, {.rows_min = 0, .group_bytes_max = 24'000, .spill = &space});
    const auto records_read = [&both](const std::string& text) {
        INFO(text);
        const BothPaths::Answers answers = both.run(text);
        CHECK(answers.pushed == answers.plain);
        return answers.log_records;
    };
    const std::uint64_t once = records_read("SELECT sum(a) FROM s");
    CHECK(records_read("SELECT count(DISTINCT a), count(DISTINCT a + _partition / 2.0) FROM s") == once);
    CHECK(records_read("SELECT a < 9, count(DISTINCT 'x' || a), sum(b) FROM s GROUP BY 1") == once);
    CHECK(records_read("SELECT a, count(DISTINCT b), avg(b / 3.0) FROM s GROUP BY a") <= 2 * once);
}

TEST_CASE("pushed scans: groups are only left unsorted if their reader cannot tell") {
    SmallShard shard;
    counted_stream(shard, 400);
    BothPaths both(shard);
    both.deadline_us = INT64_MAX;
    const std::string from = " FROM (SELECT a, count(*) AS n, sum(b) AS m FROM s GROUP BY a)";
    CHECK(both.run("SELECT count(*), max(m)" + from).work < both.run("SELECT count(*), a" + from).work);
    for (const std::string items :
         {"count(*), max(m), avg(a / 7.0)", "count(*), a", "a", "a, max(n)", "stddev(a / 7.0)", "group_concat(a)",
          "sum(a) OVER (ROWS 1 PRECEDING)", "min(iif(a = 0, 1.0, 1))", "count(*), (SELECT a)",
          "sum(DISTINCT iif(a = 0, 1.0, 1))"})
        answers_alike(both, concat("SELECT ", items, from));
    answers_alike(both, "SELECT m, count(*)" + from + " GROUP BY 1");
    answers_alike(both, "SELECT m, a" + from + " GROUP BY m");
    answers_alike(both, "SELECT m" + from + " GROUP BY m ORDER BY a % 3, m");
    answers_alike(both, "SELECT min(x) FROM (SELECT max(iif(a = 0, 1.0, 1)) AS x FROM s GROUP BY a)");
    answers_alike(both, "WITH g AS (SELECT a FROM s GROUP BY a) SELECT count(*) FROM g UNION ALL SELECT a FROM g");
}

TEST_CASE("pushed scans: SQLite sees only the groups that can be among the first") {
    SmallShard shard;
    counted_stream(shard, 1500);
    BothPaths both(shard);
    both.deadline_us = INT64_MAX;
    const std::string sums = "SELECT a, sum(a) FROM s GROUP BY 1 ORDER BY 2 DESC LIMIT ";
    const std::uint64_t of_scan = both.run("SELECT sum(a) FROM s").work;
    CHECK(both.run(sums + "1").work - of_scan < (both.run(sums + "1000").work - of_scan) / 4);
    for (const std::string order : {"x", "x DESC", "x NULLS LAST", "x DESC NULLS FIRST", "count(*), a DESC", "-x",
                                    "median(b) DESC, x", "max('x' || b) DESC"})
        answers_alike(
            both, concat("SELECT a, avg(nullif(b, 7)) AS x FROM s GROUP BY 1 ORDER BY ", order, " LIMIT 2 OFFSET 1"));
    answers_alike(both, "SELECT a, sum(a) FROM s GROUP BY 1 HAVING a < 9 ORDER BY 2 DESC LIMIT 1");
}

TEST_CASE("pushed scans: a reduced stream is read at most twice in an inner loop") {
    SmallShard shard;
    counted_stream(shard, 2000);
    BothPaths both(shard);
    const auto records_read = [&both](int outer_rows) {
        const BothPaths::Answers answers =
            both.run(concat("SELECT count(*), group_concat(x.a + value) FROM generate_series(1, ", outer_rows,
                            ") CROSS JOIN s x CROSS JOIN s y WHERE y.a = x.b AND y.a = 7 AND y._partition = 0"));
        CHECK(answers.pushed == answers.plain);
        return answers.log_records;
    };
    CHECK(records_read(6) == records_read(2));
}

TEST_CASE("pushed scans: sums of DECIMAL arithmetic are exact, also beyond 64 bits") {
    SmallShard shard;
    const auto stream =
        shard.add_stream(5, "CREATE STREAM s (k INTEGER, x DECIMAL EXACT, y DECIMAL EXACT) PARTITIONS 2");
    const Choices numbers = {
        "1.25", "-300", "0", "null", "0.0001", "999999999999999999", "1e-40", "12345678901234567890.5"};
    for (const std::size_t kinds : {4U, 5U, 6U, 8U}) {
        std::vector<TestEvent> events;
        for (std::size_t i = 0; i < 40; ++i)
            events.push_back({1, concat(R"({"k":)", i % 3, R"(,"x":)", numbers[i % kinds], R"(,"y":)",
                                        numbers[i / 5 % kinds], "}")});
        shard.entry(*stream, 1, {{kinds % 2 == 0 ? 0 : 1, events}});
        shard.commit();
        BothPaths both(shard);
        answers_alike(both,
                      "SELECT k, sum(x), avg(x * (1 - y)), sum(x * y * (1 + x)), sum(x + y * y), sum(DISTINCT x - y), "
                      "sum(y - x * x) FILTER (WHERE k > 0) FROM s GROUP BY k");
    }
}

TEST_CASE("pushed scans: a block of large values is read in pieces", "[large]") {
    SmallShard shard;
    counted_stream(shard, 40, 1'000'000);
    BothPaths both(shard);
    answers_alike(both, "SELECT count(*), sum(length(text)), max(a) FROM s");
}

TEST_CASE("pushed scans: only the original statement decides whether a query fails") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (k INTEGER, v INTEGER, text TEXT) PARTITIONS 1");
    const std::string most = std::to_string(INT64_MAX);
    std::vector<TestEvent> events(4'500, {1, R"({"k":0,"v":0,"text":"{}"})"});
    events[5].value = R"({"k":1,"text":"{\"a\":1}","v":)" + most + "}";
    events[4'100].value = R"({"k":1,"text":"{\"a\":2}","v":1})";
    events[4'400].value = R"({"k":2,"text":"no JSON","v":-5})";
    shard.entry(*stream, 1, {{0, events}});
    shard.commit();
    CHECK(worker_answer(shard, "SELECT sum(v) FROM s WHERE k = 1") ==
          "integer overflow: a sum does not fit into 64 bits. Use sum(x::numeric) for the exact value, or total(x) "
          "for a REAL");
    CHECK(worker_answer(shard, "SELECT k, sum(v) FROM s GROUP BY k HAVING k = 2") == "2|-5;");
    // The first row has been sent when the second block fails.
    CHECK(worker_answer(shard, "SELECT _offset FROM s WHERE text->>'a' > 0 LIMIT 2") == "5;4100;");
    CHECK(worker_answer(shard, "SELECT _offset FROM s WHERE text->>'a' > 0").starts_with("malformed JSON: "));
}
