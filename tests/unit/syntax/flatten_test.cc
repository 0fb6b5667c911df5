#include "syntax/flatten.h"

#include "syntax/parser.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <string>

namespace weir::syntax {
namespace {

// With one blank between its tokens.
std::string flat_tokens(const std::string& text) {
    const auto parsed = read_expression(text, Grammar::sqlite);
    REQUIRE(parsed.has_value());
    const std::string flat = flattened(text, parsed.value().tree);
    std::string out;
    for (Token token = next_token(flat, 0); token.kind != TokenKind::end; token = next_token(flat, token.end()))
        out.append(out.empty() ? "" : " ").append(token.text);
    return out;
}

TEST_CASE("flatten: chains lose the parentheses and CASEs that they do not need") {
    const auto f = [](const std::string& text, const std::string& want) { CHECK(flat_tokens(text) == want); };
    f("((a OR b) OR c) OR (d OR (e))", "a OR b OR c OR d OR ( e )");
    f("(a AND b) AND (c OR d)", "a AND b AND ( c OR d )");
    f("NOT (a OR b) OR c", "NOT ( a OR b ) OR c");
    f("((a - b) + c) - (d - e)", "a - b + c - ( d - e )");
    f("(a + b) * (((c)))", "( a + b ) * ( c )");
    f("(a = b) = c", "( a = b ) = c");
    f("CASE WHEN a THEN 1 ELSE (CASE WHEN b THEN 2 ELSE CASE WHEN c THEN 3 END END) END",
      "CASE WHEN a THEN 1 WHEN b THEN 2 WHEN c THEN 3 END");
    f("CASE x WHEN 1 THEN 1 ELSE CASE x WHEN 2 THEN 2 ELSE 3 END END", "CASE x WHEN 1 THEN 1 WHEN 2 THEN 2 ELSE 3 END");
    for (const char* text : {"CASE x WHEN 1 THEN 1 ELSE CASE y WHEN 2 THEN 2 END END",
                             "CASE x WHEN 1 THEN 1 ELSE CASE WHEN y THEN 2 END END",
                             "CASE f ( ) WHEN 1 THEN 1 ELSE CASE f ( ) WHEN 2 THEN 2 END END",
                             "CASE WHEN a THEN 1 ELSE CASE WHEN b THEN 2 END + 1 END"})
        f(text, text);
}

TEST_CASE("flatten: a long list gets groups, and keeps its terms in their order") {
    std::string text = "c0";
    for (int term = 1; term < 2'000; ++term)
        text += " OR c" + std::to_string(term);
    std::string flat = flat_tokens(text);
    const auto parsed = read_expression(flat, Grammar::sqlite);
    REQUIRE(parsed.has_value());
    CHECK(std::ranges::all_of(parsed.value().tree.exprs, [](const Expr& expr) { return expr.args.size() <= 32; }));
    const auto is_filler = [](char c) { return c == '(' || c == ')' || c == ' '; };
    std::erase_if(flat, is_filler);
    std::erase_if(text, is_filler);
    CHECK(flat == text);
}

}  // namespace
}  // namespace weir::syntax
