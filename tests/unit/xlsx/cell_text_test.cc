#include "xlsx/detail/cell_text.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::xlsx::detail {

TEST_CASE("a cell's number is read by its format, and keeps all its digits") {
    const auto f = [](const char* value, const char* code, const std::string& want, bool counts_from_1904 = false) {
        INFO(value << " as " << code);
        CHECK(number_text(value, style_of_code(code), counts_from_1904) == want);
    };
    f("0.10000000000000001", "General", "0.1");
    f("1.5E-3", "0.00E+00", "0.0015");
    f("12345678901234567", "0", "12345678901234567");
    f("0.15", "0%", "0.15");
    f("1067", "00000", "01067");
    f("-5.5", R"([Red]#,##0.00\ "days";\(0\))", "-5.5");
    f("7", R"(0 "days")", "7");
    f("46086", "[$-409]d\\-mmm\\-yy;@", "2026-03-05");
    f("46086.34375", "yyyy-mm-dd hh:mm", "2026-03-05 08:15:00");
    f("44624", "d.m.yyyy", "2026-03-05", true);
    f("1", "hh:mm", "24:00:00");
    f("59", "d.m.yyyy", "1900-02-28");
    f("61", "d.m.yyyy", "1900-03-01");
    f("0.34375", "h:mm AM/PM", "08:15:00");
    f("1.5", "[h]:mm", "36:00:00");
    f("1e300", "d.m.yyyy", "1e+300");
    CHECK(number_text("46086", built_in_style(14), false) == "2026-03-05");
    CHECK(number_text("46086", built_in_style(44), false) == "46086");
}

TEST_CASE("the escapes of control characters are replaced once") {
    CHECK(without_escapes("a_x000D_b") == "a\rb");
    CHECK(without_escapes("_x005F_x000D_") == "_x000D_");
    CHECK(without_escapes("max_x_y_x12") == "max_x_y_x12");
}

}  // namespace weir::xlsx::detail
