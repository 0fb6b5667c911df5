// Makes a correlated aggregate read groups that are computed once, in the place of its table for each outer row.
// Private to pushdown/.
//
//   (SELECT 2 * avg(price) FROM s WHERE s.country = o.country AND n > 5)
//   (2 * coalesce((SELECT value FROM (SELECT s.country AS key, avg(price) AS value FROM s WHERE n > 5 GROUP BY 1)
//                  AS groups WHERE key = o.country), NULL))
//
// Each aggregate gets such a subquery, with its result for no rows as the second argument of coalesce(). EXISTS reads
// groups that have only keys. A side of an equality that SQLite would convert is converted first, so two keys are in
// one group exactly if they equal the same values.
//
// A scan of the outer table looks the groups up (PushedScan::Lookup). Otherwise SQLite finds them in a hash table
// (subqueries.cc). Groups that no outer row asks for are computed too, and may fail or warn: see Pushdown::is_merged.
#pragma once

#include "pushdown/detail/pushed_statement.h"

#include <cstdint>
#include <optional>
#include <string>

namespace weir::sql {

// Returns the new statement, or nullopt if no subquery fits. The parameters of `sql` must be numbered (?N).
std::optional<std::string> group_subqueries(const std::string& sql, const PushdownCatalog& catalog);

// Whether it is the query that reads the groups. Its WHERE has `key = outer value` for each key, in their order.
bool reads_groups(const syntax::Query& query);

// Returns from how many outer rows on the groups are faster than an index of their `key`. 0: it has no index.
std::int64_t groups_pay_from(const PushedStatement& statement, const syntax::Expr& subquery, ScanNode key);

}  // namespace weir::sql
