// A value of any type in two words and a text, and which of two an extreme, a first or an arg_max keeps. Private to
// stream/.
#pragma once

#include "store/value.h"

#include <compare>
#include <cstdint>
#include <string_view>

namespace weir::stream::detail {

// tag: 0 nothing, else the value's type + 1. Text and blobs are not in the words.
constexpr std::uint64_t held_tag_max = static_cast<std::uint64_t>(store::ValueType::blob) + 1;

store::Value held_value(std::uint64_t tag, std::uint64_t number, std::string_view text);
void hold_value(const store::Value& value, std::uint64_t& tag, std::uint64_t& number);

// `value` is not NULL.
bool replaces_extreme(bool is_min, const store::Value& value, const store::Value& present);

// Words of a first or last: tag | event time | partition | offset | number. No two records share a position.
constexpr std::uint32_t position_words = 5;

struct RowPosition {
    std::int64_t event_time_ms = 0;
    std::uint64_t partition = 0;
    std::int64_t offset = 0;
    auto operator<=>(const RowPosition&) const = default;
};

inline RowPosition held_position(const std::uint64_t* words) {
    return {static_cast<std::int64_t>(words[1]), words[2], static_cast<std::int64_t>(words[3])};
}
inline void hold_position(const RowPosition& position, std::uint64_t* words) {
    words[1] = static_cast<std::uint64_t>(position.event_time_ms);
    words[2] = position.partition;
    words[3] = static_cast<std::uint64_t>(position.offset);
}

inline bool replaces_position(bool is_first, const std::uint64_t* present, const RowPosition& position) {
    return present[0] == 0 || is_first == (position < held_position(present));
}

// Words of arg_max(x, y) and arg_min(x, y): those of a position with its x, then tag and number of y.
constexpr std::uint32_t argument_words = position_words + 2;

// `by` is the row's y, not NULL; `present_by` the text of the present one.
bool replaces_argument(bool is_max, const store::Value& by, const RowPosition& position, const std::uint64_t* present,
                       std::string_view present_by);

}  // namespace weir::stream::detail
