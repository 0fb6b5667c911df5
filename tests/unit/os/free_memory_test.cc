#include "os/free_memory.h"

#include "os/clock.h"
#include "support/sim_clock.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::os;

TEST_CASE("memory room: a bound holds, and an eighth of it once the process is large") {
    static std::uint64_t resident;
    resident = 600;
    SimClock clock;
    FreeMemory room(1000, clock, [] { return resident; });
    CHECK_FALSE(room.is_tight());
    CHECK(room.allows(80, 80));
    CHECK_FALSE(room.allows(81, 80));

    resident = 800;
    CHECK_FALSE(room.is_tight());  // looked a moment ago
    clock.advance_ms(5);
    CHECK(room.is_tight());
    CHECK(room.allows(10, 80));
    CHECK_FALSE(room.allows(11, 80));
}

TEST_CASE("memory room: what fits leaves an eighth") {
    SimClock clock;
    FreeMemory room(1600, clock, [] { return std::uint64_t{1000}; });
    CHECK(room.fits(400));
    CHECK_FALSE(room.fits(401));
}

TEST_CASE("memory room: without a number there is always room") {
    SimClock clock;
    FreeMemory room(0, clock);
    CHECK_FALSE(room.is_tight());
    CHECK(room.allows(80, 80));
    CHECK(room.fits(80));
}
