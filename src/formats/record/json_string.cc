#include "record/json_string.h"

#include "base/json_text.h"

namespace weir::record {

void append_json_string(std::string_view text, std::string& out) {
    weir::append_json_string(out, text, JsonStyle::stored);
}

std::size_t json_string_bytes(std::string_view text) {
    std::size_t bytes = 2;
    for (const char c : text)
        bytes += static_cast<unsigned char>(c) < 0x20 ? 6 : c == '"' || c == '\\' ? 2 : 1;
    return bytes;
}

}  // namespace weir::record
