#include "pgsql/translate.h"

#include "base/text.h"
#include "pgsql/definition.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::pgsql {
namespace {

Translation translated(const std::string& text, const std::vector<Parameter>& parameters = {},
                       decltype(&translate) how = translate) {
    std::vector<Relation> relations;
    for (const auto& [column, type] :
         {std::pair("n", "INTEGER"), {"price", "REAL"}, {"userName", "TEXT"}, {"at", "TIMESTAMP"}, {"doc", "JSON"}})
        add_column(relations, "orders", "stream", column, type);
    const Session session{
        .user = "ann", .database = "weir", .relations = [&relations] { return std::span<const Relation>(relations); }};
    return how(text, session, parameters);
}

std::string type_text(Type type) {
    return (is_array(type) ? "_" : "") + std::string(find_type(type)->name);
}

// "name:type name:type", or "SQLSTATE@position".
std::string described(const std::string& text) {
    const Translation got = translated(text);
    if (got.error) return got.error->state + "@" + std::to_string(got.error->position);
    std::string out;
    for (const Column& column : got.columns)
        out += (out.empty() ? "" : " ") + column.name + ":" + type_text(column.type);
    return out;
}

std::string parameter_types(const std::string& text) {
    std::string out;
    for (const Type type : translated(text).parameters)
        out += (out.empty() ? "" : " ") + type_text(type);
    return out;
}

std::string repeated(const std::string& part, std::size_t count) {
    std::string out;
    for (std::size_t i = 0; i < count; ++i)
        out += part;
    return out;
}

TEST_CASE("results have PostgreSQL's names and types before they run") {
    CHECK(described("TABLE orders") == "n:int8 price:float8 userName:text at:timestamptz doc:jsonb");
    CHECK(described("SELECT count(*), sum(n), avg(price), max(at)::date, 1, 'a', NULL FROM orders") ==
          "count:int8 sum:numeric avg:float8 max:date ?column?:int4 ?column?:text ?column?:text");
    CHECK(described("SELECT USERNAME, _offset, doc->'a', at - at AS d FROM public.orders") ==
          "username:text _offset:int8 ?column?:jsonb d:interval");
    CHECK(described("SELECT NULL AS a UNION SELECT 1 UNION SELECT 2.5") == "a:numeric");
    CHECK(described("SELECT array_agg(n), '1'::pg_catalog.int2 FROM orders") == "array_agg:_int8 int2:int2");
    CHECK(described("SELECT FROM orders").empty());
}

TEST_CASE("a parameter takes the type of what it meets") {
    CHECK(parameter_types("SELECT $5 FROM orders WHERE at > $1 AND n = ANY($2) AND username LIKE $3 LIMIT $4") ==
          "timestamptz _int8 text int8 text");
    CHECK(parameter_types("SELECT at + $1, $2::date, date_trunc($3, at) FROM orders") == "interval date text");
    CHECK(described("SELECT $1 AS a, n = $1 AS b FROM orders") == "a:int8 b:bool");
    CHECK(translated("SELECT $1", {{Type::text, "it's"}}).sql == "SELECT 'it''s' AS c0");
    CHECK(translated("SELECT $1", {{Type::int8, "1 OR 1"}}).error.value_or(Problem()).state == "22P02");
}

TEST_CASE("an error has its SQLSTATE and its place") {
    CHECK(described("SELECT * FROM nothing") == "42P01@14");
    CHECK(described("SELECT nothing FROM orders") == "42703@7");
    CHECK(described("SELECT nothing(1)") == "42883@7");
    CHECK(described("SELECT FROM WHERE") == "42601@12");
    CHECK(described("SELECT n FROM orders a, orders b") == "42702@7");
    CHECK(described("SELECT username = 1 FROM orders") == "42883@16");
    CHECK(described("SELECT 1 FROM orders WHERE at > 'soon'") == "22007@32");
    CHECK(described("SELECT 1 FROM orders, LATERAL (SELECT n) x") == "0A000@38");
    CHECK(described("SELECT ARRAY[1] && ARRAY[2]") == "0A000@16");
    CHECK(described("SELECT 1 FOR UPDATE") == "0A000@9");
}

TEST_CASE("what reads only empty parts of the catalog may use what we lack") {
    CHECK(translated("SELECT odd(c.oid), 'x'::point FROM pg_class c JOIN pg_index i ON odder(c.oid)").sql ==
          "SELECT NULL AS c0, NULL AS c1 WHERE 0");
    CHECK(described("SELECT odd(d.description) FROM pg_class c LEFT JOIN pg_description d ON odder(c.oid)") ==
          "odd:text");
    CHECK(described("SELECT odd(c.oid) FROM pg_class c LEFT JOIN pg_description d ON true") == "42883@7");
    CHECK(described("SELECT nothing FROM pg_index") == "42703@7");
}

TEST_CASE("depth and growth are bounded") {
    CHECK(described("SELECT 1" + repeated("+1", 5'000)).starts_with("54001"));
    CHECK(described("SELECT 1" + repeated("+1", 130'000)).starts_with("54000"));
    CHECK(described(repeated("(", 5'000) + "SELECT 1" + repeated(")", 5'000)).starts_with("54001"));
    CHECK(described("SELECT " + repeated("quote_ident(", 40) + "'a'" + repeated(")", 40)).starts_with("54000"));
    CHECK(described(repeated("SELECT *, * FROM (", 40) + "SELECT 1" + repeated(") t", 40)).starts_with("54011"));
}

TEST_CASE("every beginning of a query is translated or refused") {
    const std::string text =
        "WITH RECURSIVE t(a) AS (VALUES (1) UNION SELECT a + 1 FROM t) SELECT DISTINCT ON (1) E'\\u00e9\\n', $x$'$x$, "
        "(ARRAY[1, $1])[1], /* /* */ */ "
        "doc #>> '{a,\"b\"}', TIMESTAMP WITH TIME ZONE '2026-03-01 10:00+01', sum(n) FILTER (WHERE n "
        "OPERATOR(pg_catalog.>) 1) OVER (ORDER BY at) "
        "FROM (orders JOIN t ON true), unnest('{1}'::int[]) WITH ORDINALITY u(v, i) OFFSET 1 FETCH FIRST ROW ONLY";
    CHECK(!translated(text).error);
    for (std::size_t size = 0; size < text.size(); ++size) {
        const Translation got = translated(text.substr(0, size));
        CHECK(got.sql.empty() == got.error.has_value());
    }
}

TEST_CASE("INSERT and DELETE are printed as our own statements") {
    const auto f = [](const char* text, const char* want) {
        const Translation got = translated(text, {}, translate_change);
        CHECK((got.error ? got.error->state + "@" + std::to_string(got.error->position) : got.sql) == want);
    };
    f(R"(delete from "public"."orders" o where o.username like 'a%' cascade;)",
      R"(DELETE FROM "orders" WHERE ("orders"."userName" GLOB 'a*') CASCADE)");
    f("EXPLAIN DELETE FROM orders WHERE orders.n = '5'", R"(EXPLAIN DELETE FROM "orders" WHERE ("orders"."n" = 5))");
    f("DELETE FROM orders", R"(DELETE FROM "orders" WHERE true)");
    f("DELETE FROM orders WHRE", "42601@19");
    f("DELETE FROM orders WHERE true LIMIT 1", "42601@30");
    f("DELETE FROM orders, orders b WHERE true", "42601@18");
    f("DELETE FROM orders WHERE m = 1", "42703@25");
    f("DELETE FROM pg_class WHERE true", "42P01@12");
    f("INSERT INTO public.orders (n, at) VALUES (-1, '2026-01-01 10:00'), ('x', TIMESTAMPTZ '2026-01-01 10:00')",
      R"(INSERT INTO "orders" (n,at) VALUES (-1,'2026-01-01 10:00'),('x','2026-01-01T10:00:00.000Z'))");
    f("INSERT INTO orders SELECT * FROM public.orders WHERE n > 1",
      R"(INSERT INTO "orders" SELECT * FROM "orders" WHERE ("orders"."n" > 1))");
    f("INSERT INTO nothing VALUES (1)", "42P01@12");
    CHECK(translated("INSERT INTO orders (at, n) VALUES ($2, $1)", {}, translate_change).parameters ==
          std::vector{Type::int8, Type::timestamptz});
}

TEST_CASE("every beginning of rows, named arguments and EXPLAIN is translated or refused") {
    const std::string text =
        "EXPLAIN SELECT row_to_json(o.*), json_agg(ROW(n, at)), make_interval(1, days => 2), age(at) * 2, ROW() IS "
        "NULL "
        "FROM weir.public.orders o WHERE (n, at) > (1, now()) OR (n, price) IN ((1, 2)) OR o IS NULL TABLESAMPLE x";
    for (std::size_t size = 0; size <= text.size(); ++size) {
        const Translation got = translated(text.substr(0, size));
        CHECK(got.sql.empty() == got.error.has_value());
    }
    for (const std::string call : {"ROW() = ROW()", "row_to_json(ROW())", "make_interval(days =>)", "count(ROW())",
                                   "make_interval(days => 1, days => 2)", "make_date(1)", "regexp_match('a')"})
        CHECK(translated("SELECT " + call).error);
}

Translation as_view(std::string_view text, const Session& session, std::span<const Parameter>) {
    const std::string statement = concat("CREATE VIEW v AS ", text);
    return translate_query_of(statement, definition_in(statement).value(), session);
}

Translation as_definition(std::string_view text, const Session& session, std::span<const Parameter>) {
    const std::optional<Definition> definition = definition_in(text);
    if (!definition || definition->kind == Definition::Kind::refreshed_view) return {Problem{"none", {}}};
    return translate_query_of(text, *definition, session);
}

TEST_CASE("a definition is translated between its own clauses") {
    const auto f = [](const std::string& text, const std::string& want) {
        const Translation got = translated("CREATE " + text, {}, as_definition);
        CHECK((got.error ? got.error->state : got.sql) == want);
    };
    f("MATERIALIZED VIEW v AS SELECT window_start, count(*) FROM TUMBLE(Orders, 1w) ZONE 'UTC' OFFSET SUNDAY 6h "
      "GROUP BY 1 EMIT FINAL HAVING n > 1 KEEP 90d;",
      "SELECT window_start AS window_start, count(*) AS count FROM TUMBLE(Orders, 1w) ZONE 'UTC' OFFSET SUNDAY 6h "
      "GROUP BY 1 HAVING (n > 1) EMIT FINAL KEEP 90d");
    f("STREAM d AS SELECT o.n FROM orders o JOIN orders p WITHIN 1 HOUR ON p.n = o.n RETAIN 1d",
      "SELECT o.n AS n FROM orders AS o JOIN orders AS p WITHIN 1 HOUR ON (p.n = o.n) RETAIN 1d");
    f("TABLE t AS SELECT * FROM orders PRIMARY KEY (n) DELETE WHEN n < 0",
      "SELECT * FROM orders DELETE WHEN (n < 0) PRIMARY KEY (n)");
    f("ALERT a AS SELECT n AS every FROM orders ALLOW STALE EACH (every) EVERY 1m",
      "SELECT n AS every FROM orders ALLOW STALE EACH (every) EVERY 1m");
    f("QUERY q (:day DATE, :ids INTEGER[]) AS SELECT :day + 1 AS d FROM orders WHERE n IN (:ids)",
      "SELECT (:day + 1) AS d FROM orders WHERE (n IN (:ids))");
    f("STREAM d AS SELECT member FROM orders", "42703");
    f("STREAM d TRANSLATED 'UTC' AS SELECT n FROM orders", "none");
    f("STREAM d AS SELECT n FROM orders SEMANTICS 5", "none");
    f("STREAM d (n INTEGER)", "none");
}

TEST_CASE("every beginning of a definition is translated or refused") {
    const std::string text =
        "CREATE OR REPLACE MATERIALIZED VIEW v (a, b) AS SELECT o.n, count(*) FROM TABLE(HOP(TABLE orders, 1h, 1m)) "
        "OFFSET -1s o JOIN orders FOR SYSTEM_TIME AS OF PROCTIME() p WITHIN (1s, 2s) ON true, orders WINDOW TUMBLING "
        "(SIZE 1 HOUR) GROUP BY 1 OFFSET 1s HAVING true DELETE WHEN false WITH DATA";
    for (std::size_t size = 0; size <= text.size(); ++size) {
        const Translation got = translated(text.substr(0, size), {}, as_definition);
        CHECK(got.sql.empty() == got.error.has_value());
    }
}

TEST_CASE("a plain view keeps its names, its stars and its zones") {
    const auto f = [](const std::string& text, const std::string& want) {
        const Translation got = translated(text, {}, as_view);
        CHECK((got.error ? got.error->state : got.sql) == want);
    };
    f("SELECT n AS Count, 1 AS count FROM orders", R"(SELECT t1.n AS Count, 1 AS count_2 FROM orders AS t1)");
    f("SELECT *, 1 One FROM orders ORDER BY one", R"(SELECT t1.*, 1 AS One FROM orders AS t1 ORDER BY One NULLS LAST)");
    f("SELECT a.n FROM (SELECT * FROM orders) a", R"(SELECT t1.n AS n FROM (SELECT t2.* FROM orders AS t2) AS t1)");
    f("SELECT (at AT TIME ZONE 'UTC')::date d FROM orders",
      R"(SELECT CAST((weir_local(t1.at, 'UTC')) AS DATE) AS d FROM orders AS t1)");
    f("SELECT timestamptz '2026-03-01' a, timestamptz '2026-03-01 00:00+01' b",
      R"(SELECT (TIMESTAMPTZ '2026-03-01T00:00:00.000') AS a, (TIMESTAMPTZ '2026-02-28T23:00:00.000Z') AS b)");
    for (const std::string query : {"SELECT current_user", "SELECT $1", "SELECT interval '1 month'", "TABLE pg_class"})
        f(query, "0A000");
    CHECK(translated("SELECT * FROM orders a JOIN orders b USING (n)", {}, as_view).notices.size() == 1);
    CHECK(translated("SELECT m FROM (SELECT * FROM orders a (m)) b", {}, as_view).notices.empty());
}

TEST_CASE("every beginning of an INSERT or DELETE is translated or refused") {
    for (const std::string text :
         {"INSERT INTO public.orders AS o (n, at) VALUES ($1, now()), (2, 'epoch');",
          "INSERT INTO orders (SELECT n FROM orders ORDER BY 1)",
          "INSERT INTO orders (n) VALUES (DEFAULT) ON CONFLICT (n) DO UPDATE SET n = 1 WHERE true RETURNING *",
          "UPDATE orders o SET (n, at) = ROW(p.n, DEFAULT) FROM orders p WHERE o.n = p.n RETURNING p.*, o.n + 1 m",
          "SELECT n FROM orders o ORDER BY 1 FOR NO KEY UPDATE OF o LIMIT 1",
          "TRUNCATE TABLE ONLY orders RESTART IDENTITY CASCADE",
          "EXPLAIN DELETE FROM ONLY orders AS o WHERE n IN (SELECT n FROM orders) CASCADE;;"}) {
        CHECK(!translated(text, {}, translate_change).error);
        for (std::size_t size = 0; size < text.size(); ++size) {
            const Translation got = translated(text.substr(0, size), {}, translate_change);
            CHECK(got.sql.empty() == got.error.has_value());
        }
    }
}

}  // namespace
}  // namespace weir::pgsql
