// The warning of an ALTER STREAM whose new column misses a member of the stored events only by its spelling.
#pragma once

#include "statement/detail/run.h"

namespace weir::statement {

// Looks at the first stored events, and at those of the last hour. It is called after `alter` has run.
void warn_of_stored_members(const Run& run, const sql::AlterStream& alter, Outcome& outcome);

}  // namespace weir::statement
