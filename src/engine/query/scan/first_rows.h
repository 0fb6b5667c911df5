// Leaves out the rows that cannot be among the first of their group. A pass over the keys and the sorted term finds the
// worst value that each group keeps. Private to query/.
#pragma once

#include "base/result.h"
#include "query/scan/terms.h"

#include <cstddef>
#include <memory>
#include <vector>

namespace weir::query {

constexpr std::size_t first_rows_max = 100;  // of a group; for more, SQLite sorts all rows

// A filter to apply after `filters`, in a pass that also reads the terms of the partition. Ties pass, and so do all
// rows of the groups for which memory had no room.
Result<Filter> first_rows_filter(const std::shared_ptr<const TermEvaluator>& evaluator,
                                 const std::vector<Filter>& filters, const sql::PushedScan::Top& top,
                                 std::size_t wanted);

}  // namespace weir::query
