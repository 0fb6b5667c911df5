// The definition of a stream AS CHANGES OF a view or a table: its columns, its key and its retention.
//
// It has the columns of its source. Those of the key are FROM KEY, so a tombstone has them too. It gains the columns
// that its source gains, and its source cannot lose, rename or retype one, except for a wider type.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/joined_row.h"
#include "sql/stream_statements.h"

#include <optional>
#include <string>

namespace weir::apply {

// As settle_flow(). Errors: not_found, invalid_argument.
Result<sql::CreateStream> settle_changes(sql::CreateStream statement, const sql::CreateStream* present,
                                         const sql::FindStream& find);

// Returns the source of a settled statement. Errors: not_found; invalid_argument, if its columns or its key differ.
Result<record::StreamPtr> source_of_changes(const sql::CreateStream& statement, const sql::FindStream& find);

// Gives the stream the retention that goes with its source's KEEP.
void retain_as_kept(sql::CreateStream& statement, const record::Stream& source);

// Returns the column by which KEEP removes the source's rows, if it has windows or is a rollup.
std::optional<std::string> window_column_of(const record::Stream& source);

}  // namespace weir::apply
