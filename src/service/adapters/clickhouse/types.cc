#include "adapters/clickhouse/types.h"

#include "adapters/values.h"
#include "base/encodings.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/varint.h"
#include "base/wire.h"
#include "record/exact_number.h"
#include "record/subtypes.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <limits>
#include <optional>
#include <utility>

namespace weir::adapters {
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
std::optional<std::int64_t> microseconds_of_value(Type from, const store::Value& value, const ClickHouseType& to) {
    if (value.type == ValueType::text) {
        const std::optional<std::string> placed =
            to.zone && from != Type::timestamp ? to.zone->with_offset(value.text) : std::nullopt;
        return record::parse_microseconds(placed ? std::string_view(*placed) : value.text);
    }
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
    const std::string bytes = uuid_bytes(text).value_or("");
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

// Returns the place of the first `separator` outside of parentheses and quotes, or else the size.
std::size_t separator_in_types(std::string_view types, char separator) {
    int depth = 0;
    char quote = 0;
    for (std::size_t at = 0; at < types.size(); at++) {
        const char c = types[at];
        if (c == '\\') at++;
        if (quote == 0 ? c == '\'' || c == '`' : c == quote) quote = quote == 0 ? c : '\0';
        if (quote != 0) continue;
        if (c == separator && depth == 0) return at;
        if (c == '(') depth++;
        if (c == ')') depth--;
    }
    return types.size();
}

// Takes the first item off a list of types. Some versions begin a new line for each element of a Tuple.
std::string_view take_listed_type(std::string_view& list) {
    list.remove_prefix(std::min(list.find_first_not_of(", \n"), list.size()));
    const std::string_view item = list.substr(0, separator_in_types(list, ','));
    list.remove_prefix(item.size());
    return item;
}

std::string element_name(std::string_view spelled) {
    std::string name;
    for (std::size_t at = 0; at < spelled.size(); at++)
        if (spelled[at] != '`') name += spelled[spelled[at] == '\\' && at + 1 < spelled.size() ? ++at : at];
    return name;
}

// A Tuple is sent without its names, so ClickHouse takes its elements in order.
ClickHouseType collection_type(std::string_view name, std::string_view parts) {
    ClickHouseType type;
    type.kind = name == "Tuple" ? ClickHouseKind::tuple : ClickHouseKind::collection;
    std::vector<std::string> sent;
    while (!parts.empty()) {
        std::string_view item = take_listed_type(parts);
        if (const std::size_t space = separator_in_types(item, ' '); space < item.size()) {
            type.names.push_back(element_name(item.substr(0, space)));
            item.remove_prefix(space + 1);
        }
        const ClickHouseType& part = type.parts.emplace_back(ClickHouseType::named(item));
        sent.push_back(part.is_nullable ? concat("Nullable(", part.sent_name, ')') : part.sent_name);
    }
    type.sent_name = concat(name, '(', join_with(sent, ", "), ')');
    return type;
}

// Returns what a type is another name for, or nothing.
std::string underlying_type(std::string_view name) {
    if (name == "Point") return "Tuple(Float64, Float64)";
    if (name == "Ring" || name == "LineString") return "Array(Point)";
    if (name == "Polygon" || name == "MultiLineString") return "Array(Ring)";
    if (name == "MultiPolygon") return "Array(Polygon)";
    if (unwrap_type(name, "Nested")) return concat("Array(Tuple(", name, "))");
    if (!unwrap_type(name, "SimpleAggregateFunction")) return {};
    take_listed_type(name);
    return std::string(take_listed_type(name));
}

std::optional<record::SessionZone> zone_of_type(std::string_view name) {
    const std::size_t first = name.find('\'') + 1, end = name.rfind('\'');
    if (first == 0) return std::nullopt;
    const auto zone = record::SessionZone::of(std::string(name.substr(first, end - first)));
    return zone ? std::optional(zone.value()) : std::nullopt;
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

// Replaces an object by one of its members, or by null. False: it is no object.
bool take_json_member(std::string_view& json, std::string_view name) {
    std::vector<JsonTexts> members(2);
    if (!split_json(std::exchange(json, "null"), members)) return false;
    for (std::size_t m = 0; m < members.front().size(); m++)
        if (JsonCursor(members.front()[m]).text() == name) json = members.back()[m];
    return true;
}

// A Tuple takes an array with all its elements, or an object if it has names.
bool split_tuple(std::string_view json, const ClickHouseType& to, std::vector<JsonTexts>& parts) {
    std::vector<JsonTexts> array(1);
    JsonTexts& elements = array.front();
    if (json == "null") {
        elements.assign(parts.size(), json);
    } else if (JsonCursor(json).peek() == '{') {
        for (const std::string& name : to.names)
            if (!take_json_member(elements.emplace_back(json), name)) return false;
    } else if (!split_json(json, array)) {
        return false;
    }
    if (elements.size() != parts.size()) return false;
    for (std::size_t p = 0; p < parts.size(); p++)
        parts[p].push_back(elements[p]);
    return true;
}

// One column of a Nested takes an array of objects, or an object of arrays.
bool split_nested(std::string_view json, std::string_view member, std::vector<JsonTexts>& parts) {
    if (JsonCursor(json).peek() == '{') return take_json_member(json, member) && split_json(json, parts);
    const std::size_t first = parts.front().size();
    return split_json(json, parts) &&
           std::ranges::all_of(std::span(parts.front()).subspan(first),
                               [member](std::string_view& one) { return take_json_member(one, member); });
}

// A number stays text, so that it keeps all its digits.
bool append_json_element(std::string& out, std::string_view json, const ClickHouseType& to) {
    if (json == "null") {
        out.append(to.bytes, '\0');
        if (to.bytes == 0) append_clickhouse_string(out, to.default_text);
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

TargetType ClickHouseType::meaning() const {
    switch (kind) {
        case Kind::integer:
            return {Domain::number, sent_name};
        case Kind::real:
            return {Domain::number, sent_name, std::nullopt, bytes == 4 ? 24 : 53};
        case Kind::decimal:
            return {Domain::number, sent_name, scale};
        case Kind::boolean:
            return {Domain::boolean, sent_name};
        case Kind::date:
            return {Domain::date, sent_name};
        case Kind::time:
            return {Domain::instant, sent_name, scale};
        case Kind::uuid:
            return {Domain::uuid, sent_name};
        case Kind::string:
            return {Domain::text, sent_name};
        case Kind::collection:
        case Kind::tuple:
        case Kind::other:
            break;
    }
    std::string_view name = declared_name;
    unwrap_type(name, "LowCardinality");
    unwrap_type(name, "Nullable");
    name = name.substr(0, name.find('('));
    constexpr auto labels = std::to_array<std::string_view>({"Enum8", "Enum16", "FixedString", "Dynamic", "Variant"});
    return {std::ranges::count(labels, name) > 0 ? Domain::label
            : name == "Time" || name == "Time64" ? Domain::time_of_day
            : name == "BFloat16"                 ? Domain::number
                                                 : Domain::other,
            declared_name};
}

std::string ClickHouseType::read(std::string_view value) const {
    using record::ExactNumber;
    if (kind == Kind::string) return std::string(value);
    if (kind == Kind::uuid)
        return to_hex(std::string(value.rbegin() + 8, value.rend()) + std::string(value.rbegin(), value.rbegin() + 8));
    std::string text;
    if (kind == Kind::real) {
        WireReader in(value);
        append_real(text, bytes == 4 ? double{std::bit_cast<float>(in.u32())} : std::bit_cast<double>(in.u64()));
        return text;
    }
    ExactNumber number(is_signed && (value.back() & 0x80) != 0 ? -1 : 0);
    for (auto byte = value.rbegin(); byte != value.rend(); ++byte)
        number = number * ExactNumber(256) + ExactNumber(static_cast<unsigned char>(*byte));
    return (number * (kind == Kind::date ? ExactNumber(86'400) : ExactNumber(1, -scale))).digits();
}

ClickHouseType ClickHouseType::named(std::string_view name) {
    if (const std::string underlying = underlying_type(name); !underlying.empty()) return named(underlying);
    ClickHouseType type;
    type.declared_name = name;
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
        return bits && *bits >= 8 && *bits <= 256 ? as(Kind::integer, *bits / 8, !is_unsigned) : type;
    }
    if (name == "Float32" || name == "Float64") return as(Kind::real, name == "Float32" ? 4 : 8);
    if (name == "Bool") return as(Kind::boolean, 1);
    if (name == "UUID") return as(Kind::uuid, 16);
    if (name == "String") return as(Kind::string, 0);
    if (name == "Date") return as(Kind::date, 2, false);
    if (name == "Date32") return as(Kind::date, 4);
    if (name.starts_with("DateTime")) type.zone = zone_of_type(name);
    if (name == "DateTime" || name.starts_with("DateTime(")) return as(Kind::time, 4, false);
    if (unwrap_type(name, "DateTime64")) {
        type.scale = leading_number<int>(name);
        return type.scale >= 0 && type.scale <= 9 ? as(Kind::time, 8) : type;
    }
    if (unwrap_type(name, "Decimal")) {
        type.precision = leading_number<int>(name);
        type.scale = leading_number<int>(name.substr(name.find(' ') + 1));
        const int digits = type.precision;
        if (type.scale < 0 || type.scale > digits || digits > 76) return type;
        return as(Kind::decimal, digits <= 9 ? 4 : digits <= 18 ? 8 : digits <= 38 ? 16 : 32);
    }
    for (const char* collection : {"Array", "Map", "Tuple"})
        if (!type.is_nullable && unwrap_type(name, collection) && !name.empty())
            return collection_type(collection, name);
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

// A column of collections has the end of each row, and then a column for each part. Tuples have no ends.
bool append_clickhouse_json(std::string& out, std::span<const std::string_view> rows, const ClickHouseType& to) {
    if (!to.is_collection()) {
        for (std::size_t r = 0; to.is_nullable && r < rows.size(); r++)
            out += static_cast<char>(rows[r] == "null");
        return std::ranges::all_of(rows, [&](std::string_view json) { return append_json_element(out, json, to); });
    }
    std::vector<JsonTexts> parts(to.parts.size());
    for (const std::string_view json : rows) {
        if (to.kind == ClickHouseKind::tuple) {
            if (!split_tuple(json, to, parts)) return false;
            continue;
        }
        if (!(to.member.empty() ? split_json(json, parts) : split_nested(json, to.member, parts))) return false;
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
            return append_date_or_time(out, microseconds_of_value(from, value, to), to);
        case ClickHouseKind::uuid:
            return append_uuid(out, value.text);
        case ClickHouseKind::collection:
        case ClickHouseKind::tuple:
            return false;
        case ClickHouseKind::string:
        case ClickHouseKind::other:
            break;
    }
    append_as_string(out, from, value);
    return true;
}

}  // namespace weir::adapters
