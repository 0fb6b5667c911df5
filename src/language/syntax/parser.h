// Tokens to a tree: SQLite's grammar of SELECT and of expressions, and our additions to it. This is the one place that
// knows the precedence of operators.
//
// Errors: invalid_argument with position.
#pragma once

#include "base/result.h"
#include "syntax/tree.h"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace weir::syntax {

enum class Grammar : std::uint8_t {
    sqlite,  // exactly as SQLite reads the text
    // With the additions. Two of them change how SQLite's own operators bind: in 'id-' || x->>'a' the member is that
    // of x, if x begins with a name, and x->>'a'::int casts the member.
    weir,
    // The additions, with PostgreSQL's precedence and more of its syntax. Its tokens come from pgsql/, and only that
    // room reads such a tree.
    postgres,
};

// The query that all tokens from `first` on make, apart from ALLOW STALE and ';' at the end.
Result<const Query*> parse_query(Tree& tree, Grammar grammar, std::size_t first = 0);
// The expression that all tokens make.
Result<const Expr*> parse_expression(Tree& tree, Grammar grammar);
// The longest expression that begins at token `first`.
Result<const Expr*> parse_expression_at(Tree& tree, Grammar grammar, std::size_t first);

// A tree with its tokens. The text must outlive it.
template <class Node>
struct Parsed {
    std::vector<Token> tokens;
    Tree tree;
    const Node* root = nullptr;
};
// Errors: also those of tokenize(). EXPLAIN QUERY PLAN may stand before the query.
Result<Parsed<Query>> read_query(std::string_view text, Grammar grammar);
Result<Parsed<Expr>> read_expression(std::string_view text, Grammar grammar);

// Says whether `word` and a dot qualify a name among the tokens. If so, SEMI or ANTI before JOIN is an alias.
bool qualifies_a_name(std::span<const Token> tokens, std::string_view word);

// For printers. How tightly SQLite binds an operator; all of two operands bind from left to right.
enum class Binding : std::uint8_t {
    loosest,
    any_of,
    all_of,
    negation,
    equality,  // also IS, IN, LIKE, BETWEEN and ISNULL
    order,
    bits,
    sum,
    product,
    power,
    concat,  // also -> and ->>
    collate,
    sign,
    operand,  // names, literals, calls, CASE and whatever has its own parentheses
};
Binding binding_of(Op op);
Binding binding_of(const Expr& expr);

}  // namespace weir::syntax
