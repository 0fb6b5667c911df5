// Finds all values of an event by comparing it with earlier ones. An event's shape is the bytes between its values:
//
//   {"id":  "a1"  ,"user":{"age":  31  ,"tags":  ["x"]  }}
//   ------        ---------------      --------         --
//
// A value is a string, a number, a literal or an array. Events of one shape have the same members, each in the same
// value. The shapes form a tree, so an event is compared in one pass however many there are.
// Owner: one thread.
#pragma once

#include "record/json.h"
#include "record/json_look_up.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace weir::record {

class EventShapes {
  public:
    struct Value {
        JsonPiece piece;
        // It is a string without escapes, or an integer of a few digits, which needs no further conversion.
        bool is_plain = false;
        std::int64_t integer = 0;

        std::string_view plain_text() const {
            if (piece.kind != JsonPiece::Kind::text) return {};
            return {piece.raw.data() + 1, piece.raw.size() - 2};
        }
    };
    // A column's value, as ColumnBatch has it.
    struct Cell {
        bool is_present = false;
        std::int64_t number = 0;
        std::string_view text;
    };

    explicit EventShapes(const Schema& schema);  // which outlives it
    ~EventShapes();

    // These two return the number of the event's shape, counted from 0, and then values() are those of the event.
    // nullopt: the shape is not known, or the event is not valid JSON.
    std::optional<std::size_t> match(const StoredEvent& event);
    // For an event that match() did not know. nullopt: it is no valid JSON object, or there are too many shapes.
    std::optional<std::size_t> learn(const StoredEvent& event);
    std::span<const Value> values() const { return values_; }  // in the order of the event's text

    // Whether read_columns() reads the column. The others have a DEFAULT, or need more than the value at one path.
    bool reads(std::size_t column) const;
    // Of the event that was just learnt: the object that such a column has, or an empty text.
    std::string_view object_of(std::size_t column) const;
    // The columns of the event that was just matched, as JsonDecoder::decode_stored() reads them. A column that has an
    // object is absent. The cells are by column, and valid until the next call.
    std::span<const Cell> read_columns(std::size_t shape, const StoredEvent& event);

  private:
    struct State;
    const char* take_value(const char* at, const char* end, std::size_t depth);
    const char* take_other_value(const char* at, const char* end, std::size_t depth);
    bool add_gap(std::uint32_t& node, std::string_view bytes, std::size_t depth, bool is_last);

    std::unique_ptr<State> state_;
    std::vector<Value> values_;
};

}  // namespace weir::record
