#include "record/session_zone.h"

#include "record/calendar_interval.h"
#include "record/time.h"

namespace weir::record {

Result<SessionZone> SessionZone::of(const std::string& name) {
    SessionZone zone;
    if (const std::optional<std::int64_t> midnight_ms = parse_rfc3339("1970-01-01T00:00:00" + name))
        zone.offset_ms_ = -*midnight_ms;
    else
        zone.clock_ = TRY(LocalClock::of(name, sql_zone_table));
    zone.never_utc_ = TRY(TimeRule::make({}, "Asia/Tokyo", {}));
    return zone;
}

std::optional<std::string> SessionZone::with_offset(std::string_view text) const {
    const std::optional<std::int64_t> wall_ms = parse_time(text);
    if (!wall_ms || never_utc_->read(text) == wall_ms) return std::nullopt;
    // Of an hour that the clock shows twice, PostgreSQL means the second.
    std::string written = format_rfc3339(clock_ ? last_time_showing(*clock_, *wall_ms) : *wall_ms - offset_ms_);
    // A TIMESTAMP(6) reads the microseconds too.
    const std::size_t point = text.find('.', text.rfind(':'));
    const std::string_view rest = point == std::string_view::npos ? std::string_view() : text.substr(point + 1);
    const std::string_view fraction = rest.substr(0, rest.find_first_not_of("0123456789"));
    if (fraction.size() > 3 && written.ends_with('Z')) written.insert(written.size() - 1, fraction.substr(3));
    return written;
}

}  // namespace weir::record
