// A clock that moves only when a test moves it.
#pragma once

#include "base/clock.h"

#include <cstdint>

namespace weir::os {

class SimClock : public Clock {
  public:
    std::int64_t wall = 1'700'000'000'000;
    std::int64_t mono_us = 0;
    std::int64_t look_us = 0;  // that passes between two looks at it
    std::int64_t wall_ms() override { return wall; }
    std::int64_t monotonic_us() override { return mono_us += look_us; }
    void advance_ms(std::int64_t ms) {
        wall += ms;
        mono_us += ms * 1000;
    }
};

}  // namespace weir::os
