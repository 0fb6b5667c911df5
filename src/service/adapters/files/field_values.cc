#include "adapters/files/field_values.h"

#include "adapters/files/data_file.h"
#include "adapters/values.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "parquet/writer.h"
#include "record/exact_number.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <bit>
#include <cmath>
#include <limits>
#include <utility>

namespace weir::adapters {
namespace {

using StoredValue = std::optional<store::Value>;

constexpr std::int64_t time_ms_max = 253'402'300'800'000;          // the year 10000
constexpr std::int64_t exact_integer_max = std::int64_t{1} << 53;  // in a double

// The columns of a view can hold any value, but only the text of a decimal is a number.
std::optional<record::ExactNumber> number_in_cell(const Column& from, const store::Value& value) {
    if (value.type == store::ValueType::integer) return record::ExactNumber(value.integer);
    if (value.type == store::ValueType::real) return record::ExactNumber::of_real(value.real);
    return from.subtype == record::Subtype::decimal ? record::ExactNumber::parse(value.text) : std::nullopt;
}

StoredValue stored_integer(const Column& from, const store::Value& value, parquet::Type to) {
    std::optional<std::int64_t> whole = value.integer;
    if (value.type != store::ValueType::integer) {
        const auto number = number_in_cell(from, value);
        whole = number ? number->integer() : std::nullopt;
    }
    if (!whole || (to == parquet::Type::int32 && !std::in_range<std::int32_t>(*whole))) return std::nullopt;
    return store::Value::of(*whole);
}

StoredValue stored_real(const Column& from, const store::Value& value, parquet::Type to) {
    double real = value.as_double();
    if (!value.is_number()) {
        const auto number = number_in_cell(from, value);
        if (!number) return std::nullopt;
        real = number->real();
    }
    if (value.type == store::ValueType::integer && from.type != Type::real &&
        (value.integer < -exact_integer_max || value.integer > exact_integer_max))
        return std::nullopt;
    if (to == parquet::Type::real32 && std::isfinite(real) &&
        std::abs(real) > double{std::numeric_limits<float>::max()})
        return std::nullopt;
    return store::Value::of(real);
}

std::optional<std::string> stored_decimal(const Column& from, const store::Value& value, const parquet::Field& to) {
    if (value.type == store::ValueType::text && from.subtype == record::Subtype::decimal)
        return parquet::decimal_bytes(to, value.text);
    const auto number = number_in_cell(from, value);
    return number ? parquet::decimal_bytes(to, number->digits()) : std::nullopt;
}

StoredValue stored_time(const Column& from, const store::Value& value, parquet::Type to) {
    const bool is_text = value.type == store::ValueType::text;
    if (!is_text && (value.type != store::ValueType::integer || from.type != Type::timestamp)) return std::nullopt;
    const std::optional<std::int64_t> ms = is_text ? record::parse_time_literal(value.text) : value.integer;
    if (!ms || *ms <= -time_ms_max || *ms >= time_ms_max) return std::nullopt;
    if (to == parquet::Type::date) return store::Value::of(floor_divided(*ms, 86'400'000));
    if (to == parquet::Type::timestamp_ms) return store::Value::of(*ms);
    return store::Value::of(is_text ? record::microseconds_of(value.text, *ms) : *ms * 1000);
}

}  // namespace

TargetType meaning_of(const parquet::Field& field) {
    using enum parquet::Type;
    switch (field.type) {
        case boolean:
            return {Domain::boolean};
        case int32:
        case int64:
            return {Domain::number};
        case real:
        case real32:
            return {Domain::number, "", std::nullopt, field.type == real ? 53 : 24};
        case decimal:
            return {Domain::number, "", field.scale};
        case date:
            return {Domain::date};
        case timestamp_ms:
        case timestamp_us:
        case local_timestamp_us:
            return {Domain::instant, "", field.type == timestamp_ms ? 3 : 6};
        case time_us:
            return {Domain::time_of_day, "", 6};
        case uuid:
            return {Domain::uuid};
        case blob:
            return {Domain::bytes};
        case text:
        case json:
            break;
    }
    return {Domain::text};
}

std::string read_value(const parquet::Field& field, std::string_view plain) {
    using record::ExactNumber;
    if (field.type == parquet::Type::uuid) return to_hex(plain);
    if (field.type == parquet::Type::decimal) {  // big-endian, in two's complement
        ExactNumber units(!plain.empty() && (plain.front() & 0x80) != 0 ? -1 : 0);
        for (const char byte : plain)
            units = units * ExactNumber(256) + ExactNumber(static_cast<unsigned char>(byte));
        return (units * ExactNumber(1, -field.scale)).digits();
    }
    if (parquet::physical_of(field.type) >= parquet::Physical::bytes) return std::string(plain);
    const std::int64_t number = plain_integer(plain);
    const TargetType type = meaning_of(field);
    if (type.domain == Domain::date) return std::to_string(number * 86'400);
    if (type.significant_bits == 0) return ExactNumber(number, -type.places.value_or(0)).digits();
    std::string digits;
    append_real(digits, field.type == parquet::Type::real
                            ? std::bit_cast<double>(number)
                            : double{std::bit_cast<float>(static_cast<std::int32_t>(number))});
    return digits;
}

bool can_fill(parquet::Type own, parquet::Type other) {
    using enum parquet::Type;
    const auto is_number = [](parquet::Type type) {
        return type == int32 || type == int64 || type == real || type == real32 || type == decimal;
    };
    const auto is_time = [](parquet::Type type) {
        return type == date || type == timestamp_us || type == local_timestamp_us;
    };
    if (own == other || (is_number(own) && is_number(other)) || (is_time(own) && is_time(other))) return true;
    return own == text ? !is_number(other) && other != boolean : other == text && own != blob;
}

std::optional<store::Value> stored_value(const Column& from, const store::Value& value, const parquet::Field& to,
                                         std::string& scratch) {
    using enum parquet::Type;
    if (value.type == store::ValueType::null) return to.is_required ? StoredValue() : value;
    const auto kept = [&scratch](std::optional<std::string> bytes) {
        return bytes ? store::Value::of_blob(scratch = std::move(*bytes)) : StoredValue();
    };
    switch (to.type) {
        case boolean:
            if (value.type != store::ValueType::integer) return std::nullopt;
            return store::Value::of(std::int64_t{value.integer != 0 ? 1 : 0});
        case int32:
        case int64:
            return stored_integer(from, value, to.type);
        case real:
        case real32:
            return stored_real(from, value, to.type);
        case decimal:
            return kept(stored_decimal(from, value, to));
        case date:
        case timestamp_ms:
        case timestamp_us:
        case local_timestamp_us:
            return stored_time(from, value, to.type);
        case time_us: {
            const std::optional<std::string> held = record::time_of_day_of_text(value.text);
            return held ? store::Value::of(record::microseconds_since_midnight(*held)) : StoredValue();
        }
        case uuid:
            return kept(uuid_bytes(value.text));
        case text:
        case json:
        case blob:
            break;
    }
    if (!value.is_number()) return value;
    scratch.clear();
    append_plain(scratch, from.type, value);
    return store::Value::of_blob(scratch);
}

}  // namespace weir::adapters
