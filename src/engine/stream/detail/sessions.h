// The operator of a view over SESSION(stream, gap). Private to stream/.
//
// Events of a group that are at most the gap apart belong to one session, which runs from its first event to its last
// plus the gap. An event is late if it is more than the lateness behind its partition's watermark. A session closes,
// in fit(), when the least watermark is beyond its end plus the lateness: no event that is not late can reach it then.
//
// A row's identity is its start and its group. When a start moves or sessions merge, the old rows are gone.
#pragma once

#include "base/result.h"
#include "stream/aggregation.h"
#include "stream/detail/compiled_plan.h"

#include <memory>
#include <string>

namespace weir::stream::detail {

// As open_aggregation().
Result<std::unique_ptr<Operator>> open_sessions(const record::Schema& schema, AggregationPlan plan,
                                                CompiledPlan compiled, StateReader& state, std::string prefix);

}  // namespace weir::stream::detail
