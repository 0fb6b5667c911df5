// Grouped subqueries, unions, DISTINCT and the functions of vectors give what SQLite gives for the original statement.
#include "base/prng.h"
#include "base/text.h"
#include "both_paths.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <regex>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

// The streams `e`, `u` and `vacant` have the same columns. `u` lacks some keys of `e`, and `vacant` has no events.
class ShapeWorld {
  public:
    explicit ShapeWorld(std::uint64_t seed) : prng_(seed) {
        const std::string columns =
            " (n INTEGER, r REAL, t TEXT, digits TEXT, d DECIMAL(8, 3), doc JSON, ts TIMESTAMP, EVENT TIME ts)";
        const auto events = shard.add_stream(5, "CREATE STREAM e" + columns + " PARTITIONS 1");
        send(*shard.add_stream(6, "CREATE STREAM u" + columns + " PARTITIONS 1"), 9);
        (void)shard.add_stream(7, "CREATE STREAM vacant" + columns + " PARTITIONS 1");
        send(*events, 50);
        SteppedCompactor(shard).catch_up();
        send(*events, 10);
    }

    std::string with_subquery() {
        const std::string from =
            pick({"e o", "e o", "u o", "(SELECT * FROM e WHERE n <> 2) o", "(" + united() + ") o"});
        const std::string test = subquery_test(), scalar = correlated_aggregate();
        return pick(
            {"SELECT n, r, t FROM " + from + " WHERE " + test,
             "SELECT count(*), sum(r) FROM " + from + " WHERE t <> 'b' AND " + test + " AND r * 2 > 0",
             "SELECT t, count(*) FROM " + from + " WHERE " + test + " OR n = 1 GROUP BY 1",
             "SELECT n, " + scalar + ", " + test + " FROM " + from,
             "SELECT t, count(" + scalar + "), sum(CASE WHEN " + test + " THEN 1 END) FROM " + from + " GROUP BY 1",
             "SELECT n, t FROM " + from + " WHERE " + test + " ORDER BY n DESC, t LIMIT 5",
             "SELECT count(*) FROM " + from + " LEFT JOIN u b ON b.n = o.n WHERE " + test});
    }

    std::string with_union() {
        const std::string one = key("a.", false), two = pick({one, one, key("a.", false)});
        const std::string set = concat("SELECT ", one, " AS k, t FROM ", stream(), " a", where("a."),
                                       pick({" UNION ", " EXCEPT ", " INTERSECT "}), "SELECT ", two, ", t FROM ",
                                       stream(), " a", where("a."));
        const std::string all = united(), from = " FROM (" + all + ") o" + where("o.");
        return pick({"SELECT " + key("o.", true) + ", " + aggregate("o.") + from + " GROUP BY 1",
                     "SELECT " + aggregate("o.") + ", count(*)" + from, "SELECT DISTINCT t, n" + from,
                     "SELECT r, t" + from + " ORDER BY r DESC, t LIMIT 4",
                     all + " ORDER BY " + pick({"r", "2 DESC"}) + ", 1, 3, 4, 5, 6, 7 LIMIT 5 OFFSET 1", set,
                     set + " ORDER BY k DESC, 2 LIMIT 3", "SELECT count(*), count(k) FROM (" + set + ")",
                     "SELECT t, " + aggregate("") + " FROM e GROUP BY 1 HAVING count(*) > 4" +
                         pick({" UNION ALL", " UNION"}) + " SELECT 'all', count(DISTINCT n) FROM " + stream() +
                         pick({"", " ORDER BY 2, 1"}),
                     "SELECT n, sum(r) OVER (PARTITION BY t ORDER BY n)" + from,
                     "SELECT b.t, count(*) FROM (" + all + ") o JOIN u b ON b.n = o.n GROUP BY 1",
                     "WITH w AS (" + all + ") SELECT count(*) FROM w WHERE r > (SELECT avg(r) FROM w)"});
    }

    std::string with_distinct() {
        const std::string distinct =
            concat("SELECT DISTINCT ", key("", true), " AS a, ", value(), " AS b FROM ", stream(), where(""));
        return pick({distinct, distinct + " ORDER BY 2 DESC", distinct + " ORDER BY 1 LIMIT 3",
                     "SELECT count(*), count(b) FROM (" + distinct + ")",
                     "WITH w AS (SELECT t, n, sum(r) AS s FROM e GROUP BY 1, 2) SELECT " + pick({"count(*)", "t, s"}) +
                         " FROM w WHERE s > (SELECT avg(s) FROM w)"});
    }

    std::string with_function() {
        const std::string one = value(), exact = decimal();
        return pick(
            {"SELECT " + one + ", count(*) FROM e GROUP BY 1", "SELECT min(" + one + "), max(" + one + ") FROM e",
             "SELECT t, sum(" + exact + ") FROM e GROUP BY 1", "SELECT " + exact + ", count(*) FROM e GROUP BY 1",
             "SELECT count(*) FROM e WHERE " + one + " IS NOT NULL AND " + listed()});
    }

    SmallShard shard;

  private:
    std::string pick(const std::vector<std::string>& choices) { return choices[prng_.below(choices.size())]; }

    void send(const record::Stream& stream, int count) {
        std::vector<TestEvent> events;
        for (int row = 0; row < count; ++row) {
            std::string json = concat(R"({"ts":"2026-01-1)", prng_.below(3), "T00:00:1", prng_.below(9), R"(.25Z")");
            const auto add = [&](const char* name, const std::vector<std::string>& values) {
                if (prng_.below(7) > 0) append_all(json, ",\"", name, "\":", pick(values));
            };
            add("n", {"0", "1", "2", "3", "-7", "15", "9007199254740993"});
            add("r", {"0.5", "1", "2.675", "-1.005", "1e21", "2", "0.30000000000000004"});
            add("t", {"\"a\"", "\"A\"", "\"b\"", "\"2\"", "\"\""});
            add("digits", {"\"1\"", "\"01\"", "\"2\"", "\"2.0\"", "\"\xc3\x84x\""});
            add("d", {"1", "2.5", "-0.125", "99999.995"});
            add("doc", {R"({"x":1})", R"({"x":"2"})", R"({"x":2})", R"({"x":"02"})", R"({"x":2.5})", R"({"x":"a"})"});
            events.push_back({1, json + "}"});
        }
        shard.entry(stream, 1, {{0, events}});
        shard.commit();
    }

    std::string stream() { return pick({"e", "e", "u", "u", "vacant"}); }
    std::string key(const std::string& of, bool may_be_member) {
        return pick({of + "n", of + "n", of + "t", of + "digits", of + "n + 1", "lower(" + of + "t)", of + "d",
                     "CAST(" + of + "digits AS INTEGER)", "CAST(" + of + "n AS TEXT)",
                     may_be_member ? of + "doc->>'x'" : of + "t", may_be_member ? of + "r" : of + "n"});
    }
    std::string where(const std::string& of) {
        return pick({"", "", " WHERE " + of + "n > 0", " WHERE " + of + "t <> 'a' AND " + of + "r < 2",
                     " WHERE " + of + "ts > '2026-01-11'", " WHERE " + of + "doc->>'x' = 2",
                     " WHERE " + of + "n > 20"});
    }
    std::string aggregate(const std::string& of) {
        return pick({"count(*)", "count(DISTINCT " + of + "t)", "avg(" + of + "r)", "sum(" + of + "d)",
                     "max(" + of + "t)", "median(" + of + "n % 9)", "count(*) FILTER (WHERE " + of + "n > 1)"});
    }

    std::string correlation() {
        const std::string own = key("i.", true);
        std::string same = own;
        same[same.find("i.")] = 'o';
        const std::string other = pick({same, key("o.", true)});
        return concat(" FROM ", pick({stream(), stream(), "(SELECT * FROM e WHERE r > 0)"}), " i WHERE ",
                      pick({own + " = " + other, other + " = " + own}),
                      pick({"", "", " AND i.r > 0.6", " AND i.t = o.t", " AND i.n < o.n"}));
    }
    std::string correlated_aggregate() {
        const std::string item = pick({"count(*)", "avg(i.r)", "max(i.n)", "count(i.t) + 1", "coalesce(sum(i.r), -1)",
                                       "max(i.r) - min(i.r)", "sum(i.d)", "nullif(count(DISTINCT i.t), 1)"});
        return "(SELECT " + item + correlation() + ")";
    }
    std::string subquery_test() {
        const std::string negation = pick({"", "NOT "}), listed = key("", true);
        return pick({"o.r >= " + correlated_aggregate(), correlated_aggregate() + " IS NULL",
                     negation + "EXISTS (SELECT *" + correlation() + ")",
                     concat(pick({key("o.", true), "o.n", "o.t"}), " ", negation, "IN (SELECT ",
                            pick({"", "DISTINCT "}), pick({listed, "n", "t"}), " FROM ", stream(), where(""), ")")});
    }

    std::string branch() {
        const std::string items =
            pick({"*", "*", "n, r, t, digits, d, doc, ts", "-n AS n, r * 2 AS r, 'b' AS t, digits, -d AS d, doc, ts",
                  "NULL AS n, r, digits AS t, t AS digits, d, doc, ts", "3 AS n, n AS r, t, digits, d, doc, ts"});
        return concat("SELECT ", items, " FROM ", pick({stream(), stream(), "(SELECT * FROM u WHERE n > 0)"}),
                      where(""));
    }
    std::string united() {
        const std::string two = branch() + " UNION ALL " + branch();
        return pick({two, two, two + " UNION ALL " + branch(), branch() + " UNION ALL SELECT * FROM (" + two + ")"});
    }

    std::string listed() {
        return pick({"n", "r", "t", "digits", "d", "doc->>'x'", "n + 1"}) + pick({" IN (", " NOT IN ("}) +
               pick({"1, 2.0, 4, 5, 6, 7, 8, 9, 10", "0, 3, 4, 5, 6, 7, 8, 9, -7, 2.675, 9007199254740992",
                     "'1', '2', '3', '4', '5', '6', '7', '8', '2.0'", "1, '2', 3, 4, 5, 6, 7, 8, 9"}) +
               pick({")", ")", ", NULL)"});
    }
    std::string decimal() {
        const std::string number =
            pick({"d", "-d", "abs(d - 2)", "d * (n % 9)", "d * d", "CAST(n % 20 / 8.0 AS DECIMAL)",
                  "CAST(least(r, 9) AS DECIMAL)", "CAST(n AS DECIMAL)"});
        return pick({number, "round(" + number + pick({")", ", 1)", ", 2)", ", 7)", ", -1)"}),
                     "CAST(" + number +
                         pick({" AS DECIMAL(7, 2))", " AS DECIMAL(8, 2))", " AS DECIMAL(20, 5))", " AS DECIMAL(3, 3))",
                               " AS DOUBLE)"})});
    }
    std::string value() {
        const std::string number = pick({"r", "n", "d", "doc->>'x'", "r * 1.5"});
        return pick(
            {"round(" + number + pick({")", ", 2)", ", -1)", ", NULL)", ", n % 3)"}),
             "CAST(" + number + pick({" AS DECIMAL)", " AS DECIMAL(7, 2))", " AS DECIMAL(30, 1))", " AS DOUBLE)"}),
             "extract(" + pick({"second", "epoch", "millisecond"}) + " FROM ts)",
             pick({"lower(", "upper("}) + pick({"t)", "digits)", "doc->>'x')"}), listed()});
    }

    Prng prng_;
};

// The names and types of the columns and whether it warned, and then the rows, sorted.
std::vector<std::string> unordered_answer(std::string answer) {
    const bool has_warned = answer.ends_with("warned");
    if (has_warned) answer.resize(answer.size() - 6);
    const std::size_t rows_at = answer.rfind(' ', answer.find('|')) + 1;
    std::vector<std::string> lines = {answer.substr(0, rows_at)};
    for (std::size_t at = rows_at; at < answer.size(); at += lines.back().size() + 1)
        lines.push_back(answer.substr(at, answer.find('\n', at) - at));
    std::sort(lines.begin() + 1, lines.end());
    return lines;
}

// Returns how many of a hundred queries `took_path`. Without a join, even the order of the rows must be the same.
int check_shapes(std::string (ShapeWorld::*generate)(),
                 const std::function<bool(const BothPaths::Answers&)>& took_path) {
    const char* const asked = std::getenv("WEIR_TEST_QUERIES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
    const int queries = asked == nullptr ? 300 : std::stoi(asked);
    ShapeWorld world(static_cast<std::uint64_t>(queries));
    os::TaskPool threads("weir-scan", {.threads = 2});
    BothPaths alone(world.shard), together(world.shard, {.threads = &threads, .rows_min = 0});
    const std::regex declared_type(":[A-Z]+ ");
    int taken = 0;
    for (int i = 0; i < queries; ++i) {
        const std::string text = (world.*generate)();
        INFO(text);
        BothPaths::Answers answers = (i % 2 == 0 ? alone : together).run(text);
        CHECK_FALSE(answers.plain.starts_with("error"));
        if (answers.pushed.empty()) continue;
        taken += took_path(answers) ? 1 : 0;
        // SQLite takes the declared type of a union's column from one branch. Users get the binder's type instead.
        if (answers.branches > 0)
            for (std::string* answer : {&answers.plain, &answers.pushed})
                *answer = std::regex_replace(*answer, declared_type, ": ");
        // A merged plan may warn of other values. The worker then asks the plan without the merge.
        const bool may_warn =
            answers.is_merged && answers.plain.ends_with("warned") != answers.pushed.ends_with("warned");
        if (may_warn || text.find(" JOIN ") != std::string::npos)
            CHECK(unordered_answer(answers.pushed) == unordered_answer(answers.plain));
        else
            CHECK(answers.pushed == answers.plain);
    }
    return 100 * taken / queries;
}

}  // namespace

TEST_CASE("query shapes: correlated aggregates, EXISTS and IN give the same rows from lookups") {
    CHECK(check_shapes(&ShapeWorld::with_subquery, [](const auto& answers) { return answers.lookups > 0; }) > 35);
}

TEST_CASE("query shapes: UNION, INTERSECT and EXCEPT give the same rows from the branches of one scan") {
    CHECK(check_shapes(&ShapeWorld::with_union, [](const auto& answers) { return answers.branches > 1; }) > 40);
}

TEST_CASE("query shapes: DISTINCT and a shared WITH give the same rows from the groups of a scan") {
    CHECK(check_shapes(&ShapeWorld::with_distinct, [](const auto& answers) { return answers.is_grouped; }) > 60);
}

TEST_CASE("query shapes: functions and long IN lists give the same values and warnings from vectors") {
    CHECK(check_shapes(&ShapeWorld::with_function, [](const auto& answers) { return answers.native_calls > 0; }) > 60);
}
