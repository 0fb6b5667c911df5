// SQL text cut into tokens, by SQLite's rules and two of our own: durations (7d, 250ms) and sizes (50GB, 64KiB) are one
// token each. White space and comments fall between tokens.
//
// Nothing is copied: a token is a slice of the text, which must outlive it.
#pragma once

#include "base/result.h"

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::syntax {

enum class TokenKind : std::uint8_t {
    end,        // behind the last token; empty text
    word,       // keyword or plain identifier
    quoted,     // "name", [name] or `name`
    string,     // 'text'
    blob,       // x'00ff'
    number,     // 1, 1.5, 1e3, 0x1f
    duration,   // 7d, 250ms
    size,       // 50GB, 64KiB, 10B
    parameter,  // ?, ?1, :name, @name, $name
    op,         // an operator or punctuation mark, longest first
    bad,        // unterminated, or a byte that begins nothing; see bad_token_reason()
};

struct Token {
    TokenKind kind = TokenKind::end;
    std::size_t position = 0;  // byte in the text
    std::string_view text;     // as written
    std::size_t end() const { return position + text.size(); }
    bool is(std::string_view op_text) const { return kind == TokenKind::op && text == op_text; }
    bool is_word(std::string_view word) const;                      // a bare word, ASCII case-insensitive
    bool is_one_of(std::span<const std::string_view> words) const;  // whether it is any of these keywords
    bool is_one_of(std::initializer_list<std::string_view> words) const { return is_one_of(std::span(words)); }
    bool is_name() const { return kind == TokenKind::word || kind == TokenKind::quoted; }
};

// Tokens [first, last) of a statement.
struct TokenSpan {
    std::size_t first = 0;
    std::size_t last = 0;
    bool empty() const { return first == last; }
};

// About this byte of the text; -1: about none.
Error error_at(std::integral auto position, std::string detail, Errc code = Errc::invalid_argument) {
    return {code, std::move(detail), 0, static_cast<std::int64_t>(position)};
}

// The token at or after `position`. Never fails: what is wrong is a `bad` token, at least one byte long.
Token next_token(std::string_view text, std::size_t position);
std::string bad_token_reason(const Token& token);
// "near 'FORM'", "at the end".
std::string place_of(const Token& token);

// All tokens, an `end` token last. The brackets of ANY (ARRAY[1, 2]) are operators, not the quotes of a name.
// Errors: invalid_argument with position, and those of check_statement_size().
Result<std::vector<Token>> tokenize(std::string_view text);
Status check_statement_size(std::size_t bytes, std::size_t tokens);  // errors: too_large

// These answer questions that need no grammar, also about a text that does not parse. For all others, read the tree
// (parser.h): only the files that tests/tidy lists may call next_token() and tokenize().
std::string_view first_word(std::string_view text);      // the first token as written; empty: there is none
std::optional<Token> only_token(std::string_view text);  // nothing: there are several, or none
std::vector<Token> names_in(std::string_view text);      // quoted names and all words, so also keywords
std::vector<Token> parameters_in(std::string_view text);
bool has_operator(std::string_view text, std::string_view op_text);

// A name without its quotes, a string without its quotes; other tokens as written.
std::string token_value(const Token& token);

// "50GB" (10^9), "64KiB" (2^10), units B to TB and TiB. nullopt: not a size, or beyond 2^62.
std::optional<std::int64_t> parse_size_bytes(std::string_view text);
std::string format_size(std::int64_t bytes);  // the largest unit that divides: "50GB", "64KiB"

// Whether a token that ends with `left` and one that begins with `right` need white space between them: AND'x' does
// not, but ANDweir_time('x') would be one word, v'x' a blob and "a""b" one name.
bool run_together(char left, char right);

bool same_word(std::string_view a, std::string_view b);  // ASCII case-insensitive
// The first of `all` whose name is the same word. Null: none is.
template <class Range, class NameOf = std::identity>
const typename Range::value_type* find_named(const Range& all, std::string_view name, NameOf name_of = {}) {
    for (const auto& one : all)
        if (same_word(std::invoke(name_of, one), name)) return &one;
    return nullptr;
}
bool is_never_name(std::string_view word);  // a keyword that SQLite never takes for a name

std::string quoted_name(std::string_view name);  // "my ""x"""
// As SQL wants a name: bare where that is safe, else in double quotes.
std::string quoted_if_needed(std::string_view name);
std::string quote_string(std::string_view text);  // 'it''s'

}  // namespace weir::syntax
