#include "syntax/semantics_clause.h"

#include "base/number_text.h"
#include "syntax/parser.h"

#include <optional>

namespace weir::syntax {
namespace {

struct QueryEnd {
    std::size_t position = 0;  // in the statement
    int semantics = 0;
};

std::optional<QueryEnd> end_of_query(std::string_view statement) {
    Token first = next_token(statement, 0);
    while (first.is_one_of({"EXPLAIN", "QUERY", "PLAN", "DESCRIBE"}))
        first = next_token(statement, first.end());
    const auto parsed = read_query(statement.substr(first.position), Grammar::weir);
    if (!parsed) return std::nullopt;
    const Parsed<Query>& query = parsed.value();
    return QueryEnd{first.position + query.tree.end(query.root->span), stated_semantics(query.tokens, *query.root)};
}

}  // namespace

int stated_semantics(std::span<const Token> tokens, const Query& query) {
    if (query.span.last < query.span.first + 3) return 0;
    const Token &word = tokens[query.span.last - 2], &number = tokens[query.span.last - 1];
    return word.is_word("SEMANTICS") && number.kind == TokenKind::number ? leading_number<int>(number.text) : 0;
}

int stated_semantics(std::string_view statement) {
    return end_of_query(statement).value_or(QueryEnd()).semantics;
}

std::string with_semantics(std::string_view statement, int semantics) {
    const std::optional<QueryEnd> end = end_of_query(statement);
    if (!end || end->semantics != 0) return std::string(statement);
    return concat(statement.substr(0, end->position), " SEMANTICS ", semantics, statement.substr(end->position));
}

}  // namespace weir::syntax
