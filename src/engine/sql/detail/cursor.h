// A walk over a statement's tokens that knows how to say what it expected. Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/places.h"
#include "sql/tokens.h"
#include "syntax/tree.h"

#include <cstddef>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

class Cursor {
  public:
    // `tokens` as tokenize() makes them: an `end` token last.
    explicit Cursor(std::vector<Token> tokens);

    const Token& peek(std::size_t ahead = 0) const;
    std::size_t at() const { return at_; }
    void back_to(std::size_t at) { at_ = at; }
    void advance() { at_ = std::min(at_ + 1, tokens_.size() - 1); }
    std::span<const Token> tokens() const { return tokens_; }
    const Token& token(std::size_t index) const { return tokens_[index]; }

    // Takes the words when all of them stand here in this order.
    bool accept(std::initializer_list<std::string_view> words);
    bool accept_op(std::string_view op);
    bool sees(std::initializer_list<std::string_view> words) const;
    Status expect(std::initializer_list<std::string_view> words);
    Status expect_op(std::string_view op, std::string_view after);

    Result<std::string> name(std::string_view what);       // bare or quoted
    Result<std::int64_t> duration(std::string_view what);  // 7d, '7d' or 0, at most duration_ms_max
    Result<std::int64_t> integer(std::string_view what, std::int64_t least, std::int64_t greatest);
    // A balanced `( ... )`; the span leaves the parentheses out.
    Result<TokenSpan> parenthesised(std::string_view what);
    // The longest expression that begins here. It lives as long as the cursor.
    Result<const syntax::Expr*> tree(std::string_view what);

    // Nodes of storage format 3 have a simpler parser. A flow that they could not read gets SEMANTICS 4, which waits
    // for format 4. Errors: invalid_argument (it says an earlier one).
    void require_fourth_format() { needs_fourth_format_ = true; }
    Status settle_semantics(int& semantics) const;

    // The text of a span with each gap (white space, comments) as one space.
    std::string text(TokenSpan span) const;
    Places places(TokenSpan span) const;  // of that text in the statement
    // Equal for spans that mean the same column or expression: case of names, quotes and gaps do not count.
    std::string key(TokenSpan span) const;

    Error error(const Token& where, std::string detail) const;
    // "near 'FORM': expected FROM; did you mean FROM?" Words among `expected` are what a slip is compared with.
    Error unexpected(std::initializer_list<std::string_view> expected) const;
    Error unsupported(const Token& where, std::string_view what) const;

  private:
    std::vector<Token> tokens_;
    std::size_t at_ = 0;
    std::shared_ptr<syntax::Tree> tree_;
    bool needs_fourth_format_ = false;
};

constexpr std::int64_t duration_ms_max =
    36'500LL * 86'400'000;  // a century: sums of times and durations stay far from overflow

// Whether it is ILIKE, AT TIME ZONE or INTERVAL, and no literal follows. Format 3 takes these words for names then.
bool has_computed_operand(std::span<const Token> tokens, const syntax::Expr& expr);
// The candidate (a word) that a slip of the pen makes `written`; empty: none is near.
std::string_view nearest_word(std::string_view written, const std::vector<std::string_view>& candidates);

}  // namespace weir::sql
