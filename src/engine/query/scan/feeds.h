// The rows of a scan that come neither from a stream nor from a window: those of a table or view, and the elements of
// arrays. They are made block by block, so a pass holds only a few blocks of them. Private to query/.
#pragma once

#include "query/scan/blocks.h"
#include "query/scan/terms.h"

#include <cstddef>
#include <memory>
#include <vector>

namespace weir::query {

// For a pass that applies `filters` and then reads `terms`. Returns an empty function if its scan needs no feed. With
// `is_streamed` the first blocks are small. Errors of the feed: those of SQLite, and of FilteredBlocks::next().
Feed feed_of(const std::shared_ptr<const TermEvaluator>& evaluator, const std::vector<Filter>& filters,
             const std::vector<std::size_t>& terms, bool is_streamed);

}  // namespace weir::query
