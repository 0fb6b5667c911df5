#include "base/concat.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;

TEST_CASE("concat writes text as it is and integers in decimal") {
    CHECK(concat("a", std::string("b\0c", 3), std::string_view(), 'd') == std::string("ab\0cd", 5));
    CHECK(concat(INT64_MIN, ' ', UINT64_MAX) == "-9223372036854775808 18446744073709551615");
    CHECK(concat(std::uint8_t{200}, std::int8_t{-3}, std::uint32_t{4'000'000'000}) == "200-34000000000");
    std::string out = "x";
    append_all(out, 1, "y");
    CHECK(out == "x1y");
}
