#include "record/detail/json_value.h"

#include "base/encodings.h"
#include "base/name_map.h"
#include "record/detail/decimal.h"
#include "record/detail/number_format.h"
#include "record/detail/time_forms.h"
#include "record/exact_number.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "record/time_rule.h"

#include <array>
#include <bit>
#include <charconv>
#include <cmath>

namespace weir::record::detail {
namespace {

// Whether a number token that no double can hold is too small (true) rather than too large: the decimal exponent of its
// first digit that is not zero.
bool is_tiny(std::string_view number) {
    std::int64_t exponent = 0, point = 0;  // `point`: places from the first significant digit to the decimal point
    bool significant = false, fraction = false;
    std::size_t i = number[0] == '-' ? 1 : 0;
    for (; i < number.size() && number[i] != 'e' && number[i] != 'E'; ++i) {
        if (number[i] == '.') {
            fraction = true;
            continue;
        }
        significant = significant || number[i] != '0';
        if (!fraction && significant) ++point;
        if (fraction && !significant) --point;
    }
    if (!significant) return true;
    if (i < number.size()) {
        const bool negative = number[++i] == '-';
        if (number[i] == '-' || number[i] == '+') ++i;
        for (; i < number.size(); ++i)
            if (exponent < 1'000'000'000'000) exponent = exponent * 10 + (number[i] - '0');
        if (negative) exponent = -exponent;
    }
    return exponent + point < 0;
}

// Of a value that is neither absent nor null.
Read read_text(const Token& token, std::string& bytes, Cell& cell) {
    if (token.kind == Kind::object || token.kind == Kind::array) return Read::wrong_type;
    if (token.escaped) {
        cell.slice.offset = static_cast<std::uint32_t>(bytes.size());
        unescape({token.begin, token.size}, bytes);
        cell.slice.size = static_cast<std::uint32_t>(bytes.size()) - cell.slice.offset;
    } else {
        cell.slice = append_slice(bytes, {token.begin, token.size});
    }
    return Read::value;
}

Read read_uuid(const Token& token, std::string& bytes, std::string& scratch, Cell& cell) {
    const std::optional<std::string> uuid =
        token.kind == Kind::text ? uuid_of_text(text_of(token, scratch)) : std::nullopt;
    if (!uuid) return read_text(token, bytes, cell);
    cell.slice = append_slice(bytes, *uuid);
    return Read::value;
}

Read read_date_or_time(const PlannedColumn& column, const Token& token, std::string& bytes, std::string& scratch,
                       Cell& cell) {
    const TimeRule* const format = column.time_rule.get();
    if (token.kind != Kind::text && (token.kind != Kind::integer || format == nullptr)) return Read::wrong_type;
    const std::string_view text = text_of(token, scratch);
    if (text.empty()) return Read::null;
    const std::optional<std::string> read =
        column.subtype == Subtype::date ? date_of_text(text, format) : time_of_day_of_text(text, format);
    if (read) cell.slice = append_slice(bytes, *read);
    return read ? Read::value : Read::wrong_type;
}

// Standard base64 with padding. Of anything else nothing is appended.
Read read_blob(const Token& token, std::string& bytes, std::string& scratch, Cell& cell) {
    if (token.kind != Kind::text) return Read::wrong_type;
    std::string_view text = text_of(token, scratch);
    if (text.size() % 4 != 0) return Read::wrong_type;
    if (text.ends_with('=')) text.remove_suffix(text.ends_with("==") ? 2 : 1);
    const std::size_t mark = bytes.size();
    if (!append_from_base64(bytes, text)) return Read::wrong_type;
    cell.slice = {static_cast<std::uint32_t>(mark), static_cast<std::uint32_t>(bytes.size() - mark)};
    return Read::value;
}

// Whether text is a number as JSON writes it, and nothing else.
bool is_json_number(std::string_view text) {
    const std::optional<Decimal> number = Decimal::parse(text);
    return number && (number->whole_digits().size() == 1 || number->whole_digits()[0] != '0');
}

// 200, 7001.0, "200". Text has an exponent or a leading zero where it is a name: 5E10, 0200.
Read read_whole(const Token& token, std::string_view text, std::int64_t& out) {
    if (token.kind == Kind::text && (!is_json_number(text) || text.find_first_of("eE") != std::string_view::npos))
        return Read::wrong_type;
    const std::optional<Decimal> number = Decimal::parse(text);
    const std::optional<std::int64_t> value = number ? whole_number(*number) : std::nullopt;
    out = value.value_or(0);
    return value ? Read::value : Read::wrong_type;
}

Read read_boolean(const Token& token, std::string_view text, ReaderVersion reader, std::int64_t& out) {
    const bool is_text = token.kind == Kind::text;
    const bool takes_letters = reads_boolean_letters(reader);
    if (is_text && (compare_names(text, "true") == 0 || (takes_letters && (text == "t" || text == "T"))))
        out = 1;
    else if (is_text && (compare_names(text, "false") == 0 || (takes_letters && (text == "f" || text == "F"))))
        out = 0;
    else if (read_whole(token, text, out) != Read::value || out < 0 || out > 1)
        return Read::wrong_type;
    return Read::value;
}

Read read_double(std::string_view text, std::int64_t& out) {
    double real = 0;
    if (!is_json_number(text) || !read_real(text, real)) return Read::wrong_type;
    out = std::bit_cast<std::int64_t>(real);
    return Read::value;
}

bool is_missing_number(NumberFormat format, std::string_view text) {
    return text.empty() || (format == NumberFormat::spreadsheet && is_spreadsheet_error(text));
}

Read read_formatted(NumberFormat format, std::string_view text, std::int64_t& out) {
    if (is_missing_number(format, text)) return Read::null;
    const std::optional<std::string> number = formatted_number(format, text);
    return number ? read_double(*number, out) : Read::wrong_type;
}

// Reads what a REAL column would read, with all its digits.
Read read_exact(const PlannedColumn& column, const Token& token, std::string& bytes, std::string& scratch, Cell& cell) {
    if (token.kind != Kind::text && token.kind != Kind::integer && token.kind != Kind::real) return Read::wrong_type;
    std::string_view text = text_of(token, scratch);
    if (is_missing_number(column.number_format, text)) return Read::null;
    std::string plain;
    if (token.kind == Kind::text && column.number_format != NumberFormat::plain)
        text = plain = formatted_number(column.number_format, text).value_or("");
    if (token.kind == Kind::text && !is_json_number(text)) return Read::wrong_type;
    std::optional<ExactNumber> number = ExactNumber::parse(text);
    cell.has_more_places = column.precision != 0 && (!number || number->places() > column.scale);
    if (cell.has_more_places && column.rounds) number = ExactNumber::parse(text, column.scale);
    if (!number) return Read::wrong_type;
    cell.has_more_digits = column.precision != 0 && number->whole_digits() > column.precision - column.scale;
    cell.slice = append_slice(bytes, number->held());
    return Read::value;
}

// What is not of the column's own kind.
Read convert(ColumnType type, const Token& token, ReaderVersion reader, std::string& scratch, std::int64_t& out) {
    if (token.kind != Kind::text && token.kind != Kind::integer && token.kind != Kind::real) return Read::wrong_type;
    const std::string_view text = text_of(token, scratch);
    if (text.empty()) return Read::null;
    if (type == ColumnType::integer) return read_whole(token, text, out);
    if (type == ColumnType::boolean) return read_boolean(token, text, reader, out);
    return read_double(text, out);
}

bool read_first_time(const Token& token, std::string& scratch, std::int64_t& out) {
    constexpr std::int64_t least_ms = 100'000'000'000;  // a smaller number was taken for seconds, and not read
    if (token.kind == Kind::integer) {
        return read_integer({token.begin, token.size}, out) && out <= time_ms_max && out >= -time_ms_max &&
               (out >= least_ms || out <= -least_ms);
    }
    if (token.kind != Kind::text) return false;
    const std::optional<std::int64_t> ms = parse_rfc3339(text_of(token, scratch));
    out = ms.value_or(0);
    return ms.has_value();
}

}  // namespace

std::string_view text_of(const Token& token, std::string& scratch) {
    const std::string_view text(token.begin, token.size);
    if (!token.escaped) return text;
    scratch.clear();
    unescape(text, scratch);
    return scratch;
}

bool read_integer(std::string_view digits, std::int64_t& out) {
    const bool negative = digits[0] == '-';
    if (negative) digits.remove_prefix(1);
    if (digits.size() > 19) return false;  // a JSON integer has no leading zeros
    std::uint64_t magnitude = 0;
    for (const char c : digits)
        magnitude = magnitude * 10 + static_cast<std::uint64_t>(c - '0');
    const std::uint64_t limit = static_cast<std::uint64_t>(INT64_MAX) + (negative ? 1 : 0);
    if (magnitude > limit) return false;  // 19 digits are below 2^64: nothing has wrapped
    out = static_cast<std::int64_t>(negative ? 0 - magnitude : magnitude);
    return true;
}

bool read_real(std::string_view number, double& out) {
    const std::from_chars_result result = std::from_chars(number.data(), number.data() + number.size(), out);
    if (result.ec == std::errc()) return std::isfinite(out);
    if (result.ec != std::errc::result_out_of_range || !is_tiny(number)) return false;
    out = number[0] == '-' ? -0.0 : 0.0;
    return true;
}

Read read_time(const TimeRule* rule, const Token& token, ReaderVersion reader, std::string& scratch,
               std::int64_t& out) {
    if (token.kind == Kind::absent || token.kind == Kind::null) return Read::null;
    if (token.kind != Kind::text && token.kind != Kind::integer && token.kind != Kind::real) return Read::wrong_type;
    const std::string_view text = text_of(token, scratch);
    if (text.empty()) return Read::null;
    std::optional<std::int64_t> ms;
    if (rule != nullptr)
        ms = rule->read(text, reader);
    else if (!reads_times_strictly(reader) || !spells_time(text))
        ms = token.kind == Kind::text ? parse_time(text) : read_time_number(text);
    out = ms.value_or(0);
    return ms ? Read::value : Read::wrong_type;
}

Read read_microseconds(const TimeRule* rule, const Token& token, ReaderVersion reader, std::string& scratch,
                       std::int64_t& out) {
    const Read read = read_time(rule, token, reader, scratch, out);
    if (read != Read::value) return read;
    if (!is_calendar_time(out)) return Read::wrong_type;
    out = microseconds_of(text_of(token, scratch), out);
    return Read::value;
}

Read read_value(const PlannedColumn& column, const Token& token, ReaderVersion reader, std::string& bytes,
                std::string& scratch, Cell& cell) {
    if (token.kind == Kind::absent || token.kind == Kind::null) return Read::null;
    const ColumnType type = column.type;
    switch (type) {
        case ColumnType::text:
            if (column.subtype == Subtype::none) return read_text(token, bytes, cell);
            if (column.subtype == Subtype::exact_decimal) return read_exact(column, token, bytes, scratch, cell);
            if (column.subtype == Subtype::uuid) return read_uuid(token, bytes, scratch, cell);
            return read_date_or_time(column, token, bytes, scratch, cell);
        case ColumnType::integer:
            if (column.subtype == Subtype::exact_microseconds)
                return read_microseconds(column.time_rule.get(), token, reader, scratch, cell.number);
            if (token.kind == Kind::integer && read_integer({token.begin, token.size}, cell.number)) return Read::value;
            return convert(type, token, reader, scratch, cell.number);
        case ColumnType::real: {
            if (token.kind == Kind::text && column.number_format != NumberFormat::plain)
                return read_formatted(column.number_format, text_of(token, scratch), cell.number);
            double real = 0;
            if ((token.kind != Kind::integer && token.kind != Kind::real) ||
                !read_real({token.begin, token.size}, real))
                return convert(type, token, reader, scratch, cell.number);
            cell.number = std::bit_cast<std::int64_t>(real);
            return Read::value;
        }
        case ColumnType::boolean:
            if (token.kind != Kind::yes && token.kind != Kind::no)
                return convert(type, token, reader, scratch, cell.number);
            cell.number = token.kind == Kind::yes ? 1 : 0;
            return Read::value;
        case ColumnType::timestamp:
            return read_time(column.time_rule.get(), token, reader, scratch, cell.number);
        case ColumnType::json:
            cell.slice = append_slice(bytes, token.raw());
            return Read::value;
        case ColumnType::blob:
            return read_blob(token, bytes, scratch, cell);
    }
    return Read::wrong_type;
}

Read first_read_value(const PlannedColumn& column, const Token& token, ReaderVersion reader, std::string& bytes,
                      std::string& scratch, Cell& cell) {
    if (token.kind == Kind::absent || token.kind == Kind::null) return Read::null;
    // FORMAT and ZONE are younger than these events.
    if (column.type == ColumnType::timestamp && column.time_rule == nullptr)
        return read_first_time(token, scratch, cell.number) ? Read::value : Read::wrong_type;
    if (column.type == ColumnType::integer && column.subtype != Subtype::exact_microseconds) {
        const bool is_read = token.kind == Kind::integer && read_integer({token.begin, token.size}, cell.number);
        return is_read ? Read::value : Read::wrong_type;
    }
    const bool is_number = token.kind == Kind::integer || token.kind == Kind::real;
    if (column.type == ColumnType::real && column.number_format == NumberFormat::plain && !is_number)
        return Read::wrong_type;
    if (column.type == ColumnType::boolean && token.kind != Kind::yes && token.kind != Kind::no)
        return Read::wrong_type;
    return read_value(column, token, reader, bytes, scratch, cell);
}

}  // namespace weir::record::detail
