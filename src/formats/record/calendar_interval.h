// Intervals that have months, with PostgreSQL's rules for them.
//
// SQLite has one number for an interval, and months have no fixed length. So such an interval is held as text, which
// sorts as PostgreSQL sorts intervals: its milliseconds with 30 days for a month, plus 10^16, and then its months.
//
//   "10000002678400000 1"    1 mon 1 day
#pragma once

#include "record/time_math.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

// Returns the held text. The fraction of a month counts as days. nullopt: the interval is too long.
std::optional<std::string> held_interval(double months, double ms);
std::optional<Interval> interval_of_held(std::string_view text);

// Returns the interval as PostgreSQL writes it: "1 year 2 mons 3 days 04:05:06.5".
std::string postgres_interval_text(Interval interval);

// Returns the whole months from `from_ms` to `to_ms`, and the rest. Both are calendar times.
Interval age_between(std::int64_t to_ms, std::int64_t from_ms);

// Returns what LocalClock::to_utc() does, but the second one if the clock shows this time twice.
std::int64_t last_time_showing(const LocalClock& clock, std::int64_t local_ms);

}  // namespace weir::record
