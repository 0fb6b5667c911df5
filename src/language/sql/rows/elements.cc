// json_each in a row view.
#include "base/semantics_rules.h"
#include "sql/rows/planner.h"

#include <array>
#include <utility>

namespace weir::sql {

bool is_json_each(const syntax::Table& table) {
    return table.form == syntax::Table::Form::function && same_word(table.name, "json_each");
}

Status RowViewPlanner::plan_each(RowScope& scope, const syntax::Table& table) {
    const std::size_t at = table.span.first;
    TRY(require(since::planned_joins, at, "json_each in such a view"));
    const bool is_inner =
        table.join == syntax::Join::comma || table.join == syntax::Join::cross || table.join == syntax::Join::inner;
    if (!is_inner || table.keeps != syntax::Keeps::pairs || table.is_natural || table.is_asof ||
        !table.using_columns.empty() || table.args.size() != 1)
        return refuse(at, "a view has json_each with one argument, after a comma: FROM t, json_each(t.items) e");
    RowRelation& rows = scope.rows;
    Mapping map = all_of(rows);
    RowStep each{.kind = RowStep::Kind::each};
    each.skips_oversized = expressions_.semantics() >= since::oversized_elements_left_out;
    std::vector<bool> was_used;
    was_used.reserve(rows.columns.size());
    const auto is_used = [this](const RowColumn& column) {
        return column.source >= 0 && plan_.steps[static_cast<std::size_t>(column.source)].used[column.source_column];
    };
    for (const RowColumn& column : rows.columns)
        was_used.push_back(is_used(column));
    each.keys = {place(map, TRY(term_of(scope, *table.args[0])))};
    add_map(rows, {}, std::move(map));
    // Each element would get a copy of the whole document. So what only the argument reads ends here, unless a later
    // expression uses it.
    each.used.assign(rows.columns.size(), true);
    for (std::size_t c = 0; c < rows.columns.size(); ++c) {
        if (c < was_used.size() && (was_used[c] || !is_used(rows.columns[c]))) continue;
        each.used[c] = false;
        rows.columns[c].source = static_cast<int>(plan_.steps.size());
        rows.columns[c].source_column = c;
    }
    const bool is_events = rows.is_events;
    add_step(std::move(each), rows);
    rows.is_events = is_events;
    rows.key.emplace_back("element");

    // The step gives the key and the value as JSON.
    constexpr auto names = std::to_array<const char*>({"key", "value", "type"});
    const std::size_t first = rows.columns.size();
    for (std::size_t c = 0; c < names.size(); ++c)
        rows.columns.push_back(new_column({}, c == 2 ? "TEXT" : "JSON"));
    Mapping read = all_of(rows);
    for (std::size_t c = 0; c < names.size(); ++c) {
        const std::string own = quoted_name(rows.columns[first + c].id);
        const TypedTerm term = TRY(bind(rows, {c == 2 ? own : own + " ->> '$'"}));
        read.terms[first + c] = term.term;
        read.columns[first + c] = new_column(c < table.columns.size() ? table.columns[c] : names[c], term.type);
        read.columns[first + c].table = table.qualifier();
    }
    add_map(rows, {}, std::move(read));
    const std::string where = TRY(plan_where(scope, syntax::conjuncts(table.on)));
    add_map(rows, where, all_of(rows));
    return {};
}

}  // namespace weir::sql
