// What room this process has in its memory, by what it really takes.
//
// Every kind of load has a bound of its own that `[limits] memory` was planned with. All of them at once come to more,
// and the allocator's holes come on top: so once the process really is large, answers that nobody takes have an eighth
// of their bound, views write their state sooner, and a large body is decoded when there is room for what it becomes.
// Not so small bodies and tails: whoever holds much of a small budget keeps everybody else out of it.
// Owner: one thread.
#pragma once

#include "base/clock.h"
#include "os/usage.h"

#include <cstddef>
#include <cstdint>

namespace weir::os {

class FreeMemory {
  public:
    using Resident = std::uint64_t (*)();  // bytes that the process has; 0: unknown

    // `memory_bytes` 0: there is always room.
    FreeMemory(
        std::size_t memory_bytes, Clock& clock, Resident resident = [] { return resident_bytes_of_this_process(); })
        : memory_bytes_(memory_bytes), clock_(clock), resident_(resident) {}

    // Three quarters are taken.
    bool is_tight() {
        if (memory_bytes_ == 0) return false;
        const std::int64_t now_us = clock_.monotonic_us();
        if (now_us >= next_look_us_) {
            next_look_us_ = now_us + every_us;
            is_tight_ = resident_() > memory_bytes_ / 4 * 3;
        }
        return is_tight_;
    }
    // Whether so much more fits, with an eighth left for what grows meanwhile.
    bool fits(std::size_t bytes) const { return memory_bytes_ == 0 || resident_() + bytes <= memory_bytes_ / 8 * 7; }
    // Whether so much may be held of what usually has this bound. Below an eighth nobody has to look.
    bool allows(std::size_t bytes, std::size_t bytes_max) {
        return bytes <= bytes_max / 8 || (bytes <= bytes_max && !is_tight());
    }

  private:
    static constexpr std::int64_t every_us = 5'000;  // a look takes some 5 us

    std::size_t memory_bytes_;
    Clock& clock_;
    Resident resident_;
    std::int64_t next_look_us_ = INT64_MIN;
    bool is_tight_ = false;
};

}  // namespace weir::os
