#include "apply/disk_space.h"

#include "support/sim_disk.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::apply {

TEST_CASE("disk space: a lack of room lasts until a look finds enough, and an entry can promise some") {
    os::SimDiskOptions options;
    options.capacity_bytes = 1000;
    os::SimDisk disk(1, options);
    REQUIRE(disk.make_dirs("d"));
    DiskSpace space(disk, "d");
    space.make_room(LogIndex(7));
    CHECK(space.look(1000));
    CHECK(space.wanted_bytes() == 0);
    CHECK_FALSE(space.gets_room_after(LogIndex(6)));

    CHECK_FALSE(space.look(1001));
    CHECK_FALSE(space.has_room());
    CHECK(space.free_bytes() == 1000);
    CHECK(space.wanted_bytes() == 1001);
    CHECK(space.gets_room_after(LogIndex(6)));
    CHECK_FALSE(space.gets_room_after(LogIndex(7)));

    disk.set_capacity(1001);
    CHECK(space.look(1001));
}

}  // namespace weir::apply
