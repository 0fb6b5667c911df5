// Names the column, table or function that a statement's unknown name was probably meant to be.
#pragma once

#include "base/result.h"
#include "statement/detail/run.h"

namespace weir::statement {

// Returns other errors as they are. It only names what the caller's key may see.
Error with_near_name(const Run& run, Error error);

}  // namespace weir::statement
