// Saved queries and dashboards in a plan. Nothing depends on them, so they need no order, and a plan never drops one.
#pragma once

#include "statement/plan.h"
#include "statement/plans/pipeline.h"

#include <vector>

namespace weir::statement {

std::vector<PipelineObject> take_saved(std::vector<PipelineObject>& listed);  // moves them out of `listed`

// Adds a step for each, after the other changes. `trial` has taken `steps` already.
void add_saved_steps(const Context& running, const Context& trial, const auth::Caller& caller,
                     const PlanRequest& request, const std::vector<PipelineObject>& saved,
                     std::vector<PlanStep>& steps);

}  // namespace weir::statement
