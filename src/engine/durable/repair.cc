#include "durable/repair.h"

#include "base/check.h"
#include "base/limits.h"
#include "dedup/index.h"
#include "dedup/known_ids.h"
#include "definitions/tables.h"
#include "durable/stored_events.h"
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

}  // namespace weir::apply
