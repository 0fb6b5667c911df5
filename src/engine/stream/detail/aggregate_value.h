// Values in accumulators: one of any type in two words and a text, which of two an extreme, a first or an arg_max
// keeps, and sums. Private to stream/.
#pragma once

#include "record/columns.h"
#include "store/exact_sum.h"
#include "store/native_functions.h"
#include "store/value.h"

#include <bit>
#include <compare>
#include <cstdint>
#include <string_view>

namespace weir::stream::detail {

using store::int128;
using store::uint128;

inline store::Value column_value(const record::ColumnBatch& batch, std::size_t column, record::ColumnType type,
                                 std::uint32_t row) {
    if (batch.columns[column].present[row] == 0) return store::Value::null();
    if (type == record::ColumnType::real) return store::Value::of(batch.real(column, row));
    if (!record::is_sliced(type)) return store::Value::of(batch.columns[column].number[row]);
    // Only text and blob have to be told apart; JSON compares as text.
    const std::string_view text = batch.text(column, row);
    return type == record::ColumnType::blob ? store::Value::of_blob(text) : store::Value::of(text);
}

// tag: 0 nothing, else the value's type + 1. Text and blobs are not in the words.
constexpr std::uint64_t held_tag_max = static_cast<std::uint64_t>(store::ValueType::blob) + 1;

inline store::Value held_value(std::uint64_t tag, std::uint64_t number, std::string_view text) {
    if (tag == 0) return store::Value::null();
    const auto type = static_cast<store::ValueType>(tag - 1);
    if (type == store::ValueType::integer) return store::Value::of(static_cast<std::int64_t>(number));
    if (type == store::ValueType::real) return store::Value::of(std::bit_cast<double>(number));
    if (type == store::ValueType::text) return store::Value::of(text);
    return type == store::ValueType::blob ? store::Value::of_blob(text) : store::Value::null();
}

inline void hold_value(const store::Value& value, std::uint64_t& tag, std::uint64_t& number) {
    tag = static_cast<std::uint64_t>(value.type) + 1;
    number = value.type == store::ValueType::integer ? static_cast<std::uint64_t>(value.integer) : 0;
    if (value.type == store::ValueType::real) number = std::bit_cast<std::uint64_t>(value.real);
}

// As store::order_of(), whose long doubles are slow on some processors.
inline int compare_values(const store::Value& a, const store::Value& b) {
    if (a.type == store::ValueType::real && b.type == a.type) return (a.real > b.real) - (a.real < b.real);
    return store::order_of(a, b);
}

// `value` is not NULL.
inline bool replaces_extreme(bool is_min, const store::Value& value, const store::Value& present) {
    if (present.type == store::ValueType::null) return true;
    const int compared = compare_values(value, present);
    if (compared != 0) return is_min == (compared < 0);
    // Equal numbers of two types: the integer stays or comes, for min as for max.
    return value.type == store::ValueType::integer && present.type == store::ValueType::real;
}

// Words of a first or last: tag | event time | rank | offset | number. No two records share a position.
constexpr std::uint32_t position_words = 5;

struct RowPosition {
    std::int64_t event_time_ms = 0;
    std::int64_t rank = 0;  // base/arrival_order.h
    std::int64_t offset = 0;
    auto operator<=>(const RowPosition&) const = default;
};

inline RowPosition held_position(const std::uint64_t* words) {
    return {static_cast<std::int64_t>(words[1]), static_cast<std::int64_t>(words[2]),
            static_cast<std::int64_t>(words[3])};
}
inline void hold_position(const RowPosition& position, std::uint64_t* words) {
    words[1] = static_cast<std::uint64_t>(position.event_time_ms);
    words[2] = static_cast<std::uint64_t>(position.rank);
    words[3] = static_cast<std::uint64_t>(position.offset);
}

inline bool replaces_position(bool is_first, const std::uint64_t* present, const RowPosition& position) {
    return present[0] == 0 || is_first == (position < held_position(present));
}

// Words of arg_max(x, y) and arg_min(x, y): those of a position with its x, then tag and number of y.
constexpr std::uint32_t argument_words = position_words + 2;

// `by` is the row's y, not NULL; `present_by` the text of the present one.
inline bool replaces_argument(bool is_max, bool takes_latest, const store::Value& by, const RowPosition& position,
                              const std::uint64_t* present, std::string_view present_by) {
    if (present[0] == 0) return true;
    const int compared =
        compare_values(by, held_value(present[position_words], present[position_words + 1], present_by));
    if (compared != 0) return is_max == (compared > 0);
    return replaces_position(!takes_latest, present, position);
}

// Sums in words: integers in 128 bits over two of them, reals as the bits of one.
inline int128 read128(const std::uint64_t* words) {
    return static_cast<int128>(static_cast<uint128>(words[1]) << 64 | words[0]);
}

inline void add128(std::uint64_t* words, int128 v) {
    const uint128 sum = static_cast<uint128>(read128(words)) + static_cast<uint128>(v);
    words[0] = static_cast<std::uint64_t>(sum);
    words[1] = static_cast<std::uint64_t>(sum >> 64);
}

inline void add_real(std::uint64_t& word, double v) {
    word = std::bit_cast<std::uint64_t>(std::bit_cast<double>(word) + v);
}

}  // namespace weir::stream::detail
