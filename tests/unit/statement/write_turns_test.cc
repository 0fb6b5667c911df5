#include "statement/write_turns.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::statement {
namespace {

std::size_t begin_all_writes(WriteTurns& turns, const Write& write) {
    std::size_t count = 0;
    for (; turns.may_begin(write); count++)
        turns.begin(write);
    return count;
}

}  // namespace

// limit: Queries: INSERT, UPDATE and DELETE at a time
TEST_CASE("write turns: slowed streams leave threads to the others") {
    WriteTurns turns;
    CHECK(begin_all_writes(turns, {"a"}) == 5);
    CHECK(begin_all_writes(turns, {"b"}) == 5);
    CHECK(begin_all_writes(turns, {"c"}) == 2);
    for (int i = 0; i < 12; i++)
        CHECK(begin_all_writes(turns, {std::to_string(i)}) == 1);
    CHECK_FALSE(turns.may_begin({"d"}));
    turns.end({"a"});
    CHECK_FALSE(turns.may_begin({"a"}));
    CHECK(turns.may_begin({"d"}));
}

TEST_CASE("write turns: INSERTs from queries leave query workers to the readers") {
    WriteTurns turns;
    CHECK(begin_all_writes(turns, {"a", true}) == 2);
    CHECK(begin_all_writes(turns, {"a"}) == 3);
    turns.begin({"b"});
    CHECK(begin_all_writes(turns, {"b", true}) == 1);
}

}  // namespace weir::statement
