// The hash by which joins find partners. It is equal for all values that SQLite may call equal, such as '07' and 7.
#pragma once

#include "store/value.h"

#include <cstdint>

namespace weir::store {

// The hash of a value that may equal values with any hash, such as the text '1e3'. All other hashes are odd.
constexpr std::uint32_t wild_hash = 0;

inline std::uint32_t join_hash(std::int64_t integer, std::uint64_t seed) {
    std::uint64_t bits = (static_cast<std::uint64_t>(integer) ^ seed) * 0xff51afd7ed558ccd;
    bits = (bits ^ bits >> 32) * 0xc4ceb9fe1a85ec53;
    return static_cast<std::uint32_t>(bits >> 32) | 1U;
}
std::uint32_t join_hash(const Value& value, std::uint64_t seed);  // `value` is not NULL

}  // namespace weir::store
