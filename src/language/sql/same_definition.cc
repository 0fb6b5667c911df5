#include "sql/same_definition.h"

#include "base/ascii.h"
#include "base/semantics_rules.h"
#include "binder/tokens.h"
#include "sql/alter_view.h"
#include "sql/parse/parsers.h"
#include "sql/same_sql.h"
#include "syntax/parser.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

// `select` is a CreateView or a FlowQuery, and must outlive the result.
template <class Select>
SqlReading reading_of_flow(const Select& select, int semantics) {
    SqlReading reading{.semantics = semantics, .has_bare_members = false};
    if (select.joins.empty()) reading.qualifier = select.alias.empty() ? select.stream : select.alias;
    return reading;
}

SqlReading reading_of_flow(const CreateView& view) {
    return reading_of_flow(view, view.semantics);
}

bool has_same_join_conditions(const std::vector<Join>& a, const std::vector<Join>& b, SqlReading reading) {
    return std::ranges::equal(
        a, b, [reading](const Join& x, const Join& y) { return is_same_expression(x.on.sql, y.on.sql, reading); });
}

// Leaves only the kinds of the joins and the names of the sources, whose letter case does not count.
void keep_only_sources(std::string& stream, std::string& alias, std::vector<Join>& joins) {
    stream = lower_ascii(stream);
    alias = same_word(alias, stream) ? "" : lower_ascii(alias);
    for (Join& join : joins) {
        join.name = lower_ascii(join.name);
        join.alias = lower_ascii(join.alias);
        join.on = {};
    }
}

// Returns the canonical text without expressions, so that a new clause is compared as soon as it is stored.
std::string clauses_of_view(CreateView view, int semantics) {
    view.semantics = semantics;
    view.is_semantics_implied = view.is_protected = false;
    view.customers = {};
    settle(view, semantics);
    keep_only_sources(view.stream, view.alias, view.joins);
    view.name = view.where_sql = view.having_sql = view.window.zone_table = "";
    view.items.clear();
    view.keys.clear();
    view.printed.clear();
    return definition(without_history(std::move(view)));
}

// The same for a derived stream or table.
std::string clauses_of_flow(FlowQuery query) {
    for (FlowQuery* select : query.selects()) {
        keep_only_sources(select->stream, select->alias, select->joins);
        select->items.clear();
        select->where = {};
    }
    for (Placed& key : query.primary_key)
        key.sql = lower_ascii(key.sql);
    query.delete_when = {};
    query.event_time.sql = lower_ascii(query.event_time.sql);
    query.retain_ms = query.retain_bytes = query.retain_min_ms = query.delay_ms = std::nullopt;
    query.from_now = false;
    query.semantics = 0;
    query.printed.clear();
    return query_text(query);
}

// HAVING can name a column of the view, and then keeps other groups if that column changes.
bool having_reads_same_columns(const CreateView& stored, const CreateView& wanted) {
    const auto having = syntax::read_expression(stored.having_sql, syntax::Grammar::weir);
    if (!having) return stored.having_sql.empty();
    return !contains(*having.value().root, [&](const syntax::Expr& part) {
        if (part.path.size() != 1) return false;
        const ViewItem* before = find_named(stored.items, part.path[0].text, &ViewItem::name);
        const ViewItem* after = find_named(wanted.items, part.path[0].text, &ViewItem::name);
        if (before == nullptr || after == nullptr) return before != after;
        return !has_same_expression(stored, *before, wanted, *after);
    });
}

// Returns HAVING with the expressions of the GROUP BY terms and aggregates that it names.
std::string expanded_having(const CreateView& view) {
    std::vector<std::string> slots;
    slots.reserve(view.keys.size());
    for (const ViewKey& key : view.keys)
        slots.push_back(key.sql);
    for (const auto* items : {&view.items, &view.inner_aggregates})
        for (const ViewItem& item : *items)
            if (item.is_aggregate) slots.push_back(item_text(view, item));
    std::string text;
    for (const RowPiece& piece : view.having)
        text += piece.key < 0 && piece.aggregate < 0 ? piece.text : " (" + slots[piece.slot(view.keys.size())] + ") ";
    return text;
}

// In HAVING, `a` can name a column of the view while `s.a` names a GROUP BY term.
bool has_same_having(const CreateView& stored, const CreateView& wanted) {
    const SqlReading reading = reading_of_flow(stored);
    if (!is_same_expression(stored.having_sql, wanted.having_sql, reading)) return false;
    if (stored.alias.empty() && wanted.alias.empty()) return true;
    return !stored.joins.empty() || is_same_expression(expanded_having(stored), expanded_having(wanted), reading);
}

ViewDifference grouping_difference(const CreateView& stored, const CreateView& wanted) {
    const SqlReading reading = reading_of_flow(stored);
    if (clauses_of_view(stored, stored.semantics) != clauses_of_view(wanted, stored.semantics) ||
        !has_same_join_conditions(stored.joins, wanted.joins, reading) || !has_same_group_terms(stored, wanted) ||
        !is_same_expression(stored.where_sql, wanted.where_sql, reading) || !has_same_having(stored, wanted))
        return ViewDifference::rows;
    const auto is_same_item = [&](const ViewItem& a, const ViewItem& b) {
        return has_same_name(stored, a, b) && has_same_expression(stored, a, wanted, b);
    };
    if (std::ranges::equal(stored.items, wanted.items, is_same_item)) return ViewDifference::none;
    return having_reads_same_columns(stored, wanted) ? ViewDifference::columns : ViewDifference::rows;
}

// Whether it says something that no row view does: a clause behind its query, or a join on arrival.
bool has_grouping_clause(const CreateView& view) {
    return !view.is_row_view && (view.lateness_ms || view.emit != EmitMode::changes || view.emit_every_ms > 0 ||
                                 view.from_now || !view.joins.empty());
}

}  // namespace

ViewDifference view_difference(const CreateView& stored, const CreateView& wanted, bool has_bare_members) {
    if (stored.refresh != wanted.refresh) return ViewDifference::rows;
    if (stored.is_row_view) {
        const bool is_same = stored.keep_ms == wanted.keep_ms && stored.key_pairs_max == wanted.key_pairs_max &&
                             !has_grouping_clause(wanted) &&
                             is_same_query(stored.query.sql, wanted.query.sql, {stored.semantics, has_bare_members});
        return is_same ? ViewDifference::none : ViewDifference::rows;
    }
    return wanted.is_row_view ? ViewDifference::rows : grouping_difference(stored, wanted);
}

bool has_same_expression(const CreateView& stored, const ViewItem& stored_item, const CreateView& wanted,
                         const ViewItem& wanted_item) {
    return is_same_expression(item_text(stored, stored_item), item_text(wanted, wanted_item), reading_of_flow(stored));
}

bool has_same_name(const CreateView& stored, const ViewItem& stored_item, const ViewItem& wanted_item) {
    const SqlReading reading{.qualifier = reading_of_flow(stored).qualifier};
    return stored_item.name == wanted_item.name ||
           (!wanted_item.has_alias && is_same_expression(stored_item.name, wanted_item.name, reading));
}

bool has_same_group_terms(const CreateView& stored, const CreateView& wanted) {
    const auto terms_of = [](const CreateView& view) {
        std::vector<std::string_view> terms;
        for (const ViewKey& key : view.keys)
            if (key.kind == ViewKey::Kind::expression) terms.push_back(key.sql);
        return terms;
    };
    return std::ranges::equal(terms_of(stored), terms_of(wanted), [&stored](std::string_view a, std::string_view b) {
        return is_same_expression(a, b, reading_of_flow(stored));
    });
}

bool is_same_flow(const FlowQuery& stored, const FlowQuery& wanted) {
    if (clauses_of_flow(stored) != clauses_of_flow(wanted)) return false;
    if (stored.is_from_topic || stored.is_changes) return true;
    const int semantics = std::max(stored.semantics, since::derived_streams);
    const auto is_same_select = [&](const FlowQuery* a, const FlowQuery* b) {
        const SqlReading reading = reading_of_flow(*a, semantics);
        const auto is_same_item = [&](const FlowItem& x, const FlowItem& y) {
            if (x.is_star || y.is_star) return x.is_star == y.is_star && same_word(x.name, y.name);
            // Only the first SELECT of a UNION ALL names the columns.
            return (a != &stored || x.name == y.name) && is_same_expression(x.value.sql, y.value.sql, reading);
        };
        return std::ranges::equal(a->items, b->items, is_same_item) &&
               has_same_join_conditions(a->joins, b->joins, reading) &&
               is_same_expression(a->where.sql, b->where.sql, reading);
    };
    return std::ranges::equal(stored.selects(), wanted.selects(), is_same_select) &&
           is_same_expression(stored.delete_when.sql, wanted.delete_when.sql,
                              {.semantics = semantics, .has_bare_members = false});
}

}  // namespace weir::sql
