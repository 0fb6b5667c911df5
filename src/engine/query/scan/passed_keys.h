// Reduces the streams of a join before SQLite reads them, which is known as predicate transfer. The smallest table that
// has lost rows is read for its keys. A Bloom filter of those takes rows from its neighbours, which are read in turn.
// No table is read twice for this: the hashes of its keys stay in memory, where later filters thin them out.
// Private to query/.
//
// pushdown/detail/join_keys.cc lists the equalities along which keys may pass. SQLite still checks each equality, and
// orders the join by the reduced counts.
#pragma once

#include "base/result.h"
#include "pushdown/pushdown.h"
#include "query/pushed_table.h"
#include "query/scan/terms.h"

#include <memory>
#include <string>
#include <vector>

namespace weir::query {

// Passes the keys of one subquery, or of the statement itself if `subquery` is empty, and gives its scans the result.
// `scans` are those of `pushed`. What it holds takes at most `context.group_bytes_max`. Errors: deadline, too_large.
// After any other error, it keeps what it has found until then.
Status pass_keys(const sql::Pushdown& pushed, const std::string& subquery,
                 const std::vector<std::shared_ptr<TermEvaluator>>& scans, const PushedContext& context);

}  // namespace weir::query
