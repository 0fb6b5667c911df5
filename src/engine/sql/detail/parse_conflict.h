// The syntax of an INSERT's ON CONFLICT clause (on_conflict.cc). Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"

#include <string>
#include <vector>

namespace weir::sql {

struct ConflictClause {
    std::vector<NameAt> key;  // empty: the clause names none
    bool updates = false;
    std::vector<std::string> updated;  // each is set to its own EXCLUDED value
};

// Returns false for the ON of a join whose condition begins with a column called `conflict`.
bool begins_conflict_clause(const Cursor& cursor);
// The cursor stands at ON. Errors: invalid_argument, and unsupported for a form that no stream or table accepts.
Result<ConflictClause> parse_conflict_clause(Cursor& cursor);

}  // namespace weir::sql
