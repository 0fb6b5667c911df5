#include "postgres/values.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "postgres/wire.h"
#include "record/calendar_interval.h"
#include "record/json.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <chrono>
#include <cmath>
#include <vector>

namespace weir::postgres {
namespace {

using pgsql::Type;
using store::Value;
using store::ValueType;

constexpr std::int64_t second_us = 1'000'000, day_us = 86'400 * second_us;
constexpr std::int64_t year_2000_us = 10'957 * day_us;  // binary times count from there
constexpr std::size_t numeric_negative = 0x4000, numeric_nan = 0xC000, numeric_infinity = 0xD000,
                      numeric_minus_infinity = 0xF000;

// ---- what a value is, as its type

// Says whether the text is digits with at most a sign and a point, as a DECIMAL is.
bool is_plain_number(std::string_view text) {
    if (text.starts_with('-')) text.remove_prefix(1);
    const std::size_t point = std::min(text.find('.'), text.size());
    return is_digits(text.substr(0, point)) && (point == text.size() || is_digits(text.substr(point + 1)));
}

std::optional<double> as_real(const Value& value) {
    if (value.type == ValueType::integer) return static_cast<double>(value.integer);
    if (value.type == ValueType::real) return value.real;
    return number_from<double>(value.text);
}

std::optional<std::int64_t> as_integer(Type type, const Value& value) {
    std::optional<std::int64_t> whole = value.integer;
    if (value.type == ValueType::real) {
        if (std::trunc(value.real) != value.real || value.real < -0x1p63 || value.real >= 0x1p63) return std::nullopt;
        whole = static_cast<std::int64_t>(value.real);
    } else if (value.type != ValueType::integer) {
        whole = number_from<std::int64_t>(value.text);
    }
    if (!whole || type == Type::int8) return whole;
    const std::int64_t max = type == Type::boolean ? 1
                             : type == Type::int2  ? INT16_MAX
                             : type == Type::int4  ? INT32_MAX
                                                   : std::int64_t{UINT32_MAX};
    const std::int64_t min = type == Type::int2 || type == Type::int4 ? -max - 1 : 0;
    return *whole >= min && *whole <= max ? whole : std::nullopt;
}

std::optional<std::int64_t> as_microseconds(Type type, const Value& value) {
    if (value.type == ValueType::real && type == Type::interval && std::abs(value.real) < 1e15)
        return std::llround(value.real * 1000);
    const std::string text = concat(type == Type::time ? "1970-01-01 " : "", value.text);
    std::optional<std::int64_t> ms;
    if (value.type == ValueType::integer)
        ms = value.integer;
    else if (value.type == ValueType::real && std::abs(value.real) < 1e15)
        ms = std::llround(value.real);
    else if (value.type == ValueType::text && type != Type::interval)
        ms = record::parse_time_literal(text);
    if (!ms || *ms < -(std::int64_t{1} << 52) || *ms > std::int64_t{1} << 52) return std::nullopt;
    if (type != Type::interval && !record::is_calendar_time(*ms)) return std::nullopt;
    return value.type == ValueType::text ? record::microseconds_of(text, *ms) : *ms * 1000;
}

// ---- pieces of text

void put_padded(std::string& out, std::int64_t value, std::size_t width) {
    const std::size_t at = out.size();
    append_integer(out, value);
    if (out.size() - at < width) out.insert(at, width - (out.size() - at), '0');
}

// The shortest digits that read back as `value`. An exponent is written below -4, and from `fixed_below` on.
template <class Real>
void put_real(std::string& out, Real value, std::optional<double> fixed_below) {
    if (!std::isfinite(value)) {
        out += std::isnan(value) ? "NaN" : value > 0 ? "Infinity" : "-Infinity";
        return;
    }
    const double size = std::abs(value);
    const bool is_fixed = !fixed_below || size == 0 || (size >= 1e-4 && size < *fixed_below);
    std::array<char, 400> text;
    out.append(text.data(), std::to_chars(text.data(), text.data() + text.size(), value,
                                          is_fixed ? std::chars_format::fixed : std::chars_format::scientific)
                                .ptr);
}

void put_clock(std::string& out, std::int64_t us) {
    put_padded(out, us / (3600 * second_us), 2);
    put_padded(out += ':', us / (60 * second_us) % 60, 2);
    put_padded(out += ':', us / second_us % 60, 2);
    if (us % second_us == 0) return;
    put_padded(out += '.', us % second_us, 6);
    out.erase(out.find_last_not_of('0') + 1);
}

void put_offset(std::string& out, std::int64_t offset_ms, bool has_minutes) {
    const std::int64_t seconds = std::abs(offset_ms) / 1000;
    put_padded(out += offset_ms < 0 ? '-' : '+', seconds / 3600, 2);
    if (has_minutes || seconds % 3600 != 0) put_padded(out += ':', seconds / 60 % 60, 2);
    if (seconds % 60 != 0) put_padded(out += ':', seconds % 60, 2);
}

void put_time(std::string& out, Type type, std::int64_t us, const TimeZone& zone) {
    const std::int64_t offset_ms = type != Type::timestamptz ? 0
                                   : zone.clock              ? zone.clock->to_local(us / 1000) - us / 1000
                                                             : zone.offset_ms;
    const std::chrono::microseconds local(us + offset_ms * 1000);
    const auto days = std::chrono::floor<std::chrono::days>(local);
    if (type == Type::time) return put_clock(out, (local - days).count());
    const std::chrono::year_month_day day{std::chrono::sys_days(days)};
    const int year = static_cast<int>(day.year());
    put_padded(out, year > 0 ? year : 1 - year, 4);
    put_padded(out += '-', static_cast<unsigned>(day.month()), 2);
    put_padded(out += '-', static_cast<unsigned>(day.day()), 2);
    if (type != Type::date) put_clock(out += ' ', (local - days).count());
    if (type == Type::timestamptz) put_offset(out, offset_ms, false);
    if (year <= 0) out += " BC";
}

void put_interval(std::string& out, std::int64_t us) {
    if (const std::int64_t days = us / day_us; days != 0) {
        out += concat(days, days == 1 ? " day" : " days");
        if (us % day_us == 0) return;
        out += ' ';
    }
    if (us < 0) out += '-';
    put_clock(out, std::abs(us % day_us));
}

void put_iso_interval(std::string& out, std::int64_t us, std::int64_t months) {
    const std::int64_t hours = us % day_us / (3600 * second_us), minutes = us / (60 * second_us) % 60;
    out += 'P';
    if (months / 12 != 0) append_all(out, months / 12, 'Y');
    if (months % 12 != 0) append_all(out, months % 12, 'M');
    if (months != 0 && us == 0) return;
    if (us / day_us != 0) append_all(out, us / day_us, 'D');
    if (us % day_us != 0 || us == 0) out += 'T';
    if (hours != 0) append_all(out, hours, 'H');
    if (minutes != 0) append_all(out, minutes, 'M');
    if (us % (60 * second_us) == 0 && us != 0) return;
    put_real(out, static_cast<double>(us % (60 * second_us)) / 1e6, std::nullopt);
    out += 'S';
}

void put_element(std::string& out, std::string_view text) {
    const bool needs_quotes =
        text.empty() || same_text(text, "null") || text.find_first_of("{},\"\\ \t\n\r\v\f") != std::string_view::npos;
    if (needs_quotes) out += '"';
    for (const char c : text) {
        if (c == '"' || c == '\\') out += '\\';
        out += c;
    }
    if (needs_quotes) out += '"';
}

// ---- numeric: count:2 | weight:2 | sign:2 | scale:2 | digits to the base 10,000

void put_numeric(std::string& out, std::string_view text) {
    std::size_t sign = text[0] == '-' ? numeric_negative : 0;
    if (!is_digit(text.back())) {
        sign = text == "NaN" ? numeric_nan : sign == 0 ? numeric_infinity : numeric_minus_infinity;
        text = "0";
    }
    if (text[0] == '-') text.remove_prefix(1);
    const std::size_t point = std::min(text.find('.'), text.size());
    const std::string_view fraction = text.substr(std::min(point + 1, text.size()));
    std::string digits((4 - point % 4) % 4, '0');
    digits += text.substr(0, point);
    const std::size_t whole_groups = digits.size() / 4;
    digits.append(fraction).append(3, '0');
    const bool is_zero = digits.find_first_not_of('0') == std::string::npos;
    const std::size_t first = is_zero ? 0 : digits.find_first_not_of('0') / 4;
    const std::size_t end = is_zero ? 0 : digits.find_last_not_of('0') / 4 + 1;
    if (is_zero && sign == numeric_negative) sign = 0;
    for (const std::size_t field : {end - first, is_zero ? 0 : whole_groups - 1 - first, sign, fraction.size()})
        put16(out, static_cast<std::int64_t>(field));
    for (std::size_t group = first; group < end; ++group)
        put16(out, leading_number<int>(std::string_view(digits).substr(group * 4, 4)));
}

bool read_numeric(Reader& in, std::string& out) {
    const std::int64_t count = in.integer(2), weight = in.integer(2);
    const std::size_t sign = in.count(), scale = in.count();
    if (sign >= numeric_nan) {
        out += sign == numeric_nan ? "NaN" : sign == numeric_infinity ? "Infinity" : "-Infinity";
        return true;
    }
    if (count < 0 || std::abs(weight) > 250 || scale > 1000) return false;  // beyond a DECIMAL
    std::string whole = "0", fraction(weight < 0 ? static_cast<std::size_t>(-weight - 1) * 4 : 0, '0');
    for (std::int64_t i = 0; i < std::max(count, weight + 1) && in.ok(); ++i) {
        const std::int64_t digit = i < count ? in.integer(2) : 0;
        if (digit < 0 || digit > 9999) return false;
        put_padded(i <= weight ? whole : fraction, digit, 4);
    }
    whole.erase(0, std::min(whole.find_first_not_of('0'), whole.size() - 1));
    fraction.resize(scale, '0');
    out += (sign == numeric_negative ? "-" : "") + whole + (scale > 0 ? "." : "") + fraction;
    return true;
}

// ---- arrays

// The elements of a JSON array, as they are written. nullopt: it is something else.
std::optional<std::vector<std::string>> json_elements(const Value& value) {
    if (value.type != ValueType::text || !record::is_json(value.text)) return std::nullopt;
    const std::string json = record::compact_json(value.text);
    if (json[0] != '[') return std::nullopt;
    std::vector<std::string> elements;
    std::size_t begin = 1, depth = 0;
    for (std::size_t i = 1; i < json.size(); ++i) {
        const char c = json[i];
        if (c == '"') {
            for (++i; json[i] != '"'; ++i)
                if (json[i] == '\\') ++i;
        } else if (c == '[' || c == '{') {
            ++depth;
        } else if (depth == 0 && (c == ',' || c == ']')) {
            if (i > begin) elements.push_back(json.substr(begin, i - begin));
            begin = i + 1;
        } else if (c == ']' || c == '}') {
            --depth;
        }
    }
    return elements;
}

// The result borrows `json`, which loses its quotes.
Value element_value(Type type, std::string& json) {
    if (type == Type::json || type == Type::jsonb) return Value::of(std::string_view(json));
    if (json[0] == '"') {
        json = record::json_text_of({record::JsonPiece::Kind::text, json});
    } else if (type == Type::boolean && (json == "true" || json == "false")) {
        return Value::of(std::int64_t{json == "true" ? 1 : 0});
    } else if (const auto number = record::number_of_text(json)) {
        return number->is_integer ? Value::of(number->integer) : Value::of(number->real);
    }
    return Value::of(std::string_view(json));
}

bool put_text_array(std::string& out, Type type, const Value& value, const TextStyle& style) {
    auto elements = json_elements(value);
    if (!elements) return false;
    out += '{';
    for (std::string& json : *elements) {
        if (&json != elements->data()) out += ',';
        std::string text;
        if (json == "null")
            out += "NULL";
        else if (put_text_value(text, type, element_value(type, json), style))
            put_element(out, text);
        else
            return false;
    }
    out += '}';
    return true;
}

// dimensions:4 | has NULL:4 | type:4 | for each dimension, count:4 and first index:4 | values with their lengths
bool put_binary_array(std::string& out, Type type, const Value& value) {
    auto elements = json_elements(value);
    if (!elements) return false;
    put32(out, elements->empty() ? 0 : 1);
    put32(out, std::ranges::count(*elements, "null") > 0 ? 1 : 0);
    put32(out, static_cast<std::uint32_t>(type));
    if (elements->empty()) return true;
    put32(out, static_cast<std::int64_t>(elements->size()));
    put32(out, 1);
    for (std::string& json : *elements) {
        const std::size_t at = out.size();
        put32(out, -1);
        if (json == "null") continue;
        if (!put_binary_value(out, type, element_value(type, json))) return false;
        set_length(out, at);
    }
    return true;
}

// ---- parameters

bool read_time(Type type, Reader& in, std::string& out) {
    const std::int64_t count = in.integer(type == Type::date ? 4 : 8);
    const std::int64_t unit_us = type == Type::date ? day_us : 1;
    if (count == (type == Type::date ? INT32_MAX : INT64_MAX) ||
        count == (type == Type::date ? INT32_MIN : INT64_MIN)) {
        out += count > 0 ? "infinity" : "-infinity";
        return true;
    }
    if (std::abs(count) > 4'000'000 * day_us / unit_us) return false;
    put_time(out, type, count * unit_us + year_2000_us, {});
    return true;
}

// False: `bytes` are no value of this type, which is not an array.
bool read_binary(Type type, std::string_view bytes, std::string& out) {
    Reader in(bytes);
    bool is_valid = true;
    switch (type) {
        case Type::boolean:
            out += in.integer(1) != 0 ? 't' : 'f';
            break;
        case Type::int2:
        case Type::int4:
        case Type::int8:
            append_integer(out, in.integer(static_cast<std::size_t>(pgsql::size_of(type))));
            break;
        case Type::oid:
        case Type::regclass:
        case Type::regtype:
        case Type::regproc:
            append_integer(out, static_cast<std::uint32_t>(in.integer(4)));
            break;
        case Type::float4:
            put_real(out, std::bit_cast<float>(static_cast<std::int32_t>(in.integer(4))), 1e6);
            break;
        case Type::float8:
            put_real(out, std::bit_cast<double>(in.integer(8)), 1e15);
            break;
        case Type::numeric:
            is_valid = read_numeric(in, out);
            break;
        case Type::date:
        case Type::time:
        case Type::timestamp:
        case Type::timestamptz:
            is_valid = read_time(type, in, out);
            break;
        case Type::interval: {
            const std::int64_t us = in.integer(8), days = in.integer(4), months = in.integer(4);
            append_all(out, months, " months ", days, " days ");
            put_real(out, static_cast<double>(us) / 1e6, std::nullopt);
            out += " seconds";
            break;
        }
        case Type::bytea:
            append_hex(out += "\\x", in.take(bytes.size()));
            break;
        case Type::uuid:
            for (const std::size_t size : {4U, 2U, 2U, 2U})
                out += to_hex(in.take(size)) + '-';
            append_hex(out, in.take(6));
            break;
        case Type::jsonb:
            is_valid = in.integer(1) == 1;
            out += in.take(bytes.size() - 1);
            break;
        default:
            is_valid = pgsql::find_type(type) != nullptr;
            out += in.take(bytes.size());
    }
    return is_valid && in.ok() && in.at_end();
}

bool read_binary_array(Type type, std::string_view bytes, std::string& out) {
    Reader in(bytes);
    const std::int64_t dimensions = in.integer(4);
    in.take(4);
    if (in.integer(4) != static_cast<std::uint32_t>(type) || dimensions < 0 || dimensions > 1) return false;
    const std::int64_t count = dimensions == 1 ? in.integer(4) : 0;
    in.take(dimensions == 1 ? 4 : 0);
    out += '{';
    for (std::int64_t i = 0; i < count && in.ok() && out.size() < message_bytes_max; ++i) {
        if (i > 0) out += ',';
        std::string text;
        if (const auto element = in.value(); !element)
            out += "NULL";
        else if (read_binary(type, *element, text))
            put_element(out, text);
        else
            return false;
    }
    out += '}';
    return in.ok() && in.at_end();
}

}  // namespace

std::optional<TimeZone> TimeZone::parse(std::string_view text) {
    if (same_text(text, "UTC") || same_text(text, "GMT") || same_text(text, "Etc/UTC")) return TimeZone();
    if (auto clock = record::LocalClock::of(std::string(text), record::sql_zone_table);
        clock && text.find_first_of("+-") >= std::min(text.find('/'), text.size()))
        return TimeZone{std::string(text), std::move(clock).value()};
    const bool has_prefix = same_text(text.substr(0, 3), "UTC") || same_text(text.substr(0, 3), "GMT");
    if (has_prefix) text.remove_prefix(3);
    if (text.starts_with('<')) text.remove_prefix(std::min(text.find('>'), text.size() - 1) + 1);
    const std::size_t colon = text.find(':');
    const bool is_east = text.starts_with('-') == (has_prefix || colon != std::string_view::npos);
    const std::size_t begin = text.starts_with('-') || text.starts_with('+') ? 1 : 0;
    const auto hours = number_from<double>(text.substr(begin, colon - begin));
    const auto minutes = colon == std::string_view::npos ? 0U : number_from<unsigned>(text.substr(colon + 1));
    if (!hours || !minutes || !(*hours >= 0 && *hours <= 15) || *minutes > 59) return std::nullopt;
    TimeZone zone{.name = "", .offset_ms = (std::llround(*hours * 60) + *minutes) * (is_east ? 60'000 : -60'000)};
    put_offset(zone.name, zone.offset_ms, true);
    return zone.offset_ms == 0 ? TimeZone() : zone;
}

bool put_text_value(std::string& out, Type type, const Value& value, const TextStyle& style) {
    if (const auto held = type == Type::interval ? record::interval_of_held(value.text) : std::nullopt) {
        if (style.has_iso_intervals) put_iso_interval(out, held->ms * 1000, held->months);
        if (!style.has_iso_intervals) out += record::postgres_interval_text(*held);
        return true;
    }
    switch (type) {
        case Type::boolean:
        case Type::int2:
        case Type::int4:
        case Type::int8:
        case Type::oid: {
            const auto whole = as_integer(type, value);
            if (whole && type == Type::boolean) out += *whole != 0 ? 't' : 'f';
            if (whole && type != Type::boolean) append_integer(out, *whole);
            return whole.has_value();
        }
        case Type::numeric:
        case Type::float4:
        case Type::float8: {
            if (type == Type::numeric && (value.type == ValueType::integer || is_plain_number(value.text))) break;
            const auto real = as_real(value);
            if (real && type == Type::float4) put_real(out, static_cast<float>(*real), 1e6);
            if (real && type == Type::float8) put_real(out, *real, 1e15);
            if (real && type == Type::numeric) put_real(out, *real == 0 ? 0.0 : *real, std::nullopt);
            return real.has_value();
        }
        case Type::date:
        case Type::time:
        case Type::timestamp:
        case Type::timestamptz:
        case Type::interval: {
            const auto us = as_microseconds(type, value);
            if (us && type == Type::interval)
                style.has_iso_intervals ? put_iso_interval(out, *us, 0) : put_interval(out, *us);
            if (us && type != Type::interval) put_time(out, type, *us, style.zone);
            return us.has_value();
        }
        case Type::bytea:
            append_hex(out += "\\x", value.text);
            return value.type == ValueType::blob || value.type == ValueType::text;
        case Type::text:
            break;
        default:
            if (pgsql::is_array(type)) return put_text_array(out, pgsql::element_of(type), value, style);
    }
    if (value.type == ValueType::integer) append_integer(out, value.integer);
    if (value.type == ValueType::real) put_real(out, value.real, 1e15);
    if (value.type == ValueType::text) put_utf8(out, value.text);
    if (value.type == ValueType::blob) append_hex(out += "\\x", value.text);
    return true;
}

bool put_binary_value(std::string& out, Type type, const Value& value) {
    switch (type) {
        case Type::boolean:
        case Type::int2:
        case Type::int4:
        case Type::int8:
        case Type::oid: {
            const auto whole = as_integer(type, value);
            put64(out, whole.value_or(0));
            out.erase(out.size() - 8, type == Type::int8 ? 0 : static_cast<std::size_t>(8 - pgsql::size_of(type)));
            return whole.has_value();
        }
        case Type::float4:
        case Type::float8: {
            const auto real = as_real(value);
            if (real && type == Type::float4) put32(out, std::bit_cast<std::int32_t>(static_cast<float>(*real)));
            if (real && type == Type::float8) put64(out, std::bit_cast<std::int64_t>(*real));
            return real.has_value();
        }
        case Type::numeric: {
            std::string text;
            if (!put_text_value(text, type, value, {})) return false;
            put_numeric(out, text);
            return true;
        }
        case Type::date:
        case Type::time:
        case Type::timestamp:
        case Type::timestamptz:
        case Type::interval: {
            const auto held = type == Type::interval ? record::interval_of_held(value.text) : std::nullopt;
            const auto us = held ? held->ms * 1000 : as_microseconds(type, value);
            if (!us) return false;
            if (type == Type::date) {
                put32(out, (*us - year_2000_us) / day_us);
            } else if (type == Type::interval) {
                put64(out, *us % day_us);
                put32(out, *us / day_us);
                put32(out, held ? held->months : 0);
            } else {
                put64(out, type == Type::time ? *us : *us - year_2000_us);
            }
            return true;
        }
        case Type::bytea:
            out += value.text;
            return value.type == ValueType::blob || value.type == ValueType::text;
        case Type::uuid: {
            std::string digits(value.text);
            std::erase(digits, '-');
            const std::string bytes = from_hex(digits).value_or("");
            out += bytes;
            return bytes.size() == 16;
        }
        case Type::character:
            out += value.text.empty() ? '\0' : value.text[0];
            return true;
        case Type::jsonb:
            out += '\1';  // the version of its format
            break;
        case Type::text:
            break;
        default:
            if (pgsql::is_array(type)) return put_binary_array(out, pgsql::element_of(type), value);
    }
    return put_text_value(out, Type::text, value, {});
}

Checked<std::string> parameter_text(Type type, std::string_view bytes, bool is_binary) {
    std::string text(is_binary ? std::string_view() : bytes);
    if (is_binary && !(pgsql::is_array(type) ? read_binary_array(pgsql::element_of(type), bytes, text)
                                             : read_binary(type, bytes, text)))
        return Problem{"22P03", "incorrect or unsupported binary data"};
    if (text.find('\0') != std::string::npos || !record::is_utf8(text))
        return Problem{"22021", "invalid byte sequence for encoding \"UTF8\""};
    return text;
}

}  // namespace weir::postgres
