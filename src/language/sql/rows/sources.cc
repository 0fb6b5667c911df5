// One entry of FROM in a row view: a table, a view, a stream, a window or a subquery.
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "record/time.h"
#include "sql/parse/parsers.h"
#include "sql/rows/planner.h"
#include "types/type.h"

#include <algorithm>
#include <utility>

namespace weir::sql {

Result<ViewWindow> RowViewPlanner::window_of(const syntax::Table& table, std::string& name) {
    CreateView windowed;
    if (table.form == syntax::Table::Form::name) return windowed.window;
    if (is_json_each(table))
        return refuse(table.span.first,
                      "in a view, json_each follows the table that it reads: FROM t, json_each(t.items) e");
    if (same_word(name, "generate_series")) return refuse(table.span.first, "a view cannot read generate_series()");
    if (!same_word(name, "tumble") && !same_word(name, "hop")) {
        return refuse(table.span.first,
                      concat(name, "() cannot stand in such a view: ",
                             same_word(name, "session")
                                 ? "use it in a view of its own over a stream, and read that"
                                 : "for the elements of an array or the members of an object, write json_each(x)"));
    }
    Cursor cursor(cursor_.tokens_before(table.span.last));
    cursor.back_to(table.span.first);
    TRY(parse_source(cursor, windowed));
    if (!windowed.window.time_column.empty() || cursor_.token(table.span.first).is_word("TABLE") ||
        cursor_.token(table.span.first + 2).is_word("TABLE"))
        TRY(require(since::wider_select, table.span.first, "this spelling of a window"));
    const auto is_new_spelling = [](const Expr* argument) {
        return argument->path.size() == 2 ||
               (argument->kind == syntax::Kind::string && !record::parse_duration_ms(argument->text));
    };
    if (!windowed.window.in_months && std::ranges::any_of(table.args, is_new_spelling))
        TRY(require(since::windows_over_rows, table.span.first, "this spelling of a window"));
    if (windowed.window.in_months)
        return refuse(table.span.first,
                      "here a window is TUMBLE(stream, size) or HOP(stream, size, slide), without "
                      "months: GROUP BY date_trunc('month', ts) instead");
    settle(windowed, semantics_newest);
    name = windowed.stream;
    return windowed.window;
}

std::vector<std::uint32_t> RowViewPlanner::numbers_of(const record::Stream& source) {
    std::vector<std::uint32_t> numbers = planned_numbers(view_, source);
    const bool are_first = numbers.empty() || (numbers.back() == numbers.size() && std::ranges::is_sorted(numbers));
    const std::string what = concat(are_first ? printed_width : printed_numbers, source.name);
    std::string list;
    for (const std::uint32_t number : numbers)
        append_all(list, list.empty() ? "" : " ", number);
    if (std::ranges::count(plan_.printed, what, &Printed::written) == 0)
        note(what, are_first ? std::to_string(numbers.size()) : list);
    return numbers;
}

Status RowViewPlanner::add_windows(RowRelation& rows, const ViewWindow& window, const std::string& name,
                                   std::size_t token) {
    using types::Type;
    TRY(require(since::windows_over_rows, token, "a window over a table or a view"));
    if (window.time_column.empty())
        return refuse(
            token, concat(name, " has no event time, so its window must name a column: TUMBLE(", quoted_if_needed(name),
                          ", ts, 1h) or HOP(", quoted_if_needed(name), ", ts, 10m, 1h)"));
    const RowColumn* const column = find_named(rows.columns, window.time_column, &RowColumn::name);
    if (column == nullptr)
        return with_reason(Reason::no_such_column, cursor_.error(token, "no such column: " + window.time_column),
                           window.time_column);
    const Type type = types::type_of(column_of_type({}, column->type));
    if (type != Type::timestamp && type != Type::microseconds && type != Type::date && type != Type::text &&
        type != Type::any)
        return refuse(
            token, concat("a window needs a time, and ", column->name, " is ", types::name_of(type),
                          ": GROUP BY bucket(CAST(", quoted_if_needed(column->name), " AS TIMESTAMP), '1h') instead"));
    if (column->source >= 0) plan_.steps[static_cast<std::size_t>(column->source)].used[column->source_column] = true;
    const std::string id = quoted_name(column->id);
    Mapping map = all_of(rows);
    const TypedTerm time = TRY(bind(rows, {type == Type::timestamp ? id : concat("TRY_CAST(", id, " AS TIMESTAMP)")}));
    RowStep step{.kind = RowStep::Kind::window, .window = window, .keys = {place(map, time)}};
    add_map(rows, {}, std::move(map));
    add_step(std::move(step), rows);
    for (const char* bound : {"window_start", "window_end"}) {
        for (RowColumn& own : rows.columns)
            if (same_word(own.name, bound)) own.name.clear();  // of a view that has windows itself
        rows.columns.push_back(new_column(bound, "TIMESTAMP"));
    }
    if (window.kind != WindowKind::hop) return {};
    rows.columns[rows.columns.size() - 2].part = static_cast<int>(rows.key.size());
    rows.key.emplace_back("window_start");
    return {};
}

Result<RowRelation> RowViewPlanner::plan_source(const syntax::Table& table, std::string& name) {
    RowStep step{.kind = RowStep::Kind::source, .window = TRY(window_of(table, name))};
    // A key's scope was checked for these names.
    if (same_word(view_.stream, name) || find_named(view_.joins, name, &Join::name)) step.source = find_(name);
    if (step.source == nullptr)
        return error_at(cursor_.token(table.span.first).position, "there is no stream, table or view named " + name,
                        Errc::not_found);
    const record::Stream& source = *step.source;
    const ViewWindow later_window = source.is_table() ? std::exchange(step.window, {}) : ViewWindow();
    const bool has_window = step.window.kind != WindowKind::none;
    if (view_.printed.empty()) TRY(check_time_column(source, step.window));  // later, the column may be renamed
    RowRelation rows{.step = plan_.steps.size(), .is_events = !source.is_table()};
    const TableShape shape = stream_shape(name, source.schema);
    for (const std::uint32_t number : numbers_of(source))
        step.columns.push_back(source.schema.numbered(number));
    step.used.resize(step.columns.size());
    for (const int index : step.columns) {
        const auto c = static_cast<std::size_t>(index);
        if (index < 0) {
            rows.columns.push_back(new_column({}, {}));
            continue;
        }
        RowColumn& column = rows.columns.emplace_back(
            new_column(shape.columns[c].first, source.view ? source.view->types[c] : shape.columns[c].second));
        if (expressions_.semantics() < since::exact_types && old_decimal_named(column.type)) column.type = "REAL";
        if (expressions_.semantics() < since::lasting_days && is_days_type(column.type))
            column.type = shown_type(column.type);
        column.source = static_cast<int>(rows.step);
        column.is_hidden = c >= source.schema.first_record_column;
        column.source_column = rows.columns.size() - 1;
    }
    if (rows.is_events) rows.key = {"_event_time", "_partition", "_offset"};
    if (source.view) rows.key = source.view->key_names;
    for (std::size_t part = 0; part < source.primary_key.size(); ++part) {
        if (source.primary_key[part] < 0) continue;
        const auto key = std::ranges::find(step.columns, source.primary_key[part]);
        if (key == step.columns.end()) continue;  // the source was replaced by a view with a longer key
        RowColumn& column = rows.columns.at(static_cast<std::size_t>(key - step.columns.begin()));
        column.part = static_cast<int>(part);
        if (!source.view) rows.key.push_back(column.name);
    }
    if (has_window) {
        rows.key.insert(rows.key.begin(), "window_start");
        rows.columns.emplace_back(new_column("window_start", "TIMESTAMP")).part = 0;
        rows.columns.push_back(new_column("window_end", "TIMESTAMP"));
    }
    plan_.steps.push_back(std::move(step));
    if (later_window.kind != WindowKind::none) TRY(add_windows(rows, later_window, name, table.span.first));
    return rows;
}

Result<RowRelation> RowViewPlanner::plan_table(const syntax::Table& table, const WithNames& with, Exprs conditions) {
    using Form = syntax::Table::Form;
    if (table.form == Form::group) return refuse(table.span.first, "write the joins of a view without parentheses");
    std::string name = table.name;
    const ViewWindow window = table.form == Form::function && expressions_.semantics() >= since::windows_over_rows
                                  ? TRY(window_of(table, name))
                                  : ViewWindow();
    const bool has_window = window.kind != WindowKind::none;
    const auto named = std::find_if(with.rbegin(), with.rend(), [&](const syntax::CommonTable* one) {
        return (table.form == Form::name || has_window) && same_word(one->name, name);
    });
    if (named == with.rend()) name = table.name;
    const OuterConditions outer{table.alias.value_or(name), std::move(conditions), nullptr, true};
    const std::vector<std::string>& names =
        table.columns.empty() && named != with.rend() ? (*named)->columns : table.columns;
    const OuterConditions& seen = names.empty() && !has_window ? outer : OuterConditions();
    RowRelation rows = TRY(table.form == Form::query ? plan_query(*table.query, with, seen)
                           : named != with.rend() ? plan_query(*(*named)->query, {with.begin(), named.base() - 1}, seen)
                                                  : plan_source(table, name));
    for (std::size_t c = 0; c < std::min(names.size(), rows.columns.size()); ++c)
        rows.columns[c].name = names[c];
    if (has_window && named != with.rend()) {
        if (rows.is_events)
            return refuse(table.span.first, concat("a window reads the events of a stream directly: put it into ", name,
                                                   ", or GROUP BY bucket(its time, '1h')"));
        TRY(add_windows(rows, window, name, table.span.first));
    }
    for (RowColumn& column : rows.columns)
        column.table = table.alias.value_or(name);
    return rows;
}

}  // namespace weir::sql
