// The first rows of a row view: LIMIT, and row_number() with a bound.
#include "base/number_text.h"
#include "sql/rows/planner.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace weir::sql {
namespace {

// The n of `x <= n`, `x < n + 1`, `x = n` and `x BETWEEN 1 AND n`.
std::optional<std::int64_t> upper_bound_of(const syntax::Expr& test,
                                           const std::function<bool(const syntax::Expr&)>& is_x) {
    using syntax::Op;
    const bool is_mirrored = test.is(Op::greater) || test.is(Op::greater_equal);
    const bool is_between = test.kind == syntax::Kind::between && !test.is_negated;
    if (!is_mirrored && !is_between && !test.is(Op::less) && !test.is(Op::less_equal) && !test.is(Op::equal))
        return std::nullopt;
    const syntax::Expr& bound = (is_mirrored ? test.args[0] : test.args.back())->bare();
    if (bound.kind != syntax::Kind::number || !is_x(test.args[is_mirrored ? 1 : 0]->bare())) return std::nullopt;
    const auto n = number_from<std::int64_t>(bound.text);
    return n && (test.is(Op::less) || test.is(Op::greater)) ? *n - 1 : n;
}

}  // namespace

Status RowViewPlanner::add_top(RowStep top, std::int64_t count, std::size_t token, RowRelation& rows) {
    if (count < 1 || count > top_rows_max) return refuse(token, "a view keeps the first 1 to 10000 rows");
    top.kind = RowStep::Kind::top;
    top.count = static_cast<std::size_t>(count);
    if (top.is_ranked || count == 1) {
        rows.key.resize(top.keys.size());
        for (RowColumn& column : rows.columns)
            column.part = -1;
        for (std::size_t part = 0; part < top.keys.size(); ++part) {
            RowColumn& column = rows.columns[top.keys[part]];
            column.part = static_cast<int>(part);
            rows.key[part] = column.name.empty() ? "partition" : column.name;
        }
    }
    add_step(std::move(top), rows);
    return {};
}

RowViewPlanner::RankBound RowViewPlanner::rank_bound(const syntax::Select& select, const Expr& call,
                                                     const OuterConditions& outer) const {
    const std::string key = cursor_.key(call.span);
    const auto item = std::ranges::find_if(select.items, [&](const syntax::Item& one) {
        return one.value != nullptr && cursor_.key(one.value->bare().span) == key;
    });
    const std::string alias = item == select.items.end() ? "" : item->alias.value_or("");
    const auto is_rank = [&](const Expr& expr) {
        if (expr.path.empty()) return cursor_.key(expr.span) == key;
        return same_word(expr.path.back().text, alias) &&
               (expr.path.size() == 1 || same_word(expr.path[0].text, outer.alias));
    };
    std::int64_t count = INT64_MAX;
    for (const Exprs& conditions : {syntax::conjuncts(select.qualify), outer.conditions})
        for (const Expr* test : conditions)
            count = std::min(count, upper_bound_of(*test, is_rank).value_or(INT64_MAX));
    return {count, alias};
}

Status RowViewPlanner::plan_rank(RowScope& scope, const WindowedCall& rank, const RankBound& bound,
                                 const std::string& where) {
    Mapping map = all_of(scope.rows);
    RowStep top{.order = TRY(sorts_of(scope, rank.window.order_by, map)), .is_ranked = true};
    for (const Expr* term : rank.window.partition_by) {
        const TypedTerm key = by_value(TRY(exact_term(scope, *term)));
        add_key(top, place(map, key), key.type);
    }
    RowRelation& rows = scope.rows;
    add_map(rows, where, std::move(map));
    TRY(add_top(std::move(top), bound.count, rank.call->token, rows));
    rows.columns.push_back(new_column({}, "INTEGER"));
    scope.computed.emplace_back(scope.key_of(*rank.call), rows.columns.back().id);
    if (bound.count == 1) return {};
    rows.columns.back().part = static_cast<int>(rows.key.size());
    rows.key.push_back(bound.alias.empty() ? "row_number" : bound.alias);
    return {};
}

}  // namespace weir::sql
