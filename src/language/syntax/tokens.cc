#include "syntax/tokens.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/name_map.h"
#include "base/number_text.h"
#include "base/utf8.h"
#include "record/calendar.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <iterator>

namespace weir::syntax {
namespace {

bool is_hex(char c) {
    return hex_value(c) >= 0;
}
bool is_space(char c) {
    return c == ' ' || c == '\t' || c == '\n' || c == '\f' || c == '\r';
}
// Bytes above 0x7f are letters to SQLite, whatever they encode.
bool begins_word(char c) {
    return is_ascii_letter(c) || c == '_' || static_cast<unsigned char>(c) >= 0x80;
}
bool continues_word(char c) {
    return begins_word(c) || is_digit(c) || c == '$';
}

// The first byte from `at` on that is not `wanted`.
std::size_t skip_while(std::string_view text, std::size_t at, bool (*wanted)(char)) {
    while (at < text.size() && wanted(text[at]))
        ++at;
    return at;
}

// The first byte that is neither white space nor comment.
std::size_t skip_blank(std::string_view text, std::size_t at) {
    while (at < text.size()) {
        if (is_space(text[at])) {
            ++at;
        } else if (text.compare(at, 2, "--") == 0) {
            at = std::min(text.find('\n', at), text.size());
        } else if (text.compare(at, 2, "/*") == 0) {
            const std::size_t close = text.find("*/", at + 2);
            at = close == std::string_view::npos ? text.size() : close + 2;
        } else {
            break;
        }
    }
    return at;
}

// One past the closing quote, npos when there is none. A doubled quote stands for itself.
std::size_t closing_quote(std::string_view text, std::size_t open, char quote) {
    std::size_t at = open + 1;
    while (true) {
        at = text.find(quote, at);
        if (at == std::string_view::npos) return at;
        if (at + 1 >= text.size() || text[at + 1] != quote) return at + 1;
        at += 2;
    }
}

struct Unit {
    std::string_view name;
    std::int64_t bytes;
};
// Largest first, so that the first that divides is the one to print.
constexpr std::array<Unit, 9> units = {{{"TiB", 1LL << 40},
                                        {"TB", 1'000'000'000'000},
                                        {"GiB", 1LL << 30},
                                        {"GB", 1'000'000'000},
                                        {"MiB", 1LL << 20},
                                        {"MB", 1'000'000},
                                        {"KiB", 1LL << 10},
                                        {"KB", 1'000},
                                        {"B", 1}}};

Token make(TokenKind kind, std::string_view text, std::size_t from, std::size_t to) {
    return {kind, from, text.substr(from, to - from)};
}

Token number_token(std::string_view text, std::size_t from) {
    std::size_t at = from;
    if (text[at] == '0' && at + 2 < text.size() && lower_letter(text[at + 1]) == 'x' && is_hex(text[at + 2])) {
        at = skip_while(text, at + 2, is_hex);
    } else {
        at = skip_while(text, at, is_digit);
        if (at < text.size() && text[at] == '.') at = skip_while(text, at + 1, is_digit);
        if (at < text.size() && lower_letter(text[at]) == 'e') {
            std::size_t exponent = at + 1;
            if (exponent < text.size() && (text[exponent] == '+' || text[exponent] == '-')) ++exponent;
            if (exponent < text.size() && is_digit(text[exponent])) at = skip_while(text, exponent, is_digit);
        }
    }
    const std::size_t end = skip_while(text, at, continues_word);
    if (end == at) return make(TokenKind::number, text, from, end);
    const std::string_view whole = text.substr(from, end - from);
    if (record::parse_duration_ms(whole) || record::parse_months(whole))
        return make(TokenKind::duration, text, from, end);
    return make(parse_size_bytes(whole) ? TokenKind::size : TokenKind::bad, text, from, end);
}

Token quoted_token(std::string_view text, std::size_t from, std::size_t quote_at, char quote, TokenKind kind) {
    const std::size_t close = quote == ']' ? text.find(']', quote_at) : closing_quote(text, quote_at, quote);
    if (close == std::string_view::npos) return make(TokenKind::bad, text, from, text.size());
    return make(kind, text, from, quote == ']' ? close + 1 : close);
}

Token parameter_token(std::string_view text, std::size_t from) {
    if (text[from] == '?') return make(TokenKind::parameter, text, from, skip_while(text, from + 1, is_digit));
    const std::size_t end = skip_while(text, from + 1, continues_word);
    return make(end == from + 1 ? TokenKind::bad : TokenKind::parameter, text, from, end);
}

bool ends_with_array(const std::vector<Token>& tokens) {
    return tokens.size() >= 3 && tokens.back().is_word("array") && tokens[tokens.size() - 2].is("(") &&
           tokens[tokens.size() - 3].is_one_of({"any", "some", "all"});
}

std::vector<Token> tokens_that(std::string_view text, bool (*is_wanted)(const Token&)) {
    std::vector<Token> found;
    for (Token token = next_token(text, 0); token.kind != TokenKind::end; token = next_token(text, token.end()))
        if (is_wanted(token)) found.push_back(token);
    return found;
}

constexpr std::array<std::string_view, 15> long_operators = {"#>>", "#>", "!~*", "!~", "~*", "->>", "->", "||",
                                                             "<<",  ">>", "<=",  ">=", "<>", "!=",  "=="};
constexpr std::string_view short_operators = "+-*/%&|~<>=,().;^";

// In alphabetical order.
constexpr auto never_names = std::to_array<std::string_view>(
    {"add",     "all",     "alter",      "and",    "as",      "autoincrement", "between", "case",       "check",
     "collate", "commit",  "constraint", "create", "default", "deferrable",    "delete",  "distinct",   "drop",
     "else",    "escape",  "except",     "exists", "foreign", "from",          "group",   "having",     "in",
     "index",   "insert",  "intersect",  "into",   "is",      "isnull",        "join",    "limit",      "not",
     "nothing", "notnull", "null",       "on",     "or",      "order",         "primary", "references", "returning",
     "select",  "set",     "table",      "then",   "to",      "transaction",   "union",   "unique",     "update",
     "using",   "values",  "when",       "where"});
static_assert(std::ranges::is_sorted(never_names));
// What else SQLite, or this parser, would take for something other than a name when it stands bare.
constexpr auto other_reserved_words = std::to_array<std::string_view>(
    {"asc",    "begin", "by",    "cast",      "cross",   "current_date", "current_time", "current_timestamp",
     "dedup",  "desc",  "end",   "event",     "explain", "false",        "filter",       "full",
     "glob",   "if",    "inner", "left",      "like",    "match",        "materialized", "natural",
     "offset", "outer", "over",  "partition", "pragma",  "raise",        "regexp",       "right",
     "show",   "true",  "view",  "window",    "with"});

}  // namespace

bool run_together(char left, char right) {
    return (continues_word(left) && (continues_word(right) || right == '\'')) || (left == '"' && right == '"');
}

bool same_word(std::string_view a, std::string_view b) {
    return a.size() == b.size() && compare_names(a, b) == 0;
}

bool is_never_name(std::string_view word) {
    return std::ranges::binary_search(never_names, word, NameLess{});
}

bool Token::is_word(std::string_view word) const {
    return kind == TokenKind::word && same_word(text, word);
}

bool Token::is_one_of(std::span<const std::string_view> words) const {
    return std::ranges::any_of(words, [this](std::string_view word) { return is_word(word); });
}

Token next_token(std::string_view text, std::size_t position) {
    const std::size_t from = skip_blank(text, position);
    if (from >= text.size()) return {TokenKind::end, text.size(), {}};
    const char c = text[from];
    if (is_digit(c) || (c == '.' && from + 1 < text.size() && is_digit(text[from + 1])))
        return number_token(text, from);
    if (lower_letter(c) == 'x' && from + 1 < text.size() && text[from + 1] == '\'') {
        Token blob = quoted_token(text, from, from + 1, '\'', TokenKind::blob);
        if (blob.kind == TokenKind::blob && !from_hex(blob.text.substr(2, blob.text.size() - 3)))
            blob.kind = TokenKind::bad;
        return blob;
    }
    if (begins_word(c)) return make(TokenKind::word, text, from, skip_while(text, from + 1, continues_word));
    const std::string_view two = text.substr(from, 2);
    // In a <@b the @ begins a parameter.
    if (two == "::" || two == "@>" || (two == "<@" && (from + 2 == text.size() || !continues_word(text[from + 2]))))
        return make(TokenKind::op, text, from, from + 2);
    if (c == '\'') return quoted_token(text, from, from, c, TokenKind::string);
    if (c == '"' || c == '`' || c == '[') return quoted_token(text, from, from, c == '[' ? ']' : c, TokenKind::quoted);
    if (c == '?' || c == ':' || c == '@' || c == '$') return parameter_token(text, from);
    for (const std::string_view op : long_operators) {
        if (text.substr(from, op.size()) == op) return make(TokenKind::op, text, from, from + op.size());
    }
    const bool known = short_operators.find(c) != std::string_view::npos;
    return make(known ? TokenKind::op : TokenKind::bad, text, from, from + 1);
}

std::string bad_token_reason(const Token& token) {
    const char c = token.text.empty() ? ' ' : token.text[0];
    if (c == '\'') return "the string that begins here has no closing '";
    if (c == '"' || c == '`') return concat("the name that begins here has no closing ", c);
    if (c == '[') return "the name that begins here has no closing ]";
    if (lower_letter(c) == 'x') return "a blob is an even number of hexadecimal digits: x'00ff'";
    if (is_digit(c) || c == '.') {
        return concat("'", token.text.substr(0, 40),
                      "' is neither a number nor a duration (ms s m h d w) nor a size (B KB KiB MB MiB GB GiB TB TiB)");
    }
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte < 0x7f) return concat("unexpected '", c, "'");
    return "unexpected byte 0x" + to_hex({&c, 1});
}

std::string place_of(const Token& token) {
    if (token.kind == TokenKind::end) return "at the end";
    // Copied from a page or a document, it looks like a space and is part of a name.
    const bool holds_space = token.kind == TokenKind::word && token.text.find("\u00A0") != std::string_view::npos;
    return concat("near '", cut_utf8(token.text, 40), holds_space ? "', which contains a no-break space" : "'");
}

Status check_statement_size(std::size_t bytes, std::size_t tokens) {
    if (bytes > limits::query_bytes_max)
        return make_error(Errc::too_large, "a statement may have ", limits::query_bytes_max, " bytes, this one has ",
                          bytes);
    if (tokens <= limits::query_tokens_max) return {};
    return make_error(Errc::too_large, "a statement may have ", limits::query_tokens_max,
                      " words, values and signs. Send fewer rows at once, or pass a long list as one parameter");
}

Result<std::vector<Token>> tokenize(std::string_view text) {
    TRY(check_statement_size(text.size(), 0));
    // SQLite would stop reading there, quoted or not, and run half a statement.
    if (const std::size_t zero = text.find('\0'); zero != std::string_view::npos)
        return error_at(zero, "a statement cannot contain a zero byte");
    std::vector<Token> tokens;
    std::size_t at = 0;
    bool is_in_array = false;
    while (true) {
        Token token = next_token(text, at);
        if (is_in_array ? token.text == "]" : token.text.starts_with('[') && ends_with_array(tokens)) {
            token = make(TokenKind::op, text, token.position, token.position + 1);
            is_in_array = !is_in_array;
        }
        if (token.kind == TokenKind::bad) return error_at(token.position, bad_token_reason(token));
        tokens.push_back(token);
        if (token.kind == TokenKind::end) return tokens;
        if (tokens.size() > limits::query_tokens_max) return check_statement_size(0, tokens.size()).error();
        at = token.end();
    }
}

std::string_view first_word(std::string_view text) {
    return next_token(text, 0).text;
}

std::optional<Token> only_token(std::string_view text) {
    const Token token = next_token(text, 0);
    if (token.kind == TokenKind::end || next_token(text, token.end()).kind != TokenKind::end) return std::nullopt;
    return token;
}

std::vector<Token> names_in(std::string_view text) {
    return tokens_that(text, [](const Token& token) { return token.is_name(); });
}

bool has_operator(std::string_view text, std::string_view op_text) {
    const std::vector<Token> found = tokens_that(text, [](const Token& token) { return token.kind == TokenKind::op; });
    return std::ranges::count(found, op_text, &Token::text) > 0;
}

std::vector<Token> parameters_in(std::string_view text) {
    const auto is_parameter = [](const Token& token) { return token.kind == TokenKind::parameter; };
    if (text.find('[') == std::string_view::npos) return tokens_that(text, is_parameter);
    // Only tokenize() tells the brackets of ANY (ARRAY[...]) from those of a name.
    const Result<std::vector<Token>> all = tokenize(text);
    if (!all) return tokens_that(text, is_parameter);
    std::vector<Token> found;
    std::ranges::copy_if(all.value(), std::back_inserter(found), is_parameter);
    return found;
}

std::string token_value(const Token& token) {
    if (token.kind != TokenKind::quoted && token.kind != TokenKind::string) return std::string(token.text);
    const std::string_view inner = token.text.substr(1, token.text.size() - 2);
    const char quote = token.text[0];
    if (quote == '[') return std::string(inner);
    std::string out;
    out.reserve(inner.size());
    for (std::size_t i = 0; i < inner.size(); ++i) {
        out.push_back(inner[i]);
        if (inner[i] == quote) ++i;
    }
    return out;
}

std::optional<std::int64_t> parse_size_bytes(std::string_view text) {
    constexpr std::int64_t bytes_max = 1LL << 62;
    const std::size_t digits = skip_while(text, 0, is_digit);
    const std::optional<std::int64_t> number = number_from<std::int64_t>(text.substr(0, digits));
    const Unit* unit = find_named(units, text.substr(digits), &Unit::name);
    if (!number || unit == nullptr || *number > bytes_max / unit->bytes) return std::nullopt;
    return *number * unit->bytes;
}

std::string format_size(std::int64_t bytes) {
    for (const Unit& unit : units) {
        if (bytes != 0 && bytes % unit.bytes == 0) return concat(bytes / unit.bytes, unit.name);
    }
    return concat(bytes, "B");
}

std::string quoted_name(std::string_view name) {
    return in_sql_quotes(name, '"');
}

std::string quoted_if_needed(std::string_view name) {
    const bool is_plain = !name.empty() && !is_digit(name[0]) && is_word_with(name, "_");
    if (is_plain && !is_never_name(name) && !find_named(other_reserved_words, name)) return std::string(name);
    return quoted_name(name);
}

std::string quote_string(std::string_view text) {
    return in_sql_quotes(text, '\'');
}

}  // namespace weir::syntax
