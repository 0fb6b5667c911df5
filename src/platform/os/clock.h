// The real clocks and real chance. Only this room asks them.
#pragma once

#include "base/clock.h"

#include <cstdint>

namespace weir::os {

class RealClock : public Clock {
  public:
    std::int64_t wall_ms() override;
    std::int64_t monotonic_us() override;
    std::int64_t elapsed_us() override;
};

std::uint64_t random_u64();  // getrandom(2)

}  // namespace weir::os
