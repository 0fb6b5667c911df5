#include "dedup/known_ids.h"

#include "dedup/index.h"
#include "support/sim_disk.h"
#include "unit/dedup/ids.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::dedup;
using dedup_testing::entries;
using dedup_testing::id_of;
using dedup_testing::ok;

namespace {

constexpr std::int64_t hour_ms = 3'600'000, day_ms = 24 * hour_ms;

std::string shown(const std::vector<Place>& places) {
    std::string out;
    for (const Place& place : places)
        out += (out.empty() ? "" : " ") + std::to_string(place.partition()) + ":" + std::to_string(place.offset());
    return out;
}

struct RunFolder {
    os::SimDisk disk{1, {}};
    std::vector<RunState> runs;
    RunFolder() { ok(disk.make_dirs("d")); }
    void add(std::vector<RunEntry> ids) {
        runs.push_back({0, runs.size() + 1, ids.size()});
        ok(write_run(disk, run_path("d", runs.back().number), std::move(ids)));
    }
};

}  // namespace

TEST_CASE("ids are found in all runs, with every place that they have") {
    RunFolder f;
    f.add(entries(0, 5000));
    f.add({{id_of(7), Place::of(1, 70)}, {id_of(9), Place::of(0, 90)}});
    f.add({});
    IdFinder finder(f.disk, "d", f.runs);
    CHECK(shown(ok(finder.find({id_of(7)}))) == "1:70 3:7");
    CHECK(shown(ok(finder.find({id_of(9), id_of(4999), id_of(6000), id_of(9)}))) == "0:90 3:9 3:4999");
    CHECK(ok(finder.find({id_of(5000)})).empty());
    CHECK(ok(finder.find({})).empty());
    CHECK(finder.pages_for(1) == 2);
    CHECK(finder.pages_for(10) == 11);
    CHECK(finder.pages_for(1000) == 31);
    CHECK(ok(IdFinder(f.disk, "d", {}).find({id_of(7)})).empty());
}

TEST_CASE("a merged run tells each place of an id that it holds more than once, wherever pages cut them") {
    RunFolder f;
    constexpr std::int64_t copies = 400;
    std::vector<std::shared_ptr<const Run>> parts;
    for (std::int64_t i = 0; i < copies; i++) {
        f.add({{id_of(1), Place::of(0, i)}, {id_of(2 + static_cast<std::uint64_t>(i)), Place::of(1, i)}});
        parts.push_back(ok(Run::open(f.disk, run_path("d", f.runs.back().number), f.runs.back(), false)));
    }
    const RunState merged = merged_past_run(f.runs, 1000);
    CHECK(merged.count == 2 * copies);
    ok(merge_runs(f.disk, run_path("d", merged.number), parts));
    IdFinder finder(f.disk, "d", {merged});
    const std::vector<Place> places = ok(finder.find({id_of(1)}));
    REQUIRE(places.size() == copies);
    for (std::int64_t i = 0; i < copies; i++)
        CHECK(places[static_cast<std::size_t>(i)].packed == Place::of(0, i).packed);
    CHECK(shown(ok(finder.find({id_of(2), id_of(401)}))) == "1:0 1:399");
}

TEST_CASE("what is removed or damaged is told, not passed by") {
    RunFolder f;
    f.add(entries(0, 500));
    f.add(entries(500, 1000));
    IdFinder open(f.disk, "d", f.runs);
    CHECK(shown(ok(open.find({id_of(600)}))) == "3:600");
    ok(f.disk.remove(run_path("d", 2)));
    CHECK(open.find({id_of(700)}).error().code == Errc::not_found);  // small runs are opened for each read
    CHECK(IdFinder(f.disk, "d", f.runs).find({id_of(1)}).error().code == Errc::not_found);
    auto file = ok(f.disk.open(run_path("d", 1), os::OpenMode::write));
    const std::string_view wrong = "wrong";
    for (std::uint64_t page = 0; page < 3; page++)
        ok(file->write_at(page * 4096 + 100, std::span(&wrong, 1)));
    CHECK(IdFinder(f.disk, "d", {f.runs[0]}).find({id_of(1)}).error().code == Errc::corrupt);
}

TEST_CASE("a past run is of the last millisecond of its bucket, whatever WITHIN becomes") {
    const std::int64_t append_ms = 1'700'000'000'000;
    for (const std::int64_t within_ms : {std::int64_t{1}, std::int64_t{16}, hour_ms, 7 * day_ms}) {
        const RunState live{bucket_of(append_ms, within_ms), 3, 10};
        const RunState past = past_run(live, within_ms);
        CHECK(past.bucket >= append_ms);
        CHECK(past.bucket - append_ms < bucket_width_ms(within_ms));
        CHECK(bucket_of(past.bucket, within_ms) == live.bucket);
        CHECK(bucket_of(past.bucket + 1, within_ms) == live.bucket + 1);
        CHECK((past.number == 3 && past.count == 10));
    }
}

TEST_CASE("past runs are merged to a 16th of RETAIN, one group at a time; large ones stay") {
    const auto written_again = [](std::int64_t within_ms, std::int64_t retain_ms, std::size_t runs_max) {
        std::vector<RunState> past;
        std::uint64_t next = 1, written = 0, ids = 0;
        std::size_t most = 0;
        for (std::int64_t bucket = 0; bucket * bucket_width_ms(within_ms) < 3 * retain_ms; bucket++) {
            past.push_back(past_run({bucket, next++, 100}, within_ms));
            ids += 100;
            const std::int64_t now_ms = past.back().bucket;
            const std::vector<RunState> group = plan_past_merge(past, retain_ms);
            if (!group.empty()) {
                for (const RunState& run : group)
                    std::erase_if(past, [&](const RunState& other) { return other.number == run.number; });
                past.push_back(merged_past_run(group, next++));
                written += past.back().count;
            }
            std::erase_if(past, [&](const RunState& run) { return run.bucket < now_ms - retain_ms; });
            most = std::max(most, past.size());
        }
        INFO(most << " runs, written " << static_cast<double>(written) / static_cast<double>(ids) << " times more");
        CHECK(most <= runs_max);
        return static_cast<double>(written) / static_cast<double>(ids);
    };
    CHECK(written_again(7 * day_ms, 7 * day_ms, 17) == 0);
    CHECK(written_again(day_ms, 7 * day_ms, 24) <= 1);
    CHECK(written_again(hour_ms, 30 * day_ms, 60) <= 3);  // of 11,520 buckets
    std::vector<RunState> large;
    for (std::uint64_t n = 1; n <= 40; n++)
        large.push_back({static_cast<std::int64_t>(n), n, 5'000'000});
    CHECK(plan_past_merge(large, day_ms).empty());
}

TEST_CASE("what is known comes back as it was, and what is cut is corrupt") {
    KnownIds known{{{5, 6, 7}, {8, 9, 10}}, {{0, 12}, {3, 3}}};
    const std::string bytes = known.encode();
    const KnownIds read = ok(KnownIds::decode(bytes));
    CHECK(read.encode() == bytes);
    CHECK(read.runs[1].number == 9);
    CHECK(read.partitions[0].to == 12);
    for (std::size_t n = 0; n < bytes.size(); n++)
        CHECK(KnownIds::decode(std::string_view(bytes).substr(0, n)).error().code == Errc::corrupt);
    known.partitions[0].from = 13;
    CHECK(KnownIds::decode(known.encode()).error().code == Errc::corrupt);
    CHECK(ok(KnownIds::decode(KnownIds{}.encode())).partitions.empty());
}
