// FROM and WHERE of a row view.
#include "sql/rows/planner.h"

namespace weir::sql {

Result<Exprs> RowViewPlanner::plan_from(RowScope& scope, const syntax::Select& select, const WithNames& with) {
    scope.rows = TRY(plan_table(select.from[0], with, syntax::conjuncts(select.where)));
    for (std::size_t i = 1; i < select.from.size(); ++i)
        TRY(plan_join(scope, select, select.from[i], with));
    return expressions_.semantics() >= 6 ? syntax::conjuncts(select.where) : Exprs{select.where};
}

}  // namespace weir::sql
