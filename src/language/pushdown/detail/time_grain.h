// Computes the grain of an expression over one time column: the length of the time buckets within which its value is
// constant. A scan can then evaluate the expression once per bucket. Private to pushdown/.
//
// Each value is classified as a clock or a step function. A clock is the time plus an offset, in some unit or as text.
// Shifts and time zones turn one clock into another. Truncating a clock to a unit, as bucket(), floor() or a format
// does, gives a step function. Any function of step functions is also a step function.
#pragma once

#include "pushdown/detail/scan_terms.h"

#include <cstdint>
#include <functional>
#include <optional>

namespace weir::sql {

enum class TimeInput : std::uint8_t { none, other, milliseconds, microseconds };  // none: the node is not a scan input

// The grain is valid only for times within this distance of 1970. Further out, a shifted time may leave the calendar's
// range, and a REAL loses digits.
constexpr std::int64_t grain_range_ms = std::int64_t{1} << 45, grain_range_us = std::int64_t{1} << 52;

struct TimeGrain {
    std::int64_t ms = 1;                   // a divisor of one hour
    std::optional<std::int64_t> since_ms;  // it is not valid for earlier times, when zones had odd offsets
};

// `node` must be deterministic and read exactly one input.
TimeGrain time_grain(ScanNode node, const std::function<TimeInput(ScanNode)>& input_of);

}  // namespace weir::sql
