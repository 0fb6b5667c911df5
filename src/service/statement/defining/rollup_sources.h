// A new rollup starts with the windows that its source still has. If some are gone, its statement must accept that.
#pragma once

#include "base/result.h"
#include "sql/view_statements.h"
#include "statement/context.h"

namespace weir::statement {

// It passes every view that is no new rollup. `context` is that of the running shard, also in a plan.
// Errors: conflict, io, corrupt.
Status check_source_has_its_windows(const Context& context, const sql::CreateView& create);

}  // namespace weir::statement
