// Where the pieces of a text stand in the text that it was made from: so that an error in an expression, which is known
// by its place in the expression, is shown in the statement that the user sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace weir::sql {

// From byte `first` of the text on stands what is at byte `second` of the one before it. Ascending; empty: nothing is
// known.
using Places = std::vector<std::pair<std::size_t, std::size_t>>;

// Where byte `at` came from. -1: the beginning of it all, where that is known, else -1.
std::int64_t origin_of(const Places& places, std::int64_t at);

// The places of a text in the first of three, by those in the second, and of that one in the first.
Places through(const Places& places, const Places& earlier);

}  // namespace weir::sql
