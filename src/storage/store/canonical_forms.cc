// The functions that give one text or one time for the many ways to write a value. Stored flows call them by name, so
// what they compute must never change.
//
//   json_canonical(j)             members sorted by name, no blanks, only the escapes that JSON needs, and 1.0 as 1.
//                                 Text that is no JSON stays as it is
//   connect_payload(j)            see schemas/connect_envelope.h
//   weir_uuid(text)               a UUID as a column of that type holds it. Other values stay as they are
//   weir_read_time(text, format)  the format is that of a column's FORMAT, or without a % one of PostgreSQL. Text that
//                                 does not fit is NULL, with a warning
#include "base/ascii.h"
#include "base/number_text.h"
#include "base/text.h"
#include "record/json_string.h"
#include "record/subtypes.h"
#include "record/time_rule.h"
#include "schemas/connect_envelope.h"
#include "schemas/json_tree.h"
#include "store/detail/function_table.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::store::detail {
namespace {

// All digits count, so two numbers that round to one REAL stay apart.
void append_canonical_number(std::string_view text, std::string& out) {
    constexpr std::int64_t zeros_max = 30;  // a number with more has an exponent
    const std::size_t mark = std::min(text.find_first_of("eE"), text.size());
    std::string_view written = text.substr(std::min(mark + 1, text.size()));
    if (written.starts_with('+')) written.remove_prefix(1);
    const std::optional<std::int32_t> said = written.empty() ? 0 : number_from<std::int32_t>(written);
    if (!said) return append_all(out, text);
    std::string digits(text.substr(0, mark));
    const std::size_t point = digits.find('.');
    std::int64_t exponent = *said - static_cast<std::int64_t>(point == std::string::npos ? 0 : mark - point - 1);
    std::erase_if(digits, [](char c) { return !is_digit(c); });
    digits.erase(0, digits.find_first_not_of('0'));
    if (digits.empty()) return append_all(out, "0");
    for (; digits.back() == '0'; ++exponent)
        digits.pop_back();
    if (text.starts_with('-')) out += '-';
    const std::int64_t whole = static_cast<std::int64_t>(digits.size()) + exponent;
    if (exponent > zeros_max || whole < -zeros_max) return append_all(out, digits, "e", exponent);
    if (exponent >= 0) return append_all(out, digits, std::string(static_cast<std::size_t>(exponent), '0'));
    if (whole <= 0) return append_all(out, "0.", std::string(static_cast<std::size_t>(-whole), '0'), digits);
    out += digits.insert(static_cast<std::size_t>(whole), ".");
}

// The recursion ends with the depth that the tree allows.
void append_canonical_json(const schemas::JsonNode& node, std::string& out) {
    using Kind = schemas::JsonNode::Kind;
    if (node.is(Kind::string)) return record::append_json_string(node.text, out);
    if (node.is(Kind::number)) return append_canonical_number(node.text, out);
    const bool is_object = node.is(Kind::object);
    if (!is_object && !node.is(Kind::array)) return append_all(out, node.text);
    std::vector<const schemas::JsonNode*> parts;
    for (const schemas::JsonNode& part : node)
        parts.push_back(&part);
    if (is_object) std::ranges::stable_sort(parts, {}, &schemas::JsonNode::name);
    out += is_object ? '{' : '[';
    for (const schemas::JsonNode* part : parts) {
        if (part != parts.front()) out += ',';
        if (is_object) {
            record::append_json_string(part->name, out);
            out += ':';
        }
        append_canonical_json(*part, out);
    }
    out += is_object ? '}' : ']';
}

void make_json_canonical(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    schemas::JsonTree tree;
    const Result<const schemas::JsonNode*> root = tree.parse(argument_text(arguments[0]));
    if (!root) return sqlite3_result_value(context, arguments[0]);
    std::string text;
    append_canonical_json(*root.value(), text);
    give_string(context, text);
    sqlite3_result_subtype(context, 'J');  // SQLite's own mark for JSON
}

void give_connect_payload(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const Result<std::string> payload = schemas::connect_payload(argument_text(arguments[0]));
    if (!payload && payload.error().code == Errc::too_large) return sqlite3_result_error_toobig(context);
    if (!payload) return sqlite3_result_value(context, arguments[0]);
    give_string(context, payload.value());
    sqlite3_result_subtype(context, 'J');
}

void make_uuid_canonical(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    const auto uuid = value.type == ValueType::text ? record::uuid_of_text(unquoted(value.text)) : std::nullopt;
    if (!uuid) return sqlite3_result_value(context, arguments[0]);
    give_string(context, *uuid);
}

// Translates a format of PostgreSQL. A longer pattern stands before one that it begins with.
Result<std::string> percent_format_of(std::string_view format) {
    constexpr std::pair<std::string_view, std::string_view> patterns[] = {
        {"YYYY", "%Y"},    {"YY", "%y"},  {"MONTH", "%b"}, {"MON", "%b"},  {"MM", "%m"}, {"DDD", "%j"}, {"DD", "%d"},
        {"DAY", "%a"},     {"DY", "%a"},  {"HH24", "%H"},  {"HH12", "%I"}, {"HH", "%I"}, {"MI", "%M"},  {"SS", "%S"},
        {"MS", "%f"},      {"US", "%f"},  {"FF3", "%f"},   {"FF6", "%f"},  {"AM", "%p"}, {"PM", "%p"},  {"OF", "%z"},
        {"TZH:TZM", "%z"}, {"TZH", "%z"}, {"FM", ""},      {"T", "T"}};
    std::string out;
    for (bool is_quoted = false; !format.empty();) {
        const auto begins = [format](const auto& one) {
            return same_text(format.substr(0, one.first.size()), one.first);
        };
        const auto* pattern = is_quoted ? std::end(patterns) : std::ranges::find_if(patterns, begins);
        if (pattern != std::end(patterns))
            out += pattern->second;
        else if (format[0] == '"')
            is_quoted = !is_quoted;
        else if (is_quoted || !is_letter_or_digit(format[0]))
            out += format[0];
        else
            return make_error(Errc::invalid_argument, "the format of a time has no pattern ", format.substr(0, 10),
                              ": it takes YYYY YY MM Mon Month DD DDD Dy Day HH24 HH12 AM MI SS MS US and OF, and "
                              "other letters in double quotes");
        format.remove_prefix(pattern != std::end(patterns) ? pattern->first.size() : 1);
    }
    // Without AM or PM, PostgreSQL takes the hour as it is.
    if (const std::size_t hour = out.find("%I"); hour != std::string::npos && out.find("%p") == std::string::npos)
        out[hour + 1] = 'H';
    return out;
}

struct TimeReading {
    std::shared_ptr<const record::TimeRule> rule;
    std::string rest;  // goes behind the text: the first month and day, where the format has none

    static Result<TimeReading> of(std::string_view written) {
        constexpr std::size_t format_bytes_max = 1000;
        if (written.empty() || written.size() > format_bytes_max)
            return Error{Errc::invalid_argument, "the format of a time has 1 to 1000 bytes"};
        std::string format =
            written.find('%') != std::string_view::npos ? std::string(written) : TRY(percent_format_of(written));
        TimeReading reading;
        const auto complete = [&](std::string_view letters, std::string_view part) {
            for (std::size_t at = format.find('%'); at < format.size() - 1; at = format.find('%', at + 2))
                if (letters.find(format[at + 1]) != std::string_view::npos) return;
            format += part;
            reading.rest += "|1";
        };
        complete("mbBhjsFD", "|%m");
        complete("dejsFD", "|%d");
        reading.rule = TRY(record::TimeRule::make(std::move(format), "", ""));
        if (std::string fault = reading.rule->format_fault(); !fault.empty())
            return Error{Errc::invalid_argument, std::move(fault)};
        return reading;
    }
};

void read_formatted_time(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto reading = compiled_argument<TimeReading>(context, arguments, 1, TimeReading::of);
    if (reading == nullptr) return;
    const std::string_view text = trimmed(unquoted(argument_text(arguments[0])));
    const std::optional<std::int64_t> ms =
        reading->rule->read(concat(text, reading->rest), record::ReaderVersion::strict);
    if (!ms) return warn(context, ValueWarnings::Kind::time, text);
    sqlite3_result_int64(context, *ms);
}

}  // namespace

Status register_canonical_forms(sqlite3* db, ValueWarnings* warnings) {
    constexpr ScalarFunction json[] = {{"json_canonical", 1, make_json_canonical},
                                       {"connect_payload", 1, give_connect_payload}};
    TRY(register_scalars(db, json, nullptr, gives_subtype));
    constexpr ScalarFunction others[] = {{"weir_read_time", 2, read_formatted_time},
                                         {"weir_uuid", 1, make_uuid_canonical}};
    return register_scalars(db, others, warnings);
}

}  // namespace weir::store::detail
