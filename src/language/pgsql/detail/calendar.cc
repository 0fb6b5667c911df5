// Arithmetic with times and intervals, and the functions that make them of their fields.
//
// Months and days follow the session's clock, and hours do not. An interval with months is a `span`, unless it is a
// constant or a multiple of one: our SQL can add those to a time as they are written.
#include "base/ascii.h"
#include "base/number_text.h"
#include "pgsql/detail/translator.h"
#include "record/calendar_interval.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

namespace weir::pgsql::detail {
namespace {

using syntax::Op;

constexpr std::int64_t calendar_day_ms = 86'400'000;

// Calls `visit` with the end of each word of `text` that is a unit of at least a day.
void for_calendar_units(std::string_view text, const auto& visit) {
    for (std::size_t begin = 0, end = 0; begin < text.size(); begin = end + 1) {
        for (end = begin; end < text.size() && is_ascii_letter(text[end]);)
            ++end;
        const auto unit = end == begin ? std::nullopt : record::interval_of_unit(text.substr(begin, end - begin));
        if (unit && (unit->months != 0 || unit->ms >= calendar_day_ms)) visit(end);
    }
}

// Returns the days that an interval names. '36 hours' has none.
std::int64_t named_days(std::string_view text) {
    std::int64_t days = 0;
    for_calendar_units(text, [&](std::size_t end) {
        std::size_t begin = end;
        while (begin > 0 && is_ascii_letter(text[begin - 1]))
            --begin;
        while (begin > 0 && text[begin - 1] == ' ')
            --begin;
        while (begin > 0 && std::string_view("0123456789.+-").find(text[begin - 1]) != std::string_view::npos)
            --begin;
        days +=
            record::parse_interval(text.substr(begin, end - begin)).value_or(record::Interval()).ms / calendar_day_ms;
    });
    return lower_ascii(text).ends_with(" ago") ? -days : days;
}

std::optional<record::Interval> constant_interval(const Value& value) {
    if (!value.constant || category_of(value.type) != 'T') return std::nullopt;
    return record::parse_interval(number_from<double>(*value.constant) ? *value.constant + " s" : *value.constant);
}

Value span_of(std::string_view months, std::string_view ms) {
    return made(fill("weir_span($1, $2)", {months, ms}), Type::span);
}

std::string months_of(const Value& span) {
    return "weir_span_months(" + span.sql + ")";
}

std::string rest_of(const Value& span) {
    return "weir_span_rest(" + span.sql + ")";
}

}  // namespace

bool reads_clock(const Expr& expr) {
    return expr.kind == syntax::Kind::clock || expr.is_call("now") ||
           (expr.path.size() == 1 && expr.path[0].text == "localtimestamp");
}

bool has_months(const Value& value) {
    return value.type == Type::span || constant_interval(value).value_or(record::Interval()).months != 0;
}

bool counts_days(const Value& interval) {
    bool has_unit = interval.type == Type::span;
    for_calendar_units(interval.sql, [&has_unit](std::size_t) { has_unit = true; });
    return has_unit;
}

Value as_span(const Value& interval) {
    if (interval.type == Type::span) return interval;
    const std::optional<record::Interval> known = constant_interval(interval);
    return known ? span_of(std::to_string(known->months), std::to_string(known->ms)) : span_of("0", interval.sql);
}

Value length_of_span(const Value& span) {
    return made(fill("CAST($1 * 2592000000 + $2 AS INTERVAL)", {months_of(span), rest_of(span)}), Type::interval);
}

Value Translator::moved(const Value& time, Op op, const Value& interval) {
    const std::string_view mark = op == Op::add ? " + " : " - ";
    std::string calendar = concat(mark, interval.sql), clock;
    const std::optional<record::Interval> known = constant_interval(interval);
    // At a fixed offset, days are lengths. The planners of flows know them best as they are written.
    if (is_flow() && !changes_clocks() && !has_months(interval))
        return made(concat("(", time.sql, calendar, ")"), time.type);
    if (interval.type == Type::span) {
        calendar = fill("$1$2 * INTERVAL '1 month'$1$3 / 86400000 * INTERVAL '1 day'",
                        {mark, months_of(interval), rest_of(interval)});
        clock = fill("$1$2 % 86400000 * INTERVAL '1 ms'", {mark, rest_of(interval)});
    } else if (known && counts_days(interval)) {
        const std::int64_t days = named_days(interval.constant.value_or(""));
        calendar = concat(mark, "INTERVAL '", known->months, " months ", days, " days'");
        const std::string words = interval_in_words(lower_ascii(trimmed(interval.constant.value_or(""))));
        if (words.find('.') != std::string::npos && record::parse_interval(words)) {
            // The fraction stays as it is written, so that the engine warns if it has to round it.
            const std::int64_t back = words.ends_with(" ago") ? 1 : -1;
            clock = concat(mark, "INTERVAL '", back * known->months, " months ", back * days, " days ", words, "'");
        } else if (const std::int64_t ms = known->ms - days * calendar_day_ms; ms != 0) {
            clock = concat(mark, "INTERVAL '", ms, " ms'");
        }
    }
    if (time.type == Type::timestamp || !counts_days(interval))
        return made(concat("(", time.sql, calendar, clock, ")"), time.type);
    counts_local_days_ = changes_clocks();
    const std::string day = utc(concat("(", local(time.sql), calendar, ")"));
    return made(clock.empty() ? day : concat("(", day, clock, ")"), Type::timestamptz);
}

// A flow can move its clock only by fixed lengths. So in a zone whose days differ in length, `ts > now() - 7d` becomes
// `ts + 7d > now()`, and current_date becomes the start of the day.
std::optional<Value> Translator::compared_with_clock(const Expr& expr, Scope& scope) {
    if (!is_flow() || expr.kind != syntax::Kind::binary || sign_of(expr.op).empty() || expr.op == Op::is ||
        !changes_clocks())
        return std::nullopt;
    const std::size_t side = contains(*expr.args[0], reads_clock) ? 0 : 1;
    const Expr* clock = &expr.args[side]->bare();
    if (!contains(*clock, reads_clock) || contains(*expr.args[1 - side], reads_clock)) return std::nullopt;
    std::vector<std::pair<Op, Value>> steps_back;
    for (; (clock->is(Op::add) || clock->is(Op::subtract)) && !contains(*clock->args[1], reads_clock);
         clock = &clock->args[0]->bare()) {
        Value length = expression(*clock->args[1], scope);
        if (is_integer(length.type) && length.constant)
            length = literal(*length.constant + " days", Type::interval, length.token);
        if (length.type != Type::interval || !length.constant) return std::nullopt;
        steps_back.emplace_back(clock->is(Op::add) ? Op::subtract : Op::add, std::move(length));
    }
    const bool is_today = clock->kind == syntax::Kind::clock && clock->text == "current_date";
    Values both = {
        expression(*expr.args[1 - side], scope),
        is_today ? made(fill("date_trunc('day', now(), $1)", {text_value(session_.time_zone).sql}), Type::timestamptz)
                 : expression(*clock, scope)};
    const auto has_days = [](const auto& step) { return counts_days(step.second); };
    const auto moves_by_months = [](const auto& step) { return has_months(step.second); };
    if (!is_moment(both[0].type) || both[1].type != Type::timestamptz ||
        (!is_today && std::ranges::none_of(steps_back, has_days)) || std::ranges::any_of(steps_back, moves_by_months))
        return std::nullopt;
    both[0] = convert(both[0], Type::timestamptz);
    for (const auto& [op, length] : steps_back)
        both[0] = moved(both[0], op, length);
    if (side == 0) std::swap(both[0], both[1]);
    return truth(joined(both, sign_of(expr.op)));
}

// The binder moves a date, and adds days, on the reader's clock. It adds other lengths as durations, which ignore a
// change of that clock.
Value Translator::moved_in_view(const Expr& expr, const Value& time, const Value& interval) {
    const Value start = made(local_time_of(convert(time, Type::timestamp)), Type::timestamp);
    const std::string exact = moved(start, expr.op, interval).sql;
    const std::optional<record::Interval> known = constant_interval(interval);
    const bool adds_days = known && known->ms == named_days(interval.constant.value_or("")) * calendar_day_ms;
    // A flow that copies a view takes localtimestamp - interval '1 hour' as its clock only without a cast.
    if (time.type == Type::timestamp && !adds_days && !contains(expr, reads_clock)) return timestamp_at(exact);
    Value result = moved(made(time.sql, Type::timestamp), expr.op, interval);
    result.is_on_readers_clock = time.type == Type::date || time.is_on_readers_clock;
    result.as_local_time = exact;
    return result;
}

// NOLINTNEXTLINE(misc-no-recursion): time_arithmetic() gets no time of day from here
Value Translator::time_of_day_arithmetic(const Expr& expr, Value left, Value right) {
    if (expr.op != Op::subtract && expr.op != Op::divide && left.type == Type::time) std::swap(left, right);
    if (right.type == Type::unknown && expr.op == Op::subtract) right = convert(right, Type::time);
    if (left.type == Type::unknown && expr.op != Op::multiply)
        left = convert(left, expr.op == Op::add ? Type::interval : Type::time);
    const bool moves_it =
        expr.op == Op::add ? category_of(left.type) == 'T' : expr.op == Op::subtract && category_of(right.type) == 'T';
    for (Value* side : {&left, &right}) {
        if (side->type == Type::time)
            *side = made(concat("CAST(", side->sql, " AS TIME)"), Type::time);
        else if (moves_it && has_months(*side))
            *side = made(concat("(", rest_of(as_span(*side)), " * INTERVAL '1 ms')"), Type::interval);
    }
    if (moves_it) return made(fill("($1 $2 $3)", {left.sql, tree_.tokens[expr.token].text, right.sql}), Type::time);
    for (Value* side : {&left, &right})
        if (side->type == Type::time) *side = made(concat("CAST(", side->sql, " AS INTERVAL)"), Type::interval);
    return time_arithmetic(expr, left, right);
}

Value Translator::time_arithmetic(const Expr& expr, Value left, Value right) {
    const std::string_view mark = tree_.tokens[expr.token].text;
    const auto of = [mark](const std::string& a, const std::string& b) { return fill("($1 $2 $3)", {a, mark, b}); };
    const auto is_interval = [](const Value& value) { return category_of(value.type) == 'T'; };
    if (left.type == Type::time || right.type == Type::time) return time_of_day_arithmetic(expr, left, right);
    if ((expr.op == Op::multiply && !is_interval(left)) ||
        (expr.op == Op::add && !is_moment(left.type) && is_moment(right.type)))
        std::swap(left, right);
    if ((expr.op == Op::multiply || expr.op == Op::divide) && is_interval(left)) {
        right = coerce(right, Type::float8);
        if (!has_months(left)) return made(of(left.sql, right.sql), Type::interval);
        // A multiple of whole months stays a constant, by which a scan can leave rows out.
        const record::Interval known = constant_interval(left).value_or(record::Interval{0, 1});
        const std::optional<std::int16_t> factor = number_from<std::int16_t>(right.constant.value_or(""));
        if (expr.op == Op::multiply && factor && known.ms == 0 && std::abs(known.months) <= INT16_MAX)
            return literal(concat(known.months * *factor, " months"), Type::interval, expr.token);
        left = as_span(left);
        return span_of(of(months_of(left) + " * 1.0", right.sql), of(rest_of(left) + " * 1.0", right.sql));
    }
    if (expr.op != Op::add && expr.op != Op::subtract) return no_operator(expr, left, right);
    if (right.type == Type::unknown) right = convert(right, expr.op == Op::add ? Type::interval : left.type);
    if (left.type == Type::unknown) left = convert(left, right.type);
    if (is_interval(left) && is_interval(right)) {
        if (!has_months(left) && !has_months(right)) return made(of(left.sql, right.sql), Type::interval);
        const Value a = as_span(left), b = as_span(right);
        return span_of(of(months_of(a), months_of(b)), of(rest_of(a), rest_of(b)));
    }
    if (left.type == Type::date && is_integer(right.type)) return made(of(left.sql, right.sql), Type::date);
    if (view_ && (left.type == Type::date || left.type == Type::timestamp) && is_interval(right))
        return moved_in_view(expr, left, right);
    if (is_moment(left.type) && is_interval(right))
        return moved(left.type == Type::timestamptz ? left : convert(left, Type::timestamp), expr.op, right);
    if (!is_moment(left.type) || !is_moment(right.type) || expr.op != Op::subtract)
        return no_operator(expr, left, right);
    Values both = {left, right};
    const Type type = unify(both);
    for (Value& side : both)
        if (type == Type::timestamp)
            side.sql = side.as_local_time.empty() ? on_readers_clock(side.sql) : side.as_local_time;
    return made("(" + joined(both, " - ") + ")", type == Type::date ? Type::int4 : Type::interval);
}

Value Translator::with_places(Value value, std::size_t places) {
    if (places == 3 && (value.type == Type::timestamp || value.type == Type::timestamptz))
        return made("bucket(CAST(" + value.sql + " AS TIMESTAMPTZ(6)) + 0.5, '1ms')", value.type);
    if (places >= 3 || value.type == Type::date || value.type == Type::span || has_months(value)) return value;
    const std::int64_t step_ms = places == 0 ? 1000 : places == 1 ? 100 : 10;
    if (value.type == Type::interval)
        return made(concat("(round(CAST(", value.sql, " AS REAL) / ", step_ms, ") * INTERVAL '", step_ms, " ms')"),
                    Type::interval);
    if (value.type == Type::time)
        return convert(
            with_places(convert(made("('2000-01-01 ' || " + value.sql + ")", Type::text), Type::timestamp), places),
            Type::time);
    // PostgreSQL rounds a half away from the year 2000.
    return made(fill("bucket($1 + ($2 - ($1 < TIMESTAMPTZ '2000-01-01T00:00:00Z')) * INTERVAL '1 ms', '$3ms')",
                     {value.sql, std::to_string(step_ms / 2), std::to_string(step_ms)}),
                value.type);
}

Value Translator::span_field(const Value& span, const std::string& field) {
    const std::string months = months_of(span), rest = rest_of(span);
    const std::optional<record::TimeField> which = record::time_field(field);
    const std::string_view form = which == record::TimeField::year      ? "($1 / 12)"
                                  : which == record::TimeField::quarter ? "($1 % 12 / 3 + 1)"
                                  : which == record::TimeField::month   ? "($1 % 12)"
                                  : which == record::TimeField::epoch
                                      ? "($1 / 12 * 31557600 + $1 % 12 * 2592000 + $2 / 1000.0)"
                                      : "weir_duration_part($3, $2)";
    return made(fill(form, {months, rest, syntax::quote_string(field)}), Type::numeric);
}

Value Translator::make_interval(const Values& args) {
    constexpr auto names =
        std::to_array<std::string_view>({"years", "months", "weeks", "days", "hours", "mins", "secs"});
    std::array<std::optional<Value>, names.size()> counts;
    for (std::size_t i = 0; i < args.size(); ++i) {
        std::size_t place = i;
        if (!args[i].argument_name.empty())
            place = static_cast<std::size_t>(std::ranges::find(names, args[i++].argument_name) - names.begin());
        if (place >= names.size() || i == args.size() || counts[place])
            return fail(args[std::min(i, args.size() - 1)].token, "42883",
                        "make_interval() takes years, months, weeks, days, hours, mins and secs, each at most once");
        counts[place] = coerce(args[i], names[place] == "secs" ? Type::float8 : Type::int4);
    }
    std::string text = "0 secs", months = "0";
    Values lengths;
    bool is_constant = true, gives_months = false;
    for (std::size_t i = 0; i < names.size(); ++i) {
        const std::optional<Value>& count = counts[i];
        if (!count || count->constant == "0") continue;
        const record::Interval unit = record::interval_of_unit(names[i]).value_or(record::Interval());
        append_all(text, " ", count->constant.value_or(""), " ", names[i]);
        is_constant = is_constant && count->constant;
        gives_months = gives_months || unit.months != 0;
        if (unit.months != 0) append_all(months, " + ", count->sql, " * ", unit.months);
        if (unit.months == 0)
            lengths.push_back(made(concat(count->sql, " * INTERVAL '1 ", names[i], "'"), Type::interval));
    }
    if (is_constant && record::parse_interval(text)) return literal(text, Type::interval, 0);
    const std::string length = lengths.empty() ? "0" : "(" + joined(lengths, " + ") + ")";
    return gives_months ? span_of(months, length) : made(length, Type::interval);
}

std::optional<Value> Translator::calendar_call(const Expr& expr, Values& args, Scope& scope) {
    const std::string& name = expr.text;
    if (name == "make_interval") return make_interval(args);
    if (name == "age" && (args.size() == 1 || args.size() == 2) &&
        std::ranges::all_of(args, [](const Value& arg) { return arg.type == Type::unknown || is_moment(arg.type); })) {
        if (args.size() == 1) args.insert(args.begin(), convert(made("now()", Type::timestamptz), Type::date));
        for (Value& arg : args)
            arg.sql = on_readers_clock(
                convert(arg.type == Type::unknown ? convert(arg, Type::timestamptz) : arg, Type::timestamp).sql);
        return made("weir_age(" + joined(args) + ")", Type::span);
    }
    if ((name == "sum" || name == "avg") && args.size() == 1 && has_months(args[0]) && !expr.is_distinct) {
        const Value span = as_span(args[0]);
        return span_of(printed_call("", expr, {made(months_of(span), Type::int8)}, scope),
                       printed_call("", expr, {made(rest_of(span), Type::int8)}, scope));
    }
    struct Maker {
        std::string_view name, format;
        Type gives;
    };
    constexpr Maker makers[] = {{"make_date", "%04d-%02d-%02d", Type::date},
                                {"make_time", "2000-01-01 %02d:%02d:%02d.%06d", Type::time},
                                {"make_timestamp", "%04d-%02d-%02d %02d:%02d:%02d.%06d", Type::timestamp},
                                {"make_timestamptz", "%04d-%02d-%02d %02d:%02d:%02d.%06d", Type::timestamptz}};
    const Maker* maker = std::ranges::find(makers, name, &Maker::name);
    if (maker == std::end(makers)) return std::nullopt;
    const bool has_seconds = maker->gives != Type::date;
    const auto count = static_cast<std::size_t>(std::ranges::count(maker->format, '%')) - (has_seconds ? 1 : 0);
    std::optional<Value> zone;
    if (maker->gives == Type::timestamptz && args.size() == count + 1) zone = coerce(args[count], Type::text);
    if (args.size() != count + (zone ? 1 : 0)) return std::nullopt;
    args.resize(count);
    for (Value& arg : args)
        arg = coerce(arg, &arg == &args.back() && has_seconds ? Type::float8 : Type::int4);
    const std::string sum = joined(args, " + ");
    // A flow cannot print a REAL with %f.
    if (has_seconds)
        args.back().sql =
            fill("$1 / 1000000, $1 % 1000000", {"CAST(round(" + args.back().sql + " * 1000000) AS INTEGER)"});
    const bool is_local = view_ && maker->gives != Type::timestamptz && maker->gives != Type::date;
    Value shown = made(fill("TRY_CAST(CASE WHEN $1 IS NOT NULL THEN printf('$2$4', $3) END AS TIMESTAMPTZ)",
                            {sum, maker->format, joined(args), is_local ? "Z" : ""}),
                       Type::timestamp);
    if (is_local) shown = timestamp_at("weir_local(" + shown.sql + ", 'UTC')");
    if (!zone) return convert(shown, maker->gives);
    // Here an offset counts eastwards, unlike in AT TIME ZONE.
    if (std::string text = zone->constant.value_or(""); text.starts_with('+') || text.starts_with('-'))
        zone = text_value(text.replace(0, 1, text[0] == '+' ? "-" : "+"));
    return made(utc(shown.sql, zone), Type::timestamptz);
}

}  // namespace weir::pgsql::detail
