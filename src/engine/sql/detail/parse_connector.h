// CREATE, DROP, PAUSE and RESUME of sinks and sources, and ALTER SINK. Private to sql/.
#pragma once

#include "sql/detail/cursor.h"
#include "sql/statement.h"

namespace weir::sql {

bool begins_connector(const Cursor& cursor);  // at the first token of a statement
Result<ChangeConnector> parse_connector(Cursor& cursor);

}  // namespace weir::sql
