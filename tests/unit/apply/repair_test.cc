// A dedup run that is damaged or gone, and the log that has all its ids.
#include "durable/repair.h"

#include "dedup/index.h"
#include "record/fingerprint.h"
#include "unit/apply/bench.h"

#include <algorithm>
#include <string>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::int64_t repaired_within_ms = 3'600'000;

record::Fingerprint fingerprint_of(const std::string& id) {
    std::string key;
    record::append_key(key, record::ColumnType::text, id);
    return record::fingerprint({}, key);
}

struct RepairBench : Bench {
    ObjectId id = make(log::ObjectKind::stream, "s", stream_sql);

    // Events with the ids that their fields say.
    void add_events(PartitionNo p, std::int64_t base, int count) {
        std::vector<std::pair<std::int64_t, std::string>> records;
        std::vector<record::Fingerprint> ids;
        for (std::int64_t i = base; i < base + count; i++) {
            records.emplace_back(t0, R"({"id":")" + name(p, i) + "\"}");
            ids.push_back(fingerprint_of(name(p, i)));
        }
        auto section = batch_of(id, p, base, records);
        section.fingerprints = std::move(ids);
        REQUIRE(add({section}));
    }
    static std::string name(PartitionNo p, std::int64_t offset) {
        return std::to_string(p) + "-" + std::to_string(offset);
    }
    std::vector<std::string> files() const { return names_in(stream_dir(shard(), id) + "/dedup"); }
    void lose(const std::string& file) { REQUIRE(disk->remove(stream_dir(shard(), id) + "/dedup/" + file)); }
    // What the thread that repairs does.
    void repair() {
        settle();
        REQUIRE(repairs.size() == 1);
        auto done = repair_run(*disk, repairs[0], [] { return true; });
        repairs.clear();
        INFO((done.status ? "" : done.status.error().detail));
        REQUIRE(done.status);
        if (!jobs.empty()) run_job();  // for the one before
        applier->run_repaired(std::move(done));
    }
    // In how many of the runs that admission was told last the event's id is found, at its place.
    static int found(const std::vector<std::shared_ptr<const dedup::Run>>& runs, PartitionNo p, std::int64_t offset) {
        int count = 0;
        for (const auto& run : runs) {
            const auto place = run->find(fingerprint_of(name(p, offset)));
            REQUIRE(place);
            if (!place.value()) continue;
            CHECK((place.value()->partition() == p && place.value()->offset() == offset));
            count++;
        }
        return count;
    }
};

}  // namespace

TEST_CASE("a lost dedup run is made again from the events of its time, and the next checkpoint has it") {
    RepairBench b;
    b.add_events(0, 0, 300);
    b.add_events(1, 0, 7);
    b.checkpoint();
    b.append_ms += repaired_within_ms / 2;
    b.add_events(0, 300, 300);
    b.checkpoint();
    REQUIRE(b.files() == std::vector<std::string>{"run1.dd", "run2.dd"});
    b.lose("run1.dd");

    b.reopen_and_replay();  // a start goes on, and whoever asks for ids is refused until they are there
    REQUIRE(b.recovered.at(0).runs.size() == 2);
    CHECK(std::ranges::count_if(b.recovered[0].runs, [](const auto& run) { return run->is_damaged(); }) == 1);
    b.settle();
    REQUIRE(b.repairs.size() == 1);
    b.repairs[0].ids_at_once = 100;  // as of millions
    b.adopted.clear();
    b.repair();
    REQUIRE(b.adopted.size() == 1);
    const auto runs = b.adopted[0].runs;
    REQUIRE(runs.size() == 2);
    for (const std::int64_t offset : {0, 99, 100, 299, 300, 599})
        CHECK(RepairBench::found(runs, 0, offset) == 1);
    CHECK(RepairBench::found(runs, 1, 6) == 1);
    CHECK(RepairBench::found(runs, 1, 7) == 0);

    CHECK_FALSE(b.applier->checkpoint_is_current());
    b.settle();
    CHECK_FALSE(b.applier->checkpoint_is_current());  // it is being written
    b.run_job();
    CHECK(b.applier->checkpoint_is_current());
    b.reopen_and_replay();
    CHECK(std::ranges::none_of(b.recovered.at(0).runs, [](const auto& run) { return run->is_damaged(); }));
    b.settle();
    CHECK(b.repairs.empty());
    CHECK(b.files().size() == 2);
}

TEST_CASE("a run that was made again too late for the last checkpoint is left to the next start") {
    RepairBench b;
    b.add_events(0, 0, 300);
    b.checkpoint();
    b.lose("run1.dd");
    b.reopen_and_replay();
    REQUIRE(b.repairs.size() == 1);
    b.applier->pause();
    b.adopted.clear();
    b.repair();
    b.settle();
    CHECK(b.adopted.empty());
    CHECK(b.applier->checkpoint_is_current());
    b.reopen_and_replay();
    b.repair();
    b.checkpoint();
    CHECK(RepairBench::found(b.adopted.back().runs, 0, 299) == 1);
    CHECK(b.files().size() == 1);
}

TEST_CASE("a damaged run that a checkpoint would merge stays until it is repaired, and the checkpoint is made") {
    RepairBench b;
    for (int i = 0; i < 4; i++) {
        b.add_events(0, i * 200, 200);
        b.checkpoint();
    }
    REQUIRE(b.files().size() == 4);
    const std::string_view byte = "x";
    const std::string path = stream_dir(b.shard(), b.id) + "/dedup/run2.dd";
    REQUIRE(b.disk->open(path, os::OpenMode::write).value()->write_at(100, std::span(&byte, 1)));
    b.add_events(0, 800, 200);
    b.checkpoint();
    b.repair();
    b.checkpoint();
    const auto& runs = b.adopted.back().runs;
    CHECK(runs.size() <= dedup::runs_per_bucket_max);
    for (const std::int64_t offset : {0, 200, 399, 999})
        CHECK(RepairBench::found(runs, 0, offset) >= 1);
    CHECK(RepairBench::found(runs, 0, 1000) == 0);
}

TEST_CASE("a run that was repaired, and merged since, can be lost again") {
    RepairBench b;
    for (int i = 0; i < 3; i++) {
        b.add_events(0, i * 300, 300);
        b.checkpoint();
    }
    b.lose("run1.dd");
    b.reopen_and_replay();
    b.repair();
    REQUIRE(b.adopted.back().runs.size() == 1);  // has the ids of its neighbours, too
    CHECK(b.adopted.back().runs[0]->state().count == 900);
    for (int i = 3; i < 9; i++) {  // merges
        b.add_events(0, i * 300, 300);
        b.checkpoint();
    }
    for (const std::string& file : b.files())
        b.lose(file);
    b.reopen_and_replay();
    b.repair();
    REQUIRE(b.adopted.back().runs.size() == 1);
    CHECK(b.adopted.back().runs[0]->state().count == 2700);
    CHECK(RepairBench::found(b.adopted.back().runs, 0, 2699) == 1);
}

TEST_CASE("ids that two runs hold do not keep the one that these were merged to from being made again") {
    RepairBench b;
    b.add_events(0, 0, 300);
    b.checkpoint();
    b.add_events(0, 300, 300);  // in no run yet, and already in the log
    b.lose("run1.dd");
    b.reopen_and_replay();
    b.repair();
    b.checkpoint();
    b.append_ms += dedup::bucket_width_ms(repaired_within_ms);
    b.add_events(0, 600, 10);
    b.checkpoint();  // merges what is of the bucket before
    for (const std::string& file : b.files())
        b.lose(file);
    b.reopen_and_replay();
    b.repair();
    b.repair();
    const auto& runs = b.adopted.back().runs;
    REQUIRE(runs.size() == 2);
    for (const std::int64_t offset : {0, 299, 300, 599, 609})
        CHECK(RepairBench::found(runs, 0, offset) == 1);
}

TEST_CASE("a run that cannot be made again now leaves nothing behind and holds up no other stream's") {
    RepairBench b;
    ObjectId other = b.make(log::ObjectKind::stream, "other", stream_sql);
    for (int i = 0; i < 2; i++) {
        for (const std::int64_t base : {0, 150})
            b.add_events(0, base, 150);
        std::swap(b.id, other);
    }
    b.checkpoint();
    for (int i = 0; i < 2; i++) {
        b.lose("run1.dd");
        std::swap(b.id, other);
    }
    b.reopen_and_replay();
    b.settle();
    REQUIRE(b.repairs.size() == 1);
    RepairJob first = b.repairs[0];
    first.ids_at_once = 100;
    int asked = 0;
    RepairDone failed = repair_run(*b.disk, first, [&asked] { return ++asked < 2; });
    b.repairs.clear();
    REQUIRE_FALSE(failed.status);
    for (const ObjectId id : {b.id, other})
        CHECK(b.names_in(stream_dir(b.shard(), id) + "/dedup").empty());
    b.applier->run_repaired(std::move(failed));
    b.settle();
    REQUIRE(b.repairs.size() == 1);
    CHECK(b.repairs[0].stream->id != first.stream->id);
}

TEST_CASE("ids of a lost run are remembered for as long as before, also where WITHIN has changed since") {
    RepairBench b;
    // One by one, through the buckets of both widths.
    const std::int64_t step_ms = dedup::bucket_width_ms(repaired_within_ms) / 3;
    std::vector<std::int64_t> appended;
    for (int i = 0; i < 40; i++) {
        b.append_ms += step_ms;
        b.add_events(0, i, 1);
        appended.push_back(b.append_ms);
        if (i % 5 == 4) b.checkpoint();
    }
    std::string wider = stream_sql;
    wider.replace(wider.find("1h"), 2, "100m");
    REQUIRE(b.add({log::DefineStream{b.id, 2, "s", wider}}));
    b.checkpoint();
    const std::int64_t within_ms = 100 * 60'000;
    for (int loss = 0; loss < 2; loss++) {
        for (const std::string& file : b.files())
            b.lose(file);
        b.reopen_and_replay();
        for (b.settle(); !b.repairs.empty(); b.settle())
            b.repair();
        const auto& runs = b.adopted.back().runs;
        CHECK(std::ranges::none_of(runs, [](const auto& run) { return run->is_damaged(); }));
        for (int i = 0; i < 40; i++) {
            INFO(i);
            CHECK(RepairBench::found(runs, 0, i) >= 1);
            const std::int64_t bucket = dedup::bucket_of(appended[static_cast<std::size_t>(i)], within_ms);
            for (const auto& run : runs)
                if (run->find(fingerprint_of(RepairBench::name(0, i))).value()) CHECK(run->state().bucket == bucket);
        }
        b.checkpoint();  // merges
    }
}

TEST_CASE("ids that have expired and were not told of yet take one run, and that can be made again") {
    RepairBench b;
    for (int i = 0; i < 60; i++) {
        b.add_events(0, i, 1);
        b.append_ms += dedup::bucket_width_ms(repaired_within_ms);
    }
    b.checkpoint();
    CHECK(b.files().size() == 18);  // WITHIN has 16 buckets, and begins and ends within one
    b.lose("run1.dd");
    b.reopen_and_replay();
    b.repair();
    for (const int i : {0, 20, 40, 59}) {
        INFO(i);
        CHECK(RepairBench::found(b.adopted.back().runs, 0, i) >= 1);
    }
}

TEST_CASE("a lost run of a stream that was often altered is made from the events of its bucket, not of those before") {
    RepairBench b;
    const std::int64_t bucket_ms = dedup::bucket_width_ms(repaired_within_ms);
    for (int i = 0; i < 4; i++) {
        b.add_events(0, i * 10, 10);
        b.checkpoint();
        b.append_ms += bucket_ms;
        const std::string altered = std::string(stream_sql) + " RETAIN " + std::to_string(8 + i) + "d";
        REQUIRE(b.add({log::DefineStream{b.id, static_cast<std::uint32_t>(i) + 2, "s", altered}}, true));
    }
    b.checkpoint();
    REQUIRE(std::ranges::all_of(b.answers, [](const Status& answer) { return answer.has_value(); }));
    b.lose("run4.dd");
    b.reopen_and_replay();
    b.repair();
    const auto& runs = b.adopted.back().runs;
    CHECK(runs.size() == 4);
    for (const std::int64_t offset : {0, 19, 29, 30, 39})
        CHECK(RepairBench::found(runs, 0, offset) == 1);
}

TEST_CASE("what RETAIN took is older than WITHIN: the ids of what is left of its bucket are made again") {
    RepairBench b;
    b.add_events(0, 0, 300);
    b.add_events(1, 0, 10);
    const std::int64_t before_ms = b.next_append_ms();
    b.add_events(0, 300, 300);
    b.checkpoint();
    REQUIRE(b.add({log::Retain{b.id, before_ms, -1, INT64_MIN}}));
    b.checkpoint();
    b.lose("run1.dd");
    b.reopen_and_replay();
    b.repair();
    const auto& runs = b.adopted.back().runs;
    REQUIRE(runs.size() == 1);
    CHECK(runs[0]->state().count == 300);
    for (const std::int64_t offset : {300, 599})
        CHECK(RepairBench::found(runs, 0, offset) == 1);
}

TEST_CASE("a run whose events a DELETE has thinned loses only the deleted ids of its damaged page") {
    RepairBench b;
    b.add_events(0, 0, 600);
    b.checkpoint();
    REQUIRE(b.add({log::Remove{b.id, 0, {{0, 300}}}}));
    for (int i = 0; i < 5; i++) {
        b.settle();
        if (!b.jobs.empty()) b.run_job();
    }
    REQUIRE(b.applier->counters().removed_records == 300);
    const std::string path = stream_dir(b.shard(), b.id) + "/dedup/run1.dd";
    std::vector<dedup::RunEntry> page;
    REQUIRE(b.adopted.back().runs.at(0)->read_pages(1, 1, page));
    const std::string_view damage[] = {"damage"};
    REQUIRE(b.disk->open(path, os::OpenMode::write).value()->write_at(5'000, damage));
    CHECK_FALSE(b.applier->mend_run(b.id, 1));
    b.repair();
    for (std::int64_t offset = 0; offset < 600; offset++) {
        const bool was_in_page =
            std::ranges::any_of(page, [offset](const dedup::RunEntry& one) { return one.place.offset() == offset; });
        CHECK(RepairBench::found(b.adopted.back().runs, 0, offset) == (offset < 300 && was_in_page ? 0 : 1));
    }
    CHECK(b.applier->mend_run(b.id, 1));
}

TEST_CASE("a lost run whose events MAX has taken in part is made again from those that are left") {
    RepairBench b;
    b.add_events(0, 0, 300);
    b.add_events(0, 300, 300);
    b.checkpoint();
    b.append_ms += 60'000;
    REQUIRE(b.add({log::Retain{b.id, INT64_MIN, 0, INT64_MIN}}));
    b.checkpoint();
    b.lose("run1.dd");
    b.reopen_and_replay();
    b.settle();
    REQUIRE(b.recovered.at(0).runs.size() == 1);
    CHECK(b.recovered[0].runs[0]->is_damaged());
    b.repair();
    const std::int64_t start = b.applier->partition_state(b.id, 0).value().start_offset;
    REQUIRE(start > 0);
    CHECK(RepairBench::found(b.adopted.back().runs, 0, start - 1) == 0);
    CHECK(RepairBench::found(b.adopted.back().runs, 0, start) == 1);
    b.checkpoint();
    // With its bucket it goes, and look-ups of older events do without.
    const std::int64_t bucket = dedup::bucket_of(b.append_ms, repaired_within_ms);
    b.append_ms += 2 * repaired_within_ms;
    REQUIRE(b.add({log::Retain{b.id, INT64_MIN, -1, bucket}}));
    b.checkpoint();
    CHECK(b.adopted.back().runs.empty());
    b.reopen_and_replay();
    CHECK(b.recovered.at(0).runs.empty());
}

TEST_CASE("a past run that is gone costs look-ups their short way, not a checkpoint or a start") {
    RepairBench b;
    for (int i = 0; i < 2; i++) {
        b.add_events(0, i * 200, 200);
        b.checkpoint();
    }
    const std::int64_t bucket = dedup::bucket_of(b.append_ms, repaired_within_ms);
    b.append_ms += 2 * repaired_within_ms;
    REQUIRE(b.add({log::Retain{b.id, INT64_MIN, -1, bucket}}));
    b.checkpoint();
    const auto known = [&b] {
        const std::string state = b.rows("SELECT state FROM _known_ids");
        return dedup::KnownIds::decode(state).value();
    };
    REQUIRE(known().partitions.at(0).from == 0);
    REQUIRE_FALSE(known().runs.empty());
    for (const dedup::RunState& run : known().runs)
        b.lose(dedup::run_name(run.number));
    b.reopen_and_replay();
    b.checkpoint();
    b.settle();
    CHECK(known().runs.empty());
    CHECK(known().partitions.at(0).from == 400);
}

}  // namespace weir::apply
