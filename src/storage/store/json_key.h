// The texts that weir_json_key() makes. They sort as the values from JSON that they hold (value_functions.cc).
#pragma once

#include "store/value.h"

#include <string_view>

namespace weir::store {

// Returns the value that the key holds. Its text points into the key.
Value value_of_json_key(std::string_view key);

}  // namespace weir::store
