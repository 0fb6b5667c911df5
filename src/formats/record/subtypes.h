// The values of columns with a Subtype. Stored events are read by these for good, so what they accept may only grow.
#pragma once

#include "record/schema.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

// "2026-03-01", from any clear way to write a day. A time counts only if it is midnight UTC: nothing is cut off.
std::optional<std::string> date_of_text(std::string_view text);
// "09:05:00" from "9:05". A fraction of up to nine digits stays, without its last zeros.
std::optional<std::string> time_of_day_of_text(std::string_view text);
// The same for a column's FORMAT, if it has one. Such a column also takes what SQL writes: 2026-03-01 and 09:05:00.
std::optional<std::string> date_of_text(std::string_view text, const TimeRule* format);
std::optional<std::string> time_of_day_of_text(std::string_view text, const TimeRule* format);
// For text in SQL, which may also end with AM or PM.
std::optional<std::string> time_of_day_of_literal(std::string_view text);
// Returns the time of day of microseconds since 1970.
std::string time_of_day_at(std::int64_t us);
// Returns the microseconds since midnight of a time of day as it is held.
std::int64_t microseconds_since_midnight(std::string_view time_of_day);
// A UUID in lower case with its hyphens, from either case, with or without hyphens and braces.
std::optional<std::string> uuid_of_text(std::string_view text);

// The number that a REAL column has read from the JSON `token` as `value`, with all its digits and without an exponent.
// Where the token does not say it, as with a DEFAULT, those of `value`.
std::string digits_of(std::string_view token, NumberFormat format, double value);
// The time that a TIMESTAMP column has read from `token` as `ms`, with the three digits that it has cut off.
std::int64_t microseconds_of(std::string_view token, std::int64_t ms);

// A TIMESTAMP(6) is held as microseconds since 1970, and this is the name of its type.
inline constexpr std::string_view microseconds_type = "TIMESTAMP(6)";
// Reads what parse_time() reads, with six digits of the second. Returns nothing outside of the years 0000 to 9999.
std::optional<std::int64_t> parse_microseconds(std::string_view text);
// Writes RFC 3339 with three digits of the second, or with six if it needs them.
std::string format_microseconds(std::int64_t us);
// Returns the millisecond that the microsecond is in.
constexpr std::int64_t floor_milliseconds(std::int64_t us) {
    return us / 1000 - (us % 1000 < 0 ? 1 : 0);
}

}  // namespace weir::record
