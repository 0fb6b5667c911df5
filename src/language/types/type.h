// The types of SQL expressions, and the names that they go by.
#pragma once

#include "record/schema.h"

#include <cstdint>
#include <optional>
#include <string_view>

namespace weir::types {

// Beside each is what SQLite holds.
enum class Type : std::uint8_t {
    any,           // a member of JSON, or branches of different types: each value has a type of its own
    integer,       // 64 bits
    real,          // a double, or an integer that no double holds
    text,          // UTF-8
    boolean,       // 1 or 0
    timestamp,     // milliseconds since 1970
    date,          // '2026-03-01'
    time,          // '23:30:00'
    interval,      // milliseconds
    json,          // its text
    blob,          // bytes
    decimal,       // the text of record/exact_number.h
    microseconds,  // since 1970: a TIMESTAMP(6)
};

// "INTEGER", "TIMESTAMP", "ANY" ...
std::string_view name_of(Type type);
// By any of its usual names, in any letter case: "bigint", "VARCHAR", "double", "uuid", "jsonb". Of a name with
// several words ("double precision") it takes the first.
std::optional<Type> type_named(std::string_view name);

Type type_of(record::ColumnType type);
Type type_of(const record::Column& column);  // of version 0.3, a DECIMAL is REAL and a TIMESTAMP(6) is TIMESTAMP
void set_type(record::Column& column, Type type);
// Gives `column` the type of `model`, with the digits of a DECIMAL.
void copy_type(record::Column& column, const record::Column& model);
// The type of a column that holds such values. DATE and TIME are TEXT, INTERVAL is INTEGER, and ANY is JSON.
record::ColumnType stored_as(Type type);

}  // namespace weir::types
