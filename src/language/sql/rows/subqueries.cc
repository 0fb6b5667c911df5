// Subqueries in the expressions of a row view. Each is planned without the conditions that read the outer query, and
// then joined to the outer rows by those conditions. That adds one column, which has the subquery's value.
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "sql/parse/view_aggregates.h"
#include "sql/rows/planner.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::sql {
namespace {

// Whether `part` is `condition` or a part of its ANDs and ORs. There, NULL does the same as FALSE.
bool is_only_tested(const syntax::Expr* condition, const syntax::Expr& part) {
    if (condition == nullptr) return false;
    const syntax::Expr& bare = condition->bare();
    if (bare.kind != syntax::Kind::all_of && bare.kind != syntax::Kind::any_of) return &bare == &part;
    return std::ranges::any_of(bare.args, [&part](const syntax::Expr* one) { return is_only_tested(one, part); });
}

bool is_only_tested(const syntax::Select& select, const syntax::Expr& part) {
    return is_only_tested(select.where, part) || is_only_tested(select.having, part) ||
           std::ranges::any_of(select.from,
                               [&part](const syntax::Table& table) { return is_only_tested(table.on, part); });
}

// Whether the query has no LIMIT that could take away its only row.
bool keeps_first_row(const syntax::Query& query) {
    return query.limit == nullptr ||
           (query.limit->kind == syntax::Kind::number && number_from<std::int64_t>(query.limit->text).value_or(0) > 0);
}

bool is_compared_as_text(const syntax::Expr& written, const TypedTerm& number, const TypedTerm& other) {
    return lacks_affinity(written) && other.term.column >= 0 && other.type == "TEXT" &&
           (stored_type(number.type) == "INTEGER" || number.type == "REAL" || number.type == some_number ||
            is_days_type(number.type));
}

}  // namespace

RowScope RowViewPlanner::new_scope(const syntax::Select& select, const WithNames& with) {
    RowScope scope(cursor_, view_.query.sql, select, plan_.steps);
    scope.outer = enclosing_;
    scope.has_item_aliases = expressions_.semantics() >= since::item_aliases;
    scope.finds_all_members = expressions_.semantics() >= since::members_as_in_queries;
    if (expressions_.semantics() < since::planned_joins) return scope;
    scope.on_subquery = [this, &with](RowScope& outer, const Expr& expr) {
        return plan_subquery(outer, expr, with, {&outer.rows});
    };
    return scope;
}

std::string RowViewPlanner::start_of(const syntax::Query& query) const {
    constexpr std::size_t tokens_shown = 8;
    const std::size_t last = std::min(query.span.last, query.span.first + tokens_shown);
    return concat("(", cursor_.text({query.span.first, last}), last < query.span.last ? " ...)" : ")");
}

// ---- Inside the subquery

Status RowViewPlanner::take_correlation(RowScope& scope, const syntax::Query& query, bool is_grouped, Exprs& conditions,
                                        Subquery& subquery) {
    const RowRelation& rows = scope.rows;
    const syntax::Select& select = scope.select();
    const bool is_cut =
        (query.limit != nullptr || !select.distinct_on.empty()) && subquery.use != Subquery::Use::exists;
    // A constant can give a part of the key that a scalar subquery needs.
    const bool needs_key = subquery.use == Subquery::Use::scalar && !is_grouped && !is_cut;
    RowConditions found;
    scope.may_read_outer = true;
    for (const Expr* expr : syntax::conjuncts(select.where)) {
        if (has_subquery(*expr)) continue;
        RowCondition condition = TRY(write_condition(scope, *expr));
        if (condition.whole.is_over(rows)) {
            const std::optional<std::size_t> side = condition.side_of(rows);
            const int column = side ? rows.column_of(condition.sides[*side].text.sql) : -1;
            condition.is_applied = true;
            if (needs_key && column >= 0 && rows.columns[static_cast<std::size_t>(column)].part >= 0)
                found.push_back(std::move(condition));
            continue;
        }
        std::erase(conditions, expr);
        found.push_back(std::move(condition));
        TRY(add_common_conditions(scope, *expr, found));
    }
    scope.may_read_outer = false;

    const bool has_over = std::ranges::any_of(parts_of(select), [](const Expr* part) {
        return contains(*part, [](const Expr& one) { return one.over != nullptr; });
    });
    Mapping map = all_of(rows);
    const auto carry = [&scope](const std::string& id) {
        if (std::ranges::count(scope.carried, id) == 0) scope.carried.push_back(id);
    };
    for (RowCondition& condition : found) {
        const std::optional<std::size_t> side = condition.side_of(rows);
        if (has_over && condition.is_applied) continue;
        if (has_over)
            return refuse(condition.expr->span.first,
                          "a subquery with a window function cannot read the outer query: join it in FROM");
        if (!side && condition.whole.reads(rows) && (is_grouped || is_cut))
            return refuse(condition.expr->span.first,
                          "a subquery with an aggregate or LIMIT can compare with the outer query only by =, joined by "
                          "AND");
        if (side) {
            Placed &value = condition.sides[*side].text, &outer_value = condition.sides[1 - *side].text;
            TypedTerm inner = TRY(bind(rows, value));
            if (expressions_.semantics() >= since::joins_compare_as_queries) {
                const TypedTerm other = TRY(bind(scope.outer->rows, outer_value));
                const Exprs& written = condition.expr->args;
                if (is_compared_as_text(*written[1 - *side], other, inner))
                    outer_value = {concat("CAST(", outer_value.sql, "\n AS TEXT)")};
                else if (is_compared_as_text(*written[*side], inner, other))
                    inner = TRY(bind(rows, {concat("CAST(", value.sql, "\n AS TEXT)")}));
                else if (is_grouped || is_cut)
                    inner = TRY(as_compared(rows, value, other.type));
            }
            const std::size_t column = place(map, by_value(inner));
            const bool is_applied = condition.is_applied;
            condition = equality_of(condition.sides[1 - *side].text, {quoted_name(map.columns[column].id)});
            condition.is_applied = is_applied;
        }
        for (const RowColumn& column : map.columns)
            if (condition.whole.reads(column)) carry(column.id);
        subquery.conditions.push_back(std::move(condition));
    }
    add_map(scope.rows, {}, std::move(map));
    return {};
}

Status RowViewPlanner::export_aggregates(RowScope& scope, const syntax::Query& query, const Exprs& calls,
                                         Subquery& subquery) {
    if (!keeps_first_row(query)) return refuse(query.limit->token, "this subquery has one row: leave LIMIT out");
    subquery.has_one_row = true;
    scope.on_subquery = nullptr;  // its value would be missing with the group
    for (const syntax::Item& item : scope.select().items) {
        if (item.value == nullptr) return cursor_.error(item.span.first, "SELECT * in a view: name the aggregates");
        subquery.values.push_back(TRY(scope.write(*item.value, false)));
    }
    if (const Expr* having = scope.select().having) subquery.having = TRY(scope.write(*having)).sql;
    for (const Expr* call : calls) {
        const std::optional<AggregateCall> known =
            joins_values(*call) ? std::nullopt : TRY(aggregate_of(cursor_, *call));
        const bool counts = known && (known->kind == AggregateKind::count_star || known->kind == AggregateKind::count ||
                                      known->kind == AggregateKind::count_distinct);
        if (counts || makes_array(*call))
            subquery.empty_values.emplace_back(TRY(scope.write(*call)).sql, counts ? "0" : "'[]'");
    }
    return {};
}

Status RowViewPlanner::end_exists(RowScope& scope, const syntax::Query& query, const std::string& where) {
    if (!keeps_first_row(query)) return refuse(query.limit->token, "LIMIT in EXISTS must be a number above zero");
    for (const syntax::Item& item : scope.select().items)
        if (item.value != nullptr) TRY(scope.write(*item.value, false));  // only for its errors
    add_map(scope.rows, where, all_of(scope.rows));
    return {};
}

// ---- In the outer query

Result<Subquery> RowViewPlanner::plan_inner(RowScope& scope, const Expr& expr, const WithNames& with, Subquery::Use use,
                                            std::size_t width) {
    Subquery subquery{use};
    RowScope* const before = std::exchange(enclosing_, &scope);
    Result<RowRelation> rows =
        plan_query(*expr.query, with, {.subquery = expr.query->selects.size() == 1 ? &subquery : nullptr});
    enclosing_ = before;
    subquery.rows = TRY(std::move(rows));
    for (const RowColumn& column : subquery.rows.columns)
        if (!subquery.has_one_row && !column.name.empty()) subquery.values.push_back({quoted_name(column.id)});
    if (use == Subquery::Use::exists || subquery.values.size() == width) return subquery;
    return cursor_.error(expr.query->span.first,
                         concat("this subquery has ", subquery.values.size(), " columns, and must have ", width));
}

Result<Placed> RowViewPlanner::join_aggregates(RowRelation& rows, const Subquery& subquery,
                                               const std::vector<Placed>& operands, const JoinPlace& where) {
    TRY(add_join(rows, subquery.rows, JoinType::scalar, subquery.conditions, where));
    Mapping counted = all_of(rows);
    for (const auto& [aggregate, value] : subquery.empty_values)
        counted.terms[static_cast<std::size_t>(rows.column_of(aggregate))] = {
            -1, concat("coalesce(", aggregate, ", ", value, ")")};
    add_map(rows, {}, std::move(counted));
    const std::string having = subquery.having.empty() ? "1 = 1" : concat("(", subquery.having, "\n) IS TRUE");
    if (subquery.use == Subquery::Use::scalar && subquery.having.empty()) return subquery.values[0];
    if (subquery.use == Subquery::Use::scalar)
        return Placed{concat("CASE WHEN ", having, " THEN ", subquery.values[0].sql, "\nEND")};
    std::string all = having;
    for (std::size_t i = 0; i < operands.size(); ++i)
        all += " AND " + equality_of(operands[i], subquery.values[i]).whole.text.sql;
    return Placed{all};
}

Result<std::string> RowViewPlanner::join_unknown(RowRelation& rows, Subquery subquery,
                                                 const std::vector<Placed>& operands, const JoinPlace& where) {
    RowRelation& inner = subquery.rows;
    if (operands.size() > 1) {
        for (std::size_t i = 0; i < operands.size(); ++i)
            subquery.conditions.push_back({RowText(
                {concat("(", equality_of(operands[i], subquery.values[i]).whole.text.sql, ") IS NOT FALSE")})});
        return add_exists(rows, std::move(inner), std::move(subquery.conditions), where);
    }
    // The join sees only whether a group has NULLs, so most changes of the subquery do not reach the outer rows.
    RowStep group{.kind = RowStep::Kind::group};
    Mapping counted = all_of(inner);
    const std::size_t one = place(counted, raw_term("1"));
    const auto value = static_cast<std::size_t>(inner.column_of(subquery.values[0].sql));
    group.aggregates = {{AggregateKind::count_star, one, one}, {AggregateKind::count, value, value}};
    RowRelation groups;
    for (std::size_t c = 0; c < inner.columns.size(); ++c) {
        if (!inner.columns[c].name.empty()) continue;
        group.keys.push_back(c);
        groups.columns.emplace_back(inner.columns[c]).part = static_cast<int>(groups.key.size());
        groups.key.emplace_back("outer");
    }
    add_map(inner, {}, std::move(counted));
    add_step(std::move(group), inner);
    groups.step = inner.step;
    Mapping flagged = all_of(groups);
    const std::string all = quoted_name(groups.columns.emplace_back(new_column({}, "INTEGER")).id);
    const std::string known = quoted_name(groups.columns.emplace_back(new_column({}, "INTEGER")).id);
    const std::size_t flag = place(flagged, {{-1, concat(all, " > ", known)}, "INTEGER"});
    add_map(groups, all + " > 0", std::move(flagged));
    subquery.conditions.push_back(
        {RowText({concat(quoted_name(groups.columns[flag].id), " = 1 OR (", operands[0].sql, "\n) IS NULL")})});
    return add_exists(rows, std::move(groups), std::move(subquery.conditions), where);
}

Result<Placed> RowViewPlanner::join_subquery(RowRelation& rows, Subquery subquery, const std::vector<Placed>& operands,
                                             const JoinPlace& where) {
    if (subquery.has_one_row) return join_aggregates(rows, subquery, operands, where);
    if (subquery.use != Subquery::Use::scalar) {
        for (std::size_t i = 0; i < operands.size(); ++i)
            subquery.conditions.push_back(equality_of(operands[i], subquery.values[i]));
        return Placed{TRY(add_exists(rows, std::move(subquery.rows), std::move(subquery.conditions), where))};
    }
    if (!find_whole_key(subquery.rows, rows, subquery.conditions))
        return refuse(where.token,
                      "this subquery may have several rows: give it an aggregate such as max(), or LIMIT 1, or give "
                      "the whole key of its rows with = in its WHERE");
    TRY(add_join(rows, std::move(subquery.rows), JoinType::scalar, subquery.conditions, where));
    return subquery.values[0];
}

Result<RowColumn> RowViewPlanner::plan_subquery(RowScope& scope, const Expr& expr, const WithNames& with,
                                                const std::vector<RowRelation*>& sides) {
    using Use = Subquery::Use;
    const Use use = expr.kind == syntax::Kind::exists     ? Use::exists
                    : expr.kind == syntax::Kind::subquery ? Use::scalar
                                                          : Use::in;
    const bool is_quantified = expr.kind == syntax::Kind::quantified;
    const bool is_negated = is_quantified ? expr.text == "all" : expr.is_negated;
    if (is_quantified && expr.op != (is_negated ? syntax::Op::not_equal : syntax::Op::equal))
        return refuse(expr.token, "a view has only = ANY and <> ALL: compare with the subquery's min() or max()");
    std::vector<Placed> operands;
    if (use == Use::in) {
        const Expr& left = expr.args[0]->bare();
        if (contains(left, [](const Expr& part) { return part.kind == syntax::Kind::collate; }))
            return refuse(left.token, "a view groups, sorts and joins without COLLATE: use lower(x)");
        for (const Expr* operand : left.kind == syntax::Kind::row ? left.args : Exprs{&left})
            operands.push_back(TRY(scope.write(*operand)));
    }
    const std::size_t width = std::max<std::size_t>(operands.size(), 1);
    Subquery subquery = TRY(plan_inner(scope, expr, with, use, width));
    const auto side = std::ranges::find_if(sides, [&](const RowRelation* one) {
        RowRelation both = *one;
        std::ranges::copy(subquery.rows.columns, std::back_inserter(both.columns));
        return std::ranges::all_of(operands, [&both](const Placed& text) { return RowText(text).is_over(both); }) &&
               std::ranges::all_of(subquery.conditions,
                                   [&both](const RowCondition& test) { return test.whole.is_over(both); });
    });
    if (side == sides.end())
        return refuse(expr.token, "a subquery in this ON can read only one side of the join: JOIN its tables in FROM");
    RowRelation& rows = **side;
    const JoinPlace where{expr.token, "the join with " + start_of(*expr.query)};
    Mapping result = all_of(rows);
    const bool may_be_null =
        use == Use::in && !subquery.has_one_row && (is_negated || !is_only_tested(scope.select(), expr));
    Placed value = TRY(join_subquery(rows, std::move(subquery), operands, where));
    if (may_be_null) {
        // A step has one reader, so the subquery is planned a second time.
        const std::string is_unknown =
            TRY(join_unknown(rows, TRY(plan_inner(scope, expr, with, use, width)), operands, where));
        value = {concat(value.sql, " OR (", is_unknown, " AND NULL)")};
    }
    if (is_negated) value = {concat("NOT (", value.sql, "\n)")};
    const TypedTerm term = TRY(bind(rows, value));
    result.terms.push_back(term.term);
    result.columns.push_back(new_column({}, term.type));
    add_map(rows, {}, std::move(result));
    return rows.columns.back();
}

}  // namespace weir::sql
