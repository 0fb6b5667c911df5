// The ways to write a time that programs and people use beside RFC 3339. Only what has one meaning is read: 3/5/2026
// may be in March or in May, so it is refused.
#pragma once

#include "base/ascii.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record::detail {

// Beyond it sums of times and durations could overflow, and INT64_MIN has a meaning of its own in event_time_ms.
constexpr std::int64_t time_ms_max = std::int64_t{1} << 62;

// What a calendar and a clock show, and how far they are ahead of UTC if the text says so.
struct LocalTime {
    std::int64_t ms = 0;  // as if it were UTC
    std::optional<std::int64_t> offset_ms;
};

// A JSON number, or text that is one: seconds from 10^8 on, milliseconds from 10^11, microseconds from 10^14,
// nanoseconds from 10^17; negative ones are milliseconds. nullopt: no number, too small, or digits that spell a date.
std::optional<std::int64_t> read_time_number(std::string_view number);

// Whether a number that read_time_number() takes for milliseconds is more likely a date and a time without separators:
// 202603050830, 260305083000, 050320260830, 05032026083000.
bool spells_time(std::string_view number);

// A date, alone or with a time of day, alone or with an offset:
//   2026-03-05 08:15:00,5 +01   20260305T081500Z   2026/3/5 8:15   05.03.2026 08:15 PM   05/Mar/2026:08:15:00 +0100
//   Thu, 05 Mar 2026 08:15:00 GMT   Thu Mar  5 08:15:00 2026   Thu Mar 05 2026 08:15:00 GMT+0100 (CET)
std::optional<LocalTime> read_time_form(std::string_view text);

// "Z", "UTC", "GMT+1", "+01", "+0100", "+01:00", also after spaces, at the front of `rest`, which it shortens. Behind
// an offset the name of its zone may follow. False: something else stands there. At the end of the text there is no
// offset.
bool take_offset(std::string_view& rest, std::optional<std::int64_t>& offset_ms);

// How many blanks stand at the front, and the letters that do.
inline std::size_t blanks_at(std::string_view text) {
    return std::min(text.find_first_not_of(' '), text.size());
}
inline std::string_view word_at(std::string_view text) {
    return {text.begin(), std::ranges::find_if_not(text, is_ascii_letter)};
}

// The month whose English name (or its first three letters) `word` is, 1 to 12; 0: none.
int month_of(std::string_view word);
bool is_weekday(std::string_view word);

}  // namespace weir::record::detail
