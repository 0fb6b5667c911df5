#include "binder/periods.h"
#include "binder/rewrite.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::sql {
namespace {

const TableShape& events_shape() {
    static const TableShape shape{
        "s", {{"ts", "TIMESTAMP"}, {"closed", "TIMESTAMP"}, {"n", "INTEGER"}, {"path", "TEXT"}, {"payload", "JSON"}}};
    return shape;
}

std::string rewritten_where(const std::string& condition) {
    const auto query = rewrite_query("SELECT n FROM s WHERE " + condition, [](auto) { return &events_shape(); });
    if (!query) return "error: " + query.error().detail;
    return query.value().sql.substr(std::string_view("SELECT n FROM s WHERE ").size());
}

std::string type_of_item(const std::string& item) {
    const auto query = rewrite_query("SELECT " + item + " FROM s", [](auto) { return &events_shape(); });
    REQUIRE(query.has_value());
    REQUIRE(query.value().column_types.size() == 1);
    return query.value().column_types[0];
}

TEST_CASE("a word beside a number is harmless behind a guard that its parameter closes") {
    const auto f = [](const std::string& condition, std::string_view doubt) {
        INFO(condition);
        const Argument word{"all", true};
        const auto query =
            rewrite_query("SELECT n FROM s WHERE " + condition, [](auto) { return &events_shape(); }, {&word, 1});
        REQUIRE(query.has_value());
        CHECK((query.value().warnings.empty() ? "" : name_of(query.value().warnings[0].code)) == doubt);
    };
    for (const char* closed : {"?1 = 'all' OR n < ?1", "n < ?1 OR ?1 IN ('any', 'all')", "?1 <> 'all' AND n < ?1",
                               "NOT (?1 = 'all') AND n < ?1", "?1 IS NULL AND n < ?1", "iif(?1 = 'all', 1, n < ?1)",
                               "CASE ?1 WHEN 'all' THEN 1 ELSE n < ?1 END", "CASE WHEN ?1 = 'some' THEN n < ?1 END"})
        f(closed, "");
    for (const char* open : {"?1 = 'any' OR n < ?1", "?1 = 'all' AND n < ?1", "?1 IS NULL OR n < ?1",
                             "path = ?1 OR n < ?1", "CASE ?1 WHEN 'all' THEN n < ?1 END"})
        f(open, "not_a_number");
    f("lower(?1) = 'all' OR n < ?1", "unequal_to_numbers");  // only SQLite can evaluate this guard
}

TEST_CASE("a parameter is bound as its literal, and is still printed as a parameter") {
    const auto f = [](const std::string& rest, Argument given, std::string_view want, std::string_view doubt = "") {
        INFO(rest << " with " << given.text);
        const auto query = rewrite_query("SELECT n FROM s " + rest, [](auto) { return &events_shape(); }, {&given, 1});
        REQUIRE(query.has_value());
        CHECK(query.value().sql == "SELECT n FROM s " + std::string(want));
        CHECK((query.value().warnings.empty() ? "" : name_of(query.value().warnings[0].code)) == doubt);
    };
    f("WHERE ts < now() - ?", {"30 days", true}, "WHERE ts < now() - weir_interval(2592000000)");
    f("WHERE ts < now() - ?", {"60000", true}, "WHERE ts < now() - 60000");
    f("WHERE ts < now() + ?", {"-30"}, "WHERE ts < now() + ?1", "almost_now");
    f("WHERE path = ?", {"it's", true}, "WHERE path = ?1");
    f("WHERE n < ?", {"", true}, "WHERE n < ?1", "not_a_number");
    f("WHERE n < ?", {"x", true}, "WHERE n < ?1", "not_a_number");
    f("WHERE n = ? OR n > 1", {"x", true}, "WHERE n = ?1 OR n > 1", "unequal_to_numbers");
    f("WHERE n <> ?", {"x", true}, "WHERE n <> ?1", "not_a_number");
    f("WHERE n <> ?", {"", true}, "WHERE n <> ?1", "unequal_to_numbers");
    f("WHERE ts < now() - ?", {"31536000000", true}, "WHERE ts < now() - 31536000000");
    f("WHERE ts < now() - coalesce(?, '1 day')", {"60000", true},
      "WHERE ts < now() - weir_interval(coalesce(60000, '1 day'))");
    f("WHERE payload ->> 'x' = ?", {"03", true}, "WHERE weir_json_like(payload ->> 'x', '03') = ?1");
    f("WHERE payload ->> 'x' = ?", {"true"}, "WHERE weir_truth(payload ->> 'x') = ?1");
    f("ORDER BY ?", {"1"}, "ORDER BY ?1");
}

TEST_CASE("a year or a month is a period") {
    const auto f = [](std::string_view text, std::string_view want) {
        const std::optional<Period> period = period_of(text);
        CHECK((period ? period->first_day + " " + period->next_day : "") == want);
    };
    f("1995", "1995-01-01 1996-01-01");
    f("2024-02", "2024-02-01 2024-03-01");
    f("1995-12", "1995-12-01 1996-01-01");
    for (const std::string_view other : {"", "9999", "199x", "1995-13", "1995-00", "1995-3", "1995/03", "1995-03-01"})
        f(other, "");
}

TEST_CASE("text from JSON is read as a number beside one") {
    const auto is = [](const std::string& condition, std::string_view want) {
        INFO(condition);
        CHECK(rewritten_where(condition) == want);
    };
    is("payload ->> '$.x' >= 500", "weir_json_number(payload ->> '$.x') >= 500");
    is("500 > payload ->> 'x'", "500 > weir_json_number(payload ->> 'x')");
    is("payload -> 'a' ->> 'x' = n", "weir_json_number(payload -> 'a' ->> 'x') = n");
    is("json_extract(payload, '$.x') < n * 2 + 1", "weir_json_number(json_extract(payload, '$.x')) < n * 2 + 1");
    is("coalesce(payload ->> 'x', 0) >= 500", "weir_json_number(coalesce(payload ->> 'x', 0)) >= 500");
    is("payload ->> 'x' BETWEEN 1 AND 5", "weir_json_number(payload ->> 'x') BETWEEN 1 AND 5");
    is("payload ->> 'x' IN (404, 500)", "weir_json_number(payload ->> 'x') IN (404, 500)");
    is("payload ->> 'x' > -1", "weir_json_number(payload ->> 'x') > -1");
    is("payload ->> 'x' > length(path)", "weir_json_number(payload ->> 'x') > length(path)");
    is("payload ->> 'x' = CAST(path AS INTEGER)",
       "weir_json_number(payload ->> 'x') = CAST(weir_number(path) AS INTEGER)");
    is("path > 500", "weir_json_number(path) > 500");
    is("payload ->> 'x' + 1 > 5", "weir_number(payload ->> 'x') + 1 > 5");
    is("payload ->> 'x' IN (SELECT n FROM s)", "weir_json_number(payload ->> 'x') IN (SELECT n FROM s)");
    for (const std::string number :
         {"(SELECT 400)", "(SELECT count(*) * 2 FROM s)", "coalesce(n, NULL, 4)", "max(n, 1)", "iif(path = '', 1, 2)",
          "CASE WHEN n THEN 1 ELSE 2 END", "power(n, 2)"})
        is("payload ->> 'x' > " + number, "weir_json_number(payload ->> 'x') > " + number);
    is("payload >= 500", "weir_json_number(payload) >= 500");
    is("payload ->> 'x' IN (5, 16995394648344596114)", "CAST(payload ->> 'x' AS TEXT) IN (5, '16995394648344596114')");
    is("payload ->> 'x' = payload ->> 'y'", "weir_group_key(payload ->> 'x') = weir_group_key(payload ->> 'y')");
    is("payload ->> 'x' = coalesce(path, 4)", "weir_group_key(payload ->> 'x') = weir_group_key(coalesce(path, 4))");
    is("payload ->> 'x' IN (SELECT 1 UNION ALL SELECT 'a')",
       "weir_group_key(payload ->> 'x') IN (WITH weir_values(weir_0) AS (SELECT 1 UNION ALL SELECT 'a') "
       "SELECT weir_group_key(weir_0) FROM weir_values)");
    for (const char* same : {"payload ->> 'x' = 'GET'", "payload ->> 'x' IN ('a', 5)", "payload ->> 'x' IS NULL",
                             "payload ->> 'x' LIKE '5%'", "n IN (SELECT payload ->> 'x' FROM s)"})
        is(same, same);
}

TEST_CASE("what a parameter is decides how JSON is compared with it") {
    CHECK(rewritten_where("payload ->> 'x' >= ?") == "weir_json_like(payload ->> 'x', ?1) >= ?1");
    CHECK(rewritten_where("n = ? AND payload ->> 'x' BETWEEN ? AND ?") ==
          "n = ?1 AND weir_json_like(payload ->> 'x', ?3) BETWEEN ?2 AND ?3");
    CHECK(rewritten_where("n = :a AND :b < payload ->> 'x' AND path = :a") ==
          "n = ?1 AND ?2 < weir_json_like(payload ->> 'x', ?2) AND path = ?1");
    CHECK(rewritten_where("n = ? AND path = :a") == "n = ? AND path = :a");
}

TEST_CASE("a column of a subquery that comes from JSON is compared as JSON is") {
    const auto query = rewrite_query("SELECT x FROM (SELECT payload ->> 'x' AS x FROM s) WHERE x >= 500",
                                     [](auto) { return &events_shape(); });
    REQUIRE(query.has_value());
    CHECK(query.value().sql == "SELECT x FROM (SELECT payload ->> 'x' AS x FROM s) WHERE weir_json_number(x) >= 500");
    CHECK(query.value().column_types == std::vector<std::string>{""});
}

TEST_CASE("an expression of before that keeps its text") {
    const std::string text = "payload ->> 'x' >= 500";
    CHECK(rewrite_expression(text, events_shape(), 1).value() == text);
    const std::string now = rewrite_expression(text, events_shape()).value();
    CHECK(now == "weir_json_number(payload ->> 'x') >= 500");
    CHECK(rewrite_expression(now, events_shape()).value() == now);
}

TEST_CASE("what chooses among times is shown as a time") {
    for (const char* item :
         {"coalesce(closed, ts)", "ifnull(closed, ts)", "iif(n > 1, ts, closed)",
          "CASE WHEN n > 1 THEN ts ELSE closed END", "CASE n WHEN 1 THEN ts END", "coalesce(closed, (ts), NULL)",
          "max(ts, closed)", "nullif(ts, closed)", "coalesce(min(ts), max(closed))"}) {
        INFO(item);
        CHECK(type_of_item(item) == "TIMESTAMP");
    }
    for (const char* item : {"ts + 1", "coalesce(ts, n)", "coalesce(ts, 'never')", "CASE WHEN n > 1 THEN ts ELSE 0 END",
                             "ts - closed", "coalesce(n, 5)"}) {
        INFO(item);
        CHECK(type_of_item(item) != "TIMESTAMP");
    }
}

}  // namespace
}  // namespace weir::sql
