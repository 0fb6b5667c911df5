#include "sql/stream_scope.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::sql {
namespace {

TEST_CASE("a stream scope holds whole names and prefixes, in any case") {
    const StreamScope scope = StreamScope::of({"shop_*", "returns"}).value();
    for (const char* name : {"shop_", "shop_orders", "SHOP_Orders", "returns", "Returns"})
        CHECK(scope.has(name));
    for (const char* name : {"", "shop", "shopping", "my_shop_orders", "return", "returns2"})
        CHECK_FALSE(scope.has(name));
    CHECK(scope.text(", ") == "shop_*, returns");
    CHECK(scope == StreamScope::of({"shop_*", "returns"}).value());
    CHECK(scope != StreamScope::of({"shop_*"}).value());
}

TEST_CASE("the stream scope * has every stream, and is still limited") {
    const StreamScope star = StreamScope::of({"*"}).value();
    CHECK(star.has("anything"));
    CHECK(star.is_limited());
    CHECK(StreamScope().has("anything"));
    CHECK_FALSE(StreamScope().is_limited());
    CHECK(star != StreamScope());
}

TEST_CASE("a stream scope refuses patterns that would not mean what they seem to") {
    CHECK_FALSE(StreamScope::of({}));
    for (const char* pattern : {"", "*_shop", "a*b", "a**", "a?", "a b", "a\"", "sys.*"})
        CHECK_FALSE(StreamScope::of({"good", pattern}));
    CHECK(StreamScope::of(std::vector<std::string>(StreamScope::patterns_max, "a")));
    CHECK_FALSE(StreamScope::of(std::vector<std::string>(StreamScope::patterns_max + 1, "a")));
}

}  // namespace
}  // namespace weir::sql
