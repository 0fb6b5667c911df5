// The bytes of a table's row, as apply handles them.
//
//   item   kind u8: 'r' row, 'd' deleted, 'n' none | event time i64 | partition i32 | offset i64 | append time i64 |
//          cells
//   cell   present u8 | if so: i64, or length u32 and bytes, as a ColumnBatch has them
#pragma once

#include "base/result.h"
#include "base/wire.h"
#include "definitions/table_key.h"
#include "record/columns.h"
#include "record/stream.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::apply {

constexpr char row_item = 'r', deleted_item = 'd';
constexpr std::size_t item_head_bytes = 29;

// Whether the change with the latest event time wins. Otherwise the last one does, and no item's head is read.
inline bool goes_by_time(const record::Stream& table) {
    return table.is_derived && !table.is_from_topic;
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
