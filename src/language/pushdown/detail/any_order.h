// Finds the subqueries whose rows may come in any order, so that they need not be sorted. Private to pushdown/.
#pragma once

#include "pushdown/detail/query_names.h"
#include "pushdown/detail/scan_terms.h"

namespace weir::sql {

// Whether `reader` aggregates its rows to a result that does not depend on their order. The order may still decide
// which of two equal values is shown, such as 1 and 1.0.
bool ignores_order(const syntax::Tree& tree, const QueryNames& names, const ScannedSelect& reader);

// Whether each reader of `subquery` looks its rows up, or aggregates them to a result that does not depend on their
// order.
// `is_canonical`: none of its columns has two values that are equal but look different, such as 1 and 1.0.
bool is_read_in_any_order(const syntax::Tree& tree, const QueryNames& names, const QueryNames::Scope& subquery,
                          bool is_canonical);

}  // namespace weir::sql
