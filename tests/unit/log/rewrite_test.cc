#include "log/rewrite.h"

#include "base/prng.h"
#include "support/ok.h"
#include "support/sim_disk.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

using namespace weir;

namespace {

struct KeyedRecord {
    std::optional<std::string> key, value;
    std::int64_t time_ms = 0;
    bool operator==(const KeyedRecord&) const = default;
};
using KeyedRecords = std::map<std::int64_t, KeyedRecord>;  // by offset

Status never_stop() {
    return {};
}

// Counts how often each file is opened for reading.
struct CountingDisk : os::SimDisk {
    using SimDisk::SimDisk;
    std::map<std::string, int> reads;
    Result<std::unique_ptr<os::File>> open(const std::string& path, os::OpenMode mode) override {
        if (mode == os::OpenMode::read) reads[path]++;
        return SimDisk::open(path, mode);
    }
};

// A partition with its journal, and the records that it must have once nothing waits.
struct RewrittenPartition {
    const std::string dir = "/data/p0", journal_dir = "/data/journal";
    const log::PartitionOptions options{.segment_bytes = 700, .index_interval = 200};
    Prng chance;
    CountingDisk disk;
    std::unique_ptr<log::PartitionLog> partition = test::ok(log::PartitionLog::open(disk, dir, {}, options));
    std::unique_ptr<log::Journal> journal = test::ok(log::Journal::open(disk, journal_dir, {}));
    std::string saved, saved_journal;
    KeyedRecords model;
    std::map<std::int64_t, std::uint64_t> indexes;  // of the entries, by base offset

    explicit RewrittenPartition(std::uint64_t seed) : chance(seed), disk(seed, {}) {}
    std::int64_t below(std::int64_t bound) {
        return static_cast<std::int64_t>(chance.below(static_cast<std::uint64_t>(bound)));
    }

    void append(std::int64_t keys) {
        record::BatchBuilder builder;
        const std::int64_t base = partition->end_offset(), count = 1 + below(6);
        for (std::int64_t offset = base; offset < base + count; offset++) {
            KeyedRecord& one = model[offset];
            if (keys < 10 || chance.chance(0.95))
                one.key = std::string(chance.below(3), 'k') + std::to_string(below(keys) / 3);
            if (chance.chance(0.85)) one.value = "value " + std::to_string(offset);
            one.time_ms = below(1000);
            const std::array<record::Header, 1> headers{{{"h", "7"}}};
            builder.add(one.time_ms, one.key, one.value ? *one.value : std::string_view(),
                        std::span(headers).first(chance.below(2)));
        }
        constexpr std::array codecs{record::Codec::none, record::Codec::lz4, record::Codec::zstd};
        test::ok(partition->append(builder.finish(base, 1, codecs.at(chance.below(3))), base, builder.count(),
                                   builder.min_timestamp_ms(), builder.max_timestamp_ms(), base));
        test::ok(partition->flush());
        const LogIndex index(indexes[base] = indexes.size() + 1);
        if (chance.chance(0.1)) test::ok(journal->append({index, base, 0, log::JournalKind::tick, {}}));
        test::ok(
            journal->append({index, base, 1, log::JournalKind::data, {{0, static_cast<std::uint32_t>(count), base}}}));
        test::ok(journal->flush());
    }

    void add(log::Removal removal) {
        test::ok(partition->seal());
        log::RewriteState& state = partition->rewrites();
        if (state.stated.size() > 1 && chance.chance(0.7))
            state.stated.erase(state.stated.begin() + 1 + below(std::ssize(state.stated) - 1));
        removal.number = ++state.removals;
        state.waiting.push_back(std::move(removal));
    }
    void remove() {
        const std::int64_t from = below(partition->end_offset());
        const std::int64_t to = std::min(from + 1 + below(20), partition->end_offset());
        model.erase(model.lower_bound(from), model.lower_bound(to));
        add({0, LogIndex(1), {{from, to}}});
    }
    void compact(bool expires) {
        log::RewriteState& state = partition->rewrites();
        if (expires) state.expired.offset = state.compacted_below;
        state.compacted_below = std::max(state.compacted_below, partition->end_offset() - below(2) * below(30));
        if (state.compacted_below == 0) return;
        std::map<std::optional<std::string>, std::int64_t> last;
        for (const auto& [offset, one] : model)
            if (offset < state.compacted_below) last[one.key] = offset;
        std::erase_if(model, [&](const auto& at) {
            return at.second.key && at.first < state.compacted_below &&
                   (last[at.second.key] != at.first || (!at.second.value && at.first < state.expired.offset));
        });
        add({0, LogIndex(1), {}, state.compacted_below, state.expired.offset});
    }
    void trim() {
        const std::int64_t start = std::min(partition->start_offset() + below(25), partition->end_offset());
        model.erase(model.begin(), model.lower_bound(start));
        switch_from(partition->advance_start(start));
    }

    // A checkpoint, and then the old files go.
    void switch_from(const std::vector<std::string>& paths) {
        test::ok(partition->sync());
        test::ok(journal->sync());
        saved = partition->state().encode();
        saved_journal = journal->state().encode();
        for (const std::string& path : paths)
            test::ok(log::remove_log_file(disk, path));
    }
    void crash() {
        disk.on_operation(nullptr);
        disk.crash();
        partition = test::ok(log::PartitionLog::open(disk, dir, test::ok(log::PartitionState::decode(saved)), options));
        journal = test::ok(log::Journal::open(disk, journal_dir, test::ok(log::JournalState::decode(saved_journal))));
    }

    // The power fails at each operation with the chance `failing`.
    void rewrite(double failing) {
        switch_from({});
        log::Rewrite work(dir, partition->state(),
                          {.index_interval = 200, .key_bytes_max = 500 + chance.below(5000), .step_bytes = 1000});
        while (!work.is_done()) {
            disk.on_operation([this, failing] { return !chance.chance(failing); });
            const auto made = work.step(disk, never_stop);
            disk.on_operation(nullptr);
            REQUIRE((made || failing > 0));
            if (!made || chance.chance(failing)) return crash();
            std::vector<std::string> replaced;
            for (const log::SegmentState& segment : made.value())
                for (const std::string& path : partition->adopt(segment))
                    replaced.push_back(path);
            switch_from(replaced);
        }
        std::erase_if(partition->rewrites().waiting,
                      [&work](const log::Removal& one) { return one.number <= work.removal().number; });
    }
    void finish() {
        while (!partition->rewrites().waiting.empty())
            rewrite(0);
    }
    void thin(bool crashes) {
        if (journal->state().sealed_through == journal->state().last_index) return;
        journal->seal();
        switch_from({});
        const log::JournalState thinned = test::ok(log::thin_journal(
            disk, journal_dir, journal->state(), {{dir, log::read_bound(partition->state())}}, never_stop));
        return crashes ? crash() : switch_from(journal->adopt(thinned));
    }

    static void read_into(KeyedRecords& records, std::string_view bytes, std::int64_t from) {
        const record::BatchView batch = test::ok(record::read_batch(bytes));
        auto all = test::ok(record::RecordIterator::open(batch, limits::batch_bytes_max));
        for (record::Record one; test::ok(all.next(one));) {
            if (one.offset < from) continue;
            REQUIRE((records.empty() || records.rbegin()->first < one.offset));
            records[one.offset] = {one.has_key ? std::optional(std::string(one.key)) : std::nullopt,
                                   one.has_value ? std::optional(std::string(one.value)) : std::nullopt,
                                   one.timestamp_ms};
        }
    }
    std::unique_ptr<log::PartitionReader> reader(const log::ReadRange& range) {
        return test::ok(log::PartitionReader::open(disk, dir, log::read_bound(partition->state()), range, true));
    }
    KeyedRecords read(const log::ReadRange& range) {
        KeyedRecords records;
        const auto batches = reader(range);
        while (const auto bytes = test::ok(batches->next()))
            read_into(records, *bytes, std::max(range.from_offset, partition->start_offset()));
        return records;
    }

    void check_records() {
        REQUIRE(read({}) == model);
        const std::int64_t from = below(partition->end_offset()), time_ms = below(1000);
        REQUIRE(read({.from_offset = from}) == KeyedRecords(model.lower_bound(from), model.end()));
        const KeyedRecords late = read({.min_time_ms = time_ms});
        for (const auto& [offset, one] : model)
            if (one.time_ms >= time_ms) REQUIRE(late.contains(offset));
    }
    // It covers each offset once, and the records that are left have the entries that they came with.
    void check_journal() {
        std::int64_t next = 0;
        const auto records = test::ok(log::JournalReader::open(disk, journal_dir, journal->state(), LogIndex(0)));
        while (const auto record = test::ok(records->next())) {
            for (const log::JournalBatch& batch : record->batches) {
                REQUIRE(batch.base_offset == next);
                next += batch.count;
                if (model.lower_bound(batch.base_offset) == model.lower_bound(next)) continue;
                REQUIRE(indexes.at(batch.base_offset) == record->index.value);
                REQUIRE(indexes.upper_bound(batch.base_offset) == indexes.lower_bound(next));
            }
        }
        REQUIRE(next == partition->end_offset());
    }
    void check_files() {
        std::set<std::string> listed, found;
        for (const log::SegmentState& segment : partition->state().segments) {
            listed.insert(log::segment_path(dir, segment.name()));
            if (segment.index_bytes > 0) listed.insert(log::index_path(dir, segment.name()));
        }
        for (const log::JournalFileState& file : journal->state().files)
            listed.insert(log::journal_path(journal_dir, file));
        for (const std::string& folder : {dir, journal_dir})
            for (const std::string& name : test::ok(disk.list(folder)))
                found.insert(std::string(folder).append("/").append(name));
        REQUIRE(found == listed);
    }
};

TEST_CASE("rewrite: whatever the order of removals, trims, rewrites and power cuts, the model's records are left") {
    for (std::uint64_t seed = 1; seed <= 40; seed++) {
        INFO("seed " << seed);
        RewrittenPartition p(seed);
        p.append(30);
        for (int turn = 0; turn < 150; turn++) {
            const std::int64_t what = p.below(100);
            if (what < 60)
                p.append(30);
            else if (what < 68)
                p.remove();
            else if (what < 76)
                p.compact(p.chance.chance(0.3));
            else if (what < 79)
                p.trim();
            else if (what < 85)
                p.thin(p.chance.chance(0.3));
            else if (!p.partition->rewrites().waiting.empty())
                p.rewrite(0.03);
            if (what >= 85 && p.partition->rewrites().waiting.empty()) p.check_records();
        }
        p.finish();
        p.check_records();
        p.check_journal();
        p.check_files();
    }
}

TEST_CASE("rewrite: a compaction reads each segment at most twice, however few of its keys fit in memory") {
    for (const std::size_t key_bytes_max : {std::size_t{1}, std::size_t{1000}, limits::mib}) {
        INFO("bytes " << key_bytes_max);
        RewrittenPartition p(key_bytes_max);
        for (int i = 0; i < 300; i++)
            p.append(600);
        p.compact(false);
        p.switch_from({});
        const log::PartitionState before = p.partition->state();
        p.disk.reads.clear();
        log::Rewrite work(p.dir, before, {.index_interval = 200, .key_bytes_max = key_bytes_max});
        const std::vector<log::SegmentState> made = test::ok(work.step(p.disk, never_stop));
        REQUIRE(work.is_done());
        CHECK(p.disk.reads.at(log::segment_path(p.dir, before.segments[0].name())) == 2);
        for (const auto& [path, count] : p.disk.reads)
            CHECK(count <= 2);
        for (const log::SegmentState& segment : made)
            p.switch_from(p.partition->adopt(segment));
        p.check_records();
        p.check_files();
    }
}

TEST_CASE("rewrite: a compaction whose keys cannot be sorted on the disk changes nothing") {
    for (const bool is_full : {true, false}) {
        RewrittenPartition p(1);
        for (int i = 0; i < 100; i++)
            p.append(600);
        p.compact(false);
        p.switch_from({});
        const std::string scratch = p.dir + "/being-rewritten";
        if (is_full) p.disk.set_capacity(p.disk.used_bytes() + 2000);
        bool is_damaged = false;
        const auto damage = [&] {
            if (!is_full && test::ok(p.disk.exists(scratch)) && !std::exchange(is_damaged, true))
                p.disk.flip_bit(scratch, 3);
            return Status();
        };
        const auto made = log::Rewrite(p.dir, p.partition->state(), {.key_bytes_max = 1000}).step(p.disk, damage);
        REQUIRE(!made);
        CHECK(made.error().code == (is_full ? Errc::disk_full : Errc::io));
        p.check_files();
        p.disk.set_capacity(UINT64_MAX);
        p.finish();
        p.check_records();
    }
}

TEST_CASE("rewrite: a reader that began before it gets each record that is left once") {
    for (std::uint64_t seed = 1; seed <= 20; seed++) {
        INFO("seed " << seed);
        RewrittenPartition p(seed);
        for (int i = 0; i < 40; i++)
            p.append(60);
        const KeyedRecords before = p.model;
        const auto batches = p.reader({});
        KeyedRecords got;
        while (const auto bytes = test::ok(batches->next())) {
            p.read_into(got, *bytes, 0);
            if (!p.chance.chance(0.2)) continue;
            p.append(60);
            p.compact(false);
            p.finish();
        }
        for (const auto& [offset, one] : got)
            REQUIRE(before.at(offset) == one);
        for (const auto& [offset, one] : p.model)
            if (before.contains(offset)) REQUIRE(got.contains(offset));
    }
}

TEST_CASE("rewrite: a segment that does not fit tells how much room it needs, and that is enough") {
    RewrittenPartition p(1);
    for (int i = 0; i < 40; i++)
        p.append(60);
    p.add({0, LogIndex(1), {{1, 2}}});
    p.switch_from({});
    const log::RewriteOptions options{.step_bytes = 1, .free_bytes_min = 10'000};
    const std::uint64_t used = p.disk.used_bytes();
    p.disk.set_capacity(used + options.free_bytes_min + 10);
    log::Rewrite tight(p.dir, p.partition->state(), options);
    CHECK(tight.step(p.disk, never_stop).error().code == Errc::disk_full);
    CHECK(p.disk.used_bytes() == used);
    p.disk.set_capacity(used + options.free_bytes_min + tight.room_wanted());
    const auto made = log::Rewrite(p.dir, p.partition->state(), options).step(p.disk, never_stop);
    REQUIRE(made);
    CHECK(made.value().at(0).log_bytes + made.value().at(0).index_bytes == tight.room_wanted());
}

TEST_CASE("rewrite: a damaged segment and a full disk leave the files as they were") {
    for (const Errc code : {Errc::corrupt, Errc::disk_full}) {
        RewrittenPartition p(1);
        for (int i = 0; i < 40; i++)
            p.append(60);
        p.add({0, LogIndex(1), {{0, p.partition->end_offset()}}});
        p.switch_from({});
        if (code == Errc::corrupt)
            p.disk.flip_bit(log::segment_path(p.dir, p.partition->state().segments.back().name()), 8 * 65);
        else
            p.disk.set_capacity(p.disk.used_bytes() + 250);
        CHECK(log::Rewrite(p.dir, p.partition->state(), {}).step(p.disk, never_stop).error().code == code);
        p.check_files();
    }
}

TEST_CASE("rewrite: the journal of many updates of few keys stays small") {
    RewrittenPartition p(1);
    for (int round = 0; round < 5; round++) {
        for (int i = 0; i < 200; i++)
            p.append(3);
        p.compact(true);
        p.finish();
        p.thin(false);
    }
    p.check_journal();
    REQUIRE(p.journal->state().files.size() == 1);
    CHECK(p.journal->state().files[0].bytes < 1500);
}

}  // namespace
