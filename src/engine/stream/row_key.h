// The group that a row of a view belongs to, read from the row's key.
#pragma once

#include "store/value.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::stream {

// The values of the GROUP BY terms that are not the window's, in their order. Texts point into `key` or `scratch`.
// False: it is no key.
bool row_key_values(std::string_view key, std::vector<store::Value>& values, std::vector<std::string>& scratch);
// Adds a value to a key. Keys of as many values sort as SQL orders those, and none begins with another.
void append_key_value(std::string& key, const store::Value& value);

}  // namespace weir::stream
