#include "cli/test/test_file.h"

#include "cli/test/test_verdict.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cli {
namespace {

std::string differences_from(const std::string& lines, const RowSet& actual, bool is_ordered = false) {
    const auto steps = parse_test_file("SELECT 1;\n" + lines);
    REQUIRE(steps);
    return row_differences(steps.value().at(0).expected.rows.value().value, actual, is_ordered);
}

TEST_CASE("an expected value is compared by the type of the actual one") {
    const auto f = [](const char* written, const char* type, const Cell& cell, bool want) {
        INFO(written << " and " << cell.text);
        CHECK(differences_from(concat("--> x\n--> ", written), {{"x"}, {type}, {{cell}}}).empty() == want);
    };
    f("NULL", "", Cell(), true);
    f("\"NULL\"", "", Cell(), false);
    f("NULL", "TEXT", text_cell("NULL"), false);
    f("1.0", "TEXT", text_cell("1"), false);
    f("\"1\"", "INTEGER", number_cell("1"), false);
    f("1.0", "INTEGER", number_cell("1"), true);
    f("9007199254740993", "", number_cell("9007199254740992"), false);
    f("0.3", "REAL", number_cell("0.30000000000000004"), true);
    f("0.3", "REAL", number_cell("0.3000001"), false);
    f("inf", "REAL", number_cell("1.5"), false);
    f("1.5", "DECIMAL(38,2)", number_cell("1.50"), true);
    f("12345678901234567890.01", "DECIMAL(38,2)", number_cell("12345678901234567890.02"), false);
    f("2026-03-01 10:00", "TIMESTAMP", text_cell("2026-03-01T10:00:00.000Z"), true);
    f("2026-03-01 10:00", "TIMESTAMP(6)", text_cell("2026-03-01T10:00:00.000001Z"), false);
    f("2026-03-01 10:00", "TEXT", text_cell("2026-03-01T10:00:00.000Z"), false);
    f(R"({"b": 2, "a": 1})", "JSON", {Cell::Kind::json, R"({"a":1,"b":2})"}, true);
    f("[2,1]", "JSON", {Cell::Kind::json, "[1,2]"}, false);
}

TEST_CASE("expected rows count each repetition, and their order only if asked") {
    const RowSet rows{{"x"}, {""}, {{number_cell("1")}, {number_cell("2")}, {number_cell("2")}}};
    CHECK(differences_from("--> x\n--> 2\n--> 1.0\n--> 2", rows).empty());
    CHECK(differences_from("--> x\n--> 2\n--> 1\n--> 2", rows, true).starts_with("the order differs at row 1"));
    CHECK(differences_from("--> x\n--> 1\n--> 1\n--> 2", rows).ends_with("\n  x\n- 1\n+ 2"));
    CHECK(differences_from("--> no rows", rows).ends_with("\n+ 1\n+ 2\n+ 2"));
    CHECK(differences_from("--> y", rows).ends_with("\n- y\n+ x"));
    CHECK(orders_its_rows("SELECT 1 UNION SELECT 2 order by 1"));
    CHECK_FALSE(orders_its_rows("SELECT rank() OVER (ORDER BY x), 'ORDER BY' FROM (SELECT x FROM t ORDER BY x)"));
}

TEST_CASE("rows that an update writes are read back as the same") {
    for (const char* text :
         {"", " ", "NULL", "a|b", "\"", "\\", "\"|\\", "a\r\nb", "error: x", "no rows", "*/;'", "é"}) {
        const RowSet rows{{text}, {"TEXT"}, {{text_cell(text)}, {Cell()}}};
        CHECK(differences_from(edited_test("", {{{}, expected_lines(rows)}}), rows).empty());
    }
}

TEST_CASE("an update puts new rows below their statement") {
    const auto f = [](const char* text, const char* want) {
        const std::size_t end = parse_test_file(text).value().at(0).end;
        CHECK(edited_test(text, {{{end, end}, {"x", "1"}}}) == want);
    };
    f("SELECT 1", "SELECT 1\n--> x\n--> 1\n");
    f("SELECT 1; SELECT 2;", "SELECT 1;\n--> x\n--> 1\n SELECT 2;");
    f("SELECT 1\r\n; -- one\r\n", "SELECT 1\r\n; -- one\r\n--> x\r\n--> 1\r\n");
}

TEST_CASE("a test file has steps with their lines and arguments") {
    const auto steps =
        parse_test_file("SELECT '\n--> a;'; /*\n--> b */\nrun query q (a = 'it''s', b = -1.5, c = TRUE);");
    REQUIRE(steps);
    REQUIRE(steps.value().size() == 2);
    CHECK(steps.value()[0].expected.is_empty());
    CHECK(steps.value()[1].line == 4);
    CHECK(steps.value()[1].arguments == decltype(TestStep::arguments){{"a", "it's"}, {"b", "-1.5"}, {"c", "true"}});
}

TEST_CASE("a mistake in a test file has a position") {
    const auto f = [](const std::string& good, const char* bad) {
        INFO(good << bad);
        const auto steps = parse_test_file(good + bad);
        REQUIRE_FALSE(steps);
        CHECK(steps.error().position == std::ssize(good));
    };
    f("\n", "--> x");
    f("SELECT 1\n", "--> x\nSELECT 2");
    f("SELECT 1;\n--> x\n", "--> 1 | 2");
    f("SELECT 1;\n--> x\n", "--> \"a\\");
    f("SELECT 1;\n--> x\n", "-->");
    f("SELECT 1;\n--> x\n", "--> error: y");
    f("SELECT 1;\n--> no rows\n", "--> x");
    f("SELECT 1;", "--> error:");
    f("SELECT 1;", "--> changed: many");
    for (const char* bad : {"SET CLOCK 'soon'", "ADVANCE CLOCK -1m", "CLOSE WINDOWS v", "LOAD", "RUN QUERY q (a = )",
                            "RUN QUERY q (a = 1,)", "RUN QUERY q (a = -1", "RUN QUERY q )"})
        f("SELECT 1;", bad);
}

}  // namespace
}  // namespace weir::cli
