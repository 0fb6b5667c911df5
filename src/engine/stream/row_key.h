// The group that a row of a view belongs to, read from the row's key.
#pragma once

#include "base/result.h"
#include "store/value.h"

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream {

// The values of the GROUP BY terms that are not the window's, in their order. Texts point into `key` or `scratch`.
// False: it is no key.
bool row_key_values(std::string_view key, std::vector<store::Value>& values, std::vector<std::string>& scratch);
// Adds a value to a key. Keys of as many values sort as SQL orders those, and none begins with another.
void append_key_value(std::string& key, const store::Value& value);

// A member's 9 and "9" are one group. Sinks and joins read a group's key, so it has the spelling of the event that
// began the group, and a key that has no group yet must look for one under its other spellings.
//
// Returns all of those, the key's own first. `members` are ascending parts of the key, which has no window. Beyond the
// sixth member that has two spellings, every key has the number, so that there are at most 64.
std::vector<std::string> key_spellings(std::string_view key, const std::vector<std::size_t>& members);
// Returns the first of them that has a group, or else the first.
Result<std::string> known_spelling(std::string key, const std::vector<std::size_t>& members,
                                   const std::function<Result<bool>(const std::string& key)>& has_group);

}  // namespace weir::stream
