#include "store/reader.h"

#include "base/reason.h"
#include "unit/store/list_source.h"
#include "unit/store/reader_fixture.h"

#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>

#include <fstream>

namespace weir::store {
namespace {

TEST_CASE("a view over an internal table") {
    ReaderFixture f;
    f.add_view();
    CHECK(f.run("SELECT status, path FROM access_1h ORDER BY path DESC") == "200,'c' 404,'b' 200,'a'");
    CHECK(f.run("SELECT count(*) FROM access_1h") == "3");
    CHECK(f.run("SELECT 1 FROM access_1h LIMIT 1") == "1");
    CHECK(f.run("SELECT status, count(*) FROM access_1h GROUP BY 1 ORDER BY 1") == "200,2 404,1");
    CHECK(f.run("WITH w AS (SELECT status FROM access_1h) SELECT count(*) FROM w WHERE status = 200") == "2");
    CHECK(f.run("SELECT count(*) FROM (SELECT status FROM access_1h UNION ALL SELECT status FROM ACCESS_1H)") == "6");
    CHECK(f.run("SELECT a.path FROM access_1h a JOIN access_1h b USING (status) WHERE b.path = 'a' ORDER BY 1") ==
          "'a' 'c'");
    CHECK(f.run("VALUES (1), (2)") == "1 2");
    CHECK(f.run("SELECT path FROM access_1h WHERE status = ?1 AND path = ?2",
                {Value::of(std::int64_t{404}), Value::of(std::string_view("b"))}) == "'b'");
    CHECK(f.run("SELECT value FROM json_each('[1,2]')") == "1 2");
    CHECK(f.run("SELECT row_number() OVER (ORDER BY path) FROM access_1h") == "1 2 3");
    f.reader->clear_names();
    CHECK(f.run("SELECT * FROM access_1h") == "error: not_found");
    f.add_view();
    CHECK(f.run("SELECT count(*) FROM access_1h") == "3");
}

TEST_CASE("an alias may stand for a column of a subquery that is joined") {
    ReaderFixture f;
    f.add_view();
    REQUIRE(f.reader->begin_snapshot());
    const std::string subquery = "(SELECT status AS m FROM access_1h)";
    for (const std::string& from :
         {subquery + " y, access_1h", "access_1h, " + subquery + " y", "access_1h, " + subquery,
          subquery + " y, json_each('[1,2,3]')", subquery + " access_1h, json_each('[1,2,3]')"}) {
        INFO(from);
        CHECK(f.run("SELECT m AS k, count(*) FROM " + from + " GROUP BY k ORDER BY k") == "200,6 404,3");
    }
    CHECK(f.run("WITH w AS " + subquery + " SELECT m AS k FROM w, json_each('[1]') WHERE k > 200") == "404");
    CHECK(f.run("SELECT idx AS k FROM main._applied y, json_each('[1]') GROUP BY k") == "error: not_found");
    f.reader->end_snapshot();
}

TEST_CASE("names with dots and dashes, and one that shadows an internal table") {
    ReaderFixture f;
    REQUIRE(f.reader->add_view("sys.counters", "SELECT idx FROM main._applied"));
    REQUIRE(f.reader->add_view("my-view", "SELECT c1 FROM main.v0_17"));
    REQUIRE(f.reader->add_view("v0_17", "SELECT c2 AS mine FROM main.v0_17"));
    CHECK(f.run("SELECT * FROM \"sys.counters\"") == "42");
    CHECK(f.run("SELECT sum(c1) FROM \"my-view\"") == "804");
    CHECK(f.run("SELECT * FROM v0_17") == "'a' 'b' 'c'");
    CHECK(f.run("SELECT c1 FROM v0_17") == "error: not_found");
    CHECK(f.run("SELECT * FROM main.v0_17") == "error: not_found");
    CHECK(f.reader->add_view("MY-VIEW", "SELECT 1").error().code == Errc::already_exists);
    CHECK(f.reader->add_view("broken", "SELECT absent FROM main.v0_17").error().code == Errc::invalid_argument);
    CHECK(f.run("SELECT * FROM broken") == "error: not_found");
}

TEST_CASE("a column keeps its declared type through the view") {
    ReaderFixture f;
    f.add_view();
    ListSink sink;
    REQUIRE(f.reader->run("SELECT window_start, status + 1 AS s, window_start AS w FROM access_1h", {}, {}, sink));
    REQUIRE(sink.header.size() == 3);
    CHECK(sink.header[0].name == "window_start");
    CHECK(sink.header[0].declared_type == "TIMESTAMP");
    CHECK(sink.header[1].name == "s");
    CHECK(sink.header[1].declared_type.empty());
    CHECK(sink.header[2].declared_type == "TIMESTAMP");
    CHECK(sink.rows[1] == "60000,405,60000");
}

TEST_CASE("internal tables stay internal, whatever the disguise") {
    ReaderFixture f;
    f.add_view();
    if (GENERATE(false, true)) REQUIRE(f.reader->begin_snapshot());
    for (const char* sql : {"SELECT * FROM _applied",
                            "SELECT idx FROM main._applied",
                            "SELECT count(*) FROM _applied",
                            "SELECT count(*) FROM main._applied",
                            "SELECT 1 FROM _applied",
                            "SELECT * FROM v0_17",
                            "SELECT c1 FROM main.v0_17",
                            "WITH access_1h AS (SELECT * FROM main._applied) SELECT * FROM access_1h",
                            "WITH access_1h AS (SELECT idx FROM _applied) SELECT idx FROM access_1h",
                            "WITH w(x) AS (SELECT c1 FROM main.v0_17) SELECT x FROM w",
                            "SELECT (SELECT idx FROM _applied)",
                            "SELECT * FROM access_1h WHERE status IN (SELECT idx FROM _applied)",
                            "SELECT * FROM access_1h JOIN _applied",
                            "SELECT status FROM access_1h UNION SELECT idx FROM _applied",
                            "SELECT * FROM sqlite_master",
                            "SELECT sql FROM sqlite_temp_master",
                            "SELECT name FROM temp.sqlite_schema",
                            "SELECT count(*) FROM sqlite_master",
                            "SELECT * FROM pragma_table_list",
                            "SELECT * FROM pragma_database_list",
                            "SELECT * FROM dbstat",
                            "SELECT * FROM sqlite_stmt",
                            "SELECT count(*) FROM dbstat"}) {
        INFO(sql);
        const std::string answer = f.run(sql);
        CHECK((answer == "error: not_found" || answer == "error: forbidden"));
    }
    // The query plan shows the view's name, not the one that makes reads trusted.
    CHECK(f.run("EXPLAIN QUERY PLAN SELECT * FROM access_1h, (SELECT DISTINCT status FROM access_1h)").find("w_") ==
          std::string::npos);
    CHECK(f.error("SELECT access_1h.absent FROM access_1h").detail.find("w_") == std::string::npos);
}

TEST_CASE("USING and NATURAL read no internal table") {
    ReaderFixture f;
    REQUIRE(f.writer->exec("CREATE INDEX by_path ON v0_17(c2); CREATE TABLE v0_18(c0); CREATE INDEX hid ON v0_18(c0)"));
    f.add_view();
    for (const char* sql : {"SELECT idx FROM (SELECT NULL AS idx) FULL JOIN _applied USING (idx)",
                            "SELECT idx FROM (SELECT NULL AS idx) natural FULL JOIN main._applied",
                            "SELECT count(*) FROM (SELECT 42 AS idx) JOIN _applied USING (idx), access_1h",
                            "SELECT count(*) FROM (SELECT 1 AS c0) JOIN v0_18 USING (c0)",
                            "SELECT name FROM (SELECT NULL AS name) FULL JOIN sqlite_master USING (name)",
                            "SELECT name FROM (SELECT NULL AS name) FULL JOIN sqlite_temp_master USING (name)"}) {
        INFO(sql);
        CHECK(f.run(sql) == "error: not_found");
    }
    CHECK(f.run("SELECT status FROM (SELECT ?1 AS path) NATURAL JOIN access_1h;", {Value::of(std::string_view("b"))}) ==
          "404");
    REQUIRE(f.reader->add_view("_applied", "SELECT c0 FROM main.v0_17"));
    CHECK(f.run("SELECT count(*) FROM MAIN._applied") == "error: not_found");
}

TEST_CASE("only reading") {
    ReaderFixture f;
    f.add_view();
    for (const char* sql : {"INSERT INTO access_1h VALUES (1, 2, 3)",
                            "DELETE FROM v0_17",
                            "UPDATE v0_17 SET c1 = 1",
                            "CREATE TABLE x(a)",
                            "CREATE TEMP TABLE x(a)",
                            "CREATE TEMP VIEW x AS SELECT 1",
                            "DROP TABLE v0_17",
                            "PRAGMA journal_mode",
                            "PRAGMA query_only=OFF",
                            "ATTACH ':memory:' AS x",
                            "DETACH temp",
                            "BEGIN",
                            "COMMIT",
                            "ROLLBACK",
                            "SAVEPOINT x",
                            "VACUUM",
                            "ANALYZE",
                            "REINDEX",
                            "EXPLAIN SELECT 1",
                            "SELECT load_extension('x')",
                            "SELECT sqlite_compileoption_get(0)",
                            "SELECT fts5_source_id()"}) {
        INFO(sql);
        CHECK(f.run(sql).rfind("error: ", 0) == 0);
        CHECK(f.run(sql) != "error: io_error");
    }
    CHECK(f.run("SELECT load_extension('x')") == "error: forbidden");
    CHECK(f.run("PRAGMA journal_mode") == "error: forbidden");
    CHECK(f.run("EXPLAIN SELECT 1") == "error: forbidden");
    CHECK(f.run("SELECT count(*) FROM access_1h") == "3");
}

TEST_CASE("errors carry a position and a kind") {
    ReaderFixture f;
    f.add_view();
    CHECK(f.error("SELEC 1").code == Errc::invalid_argument);
    CHECK(f.error("SELECT 1 +").code == Errc::invalid_argument);
    CHECK(f.error("SELECT 1 +").position == 10);  // its end is the place
    const Error syntax = f.error("SELECT status FROM access_1h WHERE WHERE 1");
    CHECK(syntax.code == Errc::invalid_argument);
    CHECK(syntax.position == 35);
    const Error column = f.error("SELECT status, absent FROM access_1h");
    CHECK(column.code == Errc::not_found);
    CHECK(column.detail == "no such column: absent");
    CHECK(column.reason == Reason::no_such_column);
    CHECK(column.subject == "absent");
    CHECK(f.error("SELECT [no such table: x]").reason == Reason::no_such_column);
    CHECK(f.error("SELECT * FROM _applied").reason == Reason::no_such_table);
    CHECK(f.error("SELECT abs(-9223372036854775807 - 1)").reason == Reason::numeric_overflow);
    CHECK(f.error("SELECT 'a' REGEXP '('").reason == Reason::bad_regex);
    CHECK(column.position == 15);
    CHECK(f.error("SELECT * FROM absent").detail == "no such table: absent");
    CHECK(f.error("SELECT absent(1)").detail == "no such function: absent");
    CHECK(f.error("SELECT order").detail.ends_with("write it in double quotes: \"order\""));
    CHECK(f.error("SELECT 1 a b").detail == "near \"b\": syntax error");
    CHECK(f.error("SELECT * FROM _applied").detail == "no such table: _applied");
    for (const char* sql : {"SELECT * FROM pragma_table_info('access_1h')", "SELECT count(*) FROM dbstat"}) {
        const std::string detail = f.error(sql).detail;  // SQLite 3.46 does not find them at all
        CHECK((detail.starts_with("the engine's own tables and table") || detail.starts_with("no such table")));
    }
    CHECK(f.error("UPDATE v0_17 SET c1 = 1").detail.starts_with("only SELECT"));
    CHECK(f.error("").code == Errc::invalid_argument);
    CHECK(f.error(" -- nothing").code == Errc::invalid_argument);
    const Error second = f.error("SELECT 1; SELECT 2");
    CHECK(second.code == Errc::invalid_argument);
    CHECK(second.position == 10);
    CHECK(f.run("SELECT 1 ; -- done") == "1");
    CHECK(f.run("SELECT ?") == "error: invalid_argument");
    CHECK(f.run("SELECT 1", {Value::null()}) == "error: invalid_argument");
    CHECK(f.run("SELECT \"absent\"") == "error: not_found");
    CHECK(f.run("SELECT abs(-9223372036854775807 - 1)") == "error: invalid_argument");
}

TEST_CASE("limits of length, depth and memory") {
    ReaderFixture f;
    CHECK(f.run("SELECT '" + std::string(16 << 20, 'x') + "'") == "error: too_large");
    CHECK(f.run("SELECT " + std::string(400, '-') + "1").rfind("error: ", 0) == 0);
    std::string deep = "1";
    for (int i = 0; i < 300; ++i)
        deep = "(" + deep + "+1)";
    CHECK(f.run("SELECT " + deep) == "error: invalid_argument");
    std::string chain = "SELECT 1 WHERE 0";
    for (int i = 0; i < 2'000; ++i)
        chain += " OR 1=2";
    CHECK(f.run(chain) == "");
    CHECK(f.run("SELECT length(zeroblob(100000000))") == "error: too_large");
    CHECK(f.run("SELECT length(printf('%.*f', 2000000000, 1.0))") == "null");
    CHECK(f.run("SELECT length(printf('%2000000000d', 1))") == "null");
    CHECK(f.run("SELECT 'a' LIKE '" + std::string(50'001, '%') + "'").rfind("error: ", 0) == 0);
    std::string compound = "SELECT 1";
    for (int i = 0; i < 500; ++i)
        compound += " UNION ALL SELECT 1";
    CHECK(f.run(compound) == "error: invalid_argument");
}

TEST_CASE("rows are cut and said") {
    ReaderFixture f;
    f.add_view();
    ListSink sink;
    auto cut = f.reader->run("SELECT status FROM access_1h", {}, {.rows_max = 2}, sink);
    REQUIRE(cut);
    CHECK(cut.value());
    CHECK(sink.rows.size() == 2);
    ListSink whole;
    auto exact = f.reader->run("SELECT status FROM access_1h", {}, {.rows_max = 3}, whole);
    REQUIRE(exact);
    CHECK_FALSE(exact.value());
    ListSink stops;
    stops.rows_max = 1;
    auto stopped = f.reader->run("SELECT status FROM access_1h", {}, {}, stops);
    REQUIRE(stopped);
    CHECK_FALSE(stopped.value());
    CHECK(stops.rows.size() == 1);
}

TEST_CASE("the deadline ends a query that would not") {
    ReaderFixture f;
    const char* endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
    f.step_us = 10;
    ListSink sink;
    auto late = f.reader->run(endless, {}, {.deadline_us = 500}, sink);
    REQUIRE_FALSE(late);
    CHECK(late.error().code == Errc::deadline);
    CHECK(f.run("SELECT 1") == "1");
}

TEST_CASE("steps end a query that takes many") {
    ReaderFixture f;
    const char* counting =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) SELECT max(i) FROM n";
    ListSink sink;
    CHECK(f.reader->run(counting, {}, {.steps_max = 100}, sink));
    CHECK(sink.rows == std::vector<std::string>{"1000"});
    const auto many = f.reader->run(counting, {}, {.steps_max = 2}, sink);
    REQUIRE_FALSE(many);
    CHECK(many.error().code == Errc::deadline);
    CHECK(f.run(counting) == "1000");
}

TEST_CASE("a statement that stays compiled sees what its names mean now, and only what is there") {
    ReaderFixture f;
    const auto paths = [&](std::int64_t status) {
        ListSink sink;
        const auto ran = f.reader->run("SELECT path FROM access_1h WHERE status = ? ORDER BY 1", {Value::of(status)},
                                       {.will_come_again = true}, sink);
        std::string text = ran ? "" : errc_name(ran.error().code);
        for (const std::string& row : sink.rows)
            text += row;
        return text;
    };
    f.add_view();
    CHECK(paths(200) == "'a''c'");
    CHECK(paths(404) == "'b'");
    REQUIRE(f.writer->exec("INSERT INTO v0_17 VALUES (x'04', 0, 404, 'd')"));
    CHECK(paths(404) == "'b''d'");
    f.reader->clear_names();
    CHECK(paths(404) == "not_found");  // nobody added the view for this query
    REQUIRE(f.reader->add_view("access_1h", "SELECT 404 AS status, 'other' AS path"));
    CHECK(paths(404) == "'other'");
    f.reader->clear_names();
    f.add_view();
    CHECK(paths(200) == "'a''c'");
}

TEST_CASE("a statement that stays compiled has the columns that its view has now") {
    ReaderFixture f;
    const auto first_name = [&](const char* view) {
        f.reader->clear_names();
        REQUIRE(f.reader->add_view("v", view));
        ListSink sink;
        REQUIRE(f.reader->run("SELECT * FROM v", {}, {.will_come_again = true}, sink));
        return sink.header.at(0).name;
    };
    CHECK(first_name("SELECT 100 AS price, 60 AS cost") == "price");
    CHECK(first_name("SELECT 60 AS cost") == "cost");
}

TEST_CASE("one snapshot for everything until it ends") {
    ReaderFixture f;
    REQUIRE(f.reader->begin_snapshot());
    f.add_view();
    REQUIRE(f.writer->exec("INSERT INTO v0_17 VALUES (x'04', 1, 1, 'd'); UPDATE _applied SET idx = 43"));
    std::int64_t idx = 0;
    const auto read = [&] {
        REQUIRE(f.reader->query_internal("SELECT idx FROM _applied",
                                         [&](const std::vector<Value>& row) { idx = row[0].integer; }));
        return idx;
    };
    CHECK(read() == 42);
    CHECK(f.run("SELECT count(*) FROM access_1h") == "3");
    f.reader->end_snapshot();
    CHECK(read() == 43);
    CHECK(f.run("SELECT count(*) FROM access_1h") == "4");
    // A table made later is internal too.
    REQUIRE(f.writer->exec("CREATE TABLE v0_18(c0)"));
    REQUIRE(f.reader->begin_snapshot());
    CHECK(f.run("SELECT count(*) FROM v0_18") == "error: not_found");
    f.reader->clear_names();
    CHECK(f.run("SELECT count(*) FROM access_1h") == "error: not_found");
    f.reader->end_snapshot();
    CHECK(f.reader->query_internal("SELECT absent", [](const std::vector<Value>&) {}).error().code ==
          Errc::invalid_argument);
}

TEST_CASE("a view that the query before used is still what its text says") {
    ReaderFixture f;
    f.add_view();
    CHECK(f.run("SELECT path FROM access_1h WHERE status = 404") == "'b'");
    f.reader->clear_names();
    // The same again, then other text under the name, and the name in other letters.
    f.add_view();
    CHECK(f.run("SELECT path FROM access_1h WHERE status = 404") == "'b'");
    CHECK(f.reader->add_view("access_1h", "SELECT 1 AS one").error().code == Errc::already_exists);
    f.reader->clear_names();
    REQUIRE(f.reader->add_view("access_1h", "SELECT c2 AS status FROM main.v0_17"));
    CHECK(f.run("SELECT status FROM access_1h LIMIT 1") == "'a'");
    f.reader->clear_names();
    REQUIRE(f.reader->add_view("ACCESS_1h", "SELECT c2 AS status FROM main.v0_17"));
    CHECK(f.error("SELECT absent.status FROM access_1h").detail == "no such column: absent.status");
    f.reader->clear_names();
    // A WITH of that name is the statement's own, and no row of the view is counted.
    CHECK(f.run("WITH access_1h AS (SELECT 5 AS n) SELECT n, count(*) FROM access_1h") == "5,1");
    f.add_view();
    f.reader->clear_names();
    CHECK(f.run("SELECT count(*) FROM access_1h") == "error: not_found");
    // The table below it has gone and come again with other rows.
    f.add_view();
    f.reader->clear_names();
    REQUIRE(f.writer->exec("DROP TABLE v0_17; CREATE TABLE v0_17(c0, c1, c2); INSERT INTO v0_17 VALUES (1, 2, 'new')"));
    REQUIRE(f.reader->begin_snapshot());
    f.add_view();
    CHECK(f.run("SELECT path FROM access_1h") == "'new'");
    f.reader->end_snapshot();
}

TEST_CASE("a name that was withdrawn is free, and rows of our own come one by one beside the user's") {
    ReaderFixture f;
    f.add_view();
    CHECK(f.run("SELECT count(*) FROM access_1h") == "3");
    f.reader->withdraw("ACCESS_1h");
    f.reader->withdraw("nobody");
    CHECK(f.run("SELECT count(*) FROM access_1h") == "error: not_found");
    REQUIRE(f.reader->add_view("access_1h", "SELECT c2 AS path FROM main.v0_17"));
    const std::string text = "SELECT c2 FROM main.v0_17 WHERE c2 > ?1 ORDER BY c2";
    auto first = f.reader->open_rows(text, {Value::of(std::string_view(std::string("a")))});
    auto second = f.reader->open_rows(text, {Value::of(std::string_view("b"))});
    REQUIRE(first);
    REQUIRE(second);
    REQUIRE(first.value()->next().value());
    REQUIRE(second.value()->next().value());
    CHECK(f.run("SELECT path FROM access_1h WHERE path > 'b'") == "'c'");
    CHECK(first.value()->column(0).text == "b");
    CHECK(second.value()->column(0).text == "c");
    CHECK_FALSE(second.value()->next().value());
    CHECK(first.value()->next().value());
    CHECK(f.reader->open_rows("SELECT absent FROM main.v0_17", {}).error().code == Errc::invalid_argument);
}

TEST_CASE("a statement of our own may run inside itself") {
    ReaderFixture f;
    const std::string sql = "SELECT c1 FROM main.v0_17 WHERE c1 > ?1 ORDER BY c1";
    std::string seen;
    REQUIRE(f.reader->query_internal(
        sql,
        [&](const std::vector<Value>& outer) {
            seen += show(outer[0]) + ":";
            REQUIRE(f.reader->query_internal(
                sql, [&](const std::vector<Value>& inner) { seen += show(inner[0]) + " "; }, {outer[0]}));
        },
        {Value::of(std::int64_t{100})}));
    CHECK(seen == "200:404 200:404 404:");
    // Without its parameter it is not the one before.
    seen.clear();
    REQUIRE(f.reader->query_internal(sql, [&](const std::vector<Value>& row) { seen += show(row[0]); }));
    CHECK(seen.empty());
}

TEST_CASE("sum, avg and total round once, and are SQLite's in all else") {
    ReaderFixture f;
    const auto of = [&f](const std::string& numbers, const std::string& aggregate) {
        return f.run("WITH t(x) AS (VALUES " + numbers + ") SELECT " + aggregate + " FROM t");
    };
    const std::string tenths = "(.1),(.1),(.1),(.1),(.1),(.1),(.1),(.1),(.1),(.1)";
    CHECK(of(tenths, "sum(x) = 1, avg(x) = 0.1, total(x) = 1") == "1,1,1");
    CHECK(of("(1e16),(1),(-1e16)", "sum(x)") == "1.000000");
    CHECK(of("(1),(2),(NULL)", "sum(x), typeof(sum(x)), avg(x), total(x), typeof(total(x))") ==
          "3,'integer',1.500000,3.000000,'real'");
    CHECK(of("(NULL)", "sum(x), avg(x), total(x)") == "null,null,0.000000");
    CHECK(of("('7'),('2.5x'),('no'),(x'31')", "sum(x), avg(x)") == "8,4.000000");
    CHECK(of("(1),(1),(0.5)", "sum(DISTINCT x), sum(x) FILTER (WHERE x < 1)") == "1.500000,0.500000");
    CHECK(of("(9223372036854775807),(1)", "sum(x)") == "error: invalid_argument");
    CHECK(of("(9223372036854775807),(1),(-1)", "sum(x)") == "9223372036854775807");
    CHECK(of("(9e999),(-9e999)", "sum(x)") == "null");
    // Over windows numbers are taken out again.
    CHECK(of("(1e300),(0.1),(0.2),(0.3)", "sum(x) OVER (ORDER BY x DESC ROWS 1 PRECEDING) < 1") == "0 0 1 1");
    CHECK(of("(1),(2),(3)", "sum(x) OVER (ORDER BY x ROWS 1 PRECEDING)") == "1 3 5");
    CHECK(f.run("SELECT c1, sum(c0 / 1e5), avg(c1) FROM main.v0_17 GROUP BY c1") == "error: not_found");
    CHECK(of("(1)", "weir_sum('x')") == "error: invalid_argument");
    CHECK(of("(1)", "weir_sum(x'00')") == "error: invalid_argument");
}

TEST_CASE("now is what it was set to") {
    ReaderFixture f;
    f.reader->set_clock({3'600'000, 0});
    CHECK(f.run("SELECT now(), ago('1h'), rfc3339(now())") == "3600000,0,'1970-01-01T01:00:00.000Z'");
}

TEST_CASE("a file that is absent or no database") {
    const test::TempDir dir;
    const auto clock = [] { return std::int64_t{0}; };
    CHECK(Reader::open(dir.file("none.db"), clock).error().code == Errc::not_found);
    std::ofstream(dir.file("text.db")) << std::string(4096, 'x');
    CHECK(Reader::open(dir.file("text.db"), clock).error().code == Errc::corrupt);
}

}  // namespace
}  // namespace weir::store
