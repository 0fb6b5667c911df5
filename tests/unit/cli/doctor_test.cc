#include "cli/offline/doctor.h"

#include "capture.h"
#include "dedup/run.h"
#include "definitions/tables.h"
#include "durable/checkpoint.h"
#include "log/wal.h"
#include "os/real_disk.h"
#include "server/identity.h"
#include "stream/state_store.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>

namespace weir::cli {
namespace {

// What the checks find is in tests/system/recovery/test_doctor.py, on directories that a server has filled.
TEST_CASE("a folder without data is no data directory, and nothing is made in it") {
    const ::weir::test::TempDir dir;
    test::Capture capture;
    CHECK(run_doctor(capture.console, dir.path(), OutputFormat::table) == Exit::not_found);
    CHECK(capture.err().find("is not a Weirhouse data directory") != std::string::npos);
    CHECK(std::filesystem::is_empty(dir.path()));
}

TEST_CASE("a directory whose server never got beyond its identity has nothing to check") {
    const ::weir::test::TempDir dir;
    const std::string id = server::load_identity(*os::make_real_disk(), dir.path()).value().id;
    const auto checks = examine(dir.path());
    REQUIRE(checks);
    REQUIRE(checks.value().size() == 7);
    CHECK(checks.value()[0].result == CheckResult::ok);
    for (std::size_t i = 1; i < checks.value().size(); ++i) {
        INFO(checks.value()[i].name);
        CHECK(checks.value()[i].result == CheckResult::skipped);
    }
    test::Capture capture;
    CHECK(run_doctor(capture.console, dir.path(), OutputFormat::json) == Exit::ok);
    CHECK(capture.out().find("\"healthy\":true") != std::string::npos);
    // Or somebody removed the rest, which looks the same.
    CHECK(capture.err().starts_with("note: write-ahead log: there is no log; there are no shards either; if events"));
    CHECK_FALSE(std::filesystem::exists(dir.path() + "/wal"));
    CHECK_FALSE(std::filesystem::exists(dir.path() + "/shards"));
    test::Capture narrow;
    narrow.console.out_is_terminal = true;
    narrow.console.width = 40;
    CHECK(run_doctor(narrow.console, dir.path(), OutputFormat::table) == Exit::ok);
    CHECK(narrow.out().starts_with("check            result\n    found\n"));
    CHECK(narrow.out().find("\nidentity         ok\n    node " + id + ",") != std::string::npos);
}

TEST_CASE("a damaged copy of a header of the log is told as what the next start repairs") {
    const ::weir::test::TempDir dir;
    const auto disk = os::make_real_disk();
    const auto open = [&] { return log::Wal::open(*disk, dir.path() + "/wal", {.file_bytes = 64 << 10}); };
    const auto notes = [&] {
        const auto checks = examine(dir.path());
        REQUIRE(checks);
        return std::ranges::count(checks.value(), "header of the log", &DoctorCheck::name);
    };
    REQUIRE(open());
    CHECK(notes() == 0);
    std::fstream(dir.path() + "/wal/0.wal", std::ios::in | std::ios::out).seekp(4096 + 8) << "rot";
    CHECK(notes() == 1);
    test::Capture capture;
    (void)run_doctor(capture.console, dir.path(), OutputFormat::json);
    CHECK(capture.err().find("note: header of the log: " + dir.path() + "/wal/0.wal: one of the two copies") !=
          std::string::npos);
    CHECK(capture.err().find("the next start writes both again") != std::string::npos);
    REQUIRE(open());
    CHECK(notes() == 0);
}

TEST_CASE("a spare file of the log that has lost its header is told as what the next start removes") {
    const ::weir::test::TempDir dir;
    const auto disk = os::make_real_disk();
    const auto open = [&] { return log::Wal::open(*disk, dir.path() + "/wal", {.file_bytes = 64 << 10}); };
    {
        const auto wal = open();
        REQUIRE(wal);
        log::ShardStart start;
        start.incarnation = 1;
        const std::string payload(40'000, 'x');
        for (std::uint64_t index = 1; index <= 2; ++index) {  // each fills more than half of a file
            REQUIRE(wal.value()->append_start(ShardId(0), start));
            REQUIRE(wal.value()->sync());
            std::vector<log::WalPlace> places;
            REQUIRE(wal.value()->append({{ShardId(0), LogIndex(index), Term(1), 1, {payload}}}, places));
            start.checkpoint_index = LogIndex(index);
            start.checkpoint_term = Term(1);
        }
    }
    const std::string spare = dir.path() + "/wal/0.wal";
    for (const int copy : {0, 4096})
        std::fstream(spare, std::ios::in | std::ios::out).seekp(copy + 8) << "rot";
    test::Capture capture;
    (void)run_doctor(capture.console, dir.path(), OutputFormat::json);
    CHECK(capture.err().find("note: header of the log: " + spare + ": both copies") != std::string::npos);
    REQUIRE(open());
    CHECK_FALSE(std::filesystem::exists(spare));
}

TEST_CASE("a dedup run that is lost is to be put back where MAX has removed events, and a damaged one left") {
    const ::weir::test::TempDir dir;
    const std::string shard = dir.path() + "/shards/0";
    const ObjectId id{ShardId(0), LogIndex(2)};
    const auto dedup_dir = apply::stream_dir(shard, id) + "/dedup";
    std::filesystem::create_directories(dedup_dir);
    std::filesystem::create_directories(shard + "/state");
    std::ofstream(dir.path() + "/weir.identity") << "not one";
    const auto advice = [&](std::int64_t cut_by_max_ms) -> std::string {
        apply::StreamRecord stream;
        stream.name = "s";
        stream.runs = {{0, 1, 10}};
        stream.cut_by_max_ms = cut_by_max_ms;
        {
            const auto state = stream::open_lmdb(shard + "/state", 1 << 20);
            REQUIRE(state);
            REQUIRE(state.value()->commit({{std::string(apply::applied_key), apply::AppliedRecord().encode()},
                                           {apply::object_key('s', id), stream.encode()}}));
        }
        const auto checks = examine(dir.path());
        REQUIRE(checks);
        const auto found = std::ranges::find(checks.value(), "dedup runs of s", &DoctorCheck::name);
        REQUIRE(found != checks.value().end());
        return found->advice;
    };
    CHECK(advice(INT64_MIN).starts_with("start a server: it rebuilds those ids"));
    CHECK(advice(7).starts_with("restore that file from a backup: MAX has removed events"));
    std::ofstream(dedup::run_path(dedup_dir, 1)) << "not a run";
    CHECK(advice(INT64_MIN).starts_with("leave that file: the server rebuilds its ids"));
    CHECK(advice(7).starts_with("leave that file: MAX has removed events"));
}

TEST_CASE("a failed check is told with what to do, and the others go on") {
    const ::weir::test::TempDir dir;
    std::ofstream(dir.path() + "/weir.identity") << "not one";
    test::Capture capture;
    CHECK(run_doctor(capture.console, dir.path(), OutputFormat::csv) == Exit::failed);
    CHECK(capture.out().find("check,result,found,advice\nidentity,failed,") == 0);
    CHECK(capture.out().find("\ntables,skipped,") != std::string::npos);
    CHECK(capture.err().find("error: identity: ") == 0);
    CHECK(capture.err().find("  try: restore the data directory from a backup") != std::string::npos);
    CHECK(capture.err().find("1 check failed") != std::string::npos);
}

}  // namespace
}  // namespace weir::cli
