#include "adapters/clickhouse/expressions.h"

#include "base/ascii.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

namespace weir::adapters {
namespace {

// Both lists are in capitals, because the names of some functions ignore case.
constexpr auto deterministic_families = std::to_array<std::string_view>({"ADD",
                                                                         "BIT",
                                                                         "CONCAT",
                                                                         "CRC",
                                                                         "DATE",
                                                                         "DOMAIN",
                                                                         "FARMFINGERPRINT",
                                                                         "FORMATDATETIME",
                                                                         "FROMUNIXTIMESTAMP",
                                                                         "FROM_UNIXTIME",
                                                                         "INTDIV",
                                                                         "IPV",
                                                                         "JSONEXTRACT",
                                                                         "JSON_VALUE",
                                                                         "LOWER",
                                                                         "MODULO",
                                                                         "PARSEDATETIME",
                                                                         "POSITIVEMODULO",
                                                                         "REINTERPRET",
                                                                         "REPLACE",
                                                                         "ROUND",
                                                                         "SIMPLEJSONEXTRACT",
                                                                         "SPLITBY",
                                                                         "SUBSTR",
                                                                         "SUBTRACT",
                                                                         "TRIM",
                                                                         "TUMBLE",
                                                                         "UPPER"});
constexpr auto deterministic_functions = std::to_array<std::string_view>(
    {"ABS",   "ARRAYJOIN", "ASSUMENOTNULL", "CAST",  "CEIL",         "COALESCE", "EMPTY",
     "FLOOR", "GREATEST",  "HALFMD5",       "HEX",   "IF",           "IFNULL",   "LEAST",
     "LEFT",  "LENGTH",    "MD5",           "MONTH", "MULTIIF",      "NULLIF",   "RIGHT",
     "SHA1",  "SHA256",    "TRANSFORM",     "TUPLE", "TUPLEELEMENT", "UNHEX",    "UUIDSTRINGTONUM",
     "XXH3",  "YEAR"});

bool is_part_of_bare_name(char c) {
    return is_word_with(std::string_view(&c, 1), "_");
}

// Takes a string or a name in quotes off `text`, and returns its content.
std::string take_quoted(std::string_view& text) {
    std::string content;
    std::size_t at = 1;
    for (; at < text.size() && text[at] != text[0]; at++) {
        if (text[at] == '\\' && at + 1 < text.size()) at++;
        content += text[at];
    }
    text.remove_prefix(std::min(at + 1, text.size()));
    return content;
}

// Takes a word, something in quotes or one other character off `text`. Returns "" for the last.
std::string take_token(std::string_view& text) {
    if (text.front() == '\'' || text.front() == '`') return take_quoted(text);
    std::string word(text.begin(), std::ranges::find_if_not(text, is_part_of_bare_name));
    text.remove_prefix(std::max<std::size_t>(word.size(), 1));
    return word;
}

}  // namespace

ClickHouseNames clickhouse_names_in(std::string_view expression) {
    ClickHouseNames names;
    while (!expression.empty()) {
        const char first = expression.front();
        std::string name = take_token(expression);
        if (first == '\'')
            names.texts.push_back(std::move(name));
        else if (!name.empty() && !is_digit(first))
            (expression.starts_with('(') ? names.functions : names.columns).push_back(std::move(name));
    }
    return names;
}

std::multimap<std::string, std::string> clickhouse_aliases_in(std::string_view statement) {
    constexpr auto before_items = std::to_array<std::string_view>({"SELECT", "WITH", "FROM", "JOIN"});
    std::multimap<std::string, std::string> aliases;
    std::vector<std::size_t> starts{0};  // of the present item, for each open bracket
    for (std::string_view rest = statement; !rest.empty();) {
        const std::size_t at = statement.size() - rest.size();
        take_token(rest);
        const std::size_t end = statement.size() - rest.size();
        const std::string_view token = statement.substr(at, end - at);
        if (token == "(" || token == "[") {
            starts.push_back(end);
        } else if ((token == ")" || token == "]") && starts.size() > 1) {
            starts.pop_back();
        } else if (token == "," || std::ranges::count(before_items, token) > 0) {
            starts.back() = end;
        } else if (token == "AS" && rest.size() > 1) {
            std::string_view name = rest.substr(1);
            aliases.emplace(take_token(name), trimmed(statement.substr(starts.back(), at - starts.back())));
        }
    }
    return aliases;
}

bool is_deterministic_in_clickhouse(std::string_view function) {
    const std::string name = upper_ascii(std::string(function));
    const bool is_conversion = function.starts_with("to") && name != "TODAY";
    return is_conversion || name.find("HASH") != std::string::npos ||
           std::ranges::count(deterministic_functions, name) > 0 ||
           std::ranges::any_of(deterministic_families, [&name](std::string_view one) { return name.starts_with(one); });
}

}  // namespace weir::adapters
