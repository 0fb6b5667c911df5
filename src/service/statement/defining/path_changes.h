// What the stored events mean for an ALTER that gives a column another path. Both functions run before the change.
#pragma once

#include "base/warning.h"
#include "statement/detail/run.h"

#include <string>
#include <vector>

namespace weir::statement {

bool is_mirror(const Run& run, const record::Stream& table);  // a source keeps its rows current

// Adds ADD FROM with the new name for each column that `alter` renames, so that senders can use either name. Returns a
// warning for each column that does not get it. Errors: conflict, if that is a masked column.
Result<Warnings> add_paths_of_new_names(const Run& run, sql::AlterStream& alter);

// Counts the stored values that SET FROM hides, and those that ADD FROM reveals after flows have read their events.
// It also counts the clear values at a new path of a masked column.
Warnings warnings_of_new_paths(const Run& run, const sql::AlterStream& alter);

}  // namespace weir::statement
