// How quickly a body must come, by what it holds of the door's budget for bodies.
//
// Usually 1 KiB a second is enough, for a slow line is no fault. Once somebody was refused for want of budget, whoever
// holds more than 80 KiB has to bring a sixteenth of that in five seconds: so all of the budget cannot be held for less
// than an eightieth of it a second, and small bodies on slow lines are still waited for.
#pragma once

#include "base/limits.h"

#include <cstddef>
#include <cstdint>

namespace weir::http {

struct BodyPace {
    std::int64_t window_us;  // in each of these ...
    std::size_t bytes;       // ... this much must come
};

inline constexpr std::int64_t shortage_us = 20'000'000;  // after a refusal: two usual windows

constexpr BodyPace body_pace(std::size_t held_bytes, bool is_short) {
    constexpr BodyPace usual{10'000'000, 10 * limits::kib};
    const BodyPace quick{usual.window_us / 2, held_bytes / 16};
    return is_short && quick.bytes > usual.bytes / 2 ? quick : usual;
}

}  // namespace weir::http
