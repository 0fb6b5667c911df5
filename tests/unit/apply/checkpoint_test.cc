#include "durable/checkpoint.h"

#include "base/encodings.h"
#include "base/prng.h"
#include "dedup/run.h"
#include "durable/group_store.h"
#include "support/lying_disk.h"
#include "support/memory_store.h"
#include "support/power_cut.h"
#include "support/sim_disk.h"
#include "support/sim_state_store.h"
#include "support/sync_vfs.h"
#include "unit/apply/bench.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

namespace weir::apply {
namespace {

StreamRecord a_record() {
    StreamRecord record;
    record.version = 3;
    record.name = "s";
    record.statement = "CREATE STREAM s (a TEXT)";
    record.created_at_ms = 77;
    record.partitions.resize(2);
    record.partitions[1].end_offset = 9;
    record.partitions[1].segments.push_back({0, 100, 40, 1, 2, 3});
    record.counters = {1, 2, 3, 4, 15};
    record.runs = {{5, 6, 7}};
    record.next_run = 8;
    record.expired_bucket = -9;
    record.waiting_ids = {{4, {{{1, 3}, dedup::Place::of(1, 8)}}}, {5, {{{2, 3}, {}}, {{5, 7}, {}}}}};
    record.past_runs = {{10, 11, 12}};
    record.ids_from = {0, 4};
    record.past_max_future_ms = 13;
    record.buckets_behind = 1;
    record.cut_by_max_ms = 14;
    return record;
}

}  // namespace

TEST_CASE("checkpoint records come back as they were") {
    const auto record = a_record();
    const auto read = StreamRecord::decode(record.encode());
    REQUIRE(read.has_value());
    CHECK(read.value().encode() == record.encode());
    CHECK(read.value().partitions[1].segments[0].log_bytes == 100);
    CHECK(read.value().runs[0].count == 7);
    CHECK(read.value().waiting_ids[0].entries[0].place.offset() == 8);
    CHECK(read.value().past_runs[0].number == 11);
    CHECK(read.value().ids_from[1] == 4);
    CHECK(read.value().past_max_future_ms == 13);
    CHECK(read.value().buckets_behind == 1);
    CHECK(read.value().cut_by_max_ms == 14);
    CHECK(read.value().counters.bad_times == 15);

    AppliedRecord applied{LogIndex(5), Term(6), 7, "3.40.1", 6, {{10, 9}}};
    CHECK(AppliedRecord::decode(applied.encode()).value().append_time_ms == 7);
    CHECK(AppliedRecord::decode(applied.encode()).value().after_gap_ms == 6);
    CHECK(AppliedRecord::decode(applied.encode()).value().leaps.at(0).by_ms == 9);
    ViewRecord view{{ShardId(0), LogIndex(3)}, "v", "text", 4, FlowState::live(), LogIndex(0), true, 8,
                    "3.40.1, 3.46.1"};
    CHECK(ViewRecord::decode(view.encode()).value().state.is_live());
    CHECK(ViewRecord::decode(view.encode()).value().first_ms == 8);
    CHECK(ViewRecord::decode(view.encode()).value().has_one_delay);
    CHECK(ViewRecord::decode(view.encode()).value().engines == "3.40.1, 3.46.1");
    CatalogRecord entry{log::ObjectKind::view, "v", "text", true};
    CHECK(CatalogRecord::decode(entry.encode()).value().was_defined);
}

TEST_CASE("a checkpoint record that is cut is corrupt") {
    // `older`: how many bytes at the end records of earlier versions lack, which may be absent as a whole.
    auto f = [](const std::string& bytes, auto decode, const std::set<std::size_t>& older = {}) {
        for (std::size_t n = 0; n < bytes.size(); n++)
            CHECK(decode(std::string_view(bytes).substr(0, n)).has_value() == older.contains(bytes.size() - n));
    };
    f(a_record().encode(), &StreamRecord::decode, {8});
    f(AppliedRecord{}.encode(), &AppliedRecord::decode);
    f(ViewRecord{}.encode(), &ViewRecord::decode, {4});
    f(CatalogRecord{}.encode(), &CatalogRecord::decode);
}

TEST_CASE("a checkpoint's impossible leap of append time is corrupt") {
    for (const log::Leap leap :
         {log::Leap{INT64_MIN, 1}, log::Leap{5, 6}, log::Leap{5, -1}, log::Leap{INT64_MAX, -9}}) {
        const auto read = AppliedRecord::decode(AppliedRecord{LogIndex(5), Term(6), 7, "3.40.1", 6, {leap}}.encode());
        REQUIRE_FALSE(read.has_value());
        CHECK(read.error().code == Errc::corrupt);
    }
}

TEST_CASE("a checkpoint writes runs and then lists them; merged runs are told as replaced") {
    os::SimDisk disk(1, {});
    auto state = stream::make_memory_store();
    REQUIRE(disk.make_dirs("s").has_value());
    std::vector<std::shared_ptr<const dedup::Run>> runs;
    std::uint64_t next_run = 1, replaced = 0;
    for (std::uint64_t round = 0; round < 12; round++) {
        CheckpointJob job;
        job.applied = {LogIndex(round + 1), Term(1), 0, "3"};
        StreamRuns stream;
        stream.id = {ShardId(0), LogIndex(1)};
        stream.dir = "s/dedup";
        stream.runs = runs;
        stream.record = a_record();
        stream.record.next_run = next_run;
        stream.retain_ms = 86'400'000;
        dedup::NewIds ids;
        ids.bucket = 1;
        for (std::uint64_t i = 0; i < 10; i++)
            ids.entries.push_back({{round * 10 + i, 1}, dedup::Place::of(0, static_cast<std::int64_t>(i))});
        stream.fresh.push_back(std::move(ids));
        job.streams.push_back(std::move(stream));
        auto done = run_checkpoint(disk, *state, std::move(job));
        REQUIRE(done.has_value());
        runs = done.value().streams.at(0).runs;
        next_run = done.value().streams.at(0).next_run;
        replaced += done.value().replaced_runs.size();
        CHECK(runs.size() <= dedup::runs_per_bucket_max);
        const auto stored = state->get(object_key('s', {ShardId(0), LogIndex(1)}));
        REQUIRE(stored.value().has_value());
        CHECK(StreamRecord::decode(*stored.value()).value().runs.size() == runs.size());
    }
    CHECK(replaced > 0);
    for (std::uint64_t i = 0; i < 120; i++) {
        bool found = false;
        for (const auto& run : runs)
            found = found || run->find({i, 1}).value().has_value();
        CHECK(found);
    }
}

TEST_CASE("rule: a checkpoint is one act: a power cut at any of its operations leaves the one before or itself, whole",
          "[rule]") {
    const ObjectId id{ShardId(0), LogIndex(1)};
    auto job_of = [&](os::Disk& disk, std::uint64_t index, const std::vector<std::shared_ptr<const dedup::Run>>& runs,
                      std::uint64_t next_run) {
        CheckpointJob job;
        job.applied = {LogIndex(index), Term(1), 0, "3"};
        const std::string kilobyte(1000, static_cast<char>('a' + index));
        const std::string_view pieces[] = {kilobyte};
        std::shared_ptr<os::File> file = disk.open("s/p0/0.log", os::OpenMode::create).value();
        REQUIRE(file->write_at((index - 1) * 1000, pieces));
        job.unsynced = {{file}, {"s/p0"}};
        job.changes.push_back({"x", std::to_string(index)});
        StreamRuns stream;
        stream.id = id;
        stream.dir = "s/dedup";
        stream.runs = runs;
        stream.record.next_run = next_run;
        stream.fresh.push_back({static_cast<std::int64_t>(index), {}});
        for (std::uint64_t i = 0; i < 300; i++)
            stream.fresh.back().entries.push_back({{mix64(index * 1000 + i), 1}, dedup::Place::of(0, 7)});
        job.streams.push_back(std::move(stream));
        return job;
    };
    int before = 0, after = 0;
    const auto round = [&](test::PowerCut& power) {
        os::SimDisk& disk = power.disk;
        for (const char* dir : {"s/p0", "s/dedup"})
            REQUIRE(disk.make_dirs(dir));
        auto state = test::open_sim_state_store(disk, "s/state").value();
        auto first = run_checkpoint(disk, *state, job_of(disk, 1, {}, 1));
        REQUIRE(first);
        auto job = job_of(disk, 2, first.value().streams[0].runs, first.value().streams[0].next_run);
        power.arm();
        const bool done = run_checkpoint(disk, *state, std::move(job)).has_value();
        power.restart();
        auto kept = test::open_sim_state_store(disk, "s/state");
        REQUIRE(kept);
        const auto index = AppliedRecord::decode(*kept.value()->get(applied_key).value()).value().index.value;
        (index == 1 ? before : after)++;
        CHECK(index <= 2);
        if (done) CHECK(index == 2);
        CHECK(kept.value()->get("x").value() == std::to_string(index));
        const auto bytes = os::read_file(disk, "s/p0/0.log", 1 << 20).value();
        REQUIRE(bytes.size() >= index * 1000);
        for (std::uint64_t i = 0; i < index * 1000; i++)
            REQUIRE(bytes[i] == static_cast<char>('a' + 1 + i / 1000));
        const auto record = StreamRecord::decode(*kept.value()->get(object_key('s', id)).value()).value();
        REQUIRE(record.runs.size() == index);
        const auto runs = dedup::open_runs(disk, "s/dedup", record.runs, SIZE_MAX);
        REQUIRE(runs);
        REQUIRE(std::ranges::none_of(runs.value(), [](const auto& run) { return run->is_damaged(); }));
        for (std::uint64_t i = 0; i < 300; i++)
            REQUIRE(runs.value()[index - 1]->find({mix64(index * 1000 + i), 1}).value().has_value());
    };
    test::cut_power_at_every_operation({.sector_survival = 0.4, .name_survival = 0.4}, round);
    CHECK(before > 5);
    CHECK(after > 1);
}

TEST_CASE(
    "rule: a checkpoint is one act: segments, journal and runs synced, SQLite durable, then the state, then the log is "
    "cut",
    "[rule]") {
    std::vector<std::string> acts;
    class RecordingStore final : public stream::StateStore {
      public:
        explicit RecordingStore(std::vector<std::string>& told) : acts_(told) {}
        Result<std::optional<std::string>> get(std::string_view key) override { return items_->get(key); }
        Status scan(std::string_view prefix,
                    const std::function<bool(std::string_view, std::string_view)>& on_item) override {
            return items_->scan(prefix, on_item);
        }
        Status commit_after(const stream::StateSource& before,
                            const std::vector<stream::StateChange>& changes) override {
            acts_.push_back("state");
            return items_->commit_after(before, changes);
        }
        Result<std::unique_ptr<stream::StateStore>> make_scratch() override { return items_->make_scratch(); }

      private:
        std::vector<std::string>& acts_;
        std::unique_ptr<stream::StateStore> items_ = stream::make_memory_store();
    };
    const test::SyncVfs vfs([&](const std::string&) { acts.push_back("sqlite"); });
    Bench b([](ApplyOptions& options) { options.database.vfs = test::SyncVfs::name(); });
    b.applier.reset();
    const auto real = std::move(b.disk);
    b.disk = std::make_unique<test::LyingDisk>(*real, [&](test::LyingDisk::Call call, const std::string& path) {
        if (call == test::LyingDisk::Call::sync) acts.push_back(path.substr(path.rfind('.')));
        if (call == test::LyingDisk::Call::sync_dir) acts.push_back("names");
        return false;
    });
    b.state = std::make_unique<RecordingStore>(acts);
    b.open();
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    REQUIRE(b.add({b.batch(id, 0, 0, 20, t0), b.batch(id, 1, 0, 20, t0),
                   b.batch_of(id, dead_letter_partition, 0, {{1, "bad"}})}));
    acts.clear();
    b.applier->want_checkpoint();
    b.settle();
    REQUIRE(b.jobs.size() == 1);
    CHECK(acts == std::vector<std::string>{"sqlite"});  // durable before there is a checkpoint to write
    CHECK(b.checkpointed.empty());
    auto done = run_checkpoint(*b.disk, *b.state, std::move(b.jobs[0]));
    REQUIRE(done);
    CHECK(b.checkpointed.empty());  // nobody may cut the log yet
    CHECK(acts.back() == "state");
    CHECK(std::ranges::count(acts, "state") == 1);
    CHECK(std::ranges::count(acts, ".log") == 3);  // two partitions and the dead letters
    CHECK(std::ranges::count(acts, ".idx") == 2);  // too little came for an entry of the third
    CHECK(std::ranges::count(acts, ".jnl") == 1);
    CHECK(std::ranges::count(acts, ".dd") == 1);
    CHECK(std::ranges::count(acts, "names") >= 5);
    b.jobs.clear();
    b.applier->checkpoint_done(std::move(done).value());
    CHECK(b.checkpointed == std::vector<LogIndex>{b.applier->applied()});
}

TEST_CASE("checkpoint: golden bytes of each record") {
    const auto f = []<class Record>(const Record& record, const std::string& hex) {
        CHECK(to_hex(record.encode()) == hex);
        CHECK(to_hex(Record::decode(record.encode()).value().encode()) == hex);
    };
    const ObjectId a{ShardId(1), LogIndex(2)}, b{ShardId(3), LogIndex(4)};
    const log::PartitionState plain{1, 9, {{0, 100, 40, 2, 3, 4, 5}}, {6, 70, 7, 8}};
    log::PartitionState rewritten{1, 9, {{0, 100, 40, 2, 3, 4, 5, 9, 6, 7}}, {}};
    rewritten.rewrites = {
        9, plain.segments, 2, {{3, LogIndex(4), {{5, 6}}, 7, 8}}, 10, {11, 12, LogIndex(13)}, {14, 15, LogIndex(16)}};
    const log::JournalState journal{{{LogIndex(1), 2, 3, 4}}, LogIndex(5)};
    StreamRecord stream;
    stream.version = 2;
    stream.name = "n";
    stream.statement = "s";
    stream.created_at_ms = 3;
    stream.partitions = {plain};
    stream.journal = journal;
    stream.counters = {4, 5, 6, 7, 8};
    stream.runs = {{9, 10, 11}};
    stream.next_run = 12;
    stream.expired_bucket = 13;
    stream.first_arrival_ms = 14;
    stream.last_tick_ms = 15;
    stream.last_arrival_ms = {16};
    stream.waiting_ids = {{17, {{{18, 19}, {20}}}}};
    stream.past_runs = {{21, 22, 23}};
    stream.ids_from = {24};
    stream.past_max_future_ms = 25;
    stream.buckets_behind = 26;
    stream.cut_by_max_ms = 27;
    f(plain,
      "01010000000000000009000000000000000600000000000000460000000000000007000000000000000800000000000000010000"
      "00000000000000000064000000000000002800000000000000020000000000000003000000000000000400000000000000050000"
      "0000000000");
    f(rewritten,
      "020100000000000000090000000000000000000000000000000000000000000000ffffffffffffff7f0000000000000080010000"
      "00000000000000000064000000000000002800000000000000020000000000000003000000000000000400000000000000050000"
      "0000000000090000000000000006000000000000000700000000000000090000000000000002000000000000000a000000000000"
      "000b000000000000000c000000000000000d000000000000000e000000000000000f000000000000001000000000000000010000"
      "00000000000000000064000000000000002800000000000000020000000000000003000000000000000400000000000000050000"
      "00000000000300000000000000040000000000000001000000050000000000000006000000000000000700000000000000080000"
      "0000000000");
    f(journal, "010500000000000000010000000100000000000000020000000000000003000000000000000400000000000000");
    f(log::JournalState{{{LogIndex(1), 2, 3, 4, 5}}, LogIndex(7), LogIndex(6)},
      "02060000000000000007000000000000000100000001000000000000000200000000000000030000000000000004000000000000"
      "000500000000000000");
    f(dedup::KnownIds{{{1, 2, 3}}, {{4, 5}}},
      "1d000000010100000001000000000000000200000000000000030000000000000001000000040000000000000005000000000000"
      "00");
    f(stream,
      "02000000010000006e01000000730300000000000000010000006d00000001010000000000000009000000000000000600000000"
      "00000046000000000000000700000000000000080000000000000001000000000000000000000064000000000000002800000000"
      "00000002000000000000000300000000000000040000000000000005000000000000003500000001000000000000000000000000"
      "0000000000000000000000000000000000000000ffffffffffffff7f0000000000000080000000002d0000000105000000000000"
      "00010000000100000000000000020000000000000003000000000000000400000000000000040000000000000005000000000000"
      "00060000000000000007000000000000001d000000010100000009000000000000000a000000000000000b000000000000000c00"
      "0000000000000d000000000000000e000000000000000f0000000000000010000000000000000100000011000000000000000100"
      "00001200000000000000130000000000000014000000000000001d00000001010000001500000000000000160000000000000017"
      "00000000000000180000000000000019000000000000001a0000001b000000000000000800000000000000");
    f(
        AppliedRecord{
            LogIndex(1), Term(2), 3, "e", 4, {{6, 5}}, Format::v4, {{{LogIndex(7), 8}}, true, Term(9), LogIndex(10)}},
        "01000000000000000200000000000000030000000000000004000000010000006504000000000000000100000006000000000000"
        "00050000000000000001000000070000000000000008000000000000000109000000000000000a00000000000000");
    f(ViewRecord{a, "n", "s", 5, FlowState::live(), LogIndex(6), true, 7, "e"},
      "0200000000000100010000006e01000000730500000000000000040000006c697665060000000000000001070000000000000001"
      "00000065");
    f(ViewRecord{a,
                 "n",
                 "s",
                 5,
                 FlowState::live(),
                 LogIndex(6),
                 false,
                 7,
                 "e",
                 true,
                 FlowKind::table,
                 {LogIndex(8), LogIndex(9), {10, 11, 12}, true},
                 {a, b}},
      "0200000000000100010000006e01000000730500000000000000040000006c697665060000000000000000070000000000000001"
      "000000650102080000000000000009000000000000000a000000000000000b000000000000000c00000000000000010200000002"
      "000000000001000400000000000300");
    f(CatalogRecord{log::ObjectKind::view, "n", "s", true, "o"}, "02010000006e010000007301010000006f");
    f(GroupRecord{1, 2, 3, {{{a, 4}, {5, 6}}}},
      "0100000000000000020000000300000000000000020000000000010004000000050000000000000006000000");
}

}  // namespace weir::apply
