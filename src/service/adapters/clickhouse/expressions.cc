#include "adapters/clickhouse/expressions.h"

#include "base/ascii.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

namespace weir::adapters {
namespace {

// Both lists are in capitals, because the names of some functions ignore case.
constexpr auto deterministic_families = std::to_array<std::string_view>(
    {"BIT", "CONCAT", "CRC", "FARMFINGERPRINT", "INTDIV", "IPV", "JSONEXTRACT", "LOWER", "MODULO", "POSITIVEMODULO",
     "REINTERPRET", "REPLACE", "ROUND", "SPLITBY", "SUBSTR", "TRIM", "UPPER"});
constexpr auto deterministic_functions =
    std::to_array<std::string_view>({"ABS",       "ASSUMENOTNULL", "CAST",         "CEIL",    "COALESCE",
                                     "EMPTY",     "FLOOR",         "GREATEST",     "HALFMD5", "HEX",
                                     "IF",        "IFNULL",        "LEAST",        "LEFT",    "LENGTH",
                                     "MD5",       "MULTIIF",       "RIGHT",        "SHA1",    "SHA256",
                                     "TRANSFORM", "TUPLE",         "TUPLEELEMENT", "UNHEX",   "UUIDSTRINGTONUM",
                                     "XXH3"});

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

}  // namespace

ClickHouseNames clickhouse_names_in(std::string_view expression) {
    ClickHouseNames names;
    while (!expression.empty()) {
        const char first = expression.front();
        std::string name;
        if (first == '\'' || first == '`') {
            name = take_quoted(expression);
        } else {
            name.assign(expression.begin(), std::ranges::find_if_not(expression, is_part_of_bare_name));
            expression.remove_prefix(std::max<std::size_t>(name.size(), 1));
        }
        if (name.empty() || first == '\'' || is_digit(first)) continue;
        (expression.starts_with('(') ? names.functions : names.columns).push_back(std::move(name));
    }
    return names;
}

bool is_deterministic_in_clickhouse(std::string_view function) {
    const std::string name = upper_ascii(std::string(function));
    const bool is_conversion = function.starts_with("to") && name != "TODAY";
    return is_conversion || name.find("HASH") != std::string::npos ||
           std::ranges::count(deterministic_functions, name) > 0 ||
           std::ranges::any_of(deterministic_families, [&name](std::string_view one) { return name.starts_with(one); });
}

}  // namespace weir::adapters
