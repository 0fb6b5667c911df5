// Text that is cut to a length, so that it stays UTF-8.
#pragma once

#include <cstddef>
#include <string_view>

namespace weir {

// At most `bytes` bytes of `text`, cut between characters.
inline std::string_view cut_utf8(std::string_view text, std::size_t bytes) {
    if (text.size() <= bytes) return text;
    while (bytes > 0 && (static_cast<unsigned char>(text[bytes]) & 0xC0) == 0x80)
        --bytes;
    return text.substr(0, bytes);
}

}  // namespace weir
