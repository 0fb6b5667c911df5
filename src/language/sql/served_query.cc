#include "sql/served_query.h"

#include "base/concat.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "sql/statement.h"
#include "syntax/parser.h"
#include "types/functions.h"

#include <algorithm>
#include <set>

namespace weir::sql {
namespace {

// Whether the expression means the same for a list as for its JSON, which is its first argument.
bool takes_whole_list(const syntax::Expr& expr) {
    return expr.kind == syntax::Kind::is_null || (expr.is_call("json_array_length") && expr.args.size() == 1) ||
           (expr.is(syntax::Op::is) && expr.args[1]->kind == syntax::Kind::null);
}

}  // namespace

Result<std::string> with_list_subqueries(std::string_view query, std::span<const ListParameter> lists) {
    if (lists.empty()) return std::string(query);
    const std::string text = respelled_statement(query).value_or(std::string(query));
    const auto parsed = syntax::read_query(text, syntax::Grammar::weir);
    if (!parsed)
        return make_error(Errc::invalid_argument, parsed.error().detail, ". A list is read as in x IN (", lists[0].name,
                          ")");
    const syntax::Tree& tree = parsed.value().tree;
    std::set<std::size_t> behind_in, whole;  // positions of parameters
    for (const syntax::Expr& expr : tree.exprs) {
        const bool is_in = expr.kind == syntax::Kind::in_list && expr.args.size() == 2;
        if (!is_in && !takes_whole_list(expr)) continue;
        const syntax::Expr& operand = *expr.args[is_in ? 1 : 0];
        if (operand.kind == syntax::Kind::parameter) (is_in ? behind_in : whole).insert(tree.begin(operand.span));
    }
    std::string out;
    std::size_t copied = 0;
    for (const Token& token : tree.tokens) {
        const auto list = std::ranges::find(lists, token.text, &ListParameter::name);
        if (list == lists.end() || whole.contains(token.position)) continue;
        if (!behind_in.contains(token.position))
            return make_error(Errc::invalid_argument, list->name, " is a list, so write x IN (", list->name, "), ",
                              list->name, " IS NULL or json_array_length(", list->name, ")");
        append_all(out, query.substr(copied, token.position - copied), "SELECT CAST(value AS ", list->type,
                   ") FROM json_each(", list->name, ")");
        copied = token.end();
    }
    return concat(out, query.substr(copied));
}

Status check_parameter_condition(std::string_view condition) {
    const auto parsed = TRY(syntax::read_expression(condition, syntax::Grammar::weir));
    if (parsed.tree.text(parsed.root->span) != condition)
        return Error{Errc::invalid_argument, "remove the space or the comment around it"};
    for (const syntax::Expr& expr : parsed.tree.exprs) {
        if (expr.query != nullptr) return Error{Errc::invalid_argument, "it cannot have a subquery"};
        if (expr.kind == syntax::Kind::column && !parsed.tokens[expr.span.first].is_one_of({"TRUE", "FALSE"}))
            return make_error(Errc::invalid_argument,
                              "it can only read parameters, so write :", parsed.tree.text(expr.span));
    }
    return {};
}

Status check_types_strictly(std::string_view query) {
    const FindShape no_tables = [](std::string_view) -> const TableShape* { return nullptr; };
    // Stored queries must also pass this check, so it ignores doubts. Those refuse a query when it is saved.
    const auto parsed = TRY(syntax::read_query(query, syntax::Grammar::weir));
    const Result<RewrittenQuery> bound = rewrite_query(query, no_tables);
    if (!bound) return Error{Errc::invalid_argument, bound.error().detail};
    const auto for_sqlite = TRY(syntax::read_query(bound.value().sql, syntax::Grammar::sqlite));
    for (const syntax::Expr& expr : for_sqlite.tree.exprs)
        if (expr.kind == syntax::Kind::call && !expr.text.starts_with("weir_") &&
            types::find_function(expr.text, expr.args.size()) == nullptr)
            return make_error(Errc::invalid_argument, "no such function: ", expr.text);
    // Days would be compared with milliseconds, so that every range passes.
    for (const syntax::Expr& expr : parsed.tree.exprs) {
        if (expr.kind != syntax::Kind::between && binding_of(expr) != syntax::Binding::order) continue;
        std::string sides;
        for (const syntax::Expr* side : expr.args)
            append_all(sides, sides.empty() ? "SELECT " : ", ",
                       side->kind == syntax::Kind::number ? "NULL" : parsed.tree.text(side->span));
        const std::vector<std::string> found = TRY(rewrite_query(sides, no_tables)).column_types;
        if (std::ranges::count(found, "INTEGER") > 0 && std::ranges::count(found, "INTERVAL") > 0)
            return Error{Errc::invalid_argument,
                         "a number, such as the days between two DATEs, is compared with an INTERVAL; "
                         "write :to - :from <= 365, or :to <= :from + INTERVAL '1 year'"};
    }
    return {};
}

std::vector<std::string> unnamed_columns(std::string_view query) {
    const std::string text = respelled_statement(query).value_or(std::string(query));
    const auto parsed = syntax::read_query(text, syntax::Grammar::weir);
    if (!parsed) return {};
    std::vector<std::string> unnamed;
    std::vector<const syntax::Query*> shown{parsed.value().root};  // the query, and those that its stars read
    std::vector<syntax::CommonTable> common;
    for (std::size_t i = 0; i < shown.size(); ++i) {
        common.insert(common.begin(), shown[i]->with.begin(), shown[i]->with.end());
        const syntax::Select& select = *shown[i]->selects.front();
        for (const syntax::Item& item : select.items)
            if (item.value != nullptr && !item.alias && item.value->bare().kind != syntax::Kind::column)
                unnamed.emplace_back(parsed.value().tree.text(item.span));
        if (std::ranges::all_of(select.items, [](const syntax::Item& item) { return item.value != nullptr; })) continue;
        for (const syntax::Table* table : syntax::tables_of(select.from)) {
            const syntax::CommonTable* named = find_named(common, table->name, &syntax::CommonTable::name);
            const syntax::Query* inner = named != nullptr && named->columns.empty() ? named->query : table->query;
            if (inner != nullptr && table->columns.empty() && std::ranges::count(shown, inner) == 0)
                shown.push_back(inner);
        }
    }
    return unnamed;
}

}  // namespace weir::sql
