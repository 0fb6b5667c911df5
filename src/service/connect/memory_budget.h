// One budget for the memory in which the connectors of a node hold rows: batches, and files that are not written yet.
//
// A run may use what the others leave, and always an equal share. One that holds more writes its files early, and reads
// smaller batches. Nobody waits, so a target that hangs cannot stop the others; until a run has given back what is
// above its share, the total can exceed the budget. Thread-safe.
#pragma once

#include "base/limits.h"

#include <algorithm>
#include <atomic>
#include <cstddef>

namespace weir::connect {

class MemoryBudget {
  public:
    static constexpr std::size_t counted_bytes_min = 256 * limits::kib;  // runs report less as 0

    explicit MemoryBudget(std::size_t bytes_max) : bytes_max_(bytes_max) {}
    std::size_t held_bytes() const { return held_bytes_; }

    // A run has held `before`, and holds `now`. Returns how much it may hold. It must end with 0.
    std::size_t change(std::size_t before, std::size_t now) {
        const std::size_t others_bytes = (held_bytes_ += now - before) - now;
        const int counts = now > 0 ? 1 : 0;
        const int others = (holders_ += counts - (before > 0 ? 1 : 0)) - counts;
        return std::max({bytes_max_ - std::min(others_bytes, bytes_max_),
                         bytes_max_ / static_cast<std::size_t>(others + 1), 2 * limits::mib});
    }

  private:
    const std::size_t bytes_max_;
    std::atomic<std::size_t> held_bytes_{0};
    std::atomic<int> holders_{0};
};

}  // namespace weir::connect
