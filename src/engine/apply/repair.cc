#include "apply/repair.h"

#include "apply/detail/dedup_ids.h"
#include "apply/detail/state.h"
#include "apply/flows/stored_events.h"
#include "apply/tables.h"
#include "base/check.h"
#include "base/limits.h"
#include "dedup/index.h"
#include "dedup/known_ids.h"
#include "obs/log.h"
#include "os/thread.h"
#include "record/batch.h"
#include "record/identity.h"
#include "record/json.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::int64_t try_again_us = 10'000'000;  // twice as long each time ...
constexpr std::int64_t try_again_us_max = 600'000'000;

using Offsets = dedup::KnownIds::Offsets;

// Which events, by partition, were appended in each of the job's buckets. Append times never go back, so they are
// neighbours.
Result<std::map<std::int64_t, std::vector<Offsets>>> events_by_bucket(os::Disk& disk, const RepairJob& job) {
    const std::int64_t within_ms = job.stream->schema.dedup_within_ms;
    const auto bucket_of = [&](std::int64_t append_ms) { return dedup::bucket_of(append_ms, within_ms); };
    log::JournalState journal = job.journal;
    std::erase_if(journal.files, [&](const log::JournalFileState& file) {
        return bucket_of(file.last_append_ms) < job.first_bucket || bucket_of(file.first_append_ms) > job.lost.bucket;
    });
    std::map<std::int64_t, std::vector<Offsets>> events;
    const auto note = [&](const log::JournalRecord& record) -> Status {
        const std::int64_t bucket = bucket_of(record.append_time_ms);
        if (record.kind != log::JournalKind::data || bucket < job.first_bucket || bucket > job.lost.bucket) return {};
        std::vector<Offsets>& partitions = events[bucket];
        partitions.resize(job.partitions.size());
        for (const log::JournalBatch& batch : record.batches) {
            if (batch.partition < 0 || static_cast<std::size_t>(batch.partition) >= partitions.size()) continue;
            Offsets& offsets = partitions[static_cast<std::size_t>(batch.partition)];
            if (offsets.to == 0) offsets.from = batch.base_offset;
            offsets.to = batch.base_offset + batch.count;
        }
        return {};
    };
    TRY(JournalWalk(disk, stream_dir(job.shard_dir, job.stream->id), journal).for_each(no_more_records, note));
    return events;
}

// Any number of ids to one run, by way of smaller ones.
class RunMaker {
  public:
    RunMaker(os::Disk& disk, const RepairJob& job, std::int64_t bucket, std::uint64_t& next_run)
        : disk_(disk),
          dir_(stream_dir(job.shard_dir, job.stream->id) + "/dedup"),
          ids_at_once_(job.ids_at_once),
          bucket_(bucket),
          next_run_(next_run) {}

    Status add(const dedup::RunEntry& entry) {
        ids_.push_back(entry);
        return ids_.size() < ids_at_once_ ? Status() : write_part();
    }
    // Null: there was no id. Its filter comes with the next checkpoint, which knows what memory there is.
    Result<dedup::RunPtr> finish() {
        if (!ids_.empty()) TRY(write_part());
        if (parts_.empty()) return dedup::RunPtr();
        if (parts_.size() == 1) return parts_[0];
        const dedup::RunState all = dedup::merged_past_run(dedup::states_of(parts_), next_run_++);
        TRY(dedup::merge_runs(disk_, dedup::run_path(dir_, all.number), parts_));
        for (const auto& part : parts_)
            TRY(disk_.remove(part->path()));
        return dedup::Run::open(disk_, dedup::run_path(dir_, all.number), all, false);
    }

  private:
    Status write_part() {
        // Events from before SET DEDUP KEY may share an id. The first one stays.
        std::ranges::stable_sort(ids_, {}, &dedup::RunEntry::id);
        ids_.erase(std::unique(ids_.begin(), ids_.end(), [](const auto& a, const auto& b) { return a.id == b.id; }),
                   ids_.end());
        const dedup::RunState part{bucket_, next_run_++, ids_.size()};
        const std::string path = dedup::run_path(dir_, part.number);
        TRY(dedup::write_run(disk_, path, std::exchange(ids_, {})));
        parts_.push_back(TRY(dedup::Run::open(disk_, path, part, false)));
        return {};
    }

    os::Disk& disk_;
    const std::string dir_;
    const std::size_t ids_at_once_;
    const std::int64_t bucket_;
    std::uint64_t& next_run_;
    std::vector<dedup::RunEntry> ids_;
    std::vector<dedup::RunPtr> parts_;
};

// The ranges of ids that the intact pages of a run do not cover. Without pages, that is all ids.
class IdGaps {
  public:
    // Each page of the run in order, as dedup::salvage_run() gives them.
    void add_page(std::span<const dedup::RunEntry> page) {
        if (!page.empty() && is_open_) covered_.push_back({page.front().id, {}});
        if (!page.empty()) covered_.back().second = page.back().id;
        is_open_ = page.empty();
    }
    bool has(const record::Fingerprint& id) const {
        const auto range = std::ranges::partition_point(covered_, [&id](const auto& one) { return one.second < id; });
        return range == covered_.end() || id < range->first;
    }

  private:
    std::vector<std::pair<record::Fingerprint, record::Fingerprint>> covered_;  // the first and the last id
    bool is_open_ = true;                                                       // the last page was missing
};

using OnId = std::function<Status(const dedup::RunEntry&)>;

Status read_ids(os::Disk& disk, const RepairJob& job, PartitionNo partition, const Offsets& events, const OnId& on_id,
                const std::function<bool()>& may_go_on) {
    const record::Schema& schema = job.stream->schema;
    std::vector<bool> wanted(schema.columns.size());
    for (const int column : schema.dedup_key)
        wanted[static_cast<std::size_t>(column)] = true;
    log::ReadRange range{events.from, events.to};
    range.aside = true;
    const auto reader =
        TRY(log::PartitionReader::open(disk, partition_dir(job.shard_dir, job.stream->id, partition),
                                       job.partitions[static_cast<std::size_t>(partition)], range, true));
    record::JsonDecoder decoder;
    record::ColumnBatch columns;
    std::string typed;
    while (const auto bytes = TRY(reader->next())) {
        if (!may_go_on()) return Error{Errc::cancelled, "the server is stopping"};
        os::let_others_run();
        const record::BatchView batch = TRY(record::read_batch(*bytes));
        auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
        record::Record record;
        while (TRY(records.next(record))) {
            if (record.offset < events.from || record.offset >= events.to) continue;
            if (has_place(job.left_out, dedup::Place::of(partition, record.offset))) continue;
            record::Fingerprint id;
            if (job.stream->id.is_null()) {  // the answers to requests with a key, which is the record's
                id = dedup::id_of_bytes(record.key);
            } else if (const auto event = record::stored_event(record, partition); !event.is_tombstone()) {
                columns.reset(schema);
                decoder.decode_wanted(schema, event, wanted, columns);
                if (record::typed_key(schema, columns, 0, typed))
                    id = record::event_fingerprint(job.fingerprint_key, schema, typed, record.value);
            }
            if (id.has_key()) TRY(on_id({id, dedup::Place::of(partition, record.offset)}));
        }
    }
    return {};
}

Result<std::vector<dedup::RunPtr>> make_again(os::Disk& disk, const RepairJob& job, std::uint64_t& next_run,
                                              std::uint64_t& unread_ids, const std::function<bool()>& may_go_on) {
    std::vector<dedup::RunPtr> runs;
    const std::string dir = stream_dir(job.shard_dir, job.stream->id) + "/dedup";
    TRY(disk.make_dirs(dir));
    IdGaps gaps;
    RunMaker own(disk, job, job.lost.bucket, next_run);
    if (job.lacks_events) {
        unread_ids = job.lost.count;
        record::Fingerprint last;  // a merged run may have an id twice
        TRY(dedup::salvage_run(disk, dedup::run_path(dir, job.lost.number), job.lost,
                               [&](std::span<const dedup::RunEntry> page) -> Status {
                                   gaps.add_page(page);
                                   unread_ids -= page.size();
                                   for (const dedup::RunEntry& entry : page)
                                       if (std::exchange(last, entry.id) < entry.id) TRY(own.add(entry));
                                   return {};
                               }));
    }
    for (const auto& [bucket, partitions] : TRY(events_by_bucket(disk, job))) {
        RunMaker earlier(disk, job, bucket, next_run);
        RunMaker& run = bucket == job.lost.bucket ? own : earlier;
        const OnId add = [&](const dedup::RunEntry& entry) { return gaps.has(entry.id) ? run.add(entry) : Status(); };
        for (std::size_t p = 0; p < partitions.size(); p++)
            if (partitions[p].from < partitions[p].to)
                TRY(read_ids(disk, job, static_cast<PartitionNo>(p), partitions[p], add, may_go_on));
        if (auto made = TRY(earlier.finish())) runs.push_back(std::move(made));
    }
    if (auto made = TRY(own.finish())) runs.push_back(std::move(made));
    return runs;
}

// Calls `on_id` for each id of the run, in order.
Status for_each_id(const dedup::Run& run, const OnId& on_id, const std::function<bool()>& may_go_on) {
    constexpr std::uint64_t pages_at_once = 64;
    std::vector<dedup::RunEntry> entries;
    for (std::uint64_t page = 0; page < run.page_count(); page += pages_at_once) {
        if (!may_go_on()) return Error{Errc::cancelled, "the server is stopping"};
        os::let_others_run();
        entries.clear();
        TRY(run.read_pages(page, std::min(pages_at_once, run.page_count() - page), entries));
        for (const dedup::RunEntry& entry : entries)
            TRY(on_id(entry));
    }
    return {};
}

// Most runs have none of the ids, so each is first only read.
Status leave_out_ids(os::Disk& disk, const RepairJob& job, std::uint64_t& next_run, RepairDone& done,
                     const std::function<bool()>& may_go_on) {
    for (const dedup::RunPtr& source : job.sources) {
        bool has_any = false;
        const OnId look = [&](const dedup::RunEntry& entry) {
            has_any = has_any || has_place(job.left_out, entry.place);
            return Status();
        };
        TRY(for_each_id(*source, look, may_go_on));
        if (!has_any) continue;
        RunMaker run(disk, job, source->state().bucket, next_run);
        const OnId keep = [&](const dedup::RunEntry& entry) {
            return has_place(job.left_out, entry.place) ? Status() : run.add(entry);
        };
        TRY(for_each_id(*source, keep, may_go_on));
        done.rewritten.emplace_back(source->state().number, TRY(run.finish()));
    }
    return {};
}

// Says whether an event below the offset `below` may have been appended at `since_ms` or later.
bool has_events_since(const log::PartitionState& partition, std::int64_t below, std::int64_t since_ms) {
    return std::ranges::any_of(partition.segments, [&](const log::SegmentState& segment) {
        return segment.base_offset < below && segment.last_append_ms >= since_ms;
    });
}

}  // namespace

void join_ranges(std::vector<PlaceRange>& ranges) {
    std::ranges::sort(ranges, {}, [](const PlaceRange& range) { return range.from.packed; });
    std::vector<PlaceRange> joined;
    for (const PlaceRange& range : ranges) {
        if (joined.empty() || joined.back().to.packed < range.from.packed) joined.push_back(range);
        joined.back().to.packed = std::max(joined.back().to.packed, range.to.packed);
    }
    ranges = std::move(joined);
}

bool has_place(const std::vector<PlaceRange>& ranges, dedup::Place place) {
    const auto range =
        std::ranges::partition_point(ranges, [place](const PlaceRange& one) { return one.to.packed <= place.packed; });
    return range != ranges.end() && range->from.packed <= place.packed;
}

RepairDone repair_run(os::Disk& disk, const RepairJob& job, const std::function<bool()>& may_go_on) {
    RepairDone done{job.stream->id, job.lost, job.stream->schema.dedup_within_ms, job.next_run, {}, {}};
    done.lacks_events = job.lacks_events;
    std::uint64_t next_run = job.next_run;
    done.purpose = job.purpose;
    done.asked_at = job.asked_at;
    if (job.purpose == RepairPurpose::forget)
        done.status = leave_out_ids(disk, job, next_run, done, may_go_on);
    else if (auto runs = make_again(disk, job, next_run, done.unread_ids, may_go_on))
        done.runs = std::move(runs).value();
    else
        done.status = std::move(runs).error();
    if (done.status) return done;
    done.rewritten.clear();
    for (std::uint64_t made = job.next_run; made < next_run; made++)  // most are there; the others are no loss
        (void)disk.remove(dedup::run_path(stream_dir(job.shard_dir, job.stream->id) + "/dedup", made));
    return done;
}

// ---- what the applier does about it ---------------------------------------------------------------------------------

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
    if (self_.paused_ || work_ != Work::due || self_.checkpoint_running_ || !self_.recovered_ ||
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
            RepairJob job = repair_job(*stream, self_.applied_);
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
    if (self_.paused_ || self_.checkpoint_running_) return false;  // that has its own lists of runs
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
    if (!job_result_ || self_.checkpoint_running_) return;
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
    stream.changed = self_.changed_beside_log_ = self_.checkpoint_wanted_ = true;
    self_.outputs_.runs_adopted(self_.facts_of(stream, false), LogIndex(0));
}

}  // namespace weir::apply
