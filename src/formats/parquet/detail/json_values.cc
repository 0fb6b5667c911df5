#include "parquet/detail/json_values.h"

#include "base/concat.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "record/exact_number.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>

namespace weir::parquet::detail {
namespace {

using Meaning = Footer::Meaning;

constexpr std::int64_t seconds_per_day = 86'400, nanos_per_second = 1'000'000'000;
constexpr std::int64_t julian_day_of_1970 = 2'440'588;
constexpr std::size_t decimal_bytes_max = 64;

bool is_decimal(const Footer::Column& column) {
    return column.meaning == Meaning::decimal && column.scale >= 0 && column.scale <= 150;
}

// Puts a point before the last `scale` digits of a whole number.
void append_scaled(std::string digits, std::int64_t scale, std::string& out) {
    if (digits.starts_with('-')) {
        out += '-';
        digits.erase(0, 1);
    }
    const auto places = static_cast<std::size_t>(scale);
    if (digits.size() <= places) digits.insert(0, places + 1 - digits.size(), '0');
    if (places > 0) digits.insert(digits.size() - places, 1, '.');
    out += digits;
}

// Returns the digits of a big-endian number in two's complement.
std::string digits_of_bytes(std::string_view bytes) {
    record::ExactNumber number(bytes.empty() || static_cast<std::uint8_t>(bytes[0]) < 0x80 ? 0 : -1);
    for (const char byte : bytes)
        number = number * record::ExactNumber(256) + record::ExactNumber(static_cast<std::uint8_t>(byte));
    return number.digits();
}

// Returns "2026-03-05T08:15:00.25". Outside of the years 0 to 9999 it returns digits that say so and are no time.
std::string time_text(std::int64_t seconds, std::int64_t nanos) {
    constexpr std::int64_t seconds_least = -62'167'219'200, seconds_most = 253'402'300'799;
    seconds += nanos / nanos_per_second - (nanos % nanos_per_second < 0 ? 1 : 0);
    nanos = (nanos % nanos_per_second + nanos_per_second) % nanos_per_second;
    if (seconds < seconds_least || seconds > seconds_most) return concat(seconds, " seconds from 1970");
    std::string text = record::format_rfc3339(seconds * 1000).substr(0, 19);
    if (nanos == 0) return text;
    text += '.' + std::to_string(nanos_per_second + nanos).substr(1);
    return text.substr(0, text.find_last_not_of('0') + 1);
}

void append_whole(const Footer::Column& column, std::int64_t number, std::string& out) {
    if (is_decimal(column)) return append_scaled(std::to_string(number), column.scale, out);
    if (column.meaning == Meaning::date) {
        const std::string text = time_text(static_cast<std::int32_t>(number) * seconds_per_day, 0);
        return record::append_json_string(text.substr(0, text.find('T')), out);
    }
    if (column.meaning != Meaning::time && column.meaning != Meaning::timestamp) return append_integer(out, number);
    const std::int64_t per_second = column.scale == 3 ? 1'000 : column.scale == 6 ? 1'000'000 : nanos_per_second;
    const std::string text = time_text(number / per_second, number % per_second * (nanos_per_second / per_second));
    const std::size_t clock = text.find('T');
    if (column.meaning == Meaning::time) return record::append_json_string(text.substr(clock + 1), out);
    record::append_json_string(column.is_utc && clock != std::string::npos ? text + 'Z' : text, out);
}

// Writes the shortest digits that read back as this number in its own width.
template <class Real>
bool append_floating(Real value, std::string& out) {
    std::array<char, 32> text{};
    const std::string_view digits(text.data(), std::to_chars(text.data(), text.data() + text.size(), value).ptr);
    out += std::isfinite(value) ? digits : "null";
    if (digits.find_first_of(".en") == std::string_view::npos) out += ".0";
    return std::isfinite(value);
}

float from_half(std::uint16_t bits) {
    const int exponent = bits >> 10 & 31;
    const auto fraction = static_cast<float>(bits & 1023);
    const float size = exponent == 31  ? NAN
                       : exponent == 0 ? std::ldexp(fraction, -24)
                                       : std::ldexp(fraction + 1024, exponent - 25);
    return bits >> 15 == 0 ? size : -size;
}

bool append_bytes(const Footer::Column& column, std::string_view value, std::string& out) {
    WireReader in(value);
    if (column.meaning == Meaning::real16 && value.size() == 2) return append_floating(from_half(in.u16()), out);
    if (is_decimal(column) && value.size() <= decimal_bytes_max) {
        append_scaled(digits_of_bytes(value), column.scale, out);
    } else if (column.meaning == Meaning::json && record::is_json(value)) {
        const auto begin = std::ssize(out);
        out += value;
        std::replace(out.begin() + begin, out.end(), '\n', ' ');
    } else if (column.meaning == Meaning::text || column.meaning == Meaning::json) {
        record::append_json_string(value, out);
    } else if (column.meaning == Meaning::uuid && value.size() == 16) {
        std::string text = to_hex(value);
        for (const std::size_t at : {8U, 13U, 18U, 23U})
            text.insert(at, 1, '-');
        record::append_json_string(text, out);
    } else if (column.meaning == Meaning::interval && value.size() == 12) {
        const std::int64_t months = in.u32(), days = in.u32(), ms = in.u32();
        append_all(out, "{\"months\":", months, ",\"days\":", days, ",\"milliseconds\":", ms, "}");
    } else {
        append_all(out, "\"", to_base64(value), "\"");
    }
    return true;
}

}  // namespace

std::string sql_type_of(const Footer::Column& column) {
    if (is_decimal(column))
        return column.precision > record::DecimalType::precision_max ||
                       column.precision < std::max<std::int64_t>(1, column.scale)
                   ? "DECIMAL"
                   : concat("DECIMAL(", column.precision, ", ", column.scale, ")");
    if (column.meaning == Meaning::date || column.meaning == Meaning::timestamp || column.type == Physical::int96)
        return "TIMESTAMP";
    if (column.meaning == Meaning::time) return "TIME";
    if (column.meaning == Meaning::json || column.meaning == Meaning::interval) return "JSON";
    if (column.meaning == Meaning::uuid) return "TEXT";
    if (column.meaning == Meaning::text) return {};  // many programs store times as text
    if (column.meaning == Meaning::real16 || column.type == Physical::real32 || column.type == Physical::real)
        return "REAL";
    if (column.meaning == Meaning::unsigned_integer && column.type == Physical::int64) return "DECIMAL(20, 0)";
    return column.type == Physical::boolean ? "BOOLEAN" : column.type >= Physical::bytes ? "BLOB" : "INTEGER";
}

bool append_json_value(const Footer::Column& column, std::string_view value, std::string& out) {
    WireReader in(value);
    if (column.type >= Physical::bytes) return append_bytes(column, value, out);
    if (column.type == Physical::real32) return append_floating(std::bit_cast<float>(in.u32()), out);
    if (column.type == Physical::real) return append_floating(std::bit_cast<double>(in.u64()), out);
    if (column.type == Physical::boolean) {
        out += in.u8() != 0 ? "true" : "false";
    } else if (column.type == Physical::int96) {
        const std::int64_t nanos = in.i64(), day = in.i32();
        record::append_json_string(time_text((day - julian_day_of_1970) * seconds_per_day, nanos) + 'Z', out);
    } else if (column.meaning == Meaning::unsigned_integer) {
        out += std::to_string(column.type == Physical::int32 ? in.u32() : in.u64());
    } else {
        append_whole(column, column.type == Physical::int32 ? in.i32() : in.i64(), out);
    }
    return true;
}

char* write_short_json_value(const Footer::Column& column, const PlainValue& value, std::span<char> out) {
    const auto copy = [out](std::string_view text) {
        return text.size() <= out.size() ? std::ranges::copy(text, out.data()).out : nullptr;
    };
    if (!value) return copy("null");
    if (column.type == Physical::boolean) return value->starts_with('\0') ? copy("false") : copy("true");
    if (column.meaning == Meaning::none && (column.type == Physical::int32 || column.type == Physical::int64)) {
        WireReader in(*value);
        const std::int64_t number = column.type == Physical::int32 ? in.i32() : in.i64();
        const auto [end, fault] = std::to_chars(out.data(), out.data() + out.size(), number);
        return fault == std::errc() ? end : nullptr;
    }
    if (column.type >= Physical::bytes && value->size() + 2 > out.size()) return nullptr;
    if (column.type >= Physical::bytes && column.meaning == Meaning::text) {
        char* at = out.data();
        *at++ = '"';
        bool is_plain = true;
        for (const char c : *value) {
            is_plain &= static_cast<unsigned char>(c) >= 0x20 && c != '"' && c != '\\';
            *at++ = c;
        }
        *at++ = '"';
        if (is_plain) return at;
    }
    thread_local std::string text;
    text.clear();
    return append_json_value(column, *value, text) ? copy(text) : nullptr;
}

}  // namespace weir::parquet::detail
