#include "store/expression.h"

#include "store/detail/sqlite.h"
#include "store/functions.h"
#include "unit/store/batch_builder.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::store {
namespace {

using record::ColumnType;

const record::Schema& sample_schema() {
    static const record::Schema schema = make_schema({{"status", ColumnType::integer},
                                                      {"price", ColumnType::real},
                                                      {"path", ColumnType::text},
                                                      {"ok", ColumnType::boolean},
                                                      {"ts", ColumnType::timestamp},
                                                      {"doc", ColumnType::json},
                                                      {"raw", ColumnType::blob},
                                                      {"odd name", ColumnType::integer}});
    return schema;
}

record::ColumnBatch sample_batch() {
    record::ColumnBatch batch;
    add_row(sample_schema(), batch,
            {Value::of(std::int64_t{200}), Value::of(1.5), Value::of(std::string_view("/a")),
             Value::of(std::int64_t{1}), Value::of(std::int64_t{61'000}), Value::of(std::string_view(R"({"k":[1,2]})")),
             Value::of_blob(std::string_view("\x01\x02")), Value::of(std::int64_t{7})});
    add_row(sample_schema(), batch,
            {Value::of(std::int64_t{404}), Value::null(), Value::of(std::string_view("/B")), Value::of(std::int64_t{0}),
             Value::of(std::int64_t{-1}), Value::of(std::string_view("{broken")), Value::null(), Value::null()});
    add_row(sample_schema(), batch, {});
    return batch;
}

// The values of one expression over the sample, joined by a blank; or its error.
std::string eval(const std::string& sql, std::vector<std::uint32_t> rows = {}, Use use = Use::again) {
    auto expression = Expression::compile(sample_schema(), {sql}, use);
    if (!expression) return std::string(errc_name(expression.error().code));
    const record::ColumnBatch batch = sample_batch();
    Evaluated out;
    REQUIRE(expression.value()->evaluate(batch, rows, out));
    std::string joined;
    for (const Value& value : out.values)
        joined += (joined.empty() ? "" : " ") + show(value);
    return joined;
}

// The rows of the sample that fail, each with its reason.
std::string failures_in(const std::string& sql) {
    const auto expression = Expression::compile(sample_schema(), {sql}, Use::again, {}, semantics_newest).value();
    Evaluated out;
    REQUIRE(expression->evaluate(sample_batch(), {}, out));
    std::string joined;
    for (const Evaluated::Failure& failure : out.failures)
        append_all(joined, joined.empty() ? "" : ", ", failure.row, ' ', record::omission_name(failure.why));
    return joined;
}

TEST_CASE("expression: it names the rows that fail, unless a condition is decided without the failure") {
    const auto f = [](const std::string& sql, const std::string& want) {
        INFO(sql);
        CHECK(failures_in(sql) == want);
    };
    f("weir_number(status)", "");
    f("weir_number(path)", "0 not_a_number, 1 not_a_number");
    f("weir_number_quietly(path)", "");
    f("status + weir_number('many')", "0 not_a_number, 1 not_a_number, 2 not_a_number");
    f("json_extract(doc, '$.k')", "1 failed");
    f("(weir_number(path) > 1 AND status = 404) IS TRUE", "1 not_a_number");
    f("(weir_number(path) > 1 OR status = 404) IS TRUE", "0 not_a_number");
    f("(status = 200 AND json_extract(doc, '$.k[0]') = 1) IS TRUE", "");
}

// The same by a query over a table of the same rows, as its user sees them.
std::string queried(const std::string& sql) {
    static const detail::Connection db = [] {
        auto opened = detail::open_connection(":memory:", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "").value();
        REQUIRE(register_functions(opened.get(), nullptr));
        REQUIRE(detail::execute(opened.get(),
                                "CREATE TABLE batch(status INTEGER, price REAL, path TEXT, ok INTEGER, ts INTEGER, doc "
                                "TEXT, raw BLOB, \"odd name\" INTEGER);"
                                "INSERT INTO batch VALUES (200, 1.5, '/a', 1, 61000, '{\"k\":[1,2]}', x'0102', 7), "
                                "(404, NULL, '/B', 0, -1, '{broken', NULL, NULL), "
                                "(NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)"));
        return opened;
    }();
    std::string joined;
    for (int row = 1; row <= 3; ++row) {
        auto statement = detail::prepare_own(
            db.get(), "SELECT (" + sql + "\n) FROM batch WHERE batch.rowid = " + std::to_string(row));
        if (!statement) return statement.error().detail;
        const bool is_there = sqlite3_step(statement.value().get()) == SQLITE_ROW;
        const Value value =
            is_there ? detail::value_of(sqlite3_column_value(statement.value().get(), 0)) : Value::null();
        joined += (joined.empty() ? "" : " ") + show(value);
    }
    return joined;
}

TEST_CASE("columns of every type") {
    CHECK(eval("status") == "200 404 null");
    CHECK(eval("price * 2") == "3.000000 null null");
    CHECK(eval("path") == "'/a' '/B' null");
    CHECK(eval("ok") == "1 0 null");
    CHECK(eval("bucket(ts, '1m')") == "60000 -60000 null");
    CHECK(eval("typeof(raw)") == "'blob' 'null' 'null'");
    CHECK(eval("\"odd name\" + 1") == "8 null null");
    CHECK(eval("doc") == R"('{"k":[1,2]}' '{broken' null)");
    CHECK(eval("42") == "42 42 42");
    CHECK(eval("''") == "'' '' ''");
}

TEST_CASE("SQL as usual") {
    CHECK(eval("CASE WHEN status >= 400 THEN 'error' ELSE lower(path) END") == "'/a' 'error' null");
    CHECK(eval("status IN (200, 201) AND path LIKE '/A'") == "1 0 null");
    CHECK(eval("status = '200'") == "1 0 null");
    CHECK(eval("coalesce(price, -1.0)") == "1.500000 -1.000000 -1.000000");
    CHECK(eval("max(status, 300)") == "300 404 null");
    CHECK(eval("path COLLATE NOCASE = '/b'") == "0 1 null");
    CHECK(eval("weir_time('1970-01-01') <= ts") == "1 0 null");
    // What is no time is unknown, and what does not hang on it holds.
    CHECK(eval("ts > weir_time(path) OR status = 200") == "1 null null");
    CHECK(eval("CASE WHEN ts > weir_time(path) THEN 1 ELSE 2 END") == "2 2 2");
    CHECK(eval("status -- trailing comment") == "200 404 null");
}

TEST_CASE("selected rows, in their order") {
    CHECK(eval("status", {1, 0, 1}) == "404 200 404");
    CHECK(eval("status", {2}) == "null");
}

TEST_CASE("a row that fails is NULL, the others are not") {
    CHECK(eval("json_extract(doc, '$.k[1]')") == "2 null null");
    CHECK(eval("doc ->> '$.k[0]'") == "1 null null");
    CHECK(eval("json_extract(doc, '$.k[1]')", {1, 1, 0, 1}) == "null null 2 null");
    CHECK(eval("abs(CASE WHEN status = 200 THEN -9223372036854775807 - 1 ELSE status END)") == "null 404 null");
    CHECK(eval("length(replace(replace(hex(path||path||path||path||path||path||path), '2', "
               "'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa'), 'a', path)) > 0") == "1 1 null");
    // Only the expression that fails.
    auto both = Expression::compile(sample_schema(), {"path", "json_extract(doc, '$.k[1]')", "status"});
    REQUIRE(both);
    Evaluated out;
    const record::ColumnBatch batch = sample_batch();
    REQUIRE(both.value()->evaluate(batch, {}, out));
    CHECK(out.expressions == 3);
    std::string joined;
    for (const Value& value : out.values)
        joined += show(value) + " ";
    CHECK(joined == "'/a' 2 200 '/B' null 404 null null null ");
    // And the object serves again.
    REQUIRE(both.value()->evaluate(batch, {}, out));
    CHECK(out.values.size() == 9);
    CHECK(show(out.values[0]) == "'/a'");
}

TEST_CASE("results have bounds: a long text is NULL, many are too much at once") {
    const record::Schema schema = make_schema({{"t", ColumnType::text}});
    record::ColumnBatch batch;
    for (const std::string_view text : {"four", "fives", "abc", "x"})
        add_row(schema, batch, {Value::of(text)});
    auto expression = Expression::compile(schema, {"t", "length(t)"}, Use::again, {4, 5});
    REQUIRE(expression);
    Evaluated out;
    const Status all = expression.value()->evaluate(batch, {}, out);
    REQUIRE_FALSE(all);
    CHECK(all.error().code == Errc::overloaded);
    const auto some = [&](std::vector<std::uint32_t> rows) {
        REQUIRE(expression.value()->evaluate(batch, rows, out));
        std::string joined;
        for (const Value& value : out.values)
            joined += show(value) + " ";
        return joined;
    };
    CHECK(some({0, 1}) == "'four' 4 null 5 ");
    CHECK(some({2, 0}) == "'abc' 3 'four' 4 ");  // the last may go beyond
    CHECK(some({3, 3, 3}) == "'x' 1 'x' 1 'x' 1 ");
}

TEST_CASE("what a view's functions make of an event goes by the event's own text") {
    const record::Schema schema = make_schema({{"t", ColumnType::text}, {"u", ColumnType::text}});
    const std::string ten_times = "replace(t, 'a', 'aaaaaaaaaa')";
    const std::string wide = "length(replace(" + ten_times + ", 'a', 'aa'))";
    record::ColumnBatch batch;
    for (const std::size_t size : std::vector<std::size_t>{1'000, 4'000, 100'000}) {
        const std::string text(size, 'a');
        add_row(schema, batch, {Value::of(std::string_view(text)), Value::of(std::string_view("u"))});
    }
    const auto values = [&](Use use) {
        auto expression = Expression::compile(schema, {wide, "length(" + ten_times + ")", "u"}, use);
        REQUIRE(expression);
        Evaluated out;
        REQUIRE(expression.value()->evaluate(batch, {}, out));
        std::string joined;
        for (const Value& value : out.values)
            joined += show(value) + " ";
        return joined;
    };
    CHECK(values(Use::again) == "20000 10000 'u' null 40000 'u' null 1000000 'u' ");
    CHECK(values(Use::once) == "20000 10000 'u' 80000 40000 'u' 2000000 1000000 'u' ");
}

TEST_CASE("constants that make an expression fail for every event are found beforehand") {
    const auto fault = [](const std::string& sql, Use use = Use::again) {
        const Status sound = check_constants(sample_schema(), sql, use);
        return sound ? std::string() : std::to_string(sound.error().position) + " " + sound.error().detail;
    };
    const std::string longest(100, 'a');
    const std::string too_long =
        "a pattern of LIKE and GLOB has at most 100 bytes: instr(x, 'text') > 0 finds a longer text";
    for (const Use use : {Use::again, Use::once}) {
        CHECK(fault("path LIKE '" + longest + "'", use).empty());
        CHECK(fault("path NOT LIKE '" + longest + "b'", use) == "9 " + too_long);
        CHECK(fault("path GLOB '" + longest + "*'", use) == "5 " + too_long);
    }
    CHECK(fault("path LIKE 'a' ESCAPE 'xx'") == "14 ESCAPE expression must be a single character");
    CHECK(fault("json_extract(doc, 'k') = 1") == "0 JSON path error near 'k': a path begins with $, as in '$.a'");
    CHECK(fault("json_extract(path, 'k') = 1") == "0 JSON path error near 'k': a path begins with $, as in '$.a'");
    // What hangs on the event is no fault.
    for (const char* sound :
         {"path LIKE path", "path LIKE 'a' ESCAPE path", "path LIKE 'a' ESCAPE '!'", "json_extract(doc, path)",
          "json_extract(path, doc)", "json_extract(doc, '$.k[1]')", "doc ->> 'k'", "json_extract(path, '$.' || path)",
          "unixepoch(path) > 0", "abs(status)", "json(path)", "status = 1 OR json_array_length(doc) > 1"}) {
        INFO(sound);
        CHECK(fault(sound).empty());
        CHECK(fault(sound, Use::once).empty());
    }
    CHECK(check_constants(sample_schema(), "nothing").error().code == Errc::invalid_argument);
    CHECK(fault("status = oid") == "9 no such column: oid");
    CHECK(fault("\"RowId\" = 0", Use::once) == "0 no such column: RowId");
    CHECK(fault("path = 'oid'").empty());
    CHECK(check_constants(make_schema({{"oid", ColumnType::text}}), "oid = 'a'"));
}

TEST_CASE("many texts survive the growth of the buffer") {
    record::ColumnBatch batch;
    const record::Schema schema = make_schema({{"t", ColumnType::text}});
    for (int i = 0; i < 5000; ++i) {
        const std::string text = "value " + std::to_string(i);
        add_row(schema, batch, {Value::of(std::string_view(text))});
    }
    auto expression = Expression::compile(schema, {"upper(t)", "t"});
    REQUIRE(expression);
    Evaluated out;
    REQUIRE(expression.value()->evaluate(batch, {}, out));
    REQUIRE(out.values.size() == 10'000);
    CHECK(show(out.values[2 * 4321]) == "'VALUE 4321'");
    CHECK(show(out.values[2 * 4321 + 1]) == "'value 4321'");
}

TEST_CASE("rule: a derived row is the log's alone: no clock, chance, locale or libm in an expression", "[rule]") {
    const auto why = [](const std::string& sql, Use use) {
        auto expression = Expression::compile(sample_schema(), {sql}, use);
        if (expression) return std::string("allowed");
        CHECK(expression.error().code == Errc::forbidden);
        return expression.error().detail;
    };
    for (const auto& [sql, reason] : std::vector<std::pair<const char*, const char*>>{
             {"date('now')", "'now' depends on the machine's clock"},
             {"date(' NOW')", "'now' depends on the machine's clock"},
             {"strftime('%H', ('Now'))", "'now' depends on the machine's clock"},
             {"datetime('2024-01-01', 'localtime')", "'localtime' depends on the machine's time zone"},
             {"time(ts, 'UTC')", "'utc' depends on the machine's time zone"},
             {"unixepoch()", "unixepoch() without a time depends on the machine's clock"},
             {"strftime('%Y')", "strftime() without a time depends on the machine's clock"},
             {"CURRENT_TIMESTAMP", "current_timestamp is not allowed here: it depends on the clock"},
             {"current_date", "it depends on the clock"},
             {"random()", "it is not deterministic"},
             {"randomblob(4)", "it is not deterministic"},
             {"sqlite_version()", "may depend on more than its arguments"},
             {"changes()", "may depend on more than its arguments"},
             {"last_insert_rowid()", "may depend on more than its arguments"},
             {"load_extension('x')", "may depend on more than its arguments"},
             {"(SELECT 1)", "a subquery is not allowed here"},
             {"EXISTS (SELECT 1)", "a subquery is not allowed here"},
             {"status IN (SELECT 1)", "a subquery is not allowed here"},
             {"(SELECT 1) IS NULL OR 1", "a subquery is not allowed here"},
             {"EXISTS (SELECT 1) OR 1", "a subquery is not allowed here"},
             {"random() OR 1", "it is not deterministic"},
             {"CURRENT_TIME OR 1", "it depends on the clock"},
             {"sum(status)", "it is an aggregate"},
             {"count(*)", "it is an aggregate"},
             {"group_concat(path)", "it is an aggregate"},
             {"row_number() OVER ()", "it is a window function"},
             {"printf(path, 1)", "an event could request megabytes"},
             {"printf('%*d', status, 1)", "an event could request megabytes"},
             {"zeroblob(status)", "an event could request megabytes"},
             {"zeroblob(4097)", "of more than 4096 bytes is not allowed"},
             {"printf('%-15000000d', status)", "with a width above 4096 is not allowed"}}) {
        INFO(sql);
        CHECK(why(sql, Use::again).find(reason) != std::string::npos);
        CHECK(why(sql, Use::once).find(reason) != std::string::npos);
    }
    CHECK(eval("now()") == "forbidden");
    CHECK(eval("ago('1m')") == "forbidden");
    // Once is not again: what a version or a machine could change is of no matter to a CHECK.
    for (const auto& [sql, reason] : std::vector<std::pair<const char*, const char*>>{
             {"sin(price)", "mathematics library"},
             {"pow(price, 2)", "mathematics library"},
             {"printf('%d %.2f', 1, price)", "%f of printf() writes a REAL"},
             {"format('%-10g', 1)", "%g of format() writes a REAL"},
             {"strftime('%J', ts)", "%J writes a REAL"}}) {
        INFO(sql);
        CHECK(why(sql, Use::again).find(reason) != std::string::npos);
        CHECK(eval(sql, {}, Use::once) == queried(sql));
    }
}

TEST_CASE("functions whose result hangs on their arguments alone give what a query gives") {
    for (const char* sql : {"date('2024-02-30')",
                            "date(path)",
                            "date('2024-01-31', '+1 month')",
                            "time(0.75)",
                            "datetime(ts, 'unixepoch')",
                            "datetime(ts / 1000, 'unixepoch', '-1 day', 'start of month')",
                            "julianday('2024-01-01T12:00:00Z')",
                            "julianday(rfc3339(ts)) || ''",
                            "unixepoch(rfc3339(ts))",
                            "strftime('%H:%M:%f %%J', rfc3339(ts))",
                            "strftime(path, rfc3339(ts))",
                            "printf('%d', status)",
                            "printf('%05d|%s|%s|%q|%c|%%|%x', price, price, path, 'it''s', path, 255)",
                            "format('%,d', 1234567)",
                            "format('no argument')",
                            "quote(path)",
                            "quote(status)",
                            "quote(price)",
                            "quote(raw)",
                            "quote(price / 3)",
                            "quote(price / 2.1)",
                            "soundex(path)",
                            "zeroblob(4)",
                            "hex(zeroblob(4))",
                            "json_array(status, price, path, json('[1.50]'), price * 2, NULL)",
                            "json_object('a', price, 'b', path, 'c', json_array(price))",
                            "json_object(price, 1)",
                            "json_set('{\"a\":1}', '$.a', price, '$.b', status)",
                            "json_set(doc, '$.k', price)",
                            "json_insert('{\"a\":1.50}', '$.a', price, '$.b', json_array(price))",
                            "json_replace('{\"a\":1}', '$.a', price)",
                            "json_remove('{\"a\":1.50,\"b\":2}', '$.b')",
                            "json_patch('{\"a\":1}', '{\"a\":1e5}')",
                            "json_quote(price)",
                            "json_quote(path)",
                            "json_quote(json_array(1))",
                            "json_type(json_array(price), '$[0]')",
                            "sqrt(price)",
                            "degrees(price) + radians(price) * pi()"}) {
        INFO(sql);
        const std::string wanted = queried(sql);
        CHECK(eval(sql) == wanted);
        CHECK(eval(sql, {}, Use::once) == wanted);
    }
}

TEST_CASE("what an event could break or stall SQLite's JSON by is an error") {
    const record::Schema schema = make_schema({{"doc", ColumnType::json}, {"t", ColumnType::text}});
    const auto value = [&](const char* sql, const std::string& doc, const std::string& text) {
        auto expression = Expression::compile(schema, {sql});
        REQUIRE(expression);
        record::ColumnBatch batch;
        add_row(schema, batch, {Value::of(std::string_view(doc)), Value::of(std::string_view(text))});
        Evaluated out;
        REQUIRE(expression.value()->evaluate(batch, {}, out));
        return out.failure.empty() ? show(out.values[0]) : out.failure;
    };
    std::string deep = "$";  // SQLite's own json_set ends the process
    for (int i = 0; i < 1'000'000; ++i)
        deep += ".a";
    for (const char* sql : {"json_set(doc, t, 1)", "json_insert(doc, '$.x', 1, t || '', 2)", "json_set('{}', t, 1)"}) {
        CHECK(value(sql, "{}", deep) == "a path in JSON has at most 1000 bytes here");
        CHECK(value(sql, "{}", "$.a").find("\"a\":") != std::string::npos);
    }
    std::string wide = "{\"x\":0";  // and its json_patch takes minutes for two of these
    for (int i = 0; i < 20'000; ++i)
        wide += ",\"" + std::to_string(i) + "\":1";
    wide += "}";
    CHECK(value("json_patch(doc, t)", wide, wide) == "a patch that comes from an event has at most 4096 bytes here");
    CHECK(value("json_patch(doc, t)", "{\"a\":1}", "{\"a\":2}") == "'{\"a\":2}'");
    CHECK(value("length(json_patch(doc, '{\"x\":1}'))", wide, "") == std::to_string(wide.size()));
    CHECK(value("length(json_patch('{\"x\":1}', t))", "", wide) == std::to_string(wide.size()));
    CHECK(eval("json_set('{}', '" + deep.substr(0, 1002) + "', 1)") == "forbidden");
}

TEST_CASE("rule: a derived row is the log's alone: a time that asks the machine is none, however it comes", "[rule]") {
    const record::Schema schema = make_schema({{"t", ColumnType::text}});
    for (const auto& [text, sql] : std::vector<std::pair<std::string_view, const char*>>{
             {"now", "date(t)"},
             {" NoW\t", "strftime('%Y', t)"},
             {std::string_view("now\0!", 5), "date(t)"},
             {"now", "date(CAST(t AS BLOB))"},
             {"NO", "date(t || 'w')"},
             {"localtime", "datetime('2024-01-01', t)"},
             {"UTC", "time(1, '+1 day', lower(t))"},
             {"%J", "CASE WHEN 1 THEN strftime(t, '2024-01-01') END"}}) {
        INFO(text);
        record::ColumnBatch batch;
        add_row(schema, batch, {Value::of(text)});
        Evaluated out;
        // Whatever does not hang on it holds.
        auto again = Expression::compile(schema, {sql, std::string("(") + sql + ") = 'x' OR t IS NOT NULL"});
        REQUIRE(again);
        REQUIRE(again.value()->evaluate(batch, {}, out));
        CHECK(show(out.values[0]) == "null");
        CHECK(show(out.values[1]) == "1");
        CHECK(out.failure.empty());
        if (text == "%J") continue;
        auto once = Expression::compile(schema, {sql}, Use::once);
        REQUIRE(once);
        REQUIRE(once.value()->evaluate(batch, {}, out));
        CHECK(show(out.values[0]) == "null");
        CHECK(out.failure.find("depends on the machine") != std::string::npos);
    }
}

// Operands of every place where SQLite makes text of a number; `?` stands for the operand.
constexpr const char* text_makers[] = {
    "? || ''",
    "'' || ?",
    "path || ? || path",
    "CAST(? AS TEXT)",
    "cast ( ? as varchar(10) )",
    "CAST(? AS BLOB)",
    "upper(?)",
    "lower(?)",
    "substr(?, 1, 3)",
    "substring(?, 1)",
    "replace(?, '1', '2')",
    "replace(path, ?, '')",
    "replace(path, '', ?)",
    "length(?)",
    "instr(?, '.')",
    "instr(path, ?)",
    "trim(?)",
    "ltrim(?, '1')",
    "rtrim(path, ?)",
    "hex(?)",
    "unicode(?)",
    "? LIKE '1%'",
    "? NOT LIKE '1%'",
    "path LIKE ?",
    "path LIKE '1%' ESCAPE ?",
    "like(?, path)",
    "? GLOB '1*'",
    "\"glob\"(?, path)",
    "json(?)",
    "json_valid(?)",
    "json_extract(?, '$')",
    "? -> '$'",
    "doc ->> ?",
    "path = +?",
    "path IN ('a', ?)",
    "path BETWEEN 'a' AND +?",
    "CASE path WHEN +? THEN 1 END",
    "(path, 1) = (+?, 1)",
    "CASE WHEN status > 1 THEN upper(?) END",
    "-length(?) + 1",
    "NOT ? LIKE '1'",
    "path BETWEEN ? || 'a' AND 'b'",
    "bucket(ts, ? || 'm')",
};

std::string with_operand(std::string sql, const std::string& operand) {
    sql.replace(sql.find('?'), 1, operand);
    return sql;
}

TEST_CASE("a REAL becomes the text that it is in a query") {
    for (const char* maker : text_makers) {
        for (const char* operand : {"price",
                                    "\"PRICE\"",
                                    "[price]",
                                    "batch.price",
                                    "batch.'price'",
                                    "main.batch.price",
                                    "1.5",
                                    ".5",
                                    "1e3",
                                    "9223372036854775808",
                                    "(price)",
                                    "((price))",
                                    "(price * 2)",
                                    "(status + 1.5)",
                                    "(-price)",
                                    "(+price)",
                                    "round(status)",
                                    "mod(status, 2)",
                                    "abs(price)",
                                    "coalesce(price, 0)",
                                    "ifnull(status, 1.5)",
                                    "max(status, price)",
                                    "iif(ok, price, 0)",
                                    "nullif(price, 0)",
                                    "likely(price)",
                                    "weir_time(price)",
                                    "CASE WHEN ok THEN price ELSE path END",
                                    "CASE WHEN ok THEN 1 ELSE 1.0 END",
                                    "CAST(path AS REAL)",
                                    "CAST(path AS double)",
                                    "CAST(price AS NUMERIC)",
                                    "/* a */ price -- b\n"}) {
            const std::string sql = with_operand(maker, operand);
            INFO(sql);
            CHECK(eval(sql) == queried(sql));
        }
    }
    for (const char* sql : {"1 - price || ''", "path || -price", "'a' || price = 'b'", "'a' || price COLLATE NOCASE",
                            "path || 1.5 IS NOT NULL", "path IN (price)", "1 OR path || price",
                            "path BETWEEN 'a' = price || '' AND 'b'", "path = 1.5", "path IS NOT 1.5", "1.5 < path",
                            "(path, status) < ('1.5', +price)", "(+price, 1) = (path, 1)"}) {
        INFO(sql);
        CHECK(eval(sql) == queried(sql));
    }
    // Once in the text, compared with a text and with a number.
    for (const char* sql :
         {"1e3 BETWEEN path AND 5000", "+price NOT BETWEEN -1 AND path", "1e3 BETWEEN path AND path || 'z'",
          "(1e3, 1) BETWEEN (path, 0) AND (5000, 0)", "CASE +price WHEN path THEN 'path' WHEN 1.5 THEN 'price' END",
          "CASE +price WHEN path THEN 'path' END"}) {
        INFO(sql);
        CHECK(eval(sql) == queried(sql));
    }
    CHECK(eval("price || ''") == "'1.5' null null");
    CHECK(eval("0xe+price || ''") == eval("14 + price || ''"));
}

TEST_CASE("what never is a REAL becomes text as usual") {
    for (const char* maker : text_makers) {
        for (const char* operand : {"path",
                                    "status",
                                    "ok",
                                    "ts",
                                    "doc",
                                    "raw",
                                    "\"odd name\"",
                                    "1",
                                    "0x1f",
                                    "'1.5'",
                                    "x'31'",
                                    "NULL",
                                    "CAST(price AS INTEGER)",
                                    "CAST(round(price * 100) AS INT)",
                                    "(price > 1.5)",
                                    "(price IS NULL)",
                                    "(price BETWEEN 1.5 AND 2.5)",
                                    "(price IN (1.5))",
                                    "(NOT price)",
                                    "(~ price)",
                                    "(price & 1)",
                                    "typeof(price)",
                                    "sign(price)",
                                    "CASE WHEN price > 1.5 THEN lower(path) ELSE 'x' END",
                                    "CASE price WHEN 1.5 THEN path END",
                                    "iif(price > 1.5, path, 'x')",
                                    "nullif(path, 1.5)",
                                    "likelihood(path, 0.5)",
                                    "bucket(price, '1m')",
                                    "rfc3339(price)",
                                    "epoch_ms(1.5)"}) {
            const std::string sql = with_operand(maker, operand);
            INFO(sql);
            CHECK(eval(sql) != "forbidden");
            CHECK(eval(sql) != "invalid_argument");
        }
    }
    CHECK(eval("CASE WHEN price > 1.5 THEN lower(path) ELSE path || 'x' END") == "'/ax' '/Bx' null");
    CHECK(eval("path || '/x'") == "'/a/x' '/B/x' null");
    CHECK(eval("status || ''") == "'200' '404' null");
    CHECK(eval("CAST(round(price * 100) AS INTEGER) || ' ct'") == "'150 ct' null null");
    CHECK(eval("price = '1.5'") == "1 null null");  // the text becomes a number, not the other way round
    CHECK(eval("path < price") == "0 null null");
    CHECK(eval("substr(path, 2.0)") == "'a' 'B' null");
}

TEST_CASE("a JSON column that holds a number compares as one, as in a query") {
    const record::Schema schema = make_schema({{"j", ColumnType::json}, {"t", ColumnType::text}});
    record::ColumnBatch batch;
    for (const char* json : {"10", "5.0", "\"7\"", "{}"})
        add_row(schema, batch, {Value::of(std::string_view(json)), Value::of(std::string_view("10"))});
    const auto rows = [&](const std::string& sql) {
        Evaluated out;
        REQUIRE(Expression::compile(schema, {sql}).value()->evaluate(batch, {}, out));
        std::string joined;
        for (const Value& value : out.values)
            joined += (joined.empty() ? "" : " ") + show(value);
        return joined;
    };
    CHECK(rows("j > 7") == "1 0 1 1");  // what is no number is text, and greater than all numbers
    CHECK(rows("j = 5") == "0 1 0 0");
    CHECK(rows("j IN (5, 10)") == "1 1 0 0");
    CHECK(rows("j BETWEEN 1 AND 20") == "1 1 0 0");
    CHECK(rows("j = t") == "1 0 0 0");
    CHECK(rows("j || ''") == "'10' '5.0' '\"7\"' '{}'");
}

TEST_CASE("what turns out to be a REAL is text where text is wanted") {
    const record::Schema schema = make_schema({{"doc", ColumnType::json}, {"n", ColumnType::integer}});
    record::ColumnBatch batch;
    add_row(schema, batch, {Value::of(std::string_view(R"({"k":1.5})")), Value::of(INT64_MAX)});
    add_row(schema, batch, {Value::of(std::string_view(R"({"k":15})")), Value::of(std::int64_t{6})});
    add_row(schema, batch, {Value::of(std::string_view(R"({"k":"1.5"})")), Value::of(std::int64_t{7})});
    const auto rows = [&](const std::string& sql) {
        auto expression = Expression::compile(schema, {sql});
        if (!expression) return expression.error().detail;
        Evaluated out;
        REQUIRE(expression.value()->evaluate(batch, {}, out));
        std::string joined;
        for (const Value& value : out.values)
            joined += (joined.empty() ? "" : " ") + show(value);
        return joined;
    };
    CHECK(rows("json_extract(doc, '$.k')") == "1.500000 15 '1.5'");
    CHECK(rows("doc ->> 'k' || 'x'") == "'1.5x' '15x' '1.5x'");
    CHECK(rows("'x' || (doc ->> 'k')") == "'x1.5' 'x15' 'x1.5'");
    CHECK(rows("json_extract(doc, '$.k') || 'x' -- comment") == "'1.5x' '15x' '1.5x'");
    CHECK(rows("CAST(doc ->> 'k' AS TEXT)") == "'1.5' '15' '1.5'");
    CHECK(rows("upper(doc ->> 'k')") == "'1.5' '15' '1.5'");
    CHECK(rows("length(coalesce(doc ->> 'k', n))") == "3 2 3");
    CHECK(rows("doc ->> 'k' LIKE '1%'") == "1 1 1");
    CHECK(rows("doc ->> 'k' NOT LIKE '1%' ESCAPE '\\'") == "0 0 0");
    CHECK(rows("CASE WHEN doc ->> 'k' > 1 THEN substr(doc ->> 'k', 1, 2) END") == "'1.' '15' '1.'");
    CHECK(rows("lower(doc) = doc ->> 'k'") == "0 0 0");  // no affinity, so no text is made
    CHECK(rows("CAST('1.5' AS TEXT) = doc ->> 'k'") == "1 0 1");
    CHECK(rows("CAST('15' AS TEXT) IN (1, doc ->> 'k')") == "0 1 0");
    CHECK(rows("CASE CAST('15' AS TEXT) WHEN doc ->> 'k' THEN 'y' ELSE 'n' END") == "'n' 'y' 'n'");
    CHECK(rows("n + 1 || ''") == "9223372036854775808.000000 7 8");    // || binds tighter than +: of '1'
    CHECK(rows("(n + 1) || ''") == "'9.22337203685478e+18' '7' '8'");  // the first overflows
    CHECK(rows("(n / 2) || ''") == "'4611686018427387903' '3' '3'");
    CHECK(rows("-n || ''") == "'-9223372036854775807' '-6' '-7'");
    CHECK(rows("(doc ->> 'k') * 1 = 1.5") == "1 0 1");
    CHECK(rows("trim(abs(doc ->> 'k'))") == "'1.5' '15' '1.5'");
    CHECK(rows("hex(abs(doc ->> 'k'))") == "'312E35' '3135' '312E35'");
    CHECK(rows("weir_real_text(n)") == "no such function: weir_real_text");
}

TEST_CASE("what is not one expression is invalid") {
    for (const char* sql : {"",
                            "  -- nothing",
                            "nonsense",
                            "status status",
                            "status)",
                            "(status",
                            "1), (2",
                            "1; SELECT 2",
                            "1) FROM batch UNION SELECT (1",
                            "'open",
                            "status /* open",
                            "?",
                            "?1",
                            ":x",
                            "$y",
                            "@z",
                            "\"no column\"",
                            "max(status)",
                            "min(status)",
                            "*",
                            "batch.*",
                            "status IN batch",
                            "(1, 2)",
                            "rowidd"}) {
        INFO(sql);
        CHECK(eval(sql) == "invalid_argument");
    }
    CHECK(eval("nofunction(1)") == "invalid_argument");
    auto deep = std::string(1000, '(') + "1" + std::string(1000, ')');
    CHECK(eval(deep) == "invalid_argument");
}

TEST_CASE("an error's position counts in the text given") {
    auto bad = Expression::compile(sample_schema(), {"status", "status + nonsense"});
    REQUIRE_FALSE(bad);
    CHECK(bad.error().position == 9);
    CHECK(bad.error().detail == "no such column: nonsense");
}

TEST_CASE("columns that are read") {
    auto expression = Expression::compile(sample_schema(), {"CASE WHEN ok THEN status END", "1"});
    REQUIRE(expression);
    CHECK(expression.value()->columns_used() ==
          std::vector<bool>{true, false, false, true, false, false, false, false});
}

TEST_CASE("a row's place in the batch is not to be had") {
    CHECK(eval("rowid") == "0 0 0");
    CHECK(eval("_rowid_", {2, 1}) == "0 0");
}

TEST_CASE("a long OR compiles") {
    std::string sql = "status = 0";
    for (int i = 1; i < 150; ++i)
        sql += " OR status = " + std::to_string(i);
    CHECK(eval(sql) == "0 0 null");
}

}  // namespace
TEST_CASE("a constant is evaluated to a literal that reads as the same value") {
    const auto is = [](const std::string& sql, std::string_view want) {
        INFO(sql);
        const auto value = constant_literal(sql);
        REQUIRE(value.has_value());
        CHECK(value.value() == want);
        CHECK(constant_literal(value.value()).value() == want);
    };
    is("1 + 2", "3");
    is("'it''s' || lower('X')", "'it''sx'");
    is("-9223372036854775807 - 1", "-9223372036854775808");
    is("1.0 / 4", "0.25");
    is("0.1 + 0.2", "0.30000000000000004");
    is("TRUE", "1");
    is("NULL", "NULL");
    is("x'00FF'", "x'00ff'");
    is("epoch_ms('2020-01-01')", "1577836800000");
    is("date('2020-01-31', '+1 month')", "'2020-03-02'");
    is("printf('%*d|%.2f', 4, 7, 2.5)", "'   7|2.50'");
    is("json_object('a', json_array(1.5, 'x'))", "'{\"a\":[1.5,\"x\"]}'");
    is("round(sin(1), 3) || ''", "'0.841'");
    const auto refused = [](const std::string& sql, Errc code, const char* why) {
        INFO(sql);
        const auto value = constant_literal(sql);
        REQUIRE_FALSE(value.has_value());
        CHECK(value.error().code == code);
        CHECK(value.error().detail.find(why) != std::string::npos);
    };
    refused("a + 1", Errc::invalid_argument, "no such column: a");
    refused("random()", Errc::forbidden, "random()");
    refused("date(lower('NOW'))", Errc::invalid_argument, "depends on the machine's clock");
    refused("json_extract('{', '$')", Errc::invalid_argument, "malformed JSON");
    refused("(SELECT 1)", Errc::forbidden, "subquery");
    refused("1 +", Errc::invalid_argument, "");
    refused("printf('%.*c', 15000000, 'x')", Errc::too_large, "more than 100000 bytes");
    refused("'a' || char(0)", Errc::invalid_argument, "zero byte");
    refused("CAST(x'ff' AS TEXT)", Errc::invalid_argument, "not UTF-8");
}

}  // namespace weir::store
