// Forms that SQLite can say with a few other words: names of columns behind an alias, a SELECT in parentheses, OFFSET
// without LIMIT, IGNORE NULLS, GROUP BY (a, b), and generate_series() among the items. Private to binder/.
#pragma once

#include "base/result.h"
#include "binder/aggregates.h"
#include "binder/edits.h"
#include "binder/rewrite.h"
#include "syntax/tree.h"

#include <vector>

namespace weir::sql {

// Returns the next edits that remove these forms from a query, or none if it has none left. Errors: invalid_argument
// with a position.
Result<std::vector<Edit>> respell_forms(const syntax::Tree& tree, const FindShape& find);

}  // namespace weir::sql
