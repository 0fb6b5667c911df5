// Days or months in a time zone, numbered from 1970. Calendar windows are made of them.
//
// A day or month starts when the local clock first reaches its boundary. So a day may have 23 or 25 hours, and a day
// that a zone left out has none.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

class Zone;

// Immutable.
class Calendar {
  public:
    enum class Unit : std::uint8_t { day, month };

    // `zone` empty: UTC. `table`: the version of the table of time zones; empty: the newest. `offset_ms` moves every
    // boundary on the local clock. Errors: invalid_argument (no such zone or table).
    static Result<std::shared_ptr<const Calendar>> make(Unit unit, const std::string& zone, std::string table,
                                                        std::int64_t offset_ms = 0);

    Unit unit() const { return unit_; }
    const std::string& zone() const { return zone_name_; }  // as the table writes it; empty: UTC
    const std::string& table() const { return table_; }     // empty without a zone

    // The day or month that a time is in. Times more than a million years from 1970 count as the first or last one.
    std::int64_t number_at(std::int64_t ms) const;
    // INT64_MIN for the first one and those before it, INT64_MAX for those after the last.
    std::int64_t start_of(std::int64_t number) const;

  private:
    std::int64_t number_max() const;

    Unit unit_ = Unit::day;
    std::int64_t offset_ms_ = 0;
    std::string zone_name_, table_;
    std::shared_ptr<const Zone> zone_;
};

// "3mo". nullopt: not a number of months.
std::optional<std::int64_t> parse_months(std::string_view text);

}  // namespace weir::record
