// The bytes of a table's key and of its row, as apply handles them. Private to the room.
//
//   _k     TableKey::bytes | time i64, big-endian with its sign bit flipped
//   item   kind u8: 'r' row, 'd' deleted, 'n' none | event time i64 | partition i32 | offset i64 | append time i64 |
//          cells
//   cell   present u8 | if so: i64, or length u32 and bytes, as a ColumnBatch has them
#pragma once

#include "base/result.h"
#include "base/wire.h"
#include "record/columns.h"
#include "record/stream.h"
#include "stream/timeline.h"

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace weir::apply {

constexpr char row_item = 'r', deleted_item = 'd';
constexpr std::size_t item_head_bytes = 29;
constexpr std::uint64_t key_sign_bit = std::uint64_t{1} << 63;

struct TableKey {
    std::string bytes;
    stream::Moment moment;
    std::size_t last_at = 0;  // where its last column begins in `bytes`
};

// Whether the change with the latest event time wins. Otherwise the last one does, and no item's head is read.
inline bool goes_by_time(const record::Stream& table) {
    return table.is_derived && !table.is_from_topic;
}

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

// Empty: the item is no row.
inline std::string_view cells_of(std::string_view item) {
    return item.size() > item_head_bytes && item[0] == row_item ? item.substr(item_head_bytes) : std::string_view();
}

struct TableCell {
    bool is_present = false;
    std::int64_t number = 0;
    std::string_view text = {};
};

inline TableCell read_table_cell(WireReader& in, const record::Column& column) {
    if (in.u8() == 0) return {};
    return record::is_sliced(column.type) ? TableCell{true, 0, in.bytes()} : TableCell{true, in.i64()};
}

inline void write_table_cell(WireWriter& out, const record::Column& column, const TableCell& cell) {
    out.u8(cell.is_present ? 1 : 0);
    if (cell.is_present && record::is_sliced(column.type)) out.bytes(cell.text);
    if (cell.is_present && !record::is_sliced(column.type)) out.i64(cell.number);
}

inline Error malformed_row() {
    return {Errc::corrupt, "a row of a table is malformed"};
}

}  // namespace weir::apply
