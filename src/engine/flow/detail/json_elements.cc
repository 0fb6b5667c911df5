#include "flow/detail/json_elements.h"

#include "record/json.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <string>

namespace weir::apply {
namespace {

constexpr std::string_view json_blanks = " \t\r\n";

// Takes the value or the member's name that well-formed JSON begins with, and the ',' or ':' behind it.
std::string_view take_json_token(std::string_view& json) {
    json.remove_prefix(std::min(json.find_first_not_of(json_blanks), json.size()));
    std::size_t at = 0;
    int depth = 0;
    for (bool in_text = false; at < json.size(); ++at) {
        const char c = json[at];
        if (in_text && c == '\\') ++at;
        if (c == '"') in_text = !in_text;
        if (in_text) continue;
        if (depth == 0 && (c == ',' || c == ':')) break;
        depth += c == '[' || c == '{' ? 1 : c == ']' || c == '}' ? -1 : 0;
    }
    const std::string_view token = json.substr(0, at);
    json.remove_prefix(std::min(at + 1, json.size()));
    return token.substr(0, token.find_last_not_of(json_blanks) + 1);
}

}  // namespace

std::string_view json_type_name(std::string_view value) {
    if (value[0] == '{') return "object";
    if (value[0] == '[') return "array";
    if (value[0] == '"') return "text";
    if (value[0] == 't' || value[0] == 'f' || value[0] == 'n') return value;
    return value.find_first_of(".eE") == std::string_view::npos ? "integer" : "real";
}

Status for_each_element(std::string_view json, const OnElement& on_element) {
    if (json.empty() || !record::is_json(json) || !record::is_utf8(json) || !record::is_shallow_json(json)) return {};
    const std::string_view whole = take_json_token(json);
    if (whole[0] != '[' && whole[0] != '{') return on_element({}, whole);
    std::string_view rest = whole.substr(1, whole.size() - 2);
    for (std::size_t index = 0; rest.find_first_not_of(json_blanks) != std::string_view::npos; ++index) {
        const std::string key = whole[0] == '{' ? std::string(take_json_token(rest)) : std::to_string(index);
        TRY(on_element(key, take_json_token(rest)));
    }
    return {};
}

}  // namespace weir::apply
