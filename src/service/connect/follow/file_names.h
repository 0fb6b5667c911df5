// What the names of files say: which ones a source's pattern selects, and which log a rotated file comes from.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace weir::connect {

// {2026-03-05..2026-04-02} in a pattern, which stands for these two days and those between them.
struct DayRange {
    std::size_t at = 0;
    std::string first, last;
};
std::optional<DayRange> day_range_in(const std::string& pattern);  // only the first one counts
// Returns the prefix that all matching paths have.
std::string fixed_prefix(const std::string& pattern);

// `**/` stands for any number of folders. Unfinished files never match: those with a name or folder that begins with a
// dot, and those below _temporary (Spark, Hadoop) unless the pattern names it.
bool matches_pattern(const std::string& pattern, const std::string& path);
// Returns the part of a matching `path` that matches the pattern's range of days, or "".
std::string day_in(const std::string& pattern, const std::string& path);
// Whether a file below `folder` could match.
bool may_match_below(const std::string& pattern, const std::string& folder);

// `path`, and then the names that it may have had before it was compressed and rotated:
// app-20260131.log.1.gz, app-20260131.log.1, app-20260131.log, app.log. Files of one log have the same last name.
std::vector<std::string> earlier_names(const std::string& path);

}  // namespace weir::connect
