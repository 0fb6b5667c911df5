// Clauses that SQLite does not have become subqueries and window functions, before the query is bound: ASOF JOIN,
// SEMI JOIN, ANTI JOIN, GROUP BY ALL, ROLLUP, CUBE, QUALIFY, DISTINCT ON, gap filling, the rates of metrics, and the
// forms of spellings.h and unnest.h.
#pragma once

#include "base/result.h"
#include "binder/places.h"
#include "binder/rewrite.h"
#include "syntax/tree.h"

#include <optional>
#include <string_view>

namespace weir::sql {

// `tree` is that of the query `text`. nullopt: it has none of these clauses. The result has the same columns, and its
// parameters have their numbers. Errors: invalid_argument with a position in `text`, too_large.
Result<std::optional<Placed>> restructure(std::string_view text, const syntax::Tree& tree, const FindShape& find);

}  // namespace weir::sql
