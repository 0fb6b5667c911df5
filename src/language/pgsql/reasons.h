// What an error's reason means on the PostgreSQL port.
#pragma once

#include "base/result.h"

#include <string_view>

namespace weir::pgsql {

// The SQLSTATE. Empty: the reason has none of its own, and the error's code decides.
std::string_view state_of(Reason reason);

}  // namespace weir::pgsql
