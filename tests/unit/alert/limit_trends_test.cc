#include "alert/detail/limit_trends.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace weir::alert {
namespace {

// "ok" or the finding after so many hours. The flow has no trend before `copied_at`.
std::string limit_after(int hours, const std::function<double(int hour)>& share, bool is_known = false,
                        int copied_at = 0) {
    LimitTrends trends;
    for (int hour = 0; hour <= hours; ++hour)
        trends.add(hour * std::int64_t{3'600'000}, {{1, "t", share(hour), "100 keys", true, hour >= copied_at}});
    State state;
    if (is_known) state.instances["t"] = {};
    const std::vector<Finding> found = trends.findings(state);
    return found.empty() ? "ok" : found[0].text;
}

TEST_CASE("a flow alerts from 80 % of a limit on, until it is below 75 %") {
    CHECK(limit_after(0, [](int) { return 0.79; }) == "ok");
    CHECK(limit_after(0, [](int) { return 0.8; }).starts_with("t uses 80 % of its limit of 100 keys. It stops"));
    CHECK(limit_after(
              30, [](int) { return 0.76; }, true) != "ok");
    CHECK(limit_after(
              30, [](int) { return 0.74; }, true) == "ok");
}

TEST_CASE("a forecast needs a day of steady growth outside a copy") {
    const auto steady = [](int hour) { return 0.01 * hour; };
    CHECK(limit_after(23, steady) == "ok");
    CHECK(limit_after(24, steady)
              .starts_with("t uses 24 % of its limit of 100 keys, and at this pace reaches it within 4 days."));
    CHECK(limit_after(60, steady, false, 40) == "ok");
    CHECK(limit_after(64, steady, false, 40) != "ok");
    CHECK(limit_after(100, [](int hour) { return 0.003 * hour; }) == "ok");
    for (int hours = 24; hours < 90; ++hours)
        CHECK(limit_after(hours, [](int hour) { return hour < 30 ? 0.1 : 0.7; }).find("t uses") == std::string::npos);
    const auto by_day = [](int hour) {
        const int working_hours = 8 * (hour / 24) + std::min(hour % 24, 8);
        return 0.02 * working_hours;
    };
    CHECK(limit_after(48, by_day) != "ok");
}

TEST_CASE("a forecast outlasts a weekend and a restart, but not a deletion") {
    const auto until_friday = [](int hour) { return 0.005 * std::min(hour, 120); };
    CHECK(limit_after(168, until_friday, true) != "ok");
    CHECK(limit_after(300, until_friday, true) == "ok");
    CHECK(limit_after(
              1, [](int) { return 0.5; }, true)
              .starts_with("t uses 50 %"));
    CHECK(limit_after(
              1, [](int hour) { return 0.5 - 0.1 * hour; }, true) == "ok");
}

}  // namespace
}  // namespace weir::alert
