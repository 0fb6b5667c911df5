// What some SQL functions and operators compute, for scans that work on columns without SQLite. The functions that
// SQLite calls use the same code.
#pragma once

#include "record/json_look_up.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::store {

// A long double holds every 64-bit integer.
inline long double wide(const Value& number) {
    return number.type == ValueType::real ? static_cast<long double>(number.real)
                                          : static_cast<long double>(number.integer);
}

// SQLite's order of values: NULL, numbers, text by its bytes, blobs. Below zero: `a` comes first.
inline int order_of(const Value& a, const Value& b) {
    if (a.type == ValueType::integer && b.type == a.type) return (a.integer > b.integer) - (a.integer < b.integer);
    const auto rank = [](const Value& v) {
        return static_cast<int>(v.type == ValueType::real ? ValueType::integer : v.type);
    };
    if (rank(a) != rank(b)) return rank(a) - rank(b);
    if (a.type == ValueType::text || a.type == ValueType::blob) {
        const int order = a.text.compare(b.text);
        return order < 0 ? -1 : order > 0 ? 1 : 0;
    }
    return wide(a) < wide(b) ? -1 : wide(a) > wide(b) ? 1 : 0;
}

// What `->>` gives for a piece that is not malformed. Text points into the piece or into `scratch`.
Value value_of_piece(const record::JsonPiece& piece, std::string& scratch);

Value json_of_piece(const record::JsonPiece& piece, std::string& scratch);  // the same for `->`
// Where the right operand of `->` or `->>` leads: the first way that finds something counts. nullopt: it is a bad path.
std::optional<std::vector<record::JsonLookUp>> json_ways(std::string_view operand, bool is_integer);

// `text LIKE pattern` in a query. Empty: the pattern is too long.
std::function<bool(std::string_view text)> like_matcher(std::string_view pattern);

Value group_key_of(const Value& member);  // weir_group_key()

std::int64_t length_of(std::string_view text);  // length(): in characters

enum class Rank : std::uint8_t { continuous, discrete, discrete_real };
// The percentile `share` of `count` numbers, of which there is at least one. `at(i)` is the i-th in their order.
Value percentile_of(Rank rank, double share, std::uint64_t count, bool are_whole,
                    const std::function<long double(std::uint64_t)>& at);

// The states of one aggregate of aggregate_functions.cc, for many groups.
class GroupStates {
  public:
    // Null: there is none with this name. Percentiles have none.
    static std::unique_ptr<GroupStates> make(std::string_view name);
    virtual ~GroupStates() = default;

    virtual void resize(std::size_t groups) = 0;
    // One row for each of `groups`, in the order of the rows. `arguments` has those of one row after the other: numbers
    // or NULL where the aggregate takes numbers, and text or NULL where it takes text.
    virtual void add(std::span<const std::uint32_t> groups, std::span<const Value> arguments) = 0;
    virtual Value result(std::size_t group) = 0;  // valid until the next call
    virtual std::size_t memory_bytes() const = 0;
};

}  // namespace weir::store
