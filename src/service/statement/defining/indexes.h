// The steps of `weir apply` for indexes. The statements themselves are declared in detail/run.h.
#pragma once

#include "statement/context.h"
#include "statement/plan.h"
#include "statement/plans/pipeline.h"

#include <vector>

namespace weir::statement {

// Takes the indexes out of the objects that a file lists.
std::vector<PipelineObject> take_indexes(std::vector<PipelineObject>& listed);
// Adds their steps behind all other changes, which the catalog of `trial` has had. Unlisted indexes get none.
void add_index_steps(const Context& trial, const auth::Caller& caller, const std::vector<PipelineObject>& indexes,
                     std::vector<PlanStep>& steps);

}  // namespace weir::statement
