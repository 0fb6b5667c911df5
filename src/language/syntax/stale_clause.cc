#include "syntax/stale_clause.h"

#include <algorithm>
#include <array>
#include <optional>

namespace weir::syntax {
namespace {

using LastTokens = std::array<Token, 3>;

void note_last_token(LastTokens& last, const Token& token) {
    if (token.kind != TokenKind::end && !token.is(";")) last = {last[1], last[2], token};
}

bool is_stale_clause(const LastTokens& last) {
    const bool expects_table = last[0].is_one_of({"FROM", "JOIN"}) || last[0].is(",") || last[0].is(".");
    return last[1].is_word("ALLOW") && last[2].is_word("STALE") && !expects_table;
}

std::optional<LastTokens> find_stale_clause(std::string_view text) {
    // Every query comes here, and few have the word.
    const auto is_letter = [](char written, char lower) { return (written | 0x20) == lower; };
    constexpr std::string_view word = "stale";
    if (std::search(text.begin(), text.end(), word.begin(), word.end(), is_letter) == text.end()) return std::nullopt;
    LastTokens last;
    for (Token token = next_token(text, 0); token.kind != TokenKind::end; token = next_token(text, token.end()))
        note_last_token(last, token);
    return is_stale_clause(last) ? std::optional(last) : std::nullopt;
}

}  // namespace

bool ends_with_allow_stale(std::span<const Token> tokens) {
    LastTokens last;
    for (const Token& token : tokens)
        note_last_token(last, token);
    return is_stale_clause(last);
}

bool ends_with_allow_stale(std::string_view text) {
    return find_stale_clause(text).has_value();
}

bool remove_allow_stale(std::string& text) {
    const std::optional<LastTokens> last = find_stale_clause(text);
    if (!last) return false;
    for (const Token& word : std::span(*last).subspan(1))
        text.replace(word.position, word.text.size(), word.text.size(), ' ');
    return true;
}

}  // namespace weir::syntax
