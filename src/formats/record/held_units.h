// Writes many DECIMALs as they are held (exact_number.h), without a string for each.
#pragma once

#include <cstddef>
#include <cstdint>

namespace weir::record {

constexpr std::size_t held_units_bytes_max = 16;

// Writes what ExactNumber(units, exponent).held() returns, and returns its end. `out` has room for the most bytes.
char* write_held(char* out, std::int64_t units, int exponent);

}  // namespace weir::record
