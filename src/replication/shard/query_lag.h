// Measures the time from the commit of a log entry until queries see it. One entry is timed at a time, so the cost does
// not grow with the load.
//
// on_committed() belongs to the raft loop, on_visible() to the apply thread.
#pragma once

#include "base/clock.h"
#include "base/ids.h"

#include <atomic>
#include <cstdint>
#include <optional>

namespace weir::shard {

class QueryLag {
  public:
    // Call it before the entry is handed to apply.
    void on_committed(LogIndex index, Clock& clock) {
        if (timed_.load() != 0) return;
        since_us_ = clock.monotonic_us();
        timed_ = index.value;
    }
    // The lag in seconds, if the timed entry is visible now.
    std::optional<double> on_visible(LogIndex index, Clock& clock) {
        const std::uint64_t timed = timed_.load();
        if (timed == 0 || index.value < timed) return std::nullopt;
        const std::int64_t lag_us = clock.monotonic_us() - since_us_.load();
        timed_ = 0;
        return static_cast<double>(lag_us) / 1e6;
    }

  private:
    std::atomic<std::uint64_t> timed_{0};  // 0: none
    std::atomic<std::int64_t> since_us_{0};
};

}  // namespace weir::shard
