#include "base/enum_names.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>

namespace {

enum class Light : std::uint8_t { red, green };
constexpr auto enum_names(Light /*unused*/) {
    return std::array{"red", "green"};
}

}  // namespace

TEST_CASE("an enum's name is parsed only if it is exact") {
    CHECK(std::string(weir::enum_name(Light::green)) == "green");
    CHECK(weir::parse_enum<Light>("red") == Light::red);
    CHECK(weir::parse_enum<Light>("green") == Light::green);
    for (const char* other : {"", "Red", "gree", "green: soon"})
        CHECK(!weir::parse_enum<Light>(other));
}
