// Text as a JSON string.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace weir::record {

// Appends `text` in quotes. Bytes that are no UTF-8 stay: the decoder refuses them, and the dead letter keeps them.
void append_json_string(std::string_view text, std::string& out);
// How many bytes that appends.
std::size_t json_string_bytes(std::string_view text);

}  // namespace weir::record
