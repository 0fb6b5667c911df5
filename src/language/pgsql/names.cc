#include "pgsql/names.h"

#include "pgsql/detail/translator.h"

namespace weir::pgsql {

sql::DoubtfulNames doubtful_names(std::string_view text, bool is_change, const sql::FindShape& find) {
    std::deque<std::string> texts;
    Result<std::vector<syntax::Token>> tokens = detail::read_tokens(text, texts);
    if (!tokens) return {};
    // The lexer respells some tokens, and the binder needs them all in one text.
    std::string joined;
    std::size_t end = 0;
    for (syntax::Token& token : tokens.value()) {
        joined += token.position == end ? "" : " ";
        end = token.end();
        token.position = joined.size();
        joined += token.text;
    }
    for (syntax::Token& token : tokens.value())
        token.text = std::string_view(joined).substr(token.position, token.text.size());
    const sql::FindShape find_public = [&find](std::string_view name) {
        const sql::TableShape* shape = name.starts_with("public.") ? find(name.substr(name.find('.') + 1)) : nullptr;
        return shape != nullptr ? shape : find(name);
    };
    syntax::Tree tree(tokens.value());
    if (is_change) {
        const Result<syntax::Change> change = syntax::parse_change(tree, syntax::Grammar::postgres);
        return change ? sql::doubtful_names(tree, change.value(), find_public) : sql::DoubtfulNames();
    }
    const Result<const syntax::Query*> root = syntax::parse_query(tree, syntax::Grammar::postgres);
    return root ? sql::doubtful_names(tree, *root.value(), find_public) : sql::DoubtfulNames();
}

}  // namespace weir::pgsql
