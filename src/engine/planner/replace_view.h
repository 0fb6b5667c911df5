// Whether a view can be replaced under the flows that read it. This follows from definitions alone, so apply and a plan
// of changes decide alike. apply/altering/replace.cc has the checks that need the state of a shard.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "definitions/definitions.h"
#include "log/objects.h"
#include "planner/flow_plan.h"
#include "sql/view_statements.h"

#include <cstddef>
#include <string_view>
#include <vector>

namespace weir::apply {

constexpr std::size_t chain_flows_max = 8;

// Checks that each reader of `old` can go on with its state once the settled `next` has the name, and that KEEP HISTORY
// fits both definitions. Returns the readers whose statements change, because their columns have other numbers.
// Errors: conflict (names all readers that are in the way), too_large, and those of plan_flow() for `next`.
Result<std::vector<log::Restated>> check_replacement(const Definitions& present, const ViewDefinition& old,
                                                     const sql::CreateView& next);

// Returns for each column of `next` the column of `old` whose values it keeps, or -1. Both group a stream. After ADD or
// DROP COLUMN, that is the same column. With KEEP HISTORY it is one with an equal expression, or else with its name.
std::vector<int> kept_view_columns(const sql::CreateView& old, const sql::CreateView& next, Format in_force);

// Whether a row view can go on with its state under the second plan.
bool has_same_steps(const FlowPlan& before, const FlowPlan& after);

// Returns the conflict of a flow that is to read one of its own readers.
Error reads_in_circle(std::string_view flow, std::string_view source);

// Whether KEEP HISTORY and ADD COLUMN treat the view's buckets of event time as they treat windows.
bool groups_by_buckets(const Definitions& present, const sql::CreateView& view);
// Returns the definition for the log, where KEEP HISTORY replaces such a view (apply/altering/view_columns.cc).
// Errors: conflict, invalid_argument.
Result<sql::CreateView> with_kept_buckets(const ViewDefinition& old, const sql::CreateView& next, bool says_semantics);

}  // namespace weir::apply
