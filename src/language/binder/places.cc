#include "binder/places.h"

#include <algorithm>

namespace weir::sql {
namespace {

using Place = Places::value_type;

Places::const_iterator behind(const Places& places, std::size_t at) {
    return std::ranges::upper_bound(places, at, {}, &Place::first);
}

}  // namespace

std::int64_t origin_of(const Places& places, std::int64_t at) {
    if (places.empty()) return -1;
    const auto next = behind(places, at < 0 ? 0 : static_cast<std::size_t>(at));
    if (next == places.begin()) return static_cast<std::int64_t>(places.front().second);
    const auto& [start, origin] = *(next - 1);
    const std::size_t position = origin + (at < 0 ? 0 : static_cast<std::size_t>(at) - start);
    // Inside of what took the place of something else: not beyond it.
    return static_cast<std::int64_t>(next == places.end() || next->second < origin ? position
                                                                                   : std::min(position, next->second));
}

Places through(const Places& places, const Places& earlier) {
    Places all;
    for (std::size_t i = 0; i < places.size(); ++i) {
        const auto& [at, middle] = places[i];
        const std::int64_t origin = origin_of(earlier, static_cast<std::int64_t>(middle));
        if (origin < 0) return {};
        all.emplace_back(at, static_cast<std::size_t>(origin));
        const std::size_t end = i + 1 < places.size() ? places[i + 1].first : SIZE_MAX;
        for (auto next = behind(earlier, middle); next != earlier.end() && next->first - middle < end - at; ++next)
            all.emplace_back(at + (next->first - middle), next->second);
    }
    return all;
}

}  // namespace weir::sql
