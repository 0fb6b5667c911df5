#include "cli/offline/inspect.h"

#include "base/prng.h"
#include "capture.h"
#include "log/wal.h"
#include "os/real_disk.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <fstream>
#include <string>
#include <vector>

namespace weir::cli {
namespace {

// What is shown of directories that a server has filled is in tests/system/recovery/test_doctor.py.
TEST_CASE("a file that is no segment is told apart, whatever its bytes") {
    const ::weir::test::TempDir dir;
    const std::string path = dir.path() + "/x.log";
    Prng chance(7);
    for (const std::size_t size : {1u, 11u, 60u, 61u, 200u, 5000u}) {
        for (const char fill : {'\0', '\xff', 'r'}) {
            std::string bytes(size, fill);
            if (fill == 'r') {
                for (char& c : bytes)
                    c = static_cast<char>(chance.below(256));
            }
            if (size > 16) bytes[16] = 2;  // the magic of a batch
            std::ofstream(path, std::ios::trunc) << bytes;
            test::Capture capture;
            INFO(size << " of " << static_cast<int>(fill));
            CHECK(run_dump_segment(capture.console, path, OutputFormat::ndjson) != Exit::ok);
            CHECK(capture.out().empty());
            CHECK(capture.err().find("error: " + path + ", byte 0 of ") == 0);
        }
    }
    std::ofstream(path, std::ios::trunc) << "";
    test::Capture capture;
    CHECK(run_dump_segment(capture.console, path, OutputFormat::ndjson) == Exit::ok);
    CHECK(run_dump_segment(capture.console, dir.path() + "/none", OutputFormat::ndjson) == Exit::not_found);
    test::Capture none;
    CHECK(run_dump_segment(none.console, dir.path() + "/none", OutputFormat::table) == Exit::not_found);
    CHECK(none.out().empty());
}

TEST_CASE("of a write-ahead log that is damaged in the middle all is shown that stands before") {
    const ::weir::test::TempDir dir;
    const std::string wal_dir = dir.path() + "/wal";
    const auto disk = os::make_real_disk();
    std::vector<log::WalPlace> places;
    {
        auto wal = log::Wal::open(*disk, wal_dir, {.file_bytes = 64 << 10});
        REQUIRE(wal);
        REQUIRE(wal.value()->append_start(ShardId(0), {}));
        std::vector<log::WalEntry> entries;
        for (std::uint64_t i = 1; i <= 5; i++)
            entries.push_back({ShardId(0), LogIndex(i), Term(1), 0, {"payload"}});
        REQUIRE(wal.value()->append(entries, places));
    }
    const auto lines = [&](Exit wanted) {
        test::Capture capture;
        CHECK(run_dump(capture.console, dir.path(), DumpWhat::wal, OutputFormat::ndjson) == wanted);
        CHECK((wanted == Exit::ok) == capture.err().empty());
        return std::ranges::count(capture.out(), '\n');
    };
    CHECK(lines(Exit::ok) == 5);
    test::Capture narrow;
    narrow.console.out_is_terminal = true;
    narrow.console.width = 40;
    CHECK(run_dump(narrow.console, dir.path(), DumpWhat::wal, OutputFormat::table) == Exit::ok);
    CHECK(narrow.out().starts_with("shard  index  term  bytes  append_time\n    brings\n"));
    REQUIRE(places.size() == 5);
    std::fstream(wal_dir + "/0.wal", std::ios::in | std::ios::out).seekp(static_cast<std::streamoff>(places[3].offset))
        << "rot";
    CHECK(lines(Exit::failed) == 3);
}

TEST_CASE("a folder that is no data directory is not made one") {
    const ::weir::test::TempDir dir;
    for (const DumpWhat what : {DumpWhat::wal, DumpWhat::checkpoint, DumpWhat::state}) {
        test::Capture capture;
        CHECK(run_dump(capture.console, dir.path(), what, OutputFormat::table) == Exit::not_found);
        CHECK(capture.err().find("is not a Weirhouse data directory") != std::string::npos);
    }
}

}  // namespace
}  // namespace weir::cli
