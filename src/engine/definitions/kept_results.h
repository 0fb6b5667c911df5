// The event times at which a view differs from what its stored events would give, because a DELETE has kept its
// results or has removed its groups. DELETE ... REBUILD computes no window again that overlaps them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace weir::apply {

struct TimeSpan {
    std::int64_t first_ms = INT64_MIN, last_ms = INT64_MAX;  // both are in it
    bool overlaps(const TimeSpan& other) const { return first_ms <= other.last_ms && other.first_ms <= last_ms; }
    bool operator==(const TimeSpan&) const = default;
};

constexpr std::size_t time_spans_max = 256;

// Sorts the spans and joins those that overlap. While there are too many, it also joins the nearest neighbours.
inline void join_spans(std::vector<TimeSpan>& spans) {
    std::ranges::sort(spans, {}, &TimeSpan::first_ms);
    for (std::uint64_t gap_ms = 0;; gap_ms = gap_ms * 2 + 1) {
        std::vector<TimeSpan> joined;
        for (const TimeSpan& next : spans) {
            if (joined.empty() ||
                (next.first_ms > joined.back().last_ms &&
                 static_cast<std::uint64_t>(next.first_ms) - static_cast<std::uint64_t>(joined.back().last_ms) >
                     gap_ms))
                joined.push_back(next);
            joined.back().last_ms = std::max(joined.back().last_ms, next.last_ms);
        }
        spans = std::move(joined);
        if (spans.size() <= time_spans_max) return;
    }
}

inline bool overlaps_any(const std::vector<TimeSpan>& spans, const TimeSpan& other) {
    return std::ranges::any_of(spans, [&other](const TimeSpan& one) { return one.overlaps(other); });
}

}  // namespace weir::apply
