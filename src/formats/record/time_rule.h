// How the times of one TIMESTAMP column are written: TIMESTAMP FORMAT '%d.%m.%Y %H:%M' ZONE 'Europe/Berlin'.
//
// FORMAT describes text as strptime() does. What it takes:
//   %Y 2026   %y 26 (69 to 99: 19..)   %m 03   %d 05   %e 5   %j 064   %b %B Mar, March   %a %A Thu, Thursday
//   %H 08     %I 08 with %p PM         %M 15   %S 00   %f .5 as digits  %z +0100, +01:00, Z
//   %Z UTC, GMT, or an abbreviation of the ZONE        %s seconds since the epoch      %% a percent sign
//   %F %Y-%m-%d     %T %H:%M:%S      %D %m/%d/%y       %R %H:%M
// Numbers other than %Y may leave out their leading zeros where they touch no other number. A blank stands for any
// number of blanks, anything else for itself. Text behind it makes the time unreadable, but for blanks. Without FORMAT
// every form of parse_time() is taken. 'excel' and 'excel1904' are the date serials of spreadsheets.
//
// The FORMAT of an EVENT TIME may lack the year. That is chosen once, on arrival, and the record's timestamp keeps it.
//
// ReaderVersion::converting ignored the name of %Z, and took numbers of any width.
//
// ZONE gives the offset of times that name none. Of an hour that occurs twice the first one is meant; one that is left
// out is read with the offset before it. A column may have adopted a newer table of time zones; an event is read by the
// table that was in force when it was accepted, which its reader version tells.
#pragma once

#include "base/result.h"
#include "record/reader_version.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

class Zone;

// The twelve months in which a time without a year lies.
struct TwelveMonths {
    int year = 0, first_month = 1;
    static std::optional<TwelveMonths> parse(std::string_view text);  // "2019", or "2019-07"
};
inline constexpr std::string_view year_member = "_year";  // an event can name its TwelveMonths in this member

class TimeRule {
  public:
    // `table`: the version of the table of time zones; empty: the newest. `first_table`: the one that the column began
    // with; empty: the same. Errors: invalid_argument, says what is wrong with which of them.
    static Result<std::shared_ptr<const TimeRule>> make(std::string format, const std::string& zone, std::string table,
                                                        const std::string& first_table = {},
                                                        bool may_lack_year = false);
    // For the FORMAT of a TIME. read() gives a time on the first day of 1970. Errors: invalid_argument.
    static Result<std::shared_ptr<const TimeRule>> make_for_time_of_day(const std::string& format);
    static std::string_view newest_table();
    static constexpr std::string_view oldest_table = "2025b";  // the only one that older programs have

    const std::string& format() const { return format_; }   // empty: none
    const std::string& zone() const { return zone_name_; }  // empty: UTC
    const std::string& table() const { return table_; }     // empty without a zone
    const std::string& first_table() const { return first_table_; }
    bool names_table() const { return names_table_; }  // false: make() chose it
    bool is_date_serial() const { return serial_epoch_days_ != 0; }
    bool lacks_year() const { return lacks_year_; }
    // Whether this is `earlier`, or that with a newer table.
    bool continues(const TimeRule& earlier) const;
    // Why the FORMAT is most likely a mistake; empty: it is not. Only new columns are asked: stored ones must load.
    std::string format_fault() const;
    // The latest version that reads events by table().
    ReaderVersion reader() const;

    // Epoch milliseconds. nullopt: the text is no such time, or it lacks the year and `months` is absent.
    std::optional<std::int64_t> read(std::string_view text, ReaderVersion reader = reader_version,
                                     std::optional<TwelveMonths> months = {}) const;
    // For a FORMAT without a year. Returns the latest such time that is at most a day after `arrival_ms`.
    std::optional<std::int64_t> read_before(std::string_view text, std::int64_t arrival_ms,
                                            ReaderVersion reader = reader_version) const;
    // Writes epoch milliseconds and the microseconds after them in the FORMAT, which may lose a part of the time.
    std::string write(std::int64_t ms, std::int64_t microseconds) const;

  private:
    std::string format_, steps_, zone_name_, table_, first_table_;  // steps_: the format without shorthands
    bool names_table_ = false, is_time_of_day_ = false, lacks_year_ = false;
    std::int64_t serial_epoch_days_ = 0;              // the day that has the serial 0, since 1970
    std::vector<std::shared_ptr<const Zone>> zones_;  // by each table from the first one on
    std::shared_ptr<const Zone> abbreviations_;       // if the format has %Z
};

}  // namespace weir::record
