#include "auth/meter.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>

namespace weir::auth {
namespace {

TEST_CASE("meter: a second is saved up, and the larger debt decides") {
    Meter meter;
    meter.charge(1'000'000, 1'000'000, 0);
    CHECK(meter.wait_us(0) == 0);
    meter.set_limit({100, 1000});
    meter.charge(100, 0, 0);
    CHECK(meter.wait_us(0) == 0);
    meter.charge(50, 1250, 0);
    CHECK(meter.wait_us(0) == 500'000);
    meter.charge(0, 1000, 0);
    CHECK(meter.wait_us(250'000) == 1'000'000);
    meter.set_limit({100, 1000});
    CHECK(meter.wait_us(250'000) == 1'000'000);
    meter.set_limit({100, 2000});
    CHECK(meter.wait_us(250'000) == 250'000);
    CHECK(meter.total() == Usage{.events = 1'000'150, .bytes = 1'002'250});
}

TEST_CASE("meter: a debt ends within an hour") {
    Meter meter;
    meter.set_limit({1, 1});
    for (int i = 0; i < 1000; ++i)
        meter.charge(UINT32_MAX, UINT32_MAX, 5);
    CHECK(meter.wait_us(5) == Meter::debt_us_max);
}

TEST_CASE("meter: ten times the limit gets the limit, in requests of any size") {
    for (const std::uint64_t events : {1U, 7U, 1000U, 3000U}) {
        Meter meter;
        meter.set_limit({.events_per_second = 1000});
        for (std::int64_t now_us = 0; now_us < 60'000'000; now_us += static_cast<std::int64_t>(events) * 100)
            if (meter.wait_us(now_us) == 0) meter.charge(events, 0, now_us);
        CHECK(meter.total().events >= 60'000);
        CHECK(meter.total().events <= 61'000 + events);
    }
}

}  // namespace
}  // namespace weir::auth
