// Whether the stored values of a stream or table fit the types that an ALTER gives its columns.
#pragma once

#include "base/result.h"
#include "sql/stream_statements.h"
#include "statement/detail/run.h"

#include <string>

namespace weir::statement {

// Names a stored value that does not fit, or says why the values could not be read. Empty: all fit. `alter` is settled,
// and applies to `definition`, which in a plan is ahead of the stored one. Cost: it may read all events or rows.
std::string misfit_of_new_types(const Run& run, const record::Stream& definition, const sql::AlterStream& alter);

// Errors: conflict.
Status check_new_types(const Run& run, const sql::AlterStream& alter);

}  // namespace weir::statement
