// SET DEDUP KEY and FORGET IDS: the entries that change which ids a stream knows.
//
// The entry changes the ids in memory at once, and notes what is left to do to the runs as an IdChange. That is part of
// the checkpoint, so each node finishes it by itself, also after a restart. Its jobs run where repairs do (repair.h).
//
// Admission takes none of the stream's events from that entry on, and is given all ids anew when the change has ended.
// So events only meet an unfinished change on a follower. Their ids come with them, and no job concerns those.
#include "apply/detail/state.h"
#include "apply/ids/dedup_ids.h"
#include "base/check.h"
#include "obs/log.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

// The stream has its new definition already.
void Applier::DedupIds::change_key(Stream& stream, bool from_now) {
    remove_recent(stream.recent_count() + stream.expired.entries.size());
    stream.recent.clear();
    stream.sealed.clear();
    stream.expired = {};
    self_.unlink_later(std::exchange(stream.runs, {}));
    for (const dedup::RunState& run : std::exchange(stream.past_runs, {}))
        unlink_past_run(stream, run.number);
    stream.unmendable.clear();
    stream.expired_bucket = INT64_MIN;
    stream.buckets_behind = 0;
    stream.key_version = stream.def->version;
    bool has_events = false;
    for (std::size_t p = 0; p < stream.partitions.size(); p++) {
        const log::PartitionLog& partition = *stream.partitions[p];
        stream.known[p] = {partition.end_offset(), partition.end_offset()};  // look-ups scan the earlier events
        has_events = has_events || partition.start_offset() < partition.end_offset();
    }
    if (self_.writes_rows())
        tell_known_ids(stream);
    else
        stream.ids_told = false;
    IdChange& change = stream.id_change;
    change.forgotten.clear();
    change.key_index = from_now || !has_events ? LogIndex() : self_.applied();
    change.until_ms = self_.last_append_ms();
    change.since_ms = log::older_than(*log::followed(self_.leaps(), self_.last_append_ms()),
                                      stream.def->schema.dedup_within_ms, self_.last_append_ms());
    await_ids(stream);
    if (change.key_index.value == 0) end_id_change(stream);
}

void Applier::DedupIds::forget(const log::Remove& removed) {
    Stream& stream = *self_.streams_.at(removed.stream);
    if (stream.def->schema.dedup_key.empty() || removed.partition == dead_letter_partition) return;
    std::vector<PlaceRange>& forgotten = stream.id_change.forgotten;
    for (const log::OffsetRange& range : removed.offsets)
        forgotten.push_back(
            {dedup::Place::of(removed.partition, range.from), dedup::Place::of(removed.partition, range.to)});
    join_ranges(forgotten);
    const auto is_forgotten = [&forgotten](const dedup::RunEntry& entry) { return has_place(forgotten, entry.place); };
    for (auto& [bucket, ids] : stream.recent)
        remove_recent(std::erase_if(ids, is_forgotten));
    std::erase_if(stream.recent, [](const auto& bucket) { return bucket.second.empty(); });
    await_ids(stream);
}

// This change needs no job. Its end gives admission all ids, also those that it had forgotten.
void Applier::DedupIds::reload_in_admission(Stream& stream) {
    await_ids(stream);
}

void Applier::DedupIds::await_ids(Stream& stream) {
    self_.counters_.id_changes_waiting += stream.id_change.is_pending() ? 0 : 1;
    stream.id_change.index = self_.applied();
    stream.next_repair_us = stream.repair_pause_us = 0;
    self_.touch(stream);
    want_repair();
    if (self_.recovered_ && self_.outputs_.stream_altered) self_.outputs_.stream_altered(self_.facts_of(stream, false));
}

// No checkpoint is making runs of the stream's present ids, so admission gets all of them.
void Applier::DedupIds::end_id_change(Stream& stream) {
    CHECK(stream.id_change.is_pending());
    --self_.counters_.id_changes_waiting;
    stream.id_change = {};
    stream.changed = true;
    self_.checkpoints_.note_change();
    self_.checkpoints_.want();
    if (self_.recovered_ && self_.outputs_.stream_altered) self_.outputs_.stream_altered(self_.facts_of(stream, true));
}

// Begins the next job, or ends the change if it needs none. True: a job has begun. Runs between checkpoints, and after
// the stream's damaged runs were repaired.
Result<bool> Applier::DedupIds::advance_id_change(Stream& stream) {
    const IdChange& change = stream.id_change;
    const bool reads_events = change.key_index.value != 0;
    std::vector<dedup::RunPtr> sources = change.forgotten.empty() ? std::vector<dedup::RunPtr>() : stream.runs;
    std::erase_if(sources, [&stream](const auto& run) { return stream.unmendable.contains(run->state().number); });
    if (!reads_events && sources.empty()) {
        end_id_change(stream);
        return false;
    }
    TRY(self_.flush_logs());
    RepairJob job = repair_job(stream, change.key_index);
    if (reads_events) {
        job.purpose = RepairPurpose::new_key;
        job.asked_at = change.key_index;
        job.first_bucket = dedup::bucket_of(change.since_ms, stream.def->schema.dedup_within_ms);
        job.lost.bucket = dedup::bucket_of(change.until_ms, stream.def->schema.dedup_within_ms);
    } else {
        job.purpose = RepairPurpose::forget;
        job.asked_at = change.index;
        job.left_out = change.forgotten;
        job.sources = std::move(sources);
    }
    start_job(std::move(job));
    return true;
}

// The job may be outdated: runs expire, and later entries ask for more.
void Applier::DedupIds::adopt_changed_ids(Stream& stream, RepairDone&& done) {
    IdChange& change = stream.id_change;
    const std::int64_t within_ms = stream.def->schema.dedup_within_ms;
    const bool is_current = done.asked_at == (done.purpose == RepairPurpose::new_key ? change.key_index : change.index);
    if (!done.status) {
        const auto needs_repair = [&stream](const dedup::RunPtr& run) {
            return run->is_damaged() && !stream.unmendable.contains(run->state().number);
        };
        if (!is_current || std::ranges::any_of(stream.runs, needs_repair)) return;
        postpone_repair(stream);
        obs::log(obs::Level::error, "dedup_ids_not_rewritten",
                 {{"stream", stream.def->name},
                  {"error", done.status.error().detail},
                  {"what", "while this node leads, the stream's senders get a 503"},
                  {"again_in_s", std::to_string(stream.repair_pause_us / 1'000'000)}});
        return;
    }
    stream.repair_pause_us = 0;
    stream.changed = true;
    self_.checkpoints_.note_change();
    if (done.purpose == RepairPurpose::new_key) {
        if (!is_current) return self_.unlink_later(done.runs);
        rebucket(done.runs, done.within_ms, within_ms);
        stream.buckets_behind += done.within_ms == within_ms ? 0 : 1;
        stream.runs.insert(stream.runs.end(), done.runs.begin(), done.runs.end());
        change.key_index = {};
    }
    for (auto& [number, run] : done.rewritten) {
        const auto old = std::ranges::find(stream.runs, number, [](const auto& one) { return one->state().number; });
        if (old == stream.runs.end()) {
            if (run != nullptr) self_.unlink_later({run});
            continue;
        }
        replaced_runs_.push_back(*old);
        if (run != nullptr)
            *old = dedup::in_bucket(run, (*old)->state().bucket);
        else
            stream.runs.erase(old);
    }
    if (done.purpose == RepairPurpose::forget && is_current) change.forgotten.clear();
    expire(stream);
    if (!change.is_pending() || change.key_index.value != 0 || !change.forgotten.empty()) return;
    obs::log(obs::Level::info, "dedup_ids_rewritten", {{"stream", stream.def->name}});
    end_id_change(stream);
}

// The checkpoint began under an earlier key.
void Applier::DedupIds::drop_outdated_runs(Stream& stream, CheckpointDone::Stream& result) {
    self_.unlink_later(std::exchange(result.runs, {}));
    for (const dedup::RunState& run : std::exchange(result.past_runs, {}))
        unlink_past_run(stream, run.number);
    result.lost_past_ms = INT64_MIN;
    stream.checkpoint_within_ms = stream.def->schema.dedup_within_ms;
}

}  // namespace weir::apply
