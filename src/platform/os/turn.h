// Turn: lets whoever has something for a state machine drive it, one thread at a time and without a thread of its own:
// no thread is woken for work that takes less than the waking. Who posts to the machine's inbox asks for a turn; where
// another has it, that one finds what was posted before it leaves.
#pragma once

#include <atomic>
#include <cstdint>

namespace weir::os {

class Turn {
  public:
    // Calls `drive` until nobody has asked since its last beginning, or leaves that to the thread that is at it. What
    // drive() changes is ordered: the next turn sees it, whichever thread has it. drive() may call run() again: that
    // only asks.
    template <class Drive>
    void run(Drive&& drive) {
        if (asked_.fetch_add(1, std::memory_order_acq_rel) != 0) return;
        std::uint32_t seen = asked_.load(std::memory_order_acquire);
        do {
            drive();
        } while (!asked_.compare_exchange_strong(seen, 0, std::memory_order_acq_rel));
    }

  private:
    std::atomic<std::uint32_t> asked_{0};  // since the last time that nobody had the turn
};

}  // namespace weir::os
