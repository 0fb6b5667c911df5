#include "statement/explain/event_terms.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/binder.h"
#include "binder/draws.h"
#include "binder/edits.h"
#include "binder/tokens.h"
#include "sql/flow_reads.h"
#include "statement/explain/recompute.h"
#include "syntax/parser.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <utility>

namespace weir::statement::explaining {
namespace {

using syntax::Expr;
using syntax::Join;
using syntax::Table;
using IsKnown = std::function<bool(const sql::ColumnRead&)>;

constexpr std::size_t outer_queries_max = 4;  // around the SELECT that reads the event

// The relation that an entry of FROM reads, also through TUMBLE or HOP.
std::string relation_of_entry(const Table& table) {
    if (table.form == Table::Form::name) return table.name;
    const bool is_window = same_text(table.name, "tumble") || same_text(table.name, "hop");
    return is_window && !table.args.empty() ? syntax::dotted_name(table.args[0]->path) : "";
}

bool is_inner_join(const Table& table) {
    return table.join != Join::left && table.join != Join::right && table.join != Join::full &&
           table.keeps == syntax::Keeps::pairs && table.form != Table::Form::group;
}

class EventTerms {
  public:
    EventTerms(Inquiry& inquiry, const sql::CreateView& view, const Trace& source, const syntax::Tree& tree,
               const syntax::Query& root)
        : inquiry_(inquiry), view_(view), source_(source), tree_(tree) {
        const sql::FindShape find = [this](std::string_view name) -> const sql::TableShape* {
            const record::StreamPtr relation = relation_named(std::string(name));
            return relation == nullptr ? nullptr : &(shapes_[relation->name] = sql::source_shape(*relation));
        };
        reads_ = sql::binder::query_reads(tree, root, find, !view.is_refreshed());
    }

    Result<std::optional<Step>> run() {
        std::optional<Step> first;
        // A plain view may read the relation too.
        const auto is_stored = [this](const std::string& name) { return relation_named(name) != nullptr; };
        if (!std::ranges::all_of(reads_.tables, is_stored)) return first;
        for (const syntax::Select& select : tree_.selects) {
            for (const Table* table : syntax::tables_of(select.from)) {
                if (!same_text(relation_of_entry(*table), source_.relation->name)) continue;
                std::optional<Step> step = TRY(drop_at(select, *table));
                if (!step) return step;
                if (!first) first = std::move(step);
            }
        }
        return first;
    }

  private:
    record::StreamPtr relation_named(std::string_view name) const {
        return inquiry_.visible().source(inquiry_.visible().declared_name(name));
    }

    // The condition that selects the event, or its row in a view. Empty: there is none.
    std::string place_of_event(const std::string& alias) const {
        if (const auto& event = source_.event)
            return place_condition(alias, event->partition, {event->offset, event->offset + 1});
        std::vector<std::string> terms{"true"};
        for (const Cell& cell : source_.key)
            if (const auto equal = cell.equals(concat(sql::quoted_name(alias), ".", sql::quoted_name(cell.column))))
                terms.push_back(*equal);
        return terms.size() == source_.relation->primary_key.size() + 1 ? join_with(terms, " AND ") : "";
    }

    // Returns the term with its aliases expanded, so that it can be tested outside of its SELECT. Returns nothing if
    // the term depends on other rows or on chance, or reads a column that `is_known` rejects.
    std::optional<std::string> testable(const Expr& term, const syntax::Select& select, const IsKnown& is_known) const {
        const auto read_of = [this](const Expr& name) {
            return std::ranges::find_if(reads_.columns, [&](const sql::ColumnRead& read) {
                return read.name.from >= tree_.begin(name.span) && read.name.to <= tree_.end(name.span);
            });
        };
        const auto is_obstacle = [&](const Expr& part) {
            if (part.query != nullptr || part.over != nullptr || sql::is_chance_call(part)) return true;
            // The last refresh ran at another time.
            if (part.kind == syntax::Kind::clock || part.is_call("now") || part.is_call("ago"))
                return view_.is_refreshed();
            if (part.kind != syntax::Kind::column || tree_.tokens[part.token].is_one_of({"true", "false"}))
                return false;
            return read_of(part) == reads_.columns.end() || !is_known(*read_of(part));
        };
        std::vector<sql::Edit> aliases;
        const bool is_blocked = contains(term, [&](const Expr& part) {
            const syntax::Item* item = part.kind == syntax::Kind::column ? select.aliased(part) : nullptr;
            if (item == nullptr || read_of(part) != reads_.columns.end()) return is_obstacle(part);
            aliases.push_back(sql::replacing(tree_, part.span, concat("(", tree_.text(item->value->span), ")")));
            return contains(*item->value, is_obstacle);
        });
        if (is_blocked) return std::nullopt;
        return sql::apply_edits(view_.query.sql, tree_.begin(term.span), tree_.end(term.span), aliases).sql;
    }

    Result<std::optional<Step>> first_false(const std::string& rows, const std::vector<const Expr*>& terms,
                                            const syntax::Select& select, const IsKnown& is_known) {
        std::vector<std::string> texts;
        for (const Expr* term : terms)
            if (std::optional<std::string> text = testable(*term, select, is_known)) texts.push_back(std::move(*text));
        return first_false_term(inquiry_, rows, texts);
    }

    // The conditions that each row of `table` must pass to reach the result.
    static std::vector<const Expr*> terms_for(const syntax::Select& select, const Table& table) {
        // On the outer side of a join, an event that fails WHERE still keeps a row with NULLs out of the view.
        const auto pads_earlier = [](const Table& one) {
            return one.join == Join::right || one.join == Join::full || one.form == Table::Form::group;
        };
        std::vector<const Expr*> terms;
        if (std::ranges::any_of(select.from, pads_earlier)) return terms;
        if (is_inner_join(table)) terms = syntax::conjuncts(select.where);
        for (const Table& joined : select.from)
            if (&joined == &table || (is_inner_join(joined) && is_inner_join(table)))
                std::ranges::copy(syntax::conjuncts(joined.on), std::back_inserter(terms));
        return terms;
    }

    Result<std::optional<Step>> drop_at(const syntax::Select& select, const Table& table) {
        const std::string alias = table.alias.value_or(relation_of_entry(table)), place = place_of_event(alias);
        if (place.empty()) return std::optional<Step>();
        const IsKnown is_of_event = [&](const sql::ColumnRead& read) {
            const bool is_bound = read.column == "window_start" || read.column == "window_end";
            return read.table == source_.relation->name && same_text(read.qualifier, alias) &&
                   (!is_bound || source_.relation->view);
        };
        const std::string relation =
            source_.event ? events_table(*source_.relation) : sql::quoted_if_needed(source_.relation->name);
        std::string rows = concat(" FROM ", relation, " AS ", sql::quoted_if_needed(alias), " WHERE ", place);
        // A deletion has no values to test.
        if (source_.event && source_.relation->is_table()) rows += " AND _deleted IS NOT TRUE";
        std::optional<Step> step = TRY(first_false(rows, terms_for(select, table), select, is_of_event));
        if (step) return step;
        if (!joins_tables(select, table)) return drop_outside(select, rows, is_of_event, 0);
        const std::string paired = concat(" ", tree_.text({select.items_end, select.from_end}), "\n WHERE ", place);
        if (!TRY(inquiry_.first_row("SELECT 1" + paired)))
            return std::optional(Step{Fate::no_partner, Basis::recomputed,
                                      "its join finds nothing for it in the present rows", "SELECT *" + paired});
        const IsKnown is_of_pair = [&select](const sql::ColumnRead& read) {
            const auto is_it = [&read](const Table& one) { return same_text(one.qualifier(), read.qualifier); };
            return std::ranges::any_of(select.from, is_it);
        };
        return first_false(paired, syntax::conjuncts(select.where), select, is_of_pair);
    }

    // Returns the query that is only this SELECT, if it has one relation, and no clause that merges or counts rows.
    const syntax::Query* projection(const syntax::Select& select, const IsKnown& is_known) const {
        const auto is_plain = [&](const syntax::Item& item) {
            return item.value == nullptr || testable(*item.value, syntax::Select(), is_known);
        };
        if (select.from.size() != 1 || select.from[0].form == Table::Form::function || !select.group_by.empty() ||
            select.groups_by_all || select.having != nullptr || !select.distinct_on.empty() ||
            select.qualify != nullptr || !std::ranges::all_of(select.items, is_plain))
            return nullptr;
        const auto found = std::ranges::find_if(tree_.queries, [&select](const syntax::Query& query) {
            return query.selects.size() == 1 && query.selects[0] == &select && query.limit == nullptr;
        });
        return found == tree_.queries.end() ? nullptr : &*found;
    }

    bool reads_query(const Table& table, const syntax::Query* inner) const {
        if (table.form != Table::Form::name) return table.query == inner;
        return std::ranges::any_of(tree_.queries, [&](const syntax::Query& query) {
            const syntax::CommonTable* common = sql::find_named(query.with, table.name, &syntax::CommonTable::name);
            return common != nullptr && common->query == inner;
        });
    }

    // Follows the event's row from a subquery or a WITH query into each SELECT that reads that query. `rows` is the
    // FROM and WHERE that select the row's source.
    // NOLINTNEXTLINE(misc-no-recursion): at most outer_queries_max deep
    Result<std::optional<Step>> drop_outside(const syntax::Select& inner, const std::string& rows,
                                             const IsKnown& is_known, std::size_t depth) {
        std::optional<Step> first;
        const syntax::Query* query = depth < outer_queries_max ? projection(inner, is_known) : nullptr;
        if (query == nullptr) return first;
        const auto is_renamed = [query](const syntax::Query& outer) {
            return std::ranges::any_of(outer.with, [query](const syntax::CommonTable& common) {
                return common.query == query && !common.columns.empty();
            });
        };
        if (std::ranges::any_of(tree_.queries, is_renamed)) return first;
        const std::string own_row = concat(tree_.text({inner.span.first, inner.items_end}), rows);
        const bool is_read = std::ranges::any_of(tree_.selects, [&](const syntax::Select& select) {
            return std::ranges::any_of(select.from, [&](const Table& table) { return reads_query(table, query); });
        });
        // A query that returns a row for empty input is an aggregate, which cannot be followed.
        if (!is_read || TRY(inquiry_.first_row(concat("SELECT 1 FROM (", own_row, " AND false)")))) return first;
        for (const syntax::Select& select : tree_.selects) {
            for (const Table* table : syntax::tables_of(select.from)) {
                if (!reads_query(*table, query)) continue;
                if (!table->columns.empty()) return std::optional<Step>();
                const std::string alias = table->qualifier();
                const IsKnown is_of_row = [&alias](const sql::ColumnRead& read) {
                    return same_text(read.qualifier, alias);
                };
                const std::string outer_rows = concat(
                    " FROM (", own_row, ")", alias.empty() ? "" : " AS " + sql::quoted_if_needed(alias), " WHERE true");
                std::optional<Step> step = TRY(first_false(outer_rows, terms_for(select, *table), select, is_of_row));
                if (!step) step = TRY(drop_outside(select, outer_rows, is_of_row, depth + 1));
                if (!step) return step;
                if (!first) first = std::move(step);
            }
        }
        return first;
    }

    // Whether the SELECT joins an event of a stream only with relations whose present rows the view follows.
    bool joins_tables(const syntax::Select& select, const Table& own) const {
        const auto is_followed = [&](const Table& table) {
            const record::StreamPtr relation = table.form == Table::Form::name ? relation_named(table.name) : nullptr;
            return relation != nullptr && is_inner_join(table) && relation->is_table() == (&table != &own);
        };
        return !view_.is_refreshed() && select.from.size() > 1 && std::ranges::all_of(select.from, is_followed);
    }

    Inquiry& inquiry_;
    const sql::CreateView& view_;
    const Trace& source_;
    const syntax::Tree& tree_;
    std::map<std::string, sql::TableShape> shapes_;
    sql::Reads reads_;
};

}  // namespace

Result<std::optional<Step>> dropped_by_query(Inquiry& inquiry, const sql::CreateView& view, const Trace& source) {
    const auto parsed = syntax::read_query(view.query.sql, syntax::Grammar::weir);
    if (!parsed || source.rows.empty() || !view.refresh.zone.empty()) return std::optional<Step>();
    for (const syntax::Query& query : parsed.value().tree.queries)
        if (sql::find_named(query.with, source.relation->name, &syntax::CommonTable::name))
            return std::optional<Step>();
    Result<std::optional<Step>> step =
        EventTerms(inquiry, view, source, parsed.value().tree, *parsed.value().root).run();
    return step || is_fatal(step.error()) ? step : std::optional<Step>();
}

}  // namespace weir::statement::explaining
