#include "sql/script.h"

#include "base/text.h"
#include "binder/tokens.h"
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

std::string with_verb(std::string_view verb, std::string_view create) {
    const auto after = [create](const Token& token) { return next_token(create, token.end()); };
    Token first = after(next_token(create, 0));
    if (first.is_word("OR")) first = after(after(first));
    const Token last = first.is_word("MATERIALIZED") ? after(first) : first;
    Token name = after(last);
    if (name.is_word("IF") && after(name).is_word("NOT")) name = after(after(after(name)));
    return concat(verb, ' ', create.substr(first.position, last.end() - first.position), ' ',
                  create.substr(name.position));
}

}  // namespace

Result<Statement> parse_whole(std::string_view text) {
    const std::optional<std::string> plain = respelled_statement(text);
    if (plain) text = *plain;
    Statement statement = TRY(parse(text));
    const auto check_parts = [text](const auto& one) -> Status {
        constexpr syntax::Grammar grammar = syntax::Grammar::weir;
        if constexpr (requires { one.returning; }) {
            return {};  // parse() has read all of it
        } else if constexpr (requires { one.query_position; }) {
            if (!one.query.empty()) return syntax_within(syntax::read_query(one.query, grammar), one.query_position);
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

std::vector<ScriptStatement> statements_of(std::string_view script) {
    std::vector<ScriptStatement> statements;
    for (Token token = next_token(script, 0); token.kind != TokenKind::end; token = next_token(script, token.end())) {
        const std::size_t from = token.position;
        std::size_t to = from;
        for (; token.kind != TokenKind::end && !token.is(";"); token = next_token(script, to))
            to = token.end();
        if (to > from) statements.push_back({script.substr(from, to - from), from});
    }
    return statements;
}

std::string on_one_line(std::string_view statement) {
    std::string line;
    std::size_t end = 0;
    for (Token token = next_token(statement, 0); token.kind != TokenKind::end; token = next_token(statement, end)) {
        append_all(line, token.position > end ? " " : "", token.text);
        end = token.end();
    }
    return line;
}

std::string as_create(std::string_view create) {
    return with_verb("CREATE", create);
}

std::string keeping_results(std::string replacement) {
    Token token = next_token(replacement, 0);
    while (token.kind != TokenKind::end && !token.is_word("AS"))
        token = next_token(replacement, token.end());
    return replacement.insert(token.position, "KEEP RESULTS ");
}

std::string as_replacement(std::string_view create) {
    return with_verb("CREATE OR REPLACE", create);
}

}  // namespace weir::sql
