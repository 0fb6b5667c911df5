#include "sql/script.h"

#include "sql/tokens.h"
#include "syntax/parser.h"

#include <variant>

namespace weir::sql {
namespace {

// `position` is that of the parsed text in its statement.
Status syntax_within(const auto& parsed, std::int64_t position) {
    if (parsed) return {};
    Error error = parsed.error();
    if (error.position >= 0) error.position += position;
    return error;
}

}  // namespace

Result<Statement> parse_whole(std::string_view text) {
    Statement statement = TRY(parse(text));
    const auto check_parts = [text](const auto& one) -> Status {
        constexpr syntax::Grammar grammar = syntax::Grammar::weir;
        if constexpr (requires { one.query_position; }) {
            if (!one.query.empty()) return syntax_within(syntax::read_query(one.query, grammar), one.query_position);
        } else if constexpr (requires { one.condition_position; }) {
            return syntax_within(syntax::read_expression(one.condition, grammar), one.condition_position);
        }
        Token first = next_token(text, 0);
        while (first.is_one_of({"explain", "query", "plan", "describe"}))
            first = next_token(text, first.end());
        if (!first.is_one_of({"select", "with", "values"})) return {};
        return syntax_within(syntax::read_query(text.substr(first.position), grammar),
                             static_cast<std::int64_t>(first.position));
    };
    TRY(std::visit(check_parts, statement));
    return statement;
}

}  // namespace weir::sql
