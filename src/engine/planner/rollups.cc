#include "planner/rollups.h"

#include "base/semantics_rules.h"
#include "binder/tokens.h"
#include "syntax/parser.h"
#include "types/functions.h"
#include "types/words.h"

#include <algorithm>

namespace weir::apply {
namespace {

// Returns the aggregate or the computed column of the source that a name may mean. Null: it is a key, or no column.
const sql::ViewItem* measure_named(const syntax::Expr& expr, const sql::CreateView& source) {
    for (const syntax::Name& name : expr.path)
        if (const sql::ViewItem* item = sql::find_named(source.items, name.text, &sql::ViewItem::name);
            item != nullptr && item->key < 0)
            return item;
    return nullptr;
}

bool reads_measure(const syntax::Expr* expr, const sql::CreateView& source) {
    return expr != nullptr &&
           contains(*expr, [&source](const syntax::Expr& part) { return measure_named(part, source) != nullptr; });
}

bool is_aggregate_call(const syntax::Expr& expr) {
    const types::Function* const function =
        expr.kind == syntax::Kind::call ? types::find_function(expr.text, expr.args.size()) : nullptr;
    return expr.kind == syntax::Kind::call && (function == nullptr || function->kind != types::Kind::scalar);
}

bool merges_parts(const syntax::Expr& call, const sql::CreateView& source) {
    using enum sql::AggregateKind;
    if (call.args.size() != 1 || reads_measure(call.filter, source)) return false;
    if (!reads_measure(call.args[0], source))
        return call.is_distinct || types::has_word("min max hll uniq uniqexact approx_count_distinct", call.text);
    const sql::ViewItem* const item = measure_named(call.args[0]->bare(), source);
    if (item == nullptr || !item->is_aggregate || call.is_distinct || call.args[0]->bare().path.size() > 2)
        return false;
    if (call.is_call("hll_merge")) return gives_hll(item->aggregate);
    if (call.is_call("sum")) return item->aggregate == sum || item->aggregate == count || item->aggregate == count_star;
    return (call.is_call("min") && item->aggregate == min) || (call.is_call("max") && item->aggregate == max);
}

}  // namespace

bool adds_up_events(const sql::CreateView& rollup, const sql::CreateView& source) {
    if (rollup.semantics < since::rollups_count_late_events || source.is_row_view ||
        source.window.kind != sql::WindowKind::tumble || !source.having_sql.empty() || source.lateness_ms ||
        source.emit != sql::EmitMode::changes || source.emit_every_ms > 0)
        return false;
    const auto query = syntax::read_query(rollup.query.sql, syntax::Grammar::weir);
    if (!query || query.value().tree.selects.size() != 1) return false;
    const syntax::Select& select = query.value().tree.selects.front();
    if (select.from.size() != 1 || !select.from[0].columns.empty()) return false;
    bool adds_up = std::ranges::none_of(select.items, [](const syntax::Item& item) { return item.value == nullptr; });
    for (const syntax::Expr* clause : parts_of(select)) {
        walk(*clause, [&](const syntax::Expr& part) {
            const bool is_call = is_aggregate_call(part);
            // Outside of an aggregate, HAVING reads only the rollup's own columns.
            adds_up = adds_up && (is_call ? merges_parts(part, source)
                                          : clause == select.having || measure_named(part, source) == nullptr);
            return !is_call;
        });
    }
    return adds_up;
}

}  // namespace weir::apply
