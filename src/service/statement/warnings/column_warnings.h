// What CREATE and ALTER tell about columns that may not hold what their author expects.
#pragma once

#include "base/warning.h"
#include "statement/detail/run.h"

#include <string>
#include <vector>

namespace weir::statement {

// Returns a doubt for each JSON column in the PRIMARY KEY of a table that is about to be created.
Warnings json_key_doubts(const sql::CreateStream& create);
// Warns of JSON and DECIMAL columns in a key, and of UUID columns that are held as TEXT. `stream` is the new one.
Warnings warnings_of_columns(const sql::CreateStream& create, const record::Stream& stream);
// Before an ALTER that changes a column's type: warns of the flows that have read some of its stored values as NULL.
Warnings warnings_of_missed_values(const Run& run, const sql::AlterStream& alter);
// Warns of stored values that the stream's new or changed columns read as NULL. Every statement that gives a column a
// type or a path calls it after it has run. `before` is null if the stream is new.
void warn_of_unread_values(const Run& run, const record::StreamPtr& before, const std::string& name, Outcome& outcome);

}  // namespace weir::statement
