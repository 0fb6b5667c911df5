#include "record/json_string.h"

namespace weir::record {

void append_json_string(std::string_view text, std::string& out) {
    constexpr std::string_view digits = "0123456789abcdef";
    out += '"';
    std::size_t taken = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        const auto byte = static_cast<unsigned char>(c);
        if (byte >= 0x20 && c != '"' && c != '\\') continue;
        out += text.substr(taken, i - taken);
        taken = i + 1;
        out += '\\';
        if (byte >= 0x20) {
            out += c;
        } else {
            out += "u00";
            out += digits[byte >> 4];
            out += digits[byte & 15];
        }
    }
    out += text.substr(taken);
    out += '"';
}

std::size_t json_string_bytes(std::string_view text) {
    std::size_t bytes = 2;
    for (const char c : text)
        bytes += static_cast<unsigned char>(c) < 0x20 ? 6 : c == '"' || c == '\\' ? 2 : 1;
    return bytes;
}

}  // namespace weir::record
