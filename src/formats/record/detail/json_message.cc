#include "record/detail/json_message.h"

#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/utf8.h"
#include "record/detail/decimal.h"
#include "record/detail/number_format.h"
#include "record/detail/time_forms.h"
#include "record/json_look_up.h"
#include "record/rejection_reason.h"
#include "record/time.h"
#include "record/time_rule.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <iterator>
#include <vector>

namespace weir::record::detail {
namespace {

constexpr std::size_t shown_value_bytes_max = 80;

std::string where(const Column& column) {
    std::string text = column.path_text.empty() ? "$." + column.name : column.path_text;
    for (const ColumnPath& path : column.further_paths)
        text += " or " + path.text;
    return text;
}

std::string shown(std::string_view raw) {
    if (raw.size() <= shown_value_bytes_max) return std::string(raw);
    return concat(cut_utf8(raw, shown_value_bytes_max), "...");
}

std::string what_is_there(const Token& token) {
    if (token.kind == Kind::absent) return "nothing";
    if (token.kind == Kind::object) return "an object";
    return token.kind == Kind::array ? "an array" : shown(token.raw());
}

// In the order of Fault.
constexpr std::string_view fault_texts[] = {
    "not JSON",
    "expected a value",
    "expected a member name in double quotes",
    "expected ':' after a member name",
    "expected ',' or '}'",
    "expected ',' or ']'",
    "expected true, false or null",
    "expected a digit",
    "a control character in a string must be escaped",
    "invalid escape sequence",
    "half of a surrogate pair",
    "a string is not closed",
    "unexpected text after the value",
    "not UTF-8",
    "nested too deeply",
};
static_assert(std::size(fault_texts) == static_cast<std::size_t>(Fault::too_deep) + 1);

// What stands at a place, so that it can be shown whatever it is.
std::string got(std::string_view text, const char* at) {
    if (at >= text.data() + text.size()) return "the end";
    const unsigned char c = static_cast<unsigned char>(*at);
    if (c > ' ' && c < 0x7f) return concat("'", *at, "'");
    return "byte 0x" + to_hex({at, 1});
}

// What to do about text that a column of numbers has refused; empty: it is no amount or percentage.
bool is_not_finite(std::string_view text) {
    return text == "NaN" || text == "Infinity" || text == "-Infinity";
}

std::string number_advice(const Column& column, std::string_view text) {
    if (is_not_finite(text)) return ": a number column cannot store NaN or infinity; send NULL instead";
    for (const NumberFormat format : {NumberFormat::money, NumberFormat::percent}) {
        if (digits_of_formatted(text).empty() && format != column.number_format) continue;
        if (!formatted_number(format, text, '.')) continue;
        if (format == column.number_format)
            return ": the mark may separate decimals or thousands; send a plain number, or set the decimal mark of a "
                   "CSV file";
        return concat(": to read it, declare the column as REAL FORMAT '", number_format_name(format), "'");
    }
    return {};
}

constexpr std::size_t advised_bytes_max = 48;

// `text` as a FORMAT. Its first numbers are the parts in `date`, such as "dmY", and the others the time of day.
std::string format_like(std::string_view text, std::string_view date) {
    const bool has_half_days = text.ends_with('M') || text.ends_with('m');
    const std::string parts = concat(date, has_half_days ? "IMSf" : "HMSf");
    std::string format;
    for (std::size_t part = 0; !text.empty();) {
        if (part > date.size() + 1 && (text[0] == '+' || text[0] == '-' || text == "Z")) return format + "%z";
        if (has_half_days && text.size() == 2) return format + "%p";
        const bool is_month_name = part < date.size() && parts[part] == 'm' && month_of(text.substr(0, 3)) != 0;
        const std::size_t size = is_month_name ? 3 : digits_at(text);
        if (size > 0 && part < parts.size()) {
            format += {'%', is_month_name ? 'b' : parts[part]};
            ++part;
        } else {
            format += text[0];
        }
        text.remove_prefix(std::max<std::size_t>(size, 1));
    }
    return format;
}

// A CHECK as its author wrote it: without the calls that compare a TIMESTAMP in time and text from JSON as a number
// (binder/rewrite.h), and not the kilobytes of it that a CHECK may have.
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
    return concat(cut_utf8(out, shown_max), " ...");
}

std::vector<std::string> formats_that_read(std::string_view text) {
    std::vector<std::string> formats;
    if (text.size() > advised_bytes_max || text.find('\'') != text.npos) return formats;
    if (digits_at(text) == text.size()) {
        formats = {"%Y%m%d", "%Y%m%d%H%M", "%Y%m%d%H%M%S"};
    } else {
        for (const std::string_view date : {"dmY", "mdY", "dmy", "mdy", "ymd"})
            formats.push_back(format_like(text, date));
    }
    std::erase_if(formats, [text](const std::string& format) {
        const auto rule = TimeRule::make(format, "", "");
        return !rule || !rule.value()->read(text);
    });
    return formats;
}

}  // namespace

std::string within_limit(std::string message) {
    message.resize(cut_utf8(message, limits::dead_letter_message_bytes_max).size());
    return message;
}

std::string time_fault(std::string_view text) {
    std::string declare;
    for (const std::string& format : formats_that_read(text))
        declare += (declare.empty() ? "declare the column with FORMAT '" : " or '") + format + "'";
    const std::size_t digits = digits_at(text);
    if ((digits == text.size() && digits > 0) || spells_time(text))
        return "it could be a date or a number of seconds; " +
               (declare.empty() ? "declare the column with FORMAT" : declare);
    if (!declare.empty()) return "the order of day, month and year is not guessed; " + declare;
    const char separator = digits < text.size() ? text[digits] : '\0';
    if (digits == 5 && separator == '.') return "if it is a date serial of a spreadsheet, declare FORMAT 'excel'";
    if (digits > 0 && digits <= 2 && separator == ':') return "there is no date in it; FORMAT can describe other times";
    const std::size_t word = text.find_last_of(' ');
    if (word != std::string_view::npos && read_time_form(text.substr(0, word)))
        return "the last word is not an offset, and zone abbreviations are ambiguous; send an offset, or declare "
               "FORMAT and ZONE";
    return "FORMAT can describe other ways to write a time";
}

std::string fault_message(Fault fault, std::string_view text, const char* at) {
    const std::string message = concat("byte ", at - text.data(), ": ", fault_texts[static_cast<std::size_t>(fault)]);
    if (fault == Fault::too_deep) return concat(message, ", at most ", limits::json_depth_max, " levels");
    return message + ", got " + got(text, at);
}

std::string too_large_message(std::size_t bytes, std::string_view what) {
    return concat(what, " has ", bytes, " bytes, and the limit is ", limits::event_bytes_max);
}

std::string not_an_object_message(const Token& token) {
    return within_limit("expected a JSON object, got " + what_is_there(token));
}

std::string cloud_event_fault(const char* begin, const char* end) {
    enum Attribute : std::size_t { specversion, id, source, type, data, data_base64 };
    static constexpr std::array names{"specversion", "id", "source", "type", "data", "data_base64"};
    // Kept, so that its plan is not built for each event.
    thread_local Scanner scanner([] {
        Schema schema;
        for (const char* name : names)
            schema.columns.emplace_back().path = {{name, -1}};
        return schema;
    }());
    if (scanner.walk<false>(begin, end) == nullptr) return "not a JSON object";
    const auto token = [](Attribute a) -> const Token& { return scanner.token(scanner.plan().column(a).node); };
    for (const Attribute a : {specversion, id, source, type}) {
        if (token(a).kind == Kind::text && token(a).size > 0) continue;
        return within_limit(
            concat("$.", names[a], ": a CloudEvent needs a non-empty string here, got ", what_is_there(token(a))));
    }
    if (std::string scratch; text_of(token(specversion), scratch) != "1.0")
        return within_limit("$.specversion: this server reads CloudEvents 1.0, got " +
                            what_is_there(token(specversion)));
    const Kind encoded = token(data_base64).kind;
    if (token(data).kind == Kind::absent || encoded == Kind::absent || encoded == Kind::null) return {};
    return "a CloudEvent has data or data_base64, not both";
}

std::string absent_message(const Column& column, std::string_view what, const Token& token) {
    return within_limit(concat(where(column), ": ", what, token.kind == Kind::null ? " null" : " absent"));
}

std::string empty_key_message(const Column& column) {
    return within_limit(where(column) + ": the DEDUP KEY is empty text");
}

std::string future_message(const Column& column, std::int64_t time_ms, std::int64_t now_ms,
                           std::int64_t max_future_ms) {
    constexpr std::int64_t zone_offset_ms_max = 14 * 3'600'000;
    const bool may_be_local = time_ms - zone_offset_ms_max - max_future_ms <= now_ms;
    return within_limit(concat(where(column), ": ", format_rfc3339(time_ms), " is more than ",
                               format_duration(max_future_ms), " ahead of the server's clock (", format_rfc3339(now_ms),
                               may_be_local
                                   ? "); local times need an offset, or ZONE 'Region/City' at the column"
                                   : "); if such times are right, raise MAX FUTURE, or declare no EVENT TIME"));
}

std::string wrong_type_message(const Column& column, const Token& token) {
    std::string message = where(column) + ": expected " + (column.is_untyped ? "JSON" : column.declared_type());
    if (column.subtype == Subtype::date && column.time_rule == nullptr) message += " such as 2026-03-01";
    if (column.subtype == Subtype::time && column.time_rule == nullptr) message += " such as 23:30:00";
    if (column.type == ColumnType::blob) message += " (base64)";
    const bool has_format = column.time_rule != nullptr && !column.time_rule->format().empty();
    if (has_format) message += " FORMAT '" + column.time_rule->format() + "'";
    if (column.number_format != NumberFormat::plain)
        message += concat(" FORMAT '", number_format_name(column.number_format), "'");
    message += ", got " + what_is_there(token);
    if (token.kind == Kind::text || token.kind == Kind::integer || token.kind == Kind::real) {
        std::string scratch;
        const std::string_view text = text_of(token, scratch);
        const bool is_other_date = column.subtype == Subtype::date && !formats_that_read(text).empty();
        if ((column.written_type() == ColumnType::timestamp || is_other_date) && !has_format)
            message += ": " + time_fault(text);
        if (column.written_type() == ColumnType::real || column.written_type() == ColumnType::integer)
            message += number_advice(column, text);
    }
    return within_limit(std::move(message));
}

std::string fitting_type(const Column& column, const Token& token) {
    if (token.kind == Kind::object || token.kind == Kind::array) return "JSON";
    if (token.kind != Kind::text && token.kind != Kind::integer && token.kind != Kind::real) return "TEXT";
    std::string scratch;
    const std::string_view text = text_of(token, scratch);
    if (column.written_type() == ColumnType::timestamp || column.subtype == Subtype::date) {
        const std::vector<std::string> formats = formats_that_read(text);
        if (formats.empty()) return "TEXT";
        const bool has_zone = column.time_rule != nullptr && !column.time_rule->zone().empty();
        return concat(column.declared_type(), " FORMAT '", formats.size() == 1 ? formats[0] : "...", "'",
                      has_zone ? " ZONE '" + column.time_rule->zone() + "'" : "");
    }
    if (column.written_type() != ColumnType::integer && column.written_type() != ColumnType::real) return "TEXT";
    if (is_not_finite(text)) return {};
    // A REAL would round an integer that is too long.
    if (column.written_type() == ColumnType::integer && text.find('.') != text.npos && number_of_text(text))
        return "REAL";
    for (const NumberFormat format : {NumberFormat::money, NumberFormat::percent})
        if (format != column.number_format && !digits_of_formatted(text).empty() && !number_of_text(text) &&
            formatted_number(format, text, '.'))
            return concat(column.is_exact() ? column.declared_type() : "REAL", " FORMAT '", number_format_name(format),
                          "'");
    return "TEXT";
}

static std::string table_null_message(const Column& column) {
    return within_limit(where(column) + ": NOT NULL, but it has no value");
}

static std::string out_of_range_message(const Column& column) {
    return within_limit(
        concat(where(column), ": the value is out of range for an integer of ", int{column.integer_bits}, " bits"));
}

std::string limit_message(const Column& column) {
    return within_limit(column.is_exact()
                            ? concat(where(column), ": the value is out of range for ", column.declared_type())
                            : concat(where(column), ": the value is too long for VARCHAR(", column.length_max, ")"));
}

std::string check_message(const Column& column, std::optional<std::string_view> value) {
    if (value && column.integer_bits != 0 &&
        !(column.integer_bits == 16 ? number_from<std::int16_t>(*value).has_value()
                                    : number_from<std::int32_t>(*value).has_value()))
        return out_of_range_message(column);
    std::string_view check = column.stated_check();
    // A deletion has only the key, so the parser puts the NOT NULL of a table's column in front of its CHECK.
    for (const std::string_view quote : {"", "\""}) {
        const std::string not_null = concat("_deleted IS TRUE OR ", quote, column.name, quote, " IS NOT NULL");
        const std::string before_own = not_null + " AND (";
        const bool has_own = check.starts_with(before_own) && check.ends_with(')');
        if (!value && (has_own || check == not_null)) return table_null_message(column);
        if (has_own) check = check.substr(before_own.size(), check.size() - before_own.size() - 1);
    }
    return within_limit(
        concat(where(column), ": CHECK (", check_text(check), ") does not hold for ", shown(value.value_or("null"))));
}

}  // namespace weir::record::detail

namespace weir::record {

Reason reason_of_rejection(const Schema& schema, Reject reject, std::string_view message) {
    if (reject == Reject::not_null) return Reason::null_violation;
    if (reject != Reject::check_failed) return Reason::invalid_value;
    // A table's NOT NULL is a CHECK, and the log and the dead letters call it check_failed. Only its message differs.
    // That message quotes no value, and all of it is compared, so an event cannot imitate it.
    const auto is_null = [message](const Column& column) { return message == detail::table_null_message(column); };
    const auto overflows = [message](const Column& column) { return message == detail::out_of_range_message(column); };
    if (std::ranges::any_of(schema.columns, overflows)) return Reason::numeric_overflow;
    for (const Column& column : schema.columns)
        if ((column.limits_digits || column.length_max != 0) && message == detail::limit_message(column))
            return column.is_exact() ? Reason::numeric_overflow : Reason::text_too_long;
    return std::ranges::any_of(schema.columns, is_null) ? Reason::null_violation : Reason::check_violation;
}

}  // namespace weir::record
