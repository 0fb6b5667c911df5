// The functions that search() expands to (SEMANTICS 8). weir_has_text() is in regex_functions.cc.
//
//   weir_has_field(name, test, value, event [, headers])   whether a value of the field passes the test; never NULL
//
// With an empty name, `event` itself is the field. A list passes if an element does. The tests are:
//
//   is, =, !=      equality, which ignores letter case only for `is`
//   term           as `is`. An event without the field passes if it contains "name:value" or "name: value"
//   < <= > >=      as numbers if `value` is one, which ignores the unit of 12ms; by amount if both have a unit
//                  (record/quantity.h); otherwise as text
//   [] [} {] {}    within the range "low TO high", whose ends count where the bracket is square
//   has            the pattern `value` matches a part of it, in any letter case
//   subnet         it is an address in 10.0.0.0/8, or that text
//   exists
#include "base/ascii.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "record/event_fields.h"
#include "record/json.h"
#include "record/json_look_up.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/quantity.h"
#include "store/detail/function_table.h"
#include "store/whole_match.h"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cmath>
#include <compare>
#include <optional>
#include <re2/re2.h>
#include <string>
#include <vector>

namespace weir::store::detail {
namespace {

// A long double holds each INTEGER and each REAL exactly.
std::optional<long double> searched_number(std::string_view text) {
    const std::optional<record::SaidNumber> said = record::number_of_text(text);
    if (!said) return std::nullopt;
    return said->is_integer ? static_cast<long double>(said->integer) : static_cast<long double>(said->real);
}

bool is_in_subnet(const std::string& address, const std::string& subnet) {
    const std::size_t slash = subnet.find('/');
    const int family = subnet.find(':') == subnet.npos ? AF_INET : AF_INET6;
    const bool is_mapped = family == AF_INET && same_text(address.substr(0, 7), "::ffff:");
    const std::size_t bits = number_from<std::size_t>(subnet.substr(slash + 1)).value_or(SIZE_MAX);
    std::array<unsigned char, 16> own{}, first{};
    if (bits > (family == AF_INET ? 32U : 128U) ||
        inet_pton(family, address.c_str() + (is_mapped ? 7 : 0), own.data()) != 1 ||
        inet_pton(family, subnet.substr(0, slash).c_str(), first.data()) != 1)
        return false;
    for (std::size_t bit = 0; bit < bits; ++bit)
        if (((own[bit / 8] ^ first[bit / 8]) & (0x80 >> bit % 8)) != 0) return false;
    return true;
}

// `sign` is <, <=, > or >=.
bool is_in_order(std::string_view text, bool is_string, std::string_view sign, std::string_view limit) {
    const std::optional<record::Quantity> measured = is_string ? record::quantity_of(text) : std::nullopt;
    const std::optional<long double> wanted = searched_number(limit),
                                     own = searched_number(measured ? measured->number : text);
    std::partial_ordering order = std::partial_ordering::unordered;
    if (wanted && own) order = *own <=> *wanted;
    if (!wanted && is_string) order = text <=> limit;
    if (measured) {
        if (const std::optional<record::Quantity> bound = record::quantity_of(limit))
            order =
                bound->kind == measured->kind ? measured->amount <=> bound->amount : std::partial_ordering::unordered;
    }
    return std::is_eq(order) ? sign.ends_with('=') : sign[0] == '<' ? std::is_lt(order) : std::is_gt(order);
}

struct FieldTest {
    std::string name, value;
    std::optional<long double> number;
    WholeMatch matches = {};

    static Result<FieldTest> make(std::string_view test, std::string_view text) {
        FieldTest made{std::string(test), std::string(text), searched_number(text)};
        const bool is_ascii = std::ranges::none_of(text, [](char c) { return (c & 0x80) != 0; });
        if (test == "has")
            made.matches = TRY(compile_whole_match(concat(R"(\C*(?i:)", text, R"()\C*)")));
        else if (!is_ascii && (test == "is" || test == "term"))
            made.matches = TRY(compile_whole_match("(?i)" + RE2::QuoteMeta(made.value)));
        return made;
    }

    bool passes(std::string_view text, bool is_string) const {
        if (matches) return matches(text);
        if (name.starts_with('<') || name.starts_with('>')) return is_in_order(text, is_string, name, value);
        if (name.starts_with('[') || name.starts_with('{')) {
            const std::string_view ends = value;
            const std::size_t middle = ends.find(" TO ");
            return middle != ends.npos &&
                   is_in_order(text, is_string, name[0] == '[' ? ">=" : ">", ends.substr(0, middle)) &&
                   is_in_order(text, is_string, name.back() == ']' ? "<=" : "<", ends.substr(middle + 4));
        }
        if (name == "subnet") return text == value || is_in_subnet(std::string(text), value);
        // Longer numbers are rounded, so two ids could seem equal.
        const bool is_same_number =
            !is_string && number && std::abs(*number) < 0x1p63L && searched_number(text) == number;
        if (name.ends_with('=')) return (is_same_number || text == value) == (name == "=");
        return is_same_number || same_text(text, value);
    }
};

// Says whether `passes(text, is_string)` holds for a scalar in `json`.
bool has_scalar(std::string_view json, bool enters_objects, const auto& passes) {
    for (JsonCursor in(json); !in.at_end();) {
        const char next = in.peek();
        if (next == '{' && !enters_objects) {
            if (in.skip().empty()) return false;
        } else if (std::string_view("{}[],:").find(next) != std::string_view::npos) {
            in.take(next);
        } else {
            const std::optional<std::string_view> text = in.scalar();
            if (!text) return false;
            if (next != 'n' && in.peek() != ':' && passes(*text, next == '"')) return true;
        }
    }
    return false;
}

bool has_whole_term(std::string_view event, std::string_view name, std::string_view value) {
    const auto contains = [name, value](std::string_view text, bool) {
        const auto is_in_word = [text](std::size_t at) {
            return at < text.size() && (is_letter_or_digit(text[at]) || text[at] == '_');
        };
        for (std::size_t colon = text.find(':', name.size()); colon != text.npos; colon = text.find(':', colon + 1)) {
            const std::size_t at = colon + (text.substr(colon).starts_with(": ") ? 2 : 1);
            if (same_text(text.substr(colon - name.size(), name.size()), name) &&
                same_text(text.substr(at, value.size()), value) &&
                (colon == name.size() || !is_in_word(colon - name.size() - 1)) && !is_in_word(at + value.size()))
                return true;
        }
        return false;
    };
    if (event.find('\\') == event.npos && !contains(event, true)) return false;
    return record::is_json(event) ? has_scalar(event, true, contains) : contains(event, true);
}

// Returns the JSON of the members of this name, or else of the message's pair. It may point into `scratch`.
std::vector<std::string_view> field_values(std::string_view event, std::string_view name, std::string& scratch) {
    if (name.empty() && !record::is_json(event)) {
        record::append_json_string(event, scratch);
        return {scratch};
    }
    std::vector<std::string_view> values = record::members_named(event, name);
    if (!values.empty() || (event.starts_with('{') && event.find('=') == event.npos && event.find('\\') == event.npos))
        return values;
    const std::string message = record::log_message(event).value_or("");
    const std::optional<std::string> pair = record::pair_value(message, name);
    if (!pair) {  // it may be deeper in JSON that the message contains
        scratch = message.substr(std::min(message.find("{\""), message.size()));
        return record::members_named(scratch, name);
    }
    // An id such as 12e4 or 007 stays text.
    const bool is_number = pair->size() < 19 && pair->find_first_not_of("-.0123456789") == pair->npos;
    const bool is_list = pair->starts_with('[') && pair->find('\\') == pair->npos;  // the index decodes only twice
    if ((is_number || is_list) && record::is_json(*pair))
        scratch = *pair;
    else
        record::append_json_string(*pair, scratch);
    return {scratch};
}

void has_field(sqlite3_context* context, int count, sqlite3_value** arguments) {
    const std::string_view name = argument_text(arguments[0]), kind = argument_text(arguments[1]),
                           event = argument_text(arguments[3]);
    const auto test = compiled_argument<FieldTest>(
        context, arguments, 2, [kind](std::string_view value) { return FieldTest::make(kind, value); });
    if (test == nullptr) return;
    if (test->name != kind) return fail_with(context, "the test of weir_has_field() must be a constant");
    std::string scratch;
    std::vector<std::string_view> values;
    if (!has_null(1, arguments + 3)) values = field_values(event, name, scratch);
    if (values.empty() && count == 5) {
        const bool has_prefix = name.starts_with(record::header_prefix) || name.starts_with("headers.");
        values = record::header_values(argument_text(arguments[4]), name.substr(has_prefix ? name.find('.') + 1 : 0));
    }
    const auto passes = [&](std::string_view json) {
        return kind == "exists" || has_scalar(json, kind == "has", [&test](std::string_view text, bool is_string) {
                   return test->passes(text, is_string);
               });
    };
    const bool is_found = values.empty() ? kind == "term" && has_whole_term(event, name, test->value)
                                         : std::ranges::any_of(values, passes);
    sqlite3_result_int(context, is_found ? 1 : 0);
}

void give_if_text(sqlite3_context* context, std::optional<std::string_view> text) {
    if (text && record::is_utf8(*text)) give_string(context, *text);
}

void event_field(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    std::string scratch, list;
    const std::vector<std::string_view> values =
        field_values(argument_text(arguments[0]), argument_text(arguments[1]), scratch);
    if (values.empty()) return;
    if (values.size() > 1) {
        for (const std::string_view value : values)
            append_all(list, list.empty() ? "[" : ",", value);
        return give_if_text(context, list + "]");
    }
    const std::string_view json = values[0];
    if (json == "true" || json == "false") return sqlite3_result_int(context, json == "true" ? 1 : 0);
    if (record::number_of_text(json)) return set_result(context, said_number(json));
    give_if_text(context, JsonCursor(json).text().value_or(json));
}

void header_value(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::vector<std::string_view> values =
        record::header_values(argument_text(arguments[0]), argument_text(arguments[1]));
    if (!values.empty()) give_if_text(context, JsonCursor(values.back()).text());
}

void value_of_pair(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (!has_null(count, arguments))
        give_if_text(context, record::pair_value(argument_text(arguments[0]), argument_text(arguments[1])));
}

void message_of_event(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (!has_null(count, arguments)) give_if_text(context, record::log_message(argument_text(arguments[0])));
}

void level_of_event(sqlite3_context* context, int, sqlite3_value** arguments) {
    const std::string_view level = record::log_level(argument_text(arguments[0]));
    if (!level.empty()) give_string(context, level);
}

void name_of_level(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string_view scale = count == 2 ? argument_text(arguments[1]) : "";
    if (count == 2 && !record::is_level_scale(scale))
        return fail_with(context, concat("the scale of level_name() must be ", record::level_scales_text));
    const std::string_view level = record::level_name(unquoted(argument_text(arguments[0])), scale);
    if (!level.empty()) give_string(context, level);
}

}  // namespace

Status register_search_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"event_field", 2, event_field},  {"header_value", 2, header_value}, {"level_name", 1, name_of_level},
        {"level_name", 2, name_of_level}, {"log_level", 1, level_of_event},  {"log_message", 1, message_of_event},
        {"weir_has_field", 4, has_field}, {"weir_has_field", 5, has_field},  {"weir_pair", 2, value_of_pair},
    };
    TRY(register_text_search(db));
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail
