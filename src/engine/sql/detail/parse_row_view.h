// Tells the two forms of a materialized view apart: one that groups a stream, and a row view (sql/row_plan.h).
// Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"
#include "sql/statement.h"

#include <cstddef>

namespace weir::sql {

// The view's query begins at token `first`. `named` has only the view's name. `grouping`: the statement read as a view
// that groups a stream; it is the answer unless only a row view can say the query.
Result<CreateView> parse_either_view(Cursor& cursor, std::size_t first, CreateView named, Result<CreateView> grouping);

}  // namespace weir::sql
