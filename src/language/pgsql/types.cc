#include "pgsql/types.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "record/exact_number.h"

namespace weir::pgsql {
namespace {

constexpr TypeRow type_rows[] = {
    {Type::boolean, 1000, "bool", "boolean", 1, 'B'},
    {Type::bytea, 1001, "bytea", "bytea", -1, 'U'},
    {Type::character, 1002, "char", "\"char\"", 1, 'S'},
    {Type::name, 1003, "name", "name", 64, 'S'},
    {Type::int8, 1016, "int8", "bigint", 8, 'N'},
    {Type::int2, 1005, "int2", "smallint", 2, 'N'},
    {Type::int4, 1007, "int4", "integer", 4, 'N'},
    {Type::regproc, 1008, "regproc", "regproc", 4, 'S'},
    {Type::text, 1009, "text", "text", -1, 'S'},
    {Type::oid, 1028, "oid", "oid", 4, 'N'},
    {Type::json, 199, "json", "json", -1, 'U'},
    {Type::float4, 1021, "float4", "real", 4, 'N'},
    {Type::float8, 1022, "float8", "double precision", 8, 'N'},
    {Type::bpchar, 1014, "bpchar", "character", -1, 'S'},
    {Type::varchar, 1015, "varchar", "character varying", -1, 'S'},
    {Type::date, 1182, "date", "date", 4, 'D'},
    {Type::time, 1183, "time", "time without time zone", 8, 'D'},
    {Type::timestamp, 1115, "timestamp", "timestamp without time zone", 8, 'D'},
    {Type::timestamptz, 1185, "timestamptz", "timestamp with time zone", 8, 'D'},
    {Type::interval, 1187, "interval", "interval", 16, 'T'},
    {Type::numeric, 1231, "numeric", "numeric", -1, 'N'},
    {Type::regclass, 2210, "regclass", "regclass", 4, 'N'},
    {Type::regtype, 2211, "regtype", "regtype", 4, 'N'},
    {Type::nothing, 0, "void", "void", 4, 'P'},
    {Type::uuid, 2951, "uuid", "uuid", 16, 'U'},
    {Type::jsonb, 3807, "jsonb", "jsonb", -1, 'U'},
};

constexpr ColumnType column_type_rows[] = {{"INTEGER", Type::int8},
                                           {"REAL", Type::float8},
                                           {"BOOLEAN", Type::boolean},
                                           {"TIMESTAMP", Type::timestamptz},
                                           {"JSON", Type::jsonb},
                                           {"BLOB", Type::bytea},
                                           {"DATE", Type::date},
                                           {"INTERVAL", Type::interval},
                                           {"TIME", Type::time},
                                           {"NUMERIC", Type::numeric},
                                           {"DECIMAL", Type::numeric},
                                           {"INTEGER BITS 16", Type::int2},
                                           {"INTEGER BITS 32", Type::int4},
                                           {"REAL BITS 32", Type::float4},
                                           {"TIMESTAMP LOCAL", Type::timestamp},
                                           {"TIMESTAMP(6) LOCAL", Type::timestamp}};

}  // namespace

std::span<const TypeRow> all_types() {
    return type_rows;
}

std::span<const ColumnType> column_types() {
    return column_type_rows;
}

const TypeRow* find_type(Type type) {
    static constexpr TypeRow span{Type::span, 0, "interval", "interval", 16, 'T'};
    if (type == Type::span) return &span;
    for (const TypeRow& row : type_rows)
        if (row.type == type || (row.array != 0 && Type{row.array} == type)) return &row;
    return nullptr;
}

Type array_of(Type element) {
    const TypeRow* row = find_type(element);
    return row != nullptr && row->type == element ? Type{row->array} : Type::unknown;
}

Type element_of(Type array) {
    const TypeRow* row = find_type(array);
    return row != nullptr && row->type != array ? row->type : Type::unknown;
}

std::string interval_in_words(std::string_view text) {
    constexpr std::string_view letters = "ymwdhms";
    constexpr std::string_view units[] = {"year", "month", "week", "day", "hour", "minute", "second"};
    constexpr std::size_t first_of_time = 4;
    std::string words;
    if (text.empty() || lower_letter(text[0]) != 'p') {
        // A sign may stand apart from its number, as in '1 month - 1 day'.
        for (const char c : text)
            if (c != ' ' || !(words.ends_with('-') || words.ends_with('+'))) words += c;
        return words;
    }
    std::size_t next = 0;  // the units come in their order
    for (const char c : lower_ascii(text.substr(1))) {
        const std::size_t unit = letters.find(c, next);
        if (c == 't' && next <= first_of_time) {
            next = first_of_time;
        } else if (!is_ascii_letter(c)) {
            words += c;
        } else if (unit == std::string_view::npos) {
            return std::string(text);
        } else {
            words.append(" ").append(units[unit]).append(" ");
            next = unit + 1;
        }
    }
    return std::string(trimmed(words));
}

bool may_be_base64(std::string_view text) {
    return !text.empty() && bytes_of_base64(text).has_value();
}

std::int16_t size_of(Type type) {
    const TypeRow* row = find_type(type);
    return row != nullptr && row->type == type ? row->size : std::int16_t{-1};
}

std::int32_t modifier_of_column(std::string_view declared) {
    const std::optional<record::DecimalType> digits = record::DecimalType::named(declared);
    return digits && digits->precision != 0 ? digits->precision * 65536 + digits->scale + 4 : -1;
}

Type type_of_column(std::string_view declared) {
    if (declared.ends_with(')')) declared = declared.substr(0, declared.find('('));
    for (const ColumnType& row : column_type_rows)
        if (row.declared == declared) return row.type;
    return Type::text;
}

}  // namespace weir::pgsql
