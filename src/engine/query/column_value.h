// A decoded column of an event as an SQL value.
#pragma once

#include "record/columns.h"
#include "record/schema.h"
#include "store/untyped.h"
#include "store/value.h"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::query {

// Of the two, `type` decides which one counts.
inline store::Value typed_column_value(record::ColumnType type, std::int64_t number, std::string_view text) {
    if (type == record::ColumnType::real) return store::Value::of(std::bit_cast<double>(number));
    if (type == record::ColumnType::blob) return store::Value::of_blob(text);
    return record::is_sliced(type) ? store::Value::of(text) : store::Value::of(number);
}

// `scratch()` returns a string for the text of an untyped column.
inline store::Value column_value(const record::Column& column, const record::ColumnBatch& batch, std::size_t c,
                                 std::size_t row, const auto& scratch) {
    const record::ColumnData& data = batch.columns[c];
    if (data.present[row] == 0) return store::Value::null();
    if (column.is_untyped) return store::untyped_value(batch.text(c, row), scratch());
    return record::is_sliced(column.type) ? typed_column_value(column.type, 0, batch.text(c, row))
                                          : typed_column_value(column.type, data.number[row], {});
}

}  // namespace weir::query
