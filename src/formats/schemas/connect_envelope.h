// The envelope of Kafka Connect's JsonConverter: {"schema": ..., "payload": ...}. Its schema names the logical types of
// Connect and Debezium, without which a DATE is a count of days and a DECIMAL is base64.
#pragma once

#include "base/result.h"

#include <string>
#include <string_view>

namespace weir::schemas {

// Returns the payload, with dates, times and decimals as text. Other JSON is returned as it is, and so is a value that
// does not fit its type. Flows call it, so its results must not change. Errors: invalid_argument (not JSON), too_large.
Result<std::string> connect_payload(std::string_view json);

}  // namespace weir::schemas
