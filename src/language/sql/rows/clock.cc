// Conditions of a row view that compare a value with now(). They become a step `clock`.
#include "base/limits.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/rows/planner.h"
#include "types/type.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace weir::sql {

// The clock's side of a comparison: now() plus `before_ms`, perhaps rounded down to a unit and then moved by `after`.
struct ClockLimit {
    std::int64_t before_ms = 0;
    std::optional<record::Interval> unit = {};
    std::string arguments = {};  // of bucket(), behind the time
    bool has_zone = false, is_date = false;
    record::Interval after = {};
};

namespace {

constexpr std::int64_t clock_day_ms = 86'400'000;

bool is_clock_call(const syntax::Expr& expr) {
    return expr.is_call("now") || expr.is_call("ago") || expr.is_call("today") || expr.kind == syntax::Kind::clock;
}

// Returns how long after now() the expression is, if it is now() plus or minus fixed lengths.
std::optional<std::int64_t> clock_offset_of(const syntax::Expr& written) {
    const syntax::Expr& expr = written.bare();
    if (expr.is_call("now") && expr.args.empty()) return 0;
    if (expr.kind == syntax::Kind::clock && expr.text == "current_timestamp") return 0;
    if (expr.is_call("ago") && expr.args.size() == 1) {
        const std::optional<std::int64_t> length = fixed_length_of(*expr.args[0]);
        return length ? std::optional(-*length) : std::nullopt;
    }
    const bool is_sum = expr.is(syntax::Op::add);
    if (!is_sum && !expr.is(syntax::Op::subtract)) return std::nullopt;
    const std::size_t side = is_sum && !contains(*expr.args[0], is_clock_call) ? 1 : 0;
    const syntax::Expr& other = expr.args[1 - side]->bare();
    const std::optional<std::int64_t> start = clock_offset_of(*expr.args[side]), length = fixed_length_of(other);
    if (!start || !length || other.kind == syntax::Kind::string) return std::nullopt;
    return is_sum ? *start + *length : *start - *length;
}

// Returns the time that the expression makes a DATE of, or null.
const syntax::Expr* time_of_date(const syntax::Expr& expr) {
    const bool is_cast = expr.kind == syntax::Kind::cast && expr.type->word == "date";
    return is_cast || ((expr.is_call("date") || expr.is_call("todate")) && expr.args.size() == 1) ? expr.args[0]
                                                                                                  : nullptr;
}

// Returns which argument of bucket() or of one of its other names is the time.
std::optional<std::size_t> time_of_bucket(const syntax::Expr& expr) {
    if (expr.args.size() < 2 || expr.args.size() > 3) return std::nullopt;
    if (expr.is_call("bucket")) return 0;
    return expr.is_call("date_trunc") || expr.is_call("time_bucket") ? std::optional<std::size_t>(1) : std::nullopt;
}

// Returns the length of a literal or of a unit's name, also in months.
std::optional<record::Interval> spelled_length_of(const syntax::Expr& written) {
    const syntax::Expr& expr = written.bare();
    const bool is_interval = expr.kind == syntax::Kind::interval;
    const syntax::Expr& literal = is_interval ? *expr.args[0] : expr;
    if (literal.kind != syntax::Kind::string && literal.kind != syntax::Kind::duration &&
        !(is_interval && literal.kind == syntax::Kind::number))
        return std::nullopt;
    const std::string text = is_interval && !expr.text.empty() ? concat(literal.text, " ", expr.text) : literal.text;
    std::optional<record::Interval> length = record::parse_interval(text);
    if (!length) length = record::interval_of_unit(text);
    if (!length || std::abs(length->ms) > duration_ms_max || (length->months != 0 && length->ms != 0))
        return std::nullopt;
    return length;
}

std::optional<ClockLimit> clock_limit_of(const syntax::Expr& written);

bool has_whole_days(const record::Interval& length) {
    return length.ms % clock_day_ms == 0;
}

std::optional<ClockLimit> bucket_of_clock(const syntax::Expr& call, std::size_t time) {
    const std::optional<ClockLimit> inner = clock_limit_of(*call.args[time]);
    const std::optional<record::Interval> unit = spelled_length_of(*call.args[1 - time]);
    const bool has_zone = call.args.size() == 3;
    if (!inner || !unit || unit->months + unit->ms <= 0) return std::nullopt;
    if (has_zone && (call.args[2]->kind != syntax::Kind::string || !has_whole_days(*unit))) return std::nullopt;
    // A day lies within any longer unit, so date_trunc('month', current_date) is that of now().
    if (inner->unit && (inner->unit->ms != clock_day_ms || inner->has_zone || has_zone || !has_whole_days(*unit) ||
                        !has_whole_days(inner->after)))
        return std::nullopt;
    return ClockLimit{
        inner->before_ms + inner->after.ms, *unit,
        concat(quote_string(unit->months > 0 ? concat(unit->months, "mo") : record::format_duration(unit->ms)),
               has_zone ? ", " + quote_string(call.args[2]->text) : ""),
        has_zone};
}

std::optional<ClockLimit> moved_limit_of(const syntax::Expr& sum) {
    std::optional<ClockLimit> limit = clock_limit_of(*sum.args[0]);
    if (!limit || !limit->unit) return std::nullopt;
    const syntax::Expr& other = sum.args[1]->bare();
    record::Interval by;
    if (other.kind == syntax::Kind::number && limit->is_date) {
        const std::optional<std::int32_t> days = number_from<std::int32_t>(other.text);
        if (!days) return std::nullopt;
        by.ms = *days * clock_day_ms;
    } else if (const auto length = spelled_length_of(other); length && other.kind != syntax::Kind::string) {
        by = *length;
        limit->is_date = false;
    } else {
        return std::nullopt;
    }
    const std::int64_t sign = sum.is(syntax::Op::add) ? 1 : -1;
    // Only the first day of a month can be moved by months and back.
    if (by.months != 0 && (limit->unit->months == 0 || limit->has_zone)) return std::nullopt;
    limit->after = {limit->after.months + sign * by.months, limit->after.ms + sign * by.ms};
    const bool is_mixed = limit->after.months != 0 && limit->after.ms != 0;
    return is_mixed || std::abs(limit->after.ms) > duration_ms_max ? std::nullopt : limit;
}

std::optional<ClockLimit> clock_limit_of(const syntax::Expr& written) {
    const syntax::Expr& expr = written.bare();
    if (const std::optional<std::int64_t> offset_ms = clock_offset_of(expr)) return ClockLimit{*offset_ms};
    ClockLimit today{.unit = record::Interval{0, clock_day_ms}, .arguments = "'1d'", .is_date = true};
    if (expr.kind == syntax::Kind::clock && expr.text == "current_date") return today;
    if (expr.is_call("today") && expr.args.empty()) return today;
    if (const syntax::Expr* time = time_of_date(expr)) {
        std::optional<ClockLimit> inner = clock_limit_of(*time);
        if (inner && !inner->unit) today.before_ms = inner->before_ms;
        if (!inner || !inner->unit) return inner ? std::optional(today) : std::nullopt;
        inner->is_date = true;
        return !inner->has_zone && has_whole_days(*inner->unit) && has_whole_days(inner->after) ? inner : std::nullopt;
    }
    if (const std::optional<std::size_t> time = time_of_bucket(expr)) return bucket_of_clock(expr, *time);
    return expr.is(syntax::Op::add) || expr.is(syntax::Op::subtract) ? moved_limit_of(expr) : std::nullopt;
}

// Whether the value is a day or the start of a bucket, perhaps plus a length.
bool rounds_down(const syntax::Expr& written) {
    const syntax::Expr& expr = written.bare();
    if (expr.is(syntax::Op::add) || expr.is(syntax::Op::subtract))
        return spelled_length_of(*expr.args[1]) && rounds_down(*expr.args[0]);
    const bool is_bound = !expr.path.empty() && (same_word(expr.path.back().text, "window_start") ||
                                                 same_word(expr.path.back().text, "window_end"));
    return is_bound || time_of_date(expr) != nullptr || time_of_bucket(expr);
}

// A condition such as `low < high`.
struct OrderedPair {
    const syntax::Expr *low, *high;
    bool is_strict;
};

std::vector<OrderedPair> ordered_pairs_of(const syntax::Expr& test) {
    using syntax::Op;
    if (test.kind == syntax::Kind::between && !test.is_negated)
        return {{test.args[1], test.args[0], false}, {test.args[0], test.args[2], false}};
    if (test.is(Op::equal)) return {{test.args[0], test.args[1], false}, {test.args[1], test.args[0], false}};
    if (test.is(Op::less) || test.is(Op::less_equal)) return {{test.args[0], test.args[1], test.is(Op::less)}};
    if (test.is(Op::greater) || test.is(Op::greater_equal)) return {{test.args[1], test.args[0], test.is(Op::greater)}};
    return {};
}

}  // namespace

std::optional<std::int64_t> fixed_length_of(const syntax::Expr& written) {
    using syntax::Kind;
    const syntax::Expr& expr = written.bare();
    std::optional<record::Interval> length;
    if (expr.kind == Kind::duration || expr.kind == Kind::string) length = record::parse_interval(expr.text);
    if (expr.kind == Kind::interval && (expr.args[0]->kind == Kind::string || expr.args[0]->kind == Kind::number))
        length = record::parse_interval(expr.args[0]->text + (expr.text.empty() ? "" : " " + expr.text));
    if (!length || length->months != 0 || std::abs(length->ms) > duration_ms_max) return std::nullopt;
    return length->ms;
}

bool reads_clock(const syntax::Expr* condition) {
    return condition != nullptr && contains(*condition, is_clock_call);
}

bool compares_whole_units(const syntax::Expr& condition) {
    const std::vector<OrderedPair> pairs = ordered_pairs_of(condition.bare());
    return !pairs.empty() && std::ranges::all_of(pairs, [](const OrderedPair& pair) {
        const bool is_later = reads_clock(pair.low);
        const std::optional<ClockLimit> limit = clock_limit_of(is_later ? *pair.low : *pair.high);
        return !limit || limit->unit || rounds_down(is_later ? *pair.high : *pair.low);
    });
}

Result<TypedTerm> RowViewPlanner::time_of(RowScope& scope, const Expr& value) {
    using types::Type;
    TypedTerm term = TRY(term_of(scope, value));
    const Type type = types::type_of(column_of_type({}, term.type));
    if (type == Type::timestamp || type == Type::microseconds || term.type == some_time) return term;
    if (type == Type::integer || type == Type::real) {
        if (expressions_.semantics() < since::epochs_by_size ||
            contains(value, [](const Expr& part) { return part.is_call("epoch_ms"); }))
            return term;
        // As in a query, the size of a number says whether it is seconds or milliseconds.
        TypedTerm time = called("weir_timestamp", term);
        time.type = term.type;
        return time;
    }
    if (type != Type::date && type != Type::text && type != Type::any)
        return refuse(value.span.first, "this is compared with now(), so it must be a time: CAST it to TIMESTAMP");
    return bind(scope.rows, {concat("TRY_CAST(", TRY(scope.write(value)).sql, "\n AS TIMESTAMP)")});
}

Result<TypedTerm> RowViewPlanner::time_of_passing(RowScope& scope, const Expr& value, const ClockLimit& limit,
                                                  bool is_included) {
    const auto plus = [](std::int64_t count, std::string_view unit) {
        return count == 0 ? "" : concat(count < 0 ? " - " : " + ", "INTERVAL '", std::abs(count), " ", unit, "'");
    };
    const std::string type = TRY(time_of(scope, value)).type;
    if (limit.is_date && (stored_type(type) == "INTEGER" || type == "REAL"))
        return refuse(value.span.first, "this is compared with a date, so it must be a time: CAST it to TIMESTAMP");
    const bool has_microseconds = type == record::microseconds_type;
    const std::string own = TRY(scope.write(value)).sql;
    const std::string time =
        has_microseconds ? concat("CAST((", own, is_included ? "\n) - 0.001" : "\n)", " AS TIMESTAMP)")
                         : concat("TRY_CAST(", own, "\n AS TIMESTAMP)", plus(is_included ? -1 : 0, "milliseconds"));
    const auto rounded = [&limit](const std::string& sql) {
        return concat("bucket(", sql, ", ", limit.arguments, ")");
    };
    const std::string next =
        concat(rounded(concat(time, plus(-limit.after.months, "months"), plus(-limit.after.ms, "milliseconds"))),
               plus(limit.unit->months, "months"), plus(limit.unit->ms, "milliseconds"));
    // Days and months differ in length in a zone, so it looks for the unit that has a time well after the start.
    return bind(scope.rows, {limit.has_zone ? rounded(next + plus(limit.unit->months > 0 ? 168 : 12, "hours")) : next});
}

void RowViewPlanner::warn_of_kept_events(const Expr& value, std::int64_t length_ms) {
    constexpr std::int64_t minute_ms = 60'000, hour_ms = 60 * minute_ms;
    if (length_ms < 10 * minute_ms) return;  // it would take more events than a view can read
    constexpr auto events_max = static_cast<std::int64_t>(row_items_per_group * limits::open_groups_max);
    const std::string time = cursor_.text(value.span), length = record::format_duration(length_ms);
    std::string warning =
        concat("the view keeps each event for ", length, ", so it stops at about ",
               (events_max * 1000 + length_ms - 1) / length_ms, " events a second, or earlier if they are large");
    if (!rounds_down(value))
        append_all(warning, ". A view with GROUP BY keeps only its groups if it compares whole ",
                   length_ms > 2 * clock_day_ms
                       ? concat("days: WHERE ", time, "::date > current_date - ", length_ms / clock_day_ms)
                       : concat(length_ms > 2 * hour_ms ? "hours" : "minutes", ": WHERE bucket(", time,
                                length_ms > 2 * hour_ms ? ", '1h')" : ", '1m')", " > now() - ", length));
    plan_.warnings.emplace_back(WarningCode::unbounded_growth, std::move(warning));
}

Result<RowStep> RowViewPlanner::clock_step(RowScope& scope, const Exprs& conditions, Mapping& map, std::string& where) {
    RowStep clock{.kind = RowStep::Kind::clock};
    const auto add_test = [&where](const std::string& sql) { append_all(where, where.empty() ? "" : " AND ", sql); };
    for (const Expr* test : conditions) {
        if (!reads_clock(test)) {
            add_test(TRY(condition_of(scope, {test})));
            continue;
        }
        std::size_t token = 0;
        walk(*test, [&token](const Expr& part) {
            if (token == 0 && is_clock_call(part)) token = part.token;
            return true;
        });
        TRY(require(since::clock_in_views, token, "the clock in a view"));
        Error misused = refuse(token,
                               "a view can only compare a value with now(), current_date or date_trunc() of now(), "
                               "plus or minus a fixed interval, by <, <=, >, >= or BETWEEN, and joined by AND, as in "
                               "WHERE ts > now() - INTERVAL '1 hour'");
        const std::vector<OrderedPair> pairs = ordered_pairs_of(test->bare());
        if (pairs.empty()) return misused;
        for (const OrderedPair& pair : pairs) {
            const bool is_later = reads_clock(pair.low);
            const Expr &value = is_later ? *pair.high : *pair.low, &other = is_later ? *pair.low : *pair.high;
            if (!reads_clock(&other)) {  // the other half of a BETWEEN
                const std::string low = TRY(scope.write(*pair.low)).sql, high = TRY(scope.write(*pair.high)).sql;
                add_test(TRY(bind(scope.rows, {concat("(", low, "\n) <= (", high, "\n)")}, Role::condition)).sql);
                continue;
            }
            const std::optional<ClockLimit> limit = clock_limit_of(other);
            if (!limit || reads_clock(&value) || (!limit->unit && test->bare().is(syntax::Op::equal))) return misused;
            if (limit->unit) {
                TRY(require(since::clock_in_groups, token, "current_date or date_trunc() of the clock in a view"));
                const TypedTerm time = TRY(time_of_passing(scope, value, *limit, is_later == pair.is_strict));
                clock.bounds.push_back({place(map, time), limit->before_ms, is_later, is_later});
                continue;
            }
            const TypedTerm time = TRY(time_of(scope, value));
            clock.bounds.push_back(
                {place(map, time), limit->before_ms, is_later, pair.is_strict, time.type == record::microseconds_type});
        }
    }
    return clock;
}

Status RowViewPlanner::plan_clock(RowScope& scope, const Exprs& conditions) {
    Mapping map = all_of(scope.rows);
    std::string where;
    RowStep clock = TRY(clock_step(scope, conditions, map, where));
    bool keeps_forever = scope.rows.is_events;
    for (const Expr* test : scope.rows.is_events ? conditions : Exprs()) {
        for (const OrderedPair& pair : ordered_pairs_of(test->bare())) {
            keeps_forever = keeps_forever && !reads_clock(pair.low);
            if (const std::optional<std::int64_t> offset_ms = clock_offset_of(*pair.low))
                warn_of_kept_events(*pair.high, -*offset_ms);
        }
    }
    if (keeps_forever)
        plan_.warnings.emplace_back(
            WarningCode::unbounded_growth,
            "no event ever leaves the view, whatever RETAIN removes, so it grows until it stops at its limit. Add a "
            "lower bound, such as AND ts > now() - 7d");
    add_map(scope.rows, where, std::move(map));
    add_step(std::move(clock), scope.rows);
    return {};
}

}  // namespace weir::sql
