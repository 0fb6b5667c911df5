#include "sql/row_plan.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "sql/detail/parsers.h"
#include "sql/detail/row_scope.h"
#include "sql/detail/view_aggregates.h"
#include "sql/flow_expressions.h"
#include "syntax/parser.h"
#include "types/type.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

namespace weir::sql {
namespace {

using syntax::Expr;
using Exprs = std::vector<const Expr*>;
using StepKind = RowStep::Kind;

// What stands before a source's name in a definition: its columns are those from 1 to n, or those that are listed.
constexpr std::string_view printed_width = "(width) ", printed_numbers = "(columns) ";

struct TypedTerm {
    RowTerm term;
    std::string type = {};
    std::string sql = {};  // also of a column
};

// The names of WITH that a query sees, the innermost last.
using WithNames = std::vector<const syntax::CommonTable*>;

// What the query around a subquery asks of its rows. It may bound a row_number().
struct OuterConditions {
    std::string alias = {};
    Exprs conditions = {};
};

bool is_row_number(const Expr& expr) {
    return expr.is_call("row_number") && expr.over != nullptr;
}

// The n of `x <= n`, `x < n + 1`, `x = n` and `x BETWEEN 1 AND n`.
std::optional<std::int64_t> upper_bound_of(const Expr& test, const std::function<bool(const Expr&)>& is_x) {
    using syntax::Op;
    const bool is_mirrored = test.is(Op::greater) || test.is(Op::greater_equal);
    const bool is_between = test.kind == syntax::Kind::between && !test.is_negated;
    if (!is_mirrored && !is_between && !test.is(Op::less) && !test.is(Op::less_equal) && !test.is(Op::equal))
        return std::nullopt;
    const Expr& bound = (is_mirrored ? test.args[0] : test.args.back())->bare();
    if (bound.kind != syntax::Kind::number || !is_x(test.args[is_mirrored ? 1 : 0]->bare())) return std::nullopt;
    const auto n = number_from<std::int64_t>(bound.text);
    return n && (test.is(Op::less) || test.is(Op::greater)) ? *n - 1 : n;
}

class RowViewPlanner {
  public:
    RowViewPlanner(const CreateView& view, std::vector<Token> tokens, const FindStream& find,
                   const CheckExpression& check)
        : view_(view),
          cursor_(std::move(tokens)),
          find_(find),
          check_(check),
          expressions_(view.semantics == 0 ? view_semantics : view.semantics, view.printed) {}

    Result<RowPlan> plan() {
        syntax::Tree tree(cursor_.tokens());
        const RowRelation rows = TRY(plan_query(*TRY(parse_query(tree, syntax::Grammar::weir)), {}, {}));
        if (rows.is_events)
            return cursor_.error(0,
                                 "a view needs an aggregate or GROUP BY, or ORDER BY ... LIMIT, if it reads a stream; "
                                 "CREATE STREAM ... AS SELECT filters and reshapes events");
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
        plan_.printed.insert(plan_.printed.end(), expressions_.used().begin(), expressions_.used().end());
        return std::move(plan_);
    }

  private:
    void note(const std::string& what, const std::string& value) { plan_.printed.push_back({what, value, what}); }
    Error refuse(std::size_t token, const std::string& why) const {
        return cursor_.unsupported(cursor_.token(token), why);
    }

    RowColumn new_column(const std::string& name, std::string type) {
        return {{}, name, std::move(type), concat(name.substr(0, 30), "#", ++columns_made_)};
    }

    // `rows` is its first input, and then what it gives; the caller sets the columns and the key.
    void add_step(RowStep step, RowRelation& rows) {
        step.inputs.insert(step.inputs.begin(), rows.step);
        step.schema = rows.schema();
        step.only_grows = rows.is_events;
        rows.step = plan_.steps.size();
        rows.is_events = rows.is_events && step.kind == StepKind::map;
        plan_.steps.push_back(std::move(step));
    }

    // ---- Expressions

    Result<TypedTerm> bind(const RowRelation& rows, const Placed& text, Role role = Role::value) {
        if (const int column = rows.column_of(text.sql); column >= 0 && role == Role::value)
            return TypedTerm{{column}, rows.columns[static_cast<std::size_t>(column)].type, text.sql};
        BoundExpression bound = TRY(expressions_.bind(text, rows.shape(), role));
        TRY(with_origin(check_(rows.schema(), bound.text.sql), bound.text.places));
        return TypedTerm{{-1, bound.text.sql}, bound.type, "(" + bound.text.sql + "\n)"};
    }

    Result<TypedTerm> term_of(RowScope& scope, const Expr& expr, Role role = Role::value) {
        return bind(scope.rows, TRY(scope.write(expr)), role);
    }

    // Keys and orders are compared as bytes.
    Result<TypedTerm> exact_term(RowScope& scope, const Expr& expr) {
        if (contains(expr, [](const Expr& part) { return part.kind == syntax::Kind::collate; }))
            return refuse(expr.token, "a view groups, sorts and joins without COLLATE: use lower(x)");
        return term_of(scope, expr);
    }

    TypedTerm in_order(const TypedTerm& term) const {
        return called(sort_function(term.type, expressions_.semantics()), term);
    }

    TypedTerm by_value(const TypedTerm& term) const {
        const std::string sql = call_with(grouping_function(term.type, expressions_.semantics()), term.sql);
        return sql == term.sql ? term : TypedTerm{{-1, sql}, term.type, sql};
    }

    // Nodes of format 4 could not read the definition.
    Status require_fifth(std::size_t token, std::string_view what) const {
        return expressions_.semantics() >= 5 ? Status() : refuse(token, concat(what, " needs SEMANTICS 5"));
    }

    Result<std::string> condition_of(RowScope& scope, const Exprs& conditions) {
        std::string all;
        for (const Expr* one : conditions)
            if (one != nullptr) all += (all.empty() ? "" : " AND ") + TRY(term_of(scope, *one, Role::condition)).sql;
        return all;
    }

    static TypedTerm raw_term(const std::string& sql) { return {{-1, sql}, {}, sql}; }

    static TypedTerm called(std::string_view function, const TypedTerm& term) {
        return function.empty() ? term : raw_term(call_with(function, term.sql));
    }

    // ---- Steps

    // A step `map` that is being put together.
    struct Mapping {
        std::vector<RowTerm> terms;
        std::vector<RowColumn> columns;
    };

    static Mapping all_of(const RowRelation& rows) {
        Mapping all{{}, rows.columns};
        for (std::size_t c = 0; c < rows.columns.size(); ++c)
            all.terms.push_back({static_cast<int>(c)});
        return all;
    }

    // The column that has the term, which is added if there is none.
    std::size_t place(Mapping& map, const TypedTerm& term) {
        const auto found = std::ranges::find(map.terms, term.term);
        if (found != map.terms.end()) return static_cast<std::size_t>(found - map.terms.begin());
        map.terms.push_back(term.term);
        map.columns.push_back(new_column({}, term.type));
        return map.terms.size() - 1;
    }

    void add_map(RowRelation& rows, const std::string& where, Mapping map) {
        if (map.terms.empty()) place(map, raw_term("1"));  // a row without bytes would mean that there is none
        if (!where.empty() || map.terms != all_of(rows).terms)
            add_step({.kind = StepKind::map, .where_sql = where, .terms = std::move(map.terms)}, rows);
        rows.columns = std::move(map.columns);
    }

    Result<std::vector<RowSort>> sorts_of(RowScope& scope, const std::vector<syntax::Sort>& sorts, Mapping& map) {
        std::vector<RowSort> all;
        for (const syntax::Sort& sort : sorts) {
            const std::size_t column = place(map, in_order(TRY(exact_term(scope, *sort.value))));
            all.push_back({column, sort.is_descending, sort.has_nulls_first.value_or(!sort.is_descending)});
        }
        return all;
    }

    Status add_top(RowStep top, std::int64_t count, std::size_t token, RowRelation& rows) {
        if (count < 1 || count > top_rows_max)
            return refuse(token, "a view keeps the first 1 to 10000 rows: for more, sort when you query it");
        top.kind = StepKind::top;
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

    // ---- FROM

    // Also moves `name` to the stream in TUMBLE(stream, size).
    Result<ViewWindow> window_of(const syntax::Table& table, std::string& name) {
        CreateView windowed;
        if (table.form == syntax::Table::Form::name) return windowed.window;
        if (!same_word(name, "tumble") && !same_word(name, "hop")) {
            return refuse(table.span.first,
                          concat(name, "() cannot stand in such a view: use it in a ",
                                 same_word(name, "session") ? "view" : "derived stream", " of its own, and read that"));
        }
        Cursor cursor(
            TRY(tokenize(std::string_view(view_.query.sql).substr(0, cursor_.token(table.span.last - 1).end()))));
        cursor.back_to(table.span.first);
        TRY(parse_source(cursor, windowed));
        if (windowed.window.in_months || !windowed.window.time_column.empty())
            return refuse(table.span.first,
                          "here a window is TUMBLE(stream, size) or HOP(stream, size, slide), without "
                          "months: create a view for others, and read that");
        settle(windowed, view_semantics);
        name = windowed.stream;
        return windowed.window;
    }

    std::vector<std::uint32_t> numbers_of(const record::Stream& source) {
        std::vector<std::uint32_t> numbers = planned_numbers(view_, source);
        const bool are_first = numbers.empty() || numbers.back() == numbers.size();
        const std::string what = concat(are_first ? printed_width : printed_numbers, source.name);
        std::string list;
        for (const std::uint32_t number : numbers)
            append_all(list, list.empty() ? "" : " ", number);
        if (std::ranges::count(plan_.printed, what, &Printed::written) == 0)
            note(what, are_first ? std::to_string(numbers.size()) : list);
        return numbers;
    }

    Result<RowRelation> plan_source(const syntax::Table& table, std::string& name) {
        RowStep step{.kind = StepKind::source, .window = TRY(window_of(table, name))};
        // A key's scope was checked for these names.
        if (same_word(view_.stream, name) || find_named(view_.joins, name, &Join::name)) step.source = find_(name);
        if (step.source == nullptr)
            return error_at(cursor_.token(table.span.first).position, "there is no stream, table or view named " + name,
                            Errc::not_found);
        const record::Stream& source = *step.source;
        const bool has_window = step.window.kind != WindowKind::none;
        if (has_window && source.is_table()) {
            return refuse(table.span.first,
                          concat("the rows of ", name, " can change, and windows need a stream: read FROM ", name,
                                 ", and GROUP BY bucket(its time, '1h')"));
        }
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
            if (expressions_.semantics() < 5 && old_decimal_named(column.type)) column.type = "REAL";
            column.source = static_cast<int>(rows.step);
            column.source_column = rows.columns.size() - 1;
        }
        if (rows.is_events) rows.key = {"_event_time", "_partition", "_offset"};
        if (source.view) rows.key = source.view->key_names;
        for (std::size_t part = 0; part < source.primary_key.size(); ++part) {
            if (source.primary_key[part] < 0) continue;
            const auto key = std::ranges::find(step.columns, source.primary_key[part]);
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
        return rows;
    }

    Result<RowRelation> plan_table(const syntax::Table& table, const WithNames& with, Exprs conditions) {
        using Form = syntax::Table::Form;
        if (table.form == Form::group) return refuse(table.span.first, "write the joins of a view without parentheses");
        const auto named = std::find_if(with.rbegin(), with.rend(), [&table](const syntax::CommonTable* one) {
            return table.form == Form::name && same_word(one->name, table.name);
        });
        std::string name = table.name;
        const OuterConditions outer{table.alias.value_or(name), std::move(conditions)};
        const std::vector<std::string>& names =
            table.columns.empty() && named != with.rend() ? (*named)->columns : table.columns;
        const OuterConditions& seen = names.empty() ? outer : OuterConditions();
        RowRelation rows =
            TRY(table.form == Form::query ? plan_query(*table.query, with, seen)
                : named != with.rend()    ? plan_query(*(*named)->query, {with.begin(), named.base() - 1}, seen)
                                          : plan_source(table, name));
        for (std::size_t c = 0; c < rows.columns.size(); ++c) {
            rows.columns[c].table = table.alias.value_or(name);
            if (c < names.size()) rows.columns[c].name = names[c];
        }
        return rows;
    }

    // Takes `right.column = value` out of the conditions, for one part of the right side's key, or without a part for
    // any column. It moves to `checked` if the key alone does not decide it.
    Status take_key(RowScope& left, RowScope& right, std::optional<int> part, Exprs& conditions, Exprs& checked,
                    Mapping& probes, RowStep& join) {
        for (auto test = conditions.begin(); test != conditions.end(); ++test) {
            for (std::size_t side = 0; (*test)->is(syntax::Op::equal) && side < 2; ++side) {
                const auto own = right.write(*(*test)->args[side], false);
                const int column = own ? right.rows.column_of(own.value().sql) : -1;
                if (column < 0 || (part && right.rows.columns[static_cast<std::size_t>(column)].part != *part))
                    continue;
                if (!left.write(*(*test)->args[1 - side], false)) continue;
                const Expr& value = *(*test)->args[1 - side];
                const RowColumn& key = right.rows.columns[static_cast<std::size_t>(column)];
                TypedTerm probe = TRY(exact_term(left, value));
                KeyLookUp look_up;
                if (expressions_.semantics() >= 5) {
                    look_up = key_look_up(TRY(left.write(value)), probe.type, "=", key.name, key.type);
                    if (stored_type(key.type) == "JSON") look_up_json(look_up, key.name, true);
                    probe = TRY(bind(left.rows, look_up.value));
                }
                if (!look_up.warning.empty()) plan_.warnings.push_back(look_up.warning);
                join.keys.push_back(place(probes, probe));
                join.right_keys.push_back(static_cast<std::size_t>(column));
                if (look_up.is_checked) checked.push_back(*test);
                conditions.erase(test);
                return {};
            }
        }
        return {};
    }

    Status plan_join(RowScope& scope, const syntax::Select& select, const syntax::Table& table, const WithNames& with) {
        const std::size_t at = table.join_span.first;
        if (table.join == syntax::Join::right || table.join == syntax::Join::full || table.is_natural ||
            table.is_asof || !table.using_columns.empty())
            return refuse(at, "a view of changing rows has only JOIN and LEFT JOIN, with ON a.x = b.x");
        Exprs conditions = syntax::conjuncts(table.on);
        // In a view that version 0.3 stored, SEMI or ANTI is an alias.
        const bool only_filters =
            table.keeps != syntax::Keeps::pairs && (expressions_.semantics() >= 5 || view_.printed.empty());
        if (only_filters) TRY(require_fifth(at, "SEMI JOIN or ANTI JOIN"));
        if (only_filters && table.on == nullptr) return refuse(at, "SEMI JOIN and ANTI JOIN need ON");
        const bool is_left = table.join == syntax::Join::left && !only_filters;
        Exprs bounds = syntax::conjuncts(only_filters ? nullptr : select.where);
        if (!is_left && table.on == nullptr) conditions = bounds;  // FROM a, b WHERE ...
        bounds.insert(bounds.end(), conditions.begin(), conditions.end());
        RowScope right(cursor_, view_.query.sql, select, plan_.steps);
        right.rows = TRY(plan_table(table, with, bounds));
        if (scope.rows.is_events || right.rows.is_events) {
            return refuse(at,
                          "this view cannot join a stream's events: join them in CREATE STREAM ... AS SELECT, or in a "
                          "view that only groups them, and read that; or group them in a subquery first");
        }
        RowStep join{.kind = StepKind::join};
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
                at,
                concat("ON must give the whole key of ", name, ": ",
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

    // ---- GROUP BY

    static bool joins_values(const Expr& call) {
        return call.is_call("string_agg") || call.is_call("group_concat") || call.is_call("array_agg") ||
               call.is_call("json_group_array");
    }

    Status find_aggregates(const Expr& expr, Exprs& found) const {
        if (expr.over == nullptr && (joins_values(expr) || TRY(aggregate_of(cursor_, expr)))) {
            found.push_back(&expr);
            return {};
        }
        for (const Expr* part : parts_of(expr))
            TRY(find_aggregates(*part, found));
        return {};
    }

    // What an aggregate reads, before FILTER.
    struct AggregateInputs {
        TypedTerm value = raw_term("1"), needed = raw_term("1");
        std::string type = "INTEGER";  // of its result
    };

    Result<AggregateInputs> plan_joined_values(RowScope& scope, const Expr& call, Mapping& map, RowAggregate& made) {
        made.is_array = call.text.find("array") != std::string::npos;
        made.is_distinct = call.is_distinct;
        if (call.is_distinct) TRY(require_fifth(call.token, "DISTINCT in " + call.text + "()"));
        if (call.args.empty() || call.args.size() > (made.is_array ? 1u : 2u) ||
            (call.args.size() == 2 && call.args[1]->kind != syntax::Kind::string))
            return refuse(call.token,
                          "a view has string_agg(x, 'text') and array_agg(x), perhaps with DISTINCT and ORDER BY");
        made.separator = call.args.size() == 2 ? call.args[1]->text : ",";
        made.order = TRY(sorts_of(scope, call.order_by, map));
        const Placed argument = TRY(scope.write(*call.args[0]));
        const TypedTerm value = TRY(bind(scope.rows, argument));  // its errors have the right places
        if (call.is_distinct && made.order.empty()) made.order = {{place(map, in_order(value))}};
        const TypedTerm text = TRY(bind(
            scope.rows, {made.is_array ? "json_quote(" + argument.sql + ")" : "CAST(" + argument.sql + " AS TEXT)"}));
        return AggregateInputs{text, text, std::string(made.is_array ? some_document : some_text)};
    }

    // As in a query, first() and last() go by their ORDER BY, and then by the first TIMESTAMP of the first table.
    // Events have their time in their key, which decides last.
    Result<std::vector<RowSort>> order_of_rows(RowScope& scope, const Expr& call, Mapping& map) {
        std::vector<RowSort> order;
        if (!call.order_by.empty()) {
            TRY(require_fifth(call.token, "ORDER BY in " + call.text + "()"));
            order.push_back({place(map, in_order(TRY(exact_term(scope, *call.order_by[0].value))))});
        }
        if (expressions_.semantics() < 5 || scope.rows.is_events) return order;
        const std::vector<RowColumn>& columns = scope.rows.columns;
        const auto time = std::ranges::find_if(columns, [&columns](const RowColumn& column) {
            return column.table == columns[0].table && !column.name.empty() &&
                   column_of_type({}, column.type).written_type() == record::ColumnType::timestamp;
        });
        if (time == columns.end()) return order;
        scope.use(*time);
        order.push_back({place(map, {{static_cast<int>(time - columns.begin())}, time->type})});
        return order;
    }

    Result<AggregateInputs> plan_aggregate(RowScope& scope, const Expr& call, Mapping& map, RowAggregate& made) {
        using enum AggregateKind;
        const std::optional<AggregateCall> known = joins_values(call) ? std::nullopt : TRY(aggregate_of(cursor_, call));
        if (!known) return plan_joined_values(scope, call, map, made);
        const AggregateKind kind = made.kind = known->kind;
        made.quantile = known->quantile;
        if (kind == count_star) return AggregateInputs();
        const Expr& argument = call.is_within_group ? *call.order_by[0].value : *call.args[0];
        TypedTerm value = TRY(term_of(scope, argument, kind == count_distinct ? Role::distinct : Role::value));
        if (kind == count_distinct) value = by_value(value);
        if (kind == count || kind == count_distinct) return AggregateInputs{value, value};
        if (kind == first || kind == last) made.order = TRY(order_of_rows(scope, call, map));
        const std::string type = aggregate_type(kind, value.type, view_semantics);
        const bool has_by = kind == arg_max || kind == arg_min;
        const TypedTerm second = has_by ? TRY(exact_term(scope, *call.args[1])) : TypedTerm();
        const AggregateArguments taken = aggregate_arguments(kind, value.type, second.type, expressions_.semantics());
        made.is_exact = taken.is_exact;
        value = called(taken.may_be_text ? "weir_number" : taken.convert, value);
        const TypedTerm by = has_by ? called(taken.order, second) : value;
        if (has_by || kind == min || kind == max)
            made.order = {{place(map, has_by ? by : called(taken.order, value)), kind == max || kind == arg_max}};
        return AggregateInputs{value, by, type == "TEXT" ? std::string(some_text) : type};
    }

    Status plan_groups(RowScope& scope, const syntax::Select& select, const Exprs& calls, const std::string& where) {
        Mapping map;
        RowStep group{.kind = StepKind::group};
        RowRelation grouped;
        std::vector<std::pair<std::string, std::string>> computed;
        const auto add_column = [&](const Expr& expr, const std::string& type) {
            grouped.columns.push_back(new_column({}, type));
            computed.emplace_back(scope.key_of(expr), grouped.columns.back().id);
        };
        const auto is_new = [&](const Expr& expr) {
            return std::ranges::count(computed, scope.key_of(expr), &std::pair<std::string, std::string>::first) == 0;
        };
        for (const Expr* written : select.group_by) {
            const Expr& key = *TRY(scope.item_or(*written, true));
            if (!is_new(key)) continue;
            const TypedTerm term = by_value(TRY(exact_term(scope, key)));
            group.keys.push_back(place(map, term));
            add_column(key, term.type);
            grouped.columns.back().part = static_cast<int>(grouped.key.size());
            grouped.key.push_back(key.path.empty() ? cursor_.text(key.span) : key.path.back().text);
        }
        std::vector<std::size_t> mean_times;
        for (const Expr* call : calls) {
            if (!is_new(*call)) continue;
            RowAggregate made;
            AggregateInputs inputs = TRY(plan_aggregate(scope, *call, map, made));
            if (const std::string filter = TRY(condition_of(scope, {call->filter})); !filter.empty())
                inputs.needed = raw_term(concat("CASE WHEN ", filter, " THEN ", inputs.needed.sql, " END"));
            made.value = place(map, inputs.value);
            made.needed = place(map, inputs.needed);
            if (inputs.type == "TIMESTAMP" && is_mean(made.kind)) mean_times.push_back(grouped.columns.size());
            add_column(*call, inputs.type);
            group.aggregates.push_back(std::move(made));
        }
        scope.ungrouped = scope.rows;
        scope.computed = std::move(computed);
        add_map(scope.rows, where, std::move(map));
        add_step(std::move(group), scope.rows);
        grouped.step = scope.rows.step;
        scope.rows = std::move(grouped);
        Mapping rounded = all_of(scope.rows);
        for (const std::size_t c : mean_times)
            rounded.terms[c] = {-1, "bucket(" + quoted_name(rounded.columns[c].id) + ", '1ms')"};
        add_map(scope.rows, {}, std::move(rounded));
        return {};
    }

    // ---- row_number()

    Status plan_rank(RowScope& scope, const syntax::Select& select, const Expr& call, const OuterConditions& outer,
                     const std::string& where) {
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
        if (!call.over->base.empty())
            return refuse(call.token, "a view has no WINDOW clause: write OVER (PARTITION BY k ORDER BY x)");
        if (count == INT64_MAX) {
            return refuse(call.token,
                          "a view needs a bound for row_number(): SELECT * FROM (SELECT ..., row_number() OVER "
                          "(PARTITION BY k ORDER BY x DESC) AS rank FROM ...) WHERE rank <= 10, or QUALIFY rank <= 10");
        }
        Mapping map = all_of(scope.rows);
        RowStep top{.order = TRY(sorts_of(scope, call.over->order_by, map)), .is_ranked = true};
        for (const Expr* term : call.over->partition_by)
            top.keys.push_back(place(map, by_value(TRY(exact_term(scope, *term)))));
        RowRelation& rows = scope.rows;
        add_map(rows, where, std::move(map));
        TRY(add_top(std::move(top), count, call.token, rows));
        rows.columns.push_back(new_column({}, "INTEGER"));
        scope.computed.emplace_back(key, rows.columns.back().id);
        if (count == 1) return {};
        rows.columns.back().part = static_cast<int>(rows.key.size());
        rows.key.push_back(alias.empty() ? "row_number" : alias);
        return {};
    }

    // ---- SELECT

    Result<Mapping> plan_items(RowScope& scope, const syntax::Select& select) {
        Mapping items;
        const auto add = [&](const std::string& name, const TypedTerm& written) {
            const TypedTerm term = select.is_distinct ? by_value(written) : written;
            items.terms.push_back(term.term);
            items.columns.push_back(new_column(name, term.type));
            if (term.term.column >= 0)
                items.columns.back().part = scope.rows.columns[static_cast<std::size_t>(term.term.column)].part;
        };
        for (const syntax::Item& item : select.items) {
            if (item.value != nullptr) {
                const std::string name =
                    item.value->path.empty() ? cursor_.text(item.span) : item.value->path.back().text;
                add(item.alias.value_or(name), TRY(bind(scope.rows, TRY(scope.write(*item.value, false)))));
                continue;
            }
            const std::size_t before = items.terms.size();
            for (std::size_t c = 0; c < scope.rows.columns.size(); ++c) {
                const RowColumn& column = scope.rows.columns[c];
                if (column.name.empty() || (!item.table.empty() && !same_word(item.table.back().text, column.table)))
                    continue;
                scope.use(column);
                add(column.name, {{static_cast<int>(c)}, column.type, quoted_name(column.id)});
            }
            if (items.terms.size() > before && items.terms.size() <= limits::columns_max) continue;
            return cursor_.error(item.span.first, scope.ungrouped
                                                      ? "SELECT * in a view: name the GROUP BY terms and aggregates"
                                                      : "this star must stand for 1 to 200 columns");
        }
        return items;
    }

    // The columns, DISTINCT, ORDER BY and LIMIT.
    Status plan_result(RowScope& scope, const syntax::Query& query, const std::string& where) {
        const syntax::Select& select = *query.selects[0];
        RowRelation& rows = scope.rows;
        Mapping map = TRY(plan_items(scope, select));
        const std::size_t width = map.terms.size();
        std::vector<syntax::Sort> sorts = query.order_by;
        for (syntax::Sort& sort : sorts)
            sort.value = TRY(scope.item_or(*sort.value, false));
        RowStep top{.order = TRY(sorts_of(scope, sorts, map))};
        add_map(rows, where, std::move(map));
        if (select.is_distinct) {
            if (rows.columns.size() > width)
                return refuse(sorts[0].value->token, "with DISTINCT, sort by columns of the SELECT that have a type");
            RowStep group{.kind = StepKind::group, .keys = std::vector<std::size_t>(width)};
            std::iota(group.keys.begin(), group.keys.end(), 0);
            add_step(std::move(group), rows);
            rows.key.clear();
            for (RowColumn& column : rows.columns) {
                column.part = static_cast<int>(rows.key.size());
                rows.key.push_back(column.name);
            }
        }
        if (query.limit == nullptr) return {};
        const bool is_number = query.limit->kind == syntax::Kind::number;
        TRY(add_top(std::move(top), is_number ? number_from<std::int64_t>(query.limit->text).value_or(0) : 0,
                    query.limit->token, rows));
        Mapping shown = all_of(rows);
        shown.terms.resize(width);
        shown.columns.resize(width);
        add_map(rows, {}, std::move(shown));
        return {};
    }

    Status check_clauses(const syntax::Query& query) const {
        const syntax::Select& select = *query.selects[0];
        const std::size_t at = select.span.first;
        if (plan_.steps.size() > row_steps_max)
            return refuse(at, "a view has at most 100 steps: split it into several");
        if (query.selects.size() > 1) {
            return refuse(
                query.selects[1]->span.first - 1,
                "a view cannot have UNION, INTERSECT or EXCEPT: CREATE STREAM ... AS SELECT takes UNION ALL of "
                "streams, and a view can read that");
        }
        if (!select.items.empty() && select.items[0].span.empty())
            return refuse(at, "write this SELECT of a view without its parentheses");
        if (query.is_recursive) return refuse(query.span.first, "a view cannot be RECURSIVE: use that when you query");
        if (select.from.empty()) return refuse(at, "each SELECT of a view needs FROM");
        if (select.from.size() > joins_max + 1) return refuse(at, "a statement has at most 8 joins");
        if (!select.distinct_on.empty())
            return refuse(at, "for DISTINCT ON (k), write QUALIFY row_number() OVER (PARTITION BY k ORDER BY x) = 1");
        if (select.groups_by_all || select.has_rollup)
            return refuse(select.groups_by_all ? select.where_end + 2 : select.group_end - 1,
                          "GROUP BY ALL and ROLLUP are only for queries: in a materialized view, list "
                          "the terms or their numbers");
        if (query.offset != nullptr) return refuse(query.offset->token, "use OFFSET when you query the view");
        if (query.limit == nullptr && !query.order_by.empty())
            return refuse(
                query.order_by[0].value->span.first - 2,
                "the rows of a view have no order: add LIMIT to keep the first ones, or sort when you query it");
        return {};
    }

    Result<RowRelation> plan_query(const syntax::Query& query, WithNames with, const OuterConditions& outer) {
        TRY(check_clauses(query));
        if (++queries_ > row_steps_max) return refuse(query.span.first, "a view has at most 100 subqueries");
        for (const syntax::CommonTable& named : query.with)
            with.push_back(&named);
        const syntax::Select& select = *query.selects[0];
        RowScope scope(cursor_, view_.query.sql, select, plan_.steps);
        scope.rows = TRY(plan_table(select.from[0], with, syntax::conjuncts(select.where)));
        for (std::size_t i = 1; i < select.from.size(); ++i)
            TRY(plan_join(scope, select, select.from[i], with));

        Exprs results{select.having, select.qualify}, calls;
        for (const syntax::Item& item : select.items)
            results.push_back(item.value);
        for (const syntax::Sort& sort : query.order_by)
            results.push_back(sort.value);
        std::erase(results, nullptr);
        const Expr* rank = nullptr;
        for (const Expr* result : results) {
            TRY(find_aggregates(*result, calls));
            walk(*result, [&rank](const Expr& part) { return (rank = is_row_number(part) ? &part : rank) != &part; });
        }
        std::string where = TRY(condition_of(scope, {select.where}));
        if (!calls.empty() || !select.group_by.empty()) {
            TRY(plan_groups(scope, select, calls, where));
            where = TRY(condition_of(scope, {select.having}));
        } else if (select.having != nullptr) {
            return refuse(select.having->span.first - 1, "HAVING needs GROUP BY or an aggregate: use WHERE");
        }
        if (rank != nullptr) {
            // The outer bound applies after DISTINCT and LIMIT, so those need all rows.
            const bool is_last = !select.is_distinct && query.limit == nullptr;
            TRY(plan_rank(scope, select, *rank, is_last ? outer : OuterConditions(), std::exchange(where, {})));
        }
        if (const std::string qualify = TRY(condition_of(scope, {select.qualify})); !qualify.empty())
            where += (where.empty() ? "" : " AND ") + qualify;
        TRY(plan_result(scope, query, where));
        return std::move(scope.rows);
    }

    const CreateView& view_;
    Cursor cursor_;
    const FindStream& find_;
    const CheckExpression& check_;
    FlowExpressions expressions_;
    RowPlan plan_;
    std::size_t columns_made_ = 0, queries_ = 0;
};

}  // namespace

Result<RowPlan> plan_rows(const CreateView& view, const FindStream& find, const CheckExpression& check) {
    return with_origin(RowViewPlanner(view, TRY(tokenize(view.query.sql)), find, check).plan(), view.query.places);
}

bool is_row_view_note(const Printed& printed) {
    const auto begins_it = [&printed](std::string_view kind) { return printed.written.starts_with(kind); };
    return std::ranges::any_of(std::array{printed_column, printed_key, printed_width, printed_numbers}, begins_it);
}

std::vector<std::uint32_t> planned_numbers(const CreateView& view, const record::Stream& source) {
    std::vector<std::uint32_t> numbers;
    for (const Printed& one : view.printed) {
        if (one.written == concat(printed_width, source.name)) {
            numbers.resize(std::min({leading_number<std::size_t>(one.type), std::size_t{source.schema.last_number},
                                     std::size_t{limits::columns_max}}));
            std::iota(numbers.begin(), numbers.end(), 1);
            return numbers;
        }
        if (one.written != concat(printed_numbers, source.name)) continue;
        for (std::size_t at = 0; at < one.type.size(); at = std::min(one.type.find(' ', at), one.type.size()) + 1)
            numbers.push_back(leading_number<std::uint32_t>(std::string_view(one.type).substr(at)));
        return numbers;
    }
    for (std::size_t c = 0; c + (source.is_table() ? 1 : 0) < source.schema.columns.size(); ++c)
        numbers.push_back(source.schema.columns[c].number);
    return numbers;
}

record::Column column_of_type(const std::string& name, const std::string& type) {
    record::Column column = member_column(name, std::nullopt);
    const std::string stored = stored_type(type);
    if (stored == some_uuid) {
        types::set_type(column, types::Type::text);
        column.subtype = record::Subtype::uuid;
        return column;
    }
    if (const auto digits = record::DecimalType::named(stored)) {
        types::set_type(column, types::Type::decimal);
        column.precision = digits->precision;
        column.scale = digits->scale;
        return column;
    }
    types::set_type(column, stored == real_duration    ? types::Type::interval
                            : stored == "TIMESTAMP(6)" ? types::Type::microseconds
                            : stored == some_text      ? types::Type::text
                            : stored.ends_with('?')    ? types::Type::any
                                                       : types::type_named(stored).value_or(types::Type::any));
    return column;
}

record::Stream view_as_table(const CreateView& view, const TableShape& shape) {
    record::Stream table;
    table.name = view.name;
    record::ViewColumns& rows = table.view.emplace();
    for (const auto& [name, type] : shape.columns) {
        table.schema.columns.push_back(column_of_type(name, type));
        table.schema.columns.back().number = ++table.schema.last_number;
        rows.types.push_back(type);
    }
    table.schema.columns.push_back(member_column(std::string(deleted_column), record::ColumnType::boolean));
    const auto add_part = [&](std::ptrdiff_t term, const std::string& name) {
        const auto item = std::ranges::find(view.items, static_cast<int>(term), &ViewItem::key);
        table.primary_key.push_back(item == view.items.end() ? -1 : static_cast<int>(item - view.items.begin()));
        rows.key_names.push_back(name);
    };
    rows.has_windows = view.window.kind != WindowKind::none;
    // The key of a row view that groups nothing is that of a table.
    const auto groups = [](const Token& token) { return token.is_one_of({"GROUP", "DISTINCT", "PARTITION"}); };
    const auto tokens = tokenize(view.query.sql);
    rows.groups_by_value =
        view.semantics >= 5 && (!view.is_row_view || (tokens && std::ranges::any_of(tokens.value(), groups)));
    if (rows.has_windows)
        add_part(std::ranges::find(view.keys, ViewKey::Kind::window_start, &ViewKey::kind) - view.keys.begin(),
                 "window_start");
    for (const ViewKey& key : view.keys)
        if (key.kind == ViewKey::Kind::expression) add_part(&key - view.keys.data(), key.name);
    return table;
}

}  // namespace weir::sql
