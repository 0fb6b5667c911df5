// Queries and their clauses, apart from FROM.
#include "base/ascii.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "pgsql/detail/translator.h"

#include <algorithm>
#include <utility>

namespace weir::pgsql::detail {
namespace {

using syntax::Compound;
using syntax::Kind;

constexpr std::size_t items_max = 1664;  // as in PostgreSQL

void append_to_list(std::string& list, const std::string& entry) {
    list += (list.empty() ? "" : ", ") + entry;
}

// Makes a TIMESTAMP(6) of a time that is computed from a constant with microseconds. As a column it would lose them.
void keep_microseconds(Value& value) {
    if (value.type != Type::timestamp && value.type != Type::timestamptz) return;
    constexpr std::string_view opening = "TIMESTAMPTZ '", example = "2026-03-01T00:00:00.000001Z";
    const std::size_t at = value.sql.find(opening);
    if (at != std::string::npos && value.sql.find('\'', at + opening.size()) == at + opening.size() + example.size())
        value.sql = "CAST(" + value.sql + " AS TIMESTAMPTZ(6))";
}

// The name that PostgreSQL gives a result. `is_weak`: a cast around it gives the name of its type instead.
std::string result_name(const syntax::Tree& tree, const Expr& whole, bool& is_weak) {
    const Expr& expr = whole.bare();
    is_weak = false;
    if (expr.kind == Kind::column && expr.path.size() == 1 && expr.path[0].quote == 0 &&
        (expr.path[0].text == "true" || expr.path[0].text == "false")) {
        is_weak = true;
        return "?column?";
    }
    if (expr.kind == Kind::column) return expr.path.back().text;
    if (expr.is_call("trim")) return trim_function(expr.call_form) == "trim" ? "btrim" : trim_function(expr.call_form);
    if (expr.kind == Kind::call || expr.kind == Kind::clock || expr.kind == Kind::attribute) return expr.text;
    if (expr.kind == Kind::subscript || expr.kind == Kind::collate) return result_name(tree, *expr.args[0], is_weak);
    if (expr.kind == Kind::at_time_zone) return "timezone";
    if (expr.kind == Kind::exists) return "exists";
    if (expr.kind == Kind::array) return "array";
    if (expr.kind == Kind::subquery && !expr.query->selects[0]->items.empty()) {
        const syntax::Item& item = expr.query->selects[0]->items[0];
        if (item.alias || item.value != nullptr)
            return item.alias ? *item.alias : result_name(tree, *item.value, is_weak);
    }
    if (expr.kind == Kind::cast || (expr.kind == Kind::choice && expr.has_else)) {
        std::string inner = result_name(tree, *expr.args.back(), is_weak);
        if (!is_weak) return inner;
    }
    is_weak = true;
    if (const TypeRow* row = expr.kind == Kind::cast ? find_type(written_type(tree, *expr.type)) : nullptr)
        return std::string(row->name);
    return expr.kind == Kind::choice ? "case" : expr.kind == Kind::interval ? "interval" : "?column?";
}

std::vector<Field> renamed_items(std::vector<Field> items, const std::vector<std::string>& names) {
    for (std::size_t i = 0; i < std::min(items.size(), names.size()); ++i)
        items[i].name = names[i];
    return items;
}

bool has_starred_item(const std::vector<Field>& items) {
    return !std::ranges::all_of(items, &std::string::empty, &Field::star);
}

}  // namespace

std::string printed_name(const std::vector<Field>& items, std::size_t place) {
    return items[place].alias.empty() ? concat('c', place) : syntax::quoted_if_needed(items[place].alias);
}

Field outer_field(const std::vector<Field>& items, std::size_t place, const std::string& table) {
    const Field& item = items[place];
    return {.table = {},
            .name = item.name,
            .value = {.sql = concat(table, '.', printed_name(items, place)),
                      .type = item.value.type,
                      .modifier = item.value.shown_modifier()},
            .alias = item.alias,
            .star = !item.alias.empty() && has_starred_item(items) ? table : ""};
}

bool Selected::keeps_star(const std::string& table) const {
    return std::ranges::all_of(items, [&table](const Field& item) {
        return item.star != table || item.value.sql == concat(table, '.', syntax::quoted_if_needed(item.alias));
    });
}

std::string Selected::sql() const {
    std::string list;
    bool is_in_star = false;
    for (std::size_t i = 0; i < items.size(); ++i) {
        const std::string& star = items[i].star;
        if (is_in_star && star == items[i - 1].star) continue;
        is_in_star = !star.empty() && keeps_star(star);
        append_to_list(list, is_in_star ? star + ".*" : concat(items[i].value.sql, " AS ", printed_name(items, i)));
    }
    return head + (list.empty() ? "NULL" : list) + tail;
}

void Translator::settle(Selected& selected) {
    for (Field& item : selected.items) {
        if (item.value.is_column_in_utc) results_in_utc_.push_back(item.name);
        if (item.value.type == Type::unknown) item.value = convert(item.value, Type::text);
        if (has_months(item.value)) item.value = as_span(item.value);
    }
    note_frozen_stars(selected);
}

Selected Translator::wrapped(Selected inner) {
    settle(inner);
    const std::string alias = new_alias();
    Selected out{.tail = concat(" FROM (", inner.sql(), ") AS ", alias), .is_empty = inner.is_empty};
    for (std::size_t i = 0; i < inner.items.size(); ++i)
        out.items.push_back(outer_field(inner.items, i, alias));
    return out;
}

Selected Translator::query(const syntax::Query& query, Scope* outer, CommonTable* recursive) {
    ++depth_;
    Scope scope{.outer = outer};
    Selected out;
    if (is_within_limits(query.span.first, 0)) {
        const std::string with = with_clause(query, scope);
        const bool is_single = query.selects.size() == 1 && query.selects[0]->rows.empty();
        out = is_single ? select(*query.selects[0], &query, &scope) : compound(query, scope, recursive);
        if (!is_single && !query.order_by.empty()) out.tail += sorts(query.order_by, scope, &out);
        const auto count = [&](const Expr* expr, const std::string& none) {
            const Value value = expr == nullptr ? Value() : convert(expression(*expr, scope), Type::int8);
            if (value.constant && value.constant->starts_with('-'))
                fail(value.token, "2201W", "LIMIT and OFFSET must not be negative");
            return value.constant        ? value.sql
                   : value.sql == "NULL" ? none
                                         : concat("coalesce(", value.sql, ", ", none, ")");
        };
        if (query.limit != nullptr || query.offset != nullptr) out.tail += " LIMIT " + count(query.limit, "-1");
        if (query.offset != nullptr) out.tail += " OFFSET " + count(query.offset, "0");
        out.head = with + out.head;
        out.is_plain =
            is_single && with.empty() && query.order_by.empty() && query.limit == nullptr && query.offset == nullptr;
    }
    --depth_;
    return is_within_limits(query.span.first, out.head.size() + out.tail.size()) ? out : Selected();
}

std::string Translator::with_clause(const syntax::Query& query, Scope& scope) {
    std::string list;
    for (const syntax::CommonTable& written : query.with) {
        CommonTable table{written.name, syntax::quoted_if_needed(is_flow() ? written.name : "with " + new_alias()), {}};
        for (const std::string& name : written.columns)
            table.items.push_back({"", name, {}});
        const bool is_recursive =
            query.is_recursive && written.query->selects.size() > 1 &&
            std::ranges::count(tables_of(written.query->selects.back()->from), written.name, &syntax::Table::name) > 0;
        if (is_recursive) scope.with.push_back(table);
        Selected body = this->query(*written.query, &scope, is_recursive ? &scope.with.back() : nullptr);
        settle(body);
        if (is_recursive) scope.with.pop_back();
        table.items = renamed_items(body.items, written.columns);
        table.is_empty = body.is_empty;
        append_to_list(list,
                       concat(table.printed, written.is_materialized.value_or(false) ? " AS MATERIALIZED (" : " AS (",
                              body.sql(), ")"));
        scope.with.push_back(std::move(table));
        if (!is_within_limits(written.token, list.size())) break;
    }
    return list.empty() ? list : (query.is_recursive ? "WITH RECURSIVE " : "WITH ") + list + " ";
}

Selected Translator::compound(const syntax::Query& query, Scope& scope, CommonTable* recursive) {
    std::vector<Selected> parts;
    for (const syntax::Select* written : query.selects) {
        parts.push_back(select(*written, nullptr, &scope));
        if (parts.back().items.size() != parts[0].items.size())
            fail(written->span.first, "42601",
                 "each query of UNION, INTERSECT or EXCEPT must have the same number of columns");
        if (error_) return {};
        if (recursive == nullptr || parts.size() > 1) continue;
        std::vector<std::string> names;
        for (const Field& item : recursive->items)
            names.push_back(item.name);
        settle(parts[0]);
        recursive->items = renamed_items(parts[0].items, names);
    }
    for (std::size_t column = 0; column < parts[0].items.size(); ++column) {
        Values values;
        for (const Selected& part : parts)
            values.push_back(part.items[column].value);
        unify(values);
        const bool has_one_modifier =
            std::ranges::count(values, values[0].modifier, &Value::modifier) == std::ssize(values);
        for (std::size_t i = 0; i < parts.size(); ++i) {
            parts[i].items[column].value = std::move(values[i]);
            if (!has_one_modifier) parts[i].items[column].value.modifier = -1;
            parts[i].items[column].value.is_absent = false;
        }
    }
    // INTERSECT binds tighter than the others, and in our SQL it does not.
    const auto add = [&](Selected& left, const Selected& right, Compound how) {
        left.tail += how == Compound::union_all        ? " UNION ALL "
                     : how == Compound::union_distinct ? " UNION "
                     : how == Compound::except         ? " EXCEPT "
                                                       : " INTERSECT ";
        note_frozen_stars(right);
        left.tail += right.sql();
        left.is_empty = left.is_empty && right.is_empty;
        left.is_plain = false;
    };
    Selected out;
    for (std::size_t i = 0; i < parts.size();) {
        const Compound how = query.selects[i]->compound;
        Selected term = std::move(parts[i]);
        for (++i; i < parts.size() && query.selects[i]->compound == Compound::intersect; ++i)
            add(term, parts[i], Compound::intersect);
        if (how == Compound::none)
            out = std::move(term);
        else
            add(out, term.is_plain ? term : wrapped(term), how);
    }
    // A derived stream has no subqueries.
    const bool is_whole_flow = is_flow() && &query == root_ && query.order_by.empty();
    return recursive != nullptr || parts.size() == 1 || is_whole_flow ? out : wrapped(out);
}

Selected Translator::rows(const syntax::Select& select, Scope& scope) {
    std::vector<Values> columns(select.rows[0].size());
    for (const std::vector<const Expr*>& row : select.rows) {
        if (row.size() != columns.size()) fail(row[0]->span.first, "42601", "VALUES lists must all be the same length");
        if (error_) return {};
        for (std::size_t i = 0; i < row.size(); ++i)
            columns[i].push_back(expression(*row[i], scope));
    }
    Selected out;
    const std::string alias = new_alias();
    std::vector<std::string> lines(select.rows.size());
    for (Values& column : columns) {
        const std::string name = concat("column", out.items.size() + 1);
        out.items.push_back({"", name, made(alias + "." + name, unify(column))});
        std::ranges::for_each(column, keep_microseconds);
        for (std::size_t i = 0; i < lines.size(); ++i)
            append_all(lines[i], lines[i].empty() ? "" : ",", column[i].sql);  // blanks would count towards the limit
    }
    for (const std::string& line : lines)
        append_all(out.tail, out.tail.empty() ? "(" : ",(", line, ")");
    out.tail = concat(" FROM (VALUES ", out.tail, ") AS ", alias);
    shape_for_view(select, out.items);
    return out;
}

void Translator::items(const syntax::Select& select, Scope& scope, Selected& out) {
    scope.takes_rows = true;
    for (const syntax::Item& item : select.items) {
        if (bool is_weak = false; item.value != nullptr) {
            out.items.push_back({"", item.alias ? *item.alias : result_name(tree_, *item.value, is_weak),
                                 expression(*item.value, scope)});
            if (scope.returning_item == 0 && !scope.returned.empty()) scope.returning_item = out.items.size();
            if (select.from.empty()) keep_microseconds(out.items.back().value);
            if (stored_) out.items.back().alias = spelled(item, out.items.back().name);
        } else {
            const std::size_t before = out.items.size();
            for (const Field& field :
                 item.table.empty() ? scope.fields : fields_of_table(scope, item.table.back().text))
                if (!field.is_hidden && !(item.table.empty() && field.needs_table))
                    out.items.push_back({.table = {},
                                         .name = field.name,
                                         .value = field.value,
                                         .alias = same_text(field.alias, field.name) ? field.alias : "",
                                         .star = field.star});
            // USING has taken a column from these tables, and has put it first.
            for (const Field& field : scope.fields) {
                if (!field.needs_table || field.star.empty() || !item.table.empty()) continue;
                stored_->freezes_star = true;
                for (Field& one : out.items)
                    if (one.star == field.star) one.star.clear();
            }
            if (out.items.size() == before && !item.table.empty())
                fail(item.span.first, Reason::no_such_table,
                     "missing FROM-clause entry for table \"" + item.table.back().text + "\"");
            if (select.from.empty()) fail(item.span.first, "42601", "SELECT * with no tables specified is not valid");
        }
        if (out.items.size() > items_max)
            fail(item.span.first, "54011", concat("a query can have at most ", items_max, " columns"));
        if (error_) break;
    }
    scope.takes_rows = false;
    shape_for_view(select, out.items);
}

Selected Translator::select(const syntax::Select& select, const syntax::Query* sorted_by, Scope* outer) {
    Scope scope{.outer = outer};
    if (!select.rows.empty()) return rows(select, scope);
    const std::optional<Problem> lack_before = lack_;
    const Source tables = from(select.from, scope);
    Selected out;
    scope.results = &out.items;
    items(select, scope, out);
    std::string sources = tables.sql, keys, windows;
    if (!scope.returned.empty()) append_to_list(sources, scope.returned);
    if (!sources.empty()) out.tail = " FROM " + sources;
    if (select.where != nullptr) out.tail += " WHERE " + condition(*select.where, scope);
    bool groups_returned = false;  // only then PostgreSQL multiplies the rows before it groups them
    for (const Expr* expr : select.group_by) {
        const std::string term = key(*expr, out, scope, true);
        groups_returned = groups_returned || term == std::to_string(scope.returning_item);
        append_to_list(keys, term);
    }
    if (!keys.empty() || select.groups_by_all)
        out.tail += " GROUP BY " + (keys.empty() ? "ALL" : keys) + (select.has_rollup ? " WITH ROLLUP" : "");
    if (select.having != nullptr)
        append_all(out.tail, stored_ ? stored_->clauses.having_words : " HAVING ", condition(*select.having, scope));
    for (const syntax::Window* named : select.windows)
        append_to_list(windows, syntax::quoted_name(named->name) + " AS " + window(*named, scope));
    if (!windows.empty()) out.tail += " WINDOW " + windows;
    if (select.qualify != nullptr) out.tail += " QUALIFY " + condition(*select.qualify, scope);
    if (sorted_by != nullptr) out.tail += sorts(sorted_by->order_by, scope, &out);
    keys.clear();
    for (const Expr* expr : select.distinct_on)
        append_to_list(keys, key(*expr, out, scope, false));
    if (select.is_distinct || !keys.empty()) out.head += keys.empty() ? "DISTINCT " : "DISTINCT ON (" + keys + ") ";
    if (!scope.returned.empty() && !groups_returned && (scope.has_aggregate || !select.group_by.empty()))
        lack(select.span.first, "0A000",
             "a function that returns rows is not supported beside aggregates: call it in FROM. If it takes an "
             "aggregate, compute that in a subquery, as in FROM (SELECT array_agg(x) AS a FROM t) s, unnest(s.a)");
    if (!tables.is_empty) return out;
    lack_ = lack_before;
    if (scope.has_aggregate && select.group_by.empty()) return out;  // one row, of no rows
    for (Field& item : out.items)
        item.value = absent(item.value.type);
    return {.items = std::move(out.items), .tail = " WHERE 0", .is_empty = true};
}

// A number or a bare name may mean a result. In GROUP BY, a column of FROM comes first. But an exact name of either
// comes before one in another letter case.
std::string Translator::key(const Expr& whole, const Selected& of, Scope& scope, bool is_group) {
    const Expr& expr = whole.bare();
    if (expr.kind == Kind::number) {
        const std::size_t position = number_from<std::size_t>(expr.text).value_or(0);
        if (position == 0 || position > of.items.size())
            fail(expr.token, "42P10", "position " + expr.text + " is not in select list");
        return expr.text;
    }
    if (is_group && (expr.is_call("rollup") || expr.is_call("cube") || expr.kind == Kind::row)) {
        std::string keys;
        for (const Expr* part : expr.args) {
            const std::string one = key(*part, of, scope, true);
            append_to_list(keys, expr.kind != Kind::row && part->bare().kind == Kind::row ? "(" + one + ")" : one);
        }
        return expr.kind == Kind::row ? keys : concat(upper_ascii(expr.text), " (", keys, ")");
    }
    for (const bool is_exact : {true, false}) {
        if (expr.kind != Kind::column || expr.path.size() != 1) break;
        const std::string& name = expr.path[0].text;
        const auto item = std::ranges::find_if(
            of.items, [&](const Field& one) { return is_exact ? one.name == name : same_text(one.name, name); });
        if ((is_group || item == of.items.end()) && find_field(expr, scope, is_exact) != nullptr) break;
        if (item == of.items.end()) continue;
        // A new column of a star moves the items behind it, and so does an ALTER of a view.
        if (has_starred_item(of.items) || is_flow())
            return item->star.empty() ? syntax::quoted_if_needed(item->alias) : item->value.sql;
        return std::to_string(item - of.items.begin() + 1);
    }
    const Value value = expression(expr, scope);
    // To SQLite, any whole number would be a position.
    return value.sql.find_first_not_of("(-0123456789)") == std::string::npos ? "NULL" : value.sql;
}

std::string Translator::sorts(const std::vector<syntax::Sort>& sorts, Scope& scope, const Selected* of,
                              bool places_nulls) {
    std::string list;
    // A derived stream is sorted only by event times, which are never NULL.
    const bool may_be_null = places_nulls && (!stored_ || stored_->definition.kind != Definition::Kind::stream);
    for (const syntax::Sort& sort : sorts) {
        append_to_list(list, of != nullptr ? key(*sort.value, *of, scope, false) : expression(*sort.value, scope).sql);
        if (sort.is_descending) list += " DESC";
        if (may_be_null) list += sort.has_nulls_first.value_or(sort.is_descending) ? " NULLS FIRST" : " NULLS LAST";
    }
    return list.empty() ? list : " ORDER BY " + list;
}

std::string Translator::window(const syntax::Window& window, Scope& scope) {
    std::string out = window.base.empty() ? "" : syntax::quoted_name(window.base);
    if (window.is_bare) return out;
    if (!window.partition_by.empty()) out += " PARTITION BY " + joined(expressions(window.partition_by, scope));
    out += concat(sorts(window.order_by, scope), " ", window.unit, window.bounds.size() == 2 ? " BETWEEN" : "");
    for (const syntax::Window::Bound& bound : window.bounds) {
        if (&bound != window.bounds.data()) out += " AND";
        if (bound.distance != nullptr) {
            const Value distance = expression(*bound.distance, scope);
            out += " " + (distance.type != Type::unknown
                              ? distance
                              : convert(distance, window.unit == "RANGE" ? Type::interval : Type::int8))
                             .sql;
        }
        out += " " + bound.words;
    }
    return concat("(", out, window.exclude.empty() ? "" : " EXCLUDE " + window.exclude, ")");
}

}  // namespace weir::pgsql::detail
