#include "sql/same_definition.h"

#include "sql/same_sql.h"
#include "sql/script.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::sql {
namespace {

using Texts = std::vector<std::string>;

// Each text must equal those of its own group, and no text of another group.
void check_spellings(const std::vector<Texts>& groups, bool (*is_same)(const std::string&, const std::string&)) {
    for (const Texts& group : groups) {
        for (const std::string& text : group) {
            for (const Texts& other : groups) {
                INFO(other[0] << " | " << text);
                CHECK(is_same(other[0], text + " ") == (&other == &group));  // the space makes it parse both
            }
        }
    }
}

template <class Create>
Create create_statement(const std::string& text) {
    auto parsed = parse(text);
    INFO(text << ": " << (parsed ? "" : parsed.error().detail));
    REQUIRE(parsed.has_value());
    return std::get<Create>(std::move(parsed).value());
}

ViewDifference difference_of_views(const std::string& stored, const std::string& wanted, int semantics = 5) {
    auto view = create_statement<CreateView>("CREATE MATERIALIZED VIEW v AS " + stored);
    settle(view, semantics);
    return view_difference(stored_view(definition(view)).value(),
                           create_statement<CreateView>("create or replace materialized view \"v\" as " + wanted));
}

}  // namespace

TEST_CASE("same sql: expressions are equal if their trees are") {
    check_spellings(
        {{"CAST(n AS REAL)", "cast( \"n\" as real ) -- why\n", "(n)::double precision", "CAST(n AS float8)"},
         {"CAST(N AS REAL)"},
         {"TRY_CAST(n AS REAL)"},
         {"CAST(n AS INTEGER)", "cast(n as int)"},
         {"n::INTEGER", "n :: bigint"},
         {"CAST(n AS DECIMAL(10, 2))", "n::numeric(10,2)"},
         {"CAST(n AS DECIMAL(10, 3))"},
         {"CAST(n AS DECIMAL)"},
         {"CAST(n AS TEXT)", "n::varchar"},
         {"CAST(n AS UUID)"},
         {"CAST(n AS TIMESTAMP)"},
         {"CAST(n AS TIMESTAMP WITH TIME ZONE)", "n::timestamp with time zone"},
         {"DATE '2026-01-01'", "'2026-01-01'::date"},
         {"a - b - c", "(a - b) - ((c))"},
         {"a - (b - c)"},
         {"a AND b AND c", "(a and b) and c", "a AND (b AND c)"},
         {"a AND b OR c", "(a AND b) OR c"},
         {"a AND (b OR c)"},
         {"a <> b", "a!=b", "NOT a = b", "b <> a", "NOT (b = a)"},
         {"a = b", "[a] == `b`", "b = a", "NOT a <> b", "NOT NOT a = b"},
         {"a < b", "b > a"},
         {"a > b", "b < a"},
         {"a <= b", "b >= a"},
         {"a >= b"},
         {"a LIKE b"},
         {"b LIKE a"},
         {"a COLLATE NOCASE = b COLLATE BINARY"},
         {"b COLLATE BINARY = a COLLATE NOCASE"},
         {"a"},
         {"NOT a"},
         {"NOT NOT a"},
         {"a IN ('x')", "NOT a NOT IN ('x')"},
         {"a NOT IN ('x')", "NOT a IN ('x')"},
         {"(NOT a) IN ('x')"},
         {"a BETWEEN 1 AND 2"},
         {"a NOT BETWEEN 1 AND 2", "NOT a BETWEEN 1 AND 2"},
         {"NOT a = ANY (SELECT b FROM t)"},
         {"a <> ANY (SELECT b FROM t)"},
         {"ifnull(a, b)", "COALESCE(a, b)"},
         {"coalesce(b, a)"},
         {"a IS NOT NULL", "a is not null", "NOT a IS NULL"},
         {"a IS NULL"},
         {"a IS \"NULL\""},
         {"a IS TRUE", "a is true"},
         {"a IS \"true\""},
         {"a IS FALSE"},
         {"a NOT LIKE 'x' ESCAPE '!'", "a not like 'x' escape '!'", "NOT a LIKE 'x' ESCAPE '!'"},
         {"a NOT LIKE 'X' ESCAPE '!'"},
         {"a LIKE 'x' ESCAPE '!'"},
         {"1E3 + 0xFF + x'AB'", "1e3+0Xff+X'ab'"},
         {"doc.userId", "\"doc\" . \"userId\""},
         {"doc.userid"},
         {"event"},
         {"EVENT"},
         {"extract(YEAR FROM ts AT TIME ZONE 'UTC')", "EXTRACT(year from ts at time zone 'UTC')"},
         {"extract(DAY FROM ts AT TIME ZONE 'UTC')"},
         {"INTERVAL '1' DAY", "interval '1' day"},
         {"INTERVAL '1' HOUR", "interval '1 hour'", "1h", "INTERVAL 60 MINUTE"},
         {"'1h'"},
         {"INTERVAL '1' MONTH", "INTERVAL '1 month'"},
         {"30d"},
         {"INTERVAL (a) HOUR"},
         {"a COLLATE NOCASE", "a collate nocase"},
         {"trim(LEADING 'x' FROM a)", "TRIM(leading 'x' from a)"},
         {"trim(TRAILING 'x' FROM a)"},
         {"CASE a WHEN b THEN c END"},
         {"CASE WHEN a THEN b ELSE c END", "case when (a) then b else c end"},
         {"count(*)", "COUNT( * )"},
         {"count(a)", "count(ALL a)"},
         {"count(DISTINCT a)", "count(distinct(a))"},
         {"count(a) FILTER (WHERE b)"},
         {"last(a ORDER BY b)", "last(a order by b asc)"},
         {"last(a ORDER BY b DESC)"},
         {"last(a ORDER BY b NULLS LAST)"},
         {"lag(a) OVER (ORDER BY b)"},
         {"lag(a) IGNORE NULLS OVER (ORDER BY b)", "lag(a ignore nulls) over (order by b)"},
         {"lag(a) OVER (PARTITION BY b)"},
         {"sum(a) OVER (ROWS 1 PRECEDING)", "sum(a) over (rows 1 preceding)"},
         {"sum(a) OVER (ROWS 2 PRECEDING)"},
         {"sum(a) OVER (RANGE 1 PRECEDING)"},
         {"sum(a) OVER (ROWS 1 PRECEDING EXCLUDE TIES)"},
         {"sum(a) OVER (ROWS 1 FOLLOWING)"},
         {"a IN (SELECT b FROM t)", "a in (select b as b from T)"},
         {"a IN (SELECT c FROM t)"}},
        [](const std::string& a, const std::string& b) { return is_same_expression(a, b); });
    CHECK(is_same_expression("", ""));
    CHECK_FALSE(is_same_expression("", "a"));
}

TEST_CASE("same sql: the stored definition says how a text is read") {
    CHECK(is_same_expression("event", "EVENT", {.has_bare_members = false}));
    CHECK_FALSE(is_same_expression("doc.id", "doc.ID", {.has_bare_members = false}));
    CHECK(is_same_expression("a + doc.id", "S.a + s.doc.id", {.qualifier = "s"}));
    CHECK_FALSE(is_same_expression("a", "t.a", {.qualifier = "s"}));
    CHECK_FALSE(is_same_expression("true", "s.true", {.qualifier = "s"}));
    CHECK_FALSE(is_same_expression("a = b", "b = a", {.has_collations = true}));
    CHECK_FALSE(is_same_expression("a = b", "b = a", {.semantics = 3}));
    CHECK(is_same_expression("a || b ->> 'c'", "a || (b ->> 'c')"));
    CHECK_FALSE(is_same_expression("a || b ->> 'c'", "a || (b ->> 'c')", {.semantics = 2}));
    CHECK(is_same_expression("CAST(a AS TEXT)", "cast(a as text)", {.semantics = 2}));
    CHECK_FALSE(is_same_expression("CAST(a AS TEXT)", "CAST(a AS string)", {.semantics = 2}));
}

TEST_CASE("same sql: queries are equal if their trees are") {
    check_spellings(
        {{"SELECT a FROM t", "select all (a) as a\nfrom \"T\" as t;", "(SELECT a FROM t)", "SELECT t.a FROM t"},
         {"SELECT b AS a FROM t WHERE a"},
         {"SELECT b AS a FROM t WHERE t.a"},
         {"SELECT -a AS a FROM t ORDER BY t.a"},
         {"SELECT a FROM t, u"},
         {"SELECT t.a FROM t, u"},
         {"SELECT a AS A FROM t"},
         {"SELECT a AS b FROM t", "SELECT a b FROM t"},
         {"SELECT DISTINCT a FROM t"},
         {"SELECT DISTINCT ON (a) a FROM t"},
         {"SELECT * FROM t"},
         {"SELECT t.* FROM t"},
         {"SELECT a FROM u"},
         {"SELECT a FROM t WHERE a"},
         {"SELECT a FROM t GROUP BY a", "SELECT a AS a FROM t GROUP BY (a)"},
         {"SELECT a FROM t GROUP BY a WITH ROLLUP"},
         {"SELECT a FROM t GROUP BY a HAVING a"},
         {"SELECT a FROM t GROUP BY ALL"},
         {"SELECT a FROM t GROUP BY 1"},
         {"SELECT a FROM t GROUP BY (1)"},
         {"SELECT a FROM t QUALIFY a"},
         {"SELECT -a AS a FROM t ORDER BY a"},
         {"SELECT -a AS a FROM t ORDER BY (a)"},
         {"SELECT a FROM t LIMIT 1"},
         {"SELECT a FROM t LIMIT 1 OFFSET 2", "SELECT a FROM t LIMIT 2, 1"},
         {"SELECT a FROM t JOIN u x ON b", "select a from t inner join u as x on (b)"},
         {"SELECT a FROM t JOIN u y ON b"},
         {"SELECT a FROM t JOIN u x ON c"},
         {"SELECT a FROM t JOIN u x USING (b)"},
         {"SELECT a FROM t JOIN u x USING (c)"},
         {"SELECT a FROM t LEFT JOIN u x ON b", "SELECT a FROM t left outer join u x ON b"},
         {"SELECT a FROM t ANTI JOIN u x ON b"},
         {"SELECT a FROM t ASOF JOIN u x ON b"},
         {"SELECT a FROM TUMBLE(t, 1h)", "select a from table(tumble(table t, 1h))"},
         {"SELECT a FROM TUMBLE(t, 1m)"},
         {"SELECT a FROM t UNION SELECT 1"},
         {"SELECT a FROM t UNION ALL SELECT 1", "(select a from t) union all (select 1)"},
         {"(SELECT a FROM t LIMIT 1) UNION ALL SELECT 1"},
         {"WITH t AS (VALUES (1)) SELECT a FROM t", "with t as (values ((1))) select a from t"},
         {"WITH t AS (VALUES (2)) SELECT a FROM t"},
         {"WITH t(a) AS (VALUES (1)) SELECT a FROM t"}},
        [](const std::string& a, const std::string& b) { return is_same_query(a, b); });
}

TEST_CASE("same definition: a view differs in nothing, in its columns, or in its rows") {
    using enum ViewDifference;
    const std::string from = " FROM TUMBLE(s, 1h) WHERE b GROUP BY window_start, lower(a)";
    const std::string items = "SELECT window_start, lower(a) AS a, sum(CAST(n AS REAL)) AS n, count(*)";
    const auto differs = [&](const std::string& wanted) { return difference_of_views(items + from, wanted); };
    CHECK(differs("select window_start, LOWER(a) a, (SUM(cast(n as real))) n, COUNT( * ) from tumble(S, 60m) where (b)"
                  " group by 1, 2 emit changes keep history") == none);
    CHECK(differs(items + " AS \"COUNT(*)\"" + from) == columns);
    CHECK(differs(items + ", window_end" + from) == columns);
    CHECK(differs("SELECT window_start, lower(a) AS a, sum(n) AS n, count(*)" + from) == columns);
    for (const char* more : {", b", " HAVING n > 1", " LATENESS 1m", " KEEP 1d", " EMIT FINAL", " FROM NOW",
                             " EMIT CHANGES EVERY 1s", " OFFSET 1m", " ORDER BY n LIMIT 3"})
        CHECK(differs(items + from + more) == rows);
    CHECK(differs(items + " FROM TUMBLE(s, 1h) GROUP BY 1, 2") == rows);
    CHECK(differs(items + " FROM TUMBLE(s, 2h) WHERE b GROUP BY 1, 2") == rows);

    CHECK(difference_of_views("SELECT sum(a) AS n FROM s HAVING n > 1", "SELECT sum(b) AS n FROM s HAVING n > 1") ==
          rows);
    CHECK(difference_of_views("SELECT sum(a) AS n FROM s HAVING n > 1",
                              "SELECT sum(a) AS n, max(a) FROM s HAVING n > 1") == columns);
    CHECK(difference_of_views("SELECT count(*) FROM s JOIN t ON t.k = a", "SELECT count(*) FROM s JOIN t ON t.k = b") ==
          rows);
    CHECK(difference_of_views("SELECT count(*) FROM s JOIN t ON t.k = a",
                              "SELECT count(*) FROM s LEFT JOIN t ON t.k = a") == rows);
    const std::string weeks = "SELECT count(*) AS n FROM TUMBLE(s, 1w) GROUP BY window_start";
    CHECK(difference_of_views(weeks, weeks, 1) == none);
    CHECK(difference_of_views(weeks, weeks + " OFFSET THURSDAY", 2) == none);
    CHECK(difference_of_views(weeks, weeks + " OFFSET THURSDAY") == rows);
}

TEST_CASE("same definition: the name of a view's only source makes no difference as a qualifier") {
    using enum ViewDifference;
    const std::string bare = "SELECT a, sum(n), max(n) AS n FROM s WHERE b GROUP BY a HAVING max(n) > 1 AND a > 0";
    const std::string qualified =
        "SELECT s.a, sum(s.n), max(s.n) AS n FROM s WHERE s.b GROUP BY s.a HAVING max(s.n) > 1 AND s.a > 0";
    CHECK(difference_of_views(bare, qualified) == none);
    CHECK(difference_of_views(qualified, bare) == none);
    CHECK(difference_of_views("SELECT max(b) AS a FROM s GROUP BY s.a HAVING a > 1",
                              "SELECT max(b) AS a FROM s GROUP BY s.a HAVING s.a > 1") == rows);
    CHECK(difference_of_views("SELECT max(b) AS a FROM s GROUP BY s.a HAVING a > 1",
                              "SELECT max(b) AS a FROM s GROUP BY a HAVING a > 1") == rows);
    CHECK(difference_of_views("SELECT lower(a) AS a FROM t WHERE b", "SELECT lower(t.a) AS a FROM t WHERE t.b") ==
          none);
    // Version 0.4 needs the alias to read the qualifiers.
    const auto view = create_statement<CreateView>("CREATE MATERIALIZED VIEW v AS " + qualified);
    CHECK(definition(view).find(" FROM s AS s ") != std::string::npos);
}

TEST_CASE("same definition: a row view is compared by its query") {
    using enum ViewDifference;
    CHECK(difference_of_views("SELECT a FROM t WHERE b", "(select a as a from t where (b))") == none);
    CHECK(difference_of_views("SELECT a FROM t WHERE b", "SELECT a, b FROM t WHERE b") == rows);
    CHECK(difference_of_views("(SELECT count(*) AS n FROM s)", "SELECT count(*) n FROM s") == none);
    CHECK(difference_of_views("(SELECT count(*) AS n FROM s)", "SELECT count(*) n FROM s FROM NOW") == rows);
}

TEST_CASE("same definition: the tree chooses the engine of a view, whatever the spelling") {
    const auto is_row_view = [](const std::string& query) {
        const auto view = create_statement<CreateView>("CREATE MATERIALIZED VIEW v AS " + query);
        CHECK(stored_view(definition(view)).value().is_row_view == view.is_row_view);
        return view.is_row_view;
    };
    CHECK_FALSE(is_row_view("select count(*) as now from s where now > ago"));
    CHECK_FALSE(is_row_view("SELECT count(*) FROM s WHERE a = '(SELECT now())'"));
    CHECK(is_row_view("select count(*) from s where ts > NOW() - 1h"));
    CHECK(is_row_view("SELECT count(*) FROM s WHERE ts > CURRENT_TIMESTAMP"));
    CHECK(is_row_view("SELECT count(*) FROM s WHERE a IN (select a from t)"));
    CHECK(is_row_view("SELECT count(*) AS n FROM TUMBLE(s, 1h) GROUP BY window_start ORDER BY n LIMIT 3"));
    CHECK(is_row_view("(SELECT a FROM t) UNION ALL (SELECT a FROM u)"));
    CHECK(is_row_view("SELECT a FROM t"));
    CHECK_FALSE(is_row_view("SELECT upper(s.a) AS u, max(s.n) FROM s GROUP BY s.a"));
    CHECK(is_row_view("SELECT upper(s.a) AS u, max(doc.n) FROM s GROUP BY s.a"));
}

TEST_CASE("same definition: derived streams and tables") {
    check_spellings({{"SELECT a, n::real AS n FROM s", "select (a) a, cast(n as real) n from S retain 1d from now"},
                     {"SELECT a AS A, n::real AS n FROM s"},
                     {"SELECT a FROM s"},
                     {"SELECT * FROM s"},
                     {"SELECT a FROM s WHERE b"},
                     {"SELECT a FROM s PRIMARY KEY (a)", "SELECT a FROM s primary key (\"a\")"},
                     {"SELECT a FROM s PRIMARY KEY (a) DELETE WHEN b IS NULL",
                      "select a from s primary key (a) delete when (b is null)"},
                     {"SELECT a FROM s JOIN t ON t.k = a", "select a from s inner join t as t on (t.k = a)"},
                     {"SELECT a FROM s JOIN t ON t.k = b"},
                     {"SELECT a FROM s JOIN t ON t.k = a LATENESS 1m"},
                     {"SELECT a FROM s LEFT JOIN t ON t.k = a"}},
                    [](const std::string& a, const std::string& b) {
                        return is_same_flow(*create_statement<CreateStream>("CREATE TABLE d AS " + a).query,
                                            *create_statement<CreateStream>("CREATE TABLE d AS " + b).query);
                    });
    const auto united = [](const std::string& second) {
        return *create_statement<CreateStream>("CREATE STREAM d AS SELECT a FROM s UNION ALL " + second).query;
    };
    CHECK(is_same_flow(united("SELECT b FROM t"), united("select (b) from t")));
    CHECK_FALSE(is_same_flow(united("SELECT b FROM t"), united("SELECT b FROM u")));
    CHECK_FALSE(is_same_flow(united("SELECT b FROM t"), united("SELECT b FROM t WHERE b")));
}

TEST_CASE("script: a CREATE gets another verb, and keeps the rest of its text") {
    CHECK(as_create("create or replace materialized view v AS -- why\n x") ==
          "CREATE materialized view v AS -- why\n x");
    CHECK(as_replacement("CREATE STREAM IF NOT EXISTS s (a TEXT)") == "CREATE OR REPLACE STREAM s (a TEXT)");
    const std::vector<ScriptStatement> statements = statements_of("; -- a;\n A ';' /* b */; B");
    REQUIRE(statements.size() == 2);
    CHECK(statements[0].text == "A ';'");
    CHECK(statements[1].position == 24);
}

}  // namespace weir::sql
