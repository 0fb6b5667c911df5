// Rows for a table whose keys must be new, as those of a plain INSERT or COPY. The keys are looked up, and the leader
// refuses the rows if one of those keys has changed since (table_rows.h). So of two clients with one key, one fails.
//
// Both functions ignore the rows that the table rejects, and look the keys up in Request::pool.
// Errors: already_exists with Reason::repeated_key, which ends with `advice`; recovering.
#pragma once

#include "statement/detail/run.h"

#include <string>
#include <string_view>

namespace weir::statement {

// Stores all rows or none.
replica::IngestOutcome insert_new_rows(const Run& run, const record::StreamPtr& table, const std::string& lines,
                                       std::string_view advice);

// Returns the rows for a transaction, whose COMMIT checks the keys again. Request::earlier counts as stored.
Result<HeldRows> hold_new_rows(const Run& run, const record::StreamPtr& table, std::string lines,
                               std::string_view advice);

}  // namespace weir::statement
