#include "adapters/postgres_values.h"

#include "adapters/values.h"
#include "base/encodings.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <optional>

namespace weir::adapters {
namespace {

using PostgresKind = PostgresType::Kind;

constexpr std::string_view json_spaces = " \t\r\n";

// What a JSON string says; any other value as it is written, so that numbers keep their digits.
std::string json_content(std::string_view json) {
    const nlohmann::json parsed =
        json.starts_with('"') ? nlohmann::json::parse(json, nullptr, false) : nlohmann::json();
    return parsed.is_string() ? parsed.get<std::string>() : std::string(json);
}

void append_text_as(std::string& out, std::string_view text, PostgresKind to) {
    const bool is_numeric = to == PostgresKind::integer || to == PostgresKind::number;
    if (is_numeric && (text == "true" || text == "false")) {
        out += text == "true" ? '1' : '0';
    } else if (const std::size_t dot = text.find('.'); (to == PostgresKind::integer || to == PostgresKind::boolean) &&
                                                       dot != std::string_view::npos &&
                                                       text.find_first_not_of('0', dot + 1) == std::string_view::npos) {
        out += text.substr(0, dot);
    } else if (to == PostgresKind::time && number_from<double>(text)) {  // read as a TIMESTAMP column would
        const std::optional<std::int64_t> time_ms = record::parse_time(text);
        out += time_ms ? record::format_rfc3339(*time_ms) : std::string(text);
    } else if (to == PostgresKind::bytes && !text.starts_with("\\x")) {
        append_hex(out += "\\x", text);
    } else {
        out += text;
    }
}

// The bytes of `text`, if it is base64 exactly as a mirror writes the elements of a bytea[].
std::optional<std::string> padded_base64(std::string_view text) {
    std::optional<std::string> bytes = bytes_of_base64(text);
    if (bytes && to_base64(*bytes) != text) bytes.reset();
    return bytes;
}

// ["a",null] becomes {"a",NULL}. Inner arrays become dimensions, unless the elements are JSON.
void append_array(std::string& out, std::string_view json, PostgresKind to) {
    std::string element;
    for (bool is_first = true; !json.empty(); is_first = false) {
        const char c = json.front();
        const bool opens = c == '[' && (is_first || to != PostgresKind::json);
        if (opens || c == ']' || c == ',' || json_spaces.find(c) != std::string_view::npos) {
            if (opens || c == ']' || c == ',') out += opens ? '{' : c == ']' ? '}' : ',';
            json.remove_prefix(1);
            continue;
        }
        const std::string_view value = JsonCursor(json).skip();
        json.remove_prefix(value.size());
        if (value == "null") {
            out += "NULL";
            continue;
        }
        element.clear();
        const std::string content = to == PostgresKind::json ? std::string(value) : json_content(value);
        if (const std::optional<std::string> bytes = to == PostgresKind::bytes ? padded_base64(content) : std::nullopt)
            append_hex(element += "\\x", *bytes);
        else
            append_text_as(element, content, to);
        out += '"';
        for (const char letter : element) {
            if (letter == '"' || letter == '\\') out += '\\';
            out += letter;
        }
        out += '"';
    }
}

bool append_text_value(std::string& out, Type from, std::string_view text, PostgresType to) {
    const std::string_view json = text.substr(std::min(text.find_first_not_of(json_spaces), text.size()));
    if (to.is_array && json.starts_with('[') && record::is_json(json)) {
        append_array(out, json, to.kind);
    } else if (to.kind == PostgresKind::json && !to.is_array && !record::is_json(text)) {
        record::append_json_string(text, out);
    } else if (from == Type::json &&
               (to.is_array || (to.kind != PostgresKind::json && to.kind != PostgresKind::text))) {
        if (json == "null") return false;
        append_text_as(out, json_content(json), to.is_array ? PostgresKind::text : to.kind);
    } else {
        append_text_as(out, text, to.is_array ? PostgresKind::text : to.kind);
    }
    return true;
}

}  // namespace

PostgresType PostgresType::named(std::string_view name) {
    using enum PostgresType::Kind;
    const bool of_array = name.starts_with('_');
    const auto is_one_of = [&](std::initializer_list<std::string_view> names) {
        return std::ranges::count(names, name.substr(of_array ? 1 : 0)) > 0;
    };
    if (is_one_of({"text", "varchar", "bpchar", "citext"})) return {text, of_array};
    if (is_one_of({"int2", "int4", "int8"})) return {integer, of_array};
    if (is_one_of({"numeric", "float4", "float8"})) return {number, of_array};
    if (is_one_of({"bool"})) return {boolean, of_array};
    if (is_one_of({"timestamp", "timestamptz", "date"})) return {time, of_array};
    if (is_one_of({"json", "jsonb"})) return {json, of_array};
    if (name == "name" || name == "char") return {other, false, name == "name" ? 63U : 1U};
    return {is_one_of({"bytea"}) ? bytes : other, of_array};
}

TargetType postgres_target_type(std::string_view name, std::int32_t modifier) {
    using enum Domain;
    const auto is_one_of = [name](std::initializer_list<std::string_view> names) {
        return std::ranges::count(names, name) > 0;
    };
    // The modifier of an interval also has a bit for each of its fields, and that of a numeric its precision.
    constexpr std::int32_t interval_seconds_bit = 1 << 28;
    const int time_places = std::min(modifier & 0xffff, 6), scale = (((modifier - 4) & 0x7ff) ^ 0x400) - 0x400;
    if (is_one_of({"text", "varchar", "bpchar", "citext"})) return {text};
    if (is_one_of({"anyenum", "name", "char"})) return {label};
    if (is_one_of({"int2", "int4", "int8", "oid"})) return {number};
    if (name == "numeric") return {number, "", modifier < 0 ? std::nullopt : std::optional(scale)};
    if (name == "money") return {number, "", 2};
    if (is_one_of({"float4", "float8"})) return {number, "", std::nullopt, name == "float4" ? 24 : 53};
    if (is_one_of({"timestamp", "timestamptz"})) return {instant, "", time_places};
    if (is_one_of({"time", "timetz"})) return {time_of_day, "", time_places};
    if (name == "interval" && (modifier & interval_seconds_bit) != 0) return {duration, "", time_places};
    if (is_one_of({"json", "jsonb"})) return {json};
    return {name == "bool" ? boolean : name == "date" ? date : name == "bytea" ? bytes : name == "uuid" ? uuid : other};
}

std::string postgres_reading(const std::string& name, const Column& from, const TargetType& type) {
    using enum Domain;
    switch (type.domain) {
        case number:
            return type.name == "money" ? name + "::numeric" : name;
        case boolean:
            return name + "::boolean::int";
        case instant:  // a date begins at midnight in the session's zone
            return concat("extract(epoch FROM ", name, from.subtype == record::Subtype::date ? "::timestamp)" : ")");
        case time_of_day:
            return concat("extract(epoch FROM ", name, "::time)");
        case date:
        case duration:
            return concat("extract(epoch FROM ", name, ')');
        case bytes:
            return concat("encode(", name, ", 'hex')");
        case other:
            return "''";
        default:
            return name;
    }
}

void append_postgres_interval(std::string& out, const store::Value& ms) {
    constexpr std::int64_t hour_ms = 3'600'000;
    constexpr double ms_max = 9e18;
    // PostgreSQL refuses this text.
    if (!(std::abs(ms.as_double()) < ms_max)) return append_all(out, "out of range");
    const bool is_real = ms.type == store::ValueType::real;
    const std::int64_t whole = std::abs(is_real ? static_cast<std::int64_t>(ms.real) : ms.integer);
    const auto us = static_cast<int>(is_real ? std::fmod(std::abs(ms.real), 1) * 1000 : 0);
    const std::string clock = record::format_rfc3339(whole % hour_ms).substr(13, 10);  // :MM:SS.mmm
    append_all(out, ms.as_double() < 0 ? "-" : "", whole / hour_ms, clock, std::to_string(1000 + us).substr(1));
}

bool has_nul_escape(std::string_view json) {
    for (std::size_t at = json.find('\\'); at != std::string_view::npos; at = json.find('\\', at + 2))
        if (json.substr(at + 1).starts_with("u0000")) return true;
    return false;
}

bool append_postgres_value(std::string& out, Type from, const store::Value& value, PostgresType to) {
    constexpr double integer_max = 9e18;
    if (value.type == store::ValueType::null) return false;
    if (value.type == store::ValueType::text) return append_text_value(out, from, value.text, to);
    const bool is_real = value.type == store::ValueType::real;
    const bool is_numeric = to.kind == PostgresKind::integer || to.kind == PostgresKind::number;
    if (to.kind == PostgresKind::json) {
        append_json(out, from, value);
    } else if (value.type == store::ValueType::blob) {
        append_hex(out += "\\x", value.text);
    } else if (is_numeric && !is_real) {
        append_integer(out, value.integer);  // also a BOOLEAN, and a TIMESTAMP in milliseconds
    } else if (is_real && (to.kind == PostgresKind::integer || to.kind == PostgresKind::boolean) &&
               std::trunc(value.real) == value.real && std::abs(value.real) < integer_max) {
        append_integer(out, static_cast<std::int64_t>(value.real));
    } else if (to.kind == PostgresKind::time && from != Type::timestamp) {
        std::string number;
        append_plain(number, from, value);
        append_text_as(out, number, to.kind);
    } else {
        append_plain(out, from, value);
    }
    return true;
}

}  // namespace weir::adapters
