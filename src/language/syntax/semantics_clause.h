// SEMANTICS n at the end of a query or a subquery. It chooses the rules of that query (base/semantics_rules.h), so
// that stored SQL can keep its results. SQLite never gets it.
#pragma once

#include "syntax/tree.h"

#include <span>
#include <string>
#include <string_view>

namespace weir::syntax {

// These return the number of the clause, or 0 if the query has none. The clause is the last two tokens of its span.
int stated_semantics(std::span<const Token> tokens, const Query& query);
int stated_semantics(std::string_view statement);

// Returns the statement with the clause at the end of its query, which EXPLAIN or DESCRIBE may precede. A statement
// that is no valid query, or that has the clause, stays as it is.
std::string with_semantics(std::string_view statement, int semantics);

}  // namespace weir::syntax
