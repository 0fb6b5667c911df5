#include "binder/places.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::sql {

TEST_CASE("places: a byte of a text leads back to where it came from") {
    // "CHECK ( a  >  b )" without its gaps is "a > b".
    const Places places = {{0, 8}, {2, 11}, {4, 14}};
    CHECK(origin_of(places, 0) == 8);
    CHECK(origin_of(places, 1) == 9);
    CHECK(origin_of(places, 2) == 11);
    CHECK(origin_of(places, 4) == 14);
    CHECK(origin_of(places, -1) == 8);  // somewhere in it
    CHECK(origin_of({}, 3) == -1);
    // Longer than what it took the place of: not beyond that.
    CHECK(origin_of({{0, 5}, {9, 7}}, 8) == 7);
}

TEST_CASE("places: of what was made from what was made") {
    const Places tokens = {{0, 8}, {2, 11}, {4, 14}};    // "a > b" in the statement
    const Places rewritten = {{0, 0}, {4, 4}, {16, 5}};  // "a > weir_time(b)" from "a > b"
    const Places all = through(rewritten, tokens);
    CHECK(origin_of(all, 0) == 8);
    CHECK(origin_of(all, 2) == 11);
    CHECK(origin_of(all, 4) == 14);
    CHECK(origin_of(all, 14) == 15);
    CHECK(through(rewritten, {}).empty());
    CHECK(through({}, tokens).empty());
}

}  // namespace weir::sql
