// The literals that a text must contain to match a regular expression, whatever its letter case. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir::store {

// Appends `text` with one character in the place of all those that RE2 takes as equal when it ignores case. For ASCII
// that is the small letter. Bytes that are not UTF-8 stay.
void append_case_folded(std::string_view text, std::string& out);

// Once it is folded, a text that matches contains at least one literal of each list. The literals are folded, and have
// three bytes or more. A pattern that SQL refuses has no lists.
std::vector<std::vector<std::string>> required_literals(std::string_view pattern);

}  // namespace weir::store
