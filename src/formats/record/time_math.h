// Calendar arithmetic for SQL: intervals, fields of a time, strftime's letters, and the local clock of a zone.
// Times are epoch milliseconds. Everything depends only on its arguments.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

class Zone;

struct Interval {
    std::int64_t months = 0;
    std::int64_t ms = 0;
    bool operator==(const Interval&) const = default;
};

// One 'hour', 'days', 'mon', 'ms' and so on, in any letter case.
std::optional<Interval> interval_of_unit(std::string_view unit);
// '1 hour', '1.5 days', '-1 year 2 months', '1 day 02:30:00', '1h30m', '3 days ago'. A number needs its unit.
std::optional<Interval> parse_interval(std::string_view text);

// Whether it is in the years 0000 to 9999. The functions below are only for such times.
bool is_calendar_time(std::int64_t ms);

// A day that the target month does not have becomes its last day. nullopt: the result is not a calendar time.
std::optional<std::int64_t> add_months(std::int64_t ms, std::int64_t months);

// The number of the bucket that a time is in, counted from 1970, and its start. Whole weeks start on Monday. `size` has
// either months or milliseconds, above zero.
std::int64_t bucket_number(std::int64_t ms, Interval size);
std::int64_t start_of_bucket(std::int64_t number, Interval size);

enum class TimeField : std::uint8_t {
    year,
    iso_year,
    quarter,
    month,
    week,  // ISO 8601
    day,
    day_of_year,
    weekday,      // Sunday is 0
    iso_weekday,  // Monday is 1
    hour,
    minute,
    second,       // with its fraction
    millisecond,  // of the minute
    epoch,        // seconds
};
// By PostgreSQL's and DuckDB's names: 'year', 'dow', 'doy', 'isodow', 'epoch' and so on.
std::optional<TimeField> time_field(std::string_view name);
double field_of_time(TimeField field, std::int64_t ms);
// Of a length of time: 26 hours have 1 day and 2 hours. nullopt: a length has no such field.
std::optional<double> field_of_duration(TimeField field, std::int64_t ms);

// As C's strftime() in English and UTC, but %f is SQLite's (seconds with a fraction) and %L is milliseconds. `%-d` has
// no padding. Errors: invalid_argument (an unknown letter).
Result<std::string> format_time(std::string_view format, std::int64_t ms);

// A modifier of SQLite's date() as SQLite reads it: '-1 week' becomes '-7 days'. Errors: invalid_argument, for what
// SQLite would answer with NULL.
Result<std::string> date_modifier(std::string_view text);

class LocalClock {
  public:
    // `table`: the version of the table of time zones. Errors: invalid_argument (no such zone).
    static Result<LocalClock> of(const std::string& zone, std::string_view table);

    // What the clock shows, as if it were UTC, and back.
    std::int64_t to_local(std::int64_t ms) const;
    std::int64_t to_utc(std::int64_t local_ms) const;
    // When the bucket of the local clock began that a time is in.
    std::int64_t bucket_start(std::int64_t ms, Interval size) const;

  private:
    std::shared_ptr<const Zone> zone_;
};

// The table of time zones that SQL functions use. A stored view replays with it, so a newer one needs new SEMANTICS.
inline constexpr std::string_view sql_zone_table = "2026f";

}  // namespace weir::record
