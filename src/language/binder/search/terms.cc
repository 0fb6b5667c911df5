#include "binder/search/terms.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "base/text.h"
#include "record/event_fields.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::string_view search_blanks = " \t\r\n";

bool begins_with_any(std::string_view text, std::string_view bytes) {
    return !text.empty() && bytes.find(text[0]) != bytes.npos;
}

std::string_view behind_blanks(std::string_view text) {
    return text.substr(std::min(text.size(), text.find_first_not_of(search_blanks)));
}

bool ends_search_term(std::string_view rest) {
    return rest.empty() || begins_with_any(rest, " \t\r\n)");
}

bool begins_field_name(std::string_view text) {
    return !text.empty() && (is_ascii_letter(text[0]) || begins_with_any(text, "_@$") || (text[0] & 0x80) != 0);
}

bool begins_lucene_escape(std::string_view text) {
    return text.starts_with('\\') && begins_with_any(text.substr(1), "-+/:!&|~^?()[]{}");
}

// Each take_ function removes what it returns from `rest`, and otherwise leaves `rest` alone.

std::optional<std::string> take_phrase(std::string_view& rest, bool takes_apostrophes) {
    if (rest.starts_with("“") || rest.starts_with("”") || rest.starts_with("„")) {  // from phones and word processors
        constexpr std::size_t width = 3;
        const std::size_t end = std::min(rest.find("“", width), rest.find("”", width));
        if (end == rest.npos) return std::nullopt;
        return std::string(std::exchange(rest, rest.substr(end + width)).substr(width, end - width));
    }
    if (!begins_with_any(rest, takes_apostrophes ? "\"'" : "\"")) return std::nullopt;
    std::string text;
    for (std::size_t at = 1; at < rest.size(); text += rest[at++]) {
        const std::string_view two = rest.substr(at, 2);
        if (rest[0] == '"' ? two == R"(\")" || two == R"(\\)" : two == "''") {
            ++at;
        } else if (rest[at] == rest[0]) {
            rest.remove_prefix(at + 1);
            return text;
        }
    }
    return std::nullopt;
}

std::string take_search_word(std::string_view& rest) {
    std::size_t end = 0;
    while (end < rest.size() && !begins_with_any(rest.substr(end), " \t\r\n()"))
        end += begins_lucene_escape(rest.substr(end)) ? 2U : 1U;
    if (end == 0 && !rest.empty()) end = 1;
    return std::string(std::exchange(rest, rest.substr(end)).substr(0, end));
}

// Neither `path:/a OR path:/` nor a bare /api/ is a pattern.
std::optional<std::string> take_slashed(std::string_view& rest, bool has_field) {
    if (!rest.starts_with('/')) return std::nullopt;
    std::size_t end = 1;
    while (end < rest.size() && rest[end] != '/')
        end += rest[end] == '\\' ? 2U : 1U;
    if (end >= rest.size() || end == 1 || begins_with_any(rest.substr(end - 1), " \t:=(") ||
        !ends_search_term(rest.substr(end + 1)))
        return std::nullopt;
    const std::string_view pattern = rest.substr(1, end - 1);
    if (!has_field && pattern.find_first_of("\\^$*+?([{|") == pattern.npos) return std::nullopt;
    rest.remove_prefix(end + 1);
    return std::string(pattern);
}

bool take_search_range(std::string_view& rest, SearchToken& token) {
    const std::size_t end = begins_with_any(rest, "[{") ? rest.find_first_of("]}") : rest.npos;
    if (end == rest.npos) return false;
    std::vector<std::string> words;
    for (std::string_view inner = behind_blanks(rest.substr(1, end - 1)); !inner.empty();
         inner = behind_blanks(inner)) {
        const std::optional<std::string> phrase = take_phrase(inner, true);
        words.push_back(phrase ? *phrase : take_search_word(inner));
    }
    if (words.size() != 3 || !same_text(words[1], "TO")) return false;
    token.text = words[words[0] == "*" ? 2 : 0];
    if (words[0] != "*" && words[2] != "*") {
        token.form = SearchToken::Form::range;
        token.sign = {rest[0], rest[end]};
        token.high = words[2];
    } else if (token.text != "*") {
        token.sign = words[0] == "*" ? (rest[end] == ']' ? "<=" : "<") : (rest[0] == '[' ? ">=" : ">");
    }
    rest.remove_prefix(end + 1);
    return true;
}

std::string take_field_name(std::string_view& rest) {
    if (std::optional<std::string> quoted = take_phrase(rest, false)) return std::move(*quoted);
    if (!begins_field_name(rest)) return {};
    std::size_t end = 1;
    while (begins_field_name(rest.substr(end)) || begins_with_any(rest.substr(end), "0123456789.-[]/"))
        ++end;
    const std::string_view name = std::exchange(rest, rest.substr(end)).substr(0, end);
    return std::string(name.substr(name.starts_with("$.") ? 2 : 0));
}

// Takes `name:` or `name >=`. These are words: http://a, std::map, C:\logs, List<String>, a=>b, "error: no route".
void take_field(std::string_view& text, const std::function<bool(std::string_view)>& is_column, SearchToken& token) {
    std::string_view rest = text;
    const std::string name = take_field_name(rest);
    if (name.empty() || name.ends_with('-') || name == "AND" || name == "OR" || name == "NOT") return;
    token.field_from = token.from;
    token.field_to = token.from + text.size() - rest.size();
    const bool is_known = is_column(name);
    if (is_known) rest = behind_blanks(rest);
    const bool has_colon = rest.starts_with(':');
    rest.remove_prefix(has_colon ? 1 : 0);
    std::string_view value = behind_blanks(rest), sign;
    for (const std::string_view one : {"<>", "!=", "<=", ">=", "==", "=", "<", ">"})
        if (sign.empty() && value.starts_with(one)) sign = one;
    const bool is_close = value.size() == rest.size();
    value = behind_blanks(value.substr(sign.size()));
    if (ends_search_term(value)) return;
    if (!sign.empty()) {
        const bool is_angle = sign == "<" || sign == ">";
        if (value[0] == '>' ||
            (is_angle && !is_known && !(has_colon && is_close) && !begins_with_any(value, "-0123456789\"'(")))
            return;
        token.sign = sign == "<>" ? "!=" : sign == "==" ? "=" : sign;
    } else if (!has_colon || value[0] == ':' ||
               (!is_known && ((value[0] == '\\' && !begins_lucene_escape(value)) || value.starts_with("//")))) {
        return;
    } else if (!is_close) {
        std::string_view behind = value;
        take_search_word(behind);
        behind = behind_blanks(behind);
        const std::string next = upper_ascii(take_search_word(behind));
        if (!begins_with_any(value, "\"([") && !next.empty() && next != ")" && next != "AND" && next != "OR") return;
        token.may_be_prose = !is_known;
    }
    token.field = name;
    text = value;
}

// `has_field`: it follows a field's name, or is in that field's parentheses.
void take_search_value(std::string_view& rest, bool has_field, SearchToken& token) {
    if (has_field && token.sign == ":" && take_search_range(rest, token)) return;
    if (std::optional<std::string> phrase = take_phrase(rest, has_field)) {
        token.form = SearchToken::Form::quoted;
        token.text = std::move(*phrase);
    } else if (std::optional<std::string> pattern =
                   token.sign == ":" ? take_slashed(rest, !token.field.empty()) : std::nullopt) {
        token.form = SearchToken::Form::pattern;
        token.text = std::move(*pattern);
    } else {
        token.text = take_search_word(rest);
    }
}

// In lower case, "not" is usually a word of the message, as in "not found".
void spell_search_operators(std::vector<SearchToken>& tokens) {
    for (std::size_t at = 0; at + 1 < tokens.size(); ++at) {
        SearchToken& token = tokens[at];
        if (!token.field.empty() || token.form != SearchToken::Form::plain) continue;
        const std::string word = token.text == "&&" ? "AND" : token.text == "||" ? "OR" : upper_ascii(token.text);
        const bool follows_operator = at > 0 && (tokens[at - 1].is_operator("AND") || tokens[at - 1].is_operator("OR"));
        if (word == "NOT" ? follows_operator || !tokens[at + 1].field.empty() || tokens[at + 1].is_bracket("(")
                          : at > 0 && (word == "AND" || word == "OR"))
            token.text = word;
    }
}

std::string joined_pattern(std::string_view text, std::string_view separators, std::string_view between) {
    std::vector<std::string> pieces = pieces_between(text, separators);
    std::ranges::transform(pieces, pieces.begin(), literal_pattern);
    return join_with(pieces, between);
}

}  // namespace

std::vector<SearchToken> search_tokens(std::string_view text, const std::function<bool(std::string_view)>& is_column) {
    std::vector<SearchToken> tokens;
    std::vector<bool> has_field{false};  // for the whole search, and for each open parenthesis
    for (std::string_view rest = behind_blanks(text); !rest.empty(); rest = behind_blanks(rest)) {
        // In -1 and --force, the dash belongs to the word.
        if (rest[0] == '-' && (begins_field_name(rest.substr(1)) || begins_with_any(rest.substr(1), "\"(/*"))) {
            tokens.push_back({"NOT"});
            rest.remove_prefix(1);
        }
        SearchToken token{.from = text.size() - rest.size()};
        if (!has_field.back()) {
            take_field(rest, is_column, token);
        } else if (const std::size_t size = rest.substr(1).starts_with('=') ? 2 : 1;
                   begins_with_any(rest, "<>") && !ends_search_term(rest.substr(size))) {
            token.sign = std::exchange(rest, rest.substr(size)).substr(0, size);  // status:(>=400 AND <500)
        }
        const bool is_of_field = has_field.back() || !token.field.empty();
        const std::size_t value_from = text.size() - rest.size();
        take_search_value(rest, is_of_field, token);
        token.to = text.size() - rest.size();
        if (token.field == "_exists_" && !token.is_bracket("("))
            token = {.text = "*",
                     .field = token.text,
                     .from = token.from,
                     .to = token.to,
                     .field_from = value_from,
                     .field_to = token.to};
        const bool closes = token.is_bracket(")");
        if (closes && has_field.size() == 1) continue;
        if (closes) has_field.pop_back();
        if (token.is_bracket("(")) has_field.push_back(is_of_field);
        if (closes && tokens.back().is_bracket("("))
            tokens.pop_back();
        else
            tokens.push_back(std::move(token));
    }
    if (tokens.empty() && !behind_blanks(text).empty())
        tokens.push_back({.text = std::string(text), .form = SearchToken::Form::quoted, .to = text.size()});
    spell_search_operators(tokens);
    return tokens;
}

std::string written_field_name(std::string_view name) {
    std::string_view rest = name;
    return take_field_name(rest) == name ? std::string(name) : written_phrase(name);
}

std::string written_phrase(std::string_view text) {
    std::string quoted(1, '"');
    for (const char c : text)
        quoted.append(c == '"' || c == '\\' ? "\\" : "") += c;
    return quoted + '"';
}

bool names_sentences(std::string_view field) {
    const std::string name = lower_ascii(field);
    for (const char* end : {"message", "msg", "exception", "stack", "stacktrace", "stack_trace"})
        if (name.ends_with(end)) return true;
    const record::LogMember* member = record::message_member(name);
    return member != nullptr && !member->is_vague;
}

// A log may also contain the backslash of an escape, so the pattern matches with and without it.
std::string literal_pattern(std::string_view text) {
    std::string pattern;
    for (; !text.empty(); text.remove_prefix(1)) {
        if (begins_with_any(text, "\\^$.*+?()[]{}|")) pattern += '\\';
        pattern += text[0];
        if (begins_lucene_escape(text)) pattern += '?';
    }
    return pattern;
}

std::string inner_pattern(const SearchToken& token) {
    if (token.form == SearchToken::Form::pattern) return token.text;
    if (token.form != SearchToken::Form::quoted) return joined_pattern(token.text, "*", R"(\S*)");
    return concat(token.text.starts_with(' ') ? R"(\s+)" : "", joined_pattern(token.text, search_blanks, R"(\s+)"),
                  token.text.size() > 1 && token.text.ends_with(' ') ? R"(\s+)" : "");
}

std::string whole_pattern(const SearchToken& token) {
    const std::string& text = token.text;
    if (token.form == SearchToken::Form::pattern)  // it may also be a path, such as /cart/
        return concat("(?s)^(?:", text, "|", joined_pattern(concat("/", text, "/"), "*", ".*"), ")$");
    if (token.form == SearchToken::Form::quoted || text.find('*') == text.npos)
        return concat("^", literal_pattern(text), "$");
    return concat("(?s)^", text.starts_with('*') ? ".*" : "", joined_pattern(text, "*", ".*"),
                  text.ends_with('*') ? ".*" : "", "$");
}

std::string without_escapes(std::string_view text) {
    std::string plain;
    for (; !text.empty(); text.remove_prefix(1))
        if (!begins_lucene_escape(text)) plain += text[0];
    return plain;
}

std::vector<std::string> pieces_between(std::string_view text, std::string_view separators) {
    std::vector<std::string> pieces;
    for (std::size_t at = text.find_first_not_of(separators); at != text.npos;) {
        const std::size_t end = text.find_first_of(separators, at);
        pieces.emplace_back(text.substr(at, end - at));
        at = text.find_first_not_of(separators, end);
    }
    return pieces;
}

}  // namespace weir::sql
