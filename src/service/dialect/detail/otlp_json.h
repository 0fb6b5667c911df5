// OTLP/JSON to OTLP/protobuf, so that one reader makes the events of both.
#pragma once

#include "base/result.h"
#include "dialect/detail/otlp_schema.h"

#include <string>
#include <string_view>

namespace weir::dialect::otlp {

// Unknown members are ignored, as the specification demands. A record that cannot be read is passed on in
// unreadable_json_field. Errors: invalid_argument (something outside of the records cannot be read), too_large.
Result<std::string> protobuf_of_json(std::string_view json, const Message& request);

}  // namespace weir::dialect::otlp
