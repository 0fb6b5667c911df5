// The derived streams whose events wait in an operator, such as a join of two streams. Owner: the apply thread.
#pragma once

#include "apply/flow_plan.h"
#include "apply/flows/deriver.h"
#include "stream/event_operator.h"

#include <memory>
#include <string>
#include <vector>

namespace weir::apply {

// Null: the plan's events do not wait. Errors: invalid_argument, forbidden, corrupt.
Result<std::unique_ptr<stream::EventOperator>> open_event_operator(const FlowPlan& plan,
                                                                   const stream::StateBudget& budget,
                                                                   stream::StateReader& state, std::string prefix);

// `join` and `late` outlive it; late events are appended there, with their input's number as the window.
// Errors: as store::Expression::compile().
Result<std::unique_ptr<Deriver>> open_join_deriver(const FlowPlan& plan, stream::EventOperator& join,
                                                   std::vector<stream::LateRow>& late);

}  // namespace weir::apply
