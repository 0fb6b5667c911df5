// The time zone of a session or a query, for times that are written without an offset.
#pragma once

#include "base/result.h"
#include "record/time_math.h"
#include "record/time_rule.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

class SessionZone {
  public:
    // `name` is like Europe/Berlin or +05:30. Errors: invalid_argument.
    static Result<SessionZone> of(const std::string& name);

    // The time in RFC 3339, with all digits of its fraction. Nothing: the text has an offset, or is no time.
    std::optional<std::string> with_offset(std::string_view text) const;

  private:
    std::optional<LocalClock> clock_;
    std::int64_t offset_ms_ = 0;                 // if there is no clock
    std::shared_ptr<const TimeRule> never_utc_;  // reads a text differently only if that has no offset
};

}  // namespace weir::record
