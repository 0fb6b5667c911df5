// Infers the FORMAT of a time from one example: each number, name and separator in it becomes a step. The result is
// only a candidate, which the caller tries on all values with a TimeRule. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

struct TimeLayout {
    std::string day_first, month_first;  // equal unless the date begins with two short numbers
    std::string year_first;              // a third reading, if the date is three short numbers
    bool is_dotted = false;              // 5.3.2026, which usually begins with the day
    bool may_be_code = false;            // 1.2.10 and 20260305_0815 may also be a version or an id
};

// nullopt: the text has no whole date, or has more than a date, a time of day and a zone.
std::optional<TimeLayout> time_layout_of(std::string_view text);

// Returns a regular expression for times like the date and time of day that `text` begins with. It leaves out a final
// AM, PM or zone. Returns "" if `text` begins with no time, or if the first number could be a day or a year.
std::string leading_time_pattern(std::string_view text);

}  // namespace weir::record
