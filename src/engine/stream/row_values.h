// The values of a row: from the cells of a batch, and to and from the bytes in which flows pass and store them.
//
//   row   for each column: store::ValueType u8 | 8 bytes of a number, or length u32 and bytes
//   key   the values as row_key.h writes them, which sort as SQL does
#pragma once

#include "base/result.h"
#include "record/columns.h"
#include "record/json_look_up.h"
#include "record/schema.h"
#include "record/time.h"
#include "store/untyped.h"
#include "store/value.h"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream {

using RowValues = std::span<const store::Value>;

void append_row_value(std::string& row, const store::Value& value);
// Appends the row's values, whose texts point into it. Errors: corrupt.
Status read_row(std::string_view row, std::vector<store::Value>& values);

// 2.0 as 2, so that numbers which are equal in SQL have equal keys.
store::Value whole_if_possible(const store::Value& value);
std::string affinity_in_row_view(const std::string& type);  // returns a column's affinity for a type of the binder
// As SQLite stores it in a column of a view that has this affinity.
store::Value as_stored(const store::Value& value, std::string_view type);
std::string key_of_columns(RowValues row, const std::vector<std::size_t>& columns);

// Of a cell that is not NULL: `number` or `text`, whichever its column's type uses.
inline store::Value cell_value(const record::Column& column, std::int64_t number, std::string_view text,
                               std::string& scratch) {
    if (column.is_untyped) return store::untyped_value(text, scratch);
    if (column.type == record::ColumnType::blob) return store::Value::of_blob(text);
    if (record::is_sliced(column.type)) return store::Value::of(text);
    return column.type == record::ColumnType::real ? store::Value::of(std::bit_cast<double>(number))
                                                   : store::Value::of(number);
}

inline store::Value cell_value(const record::Column& column, const record::ColumnBatch& batch, std::size_t c,
                               std::size_t row, std::string& scratch) {
    if (batch.columns[c].present[row] == 0) return store::Value::null();
    return record::is_sliced(column.type) ? cell_value(column, 0, batch.text(c, row), scratch)
                                          : cell_value(column, batch.columns[c].number[row], {}, scratch);
}

// As a key in a column of this type, which holds numbers. NULL: it is none.
inline store::Value key_number(const store::Value& value, record::ColumnType type) {
    if (value.type == store::ValueType::integer || value.type == store::ValueType::real) return value;
    if (value.type != store::ValueType::text) return {};
    if (type == record::ColumnType::timestamp) {
        const auto ms = record::parse_time(value.text);
        return ms ? store::Value::of(*ms) : store::Value();
    }
    const auto number = record::number_of_text(value.text);
    if (!number) return {};
    return number->is_integer ? store::Value::of(number->integer) : store::Value::of(number->real);
}

}  // namespace weir::stream
