#include "sql/same_sql.h"

#include "base/semantics_rules.h"
#include "binder/edits.h"
#include "binder/tokens.h"
#include "record/time_math.h"
#include "syntax/parser.h"
#include "syntax/stale_clause.h"
#include "types/type.h"

#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

// Returns the query of `(query)`, which the parser reads as SELECT * FROM (query). Null: it is another SELECT.
const syntax::Query* parenthesised_query(const syntax::Select& select) {
    return !select.from.empty() && select.from[0].span.first == select.span.first ? select.from[0].query : nullptr;
}

bool is_one_select(const syntax::Query& query) {
    return query.selects.size() == 1 && query.with.empty() && query.order_by.empty() && query.limit == nullptr &&
           query.offset == nullptr;
}

const syntax::Query& bare_query(const syntax::Query& query) {
    const syntax::Query* inner = is_one_select(query) ? parenthesised_query(*query.selects[0]) : nullptr;
    return inner == nullptr ? query : bare_query(*inner);
}

const syntax::Select& bare_select(const syntax::Select& select) {
    const syntax::Query* inner = parenthesised_query(select);
    return inner != nullptr && is_one_select(*inner) ? bare_select(*inner->selects[0]) : select;
}

// Returns the arguments of a node. Those of `a AND (b AND c)` are a, b and c, and the same holds for OR.
std::vector<const syntax::Expr*> flat_arguments(const syntax::Expr& expr) {
    if (expr.kind != syntax::Kind::all_of && expr.kind != syntax::Kind::any_of) return expr.args;
    std::vector<const syntax::Expr*> all;
    for (const syntax::Expr* argument : expr.args) {
        const syntax::Expr& inner = argument->bare();
        const std::vector<const syntax::Expr*> some =
            inner.kind == expr.kind ? flat_arguments(inner) : std::vector{&inner};
        all.insert(all.end(), some.begin(), some.end());
    }
    return all;
}

// Returns one name for all spellings of a type. The binder has rules of its own for a UUID and a DECIMAL, and tells
// TIMESTAMP from its other names.
std::string usual_type_name(const std::string& word) {
    if (word == "numeric" || word == "decimal") return "DECIMAL";
    const std::optional<types::Type> type = types::type_named(word);
    return !type || type == types::Type::timestamp || word == "uuid" ? word : std::string(types::name_of(*type));
}

// CAST(x AS t), x::t and t 'x' mean the same, except that :: rounds to an INTEGER where CAST truncates.
syntax::CastForm usual_cast_form(const syntax::Expr& cast) {
    const bool rounds =
        cast.cast_form == syntax::CastForm::colons && types::type_named(cast.type->word) == types::Type::integer;
    return rounds || cast.cast_form == syntax::CastForm::try_cast ? cast.cast_form : syntax::CastForm::cast;
}

// Nothing: the column is named after its text.
std::optional<std::string> result_name(const syntax::Item& item) {
    if (item.alias || item.value == nullptr || item.value->bare().path.empty()) return item.alias;
    const std::string& name = item.value->bare().path.back().text;
    return same_word(name, "true") || same_word(name, "false") ? std::nullopt : std::optional(name);
}

// Whether NOT before it means the same as a NOT within it, or as <> for =. That also holds if it is NULL.
bool has_negated_form(const syntax::Expr& test) {
    using enum syntax::Op;
    if (test.kind != syntax::Kind::binary)
        return test.kind == syntax::Kind::between || test.kind == syntax::Kind::in_list ||
               test.kind == syntax::Kind::in_query || test.kind == syntax::Kind::is_null;
    return test.op == equal || test.op == not_equal || test.op == is || test.op == like || test.op == ilike ||
           test.op == glob || test.op == regexp || test.op == iregexp;
}

// A node with its operator and its negation, which count instead of the node's own.
struct Operation {
    const syntax::Expr* node = nullptr;
    syntax::Op op = syntax::Op::none;
    bool is_negated = false;
};

Operation written_operation(const syntax::Expr& expr) {
    return {&expr, expr.op, expr.is_negated};
}

// Returns `a NOT IN (b)` for `NOT a IN (b)`, and a negated = for <>.
Operation usual_operation(const syntax::Expr& expr) {
    const syntax::Expr* test = &expr;
    bool is_negated = false;
    for (; test->is(syntax::Op::logical_not); test = &test->args[0]->bare())
        is_negated = !is_negated;
    if (!has_negated_form(*test)) return written_operation(expr);
    if (test->op == syntax::Op::not_equal) return {test, syntax::Op::equal, !is_negated};
    return {test, test->op, test->is_negated != is_negated};
}

// Returns the operator that compares the same with its sides swapped. Nothing: it is no comparison.
std::optional<syntax::Op> mirrored_operator(syntax::Op op) {
    using enum syntax::Op;
    if (op == less || op == greater) return op == less ? greater : less;
    if (op == less_equal || op == greater_equal) return op == less_equal ? greater_equal : less_equal;
    return op == equal ? std::optional(op) : std::nullopt;
}

// Returns the length of 1h, INTERVAL '1 hour' or INTERVAL '1' HOUR, as the binder reads it. Nothing: it is none of
// these.
std::optional<record::Interval> literal_interval(const syntax::Expr& expr) {
    if (expr.kind == syntax::Kind::duration) return record::parse_interval(expr.text);
    if (expr.kind != syntax::Kind::interval) return std::nullopt;
    const syntax::Expr& count = *expr.args[0];
    if (count.kind != syntax::Kind::string && count.kind != syntax::Kind::number) return std::nullopt;
    return record::parse_interval(expr.text.empty() ? count.text : count.text + " " + expr.text);
}

std::string_view usual_text(const syntax::Expr& expr) {
    return expr.is_call("ifnull") && expr.args.size() == 2 ? "coalesce" : std::string_view(expr.text);
}

bool has_collate_node(const syntax::Tree& tree) {
    return std::ranges::count(tree.exprs, syntax::Kind::collate, &syntax::Expr::kind) > 0;
}

// Whether it is `qualifier.a`, where `a` alone has no meaning of its own.
bool has_optional_qualifier(const syntax::Expr& expr, std::string_view qualifier) {
    if (expr.path.size() < 2 || qualifier.empty() || !same_word(expr.path[0].text, qualifier)) return false;
    const auto is = [&expr](std::string_view word) { return same_word(expr.path[1].text, word); };
    return !is("true") && !is("false") && !is("window_start") && !is("window_end");
}

// Whether the item has this name for anything but the column of that name.
bool hides_column(const syntax::Item& item, std::string_view name, std::string_view qualifier) {
    if (!item.alias || !same_word(*item.alias, name)) return false;
    const syntax::Expr& value = item.value->bare();
    return value.path.size() != (has_optional_qualifier(value, qualifier) ? 2U : 1U) ||
           !same_word(value.path.back().text, name);
}

using ColumnNodes = std::set<const syntax::Expr*>;

// These return the columns that mean the same without their qualifier.
ColumnNodes optionally_qualified(const syntax::Parsed<syntax::Expr>& parsed, SqlReading reading) {
    ColumnNodes columns;
    if (!parsed.tree.selects.empty()) return columns;
    for (const syntax::Expr& expr : parsed.tree.exprs)
        if (has_optional_qualifier(expr, reading.qualifier)) columns.insert(&expr);
    return columns;
}

ColumnNodes optionally_qualified(const syntax::Parsed<syntax::Query>& parsed, SqlReading reading) {
    ColumnNodes columns;
    const syntax::Query& query = bare_query(*parsed.root);
    const syntax::Select& select = bare_select(*query.selects[0]);
    const auto is_subquery = [](const syntax::Expr& expr) { return expr.query != nullptr; };
    if (query.selects.size() > 1 || !query.with.empty() || select.from.size() != 1 ||
        select.from[0].form != syntax::Table::Form::name || std::ranges::any_of(parsed.tree.exprs, is_subquery))
        return columns;
    const std::string qualifier = select.from[0].qualifier();
    for (const syntax::Expr& expr : parsed.tree.exprs) {
        if (!has_optional_qualifier(expr, qualifier)) continue;
        // An alias hides a member of an event in all clauses, and can hide a column in those behind GROUP BY.
        const bool sees_aliases = reading.has_bare_members || expr.token >= select.group_end;
        const auto hides_it = [&](const syntax::Item& item) {
            const bool is_own_item = expr.token >= item.span.first && expr.token < item.span.last;
            return !is_own_item && hides_column(item, expr.path[1].text, qualifier);
        };
        if (!sees_aliases || std::ranges::none_of(select.items, hides_it)) columns.insert(&expr);
    }
    return columns;
}

// A new member of a node in syntax/tree.h needs a place here, or `weir apply` misses a change of it.
class TreeComparison {
  public:
    TreeComparison(SqlReading reading, ColumnNodes qualified) : reading_(reading), qualified_(std::move(qualified)) {}

    bool same(const syntax::Expr& first, const syntax::Expr& second) const {
        // Before SEMANTICS 4, the rules for a comparison or an interval depend on how it is written.
        const bool is_early = reading_.semantics < since::typed_expressions;
        const auto operation_of = is_early ? written_operation : usual_operation;
        const Operation x = operation_of(first.bare()), y = operation_of(second.bare());
        const syntax::Expr &a = *x.node, &b = *y.node;
        if (x.is_negated != y.is_negated) return false;
        if (!is_early && is_mirrored(x, y)) return true;
        if (const auto length = is_early ? std::nullopt : literal_interval(a)) return length == literal_interval(b);
        const auto flags = [](const syntax::Expr& one) {
            return std::tuple(one.kind, one.has_subject, one.has_else, one.is_distinct, one.has_star,
                              one.is_within_group, one.ignores_nulls, one.call_form);
        };
        if (x.op != y.op || flags(a) != flags(b)) return false;
        if (a.kind == syntax::Kind::cast && !same_cast(a, b)) return false;
        const bool has_case = a.kind == syntax::Kind::string || a.kind == syntax::Kind::parameter;
        return (has_case ? a.text == b.text : same_word(usual_text(a), usual_text(b))) &&
               same_path(path_of(a), path_of(b)) && same(flat_arguments(a), flat_arguments(b)) &&
               same(a.query, b.query) && same(a.order_by, b.order_by) && same(a.filter, b.filter) &&
               same(a.over, b.over);
    }

    bool same(const syntax::Query& first, const syntax::Query& second) const {
        const syntax::Query &a = bare_query(first), &b = bare_query(second);
        const auto sorts_alike = [&](const syntax::Sort& x, const syntax::Sort& y) {
            return names_item(*a.selects[0], *x.value) == names_item(*b.selects[0], *y.value) && same(x, y);
        };
        return a.is_recursive == b.is_recursive && same(a.with, b.with) && same(a.selects, b.selects) &&
               std::ranges::equal(a.order_by, b.order_by, sorts_alike) && same(a.limit, b.limit) &&
               same(a.offset, b.offset);
    }

  private:
    template <class Node>
    bool same(const Node* a, const Node* b) const {
        return a == nullptr || b == nullptr ? a == b : same(*a, *b);
    }

    template <class Node>
    bool same(const std::vector<Node>& a, const std::vector<Node>& b) const {
        return std::ranges::equal(a, b, [this](const Node& x, const Node& y) { return this->same(x, y); });
    }

    // Whether they are a < b and b > a, or a = b and b = a.
    bool is_mirrored(const Operation& x, const Operation& y) const {
        const syntax::Expr &a = *x.node, &b = *y.node;
        return !reading_.has_collations && a.kind == syntax::Kind::binary && b.kind == syntax::Kind::binary &&
               mirrored_operator(x.op) == y.op && same(a.args[0], b.args[1]) && same(a.args[1], b.args[0]);
    }

    std::span<const syntax::Name> path_of(const syntax::Expr& expr) const {
        return std::span(expr.path).subspan(qualified_.contains(&expr) ? 1 : 0);
    }

    // Before SEMANTICS 4, the rules depend on the word that names a type.
    bool same_cast(const syntax::Expr& a, const syntax::Expr& b) const {
        const syntax::TypeName &x = *a.type, &y = *b.type;
        return (reading_.semantics < since::typed_expressions ? x.word == y.word
                                                              : usual_type_name(x.word) == usual_type_name(y.word)) &&
               x.numbers == y.numbers && x.has_zone == y.has_zone && usual_cast_form(a) == usual_cast_form(b);
    }

    bool same_path(std::span<const syntax::Name> a, std::span<const syntax::Name> b) const {
        if (a.size() == 1 && b.size() == 1) {
            if (same_word(a[0].text, "true") || same_word(a[0].text, "false"))
                return same_word(a[0].text, b[0].text) && (a[0].quote == 0) == (b[0].quote == 0);
            if (!reading_.has_bare_members) return same_word(a[0].text, b[0].text);
        }
        return std::ranges::equal(a, b, {}, &syntax::Name::text, &syntax::Name::text);
    }

    // In GROUP BY and ORDER BY, a number or an alias stands for an item only without parentheses.
    static bool names_item(const syntax::Select& select, const syntax::Expr& term) {
        const syntax::Item* item = select.aliased(term);
        if (item == nullptr) return term.kind == syntax::Kind::number;
        const std::vector<syntax::Name>& path = item->value->bare().path;
        return path.empty() || !same_word(path.back().text, term.path[0].text);  // `a AS a` hides nothing
    }

    bool same(const syntax::Sort& a, const syntax::Sort& b) const {
        return a.is_descending == b.is_descending && a.has_nulls_first == b.has_nulls_first && same(a.value, b.value);
    }

    bool same(const syntax::Window::Bound& a, const syntax::Window::Bound& b) const {
        return a.words == b.words && same(a.distance, b.distance);
    }

    bool same(const syntax::Window& a, const syntax::Window& b) const {
        return same_word(a.name, b.name) && same_word(a.base, b.base) && a.is_bare == b.is_bare &&
               same(a.partition_by, b.partition_by) && same(a.order_by, b.order_by) && a.unit == b.unit &&
               same(a.bounds, b.bounds) && a.exclude == b.exclude;
    }

    bool same(const syntax::Item& a, const syntax::Item& b) const {
        return result_name(a) == result_name(b) && same_word(dotted_name(a.table), dotted_name(b.table)) &&
               same(a.value, b.value);
    }

    bool same(const syntax::Table& a, const syntax::Table& b) const {
        const auto flags = [](const syntax::Table& one) {
            return std::tuple(one.form, one.is_not_indexed, one.join, one.is_natural, one.is_asof, one.keeps);
        };
        return flags(a) == flags(b) && same_word(a.name, b.name) && same_word(a.qualifier(), b.qualifier()) &&
               a.columns == b.columns && std::ranges::equal(a.using_columns, b.using_columns, same_word) &&
               same(a.args, b.args) && same(a.query, b.query) && same(a.tables, b.tables) && same(a.on, b.on);
    }

    bool same(const syntax::Select& first, const syntax::Select& second) const {
        const syntax::Select &a = bare_select(first), &b = bare_select(second);
        const auto groups_alike = [&](const syntax::Expr* x, const syntax::Expr* y) {
            return names_item(a, *x) == names_item(b, *y) && same(x, y);
        };
        return first.compound == second.compound && same(a.rows, b.rows) && a.is_distinct == b.is_distinct &&
               same(a.distinct_on, b.distinct_on) && same(a.items, b.items) && same(a.from, b.from) &&
               same(a.where, b.where) && std::ranges::equal(a.group_by, b.group_by, groups_alike) &&
               a.groups_by_all == b.groups_by_all && a.has_rollup == b.has_rollup && same(a.having, b.having) &&
               same(a.windows, b.windows) && same(a.qualify, b.qualify);
    }

    bool same(const syntax::CommonTable& a, const syntax::CommonTable& b) const {
        return same_word(a.name, b.name) && a.columns == b.columns && a.is_materialized == b.is_materialized &&
               same(a.query, b.query);
    }

    SqlReading reading_;
    ColumnNodes qualified_;  // of both trees: their qualifiers do not count
};

template <class Read>
bool has_same_tree(std::string_view a, std::string_view b, SqlReading reading, Read read) {
    if (a == b) return true;
    const syntax::Grammar grammar =
        reading.semantics >= since::postgres_syntax ? syntax::Grammar::weir : syntax::Grammar::sqlite;
    const auto first = read(a, grammar), second = read(b, grammar);
    if (!first || !second) return false;
    reading.has_collations = reading.has_collations || has_collate_node(first.value().tree);
    ColumnNodes qualified = optionally_qualified(first.value(), reading);
    qualified.merge(optionally_qualified(second.value(), reading));
    return TreeComparison(reading, std::move(qualified)).same(*first.value().root, *second.value().root);
}

}  // namespace

bool is_same_expression(std::string_view a, std::string_view b, SqlReading reading) {
    return has_same_tree(a, b, reading, syntax::read_expression);
}

bool is_same_query(std::string_view a, std::string_view b, SqlReading reading) {
    return syntax::ends_with_allow_stale(a) == syntax::ends_with_allow_stale(b) &&
           has_same_tree(a, b, reading, syntax::read_query);
}

bool may_have_collation(std::string_view query) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    return !parsed || has_collate_node(parsed.value().tree);
}

std::string without_qualifier(const std::string& expression, std::string_view qualifier) {
    const auto parsed = syntax::read_expression(expression, syntax::Grammar::weir);
    if (!parsed) return expression;
    std::vector<Edit> edits;
    for (const syntax::Expr* column : optionally_qualified(parsed.value(), {.qualifier = qualifier}))
        edits.push_back(replacing(parsed.value().tree, {column->token, column->token + 2}, ""));
    return apply_edits(expression, 0, expression.size(), edits).sql;
}

}  // namespace weir::sql
