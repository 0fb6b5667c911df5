// Merges a subquery that only selects, filters and joins into the SELECT that reads it, so that the scan of its stream
// can also do the reader's work. Plain views have already become WITH tables. Private to pushdown/.
//
//   WITH gets AS (SELECT *, n * 2 AS m FROM s WHERE method = 'GET') SELECT sum(m) FROM gets WHERE n > 5
//   SELECT sum(("s"."n" * 2)) AS "sum(m)" FROM s WHERE ("s"."method" = 'GET') AND ("s"."n" > 5)
//
// The rows stay the same, because
// - each name is replaced by what it meant, with its table, so no other column or alias can capture it;
// - a subquery's column has the affinity of its expression, and subqueries with collations are not merged;
// - on the nullable side of a join, only stored columns are read, and the conditions move into ON;
// - the query has no random values, so an expression may be computed any number of times.
//
// A subquery is not merged if the merged plan could skip an event for which an expression may fail
// (value_risks.h), except for the items of rows beyond the statement's LIMIT. A warning can only be lost for a value
// that the result does not depend on. The merged plan may evaluate more than the original, such as an aggregate's
// argument before a join. So its errors and warnings are checked against the unmerged plan: see Pushdown::is_merged.
//
// The subquery's ORDER BY is dropped if the reader's result does not depend on it (any_order.h).
//
// Conditions are copied whole and in their order, which keeps the guards of a token's query. A customer's filter is
// not in the text at all.
#pragma once

#include "pushdown/detail/pushed_statement.h"

#include <optional>
#include <string>

namespace weir::sql {

// Returns the merged statement, or nullopt if nothing was merged. The parameters of `sql` must be numbered (?N).
std::optional<std::string> merge_subqueries(const std::string& sql, const PushdownCatalog& catalog);

// Whether the table's rows are those of a large stream, one by one.
bool has_stream_rows(const PushedStatement& statement, const syntax::Table& table);
// Whether the SELECT filters, joins, groups or sorts, so that a scan could take work from it.
bool works_on_rows(const QueryNames::Scope& scope);

}  // namespace weir::sql
