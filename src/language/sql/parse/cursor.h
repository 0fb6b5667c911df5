// A walk over a statement's tokens that knows how to say what it expected. Private to sql/.
#pragma once

#include "base/result.h"
#include "binder/places.h"
#include "binder/tokens.h"
#include "syntax/tree.h"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::sql {

// A name, and where it stands in the statement.
struct NameAt {
    std::string name;
    std::size_t position = 0;
};

class Cursor {
  public:
    // `tokens` as tokenize() makes them: an `end` token last.
    explicit Cursor(std::vector<Token> tokens);

    const Token& peek(std::size_t ahead = 0) const { return tokens_[std::min(at_ + ahead, tokens_.size() - 1)]; }
    const Token& previous() const { return tokens_[at_ - 1]; }
    std::size_t at() const { return at_; }
    std::int64_t position() const { return static_cast<std::int64_t>(peek().position); }
    bool at_end() const { return peek().kind == TokenKind::end || peek().is(";"); }
    void back_to(std::size_t at) { at_ = at; }
    const Token& next() { return tokens_[std::exchange(at_, std::min(at_ + 1, tokens_.size() - 1))]; }  // takes it
    std::span<const Token> tokens() const { return tokens_; }
    const Token& token(std::size_t index) const { return tokens_[index]; }
    std::vector<Token> tokens_before(std::size_t index) const;  // with an `end` token in the place of that one

    // Takes the words when all of them stand here in this order.
    bool accept(std::initializer_list<std::string_view> words);
    bool accept_op(std::string_view op);
    bool sees(std::initializer_list<std::string_view> words) const;
    bool sees_any(std::initializer_list<std::string_view> words) const { return peek().is_one_of(words); }
    Status expect(std::initializer_list<std::string_view> words);
    Status expect_op(std::string_view op, std::string_view after);
    Result<bool> if_exists();
    Result<bool> if_not_exists();

    // For a clause that a statement may have only once. Its name is its words, with a space between two.
    Result<bool> accept_once(std::initializer_list<std::string_view> words);
    Status once(const Token& where, const std::string& clause);
    bool has_had(const std::string& clause) const { return clauses_.contains(clause); }

    Result<std::string> name(std::string_view what);  // bare or quoted
    // (a, b). Errors name what stands `before` the list, `one` of its names, or `all` of them.
    Result<std::vector<NameAt>> names(std::string_view before, std::string_view one, std::string_view all);
    Status check_name_end() const;  // a-b and a.b need quotes
    Result<std::string> string(std::string_view what);
    Result<std::string> filled_string(std::string_view what);  // not ''
    Result<std::int64_t> duration(std::string_view what);      // 7d, '7d' or 0, at most duration_ms_max
    Result<std::int64_t> integer(std::string_view what, std::int64_t least, std::int64_t greatest);
    // A balanced `( ... )`; the span leaves the parentheses out.
    Result<TokenSpan> parenthesised(std::string_view what);
    // The longest expression that begins here. It lives as long as the cursor.
    Result<const syntax::Expr*> tree(std::string_view what);
    const syntax::Tree* parsed_expressions() const { return tree_.get(); }  // all that tree() has read; null: none

    // Notes that the flow has syntax which came with this rule of base/semantics_rules.h.
    void require(int rule) { needed_semantics_ = std::max(needed_semantics_, rule); }
    // Gives the flow at least the SEMANTICS of those rules. Errors: invalid_argument (it names an earlier one).
    Status settle_semantics(int& semantics, bool& is_implied) const;
    Result<int> semantics(int oldest);  // the number behind SEMANTICS, in anything but a row view

    // The text of a span with each gap (white space, comments) as one space.
    Placed placed(TokenSpan span) const;
    std::string text(TokenSpan span) const { return placed(span).sql; }
    Places places(TokenSpan span) const { return placed(span).places; }
    // From `first` up to the cursor, as it was written.
    std::string written_since(const Token& first) const {
        return {first.text.data(), previous().end() - first.position};
    }
    // Equal for spans that mean the same column or expression: case of names, quotes and gaps do not count.
    std::string key(TokenSpan span) const;
    static std::string key_of_name(std::string_view name);

    // At a token, at the one of this index, or else at the cursor.
    Error error(const Token& where, std::string why) const { return error_at(where.position, std::move(why)); }
    Error error(std::size_t index, std::string why) const { return error(tokens_[index], std::move(why)); }
    Error error(std::string why) const { return error(peek(), std::move(why)); }
    Error error_near(std::string_view why) const { return error(concat(place_of(peek()), ": ", why)); }
    Error unsupported(const Token& where, std::string why) const {
        return error_at(where.position, std::move(why), Errc::unsupported);
    }
    Error unsupported(std::string why) const { return unsupported(peek(), std::move(why)); }
    // "near 'FORM': expected FROM; did you mean FROM?" Words among `expected` are what a slip is compared with.
    Error unexpected(std::initializer_list<std::string_view> expected) const;

  private:
    std::vector<Token> tokens_;
    std::size_t at_ = 0;
    std::shared_ptr<syntax::Tree> tree_;
    std::set<std::string> clauses_;
    int needed_semantics_ = 0;
};

constexpr std::int64_t duration_ms_max =
    36'500LL * 86'400'000;  // a century: sums of times and durations stay far from overflow

// Whether it is ILIKE, AT TIME ZONE or INTERVAL, and no literal follows. Before since::query_syntax, these words
// are then names.
bool has_computed_operand(std::span<const Token> tokens, const syntax::Expr& expr);
// The candidate (a word) that a slip of the pen makes `written`; empty: none is near.
std::string_view nearest_word(std::string_view written, const std::vector<std::string_view>& candidates);
// "; did you mean FROM?", or nothing.
std::string suggestion(std::string_view written, const std::vector<std::string_view>& candidates);

}  // namespace weir::sql
