// Makes the plain values of INSERT, UPDATE and DELETE from their tree (syntax/change.h). Private to sql/.
#pragma once

#include "base/result.h"
#include "binder/tokens.h"
#include "sql/statement.h"

#include <span>

namespace weir::sql {

bool is_row_change(std::span<const Token> tokens);
// Errors: invalid_argument, and unsupported for a form that no stream or table accepts.
Result<Statement> row_change_of(std::span<const Token> tokens);

}  // namespace weir::sql
