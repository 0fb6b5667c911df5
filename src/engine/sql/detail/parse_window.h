// What follows FROM in a view: the stream, its window, ZONE and OFFSET. Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"
#include "sql/statement.h"

namespace weir::sql {

// The cursor stands behind FROM. Fills the view's stream and window. Errors: invalid_argument, unsupported.
Status parse_source(Cursor& cursor, CreateView& view);
// The cursor stands at OFFSET, which may also be one of the clauses at the end.
Status parse_offset(Cursor& cursor, ViewWindow& window);

}  // namespace weir::sql
