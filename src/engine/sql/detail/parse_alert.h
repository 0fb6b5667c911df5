// CREATE, DROP, SILENCE and TEST of alerts. Private to sql/.
#pragma once

#include "sql/detail/cursor.h"
#include "sql/statement.h"

#include <string_view>

namespace weir::sql {

bool begins_alert(const Cursor& cursor);  // at the first token of a statement
Result<ChangeAlert> parse_alert(Cursor& cursor, std::string_view text);

}  // namespace weir::sql
