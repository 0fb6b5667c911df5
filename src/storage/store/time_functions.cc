// The functions of time that SEMANTICS 3 adds. A time is epoch milliseconds, or text that is a time. sql/ writes the
// calls whose names begin with weir_.
//
//   bucket(t, size [, zone])     as before, but weeks start on Monday, and a size may be months ('3mo')
//   date_part(field, t)          weir_duration_part(field, ms) is the same for a length of time
//   date_diff(unit, a, b)        how many boundaries of the unit lie between a and b
//   to_timestamp(seconds)
//   weir_timestamp(x)            CAST: a number is seconds, ms, us or ns by its size, as at ingest. Text that is not a
//                                time is an error; for weir_try_timestamp(x) it is NULL with a warning
//   weir_time_text(x)            RFC 3339 where x is a time by the same rules, else x
//   weir_shown_time(t)           rfc3339(t), but other text stays. sql/ still compares it as a time
//   weir_seconds(x)              x, but in seconds if it is too large to be seconds: for SQLite's 'unixepoch'
//   weir_milliseconds(x)         x, with a warning if it has the size of epoch seconds
//   weir_date(t)                 '2026-03-06'
//   weir_interval(x)             a length of time in whole ms, from a number or from text such as '2 days'
//   weir_add_months(t, n), weir_local(t, zone), weir_utc(t, zone), weir_strftime(format, t), weir_date_modifier(text)
//
// SEMANTICS 5 adds those of TIMESTAMP(6), which is held as microseconds. What would overflow is NULL.
//
//   weir_us(x), weir_us_try(x)   as weir_timestamp(x) and weir_try_timestamp(x), with six digits of the second
//   weir_us_of_ms(x)             a time or a length of time, from milliseconds that may have a fraction
//   weir_us_floor(t)             the TIMESTAMP that it is in
//   weir_us_length(d)            a difference as milliseconds with a fraction
//   weir_us_restore(ms, t)       a TIMESTAMP with the three digits that weir_us_floor(t) has cut off
//   weir_us_of_seconds(x)        as to_timestamp(x), with six digits of the second
//   weir_us_part(field, t)       the 'epoch' or the 'second'. weir_us_duration_part(field, ms) is that of a difference
//   weir_us_text(t), weir_us_add(a, b), weir_us_subtract(a, b)
//
// SEMANTICS 7 adds those of TIME, which is held as text. What is not a time of day gives NULL and a warning.
//
//   weir_time_of_day(x)          CAST: from a time of day, or from a time by the rules of weir_timestamp(x)
//   weir_time_of_day_add(t, ms)  wraps around at midnight
//   weir_since_midnight(t)       whole milliseconds
//
// Only queries have weir_with_offset(x, zone), which gives text that is a time without an offset that of the zone.
#include "base/name_map.h"
#include "base/utf8.h"
#include "record/calendar.h"
#include "record/session_zone.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "store/detail/function_table.h"
#include "store/functions.h"
#include "store/native_calls.h"

#include <cmath>
#include <map>
#include <optional>
#include <string>

namespace weir::store::detail {
namespace {

using record::Interval;
using record::LocalClock;

constexpr double epoch_seconds_min = 1e8, epoch_ms_min = 1e11, epoch_us_min = 1e14, epoch_ns_min = 1e17;

std::optional<std::int64_t> rounded_ms(double ms) {
    if (!(std::abs(ms) < 9e18)) return std::nullopt;
    return std::llround(ms);
}

// Smaller numbers than seconds_min are milliseconds.
std::optional<std::int64_t> time_by_size(const Value& value, double seconds_min = epoch_seconds_min) {
    if (value.type == ValueType::text) return record::parse_time(unquoted(value.text));
    if (!value.is_number()) return std::nullopt;
    const bool is_real = value.type == ValueType::real;
    const double size = value.as_double();
    if (size >= seconds_min && size < epoch_ms_min) return rounded_ms(size * 1000);
    const std::int64_t divisor = size >= epoch_ns_min ? 1'000'000 : size >= epoch_us_min ? 1'000 : 1;
    return is_real ? rounded_ms(size / static_cast<double>(divisor)) : value.integer / divisor;
}

std::optional<std::int64_t> time_argument(sqlite3_context* context, sqlite3_value* argument) {
    const Value value = value_of(argument);
    if (value.type == ValueType::integer) return value.integer;
    if (value.type == ValueType::real) return rounded_ms(std::floor(value.real));
    if (value.type != ValueType::text) return std::nullopt;
    const std::optional<std::int64_t> ms = record::parse_time(value.text);
    if (!ms) warn(context, ValueWarnings::Kind::time, value.text);
    return ms;
}

std::optional<std::int64_t> calendar_argument(sqlite3_context* context, sqlite3_value* argument) {
    const std::optional<std::int64_t> ms = time_argument(context, argument);
    return ms && record::is_calendar_time(*ms) ? ms : std::nullopt;
}

void give_ms(sqlite3_context* context, std::optional<std::int64_t> ms) {
    if (ms) sqlite3_result_int64(context, *ms);
}

std::shared_ptr<const LocalClock> zone_argument(sqlite3_context* context, sqlite3_value** arguments, int index) {
    return compiled_argument<LocalClock>(context, arguments, index, [](std::string_view zone) -> Result<LocalClock> {
        // A zone from a column is looked up for each row. This holds only the names of the table, about 600.
        thread_local std::map<std::string, LocalClock, NameLess> known;
        if (const auto found = known.find(zone); found != known.end()) return found->second;
        return known.emplace(zone, TRY(LocalClock::of(std::string(zone), record::sql_zone_table))).first->second;
    });
}

template <bool bad_is_null>
void cast_to_timestamp(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    const std::optional<std::int64_t> ms = time_by_size(value);
    if (ms) return sqlite3_result_int64(context, *ms);
    if (value.type != ValueType::text) return sqlite3_result_value(context, arguments[0]);
    if (bad_is_null) return warn(context, ValueWarnings::Kind::time, value.text);
    fail_with(context, concat("a TIMESTAMP is compared with or cast from '", cut_utf8(value.text, 40),
                              "', which is not a time (such as '2015-05-18T00:00:00Z'); TRY_CAST(x AS TIMESTAMP) gives "
                              "NULL instead"));
}

void seconds_to_timestamp(sqlite3_context* context, int, sqlite3_value** arguments) {
    give_ms(context, time_by_size(number_argument(context, arguments[0]), -epoch_ms_min));
}

void time_as_text(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    const bool is_small = value.type != ValueType::text && sqlite3_value_double(arguments[0]) < epoch_seconds_min;
    const std::optional<std::int64_t> ms = is_small ? std::nullopt : time_by_size(value);
    if (!ms) return sqlite3_result_value(context, arguments[0]);
    give_string(context, record::format_rfc3339(*ms));
}

void show_time(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type == ValueType::text && !record::parse_time(value.text))
        return sqlite3_result_value(context, arguments[0]);
    if (const auto ms = time_argument(context, arguments[0])) give_string(context, record::format_rfc3339(*ms));
}

void as_seconds(sqlite3_context* context, int, sqlite3_value** arguments) {
    constexpr double year_10000_s = 253'402'300'800;
    const double number = sqlite3_value_double(arguments[0]);
    const auto ms = number < year_10000_s ? std::nullopt : time_by_size(Value::of(number));
    if (!ms) return sqlite3_result_value(context, arguments[0]);
    sqlite3_result_double(context, static_cast<double>(*ms) / 1000);
}

void warn_of_seconds(sqlite3_context* context, int, sqlite3_value** arguments) {
    sqlite3_result_value(context, arguments[0]);
    if (!value_of(arguments[0]).is_number()) return;
    const double size = sqlite3_value_double(arguments[0]);
    if (size >= epoch_seconds_min && size < epoch_ms_min)
        warn(context, ValueWarnings::Kind::seconds, std::to_string(static_cast<std::int64_t>(size)));
}

void cast_to_date(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const auto ms = calendar_argument(context, arguments[0]))
        give_string(context, record::format_rfc3339(*ms).substr(0, 10));
}

template <bool bad_is_null>
void cast_to_interval(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type == ValueType::real) return give_ms(context, rounded_ms(value.real));
    if (value.type != ValueType::text) return sqlite3_result_value(context, arguments[0]);
    const std::optional<Interval> interval = record::parse_interval(value.text);
    if (interval && interval->months == 0) return sqlite3_result_int64(context, interval->ms);
    if (bad_is_null) return;
    fail_with(context, concat("'", cut_utf8(value.text, 40),
                              "' is not an interval of a fixed length, such as '2 days'; for months write n * INTERVAL "
                              "'1 month'"));
}

void shift_by_months(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    if (sqlite3_value_double(arguments[1]) != static_cast<double>(sqlite3_value_int64(arguments[1])))
        return fail_with(context, "only whole months can be added to a time; write the interval in days");
    if (const auto ms = calendar_argument(context, arguments[0]))
        give_ms(context, record::add_months(*ms, sqlite3_value_int64(arguments[1])));
}

Result<Interval> bucket_size(std::string_view text) {
    if (const auto ms = record::parse_duration_ms(text); ms && *ms > 0) return Interval{0, *ms};
    if (const auto months = record::parse_months(text); months && *months > 0) return Interval{*months, 0};
    return Error{Errc::invalid_argument, "not a duration (write it as text: '15m', '1h', '7d')"};
}

void calendar_bucket(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto size = compiled_argument<Interval>(context, arguments, 1, bucket_size);
    const auto ms = size == nullptr ? std::nullopt : time_argument(context, arguments[0]);
    if (!ms) return;
    if (count == 2 && size->months == 0) return give_ms(context, bucket_start(*ms, size->ms));
    if (!record::is_calendar_time(*ms)) return;
    if (count == 2) return give_ms(context, record::start_of_bucket(record::bucket_number(*ms, *size), *size));
    if (const auto clock = zone_argument(context, arguments, 2)) give_ms(context, clock->bucket_start(*ms, *size));
}

Value shown_part(record::TimeField field, double part) {
    const bool has_fraction = field == record::TimeField::epoch || field == record::TimeField::second;
    return has_fraction ? Value::of(part) : Value::of(static_cast<std::int64_t>(part));
}

template <bool is_duration>
void time_part(sqlite3_context* context, int count, sqlite3_value** arguments) {
    using record::TimeField;
    if (has_null(count, arguments)) return;
    const auto field =
        compiled_argument<TimeField>(context, arguments, 0, [](std::string_view name) -> Result<TimeField> {
            const std::optional<TimeField> known = record::time_field(name);
            if (known && (!is_duration || record::field_of_duration(*known, 0))) return *known;
            return make_error(Errc::invalid_argument, is_duration ? "a length of time" : "a time", " has no field '",
                              cut_utf8(name, 40), "': use epoch, day, hour, minute or second");
        });
    if (field == nullptr) return;
    const auto ms = is_duration ? time_argument(context, arguments[1]) : calendar_argument(context, arguments[1]);
    if (!ms) return;
    const double part =
        is_duration ? record::field_of_duration(*field, *ms).value_or(0) : record::field_of_time(*field, *ms);
    set_result(context, shown_part(*field, part));
}

void count_boundaries(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto unit = compiled_argument<Interval>(context, arguments, 0, [](std::string_view name) -> Result<Interval> {
        if (const std::optional<Interval> known = record::interval_of_unit(name)) return *known;
        return Error{Errc::invalid_argument, "date_diff() needs a unit first: date_diff('day', earlier, later)"};
    });
    const auto from = calendar_argument(context, arguments[1]), to = calendar_argument(context, arguments[2]);
    if (unit != nullptr && from && to)
        sqlite3_result_int64(context, record::bucket_number(*to, *unit) - record::bucket_number(*from, *unit));
}

template <bool to_local>
void change_clock(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto clock = zone_argument(context, arguments, 1);
    const auto ms = calendar_argument(context, arguments[0]);
    if (clock != nullptr && ms) sqlite3_result_int64(context, to_local ? clock->to_local(*ms) : clock->to_utc(*ms));
}

void write_time(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    constexpr std::size_t format_bytes_max = 1000;
    const std::string_view format = argument_text(arguments[0]);
    if (format.size() > format_bytes_max) return fail_with(context, "a format of strftime() has at most 1000 bytes");
    if (const auto ms = calendar_argument(context, arguments[1])) give_made(context, record::format_time(format, *ms));
}

void checked_modifier(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (!has_null(count, arguments)) give_made(context, record::date_modifier(argument_text(arguments[0])));
}

void give_thousandfold(sqlite3_context* context, std::int64_t ms, std::int64_t more_us = 0) {
    std::int64_t us = 0;
    if (!__builtin_mul_overflow(ms, 1000, &us) && !__builtin_add_overflow(us, more_us, &us))
        sqlite3_result_int64(context, us);
}

void microseconds_of_ms(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value ms = number_argument(context, arguments[0]);
    if (ms.type == ValueType::integer) give_thousandfold(context, ms.integer);
    if (ms.type == ValueType::real) give_ms(context, rounded_ms(ms.real * 1000));
}

void microseconds_of_seconds(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value seconds = number_argument(context, arguments[0]);
    if (!seconds.is_number()) return;
    const double size = seconds.as_double();
    if (std::abs(size) < epoch_ms_min) return give_ms(context, rounded_ms(size * 1e6));
    if (size >= epoch_us_min && size < epoch_ns_min) return give_ms(context, rounded_ms(size));
    if (const std::optional<std::int64_t> ms = time_by_size(seconds)) give_thousandfold(context, *ms);
}

template <bool is_duration>
void seconds_with_microseconds(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    constexpr std::int64_t minute_us = 60'000'000;
    const std::optional<std::int64_t> all = is_duration
                                                ? rounded_ms(sqlite3_value_double(arguments[1]) * 1000)
                                                : std::optional<std::int64_t>(sqlite3_value_int64(arguments[1]));
    if (!all) return;
    std::int64_t us = *all;
    if (record::time_field(argument_text(arguments[0])) == record::TimeField::second)
        us = is_duration ? us % minute_us : (us % minute_us + minute_us) % minute_us;
    sqlite3_result_double(context, static_cast<double>(us) / 1e6);
}

template <bool bad_is_null>
void cast_to_microseconds(sqlite3_context* context, int count, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type == ValueType::text) {
        if (const auto us = record::parse_microseconds(unquoted(value.text))) return sqlite3_result_int64(context, *us);
        // The other cast reports text that is no time.
        if (!time_by_size(value)) cast_to_timestamp<bad_is_null>(context, count, arguments);
        return;
    }
    if (!value.is_number()) return;
    const double size = value.as_double();
    if (size >= epoch_seconds_min && size < epoch_ms_min && value.type == ValueType::real)
        return give_ms(context, rounded_ms(size * 1e6));
    if (size >= epoch_seconds_min && size < epoch_ms_min) return give_thousandfold(context, value.integer * 1000);
    if (size < epoch_us_min) return microseconds_of_ms(context, count, arguments);
    const std::int64_t divisor = size >= epoch_ns_min ? 1000 : 1;
    give_ms(context, value.type == ValueType::real ? rounded_ms(size / static_cast<double>(divisor))
                                                   : std::optional(value.integer / divisor));
}

void floor_microseconds(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (!has_null(count, arguments)) give_ms(context, record::floor_milliseconds(sqlite3_value_int64(arguments[0])));
}

void length_of_microseconds(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (!has_null(count, arguments)) sqlite3_result_double(context, sqlite3_value_double(arguments[0]) / 1000);
}

void restore_microseconds(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    give_thousandfold(context, sqlite3_value_int64(arguments[0]),
                      (sqlite3_value_int64(arguments[1]) % 1000 + 1000) % 1000);
}

void show_microseconds(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (!has_null(count, arguments))
        give_string(context, record::format_microseconds(sqlite3_value_int64(arguments[0])));
}

template <bool subtracts>
void add_microseconds(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::int64_t a = sqlite3_value_int64(arguments[0]), b = sqlite3_value_int64(arguments[1]);
    std::int64_t us = 0;
    if (!(subtracts ? __builtin_sub_overflow(a, b, &us) : __builtin_add_overflow(a, b, &us)))
        sqlite3_result_int64(context, us);
}

std::optional<std::string> time_of_day_argument(sqlite3_context* context, sqlite3_value* argument) {
    const Value value = value_of(argument);
    if (value.type != ValueType::text) {
        const std::optional<std::int64_t> ms = time_by_size(value);
        return ms && record::is_calendar_time(*ms) ? std::optional(record::time_of_day_at(*ms * 1000)) : std::nullopt;
    }
    if (auto time = record::time_of_day_of_literal(unquoted(value.text))) return time;
    if (const auto us = record::parse_microseconds(unquoted(value.text))) return record::time_of_day_at(*us);
    warn(context, ValueWarnings::Kind::time, value.text);
    return std::nullopt;
}

void cast_to_time_of_day(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const auto time = time_of_day_argument(context, arguments[0])) give_string(context, *time);
}

void add_to_time_of_day(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto time = time_of_day_argument(context, arguments[0]);
    const auto us = rounded_ms(std::fmod(sqlite3_value_double(arguments[1]), 86'400'000) * 1000);
    if (time && us) give_string(context, record::time_of_day_at(record::microseconds_since_midnight(*time) + *us));
}

void time_since_midnight(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const auto time = time_of_day_argument(context, arguments[0]))
        sqlite3_result_int64(context, record::microseconds_since_midnight(*time) / 1000);
}

void add_zone_offset(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type != ValueType::text) return sqlite3_result_value(context, arguments[0]);
    const auto zone = compiled_argument<record::SessionZone>(
        context, arguments, 1, [](std::string_view name) { return record::SessionZone::of(std::string(name)); });
    if (zone == nullptr) return;
    if (const auto time = zone->with_offset(unquoted(value.text))) return give_string(context, *time);
    sqlite3_result_value(context, arguments[0]);
}

}  // namespace

Status register_time_of_day_functions(sqlite3* db, ValueWarnings* warnings) {
    const ScalarFunction functions[] = {
        {"weir_since_midnight", 1, time_since_midnight},
        {"weir_time_of_day", 1, cast_to_time_of_day},
        {"weir_time_of_day_add", 2, add_to_time_of_day},
    };
    return register_scalars(db, functions, warnings);
}

Status register_query_zone_functions(sqlite3* db) {
    const ScalarFunction functions[] = {{"weir_with_offset", 2, add_zone_offset}};
    return register_scalars(db, functions, nullptr);
}

Status register_microsecond_functions(sqlite3* db, ValueWarnings* warnings, bool bad_time_is_null) {
    const ScalarFunction functions[] = {
        {"weir_us", 1, bad_time_is_null ? cast_to_microseconds<true> : cast_to_microseconds<false>},
        {"weir_us_add", 2, add_microseconds<false>},
        {"weir_us_duration_part", 2, seconds_with_microseconds<true>},
        {"weir_us_floor", 1, floor_microseconds},
        {"weir_us_length", 1, length_of_microseconds},
        {"weir_us_of_ms", 1, microseconds_of_ms},
        {"weir_us_of_seconds", 1, microseconds_of_seconds},
        {"weir_us_part", 2, seconds_with_microseconds<false>},
        {"weir_us_restore", 2, restore_microseconds},
        {"weir_us_subtract", 2, add_microseconds<true>},
        {"weir_us_text", 1, show_microseconds},
        {"weir_us_try", 1, cast_to_microseconds<true>},
    };
    return register_scalars(db, functions, warnings);
}

NativeCall native_time_part(std::string_view field) {
    const std::optional<record::TimeField> known = record::time_field(field);
    if (!known) return {};
    return {[wanted = *known](const Value& time, std::string&) -> std::optional<Value> {
        if (time.type != ValueType::integer || !record::is_calendar_time(time.integer)) return std::nullopt;
        return shown_part(wanted, record::field_of_time(wanted, time.integer));
    }};
}

Status register_time_functions(sqlite3* db, ValueWarnings* warnings, bool bad_time_is_null) {
    const ScalarFunction functions[] = {
        {"bucket", 2, calendar_bucket},
        {"bucket", 3, calendar_bucket},
        {"date_diff", 3, count_boundaries},
        {"date_part", 2, time_part<false>},
        {"to_timestamp", 1, seconds_to_timestamp},
        {"weir_add_months", 2, shift_by_months},
        {"weir_date", 1, cast_to_date},
        {"weir_date_modifier", 1, checked_modifier},
        {"weir_duration_part", 2, time_part<true>},
        {"weir_interval", 1, cast_to_interval<false>},
        {"weir_interval_quietly", 1, cast_to_interval<true>},  // replaces the variant that would fail
        {"weir_local", 2, change_clock<true>},
        {"weir_milliseconds", 1, warn_of_seconds},
        {"weir_seconds", 1, as_seconds},
        {"weir_shown_time", 1, show_time},
        {"weir_strftime", 2, write_time},
        {"weir_time_text", 1, time_as_text},
        {"weir_timestamp", 1, bad_time_is_null ? cast_to_timestamp<true> : cast_to_timestamp<false>},
        {"weir_try_timestamp", 1, cast_to_timestamp<true>},
        {"weir_utc", 2, change_clock<false>},
    };
    return register_scalars(db, functions, warnings);
}

}  // namespace weir::store::detail
