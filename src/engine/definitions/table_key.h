// The key of a table's row in view.db (`_k`).
//
//   _k     TableKey::bytes | time i64, big-endian with its sign bit flipped
#pragma once

#include "base/wire.h"
#include "record/columns.h"
#include "record/stream.h"
#include "store/value.h"
#include "stream/timeline.h"

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

constexpr std::uint64_t key_sign_bit = std::uint64_t{1} << 63;

struct TableKey {
    std::string bytes;
    stream::Moment moment;
    std::size_t last_at = 0;  // where its last column begins in `bytes`
};

// Sorts as the numbers do.
inline void append_key_integer(std::string& out, std::int64_t value) {
    out += bytes_of(beu64(static_cast<std::uint64_t>(value) ^ key_sign_bit));
}

inline std::string whole_key(const TableKey& key) {
    std::string whole = key.bytes;
    append_key_integer(whole, key.moment.time_ms);
    return whole;
}

// `whole` has at least 8 bytes.
inline TableKey split_key(std::string_view whole) {
    beu64 time;
    std::memcpy(&time, whole.data() + whole.size() - sizeof time, sizeof time);
    return {std::string(whole.substr(0, whole.size() - sizeof time)),
            {static_cast<std::int64_t>(time ^ key_sign_bit), 0}};
}

// A number that sorts as the key's first 8 bytes do. Most comparisons of keys need no more.
inline std::uint64_t first_bytes_of(std::string_view whole) {
    beu64 first;
    std::memcpy(&first, whole.data(), sizeof first);
    return first;
}

// Adds the value of one column of the PRIMARY KEY; part 0 begins a new key. False: no row can have this value.
bool add_to_table_key(const record::Stream& table, TableKey& key, std::size_t part, const store::Value& value);
// Reads the key of one row of a batch. False: it is NULL.
bool read_table_key(const record::Stream& table, const record::ColumnBatch& batch, std::uint32_t row, TableKey& key,
                    std::string& scratch);

// In the order of the PRIMARY KEY; a column without a type gives text. Texts point into `scratch`. False: it is no key
// of this table.
bool table_key_values(const record::Stream& table, std::string_view key, std::vector<store::Value>& values,
                      std::deque<std::string>& scratch);
// The other way: the key of the first row of `changes`. Empty: no row can have it.
std::string table_row_key(const record::Stream& table, const record::ColumnBatch& changes);

}  // namespace weir::apply
