#include "base/warning.h"

#include <catch2/catch_test_macros.hpp>

#include <set>

namespace weir {
namespace {

TEST_CASE("each code of a warning has its own name, and reaches another node") {
    std::set<std::string_view> names;
    for (std::uint8_t number = 0; !name_of(WarningCode(number)).empty(); ++number) {
        const Warning warning(WarningCode(number), "[behind] is a name here");
        CHECK(names.insert(name_of(warning.code)).second);
        CHECK(received_warning(sent_warning(warning)).value() == warning);
    }
    CHECK(names.contains("outcome"));
}

TEST_CASE("a near miss takes its other search to another node") {
    Warning warning(WarningCode::near_miss, "a matches no row");
    warning.instead = "b\nSearch for: c";
    CHECK(received_warning(sent_warning(warning)).value() == warning);
}

TEST_CASE("a warning of a node without codes, or with newer ones, keeps its text and is a doubt") {
    for (const std::string text : {"", "dropped as duplicates: 1 row", "[not_yet_known] text", "[behind]"})
        CHECK(received_warning(text).value() == Warning(WarningCode::other, text));
    CHECK(class_of(WarningCode::other) == WarningClass::doubt);
}

}  // namespace
}  // namespace weir
