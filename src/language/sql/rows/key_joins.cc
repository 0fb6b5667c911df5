// Joins in views of SEMANTICS 4 and 5. Their state is stored by step number, so these rules must never change.
#include "base/semantics_rules.h"
#include "sql/rows/planner.h"

#include <algorithm>
#include <utility>

namespace weir::sql {

Status RowViewPlanner::take_key(RowScope& left, RowScope& right, std::optional<int> part, Exprs& conditions,
                                Exprs& checked, Mapping& probes, RowStep& join) {
    for (auto test = conditions.begin(); test != conditions.end(); ++test) {
        for (std::size_t side = 0; (*test)->is(syntax::Op::equal) && side < 2; ++side) {
            const auto own = right.write(*(*test)->args[side], false);
            const int column = own ? right.rows.column_of(own.value().sql) : -1;
            if (column < 0 || (part && right.rows.columns[static_cast<std::size_t>(column)].part != *part)) continue;
            if (!left.write(*(*test)->args[1 - side], false)) continue;
            const Expr& value = *(*test)->args[1 - side];
            const RowColumn& key = right.rows.columns[static_cast<std::size_t>(column)];
            TypedTerm probe = TRY(exact_term(left, value));
            KeyLookUp look_up;
            if (expressions_.semantics() >= since::joins_convert_keys) {
                look_up = key_look_up(TRY(left.write(value)), probe.type, "=", key.name, key.type);
                if (stored_type(key.type) == "JSON") look_up_json(look_up, key.name, true);
                probe = TRY(bind(left.rows, look_up.value));
            }
            if (!look_up.warning.empty()) plan_.warnings.emplace_back(WarningCode::unmatched_key, look_up.warning);
            join.keys.push_back(place(probes, probe));
            join.right_keys.push_back(static_cast<std::size_t>(column));
            if (look_up.is_checked) checked.push_back(*test);
            conditions.erase(test);
            return {};
        }
    }
    return {};
}

Status RowViewPlanner::plan_join(RowScope& scope, const syntax::Select& select, const syntax::Table& table,
                                 const WithNames& with) {
    const std::size_t at = table.join_span.first;
    if (table.join == syntax::Join::right || table.join == syntax::Join::full || table.is_natural || table.is_asof ||
        !table.using_columns.empty())
        return refuse(at, "a view of changing rows has only JOIN and LEFT JOIN, with ON a.x = b.x");
    Exprs conditions = syntax::conjuncts(table.on);
    // In a view that version 0.3 stored, SEMI or ANTI is an alias.
    const bool only_filters = table.keeps != syntax::Keeps::pairs &&
                              (expressions_.semantics() >= since::filtering_joins || view_.printed.empty());
    if (only_filters) TRY(require(since::filtering_joins, at, "SEMI JOIN or ANTI JOIN"));
    if (only_filters && table.on == nullptr) return refuse(at, "SEMI JOIN and ANTI JOIN need ON");
    const bool is_left = table.join == syntax::Join::left && !only_filters;
    Exprs bounds = syntax::conjuncts(only_filters ? nullptr : select.where);
    if (!is_left && table.on == nullptr) conditions = bounds;  // FROM a, b WHERE ...
    bounds.insert(bounds.end(), conditions.begin(), conditions.end());
    RowScope right(cursor_, view_.query.sql, select, plan_.steps);
    right.rows = TRY(plan_table(table, with, bounds));
    if (scope.rows.is_events || right.rows.is_events) return refuse_joined_events(at);
    RowStep join{.kind = RowStep::Kind::join};
    Mapping probes = all_of(scope.rows);
    Exprs checked;
    // If equalities are all that such a join asks, any partner will do, and a row may have many.
    for (std::size_t left = only_filters ? conditions.size() : 0; left > 0; --left)
        TRY(take_key(scope, right, std::nullopt, conditions, checked, probes, join));
    const bool needs_key = !only_filters || !conditions.empty();
    for (std::size_t part = 0; needs_key && part < right.rows.key.size(); ++part) {
        TRY(take_key(scope, right, static_cast<int>(part), conditions, checked, probes, join));
        const auto part_of = [&right](std::size_t column) { return right.rows.columns[column].part; };
        if (std::ranges::count(join.right_keys, static_cast<int>(part), part_of) > 0) continue;
        const auto shown = std::ranges::find(right.rows.columns, static_cast<int>(part), &RowColumn::part);
        const std::string& name = right.rows.columns[0].table;
        return refuse(
            at, concat("ON must give the whole key of ", name, ": ",
                       shown == right.rows.columns.end()
                           ? "it must select " + right.rows.key[part] + " for that"
                           : concat("add ", name, ".", shown->name, " = a value, joined by AND"),
                       ". If one row has many partners, put those first, or group them in a subquery and join that"));
    }
    Mapping partners = all_of(right.rows);
    for (std::size_t& key : join.right_keys) {
        const RowColumn& column = right.rows.columns[key];
        key = place(partners, by_value({{static_cast<int>(key)}, column.type, quoted_name(column.id)}));
    }
    add_map(right.rows, {}, std::move(partners));
    join.inputs = {right.rows.step};
    join.right_schema = right.rows.schema();
    RowRelation& rows = scope.rows;
    add_map(rows, {}, std::move(probes));
    add_step(std::move(join), rows);
    const std::size_t first = rows.columns.size();
    for (RowColumn& column : right.rows.columns)
        rows.columns.emplace_back(std::move(column)).part = -1;
    rows.columns.push_back(new_column({}, "INTEGER"));
    TRY(condition_of(scope, {table.on}));  // only here can a name of the key be ambiguous
    conditions.insert(conditions.end(), checked.begin(), checked.end());
    const std::string rest = table.on == nullptr ? "" : TRY(condition_of(scope, conditions));
    Mapping kept = all_of(rows);
    for (std::size_t c = first; is_left && !rest.empty() && c < kept.terms.size(); ++c)
        kept.terms[c] = {-1, concat("CASE WHEN ", rest, " THEN ", quoted_name(rows.columns[c].id), " END")};
    std::string where = is_left ? "" : quoted_name(rows.columns.back().id) + (rest.empty() ? "" : " AND " + rest);
    if (only_filters) {
        kept.terms.resize(first);
        kept.columns.resize(first);
        if (table.keeps == syntax::Keeps::unmatched) where = concat("(", where, ") IS NOT TRUE");
    }
    add_map(rows, where, std::move(kept));
    return {};
}

}  // namespace weir::sql
