// Decides which column of PostgreSQL fills which column of a mirror, and follows migrations. A column of PostgreSQL is
// known by its number, and a column of the mirror by its path, so either side can be renamed. A column of
// PostgreSQL that takes the name of a dropped one also takes its readers.
//
// The mirror is altered before the table's state is stored, so each step can be repeated. Owner: the process's main
// thread.
#pragma once

#include "connect/worker/slot_store.h"

#include <span>
#include <string>

namespace weir::connect {

// The columns of a mirror's rows, without _deleted.
std::span<const record::Column> row_columns(const record::Stream& mirror);
const record::Column* column_at(const record::Stream& mirror, const std::string& path);  // null: there is none

// Brings the columns of `table.state` up to those of `now`, and alters `table.stream` if the source has created it.
// Returns whether a column now lacks values that only a copy brings.
// Errors: unsupported (the mirror does not fit), overloaded (it cannot be altered now), and those of Job.
Result<bool> follow_columns(SlotTable& table, const target::PostgresTable& now);

// Gives the columns of `state` the numbers that the columns of the same names have in `now`. That is for a table which
// was created again, because its numbers say nothing about the earlier ones.
void match_columns_by_name(SourceTable& state, const target::PostgresTable& now);

// Returns the present columns of PostgreSQL whose names the mirror uses for other values.
std::vector<std::string> misnamed_columns(const SlotTable& table);

// Names the columns that only one side has, and those that hold a value less exactly than PostgreSQL does.
std::string warning_of_columns(const SlotTable& table);

}  // namespace weir::connect
