#include "shard/disk_reserve.h"

#include "os/sim_disk.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::shard;

TEST_CASE("room for a start is kept while there is more, and given up when there is none") {
    os::SimDiskOptions options;
    options.capacity_bytes = 1000;
    os::SimDisk disk(1, options);
    REQUIRE(disk.make_dirs("d"));
    const auto exists = [&disk] { return disk.exists("d/weir.reserve").value(); };
    DiskReserve room(disk, "d", 100, 300);
    room.give();  // there is none, and no need
    auto others = disk.open("d/others", os::OpenMode::create);
    REQUIRE(others);
    REQUIRE(others.value()->allocate(601));
    room.keep();
    CHECK_FALSE(exists());
    REQUIRE(others.value()->truncate(600));
    room.keep();
    CHECK(exists());
    CHECK(disk.used_bytes() == 700);

    REQUIRE(others.value()->allocate(800));
    DiskReserve next(disk, "d", 100, 300);
    next.give();
    CHECK(exists());  // as much is free
    REQUIRE(others.value()->allocate(900));
    next.give();
    CHECK_FALSE(exists());
    CHECK(disk.free_bytes("d").value() == 100);
    next.keep();
    CHECK_FALSE(exists());
    REQUIRE(others.value()->truncate(0));
    next.keep();
    CHECK(exists());
}
