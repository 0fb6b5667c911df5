// Checks for a script, so that a typo in a later statement is found before an earlier one has changed anything.
#pragma once

#include "base/result.h"
#include "sql/statement.h"

#include <string_view>

namespace weir::sql {

// As parse(), and it also checks the syntax of the statement's query or condition, which parse() leaves to its run.
Result<Statement> parse_whole(std::string_view text);

}  // namespace weir::sql
