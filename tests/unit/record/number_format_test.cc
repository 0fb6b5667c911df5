#include "record/detail/number_format.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::record {
namespace {

TEST_CASE("amounts of money are read without their currency") {
    const auto f = [](const char* text, const char* want, char mark = 0) {
        INFO(text);
        CHECK(formatted_number(NumberFormat::money, text, mark).value_or("refused") == want);
    };
    f("$1,115.25", "1115.25");
    f("12.50 €", "12.50");
    f("1.234,50\u00A0EUR", "1234.50");
    f("CHF 1'234.50", "1234.50");
    f("R$ 7,5", "7.5");
    f("1 200 kr.", "1200");
    f("$5 USD", "5");
    f("$.50", "0.50");
    f("Fr.50", "50");
    f("12,- €", "12");
    for (const char* loss : {"-$5", "$-5", "($5)", "-5 €", "5- €", "\u22125 €", " $ -5 "})
        f(loss, "-5");
    f("1,115.25", "1115.25");
    f("1.400", "refused");
    f("1.400", "1.400", '.');
    f("1e-05", "1e-05");
    f("$1,115", "1115");
    f("1.400 €", "1400");
    f("$3.499", "3.499", '.');
    f("1,799 €", "1.799", ',');
    for (const char* other :
         {"$3.499", "1,799 €", "1,115", "$1.5M", "5 MIO", "50¢", "15%", "$", "(-$5)", "$1-2", "$1e5"})
        f(other, "refused");
}

TEST_CASE("a percentage is read as a fraction") {
    const auto f = [](const char* text, const char* want) {
        INFO(text);
        CHECK(formatted_number(NumberFormat::percent, text).value_or("refused") == want);
    };
    f("15%", "15e-2");
    f("-2,5 %", "-2.5e-2");
    f("+4.125%", "4.125e-2");
    f("0.15", "0.15");
    for (const char* other : {"1,125%", "%", "15%%", "$15", "15‰"})
        f(other, "refused");
}

}  // namespace
}  // namespace weir::record
