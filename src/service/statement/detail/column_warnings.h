// What CREATE and ALTER tell about columns that may not hold what their author expects.
#pragma once

#include "statement/detail/run.h"

#include <string>
#include <vector>

namespace weir::statement {

// Warns of JSON columns in a key, and of UUID columns that are held as TEXT. `stream` is the one that was created.
std::vector<std::string> warnings_of_columns(const sql::CreateStream& create, const record::Stream& stream);
// Counts the stored values that a column cannot read after this ALTER, which was applied at `index`. Also warns
// of a column that looks for JSON where the events have it as a string.
std::vector<std::string> warnings_of_unread_values(const Run& run, const sql::AlterStream& alter, LogIndex index);
// Before an ALTER that changes a column's type: warns of the flows that have read some of its stored values as NULL.
std::vector<std::string> warnings_of_missed_values(const Run& run, const sql::AlterStream& alter);
// After ADD COLUMN: warns of stored values that a new column cannot read. It samples the first and the recent events,
// so that the statement stays quick on a large stream. Also warns of an INTEGER in a stream that rejects no event.
void warn_of_misfit_values(const Run& run, const sql::AlterStream& alter, Outcome& outcome);

}  // namespace weir::statement
