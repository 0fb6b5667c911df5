// Types: their names, their literals, and what converts one into another.
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "pgsql/detail/translator.h"
#include "record/calendar_interval.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::pgsql::detail {
namespace {

constexpr std::pair<std::string_view, Type> other_type_names[] = {
    {"int", Type::int4},     {"decimal", Type::numeric},     {"dec", Type::numeric},
    {"float", Type::float8}, {"timestamp", Type::timestamp}, {"char varying", Type::varchar},
    {"xid", Type::int8},     {"regprocedure", Type::regproc}};

// Of two types of one category, the later one is their common type.
constexpr Type widening[] = {Type::int2,     Type::int4,      Type::int8,        Type::oid,    Type::regtype,
                             Type::regclass, Type::numeric,   Type::float4,      Type::float8, Type::character,
                             Type::regproc,  Type::bpchar,    Type::varchar,     Type::name,   Type::text,
                             Type::date,     Type::timestamp, Type::timestamptz, Type::json,   Type::jsonb,
                             Type::interval, Type::span};

// The elements of '{a,"b c",NULL}'. Nothing: it is no array of one dimension.
std::optional<std::vector<std::optional<std::string>>> array_elements(std::string_view text) {
    if (text.size() < 2 || text.front() != '{' || text.back() != '}') return std::nullopt;
    std::vector<std::optional<std::string>> elements;
    std::string element;
    bool is_quoted = false, had_quotes = false;
    for (std::size_t i = 1; i < text.size(); ++i) {
        const char c = text[i];
        if (c == '"') {
            is_quoted = !is_quoted;
            had_quotes = true;
        } else if (c == '\\' && i + 2 < text.size()) {
            element += text[++i];
        } else if (!is_quoted && c == '{') {
            return std::nullopt;
        } else if (is_quoted || (c != ',' && c != '}')) {
            if (is_quoted || c != ' ' || (!element.empty() && !had_quotes)) element += c;
        } else if (std::exchange(had_quotes, false)) {
            elements.emplace_back(std::exchange(element, {}));
        } else if (!element.empty()) {
            elements.push_back(same_text(trimmed(element), "null") ? std::nullopt
                                                                   : std::optional<std::string>(trimmed(element)));
            element.clear();
        }
    }
    return is_quoted ? std::nullopt : std::optional(std::move(elements));
}

// "+05:30", "-08", "+0100": how far the clock is ahead of UTC.
std::optional<std::int64_t> offset_ms_of(std::string_view zone) {
    if (has_word("utc gmt z etc/utc", lower_ascii(zone))) return 0;
    if (zone.size() < 2 || (zone[0] != '+' && zone[0] != '-')) return std::nullopt;
    std::string digits(zone.substr(1));
    if (digits.size() == 1 || digits[1] == ':') digits.insert(0, "0");
    std::erase(digits, ':');
    if (!is_digits(digits) || digits.size() > 6) return std::nullopt;
    digits.resize(6, '0');
    const auto all = leading_number<std::int64_t>(digits);
    return (zone[0] == '-' ? -1000 : 1000) * (all / 10'000 * 3600 + all / 100 % 100 * 60 + all % 100);
}

// Returns where the offset or the zone begins in the text of a time, or its size if it has none.
std::size_t zone_position(std::string_view text) {
    const std::size_t offset_at = std::min(text.find_first_of("+-Zz", 10), text.size()), blank = text.rfind(' ');
    return blank < offset_at && text[blank + 1] >= 'A' ? blank + 1 : offset_at;
}

std::optional<std::string> number_literal(std::string_view text, Type type) {
    if (text.starts_with('+')) text.remove_prefix(1);
    std::string sql;
    if (const std::optional<std::int64_t> whole = number_from<std::int64_t>(text)) {
        if ((type == Type::int2 && *whole != static_cast<std::int16_t>(*whole)) ||
            (type == Type::int4 && *whole != static_cast<std::int32_t>(*whole)))
            return std::nullopt;
        sql = concat(*whole, type == Type::float4 || type == Type::float8 ? ".0" : "");
    } else if (const std::optional<double> real = number_from<double>(text);
               real && !is_integer(type) && !std::isnan(*real)) {
        if (std::isinf(*real)) return *real < 0 ? "(-9e999)" : "9e999";
        if (type == Type::numeric) sql = text;  // a DECIMAL takes all its digits
        if (type != Type::numeric) append_real(sql, *real);
    }
    return sql.empty() ? std::nullopt : std::optional(sql.starts_with('-') ? "(" + sql + ")" : sql);
}

std::optional<std::string> bytes_literal(std::string_view text) {
    const bool is_hex = text.starts_with("\\x");
    if (!is_hex && text.find('\\') != std::string_view::npos)
        return "weir_decode(" + syntax::quote_string(text) + ", 'escape')";
    const std::optional<std::string> bytes = is_hex ? from_hex(text.substr(2)) : std::optional<std::string>(text);
    return bytes ? std::optional("x'" + to_hex(*bytes) + "'") : std::nullopt;
}

}  // namespace

std::string fill(std::string_view form, std::initializer_list<std::string_view> args) {
    std::string out;
    for (std::size_t i = 0; i < form.size(); ++i) {
        if (form[i] == '$' && i + 1 < form.size() && is_digit(form[i + 1]))
            out += args.begin()[form[++i] - '1'];
        else
            out += form[i];
    }
    return out;
}

std::string joined(const Values& values, std::string_view separator) {
    std::string out;
    for (const Value& value : values)
        out.append(out.empty() ? "" : separator).append(value.sql);
    return out;
}

std::string name_of(Type type) {
    const TypeRow* row = find_type(type);
    return row == nullptr ? "unknown" : concat(row->sql_name, is_array(type) ? "[]" : "");
}

char category_of(Type type) {
    const TypeRow* row = find_type(type);
    return row == nullptr       ? 'X'
           : is_array(type)     ? 'A'
           : is_json(type)      ? 'J'
           : type == Type::uuid ? 'S'
           : type == Type::time ? 'C'
                                : row->category;
}

bool is_integer(Type type) {
    return category_of(type) == 'N' && type != Type::numeric && type != Type::float4 && type != Type::float8;
}

bool is_moment(Type type) {
    return category_of(type) == 'D';
}

bool is_json(Type type) {
    return type == Type::json || type == Type::jsonb;
}

Value made(std::string sql, Type type) {
    return {std::move(sql), type};
}

Value text_value(std::string text, Type type) {
    return {syntax::quote_string(text), type, std::move(text)};
}

Value absent(Type type) {
    return {.type = type, .is_absent = true};
}

Value from_json(const std::string& sql, Type type) {
    const std::string_view form = type == Type::date                          ? "CAST($1 AS DATE)"
                                  : is_moment(type)                           ? "CAST($1 AS TIMESTAMPTZ(6))"
                                  : type == Type::interval                    ? "CAST($1 AS INTERVAL)"
                                  : is_integer(type) || type == Type::boolean ? "CAST($1 AS INTEGER)"
                                  : category_of(type) == 'N'                  ? "CAST($1 AS NUMERIC)"
                                                                              : "CAST($1 AS TEXT)";
    return made(fill(form, {sql}), type);
}

std::string each_element(const Value& array) {
    if (element_of(array.type) != Type::numeric) return "json_each(" + array.sql + ")";
    // json_each() would read a number as a double, but it leaves the digits of a string alone.
    return fill(R"sql(json_each(regexp_replace($1, '"?(-?\d[-+.\deE]*)"?', '"\1"', 'g')))sql", {array.sql});
}

Type type_named(std::string_view name) {
    if (name.ends_with("[]")) return array_of(type_named(name.substr(0, name.find('['))));
    for (const TypeRow& row : all_types())
        if (row.name == name || row.sql_name == name) return row.type;
    for (const auto& [other, type] : other_type_names)
        if (other == name) return type;
    return name.starts_with('_') ? array_of(type_named(name.substr(std::min(name.find_first_not_of('_'), name.size()))))
                                 : Type::unknown;
}

Type written_type(const syntax::Tree& tree, const syntax::TypeName& name) {
    std::string words;
    for (std::size_t i = name.span.first; i < name.span.last; ++i) {
        const syntax::Token& token = tree.tokens[i];
        if (token.is_name())
            words += (words.empty() ? "" : " ") +
                     (token.text == "char" && name.span.last - i != 2 ? "character" : syntax::token_value(token));
        if (token.is("]")) words += "[]";
    }
    return type_named(words);
}

std::string half_to_even(const std::string& number) {
    return fill("$1 - CASE mod($1, 2) WHEN 0.5 THEN 0.5 WHEN -0.5 THEN -0.5 ELSE 0.0 END", {number});
}

Value Translator::cast(const Expr& expr, Scope& scope) {
    const Value given = expression(*expr.args[0], scope);
    const Type type = written_type(tree_, *expr.type);
    if (given.is_absent) return absent(type);
    if (expr.type->word == "regnamespace" && shows_keys_ && category_of(given.type) != 'N')
        return made(
            fill("(CASE $1 WHEN 'public' THEN 2200 WHEN 'pg_catalog' THEN 11 END)", {coerce(given, Type::text).sql}),
            Type::oid);
    if (type == Type::unknown)
        return lack(expr.type->span.first, "42704", "type \"" + expr.type->word + "\" does not exist here");
    // Without DISTINCT, array_agg() can gather the converted values.
    const Expr& call = expr.args[0]->bare();
    const bool gathers = call.is_call("array_agg") && !call.is_distinct && is_array(given.type);
    if (gathers && is_array(type)) {
        Values element{cast_to(element_of(type), expression(*call.args[0], scope), expr)};
        return listed_call(call, element, scope).value_or(Value());
    }
    if (gathers && category_of(type) == 'S') {
        const Values parts{element_as_text(expression(*call.args[0], scope)), text_value(",")};
        return cast_to(type, made(printed_call("('{' || string_agg($0)$> || '}')", call, parts, scope), Type::text),
                       expr);
    }
    // A subquery converts the elements of a computed array, and SQLite takes no window function there.
    if (is_array(given.type) && is_array(type) && !given.elements && contains(*expr.args[0], &Expr::over) &&
        category_of(element_of(given.type)) == category_of(element_of(type)) && !is_moment(element_of(type))) {
        if (!expr.type->numbers.empty() || (is_integer(element_of(type)) && !is_integer(element_of(given.type))))
            notice("a cast of a window function's array neither rounds nor shortens its elements: cast the argument");
        return made(given.sql, type);
    }
    return cast_to(type, given, expr);
}

Value Translator::cast_to(Type type, const Value& given, const Expr& expr) {
    const bool tries = expr.cast_form == syntax::CastForm::try_cast;
    Value value = given.type == Type::span && type == Type::interval ? given
                  : tries                                            ? tried(given, type)
                                                                     : convert(given, type);
    const std::vector<std::string>& numbers = expr.type->numbers;
    if (type == Type::numeric) {
        const std::string digits =
            numbers.empty() ? "" : concat("(", numbers[0], ", ", numbers.size() > 1 ? numbers[1] : "0", ")");
        Value exact = made(concat(tries ? "TRY_CAST(" : "CAST(", value.sql, " AS NUMERIC", digits, ")"), type);
        exact.modifier = modifier_of_column("DECIMAL" + digits);
        return exact;
    }
    // Without a length, `char` has one character.
    if (numbers.empty() && type == Type::bpchar && expr.type->word != "bpchar" &&
        expr.cast_form != syntax::CastForm::literal)
        return made("substr(" + value.sql + ", 1, 1)", type);
    if (numbers.empty()) return value;
    if (is_array(value.type)) return sized_array(value, numbers);
    if (is_moment(type) || type == Type::time || type == Type::interval)
        return with_places(std::move(value), leading_number<std::size_t>(numbers[0]));
    return category_of(type) == 'S' ? made(fill("substr($1, 1, $2)", {value.sql, numbers[0]}), type) : value;
}

// Translates TRY_CAST: like convert(), but text that is not a valid value of the type gives NULL.
// NOLINTNEXTLINE(misc-no-recursion): once, for a parameter that has become text
Value Translator::tried(const Value& value, Type to) {
    const char source = category_of(value.type), target = category_of(to);
    if (source != 'X' && source != 'S' && source != 'J') return convert(value, to);
    // The parameter is typed as text, because with the target type an invalid value would already fail when it is
    // bound.
    if (source == 'X' && value.parameter != 0) return tried(convert(value, Type::text), to);
    if (to == Type::uuid) return made("TRY_CAST(" + as_text(value).sql + " AS UUID)", to);
    if (value.constant && source != 'J' && target != 'J') {
        const std::optional<Problem> error_before = error_, lack_before = std::exchange(lack_, std::nullopt);
        Value typed = convert(value, to);
        const bool has_failed = lack_.has_value();
        error_ = error_before;
        lack_ = lack_before;
        return has_failed ? made("NULL", to) : typed;
    }
    Value converted = convert(value, to);
    const std::string_view test = target == 'N'   ? "TRY_CAST($1 AS REAL) IS NOT NULL"
                                  : target == 'B' ? "TRY_CAST($1 AS BOOLEAN) IS NOT NULL"
                                  : target == 'D' ? "TRY_CAST($1 AS TIMESTAMPTZ) IS NOT NULL"
                                  : target == 'T' ? "TRY_CAST($1 AS INTERVAL) IS NOT NULL"
                                  : target == 'J' ? "json_valid($1)"
                                                  : "";
    if (test.empty() || value.sql == "NULL") return converted;
    const std::string& read = value.member.empty() || target == 'J' ? value.sql : value.member;
    return made(concat("(CASE WHEN ", fill(test, {read}), " THEN ", converted.sql, " END)"), to);
}

Value Translator::coerce(Value value, Type to) {
    if (value.type == Type::unknown || value.is_absent || category_of(value.type) == category_of(to)) {
        // A wider number is the same to our engine, and a narrower one must not be rounded. Only a DECIMAL would make
        // its floating-point neighbours exact.
        const bool loses_digits =
            value.type == Type::numeric && !value.constant && (to == Type::float4 || to == Type::float8);
        if (loses_digits || category_of(value.type) != 'N' || category_of(to) != 'N' ||
            (is_integer(to) && !is_integer(value.type)))
            return convert(std::move(value), to);
        value.type = to;
        return value;
    }
    std::string message = concat("this is of type ", name_of(value.type), ", and ", name_of(to), " is needed: cast it");
    // A member of JSON is text to PostgreSQL, but it may be a boolean in our dialect.
    if (to == Type::boolean && value.type != Type::text && !is_json(value.type))
        return lack(value.token, Reason::not_a_condition, std::move(message));
    return lack(value.token, "42804", std::move(message));
}

Type Translator::unify(Values& values) {
    Type type = Type::unknown;
    const auto rank = [](Type one) { return std::ranges::find(widening, is_array(one) ? element_of(one) : one); };
    // The type of what is absent counts only if nothing else has one, because it may be a guess.
    for (const bool takes_absent : {false, true})
        for (const Value& value : values)
            if (value.type != Type::unknown && value.is_absent == takes_absent &&
                (type == Type::unknown ||
                 (category_of(type) == category_of(value.type) && rank(value.type) > rank(type))))
                type = value.type;
    if (type == Type::unknown) type = Type::text;
    for (Value& value : values)
        if (category_of(type) == 'T' && value.type == Type::unknown) value = convert(std::move(value), Type::interval);
    if (type == Type::interval && std::ranges::any_of(values, has_months)) type = Type::span;
    for (Value& value : values)
        value = coerce(std::move(value), type);
    if (view_ && view_->has_local_times && type == Type::timestamp && values.size() > 1)
        for (Value& value : values)
            value = timestamp_at(local_time_of(value));
    return type;
}

Value Translator::convert(Value value, Type to) {
    const Type from = value.type;
    const char source = category_of(from), target = category_of(to);
    const auto as = [&](std::string_view form) {
        return made(fill(form, {value.member.empty() ? value.sql : value.member}), to);
    };
    if (value.is_absent) return absent(to);
    if (from == to) return value;
    if (to == Type::span) return as_span(convert(std::move(value), Type::interval));
    if (from == Type::span && to == Type::interval) return length_of_span(value);
    if (from == Type::unknown && value.parameter != 0 && parameters_[value.parameter - 1].type == Type::unknown)
        parameters_[value.parameter - 1].type = to;
    if (value.constant && (source == 'X' || source == 'S' || (is_integer(from) && target == 'N'))) {
        Value out = literal(*value.constant, to, value.token);
        out.parameter = value.parameter;
        out.token = value.token;
        return out;
    }
    if (value.constant && from == Type::date && target == 'D')
        return literal(value.sql.substr(value.sql.find('\'') + 1, std::string_view("2026-03-01").size()), to,
                       value.token);
    if (value.elements && target == 'A') {
        for (Value& element : *value.elements)
            element = convert(element, element_of(to));
        return array(std::move(*value.elements), element_of(to), value.token);
    }
    if (source == 'X' || (source == target && (source == 'S' || source == 'J')) ||
        (is_integer(from) && (is_integer(to) || to == Type::numeric)) ||
        (source == 'A' && target == 'A' && category_of(element_of(from)) == category_of(element_of(to)) &&
         !is_moment(element_of(to)) && (is_integer(element_of(from)) || !is_integer(element_of(to))))) {
        value.type = to;
        return value;
    }
    if (target == 'S') {
        Value text = as_text(value);
        text.type = to;
        return text;
    }
    if (to == Type::regclass && source == 'S') return relation_oid(value, false);
    if ((from == Type::float4 || from == Type::float8) && is_integer(to))
        return made("((" + half_to_even(value.sql) + ")::bigint)", to);
    if (source == 'N' || source == 'S' || source == 'J' || source == 'B') {
        if (target == 'N')
            return as(is_integer(to) ? "($1::bigint)" : to == Type::numeric ? "($1::numeric)" : "CAST($1 AS REAL)");
        if (target == 'B') return as("($1::boolean)");
    }
    if (source == 'S' && target == 'J') return made("json(" + value.sql + ")", to);
    if (source == 'S' && target == 'T') return as("CAST($1 AS INTERVAL)");
    if (from == Type::time && to == Type::interval) return as("CAST(CAST($1 AS TIME) AS INTERVAL)");
    if (from == Type::interval && to == Type::time) return as("CAST($1 AS TIME)");
    if (source == 'S' && to == Type::bytea) return made("CAST(" + value.sql + " AS BLOB)", to);
    if (source == 'S' && (target == 'D' || target == 'C'))
        return time_of_text(value.member.empty() ? value.sql : value.member, to);
    if (source == 'D' && (target == 'D' || target == 'C')) {
        if (from == Type::timestamptz) value.sql = local(value.sql);
        if (to == Type::date) return as("CAST($1 AS DATE)");
        if (to == Type::time && !value.as_local_time.empty()) value.sql = value.as_local_time;
        if (to == Type::time && view_) return as("CAST($1 AS TIME)");
        if (to == Type::time) return as("rtrim(rtrim(to_char($1, 'HH24:MI:SS.US'), '0'), '.')");
        const std::string stamp = from == Type::date ? as("CAST($1 AS TIMESTAMPTZ)").sql : value.sql;
        if (to != Type::timestamptz) return made(stamp, to);
        if (view_ && view_->has_local_times && from == Type::timestamp && !value.is_on_readers_clock)
            return made(readers_instant(value.sql), to);
        return made(from == Type::date ? shifted(stamp, {}, false) : utc(stamp), to);
    }
    if (target == 'A' && (source == 'A' || source == 'S')) return converted_array(value, to);
    return lack(value.token, "42846", concat("cannot cast type ", name_of(from), " to ", name_of(to)));
}

// An offset counts only for timestamptz, and without one the session's zone is meant. A number is a time since 1970.
Value Translator::time_of_text(const std::string& sql, Type to) {
    if (to == Type::timestamptz) {
        const std::string time = "CAST(" + sql + " AS TIMESTAMPTZ(6))", in_zone = utc(time);
        if (in_zone == time) return made(time, to);
        return made(fill(R"((CASE WHEN $1 ~ '^[^:]+[-/ ][^:]*(:[\d:.]+( ?[AaPp][Mm])?)? *$' THEN $2 ELSE $3 END))",
                         {sql, in_zone, time}),
                    to);
    }
    // In a view, text that ends with Z would be an instant, which each reader's clock shows differently.
    const std::string_view offset = view_ ? R"(([-+]\d[\d:]*|[Zz]|UTC|GMT))" : R"([-+]\d[\d:]*)";
    const std::string shown = fill(R"(regexp_replace($1, '(:[\d:.]+) *$2 *$', '\1'))", {sql, offset});
    // In a reader's zone, the binder would take any text that is cast to TIME for a timestamp.
    if (to == Type::time && view_)
        return made(fill("CAST(CAST('2000-01-01 ' || strftime('%H:%M:%f', $1) AS TIMESTAMPTZ) AS TIME)", {shown}), to);
    if (to == Type::time) return made(fill("rtrim(rtrim(strftime('%H:%M:%f', $1), '0'), '.')", {shown}), to);
    Value time = made(concat("CAST(", shown, to == Type::date ? " AS DATE)" : " AS TIMESTAMPTZ(6))"), to);
    if (view_ && to == Type::timestamp) time.as_local_time = "weir_local(" + on_readers_clock(shown) + ", 'UTC')";
    return time;
}

Value Translator::as_text(const Value& value) {
    constexpr std::string_view clock = "rtrim(rtrim(rtrim(replace(rfc3339($1), 'T', ' '), 'Z'), '0'), '.')";
    const auto as = [&value](std::string_view form) { return made(fill(form, {value.sql}), Type::text); };
    if (value.is_absent) return absent(Type::text);
    if (value.type == Type::regclass) return as_text(made(relation_name(value.sql), Type::name));
    if (value.type == Type::regtype) return as_text(made(type_name(value.sql), Type::name));
    if (value.constant && (category_of(value.type) == 'N' || category_of(value.type) == 'S'))
        return text_value(*value.constant);
    if (category_of(value.type) == 'S') return as("$1");
    if (value.type == Type::boolean) return as("(CASE $1 WHEN 1 THEN 'true' WHEN 0 THEN 'false' END)");
    if (value.type == Type::bytea) return as("('\\x' || CASE WHEN $1 IS NOT NULL THEN lower(hex($1)) END)");
    if (value.type == Type::timestamp) {
        const std::string& time = value.as_local_time.empty() ? value.sql : value.as_local_time;
        return made(fill(clock, {on_readers_clock(time)}), Type::text);
    }
    if (value.type == Type::timestamptz) {
        const std::string shown = on_readers_clock(local(value.sql)),
                          minutes = fill("((epoch_ms($1) - epoch_ms($2)) / 60000)", {shown, value.sql});
        const std::string offset =
            shown == value.sql
                ? "'+00'"
                : fill("replace(printf('%s%02d:%02d', iif($1 < 0, '-', '+'), abs($1) / 60, abs($1) % 60), ':00', '')",
                       {minutes});
        return made(concat("(", fill(clock, {shown}), " || ", offset, ")"), Type::text);
    }
    if (value.type == Type::numeric) return as("CAST(CAST($1 AS NUMERIC) AS TEXT)");
    if (category_of(value.type) == 'N' && !is_integer(value.type))
        return as("regexp_replace(CAST($1 AS TEXT), '\\.0(e|$)', '\\1')");
    if (category_of(value.type) == 'T') return made("weir_span_text(" + as_span(value).sql + ")", Type::text);
    if (is_array(value.type)) return array_as_text(value);
    return as("CAST($1 AS TEXT)");
}

Value Translator::literal(const std::string& text, Type type, std::size_t token) {
    const std::string word = lower_ascii(trimmed(text));
    std::optional<std::string> sql;
    if (is_array(type)) {
        if (const auto texts = array_elements(trimmed(text))) {
            Values elements;
            for (const std::optional<std::string>& one : *texts)
                elements.push_back(one ? literal(*one, element_of(type), token) : made("NULL", element_of(type)));
            return array(std::move(elements), element_of(type), token);
        }
    } else if (type == Type::regclass && !is_digits(word)) {
        return relation_oid({.constant = text, .token = token}, true);
    } else if (type == Type::regtype && !is_digits(word)) {
        const Type named = type_named(word.starts_with("pg_catalog.") ? word.substr(11) : word);
        if (named == Type::unknown) return lack(token, "42704", "type \"" + text + "\" does not exist here");
        return made(std::to_string(static_cast<std::uint32_t>(named)), type);
    } else if (type == Type::regproc) {
        const std::string function = word.substr(0, word.find('('));
        return text_value(function.substr(function.find('.') + 1), type);
    } else if (category_of(type) == 'N') {
        sql = number_literal(word, type);
        if (sql) return {*sql, type, word};
    } else if (type == Type::boolean) {
        if (has_word("t true y yes on 1", word)) sql = "true";
        if (has_word("f false n no off 0", word)) sql = "false";
    } else if (type == Type::bytea) {
        sql = bytes_literal(text);
    } else if (is_moment(type)) {
        if (word == "now") return convert(made("now()", Type::timestamptz), type);
        if (has_word("yesterday today tomorrow", word))
            return convert(made(fill("(CAST($1 AS DATE) $2)", {local("now()"), word == "today"      ? "+ 0"
                                                                               : word == "tomorrow" ? "+ 1"
                                                                                                    : "- 1"}),
                                Type::date),
                           type);
        if (const std::optional<std::int64_t> ms = time_of(text, type)) {
            std::string time = record::format_microseconds(record::microseconds_of(text, *ms));
            const bool has_zone = word == "epoch" || zone_position(trimmed(text)) < word.size();
            const bool follows_reader = view_ && (type == Type::timestamp || !has_zone);
            if (follows_reader) time.pop_back();  // its Z
            sql = type == Type::date ? "(DATE '" + time.substr(0, 10) + "')" : "(TIMESTAMPTZ '" + time + "')";
            Value moment{.sql = *sql, .type = type, .constant = text, .is_on_readers_clock = follows_reader};
            if (view_ && type == Type::timestamp)
                moment.as_local_time = "weir_local(TIMESTAMPTZ '" + time + "Z', 'UTC')";
            return moment;
        }
    } else if (type == Type::interval) {
        const std::string length = number_from<double>(word) ? word + " seconds" : interval_in_words(word);
        if (record::parse_interval(length)) sql = "(INTERVAL " + syntax::quote_string(length) + ")";
    } else if (is_json(type)) {
        sql = "json(" + syntax::quote_string(text) + ")";
    } else if (type == Type::time) {
        constexpr std::size_t microsecond_chars = 15;  // further digits are cut below
        if (const auto held = record::time_of_day_of_literal(word); held && held->size() <= microsecond_chars) {
            sql = syntax::quote_string(*held);
        } else if (const auto ms =
                       record::parse_time_literal("1970-01-01 " + word.substr(0, word.find_first_of("+-")))) {
            const std::int64_t us = record::microseconds_of(word, *ms);
            const std::string time = record::format_microseconds(us);
            const std::string clock = time.substr(11, us % 1'000'000 == 0 ? 8 : time.size() - 12);
            sql = syntax::quote_string(clock.size() == 8 ? clock : clock.substr(0, clock.find_last_not_of('0') + 1));
        }
        if (sql && view_) sql = "(TIME " + *sql + ")";
    } else {
        return text_value(text, type);
    }
    if (sql) return {*sql, type, text};
    if (is_integer(type) && number_from<std::int64_t>(word))
        return lack(token, Reason::invalid_value,
                    concat("value \"", word, "\" is out of range for type ", name_of(type), ": cast it to bigint"));
    std::string message = concat("invalid input syntax for type ", name_of(type), ": \"", text.substr(0, 200), "\"");
    if (category_of(type) == 'N' && !is_integer(type) && lower_ascii(word) == "nan")
        message = "NaN is not supported; send NULL instead";
    if (is_moment(type) || type == Type::interval) return lack(token, "22007", std::move(message));
    // n > '1.5' has a meaning, which PostgreSQL only lacks for an integer.
    const bool has_meaning = type != Type::boolean && number_from<double>(text);
    return lack(token, has_meaning ? Reason::invalid_value : Reason::mismatched_literal, std::move(message));
}

// An offset or a zone counts only for timestamptz. Without one, the session's zone is meant.
std::optional<std::int64_t> time_in_zone(std::string_view text, Type type, const std::string& session_zone) {
    text = trimmed(text);
    if (same_text(text, "epoch")) text = "1970-01-01Z";
    if (same_text(text, "infinity")) text = "9999-12-31";
    if (same_text(text, "-infinity")) text = "0001-01-01";
    const std::size_t zone_at = zone_position(text);
    const std::string zone = zone_at < text.size() ? std::string(text.substr(zone_at)) : session_zone;
    const std::string_view wall = trimmed(text.substr(0, zone_at));
    const bool is_compact_date = wall.size() == 8 && is_digits(wall);  // 19970101
    std::optional<std::int64_t> ms = record::parse_time_literal(
        is_compact_date ? concat(wall.substr(0, 4), '-', wall.substr(4, 2), '-', wall.substr(6)) : std::string(wall));
    if (!ms && !number_from<double>(wall)) ms = record::parse_time(wall);
    if (!ms || !record::is_calendar_time(*ms)) return std::nullopt;
    if (type == Type::date) return ms;
    if (const std::optional<std::int64_t> offset_ms = offset_ms_of(zone)) {
        *ms -= type == Type::timestamptz ? *offset_ms : 0;
    } else {
        const Result<record::LocalClock> clock = record::LocalClock::of(zone, record::sql_zone_table);
        if (!clock) return std::nullopt;
        if (type == Type::timestamptz) ms = record::last_time_showing(clock.value(), *ms);
    }
    return ms;
}

// Of an hour that the clock shows twice, PostgreSQL means the second, and weir_utc() the first.
std::string Translator::utc(const std::string& sql, const std::optional<Value>& zone) const {
    std::string first = shifted(sql, zone, false);
    if (first == sql || !first.starts_with("weir_utc(")) return first;
    return fill("max($1, $2 - INTERVAL '1 hour')", {first, shifted(sql + " + INTERVAL '1 hour'", zone, false)});
}

std::string Translator::shifted(const std::string& sql, const std::optional<Value>& zone, bool is_to_local) const {
    const Value name = zone.value_or(text_value(session_.time_zone));
    const std::optional<std::int64_t> offset_ms = offset_ms_of(name.constant.value_or(""));
    // In a view, a named zone must stay even if it is UTC, or the reader's zone would take its place.
    const bool must_stay = view_ && zone;
    const std::string_view form = is_to_local ? "weir_local($1, $2)"
                                  : must_stay ? "weir_utc(CAST($1 AS TIMESTAMPTZ(6)), $2)"
                                              : "weir_utc($1, $2)";
    if (!offset_ms) return fill(form, {sql, name.sql});
    // In AT TIME ZONE '+02', PostgreSQL counts westwards, as POSIX does.
    const std::int64_t seconds = offset_ms.value_or(0) / (is_to_local == zone.has_value() ? -1000 : 1000);
    const std::string time = must_stay ? "(" + fill(form, {sql, "'UTC'"}) + ")" : sql;
    return seconds == 0 ? time : concat("(", time, " + INTERVAL '", seconds, " seconds')");
}

}  // namespace weir::pgsql::detail

namespace weir::pgsql {

std::optional<std::string> local_time_in_utc(std::string_view text) {
    const std::optional<std::int64_t> ms = detail::time_in_zone(text, Type::timestamp, "UTC");
    return ms ? std::optional(record::format_microseconds(record::microseconds_of(text, *ms))) : std::nullopt;
}

}  // namespace weir::pgsql
