// The whole plan of a row view, and the expressions and `map` steps that all its clauses need.
#include "sql/rows/planner.h"

#include "base/limits.h"
#include "base/semantics_rules.h"
#include "sql/rows/untyped_operands.h"

#include <algorithm>
#include <utility>

namespace weir::sql {

RowViewPlanner::RowViewPlanner(const CreateView& view, std::vector<Token> tokens, const FindStream& find,
                               const CheckExpression& check)
    : view_(view),
      cursor_(std::move(tokens)),
      find_(find),
      check_(check),
      expressions_(view.semantics == 0 ? semantics_newest : view.semantics, view.printed) {}

Result<RowPlan> RowViewPlanner::plan(const syntax::Query& query) {
    const RowRelation rows = TRY(plan_query(query, {}, {}));
    if (rows.is_events)
        return refuse_events(
            cursor_.error(0,
                          "a view needs an aggregate or GROUP BY, or ORDER BY ... LIMIT, if it reads a stream; "
                          "CREATE STREAM ... AS SELECT filters and reshapes events"));
    plan_.can_roll_up = TRY(plan_rollup());
    TRY(check_sketches());
    follow_expiry();
    const auto has_pairs = [](const RowStep& step) {
        return step.kind == RowStep::Kind::join && step.join.kind != RowJoin::Kind::look_up;
    };
    if (view_.key_pairs_max > 0 && std::ranges::none_of(plan_.steps, has_pairs))
        return cursor_.error(0, "no join of this view has several partners for a row: leave MAX ... PAIRS PER KEY out");
    warn_of_costly_joins();
    warn_of_growth();
    if (rows.columns.size() > limits::columns_max) return cursor_.error(0, "a view has at most 200 columns");
    const auto count_named = [&rows](const std::string& name) {
        return std::ranges::count_if(rows.columns, [&](const RowColumn& one) { return same_word(one.name, name); });
    };
    for (const RowColumn& column : rows.columns) {
        const std::string& name = column.name;
        if (count_named(name) > 1 || name.size() > limits::name_bytes_max || same_word(name, "true") ||
            same_word(name, "false")) {
            return cursor_.error(
                0, (count_named(name) > 1 ? "two columns of the view are called " : "no column can be called ") +
                       name.substr(0, 60) + "; give one another name with AS");
        }
        note(concat(printed_column, name), view_column_type(column.type, expressions_.semantics()));
    }
    for (std::size_t part = 0; part < rows.key.size(); ++part) {
        const auto shown = std::ranges::find(rows.columns, static_cast<int>(part), &RowColumn::part);
        const bool is_shown = shown != rows.columns.end();
        const std::string& name = is_shown ? shown->name : rows.key[part];
        const bool is_taken = !is_shown && (count_named(name) > 0 || std::ranges::count(rows.key, name) > 1);
        note(concat(printed_key, name, is_taken ? concat("_key", part + 1) : ""),
             is_shown ? std::to_string(shown - rows.columns.begin()) : "");
    }
    // A subquery may be planned several times.
    std::ranges::sort(plan_.warnings, {}, &Warning::text);
    plan_.warnings.erase(std::unique(plan_.warnings.begin(), plan_.warnings.end()), plan_.warnings.end());
    std::vector<std::string>& wrong = plan_.wrong_results;
    std::ranges::sort(wrong);
    wrong.erase(std::unique(wrong.begin(), wrong.end()), wrong.end());
    plan_.printed.insert(plan_.printed.end(), expressions_.used().begin(), expressions_.used().end());
    return std::move(plan_);
}

void RowViewPlanner::note(const std::string& what, const std::string& value) {
    plan_.printed.push_back({what, value, what});
}

Error RowViewPlanner::refuse(std::size_t token, const std::string& why) const {
    return cursor_.unsupported(cursor_.token(token), why);
}

RowColumn RowViewPlanner::new_column(const std::string& name, std::string type) {
    return {{}, name, std::move(type), concat(name.substr(0, 30), "#", ++columns_made_)};
}

void RowViewPlanner::add_step(RowStep step, RowRelation& rows) {
    step.inputs.insert(step.inputs.begin(), rows.step);
    step.schema = rows.schema();
    step.only_grows = rows.is_events;
    rows.step = plan_.steps.size();
    rows.is_events = rows.is_events && step.kind == RowStep::Kind::map;
    plan_.steps.push_back(std::move(step));
}

Result<TypedTerm> RowViewPlanner::bind(const RowRelation& rows, const Placed& text, Role role) {
    if (const int column = rows.column_of(text.sql); column >= 0 && role == Role::value)
        return TypedTerm{{column}, rows.columns[static_cast<std::size_t>(column)].type, text.sql};
    BoundExpression bound = TRY(expressions_.bind(text, rows.shape(), role));
    TRY(with_origin(check_(rows.schema(), bound.text.sql), bound.text.places));
    if (expressions_.semantics() < since::untyped_operands &&
        with_untyped_columns_hidden(bound.text, rows.shape()).sql != bound.text.sql)
        plan_.wrong_results.push_back(
            concat("with SEMANTICS ", expressions_.semantics(),
                   ", comparing a REAL with a value that has no declared type, such as a sum of members, gives a wrong "
                   "result. "
                   "Run CREATE OR REPLACE MATERIALIZED VIEW with SEMANTICS ",
                   since::untyped_operands, " at its end"));
    return TypedTerm{{-1, bound.text.sql}, bound.type, "(" + bound.text.sql + "\n)"};
}

Result<TypedTerm> RowViewPlanner::term_of(RowScope& scope, const Expr& expr, Role role) {
    return bind(scope.rows, TRY(scope.write(expr)), role);
}

Result<TypedTerm> RowViewPlanner::exact_term(RowScope& scope, const Expr& expr) {
    if (contains(expr, [](const Expr& part) { return part.kind == syntax::Kind::collate; }))
        return refuse(expr.token, "a view groups, sorts and joins without COLLATE: use lower(x)");
    return term_of(scope, expr);
}

TypedTerm RowViewPlanner::in_order(const TypedTerm& term) const {
    return called(sort_function(term.type, expressions_.semantics()), term);
}

TypedTerm RowViewPlanner::by_value(const TypedTerm& term) const {
    const std::string sql = call_with(grouping_function(term.type, expressions_.semantics()), term.sql);
    return sql == term.sql ? term : TypedTerm{{-1, sql}, term.type, sql};
}

void RowViewPlanner::add_key(RowStep& step, std::size_t column, std::string_view type) const {
    if (groups_as_member(type, expressions_.semantics())) step.members.push_back(step.keys.size());
    step.keys.push_back(column);
}

Status RowViewPlanner::require(int rule, std::size_t token, std::string_view what) const {
    return expressions_.semantics() >= rule ? Status() : refuse(token, needs_semantics(what, rule));
}

Result<std::string> RowViewPlanner::condition_of(RowScope& scope, const Exprs& conditions) {
    std::string all;
    for (const Expr* one : conditions)
        if (one != nullptr) all += (all.empty() ? "" : " AND ") + TRY(term_of(scope, *one, Role::condition)).sql;
    return all;
}

TypedTerm RowViewPlanner::raw_term(const std::string& sql) {
    return {{-1, sql}, {}, sql};
}

TypedTerm RowViewPlanner::called(std::string_view function, const TypedTerm& term) {
    return function.empty() ? term : raw_term(call_with(function, term.sql));
}

RowViewPlanner::Mapping RowViewPlanner::all_of(const RowRelation& rows) {
    Mapping all{{}, rows.columns};
    for (std::size_t c = 0; c < rows.columns.size(); ++c)
        all.terms.push_back({static_cast<int>(c)});
    return all;
}

std::size_t RowViewPlanner::place(Mapping& map, const TypedTerm& term) {
    const auto found = std::ranges::find(map.terms, term.term);
    if (found != map.terms.end()) return static_cast<std::size_t>(found - map.terms.begin());
    map.terms.push_back(term.term);
    map.columns.push_back(new_column({}, term.type));
    return map.terms.size() - 1;
}

void RowViewPlanner::add_map(RowRelation& rows, const std::string& where, Mapping map) {
    if (map.terms.empty()) place(map, raw_term("1"));  // a row without bytes would mean that there is none
    if (!where.empty() || map.terms != all_of(rows).terms)
        add_step({.kind = RowStep::Kind::map, .where_sql = where, .terms = std::move(map.terms)}, rows);
    rows.columns = std::move(map.columns);
}

Result<std::vector<RowSort>> RowViewPlanner::sorts_of(RowScope& scope, const std::vector<syntax::Sort>& sorts,
                                                      Mapping& map) {
    std::vector<RowSort> all;
    for (const syntax::Sort& sort : sorts) {
        const std::size_t column = place(map, in_order(TRY(exact_term(scope, *sort.value))));
        all.push_back({column, sort.is_descending, sort.has_nulls_first.value_or(!sort.is_descending)});
    }
    return all;
}

}  // namespace weir::sql
