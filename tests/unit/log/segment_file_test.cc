#include "log/segment_file.h"

#include "log/partition.h"
#include "record/batch.h"
#include "support/ok.h"
#include "support/sim_disk.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

using namespace weir;

namespace {

// Three segments, of which the sealed ones have several frames.
struct SealedPartition {
    const std::string dir = "/data/p0";
    const log::PartitionOptions options{.segment_bytes = 600'000};
    os::SimDisk disk{1, {}};
    std::vector<std::string> batches;
    log::PartitionState state;

    SealedPartition() {
        const auto partition = test::ok(log::PartitionLog::open(disk, dir, {}, options));
        for (std::int64_t offset = 0; offset < 130; ++offset) {
            record::BatchBuilder builder;
            builder.add(offset, std::nullopt, std::string(10'000, static_cast<char>(offset)));
            batches.emplace_back(builder.finish(offset, 1));
            test::ok(partition->append(batches.back(), offset, 1, offset, offset, 0));
            test::ok(partition->flush());
        }
        test::ok(partition->sync());
        state = partition->state();
        REQUIRE(state.segments.size() == 3);
    }
    std::string path(std::size_t segment) const { return log::segment_path(dir, state.segments[segment].name()); }
    Status compress(
        std::size_t segment, const std::function<Status()>& go_on = [] { return Status(); }) {
        return log::compress_segment(disk, path(segment), "/data/scratch", go_on);
    }
    // Whether the batches from `from` on are read as they were written.
    Result<bool> reads_back(std::int64_t from = 0) {
        const auto reader =
            TRY(log::PartitionReader::open(disk, dir, log::read_bound(state), {.from_offset = from}, true));
        auto want = batches.begin() + from;
        while (const auto batch = TRY(reader->next()))
            if (*batch != *want++) return false;
        return want == batches.end();
    }
    void reopen() { test::ok(log::PartitionLog::open(disk, dir, state, options)); }
};

}  // namespace

TEST_CASE("a compressed segment reads as it did, also for a reader that began before") {
    SealedPartition p;
    const auto early = test::ok(log::PartitionReader::open(p.disk, p.dir, log::read_bound(p.state), {}, true));
    CHECK(test::ok(early->next()) == p.batches[0]);
    test::ok(p.compress(0));
    test::ok(p.compress(1));
    std::size_t read = 1;
    while (test::ok(early->next()))
        ++read;
    CHECK(read == p.batches.size());
    CHECK_FALSE(test::ok(p.disk.exists(p.path(0))));
    CHECK(test::ok(os::read_file(p.disk, p.path(0) + ".zst", 1 << 20)).size() < 10'000);
    p.reopen();
    for (const std::int64_t from : {0, 26, 58, 59, 100, 129})
        CHECK(test::ok(p.reads_back(from)));
    test::ok(log::remove_log_file(p.disk, p.path(0)));
    CHECK(p.reads_back().error().code == Errc::not_found);
}

TEST_CASE("a start keeps the plain form of a segment that has both, and removes those that are not listed") {
    SealedPartition p;
    test::ok(os::replace_file(p.disk, p.path(0) + ".zst", "anything"));
    test::ok(os::replace_file(p.disk, log::segment_path(p.dir, {999}) + ".zst", "anything"));
    CHECK(test::ok(p.reads_back()));
    p.reopen();
    for (const std::string& name : test::ok(p.disk.list(p.dir)))
        CHECK_FALSE(name.ends_with(".zst"));
}

TEST_CASE("a start can append to a segment that was sealed and compressed after its checkpoint") {
    SealedPartition p;
    test::ok(p.compress(2));
    const auto partition = test::ok(log::PartitionLog::open(p.disk, p.dir, p.state, p.options));
    CHECK_FALSE(test::ok(p.disk.exists(p.path(2) + ".zst")));
    record::BatchBuilder builder;
    builder.add(130, std::nullopt, "next");
    p.batches.emplace_back(builder.finish(130, 1));
    test::ok(partition->append(p.batches.back(), 130, 1, 130, 130, 0));
    test::ok(partition->flush());
    p.state = partition->state();
    CHECK(test::ok(p.reads_back()));
}

TEST_CASE("compression that is stopped, or that retention overtakes, leaves nothing behind") {
    SealedPartition p;
    CHECK(p.compress(0, [] { return Status(Error{Errc::cancelled, ""}); }).error().code == Errc::cancelled);
    CHECK(test::ok(p.reads_back()));
    const auto retention = [&p] {
        (void)log::remove_log_file(p.disk, p.path(0));
        return Status();
    };
    CHECK(p.compress(0, retention).error().code == Errc::not_found);
    CHECK(test::ok(log::list_segments(p.disk, p.dir)).size() == 2);
    CHECK_FALSE(test::ok(p.disk.exists("/data/scratch")));
}

TEST_CASE("damage to a compressed segment is found") {
    SealedPartition p;
    test::ok(p.compress(0));
    const std::string path = p.path(0) + ".zst", whole = test::ok(os::read_file(p.disk, path, 1 << 20));
    for (const std::size_t at : {std::size_t{0}, whole.size() / 2}) {
        std::string damaged = whole;
        damaged[at] ^= 4;
        test::ok(os::replace_file(p.disk, path, damaged));
        CHECK(p.reads_back().error().code == Errc::corrupt);
    }
    test::ok(os::replace_file(p.disk, path, whole.substr(0, whole.size() / 4)));
    CHECK(log::PartitionLog::open(p.disk, p.dir, p.state, p.options).error().code == Errc::corrupt);
}

TEST_CASE("a damaged header of the last frame does not stop a start") {
    SealedPartition p;
    test::ok(p.compress(0));
    const std::string path = p.path(0) + ".zst";
    std::string damaged = test::ok(os::read_file(p.disk, path, 1 << 20));
    damaged[damaged.rfind(damaged.substr(0, 4))] ^= 4;  // zstd's magic number
    test::ok(os::replace_file(p.disk, path, damaged));
    p.reopen();
    CHECK(p.reads_back().error().code == Errc::corrupt);
    CHECK(test::ok(p.reads_back(100)));
}

TEST_CASE("a damaged table of frames neither stops a start nor loses an event") {
    SealedPartition p;
    test::ok(p.compress(0));
    const std::string path = p.path(0) + ".zst", whole = test::ok(os::read_file(p.disk, path, 1 << 20));
    constexpr std::size_t table_bytes = 8 + 3 * 8 + 9;
    for (std::size_t at = whole.size() - table_bytes + 8; at < whole.size(); ++at) {
        std::string damaged = whole;
        damaged[at] ^= 4;
        test::ok(os::replace_file(p.disk, path, damaged));
        p.reopen();
        CHECK(test::ok(p.reads_back()));
    }
    // With the end of the last frame: only its events are lost.
    test::ok(os::replace_file(p.disk, path, whole.substr(0, whole.size() - table_bytes - 10)));
    p.reopen();
    CHECK(p.reads_back().error().code == Errc::corrupt);
    CHECK(test::ok(p.reads_back(100)));
}
