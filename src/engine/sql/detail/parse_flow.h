// Derived streams, tables, and the joins that views have too. Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"
#include "sql/statement.h"

#include <string>
#include <vector>

namespace weir::sql {

// The cursor stands behind the first source of a FROM. Errors: invalid_argument, unsupported.
Status parse_joins(Cursor& cursor, const std::string& stream, std::string& alias, std::vector<Join>& joins);
// The cursor stands behind AS. Leaves it at the end of the statement.
Result<FlowQuery> parse_flow_query(Cursor& cursor, bool is_table);

// The cursor stands behind SEMANTICS 4. Empty: no PRINTED follows.
Result<std::vector<Printed>> parse_printed(Cursor& cursor);
Result<std::string> parse_printed_text(Cursor& cursor);

// `alias.column`
inline bool is_qualified_name(const Cursor& cursor, TokenSpan span) {
    return span.last == span.first + 3 && cursor.token(span.first).is_name() && cursor.token(span.first + 1).is(".") &&
           cursor.token(span.first + 2).is_name();
}

}  // namespace weir::sql
