// The times of a text log's lines that have no usable time of their own. In an old log, the time of arrival would move
// the watermark to the present, and all later lines would be late.
#pragma once

#include "record/columns.h"
#include "record/schema.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace weir::replica {

// Returns the event times of one request, where such a line has the time of the line before it, or else the first
// usable one. Empty: no time changes, because the EVENT TIME has no MATCH, or all or none of the times are usable.
inline std::vector<std::int64_t> filled_line_times(const record::Schema& schema,
                                                   const std::vector<std::int64_t>& times) {
    if (schema.event_time < 0 || !schema.columns[static_cast<std::size_t>(schema.event_time)].match) return {};
    const auto first = std::ranges::find_if_not(times, record::is_stamped);
    if (first == times.end() || std::ranges::none_of(times, record::is_stamped)) return {};
    std::vector<std::int64_t> filled = times;
    std::int64_t last_ms = *first;
    for (std::int64_t& time_ms : filled) {
        if (record::is_stamped(time_ms)) time_ms = last_ms;
        last_ms = time_ms;
    }
    return filled;
}

}  // namespace weir::replica
