// The JSON object that a request or a message of the control plane is, as nlohmann/json has it.
#pragma once

#include "base/json.h"
#include "base/result.h"

#include <string_view>

namespace weir::http {

// Errors, all invalid_argument: `wanted` where the text is no object at all, else what is wrong and where: not JSON,
// nested deeper than limits::json_depth_max, a number that no double holds, a member that is there twice (which of the
// two was meant nobody knows). Pure function.
Result<Json> read_json_object(std::string_view text, std::string_view wanted);

}  // namespace weir::http
