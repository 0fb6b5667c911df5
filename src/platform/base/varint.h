// Integers of variable length, as Protobuf, Avro, Thrift and Kafka's records write them: seven bits a byte, lowest
// first.
#pragma once

#include "base/wire.h"

#include <cstdint>
#include <string>

namespace weir {

// Zigzag keeps small negative numbers short: 0, -1, 1, -2 become 0, 1, 2, 3.
constexpr std::uint64_t to_zigzag(std::int64_t value) {
    return static_cast<std::uint64_t>(value) << 1 ^ static_cast<std::uint64_t>(value >> 63);
}
constexpr std::int64_t from_zigzag(std::uint64_t value) {
    return static_cast<std::int64_t>(value >> 1 ^ (0 - (value & 1)));
}

inline void append_varint(std::string& out, std::uint64_t value) {
    for (; value >= 0x80; value >>= 7)
        out += static_cast<char>(value | 0x80);
    out += static_cast<char>(value);
}
inline void append_zigzag(std::string& out, std::int64_t value) {
    append_varint(out, to_zigzag(value));
}

// Reads at most ten bytes, and drops bits beyond 64. protobuf::Reader refuses them.
inline std::uint64_t read_varint(WireReader& in) {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const std::uint8_t byte = in.u8();
        value |= std::uint64_t{byte & 0x7fU} << shift;
        if (byte < 0x80) break;
    }
    return value;
}
inline std::int64_t read_zigzag(WireReader& in) {
    return from_zigzag(read_varint(in));
}

}  // namespace weir
