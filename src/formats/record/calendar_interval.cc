#include "record/calendar_interval.h"

#include "base/concat.h"
#include "base/number_text.h"
#include "record/time.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <utility>

namespace weir::record {
namespace {

constexpr std::int64_t interval_day_ms = 86'400'000, interval_month_ms = 30 * interval_day_ms;
constexpr std::int64_t held_interval_zero = 10'000'000'000'000'000;
constexpr std::size_t held_digits = 17;
constexpr double held_months_max = 1e6, held_ms_max = 1e15;

std::string zero_padded(std::int64_t number, std::size_t width) {
    const std::string digits = std::to_string(number);
    return std::string(width - std::min(width, digits.size()), '0') + digits;
}

}  // namespace

std::optional<std::string> held_interval(double months, double ms) {
    if (!(std::abs(months) <= held_months_max && std::abs(ms) <= held_ms_max)) return std::nullopt;
    const auto whole = static_cast<std::int64_t>(months);
    const std::int64_t rest_ms = std::llround(ms + (months - std::trunc(months)) * interval_month_ms);
    return concat(zero_padded(held_interval_zero + whole * interval_month_ms + rest_ms, held_digits), " ", whole);
}

std::optional<Interval> interval_of_held(std::string_view text) {
    if (text.find(' ') != held_digits) return std::nullopt;
    const auto length = number_from<std::int64_t>(text.substr(0, held_digits));
    const auto months = number_from<std::int32_t>(text.substr(held_digits + 1));
    if (!length || !months || std::abs(static_cast<double>(*months)) > held_months_max) return std::nullopt;
    const std::int64_t ms = *length - held_interval_zero - *months * interval_month_ms;
    if (std::abs(static_cast<double>(ms)) > 2 * held_ms_max) return std::nullopt;
    return Interval{*months, ms};
}

std::string postgres_interval_text(Interval interval) {
    const std::pair<std::int64_t, std::string_view> parts[] = {
        {interval.months / 12, " year"}, {interval.months % 12, " mon"}, {interval.ms / interval_day_ms, " day"}};
    std::string out;
    bool follows_negative = false;
    for (const auto& [count, unit] : parts) {
        if (count == 0) continue;
        append_all(out, out.empty() ? "" : " ", follows_negative && count > 0 ? "+" : "", count, unit,
                   count == 1 ? "" : "s");
        follows_negative = count < 0;
    }
    const std::int64_t clock_ms = interval.ms % interval_day_ms;
    if (clock_ms == 0 && !out.empty()) return out;
    std::string clock = format_rfc3339(std::abs(clock_ms)).substr(11, clock_ms % 1000 == 0 ? 8 : 12);
    if (clock_ms % 1000 != 0) clock.erase(clock.find_last_not_of('0') + 1);
    return concat(out, out.empty() ? "" : " ", clock_ms < 0 ? "-" : follows_negative ? "+" : "", clock);
}

Interval age_between(std::int64_t to_ms, std::int64_t from_ms) {
    constexpr Interval month{1, 0};
    const std::int64_t early_ms = std::min(to_ms, from_ms), late_ms = std::max(to_ms, from_ms);
    const std::int64_t first = bucket_number(early_ms, month), last = bucket_number(late_ms, month);
    Interval age{last - first, (late_ms - start_of_bucket(last, month)) - (early_ms - start_of_bucket(first, month))};
    if (age.ms < 0) {  // PostgreSQL borrows the days of the earlier time's month
        age.ms += start_of_bucket(first + 1, month) - start_of_bucket(first, month);
        --age.months;
    }
    return to_ms < from_ms ? Interval{-age.months, -age.ms} : age;
}

std::int64_t last_time_showing(const LocalClock& clock, std::int64_t local_ms) {
    constexpr std::int64_t change_ms_max = 3 * std::int64_t{3'600'000};
    const std::int64_t first_ms = clock.to_utc(local_ms), after_ms = first_ms + change_ms_max;
    const std::int64_t second_ms = local_ms - (clock.to_local(after_ms) - after_ms);
    return second_ms > first_ms && clock.to_local(second_ms) == local_ms ? second_ms : first_ms;
}

}  // namespace weir::record
