#include "target/clickhouse/types.h"

#include "base/encodings.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/varint.h"
#include "base/wire.h"
#include "record/exact_number.h"
#include "record/subtypes.h"
#include "target/values.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <initializer_list>
#include <limits>
#include <optional>

namespace weir::target {
namespace {

using ClickHouseKind = ClickHouseType::Kind;
using store::ValueType;

constexpr std::int64_t us_a_day = 86'400'000'000;
constexpr std::int64_t day_of_1900 = -25'567, day_of_2300 = 120'530, day_of_0000 = -719'528, day_of_10000 = 2'932'897;

// Takes "wrapper(" and ")" off the name, if it has them.
bool unwrap_type(std::string_view& name, std::string_view wrapper) {
    if (!name.starts_with(wrapper) || !name.substr(wrapper.size()).starts_with('(')) return false;
    name = name.substr(wrapper.size() + 1, name.size() - wrapper.size() - 2);
    return true;
}

std::int64_t floor_divided(std::int64_t number, std::int64_t divisor) {
    return number / divisor - (number % divisor < 0 ? 1 : 0);
}

bool append_small_integer(std::string& out, std::int64_t number, const ClickHouseType& to) {
    if (number < 0 && !to.is_signed) return false;
    if (to.bytes < 8) {
        const std::int64_t end = std::int64_t{1} << (8 * to.bytes - (to.is_signed ? 1 : 0));
        if (number >= end || number < -end) return false;
    }
    out += bytes_of(lei64(number)).substr(0, to.bytes);
    if (to.bytes > 8) out.append(to.bytes - 8, number < 0 ? '\xff' : '\0');
    return true;
}

// `digits` may have a minus sign.
bool append_integer_digits(std::string& out, std::string_view digits, const ClickHouseType& to) {
    if (const auto small = number_from<std::int64_t>(digits)) return append_small_integer(out, *small, to);
    const bool is_negative = digits.starts_with('-');
    std::string bytes(to.bytes, '\0');
    // Multiplies by `factor` and adds `carry`. False: the result needs more bytes.
    const auto scale_up = [&bytes](unsigned factor, unsigned carry) {
        for (char& byte : bytes) {
            carry += static_cast<unsigned char>(byte) * factor;
            byte = static_cast<char>(carry & 0xff);
            carry >>= 8;
        }
        return carry == 0;
    };
    for (const char digit : digits.substr(is_negative ? 1 : 0))
        if (!scale_up(10, static_cast<unsigned>(digit - '0'))) return false;
    if (is_negative) {
        std::ranges::transform(bytes, bytes.begin(), [](char byte) { return static_cast<char>(~byte); });
        scale_up(1, 1);
    }
    out += bytes;
    return to.is_signed ? ((bytes.back() & 0x80) != 0) == is_negative : !is_negative;
}

// An integer takes no fraction. A decimal is rounded to its scale.
bool append_exact_number(std::string& out, const store::Value& value, const ClickHouseType& to) {
    const bool is_integer = to.kind == ClickHouseKind::integer;
    if (is_integer && value.type == ValueType::integer) return append_small_integer(out, value.integer, to);
    std::optional<record::ExactNumber> number = value.type == ValueType::integer ? record::ExactNumber(value.integer)
                                                : value.type == ValueType::real
                                                    ? record::ExactNumber::of_real(value.real)
                                                    : record::ExactNumber::parse(value.text);
    if (!number || (is_integer && number->places() > 0)) return false;
    number = number->rounded(to.scale);
    if (!is_integer && number->whole_digits() > to.precision - to.scale) return false;
    std::string digits = number->digits(to.scale);
    std::erase(digits, '.');
    return append_integer_digits(out, digits, to);
}

bool append_float(std::string& out, const store::Value& value, const ClickHouseType& to) {
    const std::optional<double> real = value.is_number() ? value.as_double() : number_from<double>(value.text);
    constexpr std::int64_t exact_max = std::int64_t{1} << std::numeric_limits<double>::digits;
    if (!real || (value.type == ValueType::integer && (value.integer > exact_max || value.integer < -exact_max)))
        return false;
    if (to.bytes == 8) {
        WireWriter(out).u64(std::bit_cast<std::uint64_t>(*real));
        return true;
    }
    if (std::isfinite(*real) && std::abs(*real) > double{std::numeric_limits<float>::max()}) return false;
    WireWriter(out).u32(std::bit_cast<std::uint32_t>(static_cast<float>(*real)));
    return true;
}

bool append_boolean(std::string& out, const store::Value& value) {
    const bool is_integer = value.type == ValueType::integer;
    const bool is_true = is_integer ? value.integer == 1 : value.text == "true";
    out += static_cast<char>(is_true);
    return is_true || (is_integer ? value.integer == 0 : value.text == "false");
}

// A TIMESTAMP counts milliseconds. Any other number is read as a TIMESTAMP column reads it: its size gives its unit.
std::optional<std::int64_t> microseconds_of_value(Type from, const store::Value& value) {
    if (value.type == ValueType::text) return record::parse_microseconds(value.text);
    if (from == Type::timestamp && value.type == ValueType::integer) {
        std::int64_t us = 0;
        return __builtin_mul_overflow(value.integer, 1000, &us) ? std::nullopt : std::optional(us);
    }
    if (!value.is_number()) return std::nullopt;
    if (value.as_double() == 0) return 0;  // the same time in every unit
    std::string digits;
    append_plain(digits, from, value);
    return record::parse_microseconds(digits);
}

// Digits that the column has no room for are cut off.
bool append_date_or_time(std::string& out, std::optional<std::int64_t> us, const ClickHouseType& to) {
    if (!us) return false;
    const std::int64_t day = floor_divided(*us, us_a_day);
    if (to.has_all_years ? day < day_of_0000 || day >= day_of_10000 : day < day_of_1900 || day >= day_of_2300)
        return false;
    if (to.kind == ClickHouseKind::date) return append_small_integer(out, day, to);
    std::int64_t ticks = *us;
    for (int scale = 6; scale > to.scale; scale--)
        ticks = floor_divided(ticks, 10);
    for (int scale = 6; scale < to.scale; scale++)
        if (__builtin_mul_overflow(ticks, 10, &ticks)) return false;
    return append_small_integer(out, ticks, to);
}

// It is held as two little-endian halves.
bool append_uuid(std::string& out, std::string_view text) {
    std::string digits = record::uuid_of_text(text).value_or("");
    std::erase(digits, '-');
    const std::string bytes = from_hex(digits).value_or("");
    if (bytes.size() != 16) return false;
    out.append(bytes.rbegin() + 8, bytes.rend()).append(bytes.rbegin(), bytes.rbegin() + 8);
    return true;
}

void append_as_string(std::string& out, Type from, const store::Value& value) {
    if (!value.is_number()) return append_clickhouse_string(out, value.text);
    std::string text;
    append_plain(text, from, value);
    append_clickhouse_string(out, text);
}

// Returns the place of the comma between a Map's two types. Parentheses and an Enum's names can also have commas.
std::size_t comma_between_types(std::string_view types) {
    int depth = 0;
    bool is_quoted = false;
    for (std::size_t at = 0; at < types.size(); at++) {
        const char c = types[at];
        if (c == '\\') at++;
        if (c == '\'') is_quoted = !is_quoted;
        if (is_quoted) continue;
        if (c == ',' && depth == 0) return at;
        if (c == '(') depth++;
        if (c == ')') depth--;
    }
    return std::string_view::npos;
}

ClickHouseType collection_type(std::string_view name, std::initializer_list<std::string_view> parts) {
    ClickHouseType type;
    type.kind = ClickHouseKind::collection;
    std::vector<std::string> names;
    for (const std::string_view part_name : parts) {
        const ClickHouseType& part = type.parts.emplace_back(ClickHouseType::named(part_name));
        names.push_back(part.is_nullable ? concat("Nullable(", part.sent_name, ')') : part.sent_name);
    }
    type.sent_name = concat(name, '(', join_with(names, ", "), ')');
    return type;
}

using JsonTexts = std::vector<std::string_view>;

// Adds an array's elements to one list, or an object's names and values to two. False: it has another shape.
bool split_json(std::string_view json, std::vector<JsonTexts>& parts) {
    if (json == "null") return true;
    const bool is_map = parts.size() == 2;
    const char last = is_map ? '}' : ']';
    JsonCursor in(json);
    if (!in.take(is_map ? '{' : '[')) return false;
    for (bool has_more = in.peek() != last; has_more; has_more = in.take(',')) {
        if (is_map && (parts.front().emplace_back(in.skip()).empty() || !in.take(':'))) return false;
        if (parts.back().emplace_back(in.skip()).empty()) return false;
    }
    return in.take(last) && in.at_end();
}

// A number stays text, so that it keeps all its digits.
bool append_json_element(std::string& out, std::string_view json, const ClickHouseType& to) {
    if (json == "null") {
        out.append(std::max<std::size_t>(to.bytes, 1), '\0');  // zero, or an empty String
        return true;
    }
    JsonCursor in(json);
    const std::optional<std::string_view> text = in.peek() == '"' ? in.text() : json;
    if (!text) return false;
    const bool is_bit = to.kind == ClickHouseKind::boolean && (json == "0" || json == "1");
    return append_clickhouse_value(
        out, Type::text, is_bit ? store::Value::of(std::int64_t{json == "1" ? 1 : 0}) : store::Value::of(*text), to);
}

}  // namespace

bool ClickHouseType::hides_bad_values() const {
    return (is_converted() && is_nullable) || std::ranges::any_of(parts, &ClickHouseType::hides_bad_values);
}

ClickHouseType ClickHouseType::named(std::string_view name) {
    ClickHouseType type;
    unwrap_type(name, "LowCardinality");
    type.is_nullable = unwrap_type(name, "Nullable");
    const auto as = [&type, name](Kind known, std::size_t width, bool has_sign = true) {
        type.kind = known;
        type.sent_name = name;
        type.bytes = width;
        type.is_signed = has_sign;
        return type;
    };
    const bool is_unsigned = name.starts_with("UInt");
    if (is_unsigned || name.starts_with("Int")) {
        const auto bits = number_from<std::size_t>(name.substr(is_unsigned ? 4 : 3));
        return bits ? as(Kind::integer, *bits / 8, !is_unsigned) : type;
    }
    if (name == "Float32" || name == "Float64") return as(Kind::real, name == "Float32" ? 4 : 8);
    if (name == "Bool") return as(Kind::boolean, 1);
    if (name == "UUID") return as(Kind::uuid, 16);
    if (name == "String") return as(Kind::string, 0);
    if (name == "Date") return as(Kind::date, 2, false);
    if (name == "Date32") return as(Kind::date, 4);
    if (name == "DateTime" || name.starts_with("DateTime(")) return as(Kind::time, 4, false);
    if (unwrap_type(name, "DateTime64")) {
        type.scale = leading_number<int>(name);
        return as(Kind::time, 8);
    }
    if (unwrap_type(name, "Decimal")) {
        type.precision = leading_number<int>(name);
        type.scale = leading_number<int>(name.substr(name.find(' ') + 1));
        const int digits = type.precision;
        return as(Kind::decimal, digits <= 9 ? 4 : digits <= 18 ? 8 : digits <= 38 ? 16 : 32);
    }
    if (unwrap_type(name, "Array")) return collection_type("Array", {name});
    if (unwrap_type(name, "Map")) {
        const std::size_t comma = comma_between_types(name);
        if (comma < name.size() - 2) return collection_type("Map", {name.substr(0, comma), name.substr(comma + 2)});
    }
    return type;
}

std::string clickhouse_type_of(const Column& column) {
    using record::Subtype;
    if (column.subtype == Subtype::decimal && column.has_any_scale)
        return concat("Nullable(Decimal(76, ", clickhouse_places_max, "))");
    if (column.subtype == Subtype::decimal)
        return concat("Nullable(Decimal(", int{column.precision}, ", ", int{column.scale}, "))");
    if (column.subtype == Subtype::date) return "Nullable(Date32)";
    if (column.subtype == Subtype::uuid) return "Nullable(UUID)";
    if (column.subtype == Subtype::microseconds) return "Nullable(DateTime64(6, 'UTC'))";
    constexpr std::array names{"String", "Int64", "Float64", "Float64", "Bool", "DateTime64(3, 'UTC')",
                               "String", "String"};
    return concat("Nullable(", names.at(static_cast<std::size_t>(column.type)), ')');
}

void append_clickhouse_string(std::string& out, std::string_view text) {
    append_varint(out, text.size());
    out += text;
}

// A column of collections has the end of each row, and then a column for each part.
bool append_clickhouse_json(std::string& out, std::span<const std::string_view> rows, const ClickHouseType& to) {
    if (!to.is_collection()) {
        for (std::size_t r = 0; to.is_nullable && r < rows.size(); r++)
            out += static_cast<char>(rows[r] == "null");
        return std::ranges::all_of(rows, [&](std::string_view json) { return append_json_element(out, json, to); });
    }
    std::vector<JsonTexts> parts(to.parts.size());
    for (const std::string_view json : rows) {
        if (!split_json(json, parts)) return false;
        WireWriter(out).u64(parts.front().size());
    }
    for (std::size_t p = 0; p < parts.size(); p++)
        if (!append_clickhouse_json(out, parts[p], to.parts[p])) return false;
    return true;
}

bool append_clickhouse_value(std::string& out, Type from, const store::Value& value, const ClickHouseType& to) {
    switch (to.kind) {
        case ClickHouseKind::integer:
        case ClickHouseKind::decimal:
            return append_exact_number(out, value, to);
        case ClickHouseKind::real:
            return append_float(out, value, to);
        case ClickHouseKind::boolean:
            return append_boolean(out, value);
        case ClickHouseKind::date:
        case ClickHouseKind::time:
            return append_date_or_time(out, microseconds_of_value(from, value), to);
        case ClickHouseKind::uuid:
            return append_uuid(out, value.text);
        case ClickHouseKind::collection:
            return false;
        case ClickHouseKind::string:
        case ClickHouseKind::other:
            break;
    }
    append_as_string(out, from, value);
    return true;
}

}  // namespace weir::target
