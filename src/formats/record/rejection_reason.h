// The reason for an error about a rejected event.
#pragma once

#include "base/result.h"
#include "record/json.h"
#include "record/schema.h"

#include <string_view>

namespace weir::record {

// Returns null_violation, check_violation, numeric_overflow or invalid_value. `message` is that of the Rejection.
Reason reason_of_rejection(const Schema& schema, Reject reject, std::string_view message);

}  // namespace weir::record
