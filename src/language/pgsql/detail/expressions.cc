// Names, operators and subqueries.
#include "base/ascii.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/text.h"
#include "pgsql/detail/translator.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "syntax/advice.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::pgsql::detail {
namespace {

using syntax::Kind;
using syntax::Op;

constexpr std::uint32_t parameters_max = 65'535;  // the protocol counts them in 16 bits
// A longer list of constants becomes an argument, which does not count towards the size of the statement.
constexpr std::size_t written_list_bytes_max = 8'000, arguments_max = 100;

constexpr std::string_view no_rows_as_values =
    "a row as a value is not supported here: compare it, or make JSON of it with row_to_json()";

Value number(const std::string& text) {
    const std::optional<std::int64_t> whole = number_from<std::int64_t>(text);
    const Type type = !whole ? Type::numeric : *whole == static_cast<std::int32_t>(*whole) ? Type::int4 : Type::int8;
    return {text.starts_with('-') ? "(" + text + ")" : text, type, text};
}

// As glob_of(), for a pattern that is computed. Control characters stand for what is escaped.
constexpr std::string_view computed_glob =
    "replace(replace(replace(replace(replace(replace(replace(replace(replace(replace(replace(replace($1, $2 || $2, "
    "char(1)), $2 || '%', char(2)), "
    "$2 || '_', char(3)), $2, ''), char(1), $2), '[', '[[]'), '*', '[*]'), '?', '[?]'), '%', '*'), '_', '?'), char(2), "
    "'%'), char(3), '_')";

// Returns the element as JSON, if it is known before the query runs.
std::optional<std::string> constant_in_json(const Value& element) {
    if (element.sql == "NULL") return "null";
    if (!element.constant) return std::nullopt;
    std::string out;
    if (category_of(element.type) == 'S') {
        record::append_json_string(*element.constant, out);
    } else if (const std::size_t quote = element.sql.find('\'');
               is_moment(element.type) && quote != std::string::npos) {
        record::append_json_string(element.sql.substr(quote + 1, element.sql.rfind('\'') - quote - 1), out);
    } else if (category_of(element.type) == 'N' || element.type == Type::boolean) {
        out = element.sql;
        std::erase_if(out, [](char c) { return c == '(' || c == ')'; });
    }
    return record::is_json(out) ? std::optional(std::move(out)) : std::nullopt;
}

// A literal beside jsonb is jsonb too. A prefix such as '[' stays text, where PostgreSQL refuses it.
bool concatenates_jsonb(const Value& left, const Value& right) {
    if (left.type == Type::jsonb) return right.type == Type::jsonb || right.type == Type::unknown;
    if (left.type != Type::unknown || left.parameter != 0 || right.type != Type::jsonb) return false;
    const std::string text = left.constant.value_or("");
    const std::size_t first = text.find_first_not_of(" \t\r\n");
    return record::is_json(text) && (text[first] == '{' || text[first] == '[');
}

// Our engine computes with a literal as a double, unless it meets a DECIMAL. That is faster, and loses nothing of a
// literal such as 100.0 or 2.5. Any other becomes a DECIMAL, so that 50 * 1.1 is not above 55.
void make_exact(Value& number) {
    constexpr std::size_t places_max = 18;
    const std::string text = number.constant.value_or("");
    const std::size_t point = text.find('.');
    if (point == std::string::npos || text.size() - point - 1 > places_max || point > places_max) return;
    // A fraction is binary if its digits are a multiple of 5 to the power of their count.
    const std::string_view places = std::string_view(text).substr(point + 1);
    std::uint64_t fives = 1;
    for (std::size_t i = 0; i < places.size(); ++i)
        fives *= 5;
    if (number_from<std::uint64_t>(places).value_or(0) % fives != 0)
        number.sql = concat("CAST(", number.sql, " AS NUMERIC(", text.size() - 1, ", ", places.size(), "))");
}

}  // namespace

std::string glob_of(std::string_view pattern, std::string_view escape) {
    std::string out;
    for (std::size_t i = 0; i < pattern.size(); ++i) {
        const bool is_escaped =
            !escape.empty() && pattern.substr(i).starts_with(escape) && i + escape.size() < pattern.size();
        i += is_escaped ? escape.size() : 0;
        const char c = pattern[i];
        if (c == '*' || c == '?' || c == '[')
            out += {'[', c, ']'};
        else
            out += is_escaped ? c : c == '%' ? '*' : c == '_' ? '?' : c;
    }
    return out;
}

Value truth(const std::string& sql) {
    return made("(" + sql + ")", Type::boolean);
}

std::string_view sign_of(Op op) {
    constexpr std::pair<Op, std::string_view> signs[] = {
        {Op::equal, " = "},   {Op::not_equal, " <> "},     {Op::less, " < "}, {Op::less_equal, " <= "},
        {Op::greater, " > "}, {Op::greater_equal, " >= "}, {Op::is, " IS "}};
    const auto* found = std::ranges::find(signs, op, &std::pair<Op, std::string_view>::first);
    return found == std::end(signs) ? std::string_view() : found->second;
}

std::vector<Field> fields_of_table(const Scope& scope, const std::string& table) {
    const bool has_exact = std::ranges::count(scope.fields, table, &Field::table) > 0;
    std::vector<Field> fields;
    for (const Field& field : scope.fields)
        if (!field.is_hidden && (has_exact ? field.table == table : same_text(field.table, table)))
            fields.push_back(field);
    return fields;
}

Value Translator::expression(const Expr& expr, Scope& scope) {
    const std::size_t level = expr.kind == Kind::parentheses ? 0 : 1;  // the parser limits those
    depth_ += level;
    Value value = is_within_limits(expr.token, 0) ? of_kind(expr, scope) : Value();
    depth_ -= level;
    hold_as_local_time(expr, value);
    value.token = expr.bare().span.first;
    if (!value.constant && expr.kind != Kind::parentheses) note_respelling(value.sql, expr.span);
    return is_within_limits(expr.token, value.sql.size()) ? value : Value();
}

Values Translator::expressions(const std::vector<const Expr*>& exprs, Scope& scope) {
    Values values;
    values.reserve(exprs.size());
    for (const Expr* expr : exprs)
        values.push_back(expression(*expr, scope));
    return values;
}

std::string Translator::condition(const Expr& expr, Scope& scope) {
    return coerce(expression(expr, scope), Type::boolean).sql;
}

// The binder expands search() later. It needs the plain names of the columns or the relation, without conversions.
Value Translator::search_call(const Expr& expr, Scope& scope) {
    std::string sql = "search(" + coerce(expression(*expr.args[0], scope), Type::text).sql;
    if (session_.time_zone != "UTC") append_all(sql, " AT TIME ZONE ", text_value(session_.time_zone).sql);
    const auto refuse = [this](std::size_t token) {
        return lack(token, "0A000",
                    "on this port, search() reads a stream, a table or a view that its own FROM names, or columns of "
                    "one; move it into the subquery, or correct the name");
    };
    if (expr.args.size() == 1 && (scope.fields.empty() || scope.fields.back().relation.empty()))
        return refuse(expr.token);
    if (expr.args.size() == 1 && scope.fields.front().table != scope.fields.back().table)
        return lack(
            expr.token, "42702",
            concat("in a join, search() must name its relation: search('...', ", scope.fields.back().table, ")"));
    for (const Expr* argument : std::span(expr.args).subspan(1)) {
        const std::vector<syntax::Name>& path = argument->path;
        if (path.empty()) return refuse(argument->token);
        auto field = std::ranges::find_if(scope.fields, [&path](const Field& one) {
            return same_text(one.name, path.back().text) &&
                   (path.size() == 1 || same_text(one.table, path[path.size() - 2].text));
        });
        const bool is_column = field != scope.fields.end();
        if (is_column) (void)column(*argument, scope);  // it may be ambiguous
        if (!is_column) field = std::ranges::find(scope.fields, path.back().text, &Field::table);
        if (field == scope.fields.end() || field->relation.empty()) return refuse(argument->token);
        append_all(sql, ", ", field->relation, ".", syntax::quoted_name(is_column ? field->name : "*"));
    }
    return made(sql + ")", Type::boolean);
}

Value Translator::of_kind(const Expr& expr, Scope& scope) {
    if (std::optional<Value> test = row_test(expr, scope)) return std::move(*test);
    if (std::optional<Value> test = compared_with_clock(expr, scope)) return std::move(*test);
    if (expr.is_call("search") && !expr.args.empty()) return search_call(expr, scope);
    switch (expr.kind) {
        case Kind::null:
            return {};
        case Kind::number:
            return number(expr.text);
        case Kind::string:
        case Kind::field:
            return text_value(expr.text, Type::unknown);
        case Kind::duration: {
            Value length = literal(expr.text, Type::interval, expr.token);
            if (keeps_aliases()) length.sql = expr.text;
            return length;
        }
        case Kind::parameter:
            return parameter(expr);
        case Kind::clock:
            return convert(made("now()", Type::timestamptz), expr.text == "current_date"   ? Type::date
                                                             : expr.text == "current_time" ? Type::time
                                                                                           : Type::timestamptz);
        case Kind::column:
            return column(expr, scope);
        case Kind::parentheses:
        case Kind::collate:
            return expression(*expr.args[0], scope);
        case Kind::choice:
            return choice(expr, scope);
        case Kind::cast:
            return cast(expr, scope);
        case Kind::subquery:
        case Kind::exists:
            return subquery(expr, scope);
        case Kind::in_list:
        case Kind::in_query:
        case Kind::quantified:
            return among(expr, scope);
        default:
            return expr.query != nullptr ? subquery(expr, scope) : operation(expr, arguments(expr, scope), scope);
    }
}

Value Translator::operation(const Expr& expr, Values args, Scope& scope) {
    switch (expr.kind) {
        case Kind::call:
            return is_written_row(expr) ? lack(expr.token, "0A000", std::string(no_rows_as_values))
                                        : call(expr, std::move(args), scope);
        case Kind::binary:
            return binary(expr, std::move(args));
        case Kind::all_of:
        case Kind::any_of:
            for (Value& arg : args)
                arg = coerce(arg, Type::boolean);
            return truth(joined(args, expr.kind == Kind::all_of ? " AND " : " OR "));
        case Kind::is_null:
            return truth(args[0].sql + (expr.is_negated ? " IS NOT NULL" : " IS NULL"));
        case Kind::between:
            if (is_json(make_comparable(args)))
                return truth(fill(expr.is_negated ? "NOT ($1 AND $2)" : "$1 AND $2",
                                  {json_order(expr, Op::greater_equal, args[0], args[1]).sql,
                                   json_order(expr, Op::less_equal, args[0], args[2]).sql}));
            return truth(fill(expr.is_negated ? "$1 NOT BETWEEN $2 AND $3" : "$1 BETWEEN $2 AND $3",
                              {args[0].sql, args[1].sql, args[2].sql}));
        case Kind::unary:
            if (expr.op == Op::logical_not) return truth("NOT " + coerce(args[0], Type::boolean).sql);
            if (expr.op == Op::negate && expr.args[0]->kind == Kind::number) return number("-" + expr.args[0]->text);
            if (has_months(args[0]) && expr.op == Op::negate)
                return made(fill("weir_span(-weir_span_months($1), -weir_span_rest($1))", {as_span(args[0]).sql}),
                            Type::span);
            if (category_of(args[0].type) != 'T')
                args[0] = coerce(args[0], category_of(args[0].type) == 'N' ? args[0].type : Type::numeric);
            return expr.op == Op::unary_plus
                       ? args[0]
                       : made((expr.op == Op::negate ? "(-" : "(~") + args[0].sql + ")", args[0].type);
        case Kind::interval:
            if (expr.text.empty()) return convert(args[0], Type::interval);
            if (args[0].constant) return literal(*args[0].constant + " " + expr.text, Type::interval, expr.token);
            return made(concat("(INTERVAL (", coerce(args[0], Type::float8).sql, ") ", expr.text, ")"), Type::interval);
        case Kind::at_time_zone:
            return at_time_zone(*expr.args[0], args[0], args[1]);
        case Kind::array: {
            // ARRAY['1']::int[] gives its elements their type later.
            const bool is_open = std::ranges::all_of(args, [](const Value& arg) { return arg.type == Type::unknown; });
            Values typed = args;
            const Type type = is_open ? Type::text : unify(typed);
            return array(std::move(typed), type, expr.token);
        }
        case Kind::subscript:
            if (args[0].is_absent) return absent(element_of(args[0].type));
            if (is_json(args[0].type)) return member(args[0], {args[1]}, false, false);
            if (!is_array(args[0].type)) return lack(expr.token, "42804", "only arrays and JSON have subscripts");
            return element(args[0],
                           fill(args[0].starts_at_zero ? "($1 + 1)" : "$1", {coerce(args[1], Type::int4).sql}));
        case Kind::attribute:
            if (std::optional<Value> part = expanded_attribute(expr, args[0])) return std::move(*part);
            [[fallthrough]];
        default:
            return !args.empty() && args[0].is_absent ? absent()
                                                      : lack(expr.token, "0A000", std::string(no_rows_as_values));
    }
}

// It looks only in this scope.
const Field* Translator::find_field(const Expr& column, const Scope& scope, bool is_exact) {
    const std::string& name = column.path.back().text;
    const auto is_same = [is_exact](const std::string& a, const std::string& b) {
        return is_exact ? a == b : same_text(a, b);
    };
    const Field* found = nullptr;
    for (const Field& field : scope.fields) {
        if (!is_same(field.name, name)) continue;
        if (column.path.size() == 1 ? field.needs_table
                                    : !is_same(field.table, column.path[column.path.size() - 2].text))
            continue;
        if (found != nullptr) fail(column.token, "42702", "column reference \"" + name + "\" is ambiguous");
        found = &field;
    }
    for (const Field& field : scope.fields)
        if (found == nullptr && column.path.size() == 1 && field.is_all_of_table && is_same(field.table, name))
            found = &field;
    return found;
}

// The exact name in any scope comes before one in another letter case, which PostgreSQL would not find.
std::pair<const Field*, const Scope*> Translator::find_column(const Expr& column, const Scope& scope) {
    for (const bool is_exact : {true, false})
        for (const Scope* at = &scope; at != nullptr; at = at->outer)
            if (const Field* field = find_field(column, *at, is_exact)) return {field, at};
    return {};
}

Value Translator::column(const Expr& expr, Scope& scope) {
    const std::string& name = expr.path.back().text;
    const bool is_bare = expr.path.size() == 1 && expr.path[0].quote == 0;
    if (is_bare && (name == "true" || name == "false")) return literal(name, Type::boolean, expr.token);
    if (is_bare && has_word("user current_user session_user current_role", name))
        return text_value(session_.user, Type::name);
    if (is_bare && has_word("current_catalog current_schema localtimestamp localtime", name))
        return call({.kind = Kind::call, .token = expr.token, .text = name}, {}, scope);
    if (const auto [field, at] = find_column(expr, scope); field != nullptr) {
        if (at->is_out_of_reach && !field->value.is_absent)
            return lack(expr.token, "0A000",
                        "a LATERAL subquery is not supported: write a join, or a subquery among the results");
        Value value = field->value;
        value.is_column_in_utc = value.type == Type::timestamp && std::ranges::count(results_in_utc_, field->name) > 0;
        return value;
    }
    if (!table_row(expr, scope).empty()) return lack(expr.token, "0A000", std::string(no_rows_as_values));
    if (is_flow() && expr.path.size() == 1 && scope.results != nullptr)
        if (const Field* result = syntax::find_named(*scope.results, name, &Field::name)) return result->value;
    const auto has = [&scope](std::string_view field) {
        return std::ranges::count(scope.fields, field, &Field::name) > 0;
    };
    const bool is_unit =
        is_bare && expr.token >= 2 && tree_.tokens[expr.token - 2].is_one_of({"datediff", "date_diff"});
    const std::string member = syntax::quote_string(name);
    std::vector<std::string> names(scope.fields.size());
    std::ranges::transform(scope.fields, names.begin(), &Field::name);
    const std::string near = has(name) ? "" : nearest(name, names);
    const std::string of_quotes = syntax::advice_on_quotes(tree_.tokens, name);
    const std::string advice = is_unit ? concat(": write the unit in quotes, as in date_diff(", member, ", a, b)")
                               : !near.empty() && edit_distance(name, near) * 3 <= name.size()
                                   ? ": did you mean " + syntax::quoted_if_needed(near) + "?"
                               : !of_quotes.empty() ? ": " + of_quotes
                               : !has("_value")     ? ""
                                                : advice_on_member(name, has("payload") ? "payload" : "_value::jsonb");
    return fail(expr.token, "42703",
                "column " +
                    (expr.path.size() == 1 ? "\"" + name + "\"" : expr.path[expr.path.size() - 2].text + "." + name) +
                    " does not exist" + advice);
}

// A member that no event has is NULL everywhere, so a change must not be advised to ask for one.
std::string Translator::advice_on_member(const std::string& name, std::string_view event) const {
    std::vector<std::string> members;
    bool is_known = false;
    for (const Relation* relation : read_) {
        if (error_ || !relation->has_hidden_columns || !session_.members) continue;
        std::ranges::copy(session_.members(relation->name), std::back_inserter(members));
        is_known = is_known || (root_ == nullptr && event == "payload" && session_.has_member &&
                                session_.has_member(relation->name, name));
    }
    const auto read = [event](const std::string& member) {
        return concat(event, " ->> ", syntax::quote_string(member));
    };
    if (!is_known && std::ranges::count(members, name) == 0) {
        const std::string near = nearest(name, members);
        if (!near.empty() && edit_distance(name, near) <= 2) return concat(": did you mean ", read(near), "?");
        if (root_ == nullptr && session_.members) return ", and no recent event has such a member";
    }
    return ": for a member of the event, write " + read(name);
}

// The argument of counter_rate() and its relatives is a member of the event, unless a column has its name.
std::optional<Value> Translator::counter_member(const Expr& name, Scope& scope) {
    if (name.kind != Kind::column || find_column(name, scope).first != nullptr) return std::nullopt;
    Expr event = name;
    event.path.back() = {"payload"};
    const Field* field = find_field(event, scope, false);
    if (field == nullptr || !is_json(field->value.type)) return std::nullopt;
    return made(concat("(", field->value.sql, " ->> ", syntax::quote_string("$." + name.path.back().text), ")"),
                Type::float8);
}

Value Translator::parameter(const Expr& expr) {
    if (expr.text.starts_with('@')) return {.argument_name = expr.text.substr(1)};
    if (stored_ && expr.text.starts_with(':')) {
        const auto* declared =
            syntax::find_named(stored_->definition.parameters, expr.text, &std::pair<std::string, Type>::first);
        return made(expr.text, declared == nullptr ? Type::unknown : declared->second);
    }
    const std::uint32_t place = number_from<std::uint32_t>(std::string_view(expr.text).substr(1)).value_or(0);
    if (place == 0 || place > parameters_max)
        return fail(expr.token, Reason::no_such_parameter, "there is no parameter " + expr.text);
    if (place > parameters_.size()) parameters_.resize(place);
    const Parameter& given = parameters_[place - 1];
    Value value = given.value ? text_value(*given.value, Type::unknown) : Value();
    value.parameter = place;
    value.token = expr.token;
    if (given.type == Type::unknown) return value;
    if (find_type(given.type) == nullptr)
        return lack(expr.token, "0A000", "the type of parameter " + expr.text + " is not supported");
    return convert(value, given.type);
}

Value Translator::choice(const Expr& expr, Scope& scope) {
    const Values args = expressions(expr.args, scope);
    Values tests, results;
    if (expr.has_subject) tests.push_back(args[0]);
    for (std::size_t i = tests.size(); i + 1 < args.size(); i += 2) {
        tests.push_back(expr.has_subject ? args[i] : coerce(args[i], Type::boolean));
        results.push_back(args[i + 1]);
    }
    const std::size_t count = results.size();
    if (expr.has_else) results.push_back(args.back());
    unify(tests);
    const Type type = unify(results);
    std::string sql = expr.has_subject ? "(CASE " + tests[0].sql : "(CASE";
    for (std::size_t i = 0; i < count; ++i)
        sql += concat(" WHEN ", tests[i + (expr.has_subject ? 1 : 0)].sql, " THEN ", results[i].sql);
    return made(sql + (expr.has_else ? " ELSE " + results.back().sql : "") + " END)", type);
}

Value Translator::subquery(const Expr& expr, Scope& scope) {
    Selected inner = query(*expr.query, &scope);
    if (expr.kind == Kind::exists) return truth(inner.is_empty ? "0" : "EXISTS (" + inner.sql() + ")");
    if (inner.items.size() != 1) return fail(expr.token, "42601", "subquery must return only one column");
    if (expr.kind == Kind::subquery && inner.is_empty) return absent(inner.items[0].value.type);
    settle(inner);
    const Type type = inner.items[0].value.type;
    if (expr.kind == Kind::subquery) return made("(" + inner.sql() + ")", type);
    if (inner.is_empty || array_of(type) == Type::unknown) return array({}, type, expr.token);
    return made(fill("(SELECT json_group_array($1) FROM ($2))", {printed_name(inner.items, 0), inner.sql()}),
                array_of(type));
}

Value Translator::array(Values elements, Type type, std::size_t token) {
    if (array_of(type) == Type::unknown)
        return lack(token, "0A000", "arrays of " + name_of(type) + " are not supported");
    Values typed = elements;
    bool is_constant = true;  // it can be written as JSON now, which has no limit on the count of arguments
    std::string json = "[";
    for (Value& one : typed) {
        if (one.parameter == 0 || one.type != Type::unknown) one = convert(one, type);
        const std::optional<std::string> written = is_constant ? constant_in_json(one) : std::nullopt;
        is_constant = written.has_value();
        if (written) append_all(json, json.size() == 1 ? "" : ",", *written);
    }
    json += ']';
    Value out{.type = array_of(type), .elements = std::move(elements)};
    if (is_constant && root_ != nullptr && !stored_ && json.size() > written_list_bytes_max &&
        arguments_.size() < arguments_max) {
        printed_bytes_ += json.size();
        auto same = std::ranges::find(arguments_, json);
        if (same == arguments_.end()) same = arguments_.insert(same, std::move(json));
        out.sql = concat("json(?", same - arguments_.begin() + 1, ")");
    } else {
        out.sql = is_constant ? "json(" + syntax::quote_string(json) + ")" : "json_array(" + joined(typed) + ")";
    }
    return out;
}

Value Translator::element(const Value& array, const std::string& place) {
    const Type type = element_of(array.type);
    const std::string path = fill("('$[' || (CASE WHEN $1 > 0 THEN $1 - 1 END) || ']')", {place});
    // Only behind ->> does a cast get all digits of a number.
    return from_json(fill(type == Type::numeric ? "$1 ->> $2" : "json_extract($1, $2)", {array.sql, path}), type);
}

// IN, ANY and ALL
Value Translator::among(const Expr& expr, Scope& scope) {
    const bool is_all = expr.kind == Kind::quantified ? expr.text == "all" : expr.is_negated;
    const bool is_in = expr.kind != Kind::quantified || expr.op == (is_all ? Op::not_equal : Op::equal);
    const std::string in = is_all ? " NOT IN (" : " IN (";
    const Expr& sought = expr.args[0]->bare();
    if (expr.query != nullptr) {
        Values left = expressions(is_written_row(sought) ? sought.args : expr.args, scope);
        Selected inner = query(*expr.query, &scope);
        if (inner.items.size() != left.size())
            return fail(expr.token, "42601", "the subquery has another number of columns");
        if (inner.is_empty) return truth(is_all ? "1" : "0");
        if (!is_in)
            return lack(expr.token, "0A000",
                        "of a subquery, only = ANY and <> ALL are supported: compare with min() or max()");
        for (std::size_t i = 0; i < left.size(); ++i) {
            Values both = {left[i], inner.items[i].value};
            make_comparable(both);
            left[i] = both[0];
            inner.items[i].value = both[1];
        }
        return truth(concat("(", joined(left), ")", in, inner.sql(), ")"));
    }
    Values values = expressions(expr.args, scope);
    if (expr.kind == Kind::quantified) {
        Value list = std::move(values.back());
        values.pop_back();
        if (list.type == Type::unknown)
            list = convert(list, array_of(values[0].type == Type::unknown ? Type::text : values[0].type));
        if (list.is_absent) return absent(Type::boolean);
        if (!is_array(list.type)) return lack(list.token, "42809", "ANY and ALL need an array or a subquery");
        if (list.elements && is_in && list.sql.starts_with("json(?")) {
            // The elements get the common type first: dates become times in the session's zone.
            Values both = {values[0], made("NULL", element_of(list.type))};
            list = convert(list, array_of(unify(both)));
            list.elements.reset();
        }
        if (!list.elements) {
            values.push_back(from_json("value", element_of(list.type)));
            unify(values);
            if (!is_in && list.parameter == 0)
                return lack(expr.token, "0A000", "of a computed array, only = ANY and <> ALL are supported");
            if (list.sql == "NULL") return made("NULL", Type::boolean);
            return truth(concat(values[0].sql, in, "SELECT ", values[1].sql, " FROM ", each_element(list), ")"));
        }
        for (const Value& one : *list.elements)
            values.push_back(convert(one, element_of(list.type)));
    }
    make_comparable(values);
    const Value left = values[0];
    values.erase(values.begin());
    if (is_in) return truth(concat(left.sql, in, joined(values), ")"));
    for (Value& value : values)
        value = binary(expr, {left, value});
    return truth(values.empty() ? (is_all ? "1" : "0") : joined(values, is_all ? " AND " : " OR "));
}

Value Translator::no_operator(const Expr& expr, const Value& left, const Value& right) {
    const bool removes_key = expr.is(Op::subtract) && is_json(left.type);
    return lack(
        expr.token, "42883",
        concat("operator does not exist: ", name_of(left.type), " ", tree_.tokens[expr.token].text, " ",
               name_of(right.type), removes_key ? ": " + advice_on("jsonb-key", syntax::Dialect::postgres) : ""));
}

Value Translator::binary(const Expr& expr, Values args) {
    const Value &left = args[0], &right = args[1];
    switch (expr.op) {
        case Op::equal:
        case Op::not_equal:
        case Op::less:
        case Op::less_equal:
        case Op::greater:
        case Op::greater_equal:
        case Op::is:
            return comparison(expr, std::move(args));
        case Op::like:
        case Op::glob:
        case Op::ilike:
        case Op::regexp:
        case Op::iregexp:
            return pattern(expr, std::move(args));
        case Op::concat:
            if (left.is_absent || right.is_absent)
                return absent(is_array(left.type) ? left.type : is_array(right.type) ? right.type : Type::text);
            if (concatenates_jsonb(left, right))
                return made(fill("json(weir_json_concat($1, $2))",
                                 {coerce(left, Type::jsonb).sql, coerce(right, Type::jsonb).sql}),
                            Type::jsonb);
            // Released programs pass a prefix here, and a result's type cannot depend on a parameter's value.
            if (left.parameter != 0 && (left.type == Type::unknown || left.type == Type::text) &&
                right.type == Type::jsonb)
                return made(fill("iif(json_valid($1) AND ltrim($1) GLOB '[[{]*', weir_json_concat($1, $2), $1 || $3)",
                                 {convert(left, Type::text).sql, right.sql, convert(right, Type::text).sql}),
                            Type::text);
            if (is_array(left.type) || is_array(right.type) || (is_json(left.type) && category_of(right.type) != 'S'))
                return lack(
                    expr.token, "0A000",
                    "|| of arrays or of JSON is supported only between two jsonb values: use to_jsonb() on both sides");
            if ((left.type == Type::bytea || right.type == Type::bytea) &&
                std::ranges::all_of(
                    args, [](const Value& arg) { return arg.type == Type::bytea || arg.type == Type::unknown; }))
                return made(
                    concat("CAST(", coerce(left, Type::bytea).sql, " || ", coerce(right, Type::bytea).sql, " AS BLOB)"),
                    Type::bytea);
            for (Value& arg : args)
                arg = convert(arg, Type::text);
            if (left.constant && right.constant) return text_value(*left.constant + *right.constant);
            return made(concat("(",
                               expr.args[0]->is(Op::concat) && left.sql.starts_with('(')
                                   ? left.sql.substr(1, left.sql.size() - 2)
                                   : left.sql,
                               " || ", right.sql, ")"),
                        Type::text);
        case Op::member:
        case Op::member_value:
            return member(left, {right}, expr.op == Op::member_value, false);
        case Op::path:
        case Op::path_value: {
            const Value path = coerce(right, array_of(Type::text));
            if (!path.elements && path.parameter == 0)
                return lack(right.token, "0A000", "a computed path is not supported");
            const Values steps = path.elements.value_or(Values());
            if (!tree_.tokens[expr.token].is("#-")) return member(left, steps, expr.op == Op::path_value, true);
            const Value whole = coerce(left, Type::jsonb);
            return steps.empty()
                       ? whole
                       : made(fill("json_remove($1, $2)", {whole.sql, json_path(whole, steps, true)}), Type::jsonb);
        }
        case Op::has_member:
            return truth(coerce(left, Type::jsonb).sql + " ? " + coerce(right, Type::text).sql);
        case Op::contains:
        case Op::contained_in:
            if (const Type type = unify(args); !is_json(type) && !is_array(type)) return no_operator(expr, left, right);
            return truth(left.sql + (expr.op == Op::contains ? " @> " : " <@ ") + right.sql);
        default:
            return arithmetic(expr, left, right);
    }
}

Type Translator::make_comparable(Values& values) {
    const Values given = view_ || (is_flow() && local("").empty()) ? values : Values();
    const Type type = unify(values);
    // The binder compares a date with a time. With a cast, a flow could not take current_date as its clock.
    for (std::size_t i = 0; i < given.size(); ++i)
        if (given[i].type == Type::date) values[i].sql = given[i].sql;
    if (type != Type::span) return type;
    for (Value& value : values)
        value = convert(value, Type::interval);
    return Type::interval;
}

Value Translator::regex(const Value& pattern, const Value& flags) {
    // To PostgreSQL the dot matches a line break, unless a flag says otherwise.
    Value text = coerce(pattern, Type::text);
    if (flags.constant.value_or("").find_first_of("mn") != std::string::npos) return text;
    if (!text.constant) return made("('(?s)' || " + text.sql + ")", Type::text);
    return text.constant->find('.') == std::string::npos ? text : text_value("(?s)" + *text.constant);
}

Value Translator::comparison(const Expr& expr, Values args) {
    if (expr.op == Op::is && args[1].sql == "NULL" && args[1].parameter == 0)
        return truth(args[0].sql + (expr.is_negated ? " IS NOT NULL" : " IS NULL"));
    // A function is its name here, and no function is 0.
    if (args[0].type == Type::regproc && args[1].constant == "0") args[1] = text_value("-");
    const char a = category_of(args[0].type), b = category_of(args[1].type);
    if (a != b && a != 'X' && b != 'X') return no_operator(expr, args[0], args[1]);
    const bool is_equality = expr.op == Op::equal || expr.op == Op::not_equal;
    if (is_equality && !args[0].member.empty() && args[1].constant && !has_word("true false 1 0", *args[1].constant))
        args[0].sql = "CAST(" + args[0].member + " AS TEXT)";
    if (is_json(make_comparable(args))) {
        if (!is_equality && expr.op != Op::is) return json_order(expr, expr.op, args[0], args[1]);
        for (Value& arg : args)
            arg.sql = "json(" + arg.sql + ")";
    }
    // The binder refuses `= NULL`, which must not hit a parameter or a value that is only known to be NULL.
    for (std::size_t side = 0; is_equality && side < 2; ++side)
        if (args[side].sql == "NULL" && (expr.args.size() != 2 || expr.args[side]->kind != Kind::null))
            args[side].sql = "(NULL)";
    return truth(joined(args, expr.op == Op::is && expr.is_negated ? " IS NOT " : sign_of(expr.op)));
}

// jsonb sorts by kind first: an empty array, null, strings, numbers, false, true, other arrays, objects.
Value Translator::json_order(const Expr& expr, Op op, const Value& left, const Value& right) {
    const auto is_scalar = [](const Value& value) {
        if (!value.constant) return value.sql == "NULL";
        return !trimmed(*value.constant).starts_with('[') && !trimmed(*value.constant).starts_with('{');
    };
    if (!is_scalar(left) && !is_scalar(right))
        return lack(expr.token, "0A000",
                    "JSON has an order only beside a constant that is no array or object: cast the values");
    constexpr std::string_view rank =
        "(CASE json_type($1) WHEN 'null' THEN 1 WHEN 'text' THEN 2 WHEN 'integer' THEN 3 WHEN 'real' THEN 3 "
        "WHEN 'false' THEN 4 WHEN 'true' THEN 5 WHEN 'array' THEN 6 * (json_array_length($1) > 0) WHEN 'object' THEN 7 "
        "END)";
    return truth(
        fill("CASE WHEN $4 = 2 AND $5 = 2 THEN CAST($1 ->> '$' AS TEXT)$3CAST($2 ->> '$' AS TEXT) "
             "WHEN $4 = 3 AND $5 = 3 THEN CAST($1 ->> '$' AS NUMERIC)$3CAST($2 ->> '$' AS NUMERIC) "
             "ELSE $4$3$5 END",
             {left.sql, right.sql, sign_of(op), fill(rank, {left.sql}), fill(rank, {right.sql})}));
}

Value Translator::pattern(const Expr& expr, Values args) {
    if (args.size() == 2) args.push_back(text_value("\\"));
    for (Value& arg : args)
        arg = coerce(arg, Type::text);
    const std::string left = args[0].sql + (expr.is_negated ? " NOT " : " ");
    if (expr.op == Op::regexp || expr.op == Op::iregexp)
        return truth(args[0].sql + (expr.is_negated ? " !~" : " ~") + (expr.op == Op::iregexp ? "* " : " ") +
                     regex(args[1]).sql);
    if (expr.op == Op::glob) return truth(left + "GLOB " + args[1].sql);
    if (expr.op == Op::ilike)
        return truth(concat(left, "LIKE ", args[1].sql, args[2].constant == "" ? "" : " ESCAPE " + args[2].sql));
    if (args[1].constant && args[2].constant)
        return truth(left + "GLOB " + syntax::quote_string(glob_of(*args[1].constant, *args[2].constant)));
    return truth(left + "GLOB " + fill(computed_glob, {args[1].sql, args[2].constant == "" ? "char(4)" : args[2].sql}));
}

Value Translator::arithmetic(const Expr& expr, Value left, Value right) {
    const auto is_timely = [](const Value& value) {
        return is_moment(value.type) || category_of(value.type) == 'T' || value.type == Type::time;
    };
    if (is_timely(left) || is_timely(right)) return time_arithmetic(expr, std::move(left), std::move(right));
    if (left.type == Type::unknown && right.type == Type::unknown) left = convert(left, Type::numeric);
    for (const Value* side : {&left, &right})
        if (category_of(side->type) != 'N' && side->type != Type::unknown) return no_operator(expr, left, right);
    Values both = {left, right};
    const Type type = unify(both);
    for (Value& side : both)
        if (type == Type::numeric && expr.op != Op::power) make_exact(side);
    if (expr.op == Op::power) return made("pow(" + joined(both) + ")", type == Type::numeric ? type : Type::float8);
    // `n * 1.0 / 3` asks for a numeric quotient, and a double holds only its dividend exactly.
    const auto has_point = [](const Expr* factor) {
        return factor->kind == Kind::number && factor->text.find('.') != std::string::npos;
    };
    if (type == Type::numeric && expr.op == Op::divide && !expr.args.empty() &&
        expr.args[0]->bare().op == Op::multiply && std::ranges::any_of(expr.args[0]->bare().args, has_point))
        return made(fill("(CAST($1 AS DECIMAL) / $2)", {both[0].sql, both[1].sql}), type);
    if (!is_integer(type) && expr.op == Op::divide)
        return made(
            fill(type == Type::numeric ? "($1 * 1.0 / $2)" : "(CAST($1 AS REAL) / $2)", {both[0].sql, both[1].sql}),
            type);
    if (!is_integer(type) && expr.op == Op::remainder) return made("mod(" + joined(both) + ")", type);
    // Our own division keeps the fraction of a sum, also where that comes from a subquery or a view.
    for (Value& side : both)
        if (expr.op == Op::divide && !side.constant) side.sql = concat("CAST(", side.sql, " AS INTEGER)");
    // A long sum would be too deep for SQLite with all of its parentheses.
    constexpr std::uint32_t short_chain_max = 16;
    const bool is_sum = expr.op == Op::add || expr.op == Op::subtract;
    const bool goes_on = is_sum && expr.height > short_chain_max && left.is_sum && left.sql == both[0].sql &&
                         expr.args[0]->bare().kind == Kind::binary;
    if ((goes_on || (expr.op == Op::add && expr.args[0]->is(Op::add))) && both[0].sql.starts_with('('))
        both[0].sql = both[0].sql.substr(1, both[0].sql.size() - 2);
    Value out = made("(" + joined(both, concat(" ", tree_.tokens[expr.token].text, " ")) + ")", type);
    out.is_sum = is_sum;
    return out;
}

// In a path, a step that is a number means an element of an array, or a key of an object.
std::string Translator::json_path(const Value& whole, const Values& steps, bool is_path) {
    std::string path = "$", computed;
    for (const Value& given : steps) {
        const Value step = coerce(given, is_integer(given.type) ? Type::int8 : Type::text);
        const std::string text = step.constant.value_or("");
        const std::string element = (text.starts_with('-') ? "[#" : "[") + text + "]";
        if (!is_within_limits(given.token, computed.size())) return {};
        if (!step.constant)
            computed += syntax::quote_string(std::exchange(path, "")) +
                        fill(is_integer(step.type) ? " || iif($1 < 0, '[#', '[') || $1 || ']' || "
                                                   : " || '.\"' || $1 || '\"' || ",
                             {step.sql});
        else if (is_integer(step.type))
            path += element;
        else if (is_path && number_from<std::int32_t>(text))
            computed = fill(R"($2 || iif(json_type($1, $2) = 'object', '."$3"', '$4') || )",
                            {whole.sql, computed + syntax::quote_string(std::exchange(path, "")), text, element});
        else if (!is_path && text.starts_with('$'))
            path = text;
        else if (text.find('"') != std::string::npos)
            return lack(given.token, "0A000", "a key with a double quote is not supported").sql;
        else
            path += ".\"" + text + "\"";
    }
    return computed.empty() ? syntax::quote_string(path) : concat("(", computed, syntax::quote_string(path), ")");
}

Value Translator::member(const Value& document, const Values& steps, bool as_text, bool is_path) {
    const Value whole = coerce(document, document.type == Type::json ? Type::json : Type::jsonb);
    const std::string path = json_path(whole, steps, is_path);
    if (!as_text) return made(concat("(", whole.sql, " -> ", path, ")"), whole.type);
    // Scans know this form, and read it from column files.
    Value out =
        made(fill("(CASE json_type($1 -> $2) WHEN 'true' THEN 'true' WHEN 'false' THEN 'false' ELSE CAST($1 ->> "
                  "$2 AS TEXT) END)",
                  {whole.sql, path}),
             Type::text);
    out.member = concat("(", whole.sql, " ->> ", path, ")");
    return out;
}

}  // namespace weir::pgsql::detail
