// What some SQL functions and operators compute, for scans that work on columns without SQLite. The functions that
// SQLite calls use the same code.
#pragma once

#include "record/json_look_up.h"
#include "store/value.h"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace weir::store {

// SQLite's order: NULL, numbers, text by its bytes, blobs. Below zero: `a` comes first.
int order_of(const Value& a, const Value& b);

// What `->>` gives for a piece that is not malformed. Text points into the piece or into `scratch`.
Value value_of_piece(const record::JsonPiece& piece, std::string& scratch);

// `text LIKE pattern` in a query. Empty: the pattern is too long.
std::function<bool(std::string_view text)> like_matcher(std::string_view pattern);

enum class Rank : std::uint8_t { continuous, discrete, discrete_real };
// The percentile `share` of `count` numbers, of which there is at least one. `at(i)` is the i-th in their order.
Value percentile_of(Rank rank, double share, std::uint64_t count, bool are_whole,
                    const std::function<long double(std::uint64_t)>& at);

}  // namespace weir::store
