// JSON that is only looked at: nothing is made of it.
#pragma once

#include <string_view>

namespace weir::record {

// Whether `text` is exactly one JSON value (RFC 8259), nested at most 512 deep. Strings are checked for escapes and
// control bytes, not for UTF-8. Iterative.
bool is_json(std::string_view text);

}  // namespace weir::record
