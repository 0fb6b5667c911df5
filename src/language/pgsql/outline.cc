#include "pgsql/outline.h"

#include "pgsql/detail/translator.h"

#include <algorithm>

namespace weir::pgsql {
namespace {

// A database may stand before the schema.
std::string without_public_schema(const std::string& name) {
    constexpr std::string_view schema = "public.";
    const std::size_t at = name.starts_with(schema) ? 0 : name.find('.') + 1;
    return name.compare(at, schema.size(), schema) == 0 ? name.substr(at + schema.size()) : name;
}

}  // namespace

Outline outline_of(std::string_view text) {
    using Verb = Outline::Verb;
    using OnConflict = syntax::Change::OnConflict;
    std::deque<std::string> texts;
    const Result<std::vector<syntax::Token>> tokens = detail::read_tokens(text, texts);
    if (!tokens) return {detail::syntax_problem(tokens.error())};
    syntax::Tree tree(tokens.value());
    const Result<syntax::Change> parsed =
        syntax::parse_change(tree, syntax::Grammar::postgres, syntax::InsertedRows::skipped);
    if (!parsed) return {detail::syntax_problem(parsed.error())};
    const syntax::Change& change = parsed.value();
    const std::string table = without_public_schema(change.target.name);
    // Skipped rows are not in the tree.
    const bool has_query = std::ranges::any_of(tree.tokens.subspan(change.target.span.last), [](const auto& token) {
        return token.is_one_of({"select", "table"});
    });
    return {
        .verb = change.verb,
        .table = table,
        .is_explained = change.is_explained,
        .has_values = !change.rows.empty(),
        .reads_others = has_query || !change.from.empty(),
        .has_conflict_clause = change.on_conflict == OnConflict::nothing || change.on_conflict == OnConflict::update,
        .replaces = change.on_conflict == OnConflict::replace,
        .deletes_all = (change.verb == Verb::deletion || change.verb == Verb::truncate) && change.where == nullptr,
        .must_erase = change.cascades || change.forgets_ids || change.rebuilds,
        .returns_rows = (!change.returning.empty() && !change.is_explained) || change.verb == Verb::select};
}

std::vector<std::string> halves_of_insert(std::string_view insert) {
    std::deque<std::string> texts;
    const Result<std::vector<syntax::Token>> tokens = detail::read_tokens(insert, texts);
    if (!tokens) return {};
    syntax::Tree tree(tokens.value());
    const auto change = syntax::parse_change(tree, syntax::Grammar::postgres, syntax::InsertedRows::skipped);
    if (!change || change.value().rows.size() < 2) return {};
    const std::vector<syntax::InsertedRow>& rows = change.value().rows;
    const std::size_t middle = rows.size() / 2;
    return {concat(insert.substr(0, tree.end(rows[middle - 1].span)), insert.substr(tree.end(rows.back().span))),
            concat(insert.substr(0, tree.begin(rows[0].span)), insert.substr(tree.begin(rows[middle].span)))};
}

}  // namespace weir::pgsql
