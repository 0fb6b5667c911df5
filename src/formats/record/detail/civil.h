// The proleptic Gregorian calendar as arithmetic. Days are counted in years that begin on the first of March, so that
// the leap day is the last of its year and the month table needs no exception.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace weir::record::detail {

constexpr std::int64_t day_ms = 86'400'000;
constexpr std::int64_t days_before_epoch = 719'468;  // 0000-03-01 to 1970-01-01

constexpr std::array<std::string_view, 12> month_names = {"January",   "February", "March",    "April",
                                                          "May",       "June",     "July",     "August",
                                                          "September", "October",  "November", "December"};
constexpr std::array<std::string_view, 7> weekday_names = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                                           "Thursday", "Friday", "Saturday"};

constexpr std::int64_t floor_quotient(std::int64_t a, std::int64_t b) {
    return a / b - (a % b < 0 ? 1 : 0);
}

constexpr std::int64_t days_since_epoch(int year, int month, int day) {
    const int shifted = month > 2 ? month - 3 : month + 9;  // months since March
    const std::int64_t y = month > 2 ? year : year - 1;     // -1 for the first two months of year 0
    const std::int64_t era = floor_quotient(y, 400);
    const std::int64_t of_era = y - era * 400;
    const std::int64_t day_of_year = (153 * shifted + 2) / 5 + day - 1;
    return era * 146'097 + of_era * 365 + of_era / 4 - of_era / 100 + day_of_year - days_before_epoch;
}
static_assert(days_since_epoch(1970, 1, 1) == 0 && days_since_epoch(2000, 2, 29) == 11'016);

// The first millisecond of the year 0000, and the first after 9999.
constexpr std::int64_t year_0_ms = days_since_epoch(0, 1, 1) * day_ms;
constexpr std::int64_t year_10000_ms = days_since_epoch(10'000, 1, 1) * day_ms;
static_assert(year_0_ms == -62'167'219'200'000 && year_10000_ms == 253'402'300'800'000);

struct CivilDate {
    int year = 0, month = 0, day = 0;
};
constexpr CivilDate civil_date(std::int64_t days) {
    days += days_before_epoch;
    const std::int64_t era = floor_quotient(days, 146'097);
    const std::int64_t of_era = days - era * 146'097;
    const std::int64_t year_of_era = (of_era - of_era / 1'460 + of_era / 36'524 - of_era / 146'096) / 365;
    const std::int64_t day_of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    const std::int64_t shifted = (5 * day_of_year + 2) / 153;
    const std::int64_t month = shifted < 10 ? shifted + 3 : shifted - 9;
    return {static_cast<int>(year_of_era + era * 400 + (month <= 2 ? 1 : 0)), static_cast<int>(month),
            static_cast<int>(day_of_year - (153 * shifted + 2) / 5 + 1)};
}

constexpr bool is_leap(int year) {
    return (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
}

constexpr int days_in_month(int year, int month) {
    constexpr std::uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    return month == 2 && is_leap(year) ? 29 : days[month - 1];
}

constexpr bool is_date(int year, int month, int day) {
    return year >= 0 && year <= 9999 && month >= 1 && month <= 12 && day >= 1 && day <= days_in_month(year, month);
}

}  // namespace weir::record::detail
