#include "types/type.h"

#include "base/ascii.h"
#include "record/exact_number.h"
#include "types/words.h"

#include <algorithm>
#include <array>
#include <string>

namespace weir::types {
namespace {

using record::ColumnType;

struct TypeRow {
    Type type;
    std::string_view name;
    ColumnType stored_as;
    std::string_view usual_names;
    record::Subtype subtype = record::Subtype::none;
};

// A column has the first type that is stored as it is.
constexpr auto type_rows = std::to_array<TypeRow>({
    {Type::integer, "INTEGER", ColumnType::integer,
     "integer int bigint smallint tinyint mediumint hugeint int2 int4 int8 int16 int32 int64 uint8 uint16 uint32 "
     "uint64 signed unsigned ubigint uinteger"},
    {Type::real, "REAL", ColumnType::real, "real float float4 float8 float32 float64 double numeric decimal"},
    {Type::text, "TEXT", ColumnType::text,
     "text varchar char character nvarchar string clob uuid nchar native varying varchar2 nvarchar2 tinytext "
     "mediumtext longtext"},
    {Type::boolean, "BOOLEAN", ColumnType::boolean, "boolean bool"},
    {Type::timestamp, "TIMESTAMP", ColumnType::timestamp, "timestamp timestamptz datetime datetime64"},
    {Type::json, "JSON", ColumnType::json, "json jsonb"},
    {Type::blob, "BLOB", ColumnType::blob, "blob bytea tinyblob mediumblob longblob"},
    {Type::date, "DATE", ColumnType::text, "date", record::Subtype::date},
    {Type::time, "TIME", ColumnType::text, "time", record::Subtype::time},
    {Type::interval, "INTERVAL", ColumnType::integer, "interval", record::Subtype::interval},
    {Type::any, "ANY", ColumnType::json, ""},
    // Their names stand with REAL and TIMESTAMP, because only a newer definition or SEMANTICS makes them exact.
    {Type::decimal, "DECIMAL", ColumnType::text, "", record::Subtype::exact_decimal},
    {Type::microseconds, "TIMESTAMP(6)", ColumnType::integer, "", record::Subtype::exact_microseconds},
});

}  // namespace

std::string_view name_of(Type type) {
    return std::ranges::find(type_rows, type, &TypeRow::type)->name;
}

std::optional<Type> type_named(std::string_view name) {
    const std::string word = lower_ascii(take_word(name));
    for (const TypeRow& row : type_rows)
        if (has_word(row.usual_names, word)) return row.type;
    return std::nullopt;
}

Type type_of(record::ColumnType type) {
    return std::ranges::find(type_rows, type, &TypeRow::stored_as)->type;
}

Type type_of(const record::Column& column) {
    for (const TypeRow& row : type_rows)
        if (row.subtype != record::Subtype::none && row.subtype == column.subtype) return row.type;
    return column.is_untyped ? Type::any : type_of(column.type);
}

void set_type(record::Column& column, Type type) {
    column.type = stored_as(type);
    column.subtype = std::ranges::find(type_rows, type, &TypeRow::type)->subtype;
    column.is_untyped = type == Type::any;
    column.precision = 0;
    column.scale = type == Type::decimal ? record::DecimalType::no_scale : std::uint8_t{0};
}

void copy_type(record::Column& column, const record::Column& model) {
    set_type(column, type_of(model));
    if (model.subtype == record::Subtype::uuid) column.subtype = model.subtype;
    if (!model.is_exact()) return;
    column.precision = model.precision;
    column.scale = model.scale;
}

record::ColumnType stored_as(Type type) {
    return std::ranges::find(type_rows, type, &TypeRow::type)->stored_as;
}

}  // namespace weir::types
