// From the calls with OVER of a derived stream to the plan of its operator. Private to the room.
#pragma once

#include "apply/flows/join_plan.h"
#include "base/result.h"
#include "sql/flow.h"
#include "sql/flow_expressions.h"
#include "sql/joined_row.h"
#include "stream/over.h"

#include <optional>

namespace weir::apply {

// Gives `row` a column for each call, and makes the query's items read those. WHERE moves into the plan, because it
// applies first. Its `columns` are left to kept_columns(). Nothing: the query has no OVER.
// Errors: invalid_argument, unsupported; with a position.
Result<std::optional<stream::OverPlan>> plan_over(sql::FlowQuery& query, sql::JoinedRow& row,
                                                  sql::FlowExpressions& expressions);

}  // namespace weir::apply
