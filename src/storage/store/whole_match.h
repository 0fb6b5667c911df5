// Matches whole texts against a regular expression, with the syntax and the limits of those in SQL.
#pragma once

#include "base/result.h"

#include <functional>
#include <string_view>

namespace weir::store {

using WholeMatch = std::function<bool(std::string_view text)>;

// Errors: invalid_argument.
Result<WholeMatch> compile_whole_match(std::string_view pattern);

}  // namespace weir::store
