// Converts between a table's item (table_item.h) and its row in view.db.
//
// Queries read the columns c0, c1 ... The field `_x` has what the item says beyond them, and is mostly NULL:
//
//   _x   the item's head without its kind, if the table goes by time | for each cell that its column cannot give
//        back: its place (row_layout.h) u16 | cell
//
// Such cells are -0.0, NaN, and JSON tokens of columns without a type, such as `true` and `1.50`.
#pragma once

#include "base/result.h"
#include "flow/row_layout.h"
#include "record/stream.h"
#include "store/database.h"
#include "store/value.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// The values of one row. Texts point into the cells that they were read from, or into this object.
struct SqlRow {
    std::vector<store::Value> values;
    std::vector<std::string> texts;
    std::string extra;

    // Errors of both: corrupt.
    Status read_cells(const record::Stream& table, std::string_view cells);
    Status read_item(const record::Stream& table, const RowLayout& layout,
                     std::string_view item);  // one for each field
};

// `row` has `_k` and all fields. Errors: corrupt.
Status item_of_row(const record::Stream& table, const RowLayout& layout, const store::Statement& row,
                   std::string& item);

}  // namespace weir::apply
