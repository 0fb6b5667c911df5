// Where a table's columns are in the rows of its SQL table.
//
// From format 7 on, ADD and DROP COLUMN only change the text of that table's definition. No field ever moves, but its
// name follows the column's position, so queries always read c0, c1 ... A new field comes last, and SQLite gives its
// DEFAULT for the rows that end before it. After `_k`, a field is one of:
//
//   c<position>   a column
//   _x            see sql_row.h
//   d<place>      a dropped column that may still have values
//   e<place>      a dropped column that is NULL in all rows
#pragma once

#include "base/result.h"
#include "store/database.h"

#include <cstddef>
#include <string>
#include <vector>

namespace weir::apply {

struct RowLayout {
    struct Field {
        std::string name, type, default_sql = {};
        bool is_column() const { return name[0] == 'c'; }
        bool has_dropped_values() const { return name[0] == 'd'; }
    };
    std::vector<Field> fields;
    std::vector<std::size_t> places;  // in `fields`, of each column; ascending
    std::size_t extra_place = 0;      // of `_x`; 0: it has none
    bool has_row_ids = false;         // wide_rows.h

    // Reads the layout of a table's or a view's SQL table. Errors: corrupt, io.
    static Result<RowLayout> read(store::Database& database, const std::string& table);
    bool has_dropped_values() const;
    std::string table_ddl(const std::string& table) const;
};

std::string key_index_ddl(const std::string& table, const std::vector<int>& key);
// Returns a query for `_k` and the columns of a table's or view's rows, in the order of `_k`. `_x` follows, unless it
// depends on how far this node has erased a dropped column.
Result<std::string> ordered_rows_sql(store::Database& database, const std::string& table);

}  // namespace weir::apply
