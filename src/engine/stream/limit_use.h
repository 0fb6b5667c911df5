// How near a flow's state is to a limit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>

namespace weir::stream {

struct LimitUse {
    std::uint64_t used = 0, limit = 1;
    const char* unit = nullptr;  // plural, such as "keys"; null: bytes of state
    bool stops = false;          // at the limit. Otherwise the flow gives up its oldest state, and events become late

    double share() const { return static_cast<double>(used) / static_cast<double>(limit); }
};

inline LimitUse nearest_limit(std::initializer_list<LimitUse> all) {
    return *std::ranges::max_element(all, {}, &LimitUse::share);
}

}  // namespace weir::stream
