// The calls with OVER in the SELECT list of a derived stream, as plain values.
#pragma once

#include "base/result.h"
#include "binder/places.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::sql {

constexpr std::size_t over_calls_max = 32;

struct OverCall {
    std::string text;      // all of it, as written
    std::string function;  // in lower case
    std::int64_t position = -1;
    std::vector<Placed> arguments, keys;
    Placed filter, order;
    bool is_range = true;  // else ROWS
    Placed preceding;      // where the frame starts; empty: at the key's first event. It ends at the current row
};

// "(over 1)": the column that holds the value of calls[0].
std::string over_column(std::size_t call);

// The expression with such a column for each call with OVER. Calls that `calls` lacks are appended.
// Errors: unsupported with a position (a frame or an order that events cannot follow).
Result<Placed> take_over_calls(const Placed& expression, std::vector<OverCall>& calls, int semantics);

}  // namespace weir::sql
