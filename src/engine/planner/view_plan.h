// From the text of CREATE MATERIALIZED VIEW to what the operator and the tables need.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "binder/rewrite.h"
#include "record/stream.h"
#include "sql/flow_expressions.h"
#include "sql/view_statements.h"
#include "stream/aggregation.h"

#include <string>
#include <vector>

namespace weir::apply {

// One column of the view, in the SELECT list's order.
struct ViewColumn {
    std::string name;
    std::string type;      // "TIMESTAMP", "INTEGER" ...; "" when an expression decides a row at a time
    std::size_t slot = 0;  // in the operator's row: keys, aggregates, then computed columns
};

// What follows the name of a table for such rows. Its affinities are part of what a value becomes.
std::string rows_columns_ddl(const std::vector<ViewColumn>& columns, std::string_view more_columns = {});

// The SQL table for the rows of a view or a table, with an index on the columns `key`.
std::string rows_table_ddl(ObjectId id, const std::vector<ViewColumn>& columns, const std::vector<std::size_t>& key,
                           std::string_view more_columns = {});

struct ViewPlan {
    stream::AggregationPlan aggregation;
    std::vector<ViewColumn> columns;
    bool row_per_group = true;  // each group has its row at once and for ever: no HAVING, FINAL, EVERY, KEEP or SESSION
    std::uint32_t revision = 0;  // of its definition
};

// `statement` is settled. Errors: invalid_argument (no such column, an expression that does not compile), forbidden
// (not deterministic); with the place in the text that `statement` was parsed from.
Result<ViewPlan> plan_view(const record::Stream& stream, const sql::CreateView& statement, sql::FlowExpressions& flow);

}  // namespace weir::apply
