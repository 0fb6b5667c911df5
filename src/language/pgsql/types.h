// PostgreSQL's types, and how our engine holds the values of each.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace weir::pgsql {

// The numbers are PostgreSQL's oids. An array has a number too, but no enumerator: see array_of().
// Beside each is the value that translated SQL gives, apart from NULL.
enum class Type : std::uint32_t {
    unknown = 0,         // of a parameter: the client leaves it open. No result has it
    boolean = 16,        // INTEGER: 0 or 1
    bytea = 17,          // BLOB
    character = 18,      // "char". TEXT of at most one byte
    name = 19,           // TEXT
    int8 = 20,           // INTEGER, or a REAL that may be whole and in range
    int2 = 21,           // the same
    int4 = 23,           // the same
    regproc = 24,        // no result has it: it becomes text
    text = 25,           // TEXT. A column without a type may also give a number
    oid = 26,            // as int8
    json = 114,          // TEXT: the document. A number is a document too
    float4 = 700,        // REAL or INTEGER
    float8 = 701,        // REAL or INTEGER
    bpchar = 1042,       // TEXT
    varchar = 1043,      // TEXT
    date = 1082,         // TEXT: 2026-03-01
    time = 1083,         // TEXT: 23:30:00, perhaps with a fraction
    timestamp = 1114,    // INTEGER or REAL: milliseconds since 1970 on the wall clock, so it is shown as if in UTC
    timestamptz = 1184,  // INTEGER or REAL: milliseconds since 1970
    interval = 1186,     // INTEGER or REAL: milliseconds. With months, the TEXT of record/calendar_interval.h
    numeric = 1700,      // INTEGER, REAL, or the digits of a DECIMAL as TEXT
    regclass = 2205,     // no result has it: it becomes text
    regtype = 2206,      // the same
    nothing = 2278,      // void. TEXT: empty
    uuid = 2950,         // TEXT
    jsonb = 3802,        // as json
    span = 0xffff'fff0,  // not PostgreSQL's: an interval that is held as TEXT. As a result it is an interval
};

// An array is TEXT: a JSON array of one dimension. Its elements are null, numbers and strings as above, but a boolean
// may also be true or false, a time may also be a string in RFC 3339, and a document stands as it is.
struct TypeRow {
    Type type;
    std::uint32_t array;        // the oid of its array; 0: there is none
    std::string_view name;      // "int8"
    std::string_view sql_name;  // "bigint"
    std::int16_t size;          // in bytes; -1: it varies
    char category;              // pg_type.typcategory
};

std::span<const TypeRow> all_types();
// The row of a type, or of the elements of an array. Null: we do not have this type.
const TypeRow* find_type(Type type);
Type array_of(Type element);  // unknown: there is none
Type element_of(Type array);  // unknown: it is no array
inline bool is_array(Type type) {
    return element_of(type) != Type::unknown;
}
// Turns ISO 8601's P1DT2H into '1 day 2 hour'. Other text stays as it is.
std::string interval_in_words(std::string_view text);
// A BLOB column reads text as base64, and PostgreSQL takes its bytes. So text that can be base64 is ambiguous.
bool may_be_base64(std::string_view text);
// For a RowDescription.
std::int16_t size_of(Type type);

// The type of a column whose type sys.columns or a result of our own SQL names: "INTEGER", "DECIMAL(12, 2)".
// Text for what it does not know.
Type type_of_column(std::string_view declared);
// Returns the modifier of a column such as "DECIMAL(12, 2)", or -1 if its type has none.
std::int32_t modifier_of_column(std::string_view declared);
struct ColumnType {
    std::string_view declared;
    Type type;
};
std::span<const ColumnType> column_types();  // all but text

}  // namespace weir::pgsql
