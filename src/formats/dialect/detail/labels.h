// The pairs of a name and a value that Prometheus and Loki send.
#pragma once

#include "base/protobuf.h"

#include <cstddef>
#include <optional>
#include <string_view>

namespace weir::dialect {

inline constexpr std::size_t labels_max = 1000;  // of one series or Loki stream

struct Label {
    std::string_view name, value;
};

// {1: name, 2: value}. The result points into the field's bytes.
inline std::optional<Label> label_of(const protobuf::Field& message) {
    Label label;
    protobuf::Reader in(message.bytes);
    for (protobuf::Field field; in.next(field);) {
        if (field.number > 2) continue;
        if (field.type != protobuf::Type::bytes) return std::nullopt;
        (field.number == 1 ? label.name : label.value) = field.bytes;
    }
    return in.ok() && !label.name.empty() ? std::optional(label) : std::nullopt;
}

}  // namespace weir::dialect
