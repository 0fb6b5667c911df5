// Rows as values: (a, b), ROW(a, b), and the name of a table. They can be compared, counted and made JSON.
//
// SQLite cannot pass a row on as one value, so a row exists only during the translation.
#include "pgsql/detail/translator.h"

#include <algorithm>
#include <utility>

namespace weir::pgsql::detail {
namespace {

using syntax::Kind;
using syntax::Op;

constexpr std::size_t members_per_call = 15;  // a function of our SQL takes 32 arguments

constexpr std::string_view json_makers =
    "row_to_json array_to_json to_json to_jsonb json_agg jsonb_agg json_object_agg jsonb_object_agg json_build_object "
    "jsonb_build_object json_build_array jsonb_build_array";

}  // namespace

bool is_written_row(const Expr& expr) {
    return expr.bare().kind == Kind::row || expr.bare().is_call("row");
}

std::vector<Field> Translator::table_row(const Expr& whole, const Scope& scope) {
    const Expr& expr = whole.bare();
    std::vector<Field> row;
    if (expr.kind != Kind::column || expr.path.size() != 1 || find_column(expr, scope).first != nullptr) return row;
    for (const Scope* at = &scope; at != nullptr && row.empty(); at = at->outer)
        if (!at->is_out_of_reach) row = fields_of_table(*at, expr.path[0].text);
    return row;
}

Value Translator::compared_rows(const Expr& expr, Op op, const Values& left, const Expr& other, Scope& scope) {
    if (!is_written_row(other))
        return lack(other.span.first, "0A000",
                    "comparing a row with this is not supported: write another row, or IN (SELECT ...)");
    const Values right = expressions(other.bare().args, scope);
    if (right.size() != left.size()) return fail(expr.token, "42601", "unequal number of entries in row expressions");
    const auto compared = [&](Op how, std::size_t i) {
        return comparison({.kind = Kind::binary, .op = how, .token = expr.token}, {left[i], right[i]});
    };
    if (op == Op::equal || op == Op::not_equal || op == Op::is) {
        Values all;
        for (std::size_t i = 0; i < left.size(); ++i)
            all.push_back(compared(op, i));
        return truth(joined(all, op == Op::not_equal ? " OR " : " AND "));
    }
    // The first column has a condition of its own, by which a scan can leave rows out.
    const bool is_less = op == Op::less || op == Op::less_equal;
    Value rest = compared(op, left.size() - 1);
    for (std::size_t i = left.size() - 1; i-- > 0 && is_within_limits(expr.token, rest.sql.size());)
        rest = truth(fill("$1 AND ($2 OR $3)", {compared(is_less ? Op::less_equal : Op::greater_equal, i).sql,
                                                compared(is_less ? Op::less : Op::greater, i).sql, rest.sql}));
    return rest;
}

Value Translator::row_among(const Expr& expr, Values left, Scope& scope) {
    std::vector<Values> columns;
    for (Value& value : left)
        columns.push_back({std::move(value)});
    for (const Expr* other : std::span(expr.args).subspan(1)) {
        if (!is_written_row(*other) || other->bare().args.size() != columns.size())
            return fail(other->span.first, "42601", "unequal number of entries in row expressions");
        for (std::size_t i = 0; i < columns.size(); ++i)
            columns[i].push_back(expression(*other->bare().args[i], scope));
    }
    std::vector<std::string> rows(expr.args.size());
    for (Values& column : columns) {
        make_comparable(column);
        for (std::size_t i = 0; i < rows.size(); ++i)
            append_all(rows[i], rows[i].empty() ? "" : ", ", column[i].sql);
    }
    std::string list;
    for (std::size_t i = 1; i < rows.size(); ++i)
        append_all(list, i == 1 ? "(" : ", (", rows[i], ")");
    return truth(concat("(", rows[0], expr.is_negated ? ") NOT IN (VALUES " : ") IN (VALUES ", list, ")"));
}

std::optional<Value> Translator::row_test(const Expr& expr, Scope& scope) {
    const bool tests_null = expr.kind == Kind::is_null || (expr.is(Op::is) && expr.args[1]->kind == Kind::null);
    const bool compares = expr.kind == Kind::binary && !sign_of(expr.op).empty();
    if (!tests_null && !compares && expr.kind != Kind::between && expr.kind != Kind::in_list) return std::nullopt;
    Values left;
    if (is_written_row(*expr.args[0])) left = expressions(expr.args[0]->bare().args, scope);
    for (const Field& field : tests_null ? table_row(*expr.args[0], scope) : std::vector<Field>())
        left.push_back(field.value);
    if (left.empty()) return std::nullopt;
    if (tests_null) {
        for (Value& value : left)
            value.sql += expr.is_negated ? " IS NOT NULL" : " IS NULL";
        return truth(joined(left, " AND "));
    }
    if (expr.kind == Kind::in_list) return row_among(expr, std::move(left), scope);
    const Value holds = compares ? compared_rows(expr, expr.op, left, *expr.args[1], scope)
                                 : truth(compared_rows(expr, Op::greater_equal, left, *expr.args[1], scope).sql +
                                         " AND " + compared_rows(expr, Op::less_equal, left, *expr.args[2], scope).sql);
    return expr.is_negated ? truth("NOT " + holds.sql) : holds;
}

Value Translator::in_json(const Value& value) {
    const auto as = [&value](std::string_view form) { return made(fill(form, {value.sql}), Type::json); };
    if (value.is_absent) return value;
    if (value.type == Type::boolean) return as("json(CASE $1 WHEN 1 THEN 'true' WHEN 0 THEN 'false' END)");
    if (is_array(value.type)) return as("json($1)");
    if (value.type == Type::timestamp || value.type == Type::timestamptz) {
        const std::string text = fill("replace($1, ' ', 'T')", {as_text(value).sql});
        return made(
            value.type == Type::timestamp ? text : fill(R"(regexp_replace($1, '([+-]\d\d)$', '\1:00'))", {text}),
            Type::text);
    }
    return value.type == Type::bytea || category_of(value.type) == 'T' ? as_text(value) : value;
}

// A row that an outer join has not found is NULL. It is told from the others by having only NULLs.
std::string Translator::if_found(const std::vector<Field>& row, const std::string& sql) {
    if (!row[0].is_optional) return sql;
    Values tests;
    for (const Field& field : row)
        tests.push_back(made(field.value.sql + " IS NOT NULL", Type::boolean));
    return fill("(CASE WHEN $1 THEN $2 END)", {joined(tests, " OR "), sql});
}

Value Translator::json_of_row(const std::vector<Field>& row, std::size_t token) {
    std::string sql = "json_object(";
    for (std::size_t i = 0; i < row.size(); ++i) {
        const std::string& name = row[i].name;
        if (i >= members_per_call && name.find('"') != std::string::npos)
            return lack(token, "0A000", "a key with a double quote is not supported");
        if (i > 0 && i % members_per_call == 0) sql = concat("json_insert(", sql, ")");
        append_all(sql, i == 0 ? "" : ", ", syntax::quote_string(i < members_per_call ? name : "$.\"" + name + "\""),
                   ", ", in_json(row[i].value).sql);
    }
    return made(if_found(row, sql + ")"), Type::json);
}

Value Translator::json_argument(const Expr& whole, Scope& scope) {
    const Expr& expr = whole.bare();
    std::vector<Field> row = table_row(expr, scope);
    if (!is_within_limits(expr.token, 0)) return {};
    ++depth_;
    for (std::size_t i = 0; is_written_row(expr) && i < expr.args.size(); ++i)
        row.push_back({"", concat("f", i + 1), json_argument(*expr.args[i], scope)});
    const bool gathers_rows = expr.is_call("array_agg") && expr.args.size() == 1 &&
                              (is_written_row(*expr.args[0]) || !table_row(*expr.args[0], scope).empty());
    Value value = !row.empty()   ? json_of_row(row, expr.token)
                  : gathers_rows ? call(expr, {json_argument(*expr.args[0], scope)}, scope)
                                 : in_json(expression(expr, scope));
    --depth_;
    return value;
}

Values Translator::arguments(const Expr& expr, Scope& scope) {
    if (expr.kind != Kind::call) return expressions(expr.args, scope);
    const bool makes_json = has_word(json_makers, expr.text);
    // Prometheus's function names are listed so that their error is "unknown function" with advice, not "unknown
    // column".
    if (expr.args.size() == 1 && has_word("counter_rate counter_increase rate irate increase", expr.text))
        if (std::optional<Value> counter = counter_member(*expr.args[0], scope)) return {std::move(*counter)};
    Values values;
    for (const Expr* arg : expr.args) {
        const bool is_key = values.size() % 2 == 0 && expr.text.find("object") != std::string::npos;
        const bool is_counted = expr.text == "count" && (is_written_row(*arg) || !table_row(*arg, scope).empty());
        values.push_back((makes_json && !is_key) || is_counted ? json_argument(*arg, scope) : expression(*arg, scope));
    }
    return values;
}

}  // namespace weir::pgsql::detail
