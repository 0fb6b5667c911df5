#include "auth/rate_limiter.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::auth {
namespace {

TEST_CASE("rate limiter: a caller gets its burst and then its rate, and others are not affected") {
    RateLimiter limiter(1);
    for (int i = 0; i < 3; ++i)
        CHECK(limiter.take("a", 10, 3, 1'000'000) == 0);
    CHECK(limiter.take("a", 10, 3, 1'000'000) == 100'000);
    CHECK(limiter.take("b", 10, 3, 1'000'000) == 0);
    CHECK(limiter.take("a", 10, 3, 1'100'000) == 0);
    CHECK(limiter.take("a", 10, 3, 1'150'000) == 50'000);
}

TEST_CASE("rate limiter: a later charge is a debt with a limit, and callers in one slot share it") {
    RateLimiter limiter(1, 1);
    limiter.charge("a", 20, 10, 0);
    CHECK(limiter.take("b", 10, 1, 0) == 2'000'000);
    limiter.charge("a", 1'000'000, 10, 0);
    CHECK(limiter.take("a", 10, 1, 0) == RateLimiter::debt_us_max);
    CHECK(limiter.take("a", 10, 1, RateLimiter::debt_us_max) == 0);
}

}  // namespace
}  // namespace weir::auth
