// The groups of a pushed scan, as the rows of its table. Private to query/.
//
// Any thread groups a block (partial_groups.h). After several blocks, the threads merge the partitions side by side
// (groups.h). When the groups outgrow their memory:
//
//   mode `parts`             SQLite gets what there is, and grouping starts anew with the next block
//   mostly distinct values   those go to the spill file (distinct_set.h)
//   otherwise                the scan starts again and writes each partition to the spill file. As many partitions as
//                            fit are then merged at a time
//   without a spill file     the stream is read once for each range of hashes
#pragma once

#include "query/scan/terms.h"
#include "store/table_source.h"

#include <memory>
#include <vector>

namespace weir::query {

class Groups;

// `shares`: by output, of the percentiles. `top_rows`: how many of the first groups in the order of the scan's `top`
// are wanted, or 0 for all. `kept` may be null. It gets the parts of a join if all fit at once, and serves them from
// then on.
std::unique_ptr<store::Scan> open_group_rows(std::shared_ptr<const TermEvaluator> evaluator,
                                             std::vector<Filter> filters, std::vector<double> shares,
                                             std::size_t top_rows, std::shared_ptr<Groups>* kept);

}  // namespace weir::query
