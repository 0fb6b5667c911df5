#include "replica/disk_budget.h"

#include "base/limits.h"

#include <catch2/catch_test_macros.hpp>

#include <array>

namespace weir::replica {

TEST_CASE("disk budget: tables, views, short events and rows that overflow a page cost more") {
    const auto times = [](std::uint64_t event_bytes, Readers readers) {
        DiskCost cost;
        cost.add(1000 * event_bytes, 1000, readers);
        return cost.bytes / (1000 * event_bytes);
    };
    CHECK(times(8000, {}) == 2);
    CHECK(times(8000, {.streams = 3}) == 5);
    CHECK(times(8000, {.tables = 1}) == 6);
    CHECK(times(8000, {.views = 2}) == 18);
    CHECK(times(1100, {.tables = 1}) == 11);
    CHECK(times(8, {.tables = 1}) == 30);

    DiskCost cost;  // one of two views reads a hundredth of the events
    cost.add(8'000'000, 1000, {.views = 2}, std::array<std::uint64_t, 1>{80'000});
    CHECK(cost.bytes / 8'000'000 == 10);
}

TEST_CASE("disk budget: the backlog of flows grows only with what was measured") {
    constexpr std::uint64_t mib = limits::mib;
    const DiskCost read{.bytes = mib, .has_readers = true}, unread{.bytes = mib};
    DiskBudget budget;
    budget.look({.bytes = 1000 * mib}, false);
    CHECK(budget.fits(read, 30 * mib, 0));
    CHECK_FALSE(budget.fits(read, 40 * mib, 0));
    CHECK(budget.fits(unread, 999 * mib, 0));
    CHECK_FALSE(budget.fits(unread, 1000 * mib, 0));

    budget.look({.bytes = 999 * mib}, true);
    budget.on_applied(100 * mib, 0);
    CHECK(budget.fits(read, 998 * mib, 0));

    budget.look({.bytes = 499 * mib}, true);
    budget.on_applied(50 * mib, 60'000'000);  // ten times the estimate
    CHECK(budget.fits(read, 40 * mib, 60'000'000));
    CHECK_FALSE(budget.fits(read, 60 * mib, 60'000'000));
}

TEST_CASE("disk budget: a request needs as much as one of its size has just taken") {
    constexpr std::uint64_t mib = limits::mib;
    const DiskCost cost{.bytes = 20 * mib, .logged_bytes = 2 * mib, .has_readers = true};
    DiskBudget budget;
    budget.look({.bytes = 900 * mib, .log_file_bytes = 64 * mib}, false);
    CHECK(budget.needed_bytes(cost, 0) == 82 * mib);
    budget.look({.bytes = 300 * mib}, false);  // others took that
    budget.look({.bytes = 100 * mib, .reclaimable_bytes = 100 * mib}, true);
    budget.on_applied(cost.bytes, 0);
    budget.on_applied(100, 0);
    CHECK(budget.needed_bytes(cost, 0) == 200 * mib);
    CHECK(budget.needs_reclaim(cost, 0));
    CHECK(budget.fits({.bytes = 10 * mib, .has_readers = true}, 0, 0));
    budget.look({.bytes = 100 * mib}, false);
    CHECK_FALSE(budget.needs_reclaim(cost, 0));
    CHECK_FALSE(budget.fits(cost, 0, 0));
    CHECK(budget.fits(cost, 0, 600'000'000));
}

}  // namespace weir::replica
