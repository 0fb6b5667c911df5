#include "sql/origin.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::sql {

TEST_CASE("a translated query keeps its zone and its columns' types in a comment") {
    const Origin origin{"Asia/Kolkata", {{"n", OriginType::smallint}, {"paid at", OriginType::timestamp}}};
    const std::string stored = with_origin_comment("SELECT n, t FROM s", origin);
    const Origin read = Origin::of(origin_in_comment(stored));
    REQUIRE(read.zone == "Asia/Kolkata");
    REQUIRE(read.type_of("n") == OriginType::smallint);
    REQUIRE(read.type_of("paid at") == OriginType::timestamp);
    REQUIRE_FALSE(read.type_of("t").has_value());
    REQUIRE(origin_in_comment("SELECT ' /* from PostgreSQL 1 */'").empty());
    REQUIRE(origin_in_comment("").empty());
}

}  // namespace weir::sql
