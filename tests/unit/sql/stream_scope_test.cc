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

TEST_CASE("the customers of a scope travel in entries that are no patterns") {
    for (const StreamScope& of_key : {StreamScope(), StreamScope::of({"shop_*"}).value()}) {
        const StreamScope scope = of_key.for_customers({"b", "*", "=", "b"}).value();
        CHECK(scope.customers() == std::vector<std::string>{"*", "=", "b"});
        CHECK(scope.is_limited());
        CHECK(scope.has("shop_orders"));
        CHECK(scope.has("b") == of_key.has("b"));
        CHECK(scope != of_key);
        CHECK(scope.without_customers() == of_key);
        CHECK(!of_key.has_customers());
        CHECK(StreamScope::of_entries(scope.entries()).value() == scope);
        CHECK(StreamScope::of_entries(of_key.entries()).value() == of_key);
        CHECK(!StreamScope::of(scope.entries()));  // as an older node reads them
        CHECK(!of_key.for_customers({}));
        CHECK(!of_key.for_customers({"7", ""}));
    }
    CHECK(!StreamScope::of_entries({"=7", "shop"}));
}

TEST_CASE("a scope for no customer stays so until it names one, and is not limited") {
    const StreamScope none = StreamScope().for_no_customer();
    CHECK(none.is_for_no_customer());
    CHECK(!none.is_limited());
    CHECK(none.entries().empty());
    const StreamScope named = none.for_customers({"7"}).value();
    CHECK(!named.is_for_no_customer());
    CHECK(named.without_customers().is_for_no_customer());
    CHECK(!none.for_all_customers().is_for_no_customer());
    CHECK(!StreamScope().for_customers({"7"}).value().without_customers().is_for_no_customer());
}

TEST_CASE("the stream scope * has every stream, and is still limited") {
    const StreamScope star = StreamScope::of({"*"}).value();
    CHECK(star.has("anything"));
    CHECK(star.is_limited());
    CHECK(StreamScope().has("anything"));
    CHECK_FALSE(StreamScope().is_limited());
    CHECK(star != StreamScope());
}

// limit: Definitions: names or prefixes of streams
TEST_CASE("a stream scope refuses patterns that would not mean what they seem to") {
    CHECK_FALSE(StreamScope::of({}));
    for (const char* pattern : {"", "*_shop", "a*b", "a**", "a?", "a b", "a\"", "sys.*"})
        CHECK_FALSE(StreamScope::of({"good", pattern}));
    CHECK(StreamScope::of(std::vector<std::string>(StreamScope::patterns_max, "a")));
    CHECK_FALSE(StreamScope::of(std::vector<std::string>(StreamScope::patterns_max + 1, "a")));
}

}  // namespace
}  // namespace weir::sql
