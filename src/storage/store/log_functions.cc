// log_pattern(text): the template of a log message, so that messages that differ only in their values can be grouped.
//
//   order 4711 of 'ann' took 12ms   ->   order <*> of '<*>' took <*>
//
// Only the first line counts. A value is a word with a digit or an @, or a quoted text without spaces.
#include "base/ascii.h"
#include "base/utf8.h"
#include "store/detail/function_table.h"

#include <algorithm>
#include <string>
#include <string_view>

namespace weir::store::detail {
namespace {

constexpr std::size_t log_line_bytes_max = 4'096, log_pattern_bytes_max = 300;
constexpr std::string_view log_value = "<*>";

bool is_log_letter(char c) {
    return is_letter_or_digit(c) || c == '_';
}

// Punctuation between letters belongs to the word, as in 10.0.0.1:5432, ann@example.org and a UUID.
std::size_t log_word_bytes(std::string_view text) {
    const auto joins = [](char c) { return c == '.' || c == '-' || c == ':' || c == '@' || c == '+'; };
    std::size_t end = 0;
    while (end < text.size() &&
           (is_log_letter(text[end]) || (joins(text[end]) && end + 1 < text.size() && is_log_letter(text[end + 1]))))
        ++end;
    return end;
}

// Returns the size of the quoted value that `text` begins with, with its quotes, or 0.
std::size_t log_quote_bytes(std::string_view text) {
    if (text[0] != '"' && text[0] != '\'') return 0;
    const std::size_t end = text.find_first_of(text[0] == '"' ? "\" " : "' ", 1);
    return end != std::string_view::npos && text[end] == text[0] ? end + 1 : 0;
}

std::string log_pattern_of(std::string_view text) {
    text = cut_utf8(text.substr(std::min(text.find_first_not_of(" \t\r\n"), text.size())), log_line_bytes_max);
    text = text.substr(0, text.find('\n'));
    std::string out;
    for (bool is_behind_word = false; !text.empty() && out.size() <= log_pattern_bytes_max;) {
        const char first = text[0];
        const bool is_word = is_log_letter(first) || (first == '-' && text.size() > 1 && is_digit(text[1]));
        std::size_t taken = is_word ? log_word_bytes(text) : is_behind_word ? 0 : log_quote_bytes(text);
        if (is_word) {
            const std::string_view word = text.substr(0, taken);
            out += std::ranges::any_of(word, [](char c) { return is_digit(c) || c == '@'; }) ? log_value : word;
        } else if (taken > 0) {
            out.append(1, first).append(log_value).append(1, first);
        } else {
            const bool is_gap = first == ' ' || first == '\t' || first == '\r';
            if (!is_gap || !out.ends_with(' ')) out += is_gap ? ' ' : first;
            taken = 1;
        }
        is_behind_word = is_word;
        text.remove_prefix(taken);
    }
    out.resize(cut_utf8(out, log_pattern_bytes_max).size());
    if (out.ends_with(' ')) out.pop_back();
    return out;
}

void give_log_pattern(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (!has_null(count, arguments)) give_string(context, log_pattern_of(argument_text(arguments[0])));
}

}  // namespace

Status register_log_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {{"log_pattern", 1, give_log_pattern}};
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail
