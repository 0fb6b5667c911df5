#include "apply/ids/dedup_ids.h"

#include "apply/detail/state.h"
#include "base/check.h"
#include "base/limits.h"
#include "dedup/index.h"
#include "dedup/run.h"
#include "definitions/tables.h"

#include <algorithm>
#include <functional>

namespace weir::apply {
namespace {

constexpr std::uint64_t recent_id_bytes = 256;  // dedup memory an id costs until its checkpoint: tables, run, sorting
constexpr std::uint64_t recent_ids_min = 16 * limits::kib;

}  // namespace

Status Applier::DedupIds::recover(std::vector<std::pair<ObjectId, StreamRecord>>& records) {
    // Newest runs get their filters first; what does not fit costs a page read a look-up.
    std::vector<std::size_t> wants;
    for (const auto& [id, record] : records) {
        std::size_t bytes = 0;
        for (const auto& run : record.runs)
            bytes += dedup::fences_bytes(run.count) + dedup::filter_bytes(run.count);
        wants.push_back(bytes);
    }
    const std::size_t kept_bytes =
        dedup::run_memory_level(dedup::run_memory(self_.options_.dedup_memory).kept_bytes, std::move(wants));
    for (auto& [id, record] : records) {
        Stream& stream = *self_.streams_.at(id);
        for (auto& ids : record.waiting_ids) {
            recent_count_ += ids.entries.size();
            for (const auto& entry : ids.entries) {
                auto& known = stream.known[static_cast<std::size_t>(entry.place.partition())];
                known.to = std::max(known.from, std::min(known.to, entry.place.offset()));
            }
            stream.recent[ids.bucket] = std::move(ids.entries);
        }
        stream.runs = TRY(prefixed(dedup::open_runs(self_.disk_, stream.dir + "/dedup", record.runs, kept_bytes),
                                   "dedup index of stream ", record.name, ": "));
        note_damaged_runs(stream);
        if (stream.id_change.is_pending()) note_work();
        self_.counters_.id_changes_waiting += stream.id_change.is_pending() ? 1 : 0;
        TRY(forget_missing_past_runs(stream));
    }
    return {};
}

void Applier::DedupIds::add(Stream& stream, const log::BatchSection& section, std::int64_t append_ms) {
    if (section.fingerprints.empty()) return;
    auto& ids = stream.recent[dedup::bucket_of(append_ms, stream.def->schema.dedup_within_ms)];
    // Not for each of many short buckets: that would be as much again every time.
    if (ids.empty() && stream.recent.size() == 1) ids.reserve(stream.recent_before);
    for (std::uint32_t i = 0; i < section.count; i++) {
        if (!section.fingerprints[i].has_key()) continue;
        ids.push_back({section.fingerprints[i], dedup::Place::of(section.partition, section.base_offset + i)});
        recent_count_++;
    }
}

void Applier::DedupIds::add_former(Stream& stream, const dedup::NewIds& ids) {
    std::vector<dedup::RunEntry>& recent = stream.recent[ids.bucket];
    recent.insert(recent.end(), ids.entries.begin(), ids.entries.end());
    recent_count_ += ids.entries.size();
}

void Applier::DedupIds::drop_stream(const Stream& stream) {
    remove_recent(stream.recent_count() + stream.expired.entries.size());
    self_.counters_.id_changes_waiting -= stream.id_change.is_pending() ? 1 : 0;
}

void Applier::DedupIds::remove_recent(std::uint64_t count) {
    CHECK(count <= recent_count_);
    recent_count_ -= count;
}

bool Applier::DedupIds::counts_are_right() const {
    std::uint64_t recent = 0, changes = 0;
    for (const auto& [id, stream] : self_.streams_) {
        recent += stream->recent_count() + stream->expired.entries.size();
        changes += stream->id_change.is_pending() ? 1 : 0;
    }
    return recent == recent_count_ && changes == self_.counters_.id_changes_waiting;
}

// This many ids in memory start a checkpoint.
std::uint64_t Applier::DedupIds::recent_count_max() const {
    return std::max(recent_ids_min, self_.options_.dedup_memory / recent_id_bytes);
}

// Which streams' new ids become runs at this checkpoint: where there are many and, of the others, the most where all of
// them together are too many to wait.
void Applier::DedupIds::choose_runs() {
    std::vector<std::pair<std::size_t, Stream*>> few;
    std::size_t waiting = 0;
    for (auto& [id, stream] : self_.streams_) {
        const std::size_t count = stream->recent_count();
        stream->makes_runs = count >= self_.options_.run_ids_min;
        if (count == 0 || stream->makes_runs) continue;
        few.emplace_back(count, stream.get());
        waiting += count;
    }
    const std::size_t waiting_max = recent_count_max() / 4;
    if (waiting <= waiting_max) return;
    std::ranges::stable_sort(few, std::greater<>(), &std::pair<std::size_t, Stream*>::first);
    for (const auto& [count, stream] : few) {
        if (waiting <= waiting_max / 2) break;
        stream->makes_runs = stream->changed = true;
        waiting -= count;
    }
}

// What admission lets a stream's runs keep, as it reckons too.
std::size_t Applier::DedupIds::kept_run_bytes() const {
    std::vector<std::size_t> wants;
    for (const auto& [id, stream] : self_.streams_) {
        if (stream->def->schema.dedup_key.empty()) continue;
        std::size_t bytes = 0;
        auto add = [&bytes](std::uint64_t ids) { bytes += dedup::fences_bytes(ids) + dedup::filter_bytes(ids); };
        for (const auto& run : stream->runs)
            add(run->state().count);
        for (const auto& [bucket, ids] : stream->recent)
            add(ids.size());
        wants.push_back(bytes);
    }
    return dedup::run_memory_level(dedup::run_memory(self_.options_.dedup_memory).kept_bytes, std::move(wants));
}

void Applier::DedupIds::begin_checkpoint(CheckpointJob& job) {
    DCHECK(counts_are_right());
    CHECK(!job_result_);  // it was adopted at once, or at the end of the last checkpoint
    job.replaced_runs = std::exchange(replaced_runs_, {});
    job.run_bytes_max = dedup::run_memory(self_.options_.dedup_memory).bytes_max;
    kept_bytes_ = kept_run_bytes();
    choose_runs();
    for (const auto& [id, stream] : self_.streams_)
        for (const dedup::RunPtr& run : stream->runs)
            job.run_bytes_held += run->memory_bytes();
}

StreamRuns Applier::DedupIds::seal(Stream& stream) {
    StreamRuns runs;
    runs.id = stream.def->id;
    runs.dir = stream.dir + "/dedup";
    runs.runs = stream.runs;
    runs.kept_bytes = kept_bytes_;
    if (stream.makes_runs) {
        stream.recent_before = stream.recent_count();
        remove_recent(stream.recent_before);
        runs.fresh = stream.take_recent();
        // Admission may be told of the stream before this checkpoint ends.
        if (self_.options_.may_lead_later || is_restoring(stream.def->name)) stream.sealed = runs.fresh;
    }
    remove_recent(stream.expired.entries.size());
    runs.expired = std::exchange(stream.expired, {});
    runs.retain_ms = stream.def->retain_ms;
    stream.checkpoint_within_ms = stream.def->schema.dedup_within_ms;
    stream.checkpoint_key_version = stream.key_version;
    stream.checkpoint_ends.clear();
    for (const auto& partition : stream.partitions)
        stream.checkpoint_ends.push_back(partition->end_offset());
    return runs;
}

void Applier::DedupIds::checkpoint_done(CheckpointDone& done) {
    CHECK(!self_.checkpoints_.is_running());
    self_.unlink_later(done.replaced_runs);
    for (CheckpointDone::Stream& result : done.streams) {
        // The folder of a stream that was dropped during the checkpoint is removed as a whole.
        const auto found = self_.streams_.find(result.id);
        if (found != self_.streams_.end()) adopt_runs(*found->second, result, done.applied.index);
    }
    adopt_repaired();
}

void Applier::DedupIds::adopt_runs(Stream& stream, CheckpointDone::Stream& result, LogIndex checkpoint) {
    stream.next_run = std::max(stream.next_run, result.next_run);
    stream.sealed.clear();
    if (stream.checkpoint_key_version != stream.key_version) drop_outdated_runs(stream, result);
    stream.runs = std::move(result.runs);
    rebucket(stream.runs, stream.checkpoint_within_ms, stream.def->schema.dedup_within_ms);
    note_damaged_runs(stream);
    stream.past_runs = std::move(result.past_runs);
    for (const dedup::RunState& run : result.replaced_past_runs)
        unlink_past_run(stream, run.number);
    for (std::size_t p = 0; p < std::min(stream.known.size(), stream.checkpoint_ends.size()) && result.has_all_ids; p++)
        stream.known[p].to = std::max(stream.known[p].from, stream.checkpoint_ends[p]);
    if (result.lost_past_ms != INT64_MIN) forget_past_runs(stream, result.lost_past_ms);
    // What expired while the checkpoint ran.
    expire(stream);
    drop_past_runs(stream);
    tell_known_ids(stream);
    self_.outputs_.runs_adopted(self_.facts_of(stream, false), result.has_all_ids ? checkpoint : LogIndex(0));
}

void Applier::DedupIds::move_to(Work next) {
    // Each step leads to or from `due`. So no job begins beside another, and each is followed by a look for more work.
    CHECK((work_ == Work::due) != (next == Work::due));
    work_ = next;
}

void Applier::DedupIds::note_work() {
    if (work_ == Work::none) move_to(Work::due);
}

void Applier::DedupIds::note_damaged_runs(const Stream& stream) {
    if (std::ranges::any_of(stream.runs, [](const dedup::RunPtr& run) { return run->is_damaged(); })) note_work();
}

void Applier::DedupIds::want_repair() {
    note_work();
    next_look_us_ = 0;
}

void Applier::DedupIds::start_job(RepairJob&& job) {
    CHECK(!self_.checkpoints_.is_running());  // it numbers runs too
    move_to(job.purpose == RepairPurpose::damage ? Work::repairing : Work::changing_ids);
    next_look_us_ = 0;
    self_.outputs_.repair_run(std::move(job));
}

}  // namespace weir::apply
