#include "sql/detail/parse_type.h"

#include "types/type.h"

#include <cstdint>
#include <optional>
#include <string>

namespace weir::sql {
namespace {

constexpr std::int64_t decimal_digits_max = 38;  // Parquet's and Iceberg's
constexpr std::uint8_t decimal_scale_default = 9;

Status parse_decimal_digits(Cursor& cursor, record::Column& column) {
    column.subtype = record::Subtype::decimal;
    column.precision = decimal_digits_max;
    column.scale = decimal_scale_default;
    if (!cursor.accept_op("(")) return {};
    column.precision = static_cast<std::uint8_t>(TRY(cursor.integer("DECIMAL(", 1, decimal_digits_max)));
    column.scale = 0;
    if (cursor.accept_op(","))
        column.scale = static_cast<std::uint8_t>(TRY(cursor.integer("the precision", 0, column.precision)));
    return cursor.expect_op(")", "the digits of DECIMAL");
}

// What may follow TIMESTAMP and TIME. Every time is UTC, whatever its type says about zones.
Status parse_time_digits(Cursor& cursor, record::Column& column) {
    constexpr std::int64_t millisecond_digits = 3, microsecond_digits = 6;
    if (cursor.accept_op("(")) {
        const std::int64_t digits = TRY(cursor.integer("the type's '('", 0, microsecond_digits));
        if (digits > millisecond_digits && column.type == record::ColumnType::timestamp)
            column.subtype = record::Subtype::microseconds;
        TRY(cursor.expect_op(")", "the digits of a second"));
    }
    if (column.type == record::ColumnType::timestamp && cursor.accept({"WITH", "TIME", "ZONE"})) return {};
    cursor.accept({"WITHOUT", "TIME", "ZONE"});
    return {};
}

}  // namespace

Status parse_column_type(Cursor& cursor, record::Column& column) {
    const Token& name = cursor.peek();
    const std::optional<types::Type> type = name.kind == TokenKind::word ? types::type_named(name.text) : std::nullopt;
    if (!type) {
        std::string detail = place_of(name) + ": expected the type of column " + column.name +
                             ": TEXT, INTEGER, REAL, BOOLEAN, TIMESTAMP, JSON or BLOB";
        const std::string_view near =
            name.is_word("long") ? "INTEGER"
                                 : nearest_word(name.text, {"TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP", "JSON",
                                                            "BLOB", "DATE", "DECIMAL", "BIGINT", "VARCHAR"});
        if (name.kind == TokenKind::word && !near.empty()) detail += "; did you mean " + std::string(near) + "?";
        return cursor.error(name, std::move(detail));
    }
    cursor.advance();
    types::set_type(column, *type);
    if (name.is_word("decimal") || name.is_word("numeric")) return parse_decimal_digits(cursor, column);
    if (*type == types::Type::timestamp || *type == types::Type::time) return parse_time_digits(cursor, column);
    if (name.is_word("double")) cursor.accept({"PRECISION"});
    if (name.is_word("character") || name.is_word("char")) cursor.accept({"VARYING"});
    const bool has_length = *type == types::Type::text || *type == types::Type::integer || *type == types::Type::real;
    if (!has_length || !cursor.accept_op("(")) return {};
    TRY(cursor.integer(std::string(name.text) + "(", 1, INT32_MAX));  // it limits nothing
    return cursor.expect_op(")", "the type's length");
}

}  // namespace weir::sql
