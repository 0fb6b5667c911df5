// Definitions as people write them. A stored definition also has what the server has added to keep its meaning fixed:
// EXACT, SEMANTICS, PRINTED, the versions of time zones, and the numbers and earlier DEFAULTs of columns.
#pragma once

#include "record/schema.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <string>
#include <vector>

namespace weir::sql {

// These return a statement of several lines, without a ';'. Without `lists_columns`, a derived stream or table has only
// its SELECT, its key and its RETAIN.
std::string written_text(CreateStream stream, bool lists_columns);
std::string written_text(CreateView view);
// Returns a column as ADD COLUMN takes it.
std::string written_column(record::Column column, bool is_of_table);
// Returns a column with the NOT NULL and the CHECK that its statement had.
record::Column column_as_written(record::Column column, bool is_of_table);
// Returns its type with FORMAT and ZONE.
std::string written_type(const record::Column& column);

// Returns the tokens of each term of GROUP BY that is not the window's, with names in lower case. Apply compares these
// before format 6, so they must not change. All others compare trees (same_definition.h).
std::vector<std::string> group_tokens(const CreateView& view);

}  // namespace weir::sql
