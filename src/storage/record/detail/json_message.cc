#include "record/detail/json_message.h"

#include "base/encodings.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "record/detail/number_format.h"
#include "record/detail/time_advice.h"
#include "record/json_look_up.h"
#include "record/time.h"
#include "record/time_rule.h"

#include <algorithm>
#include <iterator>

namespace weir::record::detail {
namespace {

constexpr std::size_t shown_value_bytes_max = 80;

std::string cut(std::string message) {
    message.resize(cut_utf8(message, limits::dead_letter_message_bytes_max).size());
    return message;
}

std::string where(const Column& column) {
    return column.path_text.empty() ? "$." + column.name : column.path_text;
}

std::string shown(std::string_view raw) {
    if (raw.size() <= shown_value_bytes_max) return std::string(raw);
    return std::string(cut_utf8(raw, shown_value_bytes_max)) + "...";
}

std::string what_is_there(const Token& token) {
    switch (token.kind) {
        case Kind::absent:
            return "nothing";
        case Kind::object:
            return "an object";
        case Kind::array:
            return "an array";
        case Kind::null:
        case Kind::text:
        case Kind::integer:
        case Kind::real:
        case Kind::yes:
        case Kind::no:
            break;
    }
    return shown(token.raw());
}

std::string_view absent_or_null(const Token& token) {
    return token.kind == Kind::null ? "null" : "absent";
}

std::string_view fault_text(Fault fault) {
    switch (fault) {
        case Fault::none:
            break;
        case Fault::value_expected:
            return "expected a value";
        case Fault::key_expected:
            return "expected a member name in double quotes";
        case Fault::colon_expected:
            return "expected ':' after a member name";
        case Fault::comma_or_brace_expected:
            return "expected ',' or '}'";
        case Fault::comma_or_bracket_expected:
            return "expected ',' or ']'";
        case Fault::bad_literal:
            return "expected true, false or null";
        case Fault::bad_number:
            return "expected a digit";
        case Fault::control_character:
            return "a control character in a string must be escaped";
        case Fault::bad_escape:
            return "invalid escape sequence";
        case Fault::lone_surrogate:
            return "half of a surrogate pair";
        case Fault::unclosed_string:
            return "a string is not closed";
        case Fault::text_behind:
            return "unexpected text after the value";
        case Fault::bad_utf8:
            return "not UTF-8";
        case Fault::too_deep:
            return "nested too deeply";
    }
    return "not JSON";
}

// What stands at a place, so that it can be shown whatever it is.
std::string got(std::string_view text, const char* at) {
    if (at >= text.data() + text.size()) return "the end";
    const unsigned char c = static_cast<unsigned char>(*at);
    if (c > ' ' && c < 0x7f) return std::string("'") + *at + "'";
    return "byte 0x" + to_hex({at, 1});
}

// What to do about text that a column of numbers has refused; empty: it is no amount or percentage.
std::string number_advice(const Column& column, std::string_view text) {
    for (const NumberFormat format : {NumberFormat::money, NumberFormat::percent}) {
        if (digits_of_formatted(text).empty() && format != column.number_format) continue;
        if (!formatted_number(format, text, '.')) continue;
        if (format == column.number_format)
            return ": the mark may separate decimals or thousands; send a plain number, or set the decimal mark of a "
                   "CSV file";
        return ": to read it, declare the column as REAL FORMAT '" + std::string(number_format_name(format)) + "'";
    }
    return {};
}

}  // namespace

std::string fault_message(Fault fault, std::string_view text, const char* at) {
    std::string message = "byte " + std::to_string(at - text.data()) + ": ";
    message += fault_text(fault);
    if (fault == Fault::too_deep) return message + ", at most " + std::to_string(limits::json_depth_max) + " levels";
    return message + ", got " + got(text, at);
}

std::string too_large_message(std::size_t bytes, std::string_view what) {
    return std::string(what) + " has " + std::to_string(bytes) + " bytes, and the limit is " +
           std::to_string(limits::event_bytes_max);
}

std::string not_an_object_message(const Token& token) {
    return cut("expected a JSON object, got " + what_is_there(token));
}

std::string missing_attribute_message(std::string_view name, const Token& token) {
    return cut("$." + std::string(name) + ": a CloudEvent needs a non-empty string here, got " + what_is_there(token));
}

std::string other_version_message(const Token& version) {
    return cut("$.specversion: this server reads CloudEvents 1.0, got " + what_is_there(version));
}

std::string missing_key_message(const Column& column, const Token& token) {
    return cut(where(column) + ": a column of the DEDUP KEY is " + std::string(absent_or_null(token)));
}

std::string empty_key_message(const Column& column) {
    return cut(where(column) + ": the DEDUP KEY is empty text");
}

std::string event_time_message(const Column& column, const Token& token, Read read) {
    if (read == Read::null) return cut(where(column) + ": the EVENT TIME is " + std::string(absent_or_null(token)));
    return wrong_type_message(column, token);
}

std::string future_message(const Column& column, std::int64_t time_ms, std::int64_t now_ms,
                           std::int64_t max_future_ms) {
    return cut(where(column) + ": " + format_rfc3339(time_ms) + " is more than " + format_duration(max_future_ms) +
               " ahead of the server's clock (" + format_rfc3339(now_ms) +
               "); local times need an offset, or ZONE 'Region/City' at the column");
}

std::string wrong_type_message(const Column& column, const Token& token) {
    std::string message = where(column) + ": expected " + (column.is_untyped ? "JSON" : column.declared_type());
    if (column.subtype == Subtype::date) message += " such as 2026-03-01";
    if (column.subtype == Subtype::time) message += " such as 23:30:00";
    if (column.type == ColumnType::blob) message += " (base64)";
    const bool has_format = column.time_rule != nullptr && !column.time_rule->format().empty();
    if (has_format) message += " FORMAT '" + column.time_rule->format() + "'";
    if (column.number_format != NumberFormat::plain)
        message += " FORMAT '" + std::string(number_format_name(column.number_format)) + "'";
    message += ", got " + what_is_there(token);
    if (token.kind == Kind::text || token.kind == Kind::integer || token.kind == Kind::real) {
        std::string scratch;
        const std::string_view text = text_of(token, scratch);
        if (column.type == ColumnType::timestamp && !has_format) message += ": " + time_fault(text);
        if (column.type == ColumnType::real || column.type == ColumnType::integer)
            message += number_advice(column, text);
    }
    return cut(std::move(message));
}

std::string fitting_type(const Column& column, const Token& token) {
    if (token.kind == Kind::object || token.kind == Kind::array) return "JSON";
    if (token.kind != Kind::text && token.kind != Kind::integer && token.kind != Kind::real) return "TEXT";
    std::string scratch;
    const std::string_view text = text_of(token, scratch);
    if (column.type == ColumnType::timestamp) {
        const std::vector<std::string> formats = formats_that_read(text);
        if (formats.empty()) return "TEXT";
        const bool has_zone = column.time_rule != nullptr && !column.time_rule->zone().empty();
        return "TIMESTAMP FORMAT '" + (formats.size() == 1 ? formats[0] : "...") + "'" +
               (has_zone ? " ZONE '" + column.time_rule->zone() + "'" : "");
    }
    if (column.type != ColumnType::integer && column.type != ColumnType::real) return "TEXT";
    // A REAL would round an integer that is too long.
    if (column.type == ColumnType::integer && text.find('.') != text.npos && number_of_text(text)) return "REAL";
    for (const NumberFormat format : {NumberFormat::money, NumberFormat::percent})
        if (format != column.number_format && !digits_of_formatted(text).empty() && !number_of_text(text) &&
            formatted_number(format, text, '.'))
            return "REAL FORMAT '" + std::string(number_format_name(format)) + "'";
    return "TEXT";
}

std::string not_null_message(const Column& column, const Token& token) {
    return cut(where(column) + ": NOT NULL, but it is " + std::string(absent_or_null(token)));
}

namespace {

// A CHECK as its author wrote it: without the calls that compare a TIMESTAMP in time and text from JSON as a number
// (sql/rewrite.h), and not the kilobytes of it that a CHECK may have.
std::string check_text(std::string_view sql) {
    constexpr std::string_view conversions[] = {"weir_time(", "weir_json_number("};
    constexpr std::size_t shown_max = 200;
    std::string out;
    std::vector<bool> shown_parenthesis;  // of those that are open
    char quote = 0;
    for (std::size_t i = 0; i < sql.size() && out.size() <= shown_max; ++i) {
        if (quote != 0) {
            if (sql[i] == quote) quote = 0;
        } else if (sql[i] == '\'' || sql[i] == '"') {
            quote = sql[i];
        } else if (const auto* const found = std::ranges::find_if(
                       conversions, [&](std::string_view call) { return sql.substr(i).starts_with(call); });
                   found != std::end(conversions)) {
            shown_parenthesis.push_back(false);
            i += found->size() - 1;
            continue;
        } else if (sql[i] == '(') {
            shown_parenthesis.push_back(true);
        } else if (sql[i] == ')' && !shown_parenthesis.empty()) {
            const bool is_shown = shown_parenthesis.back();
            shown_parenthesis.pop_back();
            if (!is_shown) continue;
        }
        out += sql[i];
    }
    if (out.size() <= shown_max) return out;
    return std::string(cut_utf8(out, shown_max)) + " ...";
}

}  // namespace

std::string check_message(const Column& column, std::string_view value) {
    return cut(where(column) + ": CHECK (" + check_text(column.stated_check()) + ") does not hold for " + shown(value));
}

}  // namespace weir::record::detail
