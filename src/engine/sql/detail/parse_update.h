// The syntax of UPDATE, of an INSERT's ON CONFLICT clause, and of RETURNING. Private to sql/.
//
// Errors: invalid_argument, and unsupported for a form that no stream or table accepts.
#pragma once

#include "base/result.h"
#include "sql/change_statements.h"
#include "sql/detail/cursor.h"

#include <vector>

namespace weir::sql {

Result<Update> parse_update(Cursor& cursor);  // the cursor stands behind UPDATE

// Returns false for the ON of a join whose condition begins with a column called `conflict`.
bool begins_conflict_clause(const Cursor& cursor);
Result<OnConflict> parse_conflict_clause(Cursor& cursor);  // the cursor stands at ON

Result<std::vector<ReturnedColumn>> parse_returning(Cursor& cursor);  // none: the cursor does not stand at RETURNING

}  // namespace weir::sql
