// A keyed 128-bit fingerprint of a dedup key (XXH3-128 with a secret that the data directory keeps): followers, replay
// and the dedup index use it in place of the key. Keyed, so that nobody outside can craft two keys that collide.
#pragma once

#include "record/columns.h"
#include "record/schema.h"

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::record {

struct Fingerprint {
    std::uint64_t hi = 0;
    std::uint64_t lo = 0;  // 0 only in "no key": a hash has its lowest bit set
    auto operator<=>(const Fingerprint&) const = default;
    bool has_key() const { return lo != 0; }
};

struct FingerprintKey {
    std::uint64_t seed = 0;  // random, made when the data directory is made, part of the log (every replica has it)
};

// The bytes are the typed key columns, each as {u8 type, u32 size, bytes}, concatenated in declaration order.
Fingerprint fingerprint(const FingerprintKey& key, std::string_view typed_key_bytes);

// One column of them, appended. TEXT, JSON and BLOB are their own bytes, the others their number as ColumnData has it.
void append_key(std::string& typed_key_bytes, ColumnType type, std::string_view text);
void append_key(std::string& typed_key_bytes, ColumnType type, std::int64_t number);
// All of a row's, in place of what was there. False: no key, because a column is null or all are empty text.
bool typed_key(const Schema& schema, const ColumnBatch& batch, std::size_t row, std::string& typed_key_bytes);

// Kafka's murmur2 of a key's bytes; the partition is (murmur2 & 0x7fffffff) % partitions, as its Java client computes
// it.
std::uint32_t murmur2(std::string_view key);

}  // namespace weir::record
