// A query or subquery of a row view: its WITH, and the clauses that a view cannot have.
#include "base/semantics_rules.h"
#include "sql/rows/planner.h"
#include "syntax/semantics_clause.h"

namespace weir::sql {

Status RowViewPlanner::check_clauses(const syntax::Query& query) const {
    const syntax::Select& select = *query.selects[0];
    const std::size_t at = select.span.first;
    if (plan_.steps.size() > row_steps_max) return refuse(at, "a view has at most 100 steps");
    if (!select.items.empty() && select.items[0].span.empty())
        return refuse(at, "write this SELECT of a view without its parentheses");
    if (query.is_recursive) return refuse(query.span.first, "a view cannot be RECURSIVE");
    if (select.from.empty()) return refuse(at, "each SELECT of a view needs FROM");
    if (select.from.size() > joins_max + 1) return refuse(at, "a statement has at most 8 joins");
    if (!select.distinct_on.empty()) TRY(require(since::full_select, at, "DISTINCT ON in a view"));
    if (select.groups_by_all || select.has_rollup)
        return refuse(select.groups_by_all ? select.where_end + 2 : select.group_end - 1,
                      "a view cannot have GROUP BY ALL or ROLLUP: list "
                      "the terms or their numbers");
    if (query.offset != nullptr) return refuse(query.offset->token, "a view cannot have OFFSET");
    if (query.limit == nullptr && !query.order_by.empty() && expressions_.semantics() < since::wider_select)
        return refuse(query.order_by[0].value->span.first - 2,
                      "the rows of a view have no order: add LIMIT to keep the first ones, or sort when you query it");
    return {};
}

Result<RowRelation> RowViewPlanner::plan_query(const syntax::Query& query, WithNames with,
                                               const OuterConditions& outer) {
    if (query.selects.size() == 1 || query.is_recursive) TRY(check_clauses(query));
    if (const int stated = syntax::stated_semantics(cursor_.tokens(), query);
        stated != 0 && stated != expressions_.semantics())
        return refuse(query.span.last - 2, concat("this query has SEMANTICS ", stated,
                                                  ", but all parts of a materialized view have the same "
                                                  "rules. Remove that clause, or end the materialized view with it"));
    if (++queries_ > row_steps_max) return refuse(query.span.first, "a view has at most 100 subqueries");
    for (const syntax::CommonTable& named : query.with)
        with.push_back(&named);
    return query.selects.size() == 1 ? plan_select(query, with, outer) : plan_union(query, with);
}

}  // namespace weir::sql
