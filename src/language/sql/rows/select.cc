// One SELECT of a row view: the order of its clauses, and its columns.
#include "base/limits.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "sql/parse/parsers.h"
#include "sql/rows/planner.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::sql {

Result<RowViewPlanner::Mapping> RowViewPlanner::plan_items(RowScope& scope, const syntax::Select& select) {
    Mapping items;
    const auto add = [&](const std::string& name, const TypedTerm& written) {
        const TypedTerm term = select.is_distinct ? by_value(written) : written;
        items.terms.push_back(term.term);
        items.columns.push_back(new_column(name, term.type));
        if (term.term.column >= 0)
            items.columns.back().part = scope.rows.columns[static_cast<std::size_t>(term.term.column)].part;
    };
    for (const syntax::Item& item : select.items) {
        if (item.value != nullptr) {
            const std::string name = item.value->path.empty() ? cursor_.text(item.span) : item.value->path.back().text;
            add(item.alias.value_or(name), TRY(bind(scope.rows, TRY(scope.write(*item.value, false)))));
            continue;
        }
        const std::size_t before = items.terms.size();
        for (std::size_t c = 0; c < scope.rows.columns.size(); ++c) {
            const RowColumn& column = scope.rows.columns[c];
            if (column.name.empty() || column.is_hidden ||
                (item.table.empty() ? column.needs_table : !same_word(item.table.back().text, column.table)))
                continue;
            scope.use(column);
            add(column.name, {{static_cast<int>(c)}, column.type, quoted_name(column.id)});
        }
        if (items.terms.size() > before && items.terms.size() <= limits::columns_max) continue;
        return cursor_.error(item.span.first, scope.ungrouped
                                                  ? "SELECT * in a view: name the GROUP BY terms and aggregates"
                                                  : "this star must stand for 1 to 200 columns");
    }
    return items;
}

void RowViewPlanner::add_distinct(RowRelation& rows) {
    RowStep group{.kind = RowStep::Kind::group};
    for (std::size_t c = 0; c < rows.columns.size(); ++c)
        add_key(group, c, rows.columns[c].type);
    add_step(std::move(group), rows);
    rows.key.clear();
    for (RowColumn& column : rows.columns) {
        column.part = static_cast<int>(rows.key.size());
        rows.key.push_back(column.name);
    }
}

Result<TypedTerm> RowViewPlanner::result_term(RowScope& scope, const Expr& term, const Mapping& map,
                                              std::size_t width) {
    const bool has_star = std::ranges::count(scope.select().items, nullptr, &syntax::Item::value) > 0;
    const std::size_t number = term.kind == syntax::Kind::number ? number_from<std::size_t>(term.text).value_or(0) : 0;
    if (!has_star || number < 1 || number > width) return exact_term(scope, *TRY(scope.item_or(term, false)));
    TRY(require(since::full_select, term.token, "the number of a column after SELECT *"));
    const RowTerm& item = map.terms[number - 1];
    return TypedTerm{item, map.columns[number - 1].type,
                     item.column < 0 ? concat("(", item.sql, "\n)")
                                     : quoted_name(scope.rows.columns[static_cast<std::size_t>(item.column)].id)};
}

Status RowViewPlanner::plan_result(RowScope& scope, const syntax::Query& query, const std::string& where) {
    const syntax::Select& select = *query.selects[0];
    RowRelation& rows = scope.rows;
    Mapping map = TRY(plan_items(scope, select));
    std::vector<std::size_t> carried;
    for (const std::string& id : scope.carried) {
        const std::size_t column = rows.place_of(id).value();
        carried.push_back(map.terms.size());
        map.terms.push_back({static_cast<int>(column)});
        map.columns.emplace_back(rows.columns[column]).name.clear();
    }
    const std::size_t width = map.terms.size(), items = width - carried.size();
    RowStep top{.keys = std::move(carried)};
    const bool is_sorted = query.limit != nullptr || !select.distinct_on.empty();
    for (const syntax::Sort& sort : query.order_by) {
        if (!is_sorted) {
            const bool is_counted =
                sort.value->kind == syntax::Kind::number && expressions_.semantics() >= since::full_select;
            if (is_counted) TRY(result_term(scope, *sort.value, map, items));  // both only for their errors
            if (!is_counted) TRY(scope.write(*TRY(scope.item_or(*sort.value, false))));
            plan_.warnings.emplace_back(WarningCode::flow_behavior, std::string(ignored_order_warning));
            continue;
        }
        const std::size_t column = place(map, in_order(TRY(result_term(scope, *sort.value, map, items))));
        top.order.push_back({column, sort.is_descending, sort.has_nulls_first.value_or(!sort.is_descending)});
    }
    RowStep first_of_key = top;
    for (const Expr* term : select.distinct_on) {
        const TypedTerm key = by_value(TRY(result_term(scope, *term, map, items)));
        add_key(first_of_key, place(map, key), key.type);
    }
    add_map(rows, where, std::move(map));
    if (select.is_distinct) {
        if (rows.columns.size() > width)
            return refuse(query.order_by[0].value->token,
                          "with DISTINCT, sort by columns of the SELECT that have a type");
        add_distinct(rows);
    }
    rows.is_sorted = rows.is_sorted || !query.order_by.empty();
    if (!is_sorted) return {};
    if (!select.distinct_on.empty()) TRY(add_top(std::move(first_of_key), 1, select.span.first, rows));
    if (query.limit != nullptr) {
        const bool is_number = query.limit->kind == syntax::Kind::number;
        TRY(add_top(std::move(top), is_number ? number_from<std::int64_t>(query.limit->text).value_or(0) : 0,
                    query.limit->token, rows));
    }
    Mapping shown = all_of(rows);
    shown.terms.resize(width);
    shown.columns.resize(width);
    add_map(rows, {}, std::move(shown));
    return {};
}

Result<std::string> RowViewPlanner::plan_where(RowScope& scope, const Exprs& conditions) {
    if (std::ranges::none_of(conditions, reads_clock)) return condition_of(scope, conditions);
    // A subquery is a join, and events can be joined only after the clock.
    Exprs before, after;
    for (const Expr* one : conditions)
        (has_subquery(*one) && !reads_clock(one) ? after : before).push_back(one);
    TRY(plan_clock(scope, before));
    return condition_of(scope, after);
}

Result<std::string> RowViewPlanner::plan_having(RowScope& scope, const Expr* having) {
    if (!reads_clock(having)) return condition_of(scope, {having});
    TRY(require(since::clock_in_groups, having->span.first, "the clock in HAVING"));
    return plan_where(scope, syntax::conjuncts(having));
}

Result<RowRelation> RowViewPlanner::plan_select(const syntax::Query& query, const WithNames& with,
                                                const OuterConditions& outer) {
    const syntax::Select& select = *query.selects[0];
    RowScope scope = new_scope(select, with);
    Exprs results{select.having, select.qualify}, calls;
    std::ranges::copy(select.distinct_on, std::back_inserter(results));
    for (const syntax::Item& item : select.items)
        results.push_back(item.value);
    for (const syntax::Sort& sort : query.order_by)
        results.push_back(sort.value);
    std::erase(results, nullptr);
    for (const syntax::Window* named : select.windows)
        if (expressions_.semantics() >= since::window_functions)
            std::ranges::copy(parts_of(*named), std::back_inserter(results));
    Exprs windowed;
    for (const Expr* result : results) {
        TRY(find_aggregates(*result, calls));
        walk(*result, [&windowed](const Expr& part) {
            if (part.over != nullptr) windowed.push_back(&part);
            return part.over == nullptr;
        });
    }
    const bool is_grouped = !calls.empty() || !select.group_by.empty();
    const bool is_exists = outer.subquery != nullptr && outer.subquery->use == Subquery::Use::exists;
    const bool is_set = outer.subquery != nullptr && outer.subquery->use != Subquery::Use::scalar;
    const bool keeps_all = query.limit == nullptr && select.distinct_on.empty();
    const bool passes_counts = !is_grouped && !select.is_distinct && outer.is_in_from && keeps_all;
    const bool ignores_counts = select.is_distinct || is_exists || (is_set && keeps_all);
    Exprs conditions =
        TRY(plan_from(scope, with,
                      {.calls = calls,
                       .is_grouped = is_grouped,
                       .shows_items = !is_grouped && !is_exists,
                       .takes_groups = is_grouped || (windowed.empty() && (passes_counts || ignores_counts))}));
    if (outer.subquery != nullptr) TRY(take_correlation(scope, query, is_grouped, conditions, *outer.subquery));
    std::string where = TRY(plan_where(scope, conditions));
    if (is_grouped) {
        TRY(plan_groups(scope, select, calls, where));
        if (outer.subquery != nullptr && !outer.subquery->conditions.empty() && select.group_by.empty()) {
            TRY(export_aggregates(scope, query, calls, *outer.subquery));
            return std::move(scope.rows);
        }
        where = TRY(plan_having(scope, select.having));
    } else if (select.having != nullptr) {
        return refuse(select.having->span.first - 1, "HAVING needs GROUP BY or an aggregate: use WHERE");
    }
    if (!windowed.empty()) {
        // The outer bound applies after DISTINCT and LIMIT, so those need all rows.
        const bool is_last = !select.is_distinct && keeps_all;
        TRY(plan_windows(scope, select, windowed, is_last ? outer : OuterConditions(), std::exchange(where, {})));
    }
    if (const std::string qualify = TRY(condition_of(scope, {select.qualify})); !qualify.empty())
        where += (where.empty() ? "" : " AND ") + qualify;
    std::string count;
    if (passes_counts && !scope.grouped.counts.empty()) {
        Mapping counted = all_of(scope.rows);
        const std::size_t column = place(counted, {{-1, repeats_of(scope, nullptr)}, "INTEGER"});
        count = scope.carried.emplace_back(counted.columns[column].id);
        add_map(scope.rows, {}, std::move(counted));
    }
    TRY(is_exists ? end_exists(scope, query, where) : plan_result(scope, query, where));
    scope.rows.count = std::move(count);
    return std::move(scope.rows);
}

}  // namespace weir::sql
