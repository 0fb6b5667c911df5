// Parses an expression of a stored definition, whatever its SEMANTICS.
#pragma once

#include "base/result.h"
#include "syntax/parser.h"

#include <string_view>

namespace weir::sql {

// Flows before SEMANTICS 3 have SQLite's grammar, which takes a few more words for names.
inline Result<syntax::Parsed<syntax::Expr>> stored_expression(std::string_view text) {
    auto parsed = syntax::read_expression(text, syntax::Grammar::weir);
    if (parsed) return parsed;
    return syntax::read_expression(text, syntax::Grammar::sqlite);
}

}  // namespace weir::sql
