// Finds the columns of a grouping SELECT that are neither grouped nor aggregated. SQLite reads them from one row of
// each group, which is seldom what was meant. Private to binder/.
#pragma once

#include "binder/typing/scope.h"

#include <span>
#include <vector>

namespace weir::sql::binder {

using IsAggregate = bool (*)(const syntax::Expr& call);

// Warns of the first such column. It leaves out those that have one value in each group, because an equality, a key or
// a period of the calendar fixes them, and those beside a single min() or max(), which come from the row that it
// chooses.
void warn_of_ungrouped(TypedTree& typed, const Scope& scope, const syntax::Select& select,
                       std::span<const syntax::Sort> order_by, bool shows_stars, IsAggregate is_aggregate);

// Returns the keys of a query that has one SELECT, whose columns are all known.
Determinants result_keys(const syntax::Tree& tree, const Scope& scope, const syntax::Query& query,
                         IsAggregate is_aggregate);

// Returns the names in HAVING, or in an expression of ORDER BY, that are both an alias and such a column. They mean the
// alias, as in a view.
std::vector<const syntax::Expr*> hidden_aliases(const syntax::Tree& tree, const Scope& scope,
                                                const syntax::Select& select, const syntax::Expr& clause,
                                                IsAggregate is_aggregate);

}  // namespace weir::sql::binder
