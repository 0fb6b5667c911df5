// The b-trees of CREATE INDEX: ordinary SQLite indexes on the rows of a table or view.
//
// SQLite's own CREATE INDEX would hold up all flows until it has sorted the whole table. So an index begins as a
// partial one, `WHERE _k <= bound`, whose bound moves on in slices. SQLite keeps it correct for all changes in between,
// and no query uses it until the last slice has removed the WHERE. A start simply goes on at the bound.
//
// Its name is that of its definition, with # and a number that no other index has had. Tables that wait to be emptied
// keep their indexes, so the name alone could be taken.
//
// Owner: the apply thread. Errors of all functions: corrupt, io, disk_full.
#pragma once

#include "base/result.h"
#include "durable/view_database.h"
#include "flow/row_layout.h"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace weir::apply {

struct RowIndex {
    std::string name, table;
    std::vector<std::string> fields = {};
    std::optional<std::string> built_through = {};  // a `_k`; none: the index is complete

    std::string ddl() const;
};

Result<std::vector<RowIndex>> read_row_indexes(ViewDatabase& database, const std::string& table = {});  // empty: all
Result<std::vector<std::string>> fields_of_key_index(ViewDatabase& database, const std::string& table);

// These need an open transaction. Only the cost of drop_row_index() depends on the size of the table.
Result<RowIndex> begin_row_index(ViewDatabase& database, RowIndex index);  // `name` is that of its definition
Status extend_row_index(ViewDatabase& database, RowIndex& index, std::size_t rows_max);
Status drop_row_index(ViewDatabase& database, const RowIndex& index);
// Samples the table's indexes, so that queries prefer the one that finds the fewest rows, or forgets the samples.
Status sample_row_indexes(ViewDatabase& database, const std::string& table, bool is_wanted);

// Returns the definitions that a table's indexes need when its fields get the names of `next`.
Result<ViewDatabase::SqlDefinitions> renamed_row_indexes(ViewDatabase& database, const std::string& table,
                                                         const RowLayout& next);

}  // namespace weir::apply
