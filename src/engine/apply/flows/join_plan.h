// From a derived stream's JOIN with another stream to the plan of its operator. Private to the room.
#pragma once

#include "apply/flow_plan.h"
#include "base/result.h"
#include "sql/flow.h"
#include "sql/joined_row.h"
#include "stream/interval_join.h"

#include <functional>
#include <string>

namespace weir::apply {

// Makes a bound expression ready for SQLite.
using PlanExpression = std::function<Result<std::string>(const sql::Placed& bound, sql::Role role)>;

// The query's first join is with a stream, and `left` is the schema of its first source. keep_columns() must follow.
// Errors: invalid_argument with a position, and those of `expression`.
Result<stream::IntervalJoinPlan> plan_stream_join(const sql::FlowQuery& query, const record::Schema& left,
                                                  const sql::JoinedRow& row, const PlanExpression& expression);

// Waiting events keep the columns that ON and the projection read, and no others. Errors: as Expression::compile().
Status keep_columns(stream::IntervalJoinPlan& join, const sql::JoinedRow& row, const ProjectionPlan& projection);

}  // namespace weir::apply
