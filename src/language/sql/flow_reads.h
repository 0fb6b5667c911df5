// What a flow reads, and its definition after those columns have been renamed.
#pragma once

#include "base/result.h"
#include "binder/reads.h"
#include "sql/joined_row.h"
#include "sql/view_statements.h"

#include <string>
#include <vector>

namespace weir::sql {

// Returns what FROM and JOIN give to the expressions of a derived stream, a table, or a view that groups a stream.
std::vector<NamedShape> flow_sources(const std::string& stream, const std::string& alias,
                                     const std::vector<Join>& joins, const FindStream& find);
// Returns all that a flow reads. Spans are within its single expressions. Errors: those of the parser.
Result<std::vector<ColumnRead>> flow_reads(const FlowQuery& query, const FindStream& find);
Result<std::vector<ColumnRead>> flow_reads(const CreateView& view, const FindStream& find);

// Returns the text of each argument of an aggregate with DISTINCT, or of hll(). The view remembers their values.
std::vector<std::string> distinct_arguments(const CreateView& view);

// As renamed_in_query(). They leave `printed` as it is.
Result<FlowQuery> renamed_in_flow(FlowQuery query, const FindStream& find, const Renaming& renaming);
Result<CreateView> renamed_in_flow(CreateView view, const FindStream& find, const Renaming& renaming);

}  // namespace weir::sql
