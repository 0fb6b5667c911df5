// FROM and WHERE of a row view: the order of its joins, and the step at which each condition is tested.
//
// Outer joins, ASOF JOIN, SEMI JOIN, ANTI JOIN and json_each keep their places. Between them, the inner joins are one
// block, whose first input is all that came before. A block takes its inputs in any order.
#include "base/semantics_rules.h"
#include "sql/rows/planner.h"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

bool can_fill_left_side(const syntax::Table& table) {
    return table.join == syntax::Join::right || table.join == syntax::Join::full;
}

bool keeps_its_place(const syntax::Table& table) {
    return table.join == syntax::Join::left || can_fill_left_side(table) || table.keeps != syntax::Keeps::pairs ||
           table.is_asof || is_json_each(table);
}

JoinType type_of_join_in_place(const syntax::Table& table) {
    if (table.is_asof) return table.join == syntax::Join::left ? JoinType::left_asof : JoinType::asof;
    if (table.join == syntax::Join::left) return JoinType::left;
    return table.join == syntax::Join::right ? JoinType::right : JoinType::full;
}

// Such a condition needs steps of its own, so no join can test it.
bool needs_own_steps(const syntax::Expr& condition) {
    return has_subquery(condition) || reads_clock(&condition);
}

void append_columns(RowRelation& to, const RowRelation& from) {
    std::ranges::copy(from.columns, std::back_inserter(to.columns));
}

// Moves the conditions that the rows have all columns of. One that is applied already stays, because it may give a part
// of a key later.
RowConditions take_conditions_over(const RowRelation& rows, RowConditions& conditions) {
    RowConditions taken;
    std::ranges::copy_if(conditions, std::back_inserter(taken),
                         [&rows](const RowCondition& one) { return one.whole.is_over(rows); });
    std::erase_if(conditions, [&rows](const RowCondition& one) { return !one.is_applied && one.whole.is_over(rows); });
    return taken;
}

}  // namespace

class RowViewPlanner::From {
  public:
    From(RowViewPlanner& planner, RowScope& scope, const syntax::Select& select, const WithNames& with)
        : planner_(planner), scope_(scope), select_(select), with_(with), where_(syntax::conjuncts(select.where)) {}

    Result<Exprs> plan(RowUses uses) {
        const std::vector<syntax::Table>& from = select_.from;
        for (const syntax::Table& table : from)
            TRY(plan_entry(table));
        TRY(expand_events(uses));
        TRY(planner_.group_events(scope_, uses, entries_, where_));
        scope_.rows = entries_[0];
        names_ = entries_[0];
        for (std::size_t first = 1 + uses.expanded.size();;) {
            std::size_t end = first;
            while (end < from.size() && !keeps_its_place(from[end]))
                ++end;
            TRY(join_block(first, end));
            if (end == from.size()) break;
            TRY(join_in_place(end));
            first = end + 1;
        }
        return std::move(where_);
    }

  private:
    Status plan_entry(const syntax::Table& table) {
        if (table.is_asof) TRY(planner_.require(since::range_joins, table.join_span.first, "ASOF JOIN in such a view"));
        if (table.is_asof && (can_fill_left_side(table) || table.keeps != syntax::Keeps::pairs))
            return planner_.refuse(table.join_span.first, "ASOF can only be a JOIN or a LEFT JOIN");
        RowRelation& rows = entries_.emplace_back();
        if (entries_.size() > 1 && is_json_each(table)) {  // until it is planned, these only occupy its names
            for (const char* name : {"key", "value", "type", "atom", "id", "parent", "fullkey", "path"})
                rows.columns.push_back({table.qualifier(), name, "JSON", "#"});
            return {};
        }
        Exprs bounds = table.keeps == syntax::Keeps::pairs ? where_ : Exprs();
        if (!can_fill_left_side(table)) std::ranges::copy(syntax::conjuncts(table.on), std::back_inserter(bounds));
        if (table.is_asof) bounds.clear();  // a row that fails them can still be the last one
        rows = TRY(planner_.plan_table(table, with_, std::move(bounds)));
        // Such events would be grouped, and the partner would count as often as its group has events.
        if (table.is_asof && (rows.is_events || !rows.count.empty()))
            return planner_.refuse(table.span.first, "ASOF cannot choose among a stream's events");
        return {};
    }

    // The elements of an event are grouped with it, so json_each right behind a stream comes first.
    Status expand_events(RowUses& uses) {
        if (planner_.expressions_.semantics() < since::events_grouped_first || !entries_[0].is_events ||
            !uses.takes_groups)
            return {};
        const auto keeps_events = [](const Expr* test) { return reads_clock(test) && !compares_whole_units(*test); };
        if (std::ranges::any_of(where_, keeps_events)) return {};
        RowScope events = scope_over(entries_[0]);
        for (std::size_t entry = 1; entry < entries_.size() && is_json_each(select_.from[entry]); ++entry) {
            TRY(planner_.plan_each(events, select_.from[entry]));
            uses.expanded.push_back(&select_.from[entry]);
            entries_[entry] = {};
        }
        entries_[0] = std::move(events.rows);
        return {};
    }

    RowScope scope_over(const RowRelation& rows) const {
        RowScope scope = planner_.new_scope(select_, with_);
        scope.grouped.replaced = scope_.grouped.replaced;
        scope.rows = rows;
        return scope;
    }

    JoinPlace place_of(std::size_t entry) const {
        const syntax::Table& table = select_.from[entry];
        const std::string name = table.qualifier().empty() ? planner_.start_of(*table.query) : table.qualifier();
        return {select_.from[std::max<std::size_t>(entry, 1)].join_span.first, "the join with " + name};
    }

    // ---- Conditions

    Status filter(RowRelation& rows, const Exprs& conditions) {
        RowScope scope = scope_over(rows);
        const std::string where = TRY(planner_.plan_where(scope, conditions));
        planner_.add_map(scope.rows, where, all_of(scope.rows));
        rows = std::move(scope.rows);
        return {};
    }

    // Tests the conditions that read nothing but these rows.
    Status filter_early(RowRelation& rows, RowConditions& conditions) {
        Exprs own;
        for (RowCondition& one : conditions) {
            if (one.is_applied || one.expr == nullptr || !one.whole.is_over(rows)) continue;
            own.push_back(one.expr);
            one.is_applied = true;
        }
        return own.empty() ? Status() : filter(rows, own);
    }

    // Takes the conditions of WHERE that can be tested on these inputs. `end` is the first entry that is not in them.
    void take_where(const std::vector<RowRelation>& inputs, std::size_t end, RowConditions& conditions) {
        const std::span<const syntax::Table> later = std::span(select_.from).subspan(end);
        if (std::ranges::any_of(later, can_fill_left_side)) return;
        RowScope all = scope_over(names_);
        for (std::size_t entry = end; entry < entries_.size(); ++entry)
            if (select_.from[entry].keeps == syntax::Keeps::pairs) append_columns(all.rows, entries_[entry]);
        all.on_subquery = nullptr;
        // One that cannot be written yet stays. If it still cannot at the end, that gives its error.
        std::erase_if(where_, [&](const Expr* expr) {
            Result<RowCondition> written = write_condition(all, *expr);
            if (!written) return false;
            const auto has_all = [&written](const RowRelation& rows) { return written.value().whole.is_over(rows); };
            const bool is_ready = needs_own_steps(*expr) ? std::ranges::any_of(inputs, has_all) : has_all(names_);
            if (!is_ready || (!needs_own_steps(*expr) && !add_common_conditions(all, *expr, conditions))) return false;
            conditions.push_back(std::move(written).value());
            return true;
        });
    }

    // Adds the entry's columns to the names, and its USING to the conditions. Returns the pairs of columns that USING
    // names, by their places among the names.
    Result<std::vector<std::pair<std::size_t, std::size_t>>> add_names(std::size_t entry, RowConditions& conditions) {
        const syntax::Table& table = select_.from[entry];
        const std::size_t first = names_.columns.size();
        append_columns(names_, entries_[entry]);
        const auto find = [this](std::size_t from, std::size_t to, const std::string& name) {
            while (from < to && (names_.columns[from].needs_table || !same_word(names_.columns[from].name, name)))
                ++from;
            return from;
        };
        std::vector<std::string> shared = table.using_columns;
        for (const RowColumn& column : entries_[entry].columns)
            if (table.is_natural && !column.name.empty() && !column.is_hidden && find(0, first, column.name) < first)
                shared.push_back(column.name);
        std::vector<std::pair<std::size_t, std::size_t>> pairs;
        for (const std::string& name : shared) {
            const std::size_t left = find(0, first, name), right = find(first, names_.columns.size(), name);
            if (left == first || right == names_.columns.size())
                return planner_.cursor_.error(table.end, concat("USING needs a column ", name, " on both sides"));
            names_.columns[right].needs_table = true;
            scope_.use(names_.columns[left]);
            scope_.use(names_.columns[right]);
            conditions.push_back(
                equality_of({quoted_name(names_.columns[left].id)}, {quoted_name(names_.columns[right].id)}));
            pairs.emplace_back(left, right);
        }
        return pairs;
    }

    // Gives the scope's rows the columns of the names, in their order, which a star shows. Helper columns go.
    // A dropped column has only the name of its table. It stays, because the stored rows of later steps have it.
    void restore_names() {
        RowRelation& rows = scope_.rows;
        const auto is_named = [](const RowColumn& column) { return !column.name.empty() || !column.table.empty(); };
        Mapping written;
        for (const RowColumn& name : names_.columns) {
            const std::optional<std::size_t> column = rows.place_of(name.id);
            if (!column || !is_named(name)) continue;
            rows.columns[*column].needs_table = name.needs_table;
            written.terms.push_back({static_cast<int>(*column)});
            written.columns.push_back(rows.columns[*column]);
        }
        const bool needs_step = !std::ranges::is_sorted(written.terms, {}, &RowTerm::column) ||
                                std::ranges::count_if(rows.columns, is_named) != std::ssize(written.columns);
        if (needs_step) planner_.add_map(rows, {}, std::move(written));
        names_ = rows;
    }

    // ---- Inner joins

    // A stored view has the order that it was created with, whatever has become of the keys of its sources.
    Result<std::vector<std::size_t>> order_of(const std::vector<RowRelation>& inputs, const RowConditions& conditions) {
        std::vector<std::size_t> written(inputs.size());
        std::iota(written.begin(), written.end(), 0);
        if (inputs.size() == 1) return written;
        const std::string what = concat(printed_order, ++planner_.blocks_);
        const std::vector<Printed>& printed = planner_.view_.printed;
        std::vector<std::size_t> order = printed.empty() ? choose_join_order(inputs, conditions) : written;
        static_assert(joins_max < 10, "an input is one digit");
        if (const auto stored = std::ranges::find(printed, what, &Printed::written); stored != printed.end()) {
            order.clear();
            for (const char digit : stored->type)
                order.push_back(static_cast<std::size_t>(digit - '0'));
        }
        if (!std::ranges::is_permutation(order, written))
            return Error{Errc::corrupt, "the stored join order of a view does not match its definition"};
        std::string digits;
        for (const std::size_t input : order)
            append_all(digits, input);
        if (order != written) planner_.note(what, digits);
        return order;
    }

    // Joins the scope's rows with the entries from `first` up to `end`.
    Status join_block(std::size_t first, std::size_t end) {
        std::vector<RowRelation> inputs{scope_.rows};
        RowConditions conditions;
        Exprs last;
        for (std::size_t entry = first; entry < end; ++entry) {
            inputs.push_back(entries_[entry]);
            TRY(add_names(entry, conditions));
            RowScope visible = scope_over(names_);
            visible.on_subquery = nullptr;
            for (const Expr* expr : syntax::conjuncts(select_.from[entry].on)) {
                if (has_subquery(*expr)) {
                    last.push_back(expr);
                    continue;
                }
                conditions.push_back(TRY(write_condition(visible, *expr)));
                TRY(add_common_conditions(visible, *expr, conditions));
            }
        }
        take_where(inputs, end, conditions);
        for (RowRelation& input : inputs)
            TRY(filter_early(input, conditions));
        if (inputs.size() > 1) planner_.mark_conversions(inputs, conditions);
        const std::vector<std::size_t> order = TRY(order_of(inputs, conditions));
        RowRelation& rows = scope_.rows;
        rows = inputs[order[0]];
        for (const std::size_t input : std::span(order).subspan(1)) {
            RowRelation both = rows;
            append_columns(both, inputs[input]);
            TRY(planner_.add_join(rows, inputs[input], JoinType::inner, take_conditions_over(both, conditions),
                                  place_of(first + input - 1)));
        }
        planner_.add_map(rows, TRY(planner_.test_of(rows, conditions)), all_of(rows));
        restore_names();
        if (!last.empty()) TRY(filter(rows, last));
        return {};
    }

    // ---- The other joins

    // Writes ON. A subquery in it is joined to the side that it reads.
    Status add_on(const syntax::Table& table, RowRelation& right, RowConditions& conditions) {
        RowScope visible = scope_over(names_);
        visible.on_subquery = [&](RowScope& outer, const Expr& expr) -> Result<RowColumn> {
            return outer.rows.columns.emplace_back(
                TRY(planner_.plan_subquery(outer, expr, with_, {&scope_.rows, &right})));
        };
        for (const Expr* expr : syntax::conjuncts(table.on)) {
            RowCondition& condition = conditions.emplace_back(TRY(write_condition(visible, *expr)));
            // ASOF chooses among the rows that pass its equalities, so it cannot test anything else early.
            if (has_subquery(*expr) || (table.is_asof && !condition.side_of(right)))
                condition.expr = nullptr;
            else
                TRY(add_common_conditions(visible, *expr, conditions));
        }
        return {};
    }

    // After RIGHT or FULL JOIN, the bare name of a column of USING means the side that is there.
    Status merge_columns(const std::vector<std::pair<std::size_t, std::size_t>>& pairs) {
        Mapping map = all_of(scope_.rows);
        std::vector<RowColumn> names;
        for (std::size_t c = 0; c < names_.columns.size(); ++c) {
            RowColumn& column = names_.columns[c];
            const auto pair = std::ranges::find(pairs, c, &std::pair<std::size_t, std::size_t>::first);
            if (pair != pairs.end()) {
                const TypedTerm either =
                    TRY(planner_.bind(scope_.rows, {concat("coalesce(", quoted_name(column.id), ", ",
                                                           quoted_name(names_.columns[pair->second].id), ")")}));
                map.terms.push_back(either.term);
                names.push_back(map.columns.emplace_back(planner_.new_column(column.name, either.type)));
                column.needs_table = true;
            }
            names.push_back(column);
        }
        planner_.add_map(scope_.rows, {}, std::move(map));
        names_.columns = std::move(names);
        return {};
    }

    Status join_in_place(std::size_t entry) {
        const syntax::Table& table = select_.from[entry];
        RowRelation& rows = scope_.rows;
        if (is_json_each(table)) {
            TRY(planner_.plan_each(scope_, table));
            names_ = rows;
            return {};
        }
        const JoinPlace where = place_of(entry);
        const std::size_t width = names_.columns.size();
        RowRelation right = entries_[entry];
        RowConditions conditions;
        const auto shared = TRY(add_names(entry, conditions));
        TRY(add_on(table, right, conditions));
        if (!can_fill_left_side(table)) TRY(filter_early(right, conditions));
        if (table.join == syntax::Join::right) TRY(filter_early(rows, conditions));
        if (table.keeps == syntax::Keeps::pairs) {
            TRY(planner_.add_join(rows, std::move(right), type_of_join_in_place(table), conditions, where));
            if (can_fill_left_side(table)) TRY(merge_columns(shared));
        } else {
            if (table.on == nullptr && shared.empty())
                return planner_.refuse(where.token, "SEMI JOIN and ANTI JOIN need ON");
            Mapping kept = all_of(rows);
            const std::string exists = TRY(planner_.add_exists(rows, std::move(right), conditions, where));
            planner_.add_map(rows, table.keeps == syntax::Keeps::matched ? exists : "NOT " + exists, std::move(kept));
            names_.columns.resize(width);
        }
        restore_names();
        return {};
    }

    RowViewPlanner& planner_;
    RowScope& scope_;
    const syntax::Select& select_;
    const WithNames& with_;
    Exprs where_;                       // the conditions that no step tests yet
    std::vector<RowRelation> entries_;  // of FROM
    RowRelation names_;                 // the columns of the entries so far, in the written order
};

Result<Exprs> RowViewPlanner::plan_from(RowScope& scope, const WithNames& with, RowUses uses) {
    const syntax::Select& select = scope.select();
    const bool is_plain = select.from.size() == 1 && (select.where == nullptr || !has_subquery(*select.where));
    if (expressions_.semantics() >= since::planned_joins && !is_plain)
        return From(*this, scope, select, with).plan(std::move(uses));
    scope.rows = TRY(plan_table(select.from[0], with, syntax::conjuncts(select.where)));
    for (std::size_t i = 1; i < select.from.size(); ++i)
        TRY(is_json_each(select.from[i]) ? plan_each(scope, select.from[i])
                                         : plan_join(scope, select, select.from[i], with));
    Exprs where =
        expressions_.semantics() >= since::planned_joins ? syntax::conjuncts(select.where) : Exprs{select.where};
    TRY(group_events(scope, uses, {&scope.rows, 1}, where));
    return where;
}

}  // namespace weir::sql
