// An expression's operands: where each ends, and which of them are times. Private to sql/.
#pragma once

#include "sql/detail/cursor.h"
#include "sql/detail/scopes.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

using Words = std::span<const std::string_view>;
bool is_op(const Token& token, Words ops);
bool is_word(const Token& token, Words words);
bool is_number_type(std::string_view type);

// What binds tighter than a comparison: an operand beside one of these is part of a larger one.
inline constexpr std::array<std::string_view, 13> tighter = {"+", "-",  "*",  "/",  "%",   "||", "&",
                                                             "|", "<<", ">>", "->", "->>", "~"};
// Words behind which '(' opens an operand and not a function's arguments, a list or the columns of a clause.
inline constexpr std::array<std::string_view, 24> before_operand = {
    "select", "distinct", "all",  "where", "and",     "or",   "not",   "on",     "having", "when",  "then",   "else",
    "case",   "by",       "from", "is",    "between", "like", "limit", "offset", "glob",   "match", "regexp", "escape"};

enum class TimeKind : unsigned char { no, time, mixed };  // mixed: a time, or whatever else stands beside it

enum class Measure : unsigned char { other, number, duration, date, time };

class Operands {
  public:
    // Both outlive this object. Of `scopes` the parentheses must be matched, and the types known that are asked for.
    Operands(const Cursor& cursor, const Scopes& scopes);

    std::size_t count() const { return count_; }  // of tokens, without the end
    const Token& token(std::size_t i) const { return cursor_.token(std::min(i, count_)); }
    // Behind the operand that begins at `i`: primaries with all that binds tighter than a comparison, up to the one
    // that ends at `limit`. `i`: none.
    std::size_t operand_end(std::size_t i, std::size_t limit = SIZE_MAX) const;
    // Whether it is one from its first token to its last: `a = b` only begins as one.
    bool is_operand(TokenSpan span) const;
    std::size_t case_end(std::size_t i) const { return case_end_[i]; }  // of a CASE its END; `i`: it has none

    bool is_null(TokenSpan span) const;
    bool is_parenthesised(TokenSpan span) const;
    bool is_query(TokenSpan span) const;
    bool is_converted(TokenSpan span) const;  // by weir_time()
    // What stands between the commas of a list; a span that is none has itself.
    std::vector<TokenSpan> split(TokenSpan inner) const;
    // Without parentheses, signs and COLLATE, which change nothing of what a value says.
    TokenSpan bare(TokenSpan span) const;
    // The operators between the primaries of an operand, and what stands between them.
    std::vector<std::size_t> operators(TokenSpan span) const;
    static std::vector<TokenSpan> pieces(TokenSpan span, const std::vector<std::size_t>& between);

    // What + and - add up in an operand, without its signs. Empty: it is no sum.
    struct Term {
        TokenSpan span;
        bool is_taken = false;  // away from the others
    };
    std::vector<Term> terms(TokenSpan span) const;

    // What a value is in arithmetic with times.
    Measure measure_of(TokenSpan span, int layer = 0) const;
    struct Sum {
        Measure measure = Measure::number;
        bool has_interval = false;
        bool counts_days = false;    // it has dates, and no time or interval
        bool has_bare_time = false;  // an interval is added to something of unknown type, which must be a time
    };
    Sum sum_of(const std::vector<Term>& terms, int layer = 0) const;
    // Whether it is text that is not from JSON: a TEXT column, or what a function of text gives.
    bool is_text(TokenSpan span, int layer = 0) const;
    // The values that a CASE or a function such as coalesce() answers with one of; empty: it is something else.
    std::vector<TokenSpan> choices(TokenSpan span) const;
    // Whether an operand may begin at token `i`. Where one cannot, operand_end() finds nothing that is compared.
    bool begins_operand(std::size_t i) const;

    // Recursion ends 32 layers deep: what stands there is not taken for a time.
    TimeKind kind_of(TokenSpan span, int layer = 0) const;
    // Whether a median or percentile of times begins here.
    bool is_middle_time(TokenSpan call, int layer = 0) const;
    // Whether it is read out of JSON, and so a text or a number as it comes: `payload ->> '$.a'`, json_extract(), a
    // JSON column, `weir_json_like(x, NULL)`, and what chooses among such. What has an operator other than these is
    // not.
    bool is_json(TokenSpan span, int layer = 0) const;
    // Whether it is a number whatever comes: a literal, a column, arithmetic, a function that gives one, or a
    // choice among such.
    bool is_number(TokenSpan span, int layer = 0) const;
    // Scopes::type_of; "TIMESTAMP" where something chooses among times, and some_time where kind_of() knows more.
    std::string type_of(TokenSpan span) const;
    // Everything that is not known to be something else.
    bool may_be_text(TokenSpan span) const;

    struct Column {
        TimeKind kind = TimeKind::no;
        bool may_be_text = true;
    };
    // What an operand brings into a comparison, column by column: a query may give several, as far as they are known.
    std::vector<Column> columns_of(TokenSpan operand) const;

  private:
    // A time and a number are a time. A time less a time is a number: one more must be added than is taken away.
    bool adds_up_to_time(TokenSpan sum, int layer) const;
    bool is_shifted_time(TokenSpan sum, int layer) const;  // by an interval
    std::size_t primary_end(std::size_t at) const;         // 0: none
    bool is_call(TokenSpan span) const;
    std::vector<TokenSpan> case_values(std::size_t at) const;
    // Whether it is one of several times as they are, or NULL: no sum, which is a number of milliseconds.
    bool chooses_time(TokenSpan span, int layer) const;

    const Cursor& cursor_;
    const Scopes& scopes_;
    std::size_t count_ = 0;
    std::vector<std::size_t> case_end_;  // per CASE its END, per other token itself
};

}  // namespace weir::sql
