// Cutting and writing UTF-8.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace weir {

// At most `bytes` bytes of `text`, cut between characters.
inline std::string_view cut_utf8(std::string_view text, std::size_t bytes) {
    if (text.size() <= bytes) return text;
    while (bytes > 0 && (static_cast<unsigned char>(text[bytes]) & 0xC0) == 0x80)
        --bytes;
    return text.substr(0, bytes);
}

inline void append_code_point(std::string& out, char32_t point) {
    const int more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    out += static_cast<char>(more == 0 ? point : (0xff80U >> more) | point >> (6 * more));
    for (int i = more - 1; i >= 0; --i)
        out += static_cast<char>(0x80 | (point >> (6 * i) & 0x3f));
}

}  // namespace weir
