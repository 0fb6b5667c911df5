// GROUP BY and the aggregates of a row view.
#include "base/semantics_rules.h"
#include "sql/parse/view_aggregates.h"
#include "sql/rows/planner.h"
#include "types/words.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::sql {

Exprs RowViewPlanner::group_terms(const syntax::Select& select) const {
    Exprs terms;
    for (const Expr* term : select.group_by) {
        const bool is_list = term->kind == syntax::Kind::row && expressions_.semantics() >= since::full_select;
        std::ranges::copy(is_list ? term->args : Exprs{term}, std::back_inserter(terms));
    }
    return terms;
}

bool RowViewPlanner::makes_array(const Expr& call) {
    return call.kind == syntax::Kind::call &&
           types::has_word("array_agg json_group_array json_agg jsonb_agg grouparray", call.text);
}

bool RowViewPlanner::joins_values(const Expr& call) {
    return call.is_call("string_agg") || call.is_call("group_concat") || makes_array(call);
}

Status RowViewPlanner::find_aggregates(const Expr& expr, Exprs& found) const {
    if (expr.over == nullptr && (joins_values(expr) || TRY(aggregate_of(cursor_, expr)))) {
        if (reads_clock(&expr))
            return refuse(expr.token, "an aggregate of a view cannot read the clock: move the condition to WHERE");
        found.push_back(&expr);
        return {};
    }
    for (const Expr* part : parts_of(expr))
        TRY(find_aggregates(*part, found));
    return {};
}

Result<RowViewPlanner::AggregateInputs> RowViewPlanner::plan_joined_values(RowScope& scope, const Expr& call,
                                                                           Mapping& map, RowAggregate& made) {
    made.is_array = makes_array(call);
    if (made.is_array && expressions_.semantics() < since::array_agg_aliases &&
        !types::has_word("array_agg json_group_array", call.text))
        return refuse(call.token, needs_semantics(call.text + "()", since::array_agg_aliases) + ": write array_agg()");
    made.is_distinct = call.is_distinct;
    if (call.is_distinct) TRY(require(since::ordered_aggregates, call.token, "DISTINCT in " + call.text + "()"));
    if (call.args.empty() || call.args.size() > (made.is_array ? 1u : 2u) ||
        (call.args.size() == 2 && call.args[1]->kind != syntax::Kind::string))
        return refuse(call.token,
                      "a view has string_agg(x, 'text') and array_agg(x), perhaps with DISTINCT and ORDER BY");
    made.separator = call.args.size() == 2 ? call.args[1]->text : ",";
    made.order = TRY(sorts_of(scope, call.order_by, map));
    const Placed argument = TRY(scope.write(*call.args[0]));
    const TypedTerm value = TRY(bind(scope.rows, argument));  // its errors have the right places
    if (call.is_distinct && made.order.empty()) made.order = {{place(map, in_order(value))}};
    if (made.order.empty() && scope.rows.is_sorted)
        plan_.warnings.emplace_back(
            WarningCode::undefined_order,
            concat("in a view, ", call.text,
                   "() does not keep the order of the subquery that it reads. "
                   "Repeat the order in the call: ",
                   call.text, "(", cursor_.text({call.args[0]->span.first, call.args.back()->span.last}),
                   " ORDER BY ...)"));
    const TypedTerm text = TRY(
        bind(scope.rows, {made.is_array ? "json_quote(" + argument.sql + ")" : "CAST(" + argument.sql + " AS TEXT)"}));
    return AggregateInputs{text, text, std::string(made.is_array ? some_document : some_text)};
}

Result<std::vector<RowSort>> RowViewPlanner::order_of_rows(RowScope& scope, const Expr& call, Mapping& map) {
    std::vector<RowSort> order;
    if (!call.order_by.empty()) TRY(require(since::ordered_aggregates, call.token, "ORDER BY in " + call.text + "()"));
    if (call.args.size() == 2)
        TRY(require(since::aggregates_by_argument, call.token, call.text + "() with two arguments"));
    if (const Expr* by = call.args.size() == 2   ? call.args[1]
                         : call.order_by.empty() ? nullptr
                                                 : call.order_by[0].value)
        order.push_back({place(map, in_order(TRY(exact_term(scope, *by))))});
    if (expressions_.semantics() < since::ordered_aggregates || scope.rows.is_events || !scope.grouped.counts.empty())
        return order;
    const std::vector<RowColumn>& columns = scope.rows.columns;
    const auto time = std::ranges::find_if(columns, [&columns](const RowColumn& column) {
        return column.table == columns[0].table && !column.name.empty() &&
               column_of_type({}, column.type).written_type() == record::ColumnType::timestamp;
    });
    if (time == columns.end()) return order;
    scope.use(*time);
    order.push_back({place(map, {{static_cast<int>(time - columns.begin())}, time->type})});
    return order;
}

Result<RowViewPlanner::AggregateInputs> RowViewPlanner::plan_aggregate(RowScope& scope, const Expr& call, Mapping& map,
                                                                       RowAggregate& made) {
    using enum AggregateKind;
    const std::optional<AggregateCall> known = joins_values(call) ? std::nullopt : TRY(aggregate_of(cursor_, call));
    if (!known) return plan_joined_values(scope, call, map, made);
    const AggregateKind kind = made.kind = known->kind;
    made.quantile = known->quantile;
    if (kind == count_star) return AggregateInputs();
    if (orders_by_argument(call))
        TRY(require(since::aggregates_by_argument, call.token, call.text + "() with two arguments"));
    if (counts_uniques(call)) TRY(require(since::unique_counts, call.token, call.text + "()"));
    const Expr& argument = call.is_within_group ? *call.order_by[0].value : *call.args[0];
    TypedTerm value = TRY(term_of(scope, argument, takes_distinct(kind) ? Role::distinct : Role::value));
    if (takes_distinct(kind)) value = by_value(value);
    if (kind == count || kind == count_distinct) return AggregateInputs{value, value};
    if (kind == first || kind == last) made.order = TRY(order_of_rows(scope, call, map));
    const std::string type = aggregate_type(kind, value.type, semantics_newest);
    const bool has_by = kind == arg_max || kind == arg_min;
    const TypedTerm second = has_by ? TRY(exact_term(scope, *call.args[1])) : TypedTerm();
    const AggregateArguments taken = aggregate_arguments(kind, value.type, second.type, expressions_.semantics());
    made.is_exact = taken.is_exact;
    value = called(taken.may_be_text ? "weir_number" : taken.convert, value);
    const TypedTerm by = has_by ? called(taken.order, second) : value;
    if (has_by || kind == min || kind == max)
        made.order = {{place(map, has_by ? by : called(taken.order, value)), kind == max || kind == arg_max}};
    return AggregateInputs{value, by, computed_aggregate_type(kind, type, expressions_.semantics())};
}

RowViewPlanner::AggregateInputs RowViewPlanner::merge_partial(const PartialAggregate& partial, Mapping& map,
                                                              RowAggregate& made) {
    made = partial.aggregate;
    for (std::size_t i = 0; i < made.order.size(); ++i)
        made.order[i].column = place(map, raw_term(partial.order[i]));
    const TypedTerm count = raw_term(concat("nullif(", partial.count, ", 0)"));
    if (made.order.empty()) made.summed = place(map, count);
    return {raw_term(partial.value), count, partial.type};
}

Result<std::string> RowViewPlanner::plan_filtered_aggregate(RowScope& scope, const Expr& call, Mapping& map,
                                                            RowAggregate& made) {
    const bool reads_groups = !scope.ungrouped && !scope.grouped.counts.empty();
    if (reads_groups) TRY(check_counts_groups(call));
    AggregateInputs inputs = reads_groups && scope.grouped.partials.contains(&call)
                                 ? merge_partial(scope.grouped.partials.at(&call), map, made)
                                 : TRY(plan_aggregate(scope, call, map, made));
    const bool counts_repeats = reads_groups && made.order.empty() && made.kind != AggregateKind::count_distinct;
    if (const std::string repeats = counts_repeats ? repeats_of(scope, &call) : ""; !repeats.empty())
        made.repeats = place(map, raw_term(repeats));
    if (const std::string filter = TRY(condition_of(scope, {call.filter})); !filter.empty())
        inputs.needed = raw_term(concat("CASE WHEN ", filter, " THEN ", inputs.needed.sql, " END"));
    made.value = place(map, inputs.value);
    made.needed = place(map, inputs.needed);
    return std::move(inputs.type);
}

void RowViewPlanner::round_times(RowRelation& rows, const std::vector<std::size_t>& columns) {
    Mapping rounded = all_of(rows);
    for (const std::size_t c : columns)
        rounded.terms[c] = {-1, "bucket(" + quoted_name(rounded.columns[c].id) + ", '1ms')"};
    add_map(rows, {}, std::move(rounded));
}

Status RowViewPlanner::plan_groups(RowScope& scope, const syntax::Select& select, const Exprs& calls,
                                   const std::string& where) {
    Mapping map;
    RowStep group{.kind = RowStep::Kind::group};
    RowRelation grouped;
    std::vector<std::pair<std::string, std::string>> computed;
    const auto add_column = [&](const Expr& expr, const std::string& type) {
        grouped.columns.push_back(new_column({}, type));
        computed.emplace_back(scope.key_of(expr), grouped.columns.back().id);
    };
    const auto is_new = [&](const Expr& expr) {
        return std::ranges::count(computed, scope.key_of(expr), &std::pair<std::string, std::string>::first) == 0;
    };
    for (const std::string& id : scope.carried) {
        const std::size_t column = scope.rows.place_of(id).value();
        const std::string& type = scope.rows.columns[column].type;
        group.keys.push_back(place(map, {{static_cast<int>(column)}, type}));
        grouped.columns.push_back({{}, {}, type, id, static_cast<int>(grouped.key.size())});
        grouped.key.push_back(id);
        computed.emplace_back(id, id);
    }
    for (const Expr* written : group_terms(select)) {
        const Expr& key = *TRY(scope.item_or(*written, true));
        if (!is_new(key)) continue;
        const TypedTerm term = by_value(TRY(exact_term(scope, key)));
        add_key(group, place(map, term), term.type);
        add_column(key, term.type);
        grouped.columns.back().part = static_cast<int>(grouped.key.size());
        grouped.key.push_back(key.path.empty() ? cursor_.text(key.span) : key.path.back().text);
    }
    std::vector<std::size_t> mean_times;
    for (const Expr* call : calls) {
        if (!is_new(*call)) continue;
        RowAggregate made;
        const std::string type = TRY(plan_filtered_aggregate(scope, *call, map, made));
        if (type == "TIMESTAMP" && is_mean(made.kind)) mean_times.push_back(grouped.columns.size());
        add_column(*call, type);
        group.aggregates.push_back(std::move(made));
    }
    scope.ungrouped = scope.rows;
    scope.computed = std::move(computed);
    add_map(scope.rows, where, std::move(map));
    add_step(std::move(group), scope.rows);
    grouped.step = scope.rows.step;
    scope.rows = std::move(grouped);
    round_times(scope.rows, mean_times);
    return {};
}

}  // namespace weir::sql
