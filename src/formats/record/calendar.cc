#include "record/calendar.h"

#include "base/number_text.h"
#include "record/detail/civil.h"
#include "record/detail/zone.h"
#include "record/time_rule.h"

#include <algorithm>
#include <utility>

namespace weir::record {
namespace {

constexpr std::int64_t calendar_years_max = 1'000'000;
constexpr int epoch_year = 1970;

}  // namespace

Result<std::shared_ptr<const Calendar>> Calendar::make(Unit unit, const std::string& zone, std::string table,
                                                       std::int64_t offset_ms) {
    const std::shared_ptr<const TimeRule> checked = TRY(TimeRule::make({}, zone, std::move(table)));
    auto calendar = std::make_shared<Calendar>();
    calendar->unit_ = unit;
    calendar->offset_ms_ = offset_ms;
    calendar->zone_name_ = checked->zone();
    calendar->table_ = checked->table();
    if (!zone.empty()) calendar->zone_ = Zone::find(checked->table(), zone);
    return std::shared_ptr<const Calendar>(std::move(calendar));
}

std::int64_t Calendar::number_max() const {
    return calendar_years_max * (unit_ == Unit::day ? 365 : 12);
}

std::int64_t Calendar::number_at(std::int64_t ms) const {
    std::int64_t number = detail::floor_quotient(ms, detail::day_ms) - offset_ms_ / detail::day_ms;
    if (unit_ == Unit::month) {
        const detail::CivilDate date = detail::civil_date(number);
        number = (std::int64_t{date.year} - epoch_year) * 12 + date.month - 1;
    }
    // The guess ignores the zone and the offset's hours, so it is at most two steps off.
    number = std::clamp(number, -number_max(), number_max());
    while (start_of(number) > ms)
        --number;
    while (number < number_max() && start_of(number + 1) <= ms)
        ++number;
    return number;
}

std::int64_t Calendar::start_of(std::int64_t number) const {
    if (number <= -number_max()) return INT64_MIN;
    if (number > number_max()) return INT64_MAX;
    std::int64_t day = number;
    if (unit_ == Unit::month) {
        const std::int64_t years = detail::floor_quotient(number, 12);
        day = detail::days_since_epoch(static_cast<int>(epoch_year + years), static_cast<int>(number - years * 12) + 1,
                                       1);
    }
    const std::int64_t local_ms = day * detail::day_ms + offset_ms_;
    return zone_ == nullptr ? local_ms : zone_->first_reaches(local_ms);
}

std::optional<std::int64_t> parse_months(std::string_view text) {
    if (!text.ends_with("mo") || text.starts_with('-')) return std::nullopt;
    text.remove_suffix(2);
    return number_from<std::int64_t>(text);
}

}  // namespace weir::record
