#include "shard/disk_watch.h"

#include "support/sim_clock.h"

#include <catch2/catch_test_macros.hpp>

#include <cstddef>
#include <cstdint>
#include <initializer_list>

namespace weir::shard {

TEST_CASE("disk watch: a disk is slow only if all its syncs are, for their size") {
    os::SimClock clock;
    DiskWatch watch(clock);
    const auto after = [&](int rounds, std::initializer_list<std::int64_t> syncs_ms, std::size_t bytes = 100) {
        for (int round = 0; round < rounds; ++round) {
            for (const std::int64_t ms : syncs_ms) {
                watch.begin_flush(bytes);
                clock.advance_ms(ms);
                watch.end_flush();
            }
        }
        return watch.health();
    };
    CHECK(after(100, {250}) == DiskHealth::healthy);
    CHECK(after(100, {2000}, 32 << 20) == DiskHealth::healthy);
    CHECK(after(100, {900, 900, 900, 900, 900, 900, 20}) == DiskHealth::busy);
    CHECK(after(1, {60'000}) == DiskHealth::busy);
    CHECK(after(20, {700}) == DiskHealth::busy);
    CHECK(after(2, {700}) == DiskHealth::slow);
    CHECK(after(100, {0}, 0) == DiskHealth::slow);
    CHECK(after(10, {1, 700}) == DiskHealth::slow);
    CHECK(after(5, {1}) == DiskHealth::healthy);
}

TEST_CASE("disk watch: a cluster waits for a second, and a disk is hung after fifteen") {
    os::SimClock clock;
    DiskWatch watch(clock);
    watch.begin_flush(100);
    clock.advance_ms(1'100);
    CHECK(watch.holds_up_cluster());
    CHECK(watch.health() == DiskHealth::healthy);
    clock.advance_ms(14'000);
    CHECK(watch.health() == DiskHealth::hung);
    watch.end_flush();
    watch.begin_flush(32 << 20);
    clock.advance_ms(10'000);
    CHECK(!watch.holds_up_cluster());
}

}  // namespace weir::shard
