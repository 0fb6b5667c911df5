// A year or a month that is written without a day: '1995' and '1995-03'.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace weir::sql {

struct Period {
    std::string first_day;  // 1995-03-01
    std::string next_day;   // the first day after the period: 1995-04-01
    bool is_year = false;
};

// Returns nullopt if the text is not a year or a month, or if the day after the period is beyond the range of dates.
std::optional<Period> period_of(std::string_view text);

}  // namespace weir::sql
