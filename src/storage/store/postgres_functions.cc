// What the queries of the PostgreSQL port call. A span is an interval that may have months, in the text of
// record/calendar_interval.h.
//
//   weir_span(months, ms), weir_age(later, earlier)    make one
//   weir_span_months(span), weir_span_rest(span)       its months, and its other milliseconds
//   weir_span_text(span)                               as PostgreSQL writes it
//   weir_escaped(bytes)                                encode(bytes, 'escape')
//   weir_decode(text, format)                          the bytes of 'hex', 'base64' or 'escape'
//   weir_converted(bytes, encoding)                    the text of bytes in 'utf8' or 'latin1'
//   weir_json_concat(a, b)                             a || b of two jsonb values
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/reason.h"
#include "base/utf8.h"
#include "record/calendar_interval.h"
#include "record/json.h"
#include "record/json_string.h"
#include "schemas/json_tree.h"
#include "store/detail/function_table.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace weir::store::detail {
namespace {

void give_span(sqlite3_context* context, double months, double ms) {
    const std::optional<std::string> held = record::held_interval(months, ms);
    if (!held) return fail_with(context, "interval overflow: it is longer than 30,000 years", Reason::numeric_overflow);
    give_string(context, *held);
}

void make_span(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (!has_null(count, arguments))
        give_span(context, sqlite3_value_double(arguments[0]), sqlite3_value_double(arguments[1]));
}

void age_as_span(sqlite3_context* context, int count, sqlite3_value** arguments) {
    const std::int64_t to_ms = sqlite3_value_int64(arguments[0]), from_ms = sqlite3_value_int64(arguments[1]);
    if (has_null(count, arguments) || !record::is_calendar_time(to_ms) || !record::is_calendar_time(from_ms)) return;
    const record::Interval age = record::age_between(to_ms, from_ms);
    give_span(context, static_cast<double>(age.months), static_cast<double>(age.ms));
}

template <std::int64_t record::Interval::*part>
void span_part(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const auto span = record::interval_of_held(argument_text(arguments[0])))
        sqlite3_result_int64(context, (*span).*part);
}

void span_as_text(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const auto span = record::interval_of_held(argument_text(arguments[0])))
        give_string(context, record::postgres_interval_text(*span));
}

void escape_bytes(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    std::string out;
    for (const char c : argument_text(arguments[0])) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte == 0 || byte >= 0x80)
            append_all(out, "\\", byte >> 6, byte >> 3 & 7, byte & 7);
        else
            out.append(c == '\\' ? 2 : 1, c);
    }
    give_string(context, out);
}

std::optional<std::string> unescaped_bytes(std::string_view text) {
    std::string bytes;
    while (!text.empty()) {
        const std::string_view octal = text.substr(1, 3);
        if (text[0] != '\\' || text.starts_with("\\\\")) {
            bytes += text[0];
            text.remove_prefix(text[0] == '\\' ? 2 : 1);
        } else if (octal.size() == 3 && octal[0] <= '3' && octal.find_first_not_of("01234567") == octal.npos) {
            bytes += static_cast<char>((octal[0] - '0') << 6 | (octal[1] - '0') << 3 | (octal[2] - '0'));
            text.remove_prefix(4);
        } else {
            return std::nullopt;
        }
    }
    return bytes;
}

void decode_text(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    std::string text(argument_text(arguments[0]));
    const std::string format = lower_ascii(argument_text(arguments[1]));
    if (format != "hex" && format != "base64" && format != "escape")
        return fail_with(context, "decode() knows the formats 'hex', 'base64' and 'escape'");
    if (format != "escape") std::erase_if(text, [](char c) { return c == ' ' || c == '\n' || c == '\r' || c == '\t'; });
    const std::optional<std::string> bytes = format == "hex"      ? from_hex(text)
                                             : format == "base64" ? bytes_of_base64(text)
                                                                  : unescaped_bytes(text);
    if (!bytes)
        return fail_with(context, concat("invalid input for decode(): '", cut_utf8(text, 40), "' is not ", format),
                         Reason::invalid_value);
    set_result(context, Value::of_blob(*bytes));
}

void convert_bytes(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string_view bytes = argument_text(arguments[0]);
    const bool is_latin = argument_text(arguments[1]) == "latin1";
    if (bytes.find('\0') != std::string_view::npos || !(is_latin || record::is_utf8(bytes)))
        return fail_with(context, "invalid byte sequence for convert_from(); encode(x, 'escape') shows any bytes",
                         Reason::invalid_utf8);
    if (!is_latin) return give_string(context, bytes);
    std::string text;
    for (const char c : bytes)
        append_code_point(text, static_cast<unsigned char>(c));
    give_string(context, text);
}

void append_json_node(const schemas::JsonNode& node, std::string& out) {
    if (node.is(schemas::JsonNode::Kind::string))
        record::append_json_string(node.text, out);
    else
        out += node.text;
}

// A member of `right` replaces the one of the same name in `left`, and takes its position.
std::string merged_objects(const schemas::JsonNode& left, const schemas::JsonNode& right) {
    std::vector<const schemas::JsonNode*> members;
    std::map<std::string_view, std::size_t> positions;
    for (const schemas::JsonNode* object : {&left, &right}) {
        for (const schemas::JsonNode& member : *object) {
            const std::size_t position = positions.try_emplace(member.name, members.size()).first->second;
            members.resize(positions.size());
            members[position] = &member;
        }
    }
    std::string out = "{";
    for (const schemas::JsonNode* member : members) {
        if (out.size() > 1) out += ',';
        record::append_json_string(member->name, out);
        out += ':';
        append_json_node(*member, out);
    }
    return out + '}';
}

// A value that is not an array counts as an array of one element.
std::string joined_arrays(const schemas::JsonNode& left, const schemas::JsonNode& right) {
    std::string out = "[";
    const auto add = [&out](const schemas::JsonNode& element) {
        if (out.size() > 1) out += ',';
        append_json_node(element, out);
    };
    for (const schemas::JsonNode* side : {&left, &right}) {
        if (!side->is(schemas::JsonNode::Kind::array)) {
            add(*side);
            continue;
        }
        for (const schemas::JsonNode& element : *side)
            add(element);
    }
    return out + ']';
}

void concat_json(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    schemas::JsonTree left_tree, right_tree;
    const auto left = left_tree.parse(argument_text(arguments[0]));
    const auto right = right_tree.parse(argument_text(arguments[1]));
    if (!left || !right)
        return fail_with(context, "malformed JSON: both sides of || must be JSON", Reason::invalid_value);
    constexpr auto object = schemas::JsonNode::Kind::object;
    give_string(context, left.value()->is(object) && right.value()->is(object)
                             ? merged_objects(*left.value(), *right.value())
                             : joined_arrays(*left.value(), *right.value()));
}

}  // namespace

Status register_postgres_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"weir_age", 2, age_as_span},
        {"weir_converted", 2, convert_bytes},
        {"weir_decode", 2, decode_text},
        {"weir_escaped", 1, escape_bytes},
        {"weir_json_concat", 2, concat_json},
        {"weir_span", 2, make_span},
        {"weir_span_months", 1, span_part<&record::Interval::months>},
        {"weir_span_rest", 1, span_part<&record::Interval::ms>},
        {"weir_span_text", 1, span_as_text},
    };
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail
