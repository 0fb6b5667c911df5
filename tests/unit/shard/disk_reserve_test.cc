#include "shard/disk_reserve.h"

#include "support/sim_disk.h"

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

TEST_CASE("the reserve gives bytes and inodes in parts, and takes them back") {
    constexpr std::uint64_t bytes = 16 * os::bytes_per_inode;
    os::SimDisk disk(1, {});
    REQUIRE(disk.make_dirs("d"));
    DiskReserve reserve(disk, "d", bytes, 0);
    CHECK_FALSE(reserve.give_part(true));
    reserve.keep();
    for (std::uint64_t left = 16; left > 0; left--) {
        CHECK(disk.used_bytes() == left * os::bytes_per_inode);
        CHECK(disk.list("d/weir.inodes").value().size() == left);
        CHECK(reserve.give_part(true));
    }
    CHECK_FALSE(reserve.give_part(true));
    reserve.keep();
    CHECK(disk.used_bytes() == bytes);
}

TEST_CASE("only an entry that can remove files may use the reserve") {
    const auto f = [](log::Section section, bool want) {
        log::Entry entry;
        entry.sections.push_back(std::move(section));
        CHECK(frees_disk_space(entry) == want);
    };
    f(log::DropStream{}, true);
    f(log::Retain{{}, 5}, true);
    f(log::Retain{{}, INT64_MIN, -1, 7}, false);
    f(log::DefineStream{{}, 2, "s", ""}, true);
    f(log::DefineStream{{}, 1, "s", ""}, false);
    f(log::Tick{}, false);
}

TEST_CASE("the last quarter of the reserve is only for a statement, and is taken back from any free space") {
    constexpr std::uint64_t part = os::bytes_per_inode;
    os::SimDiskOptions options;
    options.capacity_bytes = 100 * part;
    os::SimDisk disk(1, options);
    REQUIRE(disk.make_dirs("d"));
    DiskReserve reserve(disk, "d", 16 * part, 50 * part);
    reserve.keep();
    while (reserve.give_part(false)) {
    }
    CHECK(disk.used_bytes() == 4 * part);
    while (reserve.give_part(true)) {
    }
    CHECK(disk.used_bytes() == 0);
    const auto others = disk.open("d/others", os::OpenMode::create).value();
    for (const std::uint64_t taken : {98u, 90u}) {
        REQUIRE(others->truncate(0));
        REQUIRE(others->allocate(taken * part));
        reserve.keep();
        reserve.keep_last_parts();
        CHECK(disk.used_bytes() == (taken + (taken == 98 ? 2 : 4)) * part);
    }
}
