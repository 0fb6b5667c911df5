// Any text as a query and as an expression, in both grammars. An error lies within the text. In a tree, the parts of a
// node lie within it, in the order of the text, and are lower than it.
#include "require.h"
#include "syntax/parser.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

using namespace weir;
using namespace weir::syntax;
using weir::fuzz::require;

namespace {

void check_nodes(const Tree& tree) {
    for (const Expr& expr : tree.exprs) {
        require(expr.span.first < expr.span.last && expr.span.last < tree.tokens.size() && expr.height <= height_max);
        std::size_t at = expr.span.first;
        for (const Expr* part : parts_of(expr)) {
            require(part->span.first >= at && part->span.last <= expr.span.last && part->height < expr.height);
            at = part->span.last;
        }
        require(expr.query == nullptr || expr.query->height < expr.height);
    }
}

template <class Node>
void check_outcome(const Tree& tree, const Result<const Node*>& parsed, std::size_t size) {
    if (parsed) return check_nodes(tree);
    require(parsed.error().position >= 0 && parsed.error().position <= static_cast<std::int64_t>(size));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const auto tokens = tokenize(std::string_view(reinterpret_cast<const char*>(data), size));
    if (!tokens) return 0;
    for (const Grammar grammar : {Grammar::sqlite, Grammar::weir}) {
        Tree query(tokens.value()), expression(tokens.value());
        check_outcome(query, parse_query(query, grammar), size);
        check_outcome(expression, parse_expression(expression, grammar), size);
    }
    return 0;
}
