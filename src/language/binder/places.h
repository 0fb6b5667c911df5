// Where the pieces of a text stand in the text that it was made from: so that an error in an expression, which is known
// by its place in the expression, is shown in the statement that the user sent.
#pragma once

#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <string>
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

// An expression, and where it stands in the statement that was parsed.
struct Placed {
    std::string sql;
    Places places = {};

    // The same, placed in the text that its statement was made from.
    Placed within(const Places& earlier) const { return {sql, through(places, earlier)}; }
};

// `result`, with the position of its error in the text that `places` lead to.
template <class T>
Result<T> with_origin(Result<T> result, const Places& places) {
    if (result) return result;
    Error error = std::move(result).error();
    error.position = origin_of(places, error.position);
    return error;
}

// The same, but an error without a position gets none.
template <class T>
Result<T> with_known_origin(Result<T> result, const Places& places) {
    return result || result.error().position < 0 ? std::move(result) : with_origin(std::move(result), places);
}

}  // namespace weir::sql
