#include "cli/shell/line_editor.h"

#include <catch2/catch_test_macros.hpp>

#include <clocale>
#include <string>

using namespace weir::cli;

TEST_CASE("the row of the cursor behind a text that is folded, or has several lines") {
    const std::string before = std::setlocale(LC_CTYPE, nullptr);
    REQUIRE(std::setlocale(LC_CTYPE, "C.UTF-8") != nullptr);
    const auto f = [](std::string_view text, int want) {
        INFO(text);
        CHECK(row_behind(text, 10) == want);
    };
    f("", 0);
    f("weir> abc", 0);
    f("weir> abcd", 1);
    f("weir> abcdefghijklm", 1);
    f("weir> abcdefghijklmn", 2);
    f("weir> a\n", 1);
    f("weir> a\nb\nc", 2);
    f("weir> abcd\nb", 2);
    f("weir> abcdef\n\nabcdefghijk", 4);
    f("weir> äöü", 0);
    f("weir> äöüß", 1);
    f("weir> 漢x漢", 1);
    f("weir> 漢x漢4567", 1);
    f("weir> 漢x漢45678901", 2);
    std::setlocale(LC_CTYPE, before.c_str());
}
