// What json_each gives in a flow. Private to the room.
#pragma once

#include "base/result.h"

#include <functional>
#include <string_view>

namespace weir::apply {

// Both are JSON. `key` is a member's name or an element's index, and has no data if the document is a single value.
using OnElement = std::function<Status(std::string_view key, std::string_view value)>;

// As SQLite's json_each, but what is no JSON has no elements: an event must not stop a flow.
// Errors: those of on_element.
Status for_each_element(std::string_view json, const OnElement& on_element);
// Returns the name that SQLite's json_each gives to the type of this value.
std::string_view json_type_name(std::string_view value);

}  // namespace weir::apply
