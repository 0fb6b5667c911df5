// Standard base64 with padding (RFC 4648).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir {

inline void append_base64(std::string& out, std::string_view bytes) {
    constexpr const char* alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    std::size_t i = 0;
    auto byte = [&](std::size_t k) { return static_cast<std::uint32_t>(static_cast<unsigned char>(bytes[k])); };
    for (; i + 2 < bytes.size(); i += 3) {
        const std::uint32_t v = byte(i) << 16 | byte(i + 1) << 8 | byte(i + 2);
        const std::array<char, 4> four{alphabet[v >> 18], alphabet[v >> 12 & 63], alphabet[v >> 6 & 63],
                                       alphabet[v & 63]};
        out.append(four.data(), 4);
    }
    const std::size_t left = bytes.size() - i;
    if (left == 0) return;
    const std::uint32_t v = byte(i) << 16 | (left == 2 ? byte(i + 1) << 8 : 0u);
    out += alphabet[v >> 18];
    out += alphabet[v >> 12 & 63];
    out += left == 2 ? alphabet[v >> 6 & 63] : '=';
    out += '=';
}

}  // namespace weir
