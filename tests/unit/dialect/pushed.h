// For the tests of Prometheus and Loki.
#pragma once

#include "base/protobuf.h"
#include "shown.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::dialect::test {

inline std::string bytes_at(std::uint32_t number, std::string_view bytes) {
    std::string out;
    protobuf::Writer(out).bytes(number, bytes);
    return out;
}

inline std::string varint_at(std::uint32_t number, std::uint64_t value) {
    std::string out;
    protobuf::Writer(out).varint(number, value);
    return out;
}

inline std::string label_at(std::uint32_t number, std::string_view name, std::string_view value) {
    return bytes_at(number, bytes_at(1, name) + bytes_at(2, value));
}

inline std::string shown_without_ids(const Result<record::Translated>& made) {
    constexpr std::string_view id = R"(,"event_id":")";
    std::string text = shown(made);
    for (std::size_t at = text.find(id); at != text.npos; at = text.find(id, at))
        text.erase(at, id.size() + 17);
    return text;
}

inline std::string only_dead(const std::string& bytes) {
    return "\ndead 0: " + bytes + '\n';
}

}  // namespace weir::dialect::test
