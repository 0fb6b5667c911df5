#include "store/table_source.h"

#include "unit/store/list_source.h"
#include "unit/store/reader_fixture.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::store {
namespace {

Value i(std::int64_t v) {
    return Value::of(v);
}
Value t(std::string_view v) {
    return Value::of(v);
}

std::shared_ptr<ListSource> sample() {
    return std::make_shared<ListSource>(
        std::vector<SourceColumn>{{"status", "INTEGER", false},
                                  {"path", "TEXT", false},
                                  {"ts", "TIMESTAMP", false},
                                  {"price", "REAL", false},
                                  {"_offset", "INTEGER", true}},
        std::vector<std::vector<Value>>{{i(200), t("/a"), i(1000), Value::of(0.5), i(0)},
                                        {i(404), t("/b"), i(2000), Value::null(), i(1)},
                                        {i(200), t("/A"), i(3000), Value::of(2.5), i(2)}});
}

TEST_CASE("a source is a table with hidden columns and declared types") {
    ReaderFixture f;
    auto source = sample();
    REQUIRE(f.reader->add_source("web.log", source));
    CHECK(f.run("SELECT * FROM \"web.log\" WHERE status = 404") == "404,'/b',2000,null");
    CHECK(f.run("SELECT _offset, path FROM \"web.log\"") == "0,'/a' 1,'/b' 2,'/A'");
    CHECK(f.run("SELECT count(*) FROM \"web.log\"") == "3");
    CHECK(f.run("SELECT path, count(*) FROM \"web.log\" GROUP BY status ORDER BY 2") == "'/b',1 '/a',2");
    CHECK(f.run("SELECT max(path), min(path) FROM \"web.log\"") == "'/b','/A'");
    ListSink sink;
    REQUIRE(f.reader->run("SELECT ts, _offset FROM \"web.log\"", {}, {}, sink));
    CHECK(sink.header[0].declared_type == "TIMESTAMP");
    CHECK(sink.header[1].declared_type == "INTEGER");
    CHECK(f.reader->add_source("WEB.LOG", source).error().code == Errc::already_exists);
    REQUIRE(f.reader->add_view("v", "SELECT path, ts FROM temp.\"web.log\""));
    CHECK(f.run("SELECT ts FROM v WHERE path = '/b'") == "2000");
}

TEST_CASE("a source beside a view, in one statement") {
    ReaderFixture f;
    f.add_view();
    REQUIRE(f.reader->add_source("s", sample()));
    CHECK(f.run("SELECT count(*) FROM s JOIN access_1h USING (status)") == "5");
    CHECK(f.run("SELECT count(*) FROM s LEFT JOIN access_1h a ON a.status = s.status AND a.path = 'b'") == "3");
}

TEST_CASE("only the columns that are asked for") {
    ReaderFixture f;
    auto source = sample();
    REQUIRE(f.reader->add_source("s", source));
    CHECK(f.run("SELECT path FROM s WHERE ts > 0") == "'/a' '/b' '/A'");
    CHECK(source->used == std::vector<bool>{false, true, true, false, false});
}

TEST_CASE("comparisons are handed down in the column's type, and never too narrow") {
    ReaderFixture f;
    auto source = sample();
    REQUIRE(f.reader->add_source("s", source));
    const auto asked = [&](const std::string& where) {
        source->asked = "not asked";
        (void)f.run("SELECT * FROM s WHERE " + where);
        return source->asked;
    };
    CHECK(asked("status = 200") == "0 eq 200");
    CHECK(asked("ts >= 1000 AND ts < 3000") == "2 ge 1000; 2 lt 3000");
    CHECK(asked("ts BETWEEN 5 AND 6") == "2 ge 5; 2 le 6");
    CHECK(asked("status > 10.5") == "0 ge 10");
    CHECK(asked("status < 10.5") == "0 le 11");
    CHECK(asked("status = 10.0") == "0 eq 10");
    CHECK(asked("status = 10.5") == "");
    CHECK(asked("status > 1e300") == "");
    CHECK(asked("status = 'x'") == "");
    CHECK(asked("path = '/a'") == "1 eq '/a'");
    CHECK(asked("path = '/a' COLLATE NOCASE") == "");
    CHECK(asked("path = 5") == "");
    CHECK(asked("price > 1") == "3 gt 1.000000");
    CHECK(asked("price > 9223372036854775807") == "");
    CHECK(asked("status = NULL") == "not asked");
    CHECK(asked("status IS NULL") == "");
    CHECK(asked("ts > weir_time('1970-01-01T00:00:02Z')") == "2 gt 2000");
    f.reader->set_clock({2500, 0});
    CHECK(asked("ts > ago('1s')") == "2 gt 1500");
    CHECK(asked("status IN (200, 404)") == "0 eq 404");
    // SQLite checks again what the source ignored.
    CHECK(f.run("SELECT path FROM s WHERE status > 200.5") == "'/b'");
    CHECK(f.run("SELECT path FROM s WHERE path = '/a' COLLATE NOCASE") == "'/a' '/A'");
    CHECK(f.run("SELECT path FROM s WHERE status = '404'") == "'/b'");
}

TEST_CASE("a key is handed down when all of it is bound, a list of values at once") {
    ReaderFixture f;
    f.add_view();
    auto source = sample();
    REQUIRE(f.reader->add_source("s", source));
    const auto asked = [&](const std::string& where) {
        source->asked = "not asked";
        source->scans = 0;
        (void)f.run("SELECT * FROM s WHERE " + where);
        return source->asked + (source->scans > 1 ? " and " + std::to_string(source->scans - 1) + " more" : "");
    };
    source->key_columns = {1};
    CHECK(asked("path = '/a'") == "1 eq '/a'");
    CHECK(asked("path IN ('/b', NULL, '/a')") == "1 in '/a' '/b'");
    CHECK(asked("path = '/b' OR path = '/a'") == "1 in '/a' '/b'");
    CHECK(asked("path IN (SELECT path FROM access_1h)") == "1 in 'a' 'b' 'c'");
    CHECK(asked("path IN ('/a', '/b') AND path = '/b'") == "1 eq '/b'");
    CHECK(asked("path IN ('/a', 5)") == "1 in '/a' '5'");  // made text by SQLite, as the column is
    CHECK(asked("path IN ('/a', x'2f62')") == "");
    CHECK(asked("path IN (NULL)") == "not asked");
    CHECK(asked("path IN ('/a')") == "1 eq '/a'");
    CHECK(asked("path COLLATE NOCASE IN ('/a', '/b')") == "");
    CHECK(asked("path > '/a'") == "");
    CHECK(asked("path <> '/a'") == "");
    CHECK(asked("NOT path = '/a'") == "");
    CHECK(asked("path IS NULL") == "");
    CHECK(asked("path = NULL") == "not asked");
    source->key_columns = {1, 0};
    CHECK(asked("path = '/a'") == "");
    CHECK(asked("path = '/a' AND status > 5") == "");
    CHECK(asked("path = '/a' AND status = 200") == "1 eq '/a'; 0 eq 200");
    CHECK(asked("status IN (200, 404, 1.5) AND path = '/a'") == "1 eq '/a'");  // 1.5 is no whole number
    CHECK(asked("status IN (200, 404) AND path IN ('/a', '/b')") == "1 in '/a' '/b'; 0 in 200 404");
    CHECK(f.run("SELECT _offset FROM s WHERE status IN (200, 404) AND path IN ('/A', '/b') ORDER BY 1") == "1 2");
    // In a join each value is looked up by itself.
    source->key_columns = {0};
    source->scans = 0;
    CHECK(f.run("SELECT a.path, s.path FROM access_1h a CROSS JOIN s ON s.status = a.status") ==
          "'a','/a' 'a','/A' 'b','/b' 'c','/a' 'c','/A'");
    CHECK(source->asked == "0 eq 200");
    CHECK(source->scans == 3);
}

TEST_CASE("rows that two scans of an OR find are one row, and others are not") {
    ReaderFixture f;
    auto source = sample();
    source->key_columns = {1};
    REQUIRE(f.reader->add_source("s", source));
    CHECK(f.run("SELECT path FROM s WHERE path = '/a' OR (path = '/b' AND status = 404) ORDER BY 1") == "'/a' '/b'");
    CHECK(f.run("SELECT path FROM s WHERE path = '/a' OR (path = '/a' AND status = 200) ORDER BY 1") == "'/a'");
    source->key_columns.clear();
    CHECK(f.run("SELECT path FROM s WHERE status = 404 OR (_offset = 0 AND ts > 5) ORDER BY 1") == "'/a' '/b'");
}

TEST_CASE("a source's error comes out as it is") {
    ReaderFixture f;
    auto source = sample();
    source->fail_at_row = Error{Errc::corrupt, "segment 3 is torn"};
    REQUIRE(f.reader->add_source("s", source));
    const Error error = f.error("SELECT * FROM s");
    CHECK(error.code == Errc::corrupt);
    CHECK(error.detail == "segment 3 is torn");
    source->fail_at_row.reset();
    CHECK(f.run("SELECT count(*) FROM s") == "3");
}

TEST_CASE("more than 64 columns") {
    std::vector<SourceColumn> columns;
    std::vector<Value> row;
    for (int c = 0; c < 200; ++c) {
        columns.push_back({"c" + std::to_string(c), "INTEGER", false});
        row.push_back(i(c));
    }
    ReaderFixture f;
    auto source = std::make_shared<ListSource>(columns, std::vector<std::vector<Value>>{row});
    REQUIRE(f.reader->add_source("wide", source));
    CHECK(f.run("SELECT c0, c150 FROM wide") == "0,150");
    CHECK(source->used[0]);
    CHECK_FALSE(source->used[1]);
    CHECK(source->used[63]);
    CHECK(source->used[199]);
    ListSink sink;
    REQUIRE(f.reader->run("SELECT * FROM wide a JOIN wide b", {}, {}, sink));
    CHECK(sink.header.size() == 400);
}

TEST_CASE("a join reads a source twice, not once for each row of the other table") {
    ReaderFixture f;
    std::vector<std::vector<Value>> many;
    for (std::int64_t n = 0; n < 500; ++n)
        many.push_back({i(n % 7), i(n)});
    const std::vector<SourceColumn> columns = {{"k", "INTEGER", false}, {"n", "INTEGER", false}};
    const auto outer = std::make_shared<ListSource>(columns, many), inner = std::make_shared<ListSource>(columns, many);
    outer->prunes = inner->prunes = false;
    REQUIRE(f.reader->add_source("a", outer));
    REQUIRE(f.reader->add_source("b", inner));
    CHECK(f.run("SELECT count(*), sum(a.n - b.n) FROM a JOIN b USING (k)") == "35716,0");
    CHECK(outer->scans + inner->scans == 3);
    CHECK(f.run("SELECT count(*) FROM a WHERE n > (SELECT avg(n) FROM b WHERE b.k = a.k)") == "248");
    CHECK(outer->scans + inner->scans == 6);  // each statement keeps rows for itself
    // Other bounds for each row: what is kept is read once more, without them, and then serves all.
    inner->prunes = true;
    CHECK(f.run("SELECT count(*) FROM a CROSS JOIN b ON b.k = a.k AND b.n > a.n") == "17608");
    CHECK(inner->scans < 10);
    // A value that only a function tells is asked for once.
    inner->scans = 0;
    CHECK(f.run("SELECT count(*) FROM b WHERE k = abs(-3)") == "71");
    CHECK(inner->scans == 1);
}

TEST_CASE("a join on the key finds some rows by it, and reads all when they are many") {
    ReaderFixture f;
    std::vector<std::vector<Value>> many;
    for (std::int64_t n = 0; n < 500; ++n)
        many.push_back({i(n), i(n * 2)});
    const std::vector<SourceColumn> columns = {{"k", "INTEGER", false}, {"n", "INTEGER", false}};
    const auto outer = std::make_shared<ListSource>(columns, many), inner = std::make_shared<ListSource>(columns, many);
    inner->key_columns = {0};
    REQUIRE(f.reader->add_source("a", outer));
    REQUIRE(f.reader->add_source("b", inner));
    CHECK(f.run("SELECT count(*), sum(b.n) FROM a CROSS JOIN b ON b.k = a.k WHERE a.k < 20") == "20,380");
    CHECK(inner->scans == 20);
    inner->scans = 0;
    CHECK(f.run("SELECT count(*), sum(b.n) FROM a CROSS JOIN b ON b.k = a.k") == "500,249500");
    CHECK(inner->scans == 64 + 1);
    CHECK(f.run("SELECT count(*) FROM a WHERE NOT EXISTS (SELECT 1 FROM b WHERE b.k = a.n)") == "250");
}

TEST_CASE("a join looks rows up in a sorted table until it has read as many as there are") {
    ReaderFixture f;
    std::vector<std::vector<Value>> many;
    for (std::int64_t n = 0; n < 500; ++n)
        many.push_back({i(n / 50), i(n)});
    const std::vector<SourceColumn> columns = {{"k", "INTEGER", false}, {"n", "INTEGER", false}};
    const auto outer = std::make_shared<ListSource>(columns, many), inner = std::make_shared<ListSource>(columns, many);
    inner->sorted = 0;
    REQUIRE(f.reader->add_source("a", outer));
    REQUIRE(f.reader->add_source("b", inner));
    CHECK(f.run("SELECT count(*) FROM a CROSS JOIN b ON b.k = a.k AND b.n = a.n WHERE a.n < 5") == "5");
    CHECK(inner->scans == 5);
    inner->scans = 0;
    CHECK(f.run("SELECT count(*) FROM a CROSS JOIN b ON b.k = a.k AND b.n = a.n") == "500");
    CHECK(inner->scans <= 500 / 50 + 2);
}

TEST_CASE("values that SQLite calls equal meet in a join of sources, whatever their types") {
    ReaderFixture f;
    const std::vector<std::string> literals = {"1",
                                               "7",
                                               "-7",
                                               "0",
                                               "9007199254740993",
                                               "1000000000000000000",
                                               "9223372036854775807",
                                               "1.0",
                                               "7.5",
                                               "-0.0",
                                               "1e18",
                                               "9007199254740992.0",
                                               "'1'",
                                               "'07'",
                                               "' 7 '",
                                               "'7.0'",
                                               "'1e0'",
                                               "'a'",
                                               "'A'",
                                               "'-'",
                                               "'.5'",
                                               "'0.5'",
                                               "0.5",
                                               "'1.2.3'",
                                               "'1e'",
                                               "''",
                                               "'9223372036854775807'",
                                               "'9223372036854775808'",
                                               "x'31'",
                                               "NULL",
                                               "'+7'",
                                               "'0x1'",
                                               "'00000000000000000000000007'"};
    std::string all;
    for (const std::string& literal : literals)
        all += (all.empty() ? "(" : ", (") + literal + ")";
    const std::vector<std::string> types = {"INTEGER", "REAL", "TEXT", "BLOB"};
    for (std::size_t k = 0; k < types.size(); ++k) {
        const std::string table = "_j" + std::to_string(k);
        REQUIRE(
            f.writer->exec("CREATE TABLE " + table + "(v " + types[k] + "); INSERT INTO " + table + " VALUES " + all));
    }
    std::vector<std::vector<std::string>> texts(types.size());
    for (std::size_t k = 0; k < types.size(); ++k) {
        const std::string table = "_j" + std::to_string(k);
        // The source has what the column made of them.
        std::vector<std::vector<Value>> rows;
        texts[k].reserve(literals.size());
        const auto keep = [&](const std::vector<Value>& row) {
            Value value = row[0];
            if (value.type == ValueType::text || value.type == ValueType::blob)
                value.text = texts[k].emplace_back(value.text);
            rows.push_back({value});
        };
        REQUIRE(f.reader->query_internal("SELECT v FROM main." + table, keep));
        const auto source = std::make_shared<ListSource>(std::vector<SourceColumn>{{"v", types[k], false}}, rows);
        source->prunes = false;
        REQUIRE(f.reader->add_source("s" + std::to_string(k), source));
        REQUIRE(f.reader->add_view("t" + std::to_string(k), "SELECT v FROM main." + table));
    }
    for (std::size_t a = 0; a < types.size(); ++a) {
        for (std::size_t b = 0; b < types.size(); ++b) {
            const auto pairs = [&](const std::string& prefix) {
                return f.run("SELECT quote(a.v), quote(b.v) FROM " + prefix + std::to_string(a) + " a CROSS JOIN " +
                             prefix + std::to_string(b) + " b ON a.v = b.v ORDER BY 1, 2");
            };
            INFO(types[a] + " = " + types[b]);
            CHECK(pairs("s") == pairs("t"));
        }
    }
}

}  // namespace
}  // namespace weir::store
