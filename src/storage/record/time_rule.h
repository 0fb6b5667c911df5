// How the times of one TIMESTAMP column are written: TIMESTAMP FORMAT '%d.%m.%Y %H:%M' ZONE 'Europe/Berlin'.
//
// FORMAT describes text as strptime() does. What it takes:
//   %Y 2026   %y 26 (69 to 99: 19..)   %m 03   %d 05   %e 5   %j 064   %b %B Mar, March   %a %A Thu, Thursday
//   %H 08     %I 08 with %p PM         %M 15   %S 00   %f .5 as digits  %z +0100, +01:00, Z   %Z UTC, GMT, an ignored
//   name %s seconds since the epoch         %F %Y-%m-%d     %T %H:%M:%S      %D %m/%d/%y           %R %H:%M      %% a
//   percent sign
// Numbers may leave out their leading zeros where no digit follows. A blank stands for any number of blanks, anything
// else for itself. Text behind it makes the time unreadable, but for blanks. Without FORMAT every form of parse_time()
// is taken.
//
// ZONE gives the offset of times that name none. Of an hour that occurs twice the first one is meant; one that is left
// out is read with the offset before it.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

class Zone;

class TimeRule {
  public:
    // `table`: the version of the table of time zones; empty: the newest. Errors: invalid_argument, says what is wrong
    // with which of the three.
    static Result<std::shared_ptr<const TimeRule>> make(std::string format, const std::string& zone, std::string table);

    const std::string& format() const { return format_; }   // empty: none
    const std::string& zone() const { return zone_name_; }  // empty: UTC
    const std::string& table() const { return table_; }     // empty without a zone
    bool operator==(const TimeRule& other) const;

    // Epoch milliseconds. nullopt: the text is no such time.
    std::optional<std::int64_t> read(std::string_view text) const;

  private:
    std::string format_, steps_, zone_name_, table_;  // steps_: the format without shorthands
    std::shared_ptr<const Zone> zone_;
};

}  // namespace weir::record
