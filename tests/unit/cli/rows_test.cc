#include "cli/client/rows.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cli {
namespace {

constexpr const char* sql_answer =
    R"({"columns":[{"name":"status","type":"INTEGER"},{"name":"path","type":"TEXT"}],)"
    R"("rows":[[200,"/a"],[9223372036854775807,null],[-9223372036854775808,"x,\"y\"\n"]],)"
    R"("truncated":true,"applied_index":"0:17","elapsed_ms":1.5})";

RowSet rows_of(const char* body) {
    auto rows = parse_sql_answer(body);
    REQUIRE(rows);
    return rows.value();
}

TEST_CASE("64-bit integers come through unharmed") {
    const RowSet rows = rows_of(sql_answer);
    CHECK(rows.rows[1][0].text == "9223372036854775807");
    CHECK(rows.rows[2][0].text == "-9223372036854775808");
    CHECK(rows.truncated);
    CHECK(rows.applied_index == "0:17");
}

TEST_CASE("a table for people") {
    CHECK(format_table(rows_of(sql_answer), 0) ==
          "              status  path\n"
          "--------------------  -------\n"
          "                 200  /a\n"
          " 9223372036854775807  NULL\n"
          "-9223372036854775808  x,\"y\"\\n\n");
    CHECK(format_table(rows_of(R"({"columns":[{"name":"n"}],"rows":[]})"), 0) == "n\n-\n");
    CHECK(format_table(rows_of(R"({"columns":[],"rows":[]})"), 0).empty());
    // All NULL is no number; mixed is text.
    CHECK(format_table(rows_of(R"({"columns":[{"name":"name"}],"rows":[[null]]})"), 0) == "name\n----\nNULL\n");
    CHECK(format_table(rows_of(R"({"columns":[{"name":"v"}],"rows":[[1],["ab"]]})"), 0) == "v\n--\n1\nab\n");
    CHECK(format_table(rows_of(R"({"columns":[{"name":"v"}],"rows":[["漢字漢字"],["abcdef"]]})"), 5) ==
          "v\n-----\n漢字…\nabcd…\n");
    // What is not shown costs no more than being read.
    const std::string large = R"({"columns":[{"name":"v"}],"rows":[[")" + std::string(1'000'000, 'x') + "\"]]}";
    CHECK(format_table(rows_of(large.c_str()), 5) == "v\n-----\nxxxx…\n");
}

TEST_CASE("a row that is wider than the terminal is folded between two columns") {
    const RowSet rows =
        rows_of(R"({"columns":[{"name":"name"},{"name":"created_at"},{"name":"n"},{"name":"retain"}],)"
                R"("rows":[["access","2026-12-21T22:52:31Z",1834,"30d"],["a","2026-12-21T22:52:31Z",7,null]]})");
    const std::string whole =
        "name    created_at               n  retain\n"
        "------  --------------------  ----  ------\n"
        "access  2026-12-21T22:52:31Z  1834  30d\n"
        "a       2026-12-21T22:52:31Z     7  NULL\n";
    CHECK(format_table(rows, 0) == whole);
    CHECK(format_table(rows, 0, 42) == whole);
    CHECK(format_table(rows, 0, 41) ==
          "name    created_at               n\n"
          "    retain\n"
          "------  --------------------  ----\n"
          "    ------\n"
          "access  2026-12-21T22:52:31Z  1834\n"
          "    30d\n"
          "a       2026-12-21T22:52:31Z     7\n"
          "    NULL\n");
    // What comes in a later section is folded as the first, whose names stand above.
    TableLayout layout;
    layout.line_width_max = 41;
    CHECK(format_table(rows, 0, layout).starts_with("name  "));
    CHECK(format_table(rows, 0, layout).starts_with("access  2026-12-21T22:52:31Z  1834\n    30d\n"));
    // Narrower than one column: that one is not cut, and breaks as it may.
    CHECK(format_table(rows, 0, 10).starts_with("name\n    created_at\n       n\n    retain\n------\n    -----"));
    // What is cut anyhow has its line for itself; what is short, and ids are, stays whole.
    const std::string text(100, 'x');
    const RowSet wide =
        rows_of((R"({"columns":[{"name":"a"},{"name":"b"}],"rows":[["12345",")" + text + "\"]]}").c_str());
    CHECK(format_table(wide, 80, 60).ends_with("\n12345\n    " + text.substr(0, 55) + "…\n"));
    CHECK(format_table(wide, 80, 20).ends_with("\n12345\n    " + text.substr(0, 39) + "…\n"));
    CHECK(format_table(wide, 0, 60).ends_with("\n12345\n    " + text + "\n"));
}

TEST_CASE("the line below a name is as long as its column in a pipe, and wraps on no terminal") {
    const std::string text(100, 'x');
    const RowSet last = rows_of((R"({"columns":[{"name":"n"},{"name":"text"}],"rows":[[1,")" + text + "\"]]}").c_str());
    const auto below = [](int dashes) { return std::string(static_cast<std::size_t>(dashes), '-'); };
    CHECK(format_table(last, 0) == "n  text\n-  " + below(100) + "\n1  " + text + "\n");
    CHECK(format_table(last, 0, 80) == "n\n    text\n-\n    " + below(76) + "\n1\n    " + text + "\n");
    const RowSet alone = rows_of((R"({"columns":[{"name":"text"}],"rows":[[")" + text + "\"]]}").c_str());
    CHECK(format_table(alone, 0) == "text\n" + below(100) + "\n" + text + "\n");
    CHECK(format_table(alone, 0, 60) == "text\n" + below(60) + "\n" + text + "\n");
    CHECK(format_table(last, 0, 1).starts_with("n\n    text\n-\n    \n1\n"));  // narrower than the margin
}

TEST_CASE("CSV") {
    CHECK(format_csv(rows_of(sql_answer)) ==
          "status,path\n200,/a\n9223372036854775807,\n-9223372036854775808,\"x,\"\"y\"\"\n\"\n");
    CHECK(format_csv(rows_of(R"({"columns":[{"name":"a,b"},{"name":"j"}],"rows":[["",[1,2]]]})")) ==
          "\"a,b\",j\n\"\",\"[1,2]\"\n");
}

TEST_CASE("NDJSON") {
    CHECK(format_ndjson(rows_of(sql_answer)) ==
          "{\"status\":200,\"path\":\"/a\"}\n{\"status\":9223372036854775807,\"path\":null}\n"
          "{\"status\":-9223372036854775808,\"path\":\"x,\\\"y\\\"\\n\"}\n");
    CHECK(format_ndjson(rows_of(R"({"columns":[{"name":"b"},{"name":"r"}],"rows":[[true,1.5]]})")) ==
          "{\"b\":true,\"r\":1.5}\n");
}

TEST_CASE("an event within a result keeps its bytes") {
    const std::string deep = std::string(64, '[') + std::string(64, ']');
    for (const std::string& event :
         {std::string(R"({"e":1E400})"), std::string(R"({"half":"\ud800"})"), "{\"d\":" + deep + "}",
          std::string(R"({"price":19.90,"big":123456789012345678901, "a":1,"a":2})")}) {
        INFO(event);
        const std::string body =
            R"({"columns":[{"name":"payload","type":"JSON"}],"rows":[[)" + event + R"(]],"truncated":false})";
        const RowSet rows = rows_of(body.c_str());
        CHECK(rows.rows[0][0].text == event);
        CHECK(format_ndjson(rows) == "{\"payload\":" + event + "}\n");
    }
    // A value of its own, in a JSON column; a REAL of the server's is shown as people write it.
    const RowSet numbers =
        rows_of(R"({"columns":[{"name":"j","type":"JSON"},{"name":"r","type":"REAL"}],"rows":[[1e+05,1e+05]]})");
    CHECK(format_csv(numbers) == "j,r\n1e+05,100000.0\n");
}

TEST_CASE("an array for JSON, and an object as a row") {
    const RowSet two = rows_of(R"({"columns":[{"name":"n"}],"rows":[[1],["a\n,b"]]})");
    CHECK(format_array(two) == "[{\"n\":1},{\"n\":\"a\\n,b\"}]");
    CHECK(format_rows(two, OutputFormat::json) == "[\n{\"n\":1},\n{\"n\":\"a\\n,b\"}\n]\n");
    const RowSet none = rows_of(R"({"columns":[{"name":"n"}],"rows":[]})");
    CHECK(format_array(none) == "[]");
    CHECK(format_rows(none, OutputFormat::json) == "[\n]\n");
    CHECK(format_csv(parse_object(R"({"a":1,"b":{"c":[2]},"d":null})").value()) == "a,b,d\n1,\"{\"\"c\"\":[2]}\",\n");
    CHECK_FALSE(parse_object("[1]"));
}

TEST_CASE("answers that are not what is promised") {
    for (const char* body :
         {"", "null", "[]", "{}", R"({"columns":[{"name":"a"}],"rows":[[1,2]]})", R"({"columns":1,"rows":[]})",
          R"({"columns":[],"rows":[1]})", R"({"columns":[{"name":"a"}],"rows":[[nil]]})",
          R"({"columns":[{"name":"a"}],"rows":[["\x"]]})"}) {
        INFO(body);
        CHECK_FALSE(parse_sql_answer(body));
    }
    CHECK_FALSE(parse_sql_answer(std::string(200'000, '[')));
}

TEST_CASE("an answer in sections has the rows of the whole") {
    const std::string body = R"({"columns":[{"name":"n","type":"INTEGER"},{"name":"j","type":"JSON"}],"rows":[)"
                             R"([1,{"a":[[1],{"b":2}]}],[2,"],[\"\\"],[333,null],[4,"wider than before"]],)"
                             R"("truncated":true,"applied_index":"0:1","elapsed_ms":2})";
    const RowSet whole = rows_of(body.c_str());
    REQUIRE(whole.rows.size() == 4);
    for (std::size_t rows_max = 1; rows_max <= 5; ++rows_max) {
        AnswerSections sections(rows_max, 1 << 20);
        TableLayout layout;
        std::string csv, table;
        const auto take = [&](std::string_view section) {
            const RowSet rows = rows_of(std::string(section).c_str());
            CHECK(rows.rows.size() <= rows_max);
            const std::string lines = format_csv(rows);
            csv += csv.empty() ? lines : lines.substr(lines.find('\n') + 1);
            table += format_table(rows, 0, layout);
            return true;
        };
        for (const char c : body)
            CHECK(sections.feed(std::string_view(&c, 1), take));
        take(sections.last());
        CHECK(csv == format_csv(whole));
        CHECK(rows_of(std::string(sections.last()).c_str()).truncated);
        if (rows_max == 2)
            CHECK(table ==
                  "n  j\n-  -------------------\n1  {\"a\":[[1],{\"b\":2}]}\n2  ],[\"\\\n"
                  "333  NULL\n  4  wider than before\n");
        if (rows_max >= 4) CHECK(table == format_table(whole, 0));
    }
    AnswerSections by_bytes(100, 1);
    int count = 0;
    CHECK(by_bytes.feed(body, [&](std::string_view) { return ++count < 5; }));
    CHECK(count == 4);
    AnswerSections stopped(1, 1);
    CHECK_FALSE(stopped.feed(body, [](std::string_view) { return false; }));
}

TEST_CASE("rows in pieces are harmless on a terminal") {
    const std::string text = "a,\x1b[2J\tb\r\n\xc2\x9b[31m,\xc3\xa9,\xc2\xa0\n";
    // U+009B begins a control sequence and has two bytes, which may come apart.
    for (std::size_t size = 1; size <= text.size(); ++size) {
        TerminalText terminal;
        std::string out;
        for (std::size_t at = 0; at < text.size(); at += size)
            out += terminal.shown(std::string_view(text).substr(at, size));
        CHECK(out == "a,\\x1b[2J\tb\\r\n\\x9b[31m,\xc3\xa9,\xc2\xa0\n");
    }
}

TEST_CASE("a caret below the place of an error") {
    CHECK(point_at("SELECT foo FROM x", 7, 1) == "  1 | SELECT foo FROM x\n    |        ^\n");
    CHECK(point_at("SELECT\n  foo\nFROM x", 9, 10) == "  11 |   foo\n     |   ^\n");
    CHECK(point_at("é foo", 3, 1) == "  1 | é foo\n    |   ^\n");
    CHECK(point_at("ab", 2, 1) == "  1 | ab\n    |   ^\n");  // behind the end
    CHECK(point_at("", 0, 1) == "  1 | \n    | ^\n");
    CHECK(point_at("ab", 3, 1).empty());
    CHECK(point_at("ab", -1, 1).empty());
    const std::string far = point_at(std::string(500, 'x'), 250, 1);
    CHECK(far.find("…") != std::string::npos);
    CHECK(far.size() < 300);
    CHECK(point_at("a\nb", 1, 1) == "  1 | a\n    |  ^\n");  // on the line feed itself
}

TEST_CASE("names as SQL wants them") {
    CHECK(sql_name("access_1h") == "access_1h");
    CHECK(sql_name("shop.access-2") == "\"shop.access-2\"");
    CHECK(sql_name("a\"b") == "\"a\"\"b\"");
}

TEST_CASE("output formats") {
    CHECK(parse_output_format("csv").value() == OutputFormat::csv);
    CHECK_FALSE(parse_output_format("xml"));
}

}  // namespace
}  // namespace weir::cli
