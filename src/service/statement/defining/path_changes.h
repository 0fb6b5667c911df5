// What the stored events mean for an ALTER that gives a column another path. These functions run before the change.
#pragma once

#include "base/warning.h"
#include "statement/detail/run.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::statement {

// Returns the columns after the ALTER, or nothing if the statement is wrong. The catalog then says why.
std::optional<record::Schema> schema_after(const record::Stream& stream, const sql::AlterStream& alter);

// Adds the clauses by which a renamed column also reads its new name, and stops reading an old name that another column
// gets. Stored events keep their values. Returns a warning for each column that cannot read its name alone.
// Errors: conflict, if that column is masked, or has read its old name and gets no path from the statement.
Result<Warnings> add_paths_of_new_names(const Run& run, sql::AlterStream& alter);

// Counts the stored values that SET FROM hides, and those that ADD FROM reveals after flows have read their events.
// It also counts the clear values at a new path of a masked column.
Warnings warnings_of_new_paths(const Run& run, const sql::AlterStream& alter);

}  // namespace weir::statement
