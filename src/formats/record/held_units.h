// DECIMALs as 64-bit units of a power of ten, for scans that take many at once. ExactNumber uses the same code.
#pragma once

#include "record/exact_number.h"

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace weir::record {

constexpr std::size_t held_units_bytes_max = 16;

// Writes what ExactNumber(units, exponent).held() returns, and returns its end. `out` has room for the most bytes.
char* write_held(char* out, std::int64_t units, int exponent);

// Returns the shortest digits of a double in millionths, if it is below 10^9 and has at most six places. No two numbers
// of at most 15 digits read as the same double, so one that does has the shortest digits.
inline std::optional<std::int64_t> millionths_of(double real) {
    if (!(std::abs(real) < 1e9)) return std::nullopt;
    const auto millionths = static_cast<std::int64_t>(real * 1e6 + std::copysign(0.5, real));
    return static_cast<double>(millionths) / 1e6 == real ? std::optional(millionths) : std::nullopt;
}

// Returns the double nearest to `units` divided by `power`, which is a power of ten. Nothing: they have too many digits
// for a single rounding.
inline std::optional<double> real_of_units(std::int64_t units, std::int64_t power) {
    constexpr std::int64_t exact_max = std::int64_t{1} << 53;
    if (units > exact_max || units < -exact_max) return std::nullopt;
    return static_cast<double>(units) / static_cast<double>(power);
}

// Says whether a magnitude that has lost digits grows by one.
inline bool rounds_away(ExactNumber::Rounding rounding, int lost_sign, bool lost_half) {
    using enum ExactNumber::Rounding;
    return rounding == nearest ? lost_half : (rounding == up && lost_sign > 0) || (rounding == down && lost_sign < 0);
}

// Divides by a power of ten.
template <class Units>
Units rounded_quotient(Units units, Units power, ExactNumber::Rounding rounding) {
    const Units whole = units / power, rest = units - whole * power;
    const int lost_sign = (rest > 0) - (rest < 0);
    return whole + (rounds_away(rounding, lost_sign, 2 * rest * lost_sign >= power) ? lost_sign : 0);
}

}  // namespace weir::record
