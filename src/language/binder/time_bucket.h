// What a column's times are the starts of, so that a chart can label them with the days that they cover.
#pragma once

#include <string>

namespace weir::sql {

struct TimeBucket {
    std::string size = {};  // "1h", "7d" or "3mo"; empty: its values are not known to start buckets
    std::string zone = {};  // in which they were cut; empty: the values are dates or local times, and have no zone
    bool operator==(const TimeBucket&) const = default;
};

}  // namespace weir::sql
