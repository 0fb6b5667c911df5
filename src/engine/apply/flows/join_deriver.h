// The derived stream that joins two streams. Owner: the apply thread.
#pragma once

#include "apply/flow_plan.h"
#include "apply/flows/deriver.h"
#include "stream/interval_join.h"

#include <memory>
#include <vector>

namespace weir::apply {

// `join` and `late` outlive it; late events are appended there, with their input's number as the window.
// Errors: as store::Expression::compile().
Result<std::unique_ptr<Deriver>> open_join_deriver(const FlowPlan& plan, stream::IntervalJoin& join,
                                                   std::vector<stream::LateRow>& late);

}  // namespace weir::apply
