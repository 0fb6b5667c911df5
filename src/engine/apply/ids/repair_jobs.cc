// Decides when a run of dedup ids is made again (durable/repair.h), and takes the result.
#include "apply/detail/state.h"
#include "apply/ids/dedup_ids.h"
#include "base/check.h"
#include "dedup/index.h"
#include "definitions/tables.h"
#include "durable/repair.h"
#include "obs/log.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::int64_t try_again_us = 10'000'000;  // twice as long each time ...
constexpr std::int64_t try_again_us_max = 600'000'000;

// Says whether an event below the offset `below` may have been appended at `since_ms` or later.
bool has_events_since(const log::PartitionState& partition, std::int64_t below, std::int64_t since_ms) {
    return std::ranges::any_of(partition.segments, [&](const log::SegmentState& segment) {
        return segment.base_offset < below && segment.last_append_ms >= since_ms;
    });
}

}  // namespace

// Returns a job that leaves out the events that were deleted up to an entry, and that this node's files still have.
RepairJob Applier::DedupIds::repair_job(Stream& stream, LogIndex removed_through) const {
    RepairJob job{self_.options_.dir,      stream.def, self_.options_.fingerprint_key, stream.read_bounds(),
                  stream.journal->state(), {}};
    job.next_run = std::exchange(stream.next_run, stream.next_run + repair_numbers);
    for (PartitionNo p = 0; p < std::ssize(stream.partitions); p++) {
        for (const log::Removal& removal : stream.partition(p).rewrites().waiting) {
            if (removal.index > removed_through) break;
            for (const log::OffsetRange& range : removal.offsets)
                job.left_out.push_back({dedup::Place::of(p, range.from), dedup::Place::of(p, range.to)});
        }
    }
    join_ranges(job.left_out);
    return job;
}

void Applier::DedupIds::postpone_repair(Stream& stream) const {
    stream.repair_pause_us = std::clamp(stream.repair_pause_us * 2, try_again_us, try_again_us_max);
    stream.next_repair_us = self_.clock_.monotonic_us() + stream.repair_pause_us;
}

// One run at a time, between checkpoints: those number runs too.
Status Applier::DedupIds::begin_job() {
    if (self_.paused_ || work_ != Work::due || self_.checkpoints_.is_running() || !self_.recovered_ ||
        !self_.outputs_.repair_run)
        return {};
    const std::int64_t now_us = self_.clock_.monotonic_us();
    if (now_us < next_look_us_) return {};
    next_look_us_ = INT64_MAX;
    for (auto& [id, stream] : self_.streams_) {
        if (now_us < stream->next_repair_us) {  // others do not wait for it
            next_look_us_ = std::min(next_look_us_, stream->next_repair_us);
            continue;
        }
        for (const auto& run : stream->runs) {
            const dedup::RunState& lost = run->state();
            if (!run->is_damaged() || stream->unmendable.contains(lost.number)) continue;
            const record::Stream& def = *stream->def;
            const std::int64_t within_ms = def.schema.dedup_within_ms, width_ms = dedup::bucket_width_ms(within_ms);
            // A change of WITHIN may have counted ids to the next bucket, and a checkpoint what had expired to its
            // last.
            const std::int64_t oldest_bucket = lost.bucket - std::int64_t{stream->buckets_behind};
            const std::int64_t first_bucket = std::max(oldest_bucket, stream->expired_bucket + 1);
            TRY(self_.flush_logs());
            // What has expired of it is of use to look-ups alone.
            if (first_bucket > oldest_bucket) forget_past_runs(*stream, first_bucket * width_ms - 1);
            // The new run has each id once, so an event from before SET DEDUP KEY could hide a later one from look-ups.
            for (std::size_t p = 0; stream->key_version != 0 && p < stream->known.size(); p++) {
                if (!has_events_since(stream->partitions[p]->state(), stream->known[p].from, first_bucket * width_ms))
                    continue;
                forget_past_runs(*stream, (lost.bucket + 1) * width_ms - 1);
                break;
            }
            obs::log(obs::Level::warning, "dedup_run_damaged",
                     {{"stream", def.name}, {"file", run->path()}, {"what", "it is rebuilt from the events"}});
            RepairJob job = repair_job(*stream, self_.applied());
            job.lost = lost;
            job.first_bucket = first_bucket;
            job.lacks_events =
                dedup::bucket_of(stream->cut_by_max_ms, within_ms) >= first_bucket || within_ms > def.retain_ms;
            start_job(std::move(job));
            return {};
        }
        if (stream->id_change.is_pending() && TRY(advance_id_change(*stream))) return {};
    }
    if (next_look_us_ == INT64_MAX) {
        move_to(Work::none);
        next_look_us_ = 0;
    }
    return {};
}

void Applier::DedupIds::give_up_run(Stream& stream, const dedup::RunState& lost, const std::string& why) {
    stream.unmendable.insert(lost.number);
    obs::log(obs::Level::error, "dedup_run_lost",
             {{"stream", stream.def->name},
              {"file", dedup::run_path(stream.dir + "/dedup", lost.number)},
              {"why", why},
              {"what", "requests whose ids it may hold get a 503 until WITHIN is over"},
              {"try", "restore the data directory from a backup, or send to another stream"}});
}

bool Applier::DedupIds::mend_run(ObjectId stream, std::uint64_t number) {
    const auto found = self_.streams_.find(stream);
    if (found == self_.streams_.end()) return true;
    if (self_.paused_ || self_.checkpoints_.is_running()) return false;  // that has its own lists of runs
    Stream& owner = *found->second;
    for (const dedup::RunPtr& run : owner.runs) {
        if (run->state().number != number) continue;
        run->mark_damaged();
        want_repair();
        return false;
    }
    const auto past = std::ranges::find(owner.past_runs, number, &dedup::RunState::number);
    if (past == owner.past_runs.end()) return true;
    forget_past_runs(owner, past->bucket);
    tell_known_ids(owner);
    return true;
}

void Applier::DedupIds::job_done(RepairDone&& done) {
    CHECK(has_job());
    CHECK(!job_result_);
    if (self_.paused_) return;  // the last checkpoint may be made already; the next start removes the files
    job_result_ = std::move(done);
    adopt_repaired();
}

// A checkpoint that is running has a list of runs of its own: after it.
void Applier::DedupIds::adopt_repaired() {
    if (!job_result_ || self_.checkpoints_.is_running()) return;
    RepairDone done = std::move(*job_result_);
    job_result_.reset();
    move_to(Work::due);
    const auto it = self_.streams_.find(done.stream);
    if (it == self_.streams_.end()) return;  // dropped meanwhile; its folder goes as a whole
    Stream& stream = *it->second;
    if (done.purpose != RepairPurpose::damage) return adopt_changed_ids(stream, std::move(done));
    const auto old =
        std::ranges::find_if(stream.runs, [&](const auto& run) { return run->state().number == done.lost.number; });
    if (old == stream.runs.end()) return self_.unlink_later(done.runs);  // its bucket expired meanwhile
    if (!done.status) {
        const Error& error = done.status.error();
        if (error.code == Errc::corrupt) return give_up_run(stream, done.lost, error.detail);
        postpone_repair(stream);
        obs::log(obs::Level::error, "dedup_run_not_mended",
                 {{"stream", stream.def->name},
                  {"file", (*old)->path()},
                  {"error", error.detail},
                  {"again_in_s", std::to_string(stream.repair_pause_us / 1'000'000)}});
        return;
    }
    std::uint64_t ids = 0;
    for (const auto& run : done.runs)
        ids += run->state().count;
    obs::log(obs::Level::info, "dedup_run_mended",
             {{"stream", stream.def->name}, {"file", (*old)->path()}, {"ids", std::to_string(ids)}});
    if (done.unread_ids > 0) {
        obs::log(obs::Level::warning, "dedup_ids_lost",
                 {{"stream", stream.def->name},
                  {"at_most", std::to_string(done.unread_ids)},
                  {"what",
                   "ids in the damaged part are lost if RETAIN, MAX, a DELETE or compaction has removed their events. "
                   "If such an event is sent again, it is stored again"}});
    }
    // Its neighbours of the bucket hold the same ids, of which one copy is enough.
    const bool has_all = !done.lacks_events && done.within_ms == stream.def->schema.dedup_within_ms;
    const auto replaced = std::stable_partition(stream.runs.begin(), stream.runs.end(), [&](const auto& run) {
        const dedup::RunState& state = run->state();
        const bool is_neighbour = has_all && state.bucket == done.lost.bucket && state.number < done.first_run;
        return state.number != done.lost.number && !is_neighbour;
    });
    replaced_runs_.insert(replaced_runs_.end(), replaced, stream.runs.end());
    stream.runs.erase(replaced, stream.runs.end());
    rebucket(done.runs, done.within_ms, stream.def->schema.dedup_within_ms);
    stream.runs.insert(stream.runs.end(), done.runs.begin(), done.runs.end());
    expire(stream);
    stream.changed = true;
    self_.checkpoints_.note_change();
    self_.checkpoints_.want();
    self_.outputs_.runs_adopted(self_.facts_of(stream, false), LogIndex(0));
}

}  // namespace weir::apply
