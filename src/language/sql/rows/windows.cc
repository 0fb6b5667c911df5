// The window functions of a row view. Those with the same PARTITION BY and ORDER BY become one step `over`.
#include "base/ascii.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "sql/parse/view_aggregates.h"
#include "sql/rows/planner.h"
#include "types/functions.h"
#include "types/type.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::sql {
namespace {

// Of an aggregate that reads all values of its frame for each row.
constexpr std::int64_t reread_frame_rows_max = 1000;

using WindowFunction = RowWindowCall::Function;
constexpr auto row_window_functions =
    std::to_array<std::pair<std::string_view, WindowFunction>>({{"row_number", WindowFunction::row_number},
                                                                {"rank", WindowFunction::rank},
                                                                {"dense_rank", WindowFunction::dense_rank},
                                                                {"lag", WindowFunction::shifted},
                                                                {"lead", WindowFunction::shifted},
                                                                {"first_value", WindowFunction::first_value},
                                                                {"last_value", WindowFunction::last_value}});

std::optional<std::int64_t> row_count_of(const syntax::Expr& expr) {
    if (expr.bare().kind != syntax::Kind::number) return std::nullopt;
    const std::optional<std::int64_t> count = number_from<std::int64_t>(expr.bare().text);
    return count && *count <= INT32_MAX ? count : std::nullopt;
}

// A length of time gives its milliseconds.
std::optional<double> frame_distance_of(const syntax::Expr& expr, std::optional<double> number_unit) {
    if (expr.kind == syntax::Kind::number) {
        const std::optional<double> number = number_from<double>(expr.text);
        return number && number_unit ? std::optional(*number * *number_unit) : std::nullopt;
    }
    const std::optional<std::int64_t> ms = fixed_length_of(expr);
    return ms && *ms >= 0 ? std::optional(static_cast<double>(*ms)) : std::nullopt;
}

// Returns a text that is equal for windows with the same partitions and order.
std::string order_key_of(const RowScope& scope, const syntax::Window& window) {
    std::string key;
    for (const syntax::Expr* term : window.partition_by)
        append_all(key, scope.key_of(*term), ",");
    for (const syntax::Sort& sort : window.order_by)
        append_all(key, ";", scope.key_of(*sort.value), sort.is_descending ? " desc" : " asc",
                   sort.has_nulls_first.value_or(!sort.is_descending) ? " first" : " last");
    return key;
}

}  // namespace

Result<syntax::Window> RowViewPlanner::whole_window(const syntax::Select& select, const Expr& call) const {
    syntax::Window whole = *call.over;
    for (std::size_t depth = 0; !whole.base.empty(); ++depth) {
        const auto base = std::ranges::find_if(
            select.windows, [&whole](const syntax::Window* named) { return same_word(named->name, whole.base); });
        if (base == select.windows.end() || depth == select.windows.size())
            return cursor_.error(call.token, "no such window: " + whole.base);
        syntax::Window named = **base;
        if (!whole.is_bare) {
            if (!whole.partition_by.empty() || !named.unit.empty() ||
                (!whole.order_by.empty() && !named.order_by.empty()))
                return cursor_.error(call.token, "OVER can only add ORDER BY or a frame to the window " + whole.base +
                                                     ", and only if that has none");
            if (named.order_by.empty()) named.order_by = whole.order_by;
            named.unit = whole.unit;
            named.bounds = whole.bounds;
            named.exclude = whole.exclude;
        }
        whole = std::move(named);
    }
    return whole;
}

Status RowViewPlanner::plan_frame(const Expr& call, const syntax::Window& window, RowWindowCall& made) const {
    if (window.unit.empty()) return {};
    Error other = refuse(call.token,
                         "in a view, a frame is ROWS with whole numbers, or RANGE, and has no "
                         "EXCLUDE");
    made.has_peers = same_word(window.unit, "RANGE");
    if (same_word(window.unit, "GROUPS") || (!window.exclude.empty() && !same_word(window.exclude, "NO OTHERS")))
        return other;
    std::array<std::int64_t, 2> ends{};
    for (std::size_t i = 0; i < window.bounds.size(); ++i) {
        const syntax::Window::Bound& bound = window.bounds[i];
        if (same_word(bound.words, "UNBOUNDED PRECEDING")) ends.at(i) = -unbounded_rows;
        if (same_word(bound.words, "UNBOUNDED FOLLOWING")) ends.at(i) = unbounded_rows;
        if (bound.distance == nullptr || made.has_peers) continue;
        const std::optional<std::int64_t> count = row_count_of(*bound.distance);
        if (!count) return other;
        ends.at(i) = same_word(bound.words, "PRECEDING") ? -*count : *count;
    }
    if (ends[0] == unbounded_rows || ends[1] == -unbounded_rows)
        return cursor_.error(call.token, "a frame cannot begin at UNBOUNDED FOLLOWING or end at UNBOUNDED PRECEDING");
    made.first = ends[0];
    made.last = ends[1];
    return {};
}

Status RowViewPlanner::plan_distances(RowScope& scope, const Expr& call, const syntax::Window& window, Mapping& map,
                                      RowWindowCall& made) {
    using types::Type;
    if (!made.has_peers || std::ranges::none_of(window.bounds, &syntax::Window::Bound::distance)) return {};
    TRY(require(since::all_frames, call.token, "RANGE with a distance"));
    if (window.order_by.size() != 1)
        return cursor_.error(call.token, "RANGE with a distance needs ORDER BY with exactly one expression");
    const Expr& sorted = *window.order_by[0].value;
    TypedTerm value = TRY(term_of(scope, sorted));
    const Type type = types::type_of(column_of_type({}, value.type));
    if (type == Type::date || type == Type::microseconds || type == Type::decimal)
        value = TRY(bind(scope.rows, {concat("CAST(", TRY(scope.write(sorted)).sql,
                                             type == Type::decimal ? "\n AS REAL)" : "\n AS TIMESTAMP)")}));
    else if (type != Type::integer && type != Type::real && type != Type::timestamp && type != Type::interval &&
             value.type != some_number)
        return refuse(sorted.span.first, "RANGE with a distance must sort by a number or a time: CAST this to one");
    made.measured = place(map, value);
    std::optional<double> number_unit = type == Type::date ? 86'400'000 : 1;
    if (type == Type::date && expressions_.semantics() < since::corrected_results) number_unit.reset();
    for (std::size_t i = 0; i < window.bounds.size(); ++i) {
        const Expr* const written = window.bounds[i].distance;
        if (written == nullptr) continue;
        const std::optional<double> distance = frame_distance_of(written->bare(), number_unit);
        if (!distance)
            return refuse(written->span.first,
                          "in a view, this distance is a number, or a fixed length such as INTERVAL '7 days' for a "
                          "date or a time");
        made.distances.at(i) = same_word(window.bounds[i].words, "PRECEDING") ? -*distance : *distance;
    }
    return {};
}

Result<std::string> RowViewPlanner::plan_window_aggregate(RowScope& scope, const Expr& call, bool is_ordered,
                                                          Mapping& map, RowWindowCall& made) {
    const std::optional<AggregateCall> known = joins_values(call) ? std::nullopt : TRY(aggregate_of(cursor_, call));
    const AggregateKind kind = known ? known->kind : AggregateKind::count;
    if ((!known && !joins_values(call)) || kind == AggregateKind::first || kind == AggregateKind::last) {
        return refuse(call.token, concat(call.text,
                                         "() cannot have OVER in a view: use row_number, rank, dense_rank, lag, lead, "
                                         "first_value, last_value or an aggregate such as sum"));
    }
    if (gives_hll(kind))
        return refuse(call.token, call.text + "() cannot have OVER in a view, because a sketch cannot subtract");
    if (kind == AggregateKind::count_distinct || call.is_distinct || (!call.order_by.empty() && !call.is_within_group))
        return refuse(call.token,
                      "an aggregate with OVER cannot have DISTINCT or an ORDER BY of its own: compute it with GROUP BY "
                      "in a subquery, and join that");
    const bool rereads = !known || is_quantile(kind);
    const bool has_one_frame =
        (made.has_peers && !is_ordered) || (made.first == -unbounded_rows && made.last == unbounded_rows);
    if (rereads && !has_one_frame && (made.measured || made.last - made.first >= reread_frame_rows_max))
        return refuse(call.token, concat("in a view, the frame of ", call.text,
                                         "() is the whole partition, or at most ", reread_frame_rows_max, " ROWS"));
    return plan_filtered_aggregate(scope, call, map, made.aggregate);
}

Result<std::string> RowViewPlanner::plan_window_call(RowScope& scope, const Expr& call, const syntax::Window& window,
                                                     Mapping& map, RowWindowCall& made) {
    if (call.ignores_nulls) return refuse(call.nulls_token, "a view cannot have IGNORE NULLS");
    const auto* known = std::ranges::find(row_window_functions, call.text, [](const auto& one) { return one.first; });
    made.function = known == row_window_functions.end() ? WindowFunction::aggregate : known->second;
    if (made.function > WindowFunction::shifted) {
        TRY(plan_frame(call, window, made));
        TRY(plan_distances(scope, call, window, map, made));
    }
    if (made.function == WindowFunction::aggregate)
        return plan_window_aggregate(scope, call, !window.order_by.empty(), map, made);
    const bool is_rank = made.function < WindowFunction::shifted, shifts = made.function == WindowFunction::shifted;
    if (call.args.empty() != is_rank || call.args.size() > (shifts ? 3u : 1u) || call.filter != nullptr ||
        call.is_distinct || !call.order_by.empty())
        return cursor_.error(call.token, concat("expected ", call.text,
                                                is_rank  ? "()"
                                                : shifts ? "(x [, rows [, default]])"
                                                         : "(x)",
                                                " OVER (...)"));
    if (is_rank) return std::string("INTEGER");
    TypedTerm value = TRY(term_of(scope, *call.args[0]));
    if (shifts) {
        const std::optional<std::int64_t> count = call.args.size() > 1 ? row_count_of(*call.args[1]) : 1;
        if (!count)
            return refuse(call.args[1]->span.first, "in a view, " + call.text + "() needs a whole number of rows here");
        made.first = call.text == "lag" ? -*count : *count;
    }
    if (call.args.size() == 3) {
        TRY(term_of(scope, *call.args[2]));  // its errors have the right places
        // iif() gives both the type that they have in common.
        const std::string both =
            concat(TRY(scope.write(*call.args[0])).sql, "\n, ", TRY(scope.write(*call.args[2])).sql, "\n)");
        made.fallback = place(map, TRY(bind(scope.rows, {"iif(false, " + both})));
        value = TRY(bind(scope.rows, {"iif(true, " + both}));
    }
    made.value = place(map, value);
    return value.type == "TEXT" ? std::string(some_text) : value.type;
}

Status RowViewPlanner::plan_over(RowScope& scope, const std::vector<WindowedCall>& calls, const std::string& where) {
    RowRelation& rows = scope.rows;
    const syntax::Window& window = calls[0].window;
    Mapping map = all_of(rows);
    RowStep over{.kind = RowStep::Kind::over, .order = TRY(sorts_of(scope, window.order_by, map))};
    for (const Expr* term : window.partition_by) {
        const TypedTerm key = by_value(TRY(exact_term(scope, *term)));
        const bool is_member = groups_as_member(key.type, expressions_.semantics());
        over.keys.push_back(place(map, called(is_member ? "weir_group_key" : "", key)));
    }
    std::vector<std::string> result_types;
    result_types.reserve(calls.size());
    for (const WindowedCall& one : calls)
        result_types.push_back(TRY(plan_window_call(scope, *one.call, one.window, map, over.calls.emplace_back())));
    const std::string what = calls[0].call->text + "() OVER";
    if (rows.is_events) {
        return refuse(calls[0].call->token,
                      "this would keep all events of the stream: group them first, or keep only those with WHERE ts > "
                      "now() - 1h");
    }
    warn_of_cost(window.partition_by.empty() ? what + " has no PARTITION BY, so each change computes all rows again"
                                             : what + " computes a whole partition again for each change in it");
    const std::vector<RowWindowCall> made = over.calls;
    add_map(rows, where, std::move(map));
    add_step(std::move(over), rows);
    std::vector<std::size_t> mean_times;
    for (std::size_t c = 0; c < calls.size(); ++c) {
        if (result_types[c] == "TIMESTAMP" && is_mean(made[c].aggregate.kind))
            mean_times.push_back(rows.columns.size());
        rows.columns.push_back(new_column({}, result_types[c]));
        scope.computed.emplace_back(scope.key_of(*calls[c].call), rows.columns.back().id);
    }
    round_times(rows, mean_times);
    return {};
}

Status RowViewPlanner::plan_windows(RowScope& scope, const syntax::Select& select, const Exprs& calls,
                                    const OuterConditions& outer, std::string where) {
    Exprs distinct;
    for (const Expr* call : calls) {
        const auto is_same = [&](const Expr* other) { return scope.key_of(*other) == scope.key_of(*call); };
        if (std::ranges::none_of(distinct, is_same)) distinct.push_back(call);
    }
    const bool is_one_number = distinct.size() == 1 && distinct[0]->is_call("row_number");
    std::vector<WindowedCall> left;
    left.reserve(distinct.size());
    for (const Expr* call : distinct)
        left.push_back({call, TRY(whole_window(select, *call))});
    if (const RankBound bound = is_one_number ? rank_bound(select, *distinct[0], outer) : RankBound();
        bound.count != INT64_MAX &&
        (distinct[0]->over->base.empty() || expressions_.semantics() >= since::window_functions))
        return plan_rank(scope, left[0], bound, where);
    TRY(require(since::window_functions, distinct[0]->token,
                "a window function other than one row_number() with a bound"));
    while (!left.empty()) {
        if (plan_.steps.size() > row_steps_max)
            return refuse(left[0].call->token, "a view has at most 100 steps, and each different OVER adds some");
        const std::string key = order_key_of(scope, left[0].window);
        const auto others = std::stable_partition(
            left.begin(), left.end(), [&](const WindowedCall& one) { return order_key_of(scope, one.window) == key; });
        TRY(plan_over(scope, {left.begin(), others}, std::exchange(where, {})));
        left.erase(left.begin(), others);
    }
    return {};
}

}  // namespace weir::sql
