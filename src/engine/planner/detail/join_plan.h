// From a derived stream's JOIN with another stream, or its calls with OVER (over_plan.cc), to the plan of its operator,
// and what the planners of flows share. Private to the room.
#pragma once

#include "base/result.h"
#include "planner/flow_plan.h"
#include "sql/flow.h"
#include "sql/flow_expressions.h"
#include "sql/joined_row.h"
#include "stream/interval_join.h"
#include "stream/over.h"
#include "types/type.h"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace weir::apply {

Error refusal_at(std::int64_t position, const auto&... why) {
    return {Errc::invalid_argument, concat(why...), 0, position};
}

// Binds it, and refuses constants that would make it fail for every event. Errors: invalid_argument with a position.
Result<sql::BoundExpression> bind_checked(sql::FlowExpressions& expressions, const sql::Placed& bound,
                                          const record::Schema& schema, const sql::TableShape& shape, sql::Role role);
// Errors: invalid_argument with `why`, at its COLLATE.
Status refuse_collation(const sql::Placed& value, const char* why);
// Of a column that holds values of this type of the binder.
types::Type column_type(const std::string& bound_type);
// Of a duration or a number. Nothing: it is no such constant, or beyond a century.
std::optional<std::int64_t> constant_ms(const std::string& text);

// Makes a bound expression ready for SQLite.
using PlanExpression = std::function<Result<sql::BoundExpression>(const sql::Placed& bound, sql::Role role)>;

// The query's first join is with a stream, and `left` is the schema of its first source. Its `columns` are left to
// kept_columns(). Errors: invalid_argument with a position, and those of `expression`.
Result<stream::IntervalJoinPlan> plan_stream_join(const sql::FlowQuery& query, const record::Schema& left,
                                                  const sql::JoinedRow& row, int semantics,
                                                  const PlanExpression& expression);

// Gives `row` a column for each call, and makes the query's items read those. WHERE moves into the plan, because it
// applies first. Its `columns` are left to kept_columns(). Nothing: the query has no OVER.
// Errors: invalid_argument, unsupported; with a position.
Result<std::optional<stream::OverPlan>> plan_over(sql::FlowQuery& query, sql::JoinedRow& row,
                                                  sql::FlowExpressions& expressions);

// Waiting events keep the columns that `condition_sql` and the projection read, and no others. Errors: as
// Expression::compile().
Result<std::vector<stream::JoinedColumn>> kept_columns(const sql::JoinedRow& row, const std::string& condition_sql,
                                                       const ProjectionPlan& projection);

}  // namespace weir::apply
