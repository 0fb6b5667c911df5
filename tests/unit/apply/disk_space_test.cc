#include "apply/disk_space.h"

#include "support/sim_disk.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::apply {

TEST_CASE("disk space: rows need less room than a checkpoint, and an entry can promise some") {
    os::SimDisk disk(1, {});
    disk.set_capacity(1000);
    REQUIRE(disk.make_dirs("d"));
    DiskSpace space(disk, {.dir = "d", .min_bytes = 100});
    space.make_room(LogIndex(7));
    CHECK(space.look({.table_bytes = 400, .growth_bytes = 100}));
    CHECK(space.wanted_bytes() == 0);
    CHECK_FALSE(space.gets_room_after(LogIndex(6)));

    CHECK_FALSE(space.look({.table_bytes = 400, .growth_bytes = 101}));
    CHECK_FALSE(space.has_room_for_rows());
    CHECK(space.free_bytes() == 1000);
    CHECK(space.wanted_bytes() == 1001);
    CHECK(space.gets_room_after(LogIndex(6)));
    CHECK_FALSE(space.gets_room_after(LogIndex(7)));

    CHECK_FALSE(space.look({.state_bytes = 300, .fed_bytes = 10}));  // the flow has multiplied its events
    CHECK_FALSE(space.has_room_for_rows());
    CHECK_FALSE(space.look({.state_bytes = 300, .fed_bytes = 300}));
    CHECK(space.has_room_for_rows());
    space.on_rows_written(300);
    CHECK(space.look({.state_bytes = 300}));
}

TEST_CASE("disk space: state is owed until its checkpoint is done") {
    os::SimDisk disk(1, {});
    DiskSpace space(disk, {.dir = "d", .min_bytes = 100});
    space.on_state_taken(10);
    space.on_checkpoint_began();
    space.on_state_taken(5);
    CHECK(space.owed_bytes({}) == 45);
    space.on_checkpoint_done();
    CHECK(space.owed_bytes({}) == 15);
}

TEST_CASE("disk space: it is reclaimed when it is short or wanted, but not all the time") {
    os::SimDisk disk(1, {});
    disk.set_capacity(1000);
    REQUIRE(disk.make_dirs("d"));
    DiskSpace space(disk, {.dir = "d", .min_bytes = 100, .reserve_bytes = 600});
    CHECK(space.look({.log_bytes = 200}));
    CHECK_FALSE(space.take_reclaim_turn(0));
    space.want_reclaim();
    CHECK(space.take_reclaim_turn(0));
    CHECK_FALSE(space.take_reclaim_turn(100'000));
    CHECK(space.look({.log_bytes = 201}));
    CHECK(space.take_reclaim_turn(100'000));
    CHECK_FALSE(space.take_reclaim_turn(199'999));
}

}  // namespace weir::apply
