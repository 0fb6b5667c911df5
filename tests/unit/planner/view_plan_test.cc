#include "planner/view_plan.h"

#include "sql/row_plan.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <variant>

namespace weir::apply {
namespace {

record::Stream a_stream() {
    auto parsed = sql::parse(
        "CREATE STREAM s (id TEXT, status INTEGER, size REAL, ok BOOLEAN, doc JSON, ts TIMESTAMP, EVENT TIME ts DELAY "
        "5m) PARTITIONS 3");
    REQUIRE(parsed.has_value());
    record::Stream stream;
    stream.name = "s";
    stream.schema = std::get<sql::CreateStream>(parsed.value()).schema;
    return stream;
}

Result<ViewPlan> plan(const std::string& text) {
    auto parsed = sql::parse(text);
    if (!parsed) return parsed.error();
    const auto& view = std::get<sql::CreateView>(parsed.value());
    if (view.is_row_view) {  // it has a subquery, and only its errors are of interest here
        const auto find = [](std::string_view) { return std::make_shared<const record::Stream>(a_stream()); };
        TRY(sql::plan_rows(view, find, [](const record::Schema&, const std::string&) { return Status(); }));
        return ViewPlan();
    }
    sql::FlowExpressions expressions(view.semantics, view.printed);
    return plan_view(a_stream(), view, expressions);
}

}  // namespace

TEST_CASE("view plan: plain columns are read directly, other expressions by SQLite; types follow") {
    const auto planned = plan(
        "CREATE MATERIALIZED VIEW v AS SELECT window_start, status, count(*) AS n, sum(status) AS a, sum(size) AS b, "
        "min(ts) AS first, "
        "max(id) AS last, avg(status) AS mean, sum(status + 1) AS c FROM TUMBLE(s, 1h) WHERE ts >= "
        "'2024-01-01T00:00:00Z' "
        "GROUP BY window_start, status LATENESS 2h");
    REQUIRE(planned.has_value());
    const auto& aggregation = planned.value().aggregation;
    CHECK(aggregation.windows.size == 3'600'000);
    CHECK(aggregation.lateness_ms == 7'200'000);
    CHECK(aggregation.delay_ms == 300'000);
    CHECK(aggregation.partitions == 3);
    REQUIRE(aggregation.keys.size() == 2);
    CHECK(aggregation.keys[1].input.column == 1);
    CHECK(aggregation.aggregates[1].input.column == 1);
    CHECK(aggregation.aggregates[6].input.column == -1);
    CHECK(aggregation.where_sql.find("weir_time") != std::string::npos);  // compared in time
    std::vector<std::string> types;
    for (const auto& column : planned.value().columns)
        types.push_back(column.type);
    CHECK(types == std::vector<std::string>{"TIMESTAMP", "INTEGER", "INTEGER", "INTEGER", "REAL", "TIMESTAMP", "TEXT",
                                            "REAL", ""});
}

TEST_CASE("view plan: EMIT, HAVING and the aggregates that HAVING alone asks for") {
    const auto planned = plan(
        "CREATE MATERIALIZED VIEW v AS SELECT window_start, first(ts) AS a, last(doc) AS b, count(DISTINCT id) AS c, "
        "first(status + 1) AS d FROM TUMBLE(s, 1h) GROUP BY window_start HAVING c > 3 AND a > '2024-01-01' AND "
        "max(size) < 2 AND d IS NOT NULL EMIT CHANGES EVERY 2s");
    REQUIRE(planned.has_value());
    std::vector<std::string> types;
    for (const auto& column : planned.value().columns)
        types.push_back(column.type);
    CHECK(types == std::vector<std::string>{"TIMESTAMP", "TIMESTAMP", "JSON", "INTEGER", ""});
    const auto& aggregation = planned.value().aggregation;
    REQUIRE(aggregation.aggregates.size() == 5);  // max(size) is not shown
    CHECK(aggregation.aggregates[2].kind == stream::Aggregate::count_distinct);
    CHECK(aggregation.aggregates[4].kind == stream::Aggregate::max);
    CHECK(aggregation.emit_every_ms == 2000);
    CHECK_FALSE(planned.value().row_per_group);
    CHECK(aggregation.having_sql.find("_r3 > 3") == 0);
    CHECK(aggregation.having_sql.find("_r1 > weir_time('2024-01-01')") != std::string::npos);  // compared in time
    CHECK(aggregation.having_sql.find("CASE _r4t") != std::string::npos);                      // of any type
    const auto of_two = plan(
        "CREATE MATERIALIZED VIEW v AS SELECT window_start, arg_max(ts, size) AS a, arg_min(id, ts > '2024-01-01') AS "
        "b, "
        "approx_quantile(status, 0.9) AS c FROM TUMBLE(s, 1h) GROUP BY window_start HAVING a > '2024-01-01' AND c > 2");
    REQUIRE(of_two.has_value());
    types.clear();
    for (const auto& column : of_two.value().columns)
        types.push_back(column.type);
    CHECK(types == std::vector<std::string>{"TIMESTAMP", "TIMESTAMP", "TEXT", "REAL"});
    CHECK(of_two.value().aggregation.aggregates[0].by.column == 2);
    CHECK(of_two.value().aggregation.aggregates[1].by.sql.find("weir_time('2024-01-01')") != std::string::npos);
    CHECK(of_two.value().aggregation.aggregates[2].quantile == 0.9);
    CHECK(of_two.value().aggregation.having_sql.find("_r1 > weir_time('2024-01-01')") != std::string::npos);
    const auto final_rows =
        plan("CREATE MATERIALIZED VIEW v AS SELECT window_start FROM TUMBLE(s, 1h) GROUP BY window_start EMIT FINAL");
    REQUIRE(final_rows.has_value());
    CHECK(final_rows.value().aggregation.emit == stream::Emit::final_rows);
    CHECK_FALSE(final_rows.value().row_per_group);
    for (const char* having : {"random() > count(*)", "count(*) IN (SELECT 1)", "sin(avg(size)) > 0",
                               "count(*) > nothing(1)", "window_start > 'nonsense'"}) {
        INFO(having);
        const auto refused =
            plan(std::string("CREATE MATERIALIZED VIEW v AS SELECT window_start FROM TUMBLE(s, 1h) GROUP BY "
                             "window_start HAVING ") +
                 having);
        CHECK_FALSE(refused.has_value());
    }
}

TEST_CASE("view plan: what does not compile or is not deterministic is refused") {
    auto refused = [](const std::string& where) {
        const auto planned =
            plan("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1h) WHERE " + where +
                 " GROUP BY window_start");
        INFO(where);
        CHECK_FALSE(planned.has_value());
    };
    refused("nowhere = 1");
    refused("random() > 0");
    refused("id > date('now')");
    refused("status IN (SELECT 1)");
}

TEST_CASE("view plan: what is wrong is shown where it stands in the statement") {
    // `at` is in the text once, or means its last place.
    auto refused = [](const std::string& select, const std::string& rest, const std::string& at,
                      const std::string& why) {
        const std::string text = "CREATE MATERIALIZED VIEW v AS\n  SELECT window_start, " + select +
                                 "\n  FROM TUMBLE(s, 1h) /* of it */ " + rest;
        const auto planned = plan(text);
        INFO(text);
        REQUIRE_FALSE(planned.has_value());
        INFO(planned.error().detail);
        CHECK(planned.error().position == static_cast<std::int64_t>(text.rfind(at)));
        CHECK(planned.error().detail.find(why) != std::string::npos);
    };
    const std::string by = " GROUP BY window_start";
    refused("count(*) AS n", "WHERE status = 1   AND\n nowhere  = 1" + by, "nowhere", "no such column: nowhere");
    refused("count(*) AS n", "WHERE ts > '2024-01-01' AND /* x */ nowhere = 1" + by, "nowhere", "no such column");
    refused("count(*) AS n", "WHERE ts   >   'nonsense'" + by, "'nonsense'", "time");
    refused("count(*) AS n", "WHERE status + (1 * )" + by, ")", "syntax error");
    refused("count(*) AS n", "WHERE abs(status)  >  random()" + by, "random", "random()");
    refused("count(*) AS n", "WHERE status IN   (SELECT 1)" + by, "SELECT 1", "needs FROM");
    refused("count(*) AS n", "WHERE s._offset > 3" + by, "s._offset", "_offset cannot be read here");
    refused("max(window_end - ts) AS n", by, "window_end", "window_end cannot be part of an expression");
    refused("count(*) AS n", "WHERE Window_Start > 3" + by, "Window_Start",
            "window_start cannot be part of an expression");
    refused("count(*) AS n", "WHERE printf(  '%g', size) = ''" + by, "'%g'", "writes a REAL");
    refused("sum(status) AS a, sum( status +  nowhere) AS n", by, "nowhere", "no such column: nowhere");
    refused("arg_max(status, size +  nowhere) AS n", by, "nowhere", "no such column: nowhere");
    refused("count(*) AS n, lower( _key) AS k", by + ", lower(_key)", "_key)", "PARTITIONS BY");
    refused("count(*) AS n", by + ", nowhere + 1", "nowhere", "no such column");
    refused("count(*) AS n", by + " HAVING n > 1 AND nope(n) = 2", "nope", "HAVING: no such function: nope");
    refused("count(*) AS n", by + " HAVING  n > 1 AND   sum(nowhere) = 2", "nowhere", "no such column");
    refused("count(*) AS n", by + " HAVING n > 1   AND window_start > 'x'", "'x'", "time");
}

}  // namespace weir::apply
