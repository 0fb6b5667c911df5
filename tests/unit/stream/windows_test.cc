#include "stream/windows.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <utility>
#include <vector>

namespace weir::stream {

TEST_CASE("windows: a pane has exactly the windows that hold each of its times") {
    using Bounds = std::vector<std::pair<std::int64_t, std::int64_t>>;
    for (const Windows& windows : {Windows{10, 0, 3}, Windows{10, 5, -2}, Windows{10, 3, 1}, Windows{7, 1, 0}}) {
        Pane pane;
        for (std::int64_t time = -30; time < 30; ++time) {
            if (time < pane.from_ms || time >= pane.to_ms) windows.find_pane(time, pane);
            Bounds wanted, found;
            for (std::int64_t start = time - windows.size + 1; start <= time; ++start) {
                if ((start - windows.offset_ms) % (windows.slide > 0 ? windows.slide : windows.size) == 0)
                    wanted.emplace_back(start, start + windows.size);
            }
            for (const WindowBounds& window : pane.windows)
                found.emplace_back(window.start_ms, window.end_ms);
            REQUIRE(found == wanted);
        }
    }
}

TEST_CASE("windows: times at the ends of 64 bits have a bounded number of windows") {
    const auto days = record::Calendar::make(record::Calendar::Unit::day, "Europe/Berlin", "").value();
    for (const Windows& windows : {Windows{10, 3, 1}, Windows{7, 2, 0, days}, Windows{Windows::all_time}}) {
        for (const std::int64_t time : {INT64_MIN, INT64_MIN + 11, INT64_MAX - 1, INT64_MAX}) {
            Pane pane;
            windows.find_pane(time, pane);
            CHECK(std::cmp_less_equal(pane.windows.size(), windows.per_event_max() + 1));
            CHECK(pane.windows.back().start_ms <= time);
            CHECK(pane.windows.back().end_ms >= time);
        }
    }
}

}  // namespace weir::stream
