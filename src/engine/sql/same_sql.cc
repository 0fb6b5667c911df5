#include "sql/same_sql.h"

#include "sql/tokens.h"
#include "syntax/parser.h"
#include "types/type.h"

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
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

// A new member of a node in syntax/tree.h needs a place here, or `weir apply` misses a change of it.
class TreeComparison {
  public:
    explicit TreeComparison(SqlReading reading) : reading_(reading) {}

    bool same(const syntax::Expr& first, const syntax::Expr& second) const {
        const syntax::Expr &a = first.bare(), &b = second.bare();
        const auto flags = [](const syntax::Expr& one) {
            return std::tuple(one.kind, one.op, one.is_negated, one.has_subject, one.has_else, one.is_distinct,
                              one.has_star, one.is_within_group, one.ignores_nulls, one.call_form);
        };
        if (flags(a) != flags(b)) return false;
        if (a.kind == syntax::Kind::cast && !same_cast(a, b)) return false;
        const bool has_case = a.kind == syntax::Kind::string || a.kind == syntax::Kind::parameter;
        return (has_case ? a.text == b.text : same_word(a.text, b.text)) && same_path(a.path, b.path) &&
               same(flat_arguments(a), flat_arguments(b)) && same(a.query, b.query) && same(a.order_by, b.order_by) &&
               same(a.filter, b.filter) && same(a.over, b.over);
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

    // Before SEMANTICS 4, the rules depend on the word that names a type.
    bool same_cast(const syntax::Expr& a, const syntax::Expr& b) const {
        const syntax::TypeName &x = *a.type, &y = *b.type;
        return (reading_.semantics < 4 ? x.word == y.word : usual_type_name(x.word) == usual_type_name(y.word)) &&
               x.numbers == y.numbers && x.has_zone == y.has_zone && usual_cast_form(a) == usual_cast_form(b);
    }

    bool same_path(const std::vector<syntax::Name>& a, const std::vector<syntax::Name>& b) const {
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
};

template <class Read>
bool has_same_tree(std::string_view a, std::string_view b, SqlReading reading, Read read) {
    if (a == b) return true;
    const syntax::Grammar grammar = reading.semantics >= 3 ? syntax::Grammar::weir : syntax::Grammar::sqlite;
    const auto first = read(a, grammar), second = read(b, grammar);
    return first && second && TreeComparison(reading).same(*first.value().root, *second.value().root);
}

}  // namespace

bool is_same_expression(std::string_view a, std::string_view b, SqlReading reading) {
    return has_same_tree(a, b, reading, syntax::read_expression);
}

bool is_same_query(std::string_view a, std::string_view b, SqlReading reading) {
    return has_same_tree(a, b, reading, syntax::read_query);
}

}  // namespace weir::sql
