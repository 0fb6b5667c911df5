// Functions. Those of our own table (types/functions.h) keep their names, and take their types from it. This file has
// the ones whose name, type or meaning is another in PostgreSQL.
#include "base/ascii.h"
#include "base/check.h"
#include "base/number_text.h"
#include "binder/draws.h"
#include "pgsql/detail/translator.h"
#include "record/time.h"
#include "record/time_math.h"
#include "syntax/advice.h"
#include "types/functions.h"

#include <algorithm>
#include <utility>

namespace weir::pgsql::detail {
namespace {

// `takes` has a letter for each argument: t text, i integer, f float8, n any number, b boolean, j JSON, a an array, o
// oid, and . anything. Those behind a | can be left out, and a * at the end repeats the last. In `form`, $1 is the
// first argument, $0 are all with DISTINCT and ORDER BY, and $> is FILTER and OVER. Without a form, it is our function
// of that name.
struct Call {
    std::string_view names;
    std::string_view takes;
    Type gives;
    std::string_view form = {};
};

constexpr Call calls[] = {
    {"length char_length character_length", "t", Type::int4, "length($1)"},
    {"length", ".", Type::int4},
    {"octet_length", ".", Type::int4, "length(CAST($1 AS BLOB))"},
    {"strpos", "tt", Type::int4, "instr($1, $2)"},
    {"position", "tt", Type::int4, "instr($2, $1)"},
    {"ascii", "t", Type::int4, "unicode($1)"},
    {"btrim", "t|t", Type::text, "trim($0)"},
    {"left right", "ti", Type::text},
    {"substring", "tt", Type::text, "weir_regexp_substring($1, $2)"},
    {"decode", "tt", Type::bytea, "weir_decode($1, $2)"},
    {"substr substring", "ti", Type::text, "substr($1, max($2, 1))"},
    {"substr substring", "tii", Type::text, "substr($1, max($2, 1), max($3 + min($2, 1) - 1, 0))"},
    {"regexp_substr", "tt", Type::text},
    {"quote_literal", "t", Type::text, "('''' || replace($1, '''', '''''') || '''')"},
    {"log", "f", Type::float8, "log10($1)"},
    {"round", "ni", Type::numeric},
    {"trunc", "ni", Type::numeric, "trunc(CAST($1 AS NUMERIC), $2)"},
    {"div", "nn", Type::numeric, "trunc(CAST($1 AS NUMERIC) / $2)"},
    {"width_bucket", "fffi", Type::int4,
     "max(min(CAST(floor(($1 - $2) * 1.0 * $4 / ($3 - $2)) AS INTEGER) + 1, $4 + 1), 0)"},
    {"ntile", "i", Type::int4},
    {"grouping", ".*", Type::int4},
    {"bool_and bool_or every", "b", Type::boolean},
    {"stddev variance", "n", Type::float8},
    {"uniq approx_count_distinct", ".", Type::int8, "count(DISTINCT $1)$>"},
    // These count only the rows that have both values, which is what adding 0 times the other one does.
    {"regr_count", "nn", Type::int8, "count($1 + $2)$>"},
    {"regr_avgx", "ff", Type::float8, "avg($2 + 0.0 * $1)$>"},
    {"regr_avgy", "ff", Type::float8, "avg($1 + 0.0 * $2)$>"},
    {"regr_sxx", "ff", Type::float8, "(var_pop($2 + 0 * $1)$> * count($1 + $2)$>)"},
    {"regr_syy", "ff", Type::float8, "(var_pop($1 + 0 * $2)$> * count($1 + $2)$>)"},
    {"regr_sxy", "ff", Type::float8, "(covar_pop($1, $2)$> * count($1 + $2)$>)"},
    {"regr_slope", "ff", Type::float8, "(covar_pop($1, $2)$> / var_pop($2 + 0 * $1)$>)"},
    {"regr_intercept", "ff", Type::float8,
     "(avg($1 + 0.0 * $2)$> - covar_pop($1, $2)$> / var_pop($2 + 0 * $1)$> * avg($2 + 0.0 * $1)$>)"},
    {"regr_r2", "ff", Type::float8,
     "(CASE WHEN var_pop($2 + 0 * $1)$> > 0 THEN coalesce(pow(corr($1, $2)$>, 2), 1.0) END)"},
    {"string_agg", "tt", Type::text},
    {"json_agg", ".", Type::json, "nullif(json_agg($0)$>, '[]')"},
    {"jsonb_agg", ".", Type::jsonb, "nullif(json_agg($0)$>, '[]')"},
    {"json_object_agg", "t.", Type::json, "nullif(json_group_object($0)$>, '{}')"},
    {"jsonb_object_agg", "t.", Type::jsonb, "json(weir_json_concat(nullif(json_group_object($0)$>, '{}'), '{}'))"},
    {"json_build_object", "|.*", Type::json, "json_object($0)"},
    {"jsonb_build_object", "|.*", Type::jsonb, "json_object($0)"},
    {"json_build_array", "|.*", Type::json, "json_array($0)"},
    {"jsonb_build_array", "|.*", Type::jsonb, "json_array($0)"},
    {"to_json row_to_json array_to_json", ".", Type::json, "(CASE WHEN $1 IS NOT NULL THEN json_quote($1) END)"},
    {"to_jsonb", ".", Type::jsonb, "(CASE WHEN $1 IS NOT NULL THEN json_quote($1) END)"},
    {"json_array_length jsonb_array_length", "j", Type::int4, "json_array_length($1)"},
    {"json_typeof jsonb_typeof", "j", Type::text,
     "(CASE json_type($1) WHEN 'text' THEN 'string' WHEN 'integer' THEN 'number' WHEN 'real' THEN 'number' WHEN 'true' "
     "THEN 'boolean' WHEN 'false' THEN 'boolean' ELSE json_type($1) END)"},
    {"cardinality", "a", Type::int4, "json_array_length($1)"},
    {"array_length array_upper", "ai", Type::int4, "(CASE $2 WHEN 1 THEN nullif(json_array_length($1), 0) END)"},
    {"array_lower", "ai", Type::int4, "(CASE WHEN $2 = 1 AND json_array_length($1) > 0 THEN 1 END)"},
    {"array_to_string", "at", Type::text,
     "(SELECT coalesce(group_concat(value, $2), substr($1, 1, 0)) FROM json_each($1))"},
    {"array_position", "a.", Type::int4, "(SELECT min(CAST(key AS INTEGER)) + 1 FROM json_each($1) WHERE value IS $2)"},
    {"current_timestamp statement_timestamp transaction_timestamp clock_timestamp", "", Type::timestamptz, "now()"},
    {"current_schema", "", Type::name, "'public'"},
    {"pg_encoding_to_char", "i", Type::name, "'UTF8'"},
    {"pg_client_encoding getdatabaseencoding", "", Type::name, "'UTF8'"},
    {"pg_table_is_visible pg_type_is_visible pg_function_is_visible pg_collation_is_visible", "o", Type::boolean,
     "true"},
    {"pg_is_in_recovery", "", Type::boolean, "false"},
    {"pg_is_other_temp_schema", "o", Type::boolean, "false"},
    {"pg_my_temp_schema", "", Type::oid, "0"},
    {"pg_has_role", "..|.", Type::boolean, "true"},
    {"pg_advisory_unlock_all", "", Type::nothing, "''"},
    {"obj_description col_description shobj_description pg_get_expr pg_get_serial_sequence "
     "pg_get_partkeydef pg_tablespace_location",
     ".*", Type::text, "NULL"},
    {"pg_table_size pg_relation_size pg_total_relation_size pg_indexes_size pg_database_size", ".*", Type::int8,
     "NULL"},
    {"pg_size_pretty", "n", Type::text,
     "(CASE WHEN abs($1) < 10240 THEN $1 || ' bytes' WHEN abs($1) < 10485248 THEN ($1 / 1024.0)::bigint || ' kB' WHEN "
     "abs($1) < 10736893952 THEN ($1 / 1048576.0)::bigint || ' MB' ELSE ($1 / 1073741824.0)::bigint || ' GB' END)"},
};

// The type that an argument gets. Nothing: it does not fit the letter.
std::optional<Type> argument_type(char letter, Type given) {
    constexpr std::pair<char, Type> letters[] = {{'t', Type::text},    {'i', Type::int4},  {'f', Type::float8},
                                                 {'n', Type::numeric}, {'j', Type::jsonb}, {'o', Type::oid},
                                                 {'b', Type::boolean}};
    if (letter == '.') return given == Type::unknown ? Type::text : given;
    if (letter == 'a') return is_array(given) ? std::optional(given) : std::nullopt;
    const Type wanted = std::ranges::find(letters, letter, &std::pair<char, Type>::first)->second;
    if (given == Type::unknown) return wanted;
    return category_of(given) == category_of(wanted) && (is_integer(given) || !is_integer(wanted))
               ? std::optional(given)
               : std::nullopt;
}

// Nothing: the arguments do not fit.
std::optional<std::vector<Type>> argument_types(std::string_view takes, const Values& args) {
    const bool repeats = takes.ends_with('*');
    std::string letters(takes.substr(0, takes.find('*')));
    const std::size_t required = std::min(letters.find('|'), letters.size());
    std::erase(letters, '|');
    if (args.size() < required || (args.size() > letters.size() && !repeats)) return std::nullopt;
    std::vector<Type> out;
    for (const Value& arg : args) {
        const std::optional<Type> type =
            arg.is_absent ? arg.type : argument_type(letters[std::min(out.size(), letters.size() - 1)], arg.type);
        if (!type) return std::nullopt;
        out.push_back(*type);
    }
    return out;
}

// The same for an argument of one of our functions. Unknown: it is unified with others.
std::optional<Type> argument_type(types::Takes takes, Type given) {
    using enum types::Takes;
    if (takes == common || takes == ordered) return Type::unknown;
    if (takes == condition) return argument_type('b', given);
    if (takes == sketch && given == Type::unknown) return Type::bytea;
    if (takes == integer || takes == size) return argument_type('i', given);
    if ((takes == number || takes == quantity) && given != Type::interval && !(takes == quantity && is_moment(given)))
        return argument_type('f', given);
    if (takes == timestamp)
        return given == Type::unknown || is_moment(given) ? std::optional(Type::timestamptz) : std::nullopt;
    if (takes == text && given != Type::bytea && given != Type::interval) return argument_type('t', given);
    return argument_type('.', given);
}

Type result_type(const types::Function& function, const Values& args, Type common) {
    const Type first = args.empty() ? Type::unknown : args[0].type;
    if (function.gives.rule == types::Rule::common) return common;
    if (function.gives.rule == types::Rule::first || function.name == "abs") return first;
    if (function.name == "sum") return first == Type::int8 ? Type::numeric : is_integer(first) ? Type::int8 : first;
    if (function.name == "avg" && is_integer(first)) return Type::numeric;
    if (has_word("round sign ceil ceiling floor trunc avg mod", function.name) && first == Type::numeric) return first;
    // Whole seconds, which only a number, a text or JSON can hold in its own type.
    if (function.gives.rule == types::Rule::numeric && category_of(first) != 'N' && category_of(first) != 'S' &&
        !is_json(first))
        return Type::int8;
    if (function.gives.rule != types::Rule::fixed) return category_of(first) == 'N' ? Type::float8 : first;
    return function.name == "sign" ? Type::float8 : type_of_column(types::name_of(function.gives.type));
}

// The names of 'public."My table"'.
Values identifier_parts(std::string_view text) {
    Values parts;
    std::string part;
    bool is_quoted = false;
    for (std::size_t i = 0; i <= text.size(); ++i) {
        if (i == text.size() || (text[i] == '.' && !is_quoted))
            parts.push_back(text_value(std::exchange(part, {})));
        else if (text[i] != '"' || (is_quoted && text.substr(i).starts_with("\"\"") && ++i > 0))
            part += is_quoted ? text[i] : lower_letter(text[i]);
        else
            is_quoted = !is_quoted;
    }
    return parts;
}

// A time in a format of PostgreSQL that has only numbers, as '2026-03-01 23:30:00.000'.
std::optional<std::string> formatted_time(std::string_view text, std::string_view format) {
    constexpr std::pair<std::string_view, std::size_t> fields[] = {{"yyyy", 0}, {"mm", 5},  {"dd", 8},  {"hh24", 11},
                                                                   {"mi", 14},  {"ss", 17}, {"ms", 20}, {"us", 20}};
    std::string out = "0001-01-01 00:00:00.000000";
    const std::string letters = lower_ascii(format);
    for (std::string_view rest = letters; !rest.empty() && !text.empty();) {
        const auto* field =
            std::ranges::find_if(fields, [rest](const auto& one) { return rest.starts_with(one.first); });
        if (field == std::end(fields)) {
            if (rest[0] >= 'a' && (rest[0] != 't' || rest.starts_with("tz"))) return std::nullopt;
            if (rest[0] != '"' && !is_digit(text[0])) text.remove_prefix(1);
            rest.remove_prefix(1);
            continue;
        }
        const std::size_t width = field->second == 0 ? 4 : field->second < 20 ? 2 : field->first == "ms" ? 3 : 6;
        const std::string_view digits = text.substr(0, std::min(width, text.find_first_not_of("0123456789")));
        if (digits.empty()) return std::nullopt;
        if (field->second < 20) out.replace(field->second, width, width, '0');
        out.replace(field->second + (field->second < 20 ? width - digits.size() : 0), digits.size(), digits);
        text.remove_prefix(digits.size());
        rest.remove_prefix(field->first.size());
    }
    return out;
}

// Whether the third argument of time_bucket() is a time, and not a zone or an offset.
bool is_origin(const Value& argument) {
    const std::string text = argument.constant.value_or("");
    return is_moment(argument.type) ||
           (argument.type == Type::unknown && text.size() >= 10 && is_digit(text[0]) && text[4] == '-');
}

// Whether a format has TZ or OF outside of quotes.
bool asks_for_zone(std::string_view format) {
    bool is_quoted = false;
    for (std::size_t i = 0; i < format.size(); ++i) {
        if (format[i] == '"') is_quoted = !is_quoted;
        if (!is_quoted && has_word("tz of", lower_ascii(format.substr(i, 2)))) return true;
    }
    return false;
}

// Returns the array of what `sql` makes of each element, which it reads as `value`.
Value with_each_element(const Value& array, Type type, const std::string& sql) {
    return made(fill("(CASE WHEN $1 IS NOT NULL THEN (SELECT json_group_array($2) FROM $3) END)",
                     {array.sql, sql, each_element(array)}),
                type);
}

// Whether a timestamptz has that type only from a column. In PostgreSQL, the column may be a timestamp.
bool may_be_declared_without_zone(const Expr& time) {
    const auto is_column = [](const Expr& part) { return part.kind == syntax::Kind::column; };
    return contains(time, is_column) && !contains(time, [](const Expr& part) {
               return (part.kind == syntax::Kind::cast && (part.type->word == "timestamptz" || part.type->has_zone)) ||
                      part.kind == syntax::Kind::at_time_zone || part.is_call("timezone") ||
                      part.is_call("to_timestamp") || part.is_call("now");
           });
}

}  // namespace

Value Translator::call(const Expr& expr, Values args, Scope& scope) {
    const std::string& name = expr.text;
    if (std::optional<Value> bucket = bucket_call(expr, args)) return std::move(*bucket);
    if (const auto named = std::ranges::find_if(args, [](const Value& arg) { return !arg.argument_name.empty(); });
        named != args.end() && name != "make_interval")
        return lack(named->token, "0A000", "named arguments are not supported for " + name + "()");
    if (std::optional<Value> value = in_lockstep(expr, args, scope)) return std::move(*value);
    if (const std::string alias = new_alias();
        std::optional<Source> rows = function_source(name, args, alias, expr.token)) {
        if (!scope.takes_rows || !scope.returned.empty() || rows->fields.size() > 1)
            return lack(expr.token, "0A000", name + "() is not supported here: call it in FROM");
        scope.returned = rows->sql + " AS " + alias;
        return rows->fields[0].value;
    }
    if (std::optional<Value> known = catalog_call(expr, args)) return std::move(*known);
    if (expr.is_within_group) args.insert(args.begin(), expression(*expr.order_by[0].value, scope));
    std::optional<Value> value = time_call(expr, args);
    if (!value) value = calendar_call(expr, args, scope);
    if (!value) value = text_call(expr, args);
    if (!value) value = session_call(expr, args);
    if (!value) value = array_call(expr, args, scope);
    if (!value) value = listed_call(expr, args, scope);
    if (!value) value = own_call(expr, args, scope);
    if (value) return std::move(*value);
    if (std::ranges::any_of(args, &Value::is_absent)) return absent();
    // date(ts), int8(x)
    if (args.size() == 1 && type_named(name) != Type::unknown) return convert(args[0], type_named(name));
    for (Value& arg : args)
        arg.sql = name_of(arg.type);
    const std::string advice = advice_on(name, syntax::Dialect::postgres);
    return lack(expr.token, "42883",
                concat("function ", name, "(", joined(args), ") does not exist", advice.empty() ? "" : ": ", advice));
}

std::optional<Value> Translator::array_call(const Expr& expr, const Values& args, Scope& scope) {
    if (args.size() != 2) return std::nullopt;
    if (expr.text == "array_append" && (is_array(args[0].type) || args[0].type == Type::unknown)) {
        Values both = {made("NULL", is_array(args[0].type) ? element_of(args[0].type) : Type::unknown), args[1]};
        const Type type = array_of(unify(both));
        if (type == Type::unknown) return std::nullopt;
        return made(fill("json_insert(coalesce($1, '[]'), '$[#]', $2)", {convert(args[0], type).sql, both[1].sql}),
                    type);
    }
    if (!has_word("percentile_cont percentile_disc", expr.text) || !args[1].elements || args[1].elements->empty())
        return std::nullopt;
    Values results;
    for (const Value& share : *args[1].elements) {
        Values one = {args[0], share};
        const std::optional<Value> result = own_call(expr, one, scope);
        if (!result) return std::nullopt;
        results.push_back(*result);
    }
    const Value all = array(results, results[0].type, expr.token);
    return made(fill("(CASE WHEN $1 IS NOT NULL THEN $2 END)", {results[0].sql, all.sql}), all.type);
}

// NOLINTNEXTLINE(misc-no-recursion): once, for the elements
Value Translator::converted_array(const Value& value, Type to) {
    CHECK(is_array(to));
    if (!is_array(value.type))
        return lack(value.token, "42846",
                    concat("cannot cast type ", name_of(value.type), " to ", name_of(to), ": ",
                           advice_on("text::array", syntax::Dialect::postgres)));
    Value element = from_json("value", element_of(value.type));
    element.token = value.token;
    return with_each_element(value, to, convert(element, element_of(to)).sql);
}

// An element has quotes if it could not be read back without them.
Value Translator::element_as_text(const Value& element) {
    const std::string text =
        element.type == Type::boolean ? "substr(" + as_text(element).sql + ", 1, 1)" : as_text(element).sql;
    return made(fill(R"(coalesce(iif($1 ~* '^(null)?\z|[{},"\\\s]', )"
                     R"('"' || replace(replace($1, '\', '\\'), '"', '\"') || '"', $1), 'NULL'))",
                     {text}),
                Type::text);
}

Value Translator::array_as_text(const Value& array) {
    return made(
        fill("(CASE WHEN $1 IS NOT NULL THEN '{' || coalesce((SELECT group_concat($2, ',') FROM $3), '') || '}' END)",
             {array.sql, element_as_text(from_json("value", element_of(array.type))).sql, each_element(array)}),
        Type::text);
}

// Applies the length of varchar(n)[], or the digits of numeric(p, s)[], to each element.
Value Translator::sized_array(const Value& value, const std::vector<std::string>& numbers) {
    CHECK(!numbers.empty());
    const Type type = element_of(value.type);
    const bool is_text = category_of(type) == 'S';
    const auto fits = [&](const Value& one) {
        return is_text && one.constant && one.constant->size() <= leading_number<std::size_t>(numbers[0]);
    };
    if ((!is_text && type != Type::numeric) || value.sql == "NULL" ||
        (value.elements && std::ranges::all_of(*value.elements, fits)))
        return value;
    const auto sized = [&](const Value& one) {
        return fill(is_text ? "substr($1, 1, $2)" : "CAST($1 AS NUMERIC($2, $3))",
                    {one.sql, numbers[0], numbers.size() > 1 ? numbers[1] : "0"});
    };
    constexpr std::size_t listed_elements_max = 100;  // SQLite limits the arguments of json_array()
    if (!value.elements || value.elements->size() > listed_elements_max)
        return with_each_element(value, value.type, sized(from_json("value", type)));
    // LIKE ANY and > ALL need the list of elements, and count(*) cannot move into a subquery.
    Values elements = *value.elements;
    for (Value& one : elements)
        if (!fits(one)) one = made(sized(convert(one, type)), type);
    return array(std::move(elements), type, value.token);
}

// As in PostgreSQL, a negative interval is cut towards zero.
Value Translator::truncated_interval(const Value& unit, const Value& interval) {
    const record::Interval size = record::interval_of_unit(unit.constant.value_or("day")).value_or(record::Interval());
    if (size.ms > 86'400'000) return lack(unit.token, "0A000", "an interval has no weeks: truncate it to 'day'");
    const std::string length = std::to_string(size.months + size.ms);
    if (size.months == 0 && !has_months(interval))
        return made(fill("CAST(CAST($1 AS INTEGER) / $2 * $2 AS INTERVAL)", {interval.sql, length}), Type::interval);
    return made(fill(size.months > 0 ? "weir_span(weir_span_months($1) / $2 * $2, 0)"
                                     : "weir_span(weir_span_months($1), weir_span_rest($1) / $2 * $2)",
                     {as_span(interval).sql, length}),
                Type::span);
}

std::string Translator::printed_call(std::string_view form, const Expr& expr, const Values& args, Scope& scope) {
    const std::string whole = form.empty() ? expr.text + "($0)$>" : std::string(form);
    const types::Function* own = types::find_function(expr.text, args.size());
    const bool is_aggregate =
        expr.text.ends_with("_agg") || expr.text.starts_with("regr_") ||
        has_word("bool_and bool_or every stddev variance uniq approx_count_distinct", expr.text) ||
        (own != nullptr && own->kind == types::Kind::aggregate);
    scope.has_aggregate = scope.has_aggregate || (is_aggregate && expr.over == nullptr);
    std::string out;
    for (std::size_t i = 0; i < whole.size(); ++i) {
        if (whole[i] != '$') {
            out += whole[i];
        } else if (const char which = whole[++i]; which == '>') {
            if (expr.filter != nullptr) out += " FILTER (WHERE " + condition(*expr.filter, scope) + ")";
            if (expr.ignores_nulls) out += " IGNORE NULLS";
            if (expr.over != nullptr) out += " OVER " + window(*expr.over, scope);
        } else if (which == '0') {
            out += (expr.is_distinct ? "DISTINCT " : expr.has_star ? "*" : "") + joined(args);
            out += !expr.is_within_group ? sorts(expr.order_by, scope, nullptr, !has_word("first last", expr.text))
                   : expr.order_by[0].is_descending && args.size() == 2 ? ", 1"
                                                                        : "";
        } else {
            out += args[static_cast<std::size_t>(which - '1')].sql;
        }
    }
    return out;
}

std::optional<Value> Translator::listed_call(const Expr& expr, Values& args, Scope& scope) {
    if (expr.text == "array_agg" && args.size() == 1) {
        const Type type = unify(args);
        if (array_of(type) == Type::unknown) return array({}, type, expr.token);
        return made(printed_call("nullif(array_agg($0)$>, '[]')", expr, args, scope), array_of(type));
    }
    if (expr.text == "random" && args.empty()) {
        if (draws_.empty()) draws_ = sql::draw_numbers(tree_);
        const std::size_t draw = draws_.try_emplace(expr.token, expr.token).first->second;  // FROM has no such node
        note_respelling("weir_random()", expr.span);
        return made(concat("ifnull(weir_random(), ", draw, ")"), Type::float8);
    }
    if (is_flow() && has_word("bool_and bool_or every", expr.text) && args.size() == 1) {  // views lack these
        args[0] = coerce(args[0], Type::boolean);
        return made(printed_call(expr.text == "bool_or" ? "max($0)$>" : "min($0)$>", expr, args, scope), Type::boolean);
    }
    for (const Call& known : calls) {
        const auto wanted = has_word(known.names, expr.text) ? argument_types(known.takes, args) : std::nullopt;
        if (!wanted) continue;
        if (known.form == "NULL") return absent(known.gives);
        for (std::size_t i = 0; i < args.size(); ++i)
            args[i] = convert(args[i], (*wanted)[i]);
        return made(printed_call(known.form, expr, args, scope), known.gives);
    }
    return std::nullopt;
}

std::optional<Value> Translator::own_call(const Expr& expr, Values& args, Scope& scope) {
    if (expr.text == "coalesce" && args.size() == 1) return args[0];
    const types::Function* function = types::find_function(expr.text, args.size());
    if (function == nullptr || function->help.empty() || function->kind == types::Kind::table ||
        !function->parameters.accepts(args.size()) || has_word("date time json", expr.text))
        return std::nullopt;
    const bool cuts_local_time = expr.text == "bucket" && args.size() == 2 && args[0].type == Type::timestamp;
    Values alike;
    std::vector<Type> wanted;
    for (const Value& arg : args) {
        std::optional<Type> type =
            argument_type(function->parameters.at(wanted.size()), arg.is_absent ? Type::unknown : arg.type);
        // No zone moves a time that has none.
        const bool is_wall_clock = expr.text == "date_diff" ? arg.type == Type::timestamp || arg.type == Type::date
                                                            : cuts_local_time && wanted.empty();
        if (type && is_wall_clock) type = Type::timestamp;
        if (!type) return std::nullopt;
        wanted.push_back(*type);
        if (*type == Type::unknown) alike.push_back(arg);
    }
    const Type common = unify(alike);
    for (std::size_t i = 0, next = 0; i < args.size(); ++i)
        args[i] = wanted[i] == Type::unknown                           ? alike[next++]
                  : args[i].is_absent && args[i].type != Type::unknown ? args[i]
                                                                       : convert(args[i], wanted[i]);
    if (expr.text == "mod" && is_integer(args[0].type) && is_integer(args[1].type))
        return made("(" + joined(args, " % ") + ")", unify(args));
    const Type gives = cuts_local_time ? Type::timestamp : result_type(*function, args, common);
    if (expr.text == "round" && args.size() == 1 && (args[0].type == Type::float4 || args[0].type == Type::float8))
        args[0].sql = half_to_even(args[0].sql);
    if (view_ && expr.text == "today") return made("CAST(weir_local(now(), 'UTC') AS DATE)", gives);
    if (alike.empty()) keep_zone_of_query(expr, args, gives);
    Value value = made(printed_call("", expr, args, scope), gives);
    if (function->gives.type == types::Type::any && function->gives.rule == types::Rule::fixed)
        value = from_json(value.sql, Type::text);
    return value;
}

bool Translator::has_constant(const Value& value) {
    if (!value.constant && value.sql != "NULL")
        lack(value.token, "0A000", "only a constant or a parameter is supported here");
    return value.constant.has_value();
}

Value Translator::at_time_zone(const Expr& written, const Value& time, Value zone) {
    zone = coerce(zone, Type::text);
    const bool is_utc = has_word("utc etc/utc gmt z", lower_ascii(zone.constant.value_or("")));
    // That is how PostgreSQL's users read a `timestamp`, which the column may have been in a mirror's database.
    if (time.is_column_in_utc && !is_utc)
        return fail(
            time.token, "0A000",
            concat("a column is converted to UTC and then to another zone. It is a timestamptz here, so the result "
                   "would be "
                   "shifted the other way. For the local time, leave out the first conversion: write x AT TIME ZONE ",
                   zone.constant ? zone.sql : "zone", ". If both are meant, write x::timestamptz"));
    if (time.type == Type::timestamp)
        return made(utc(time.as_local_time.empty() ? time.sql : time.as_local_time, zone), Type::timestamptz);
    Value shown = timestamp_at(local(coerce(time, Type::timestamptz).sql, zone));
    shown.is_column_in_utc = is_utc && time.type == Type::timestamptz && may_be_declared_without_zone(written);
    return shown;
}

std::optional<Value> Translator::time_call(const Expr& expr, Values& args) {
    const std::string& name = expr.text;
    // What the clock shows. Our engine takes that for a time in UTC.
    const auto wall = [this](const Value& time) {
        if (time.type == Type::time) return "CAST(" + time.sql + " AS TIME)";
        if (!time.as_local_time.empty()) return time.as_local_time;
        return time.type == Type::interval ? time.sql : coerce(time, Type::timestamp).sql;
    };
    if (args.empty() && (name == "localtimestamp" || name == "localtime"))
        return convert(made("now()", Type::timestamptz), name == "localtime" ? Type::time : Type::timestamp);
    if (args.size() < 2) return std::nullopt;
    if (name == "timezone" && expr.args.size() == 2) return at_time_zone(*expr.args[1], args[1], args[0]);
    if (name == "extract" || name == "date_part") {
        const Value field = coerce(args[0], Type::text);
        const std::string unit = lower_ascii(field.constant.value_or("epoch"));
        if (has_constant(field) && !record::time_field(unit))
            return lack(field.token, "0A000", "the field \"" + unit + "\" is not supported");
        if (has_months(args[1])) {
            Value part = span_field(as_span(args[1]), unit);
            return name == "extract" ? part : convert(part, Type::float8);
        }
        std::string time = unit == "epoch" && args[1].type == Type::timestamptz ? args[1].sql : wall(args[1]);
        if (unit == "epoch" && (args[1].type == Type::timestamp || args[1].type == Type::date))
            time = on_readers_clock(time);
        const std::string_view form =
            args[1].type == Type::interval ? "weir_duration_part($1, $2)" : "date_part($1, $2)";
        return made(fill(form, {syntax::quote_string(unit), time}), name == "extract" ? Type::numeric : Type::float8);
    }
    if (name == "date_trunc" && args.size() <= 3) {
        const Value unit = coerce(args[0], Type::text);
        const bool is_saved_parameter = unit.sql.starts_with(':') && category_of(args[1].type) == 'D';
        if (!is_saved_parameter && has_constant(unit) && !record::interval_of_unit(*unit.constant))
            return lack(unit.token, "22023", "unit \"" + *unit.constant + "\" is not supported");
        if (category_of(args[1].type) == 'T' && args.size() == 2) return truncated_interval(unit, args[1]);
        if (args[1].type == Type::timestamp && args.size() == 2) {
            const bool is_local = args[1].constant && view_ && view_->has_local_times;
            return made(fill("date_trunc($1, $2)", {unit.sql, is_local ? wall(args[1]) : args[1].sql}),
                        Type::timestamp);
        }
        const std::optional<Value> zone = args.size() == 3 ? std::optional(coerce(args[2], Type::text)) : std::nullopt;
        const std::string time = coerce(args[1], Type::timestamptz).sql, shown = local(time, zone);
        // Only our own function tells the two hours apart that a clock repeats.
        if (shown.starts_with("weir_local(") && shown != time)
            return made(
                fill("date_trunc($1, $2, $3)", {unit.sql, time, zone.value_or(text_value(session_.time_zone)).sql}),
                Type::timestamptz);
        return made(utc(fill("date_trunc($1, $2)", {unit.sql, shown}), zone), Type::timestamptz);
    }
    if ((name == "date_bin" && args.size() == 3) || (name == "time_bucket" && args.size() <= 3)) {
        const Type type = args[1].type == Type::timestamp ? Type::timestamp : Type::timestamptz;
        const Value stride = coerce(args[0], Type::interval), time = coerce(args[1], type);
        const std::string_view zone = view_ && type == Type::timestamptz ? ", 'UTC'" : "";  // not the reader's
        if (args.size() == 2) return made(fill("bucket($1, $2$3)", {time.sql, stride.sql, zone}), type);
        const bool has_origin = name == "date_bin" || is_origin(args[2]);
        if (!has_origin && args[2].type != Type::interval && !has_months(args[2]))
            return made(fill("bucket($1, $2, $3)",
                             {coerce(args[1], Type::timestamptz).sql, stride.sql, coerce(args[2], Type::text).sql}),
                        Type::timestamptz);
        if (!has_origin) {
            const Value offset = coerce(args[2], Type::interval);
            if (has_months(offset)) return lack(offset.token, "0A000", "an offset of months is not supported");
            return made(fill("(bucket($1 - $3, $2$4) + $3)", {time.sql, stride.sql, offset.sql, zone}), type);
        }
        if (has_months(stride)) return lack(stride.token, "0A000", "with an origin, the size cannot be months");
        const Value origin = coerce(args[2], type);
        const std::int64_t stride_ms =
            record::parse_interval(stride.constant.value_or("")).value_or(record::Interval()).ms;
        const std::int64_t origin_ms = origin.constant ? time_of(*origin.constant, type).value_or(1) : 1;
        // The buckets of a reader's zone move by an hour when its clocks change, and those of date_bin() do not.
        const bool is_local = origin.is_on_readers_clock;
        if (stride_ms > 0 && (is_local ? 3'600'000 : 86'400'000) % stride_ms == 0 && origin_ms % stride_ms == 0)
            return made(fill("bucket($1, $2$3)", {time.sql, stride.sql, is_local ? "" : zone}), type);
        const auto binned = [&stride](const std::string& moment, const std::string& start) {
            return fill("(bucket($1, '1ms') - ((epoch_ms($1) - epoch_ms($2)) % $3 + $3) % $3 * INTERVAL '1 ms')",
                        {moment, start, "CAST(" + stride.sql + " AS INTEGER)"});
        };
        return type == Type::timestamp ? timestamp_at(binned(local_time_of(time), local_time_of(origin)))
                                       : made(binned(time.sql, origin.sql), type);
    }
    if (name == "to_char" && args.size() == 2) {
        if (has_months(args[0])) return lack(args[0].token, "0A000", "to_char() of months is not supported");
        const std::string shown = category_of(args[0].type) == 'N' ? args[0].sql : wall(args[0]);
        const Value letters = coerce(args[1], Type::text);
        if (args[0].type == Type::timestamptz && (view_ || shown != args[0].sql) &&
            asks_for_zone(letters.constant.value_or("")))
            return lack(
                args[1].token, "0A000",
                "TZ and OF are supported only in UTC, and not in a plain view or a saved query: cast the time to text");
        return made(fill("to_char($1, $2)", {shown, letters.sql}), Type::text);
    }
    if (name == "to_date" || name == "to_timestamp") {
        const Type type = name == "to_date" ? Type::date : Type::timestamptz;
        const Value text = coerce(args[0], Type::text), letters = coerce(args[1], Type::text);
        if (!has_constant(letters)) return made("NULL", type);
        if (!text.constant && same_text(*letters.constant, "YYYY-MM-DD"))
            return convert(convert(text, Type::date), type);
        // A constant need not have the format's separators, nor all of its fields.
        if (const auto time = text.constant ? formatted_time(*text.constant, *letters.constant) : std::nullopt)
            return literal(*time, type, text.token);
        const bool has_offset = asks_for_zone(*letters.constant);
        if (has_offset && type == Type::date)
            return lack(letters.token, "0A000", "an offset is not supported in to_date(): use to_timestamp()");
        const std::string read = fill("weir_read_time($1, $2)", {text.sql, letters.sql});
        return has_offset ? made(read, type) : convert(made(read, Type::timestamp), type);
    }
    return std::nullopt;
}

std::optional<Value> Translator::text_call(const Expr& expr, Values& args) {
    const std::string& name = expr.text;
    if (args.empty()) return std::nullopt;
    const auto all_as_text = [&] {
        for (Value& arg : args)
            arg = arg.type == Type::boolean ? made("substr(" + as_text(arg).sql + ", 1, 1)", Type::text)
                                            : convert(arg, Type::text);
    };
    if (name == "concat" || name == "concat_ws" || name == "format") all_as_text();
    if (name == "format") return format(expr, args);
    if (name == "trim" && expr.call_form != syntax::CallForm::plain) {
        all_as_text();
        std::ranges::reverse(args);
        return made(concat(trim_function(expr.call_form), "(", joined(args), ")"), Type::text);
    }
    if (name == "substring" && expr.args.size() == 2 && tree_.tokens[expr.args[1]->span.first - 1].is_word("for"))
        args.insert(args.begin() + 1, made("1", Type::int4));
    if (has_word("regexp_match regexp_like regexp_replace regexp_substr substring", name) && args.size() >= 2 &&
        (category_of(args[1].type) == 'S' || (args[1].type == Type::unknown && args.size() == 2) ||
         name != "substring")) {
        const std::size_t flags_at = name == "regexp_replace" ? 3 : 2;
        const Value flags = flags_at < args.size() ? args[flags_at] : text_value("");
        args[1] = regex(args[1], flags);
        if (name == "regexp_match" && args.size() <= 3)
            return made(fill("(weir_regexp_matches($1, $2, $3) -> 0)",
                             {coerce(args[0], Type::text).sql, args[1].sql, coerce(flags, Type::text).sql}),
                        array_of(Type::text));
    }
    if (name == "encode" && args.size() == 2) {
        if (args[0].type == Type::unknown) args[0] = convert(args[0], Type::bytea);
        if (same_text(args[1].constant.value_or(""), "escape"))
            return made("weir_escaped(" + args[0].sql + ")", Type::text);
    }
    if ((name == "convert_from" || name == "convert_to") && args.size() == 2) {
        const bool is_from = name == "convert_from";
        const Value given = coerce(args[0], is_from ? Type::bytea : Type::text), written = coerce(args[1], Type::text);
        if (!has_constant(written)) return made("NULL", is_from ? Type::text : Type::bytea);
        std::string encoding = lower_ascii(*written.constant);
        std::erase_if(encoding, [](char c) { return c == '-' || c == '_'; });
        const bool is_latin = is_from && has_word("latin1 iso88591", encoding);
        if (!is_latin && !has_word("utf8 unicode sqlascii", encoding))
            return lack(written.token, "0A000", "the encoding \"" + *written.constant + "\" is not supported here");
        return is_from ? made(fill("weir_converted($1, '$2')", {given.sql, is_latin ? "latin1" : "utf8"}), Type::text)
                       : made("CAST(" + given.sql + " AS BLOB)", Type::bytea);
    }
    if (name == "quote_ident") return made(quoted_identifier(coerce(args[0], Type::text).sql), Type::text);
    if (name == "parse_ident") {
        const Value text = coerce(args[0], Type::text);
        return has_constant(text) ? array(identifier_parts(*text.constant), Type::text, expr.token)
                                  : made("NULL", array_of(Type::text));
    }
    if (name == "string_to_array" && args.size() == 2) {
        all_as_text();
        // The text is cut as JSON, so the separator must be no part of an escape.
        if (has_constant(args[1]) &&
            (args[1].constant->empty() || args[1].constant->find_first_not_of(" ,;:.|/-_=&+#@") != std::string::npos))
            return lack(expr.token, "0A000", "only punctuation is supported as the separator");
        return made(
            fill(
                R"((CASE WHEN $1 = '' THEN '[]' WHEN $1 IS NOT NULL THEN '[' || replace(json_quote($1 || ''), $2, '","') || ']' END))",
                {args[0].sql, args[1].sql}),
            array_of(Type::text));
    }
    if (has_word("json_extract_path jsonb_extract_path json_extract_path_text jsonb_extract_path_text", name))
        return member(args[0], Values(args.begin() + 1, args.end()), name.ends_with("text"), true);
    return std::nullopt;
}

Value Translator::format(const Expr& expr, const Values& args) {
    if (!has_constant(args[0])) return made("NULL", Type::text);
    Values parts;
    std::string_view rest = *args[0].constant;
    for (std::size_t next = 1, at = rest.find('%'); at != std::string_view::npos; at = rest.find('%')) {
        const char letter = at + 1 < rest.size() ? rest[at + 1] : ' ';
        parts.push_back(text_value(std::string(rest.substr(0, at + (letter == '%' ? 1 : 0)))));
        if (letter != '%' && (next == args.size() || (letter != 's' && letter != 'I' && letter != 'L')))
            return lack(expr.token, "0A000", "format() supports %s, %I and %L, each with an argument of its own");
        if (letter != '%') {
            const std::string& sql = args[next++].sql;
            parts.push_back(made(letter == 's'   ? sql
                                 : letter == 'I' ? quoted_identifier(sql)
                                                 : "quote(" + sql + ")",
                                 Type::text));
        }
        rest.remove_prefix(at + 2);
    }
    parts.push_back(text_value(std::string(rest)));
    return made("concat(" + joined(parts) + ")", Type::text);
}

std::optional<Value> Translator::session_call(const Expr& expr, Values& args) {
    const std::string& name = expr.text;
    if (name == "version") {
        const std::string* version = setting("server_version");
        return text_value("PostgreSQL " + (version == nullptr ? "15.0" : version->substr(0, version->find(' '))) +
                          " (Weirhouse), 64-bit");
    }
    if (name == "current_database" || name == "current_catalog") return text_value(session_.database, Type::name);
    if (name == "pg_backend_pid") return made(std::to_string(session_.backend_pid), Type::int4);
    if (args.empty()) return std::nullopt;
    if (name == "pg_get_userbyid") return text_value(session_.user, Type::name);
    if (name == "pg_typeof") return text_value(name_of(args[0].type));
    if (name == "format_type") {
        const std::string type = coerce(args[0], Type::oid).sql;
        if (args.size() < 2 || args[1].is_absent) return made(type_name(type), Type::text);
        return made(
            fill("($1 || iif($2 = 1700 AND $3 >= 4, printf('(%d,%d)', ($3 - 4) / 65536, ($3 - 4) % 65536), ''))",
                 {type_name(type), type, coerce(args[1], Type::int4).sql}),
            Type::text);
    }
    if (name == "to_regclass") return relation_oid(coerce(args[0], Type::text), false);
    if (name == "to_regtype") {
        const Value text = coerce(args[0], Type::text);
        return has_constant(text) && type_named(*text.constant) != Type::unknown ? convert(text, Type::regtype)
                                                                                 : made("NULL", Type::regtype);
    }
    if (name == "current_schemas")
        return literal(coerce(args[0], Type::boolean).sql == "true" ? "{pg_catalog,public}" : "{public}",
                       array_of(Type::name), expr.token);
    if (name.starts_with("has_") && name.ends_with("_privilege"))
        return made("(" + coerce(args.back(), Type::text).sql + " ~* 'select|usage|connect|execute')", Type::boolean);
    if (name != "current_setting" && (name != "set_config" || args.size() != 3)) return std::nullopt;
    for (std::size_t i = 0; i < args.size(); ++i)
        args[i] = coerce(args[i], i == 0 || (i == 1 && args.size() == 3) ? Type::text : Type::boolean);
    if (!has_constant(args[0])) return made("NULL", Type::text);
    if (name == "set_config") {
        // A customer that is NULL must fail as an empty one does, and not leave the previous one in force.
        if (has_constant(args[1]) || sql::same_word(*args[0].constant, "weir.customer"))
            settings_.push_back({*args[0].constant, args[1].constant.value_or(""), args[2].sql == "true"});
        return args[1];
    }
    if (const std::string* value = setting(*args[0].constant)) return text_value(*value);
    if (args.size() > 1 && args[1].sql == "true") return made("NULL", Type::text);
    return fail(args[0].token, "42704", "unrecognized configuration parameter \"" + *args[0].constant + "\"");
}

}  // namespace weir::pgsql::detail
