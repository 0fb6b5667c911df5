// Where the lines of a text log have their time and their level, as patterns for columns with MATCH. Pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

// A pattern is empty if most lines lack that part.
struct LogLayout {
    std::string time;
    bool has_zone = false;        // of `time`
    bool has_only_clock = false;  // without `time`: the lines begin with a time that has no day, or no year
    bool is_rails = false;        // only the first line of each request has `time`
    std::string level;
    std::string yearless_format;  // of `time`, if that lacks the year
};

// Indented lines are left out, because they belong to stack traces.
LogLayout log_layout_of(const std::vector<std::string>& lines);

}  // namespace weir::record
