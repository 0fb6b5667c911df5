#include "sql/over.h"

#include "base/semantics_rules.h"
#include "binder/edits.h"
#include "binder/tokens.h"
#include "sql/parse/cursor.h"
#include "syntax/parser.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace weir::sql {
namespace {

// Empty: a flow can compute it.
std::string_view over_fault(const syntax::Expr& call, int semantics) {
    const syntax::Window& over = *call.over;
    const auto nests = [](const syntax::Expr* part) { return contains(*part, &syntax::Expr::over); };
    if (std::ranges::any_of(parts_of(call), nests))
        return "OVER cannot be inside another OVER: compute the inner one in a derived stream of its own";
    if (!over.base.empty()) return "there is no window of this name: define it with WINDOW name AS (...) after WHERE";
    if (call.nulls_token != 0)
        return "IGNORE NULLS and RESPECT NULLS are only for queries: here, leave such events out with WHERE x IS NOT "
               "NULL";
    if (call.is_distinct || !call.order_by.empty())
        return "a call with OVER cannot have DISTINCT or an ORDER BY of its own: use a materialized view with GROUP BY";
    if (over.order_by.size() != 1 || over.order_by[0].is_descending)
        return "OVER in a derived stream needs ORDER BY the event time alone, ascending. For a total or a ranking that "
               "later events change, use CREATE MATERIALIZED VIEW";
    const bool ignores_frame = call.is_call("lag") || call.is_call("lead") || call.is_call("row_number");
    if (ignores_frame && semantics >= since::all_frames) return {};
    const bool looks_ahead = !over.bounds.empty() && over.bounds[0].words.ends_with("FOLLOWING");
    if (over.unit == "GROUPS" || !over.exclude.empty() || looks_ahead ||
        (over.bounds.size() > 1 && over.bounds[1].words != "CURRENT ROW"))
        return ignores_frame
                   ? "the frame must end at the current row. This function does not use the frame, so leave it out"
                   : "the frame must end at the current row: write ROWS 9 PRECEDING or RANGE 5m PRECEDING";
    return {};
}

OverCall over_call(const Cursor& cursor, const syntax::Expr& expr, const Places& places) {
    const auto part = [&](const syntax::Expr* of) {
        return of == nullptr ? Placed() : cursor.placed(of->span).within(places);
    };
    const syntax::Window& over = *expr.over;
    OverCall call;
    call.text = cursor.text(expr.span);
    call.function = expr.text;
    for (const syntax::Expr* argument : expr.args)
        call.arguments.push_back(part(argument));
    for (const syntax::Expr* key : over.partition_by)
        call.keys.push_back(part(key));
    call.filter = part(expr.filter);
    call.order = part(over.order_by[0].value);
    call.is_range = over.unit != "ROWS";
    if (!over.bounds.empty())
        call.preceding = over.bounds[0].words == "CURRENT ROW" ? Placed{"0"} : part(over.bounds[0].distance);
    return call;
}

}  // namespace

std::string over_column(std::size_t call) {
    return concat("(over ", call + 1, ")");
}

Result<Placed> take_over_calls(const Placed& expression, std::vector<OverCall>& calls, int semantics) {
    const auto parsed = syntax::read_expression(expression.sql, syntax::Grammar::weir);
    if (!parsed || parsed.value().tree.windows.empty()) return expression;
    const syntax::Tree& tree = parsed.value().tree;
    const Cursor cursor(parsed.value().tokens);
    std::vector<Edit> edits;
    for (const syntax::Expr& expr : tree.exprs) {
        if (expr.over == nullptr) continue;
        const std::int64_t position = origin_of(expression.places, static_cast<std::int64_t>(tree.begin(expr.span)));
        if (const std::string_view why = over_fault(expr, semantics); !why.empty())
            return error_at(position, std::string(why), Errc::unsupported);
        OverCall call = over_call(cursor, expr, expression.places);
        call.position = position;
        const auto at = static_cast<std::size_t>(std::ranges::find(calls, call.text, &OverCall::text) - calls.begin());
        if (at == over_calls_max)
            return error_at(position, "a statement has at most 32 calls with OVER", Errc::unsupported);
        if (at == calls.size()) calls.push_back(std::move(call));
        edits.push_back(replacing(tree, expr.span, quoted_name(over_column(at))));
    }
    return apply_edits(expression, edits);
}

}  // namespace weir::sql
