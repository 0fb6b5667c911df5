// ClickHouse's types, and values in the binary form that its formats Native and RowBinary share.
//
// ClickHouse wraps or clamps a number or a time that does not fit its column, and reports no error. So values are
// converted and checked here, for the type that the column has. Pure functions.
#pragma once

#include "adapters/meaning.h"
#include "adapters/target.h"
#include "record/session_zone.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

struct ClickHouseType {
    // A collection is an Array or a Map. A value of the last kind is sent as a String, which ClickHouse converts.
    enum class Kind : std::uint8_t {
        integer,
        real,
        boolean,
        decimal,
        date,
        time,
        uuid,
        string,
        collection,
        tuple,
        other
    };

    // `name` as system.columns has it.
    static ClickHouseType named(std::string_view name);

    Kind kind = Kind::other;
    std::string sent_name = "String";  // without Nullable and LowCardinality
    bool is_nullable = false;
    std::size_t bytes = 0;  // of a value; 0: its length comes first
    bool is_signed = true;
    int precision = 0, scale = 0;             // of a decimal. A time has a scale too
    bool has_all_years = false;               // of Date32 and DateTime64; older servers have only 1900 to 2299
    std::vector<ClickHouseType> parts;        // an Array's element, or a Map's key and value, or a Tuple's elements
    std::vector<std::string> names;           // of a Tuple's elements, if it names them
    std::string member;                       // of an Array that is one column of a Nested: its name there
    std::string declared_name;                // as named() got it
    std::string default_text;                 // of a converted type
    std::optional<record::SessionZone> zone;  // of a time, for text without an offset

    bool is_converted() const { return kind == Kind::other; }
    bool is_collection() const { return kind == Kind::collection || kind == Kind::tuple; }
    // ClickHouse stores NULL if it cannot convert a value to a Nullable type.
    bool hides_bad_values() const;
    TargetType meaning() const;
    // Decodes a binary value into the form of meaning.h. The type must be neither converted nor a collection.
    std::string read(std::string_view value) const;
};

// The type that a table of the sink's own gets, as system.columns spells it.
std::string clickhouse_type_of(const Column& column);

// Appends a value that is neither NULL nor a collection. False: it does not fit, and `out` may have a part of it.
bool append_clickhouse_value(std::string& out, Type from, const store::Value& value, const ClickHouseType& to);
// Appends a whole column in the format Native, from one JSON text for each row. Null is an empty collection. False: a
// value does not fit.
bool append_clickhouse_json(std::string& out, std::span<const std::string_view> rows, const ClickHouseType& to);
void append_clickhouse_string(std::string& out, std::string_view text);

}  // namespace weir::adapters
