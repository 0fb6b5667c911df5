// Checking, cutting and writing UTF-8.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace weir {

constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";

// Bytes of the UTF-8 sequence at `p` (RFC 3629: no overlong forms, no surrogates, nothing above U+10FFFF); 0: not one.
inline std::size_t utf8_length(const char* p, std::size_t left) {
    auto byte = [&](std::size_t i) { return static_cast<unsigned char>(p[i]); };
    auto tail = [&](std::size_t i) { return i < left && (byte(i) & 0xC0) == 0x80; };
    const unsigned lead = byte(0);
    if (lead < 0x80) return 1;
    if (lead < 0xC2) return 0;
    if (lead < 0xE0) return tail(1) ? 2 : 0;
    if (lead < 0xF0) {
        if (!tail(1) || !tail(2)) return 0;
        if (lead == 0xE0 && byte(1) < 0xA0) return 0;
        if (lead == 0xED && byte(1) > 0x9F) return 0;
        return 3;
    }
    if (lead > 0xF4 || !tail(1) || !tail(2) || !tail(3)) return 0;
    if (lead == 0xF0 && byte(1) < 0x90) return 0;
    if (lead == 0xF4 && byte(1) > 0x8F) return 0;
    return 4;
}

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
