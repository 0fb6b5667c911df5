#include "query/journal_look_up.h"

#include "base/check.h"
#include "definitions/tables.h"
#include "log/origins.h"
#include "query/append_times.h"
#include "query/partition_reads.h"
#include "query/view_db.h"

#include <algorithm>
#include <iterator>
#include <set>

namespace weir::query {
namespace {

// Sets the two flags of `written`, whose ranges come from the entries from `first` on.
void note_losses(const LogSnapshot& snapshot, LogIndex first, WrittenOffsets& written) {
    const std::optional<LogIndex> oldest = snapshot.journal.first_index();
    std::int64_t starts = 0;
    for (const auto& [partition, bound] : snapshot.bounds)
        starts += bound.start_offset;
    const bool lacks_journal = snapshot.journal.last_index >= first && (!oldest || *oldest > first) &&
                               starts > snapshot.journal.restart_offsets;
    for (const auto& [partition, bound] : snapshot.bounds) {
        const auto range = written.ranges.find(partition);
        const bool is_cut = range != written.ranges.end() && range->second.from < bound.start_offset;
        written.may_have_expired |= is_cut || (lacks_journal && bound.start_offset > 0);
        written.has_gaps |= snapshot.gaps_of(partition).below > bound.start_offset;
    }
}

}  // namespace

Result<JournalLookUp> JournalLookUp::open(os::Disk& disk, std::string shard_dir) {
    std::unique_ptr<store::Reader> reader = TRY(open_view_db(shard_dir));
    return JournalLookUp(disk, std::move(shard_dir), std::move(reader));
}

Result<LogSnapshot> JournalLookUp::snapshot(ObjectId stream) {
    return in_snapshot(*reader_, [&] { return read_log_snapshot(*reader_, stream); });
}

Status JournalLookUp::walk(ObjectId stream, const log::JournalState& journal, LogIndex from,
                           const OnRecord& on_record) {
    const auto next_file = std::ranges::upper_bound(journal.files, from, {}, &log::JournalFileState::first_index);
    const LogIndex file = next_file == journal.files.begin() ? LogIndex(0) : std::prev(next_file)->first_index;
    std::map<LogIndex, log::JournalPlace>& places = places_[stream];
    const auto later = places.upper_bound(from);
    const bool has_place = later != places.begin() && std::prev(later)->first >= file;
    const auto reader = TRY(log::JournalReader::open(*disk_, journal_dir(shard_dir_, stream), journal, file,
                                                     has_place ? std::prev(later)->second : log::JournalPlace()));
    std::pair<LogIndex, log::JournalPlace> entry;  // of the last record that was read
    for (bool is_first = true, goes_on = true; goes_on;) {
        const log::JournalPlace place = reader->place();
        // Without TRY: g++ 12 takes the moved optional for uninitialised.
        const auto record = reader->next();
        if (!record) return record.error();
        if (!record.value()) break;
        if (record.value()->index != entry.first) entry = {record.value()->index, place};
        if (entry.first < from) continue;
        if (std::exchange(is_first, false)) places.insert(entry);
        goes_on = on_record(*record.value());
    }
    if (entry.first != LogIndex()) places.insert(entry);
    return {};
}

Result<std::optional<LoggedEvent>> JournalLookUp::locate(ObjectId stream, PartitionNo partition, std::int64_t offset,
                                                         LogIndex earliest) {
    const LogSnapshot log = TRY(snapshot(stream));
    std::optional<LoggedEvent> found;
    const auto bound = log.bounds.find(partition);
    if (bound == log.bounds.end() || offset < bound->second.start_offset) return found;
    if (earliest == LogIndex())
        earliest = TRY(journal_file_of(*disk_, journal_dir(shard_dir_, stream), log.journal, partition, offset));
    TRY(walk(stream, log.journal, earliest, [&](const log::JournalRecord& record) {
        std::int64_t ordinal = 0;
        for (const log::JournalBatch& batch : record.batches) {
            if (batch.partition == partition && offset < batch.base_offset + batch.count) {
                ordinal += offset - batch.base_offset;
                if (offset >= batch.base_offset)
                    found = {record.index, static_cast<std::uint32_t>(ordinal), partition, offset,
                             record.append_time_ms};
                return false;
            }
            if (batch.partition >= 0) ordinal += batch.count;
        }
        return true;
    }));
    if (!found) return found;
    PartitionRecords records = TRY(PartitionRecords::open(*disk_, apply::partition_dir(shard_dir_, stream, partition),
                                                          bound->second, {.from_offset = offset}));
    const record::Record* const record = TRY(records.first_in(offset, offset + 1));
    if (record == nullptr) return std::optional<LoggedEvent>();
    found->event_time_ms = record->timestamp_ms;
    return found;
}

Result<WrittenOffsets> JournalLookUp::written_by(ObjectId stream, LogIndex entry) {
    const LogSnapshot log = TRY(snapshot(stream));
    WrittenOffsets written;
    TRY(walk(stream, log.journal, entry, [&](const log::JournalRecord& record) {
        if (record.index != entry) return false;
        for (const log::JournalBatch& batch : record.batches) {
            if (batch.count == 0) continue;
            const auto range =
                written.ranges.try_emplace(batch.partition, log::OffsetRange{batch.base_offset, 0}).first;
            range->second.to = batch.base_offset + batch.count;
        }
        return true;
    }));
    note_losses(log, entry, written);
    return written;
}

Result<WrittenOffsets> JournalLookUp::written_from(ObjectId stream, LogIndex first, std::int64_t since_ms) {
    const LogSnapshot log = TRY(snapshot(stream));
    WrittenOffsets written;
    std::set<PartitionNo> unseen;
    for (const auto& [partition, bound] : log.bounds) {
        written.ranges[partition] = {bound.end_offset, bound.end_offset};
        if (bound.end_offset > 0) unseen.insert(partition);
    }
    TRY(walk(stream, log.journal, first, [&](const log::JournalRecord& record) {
        for (const log::JournalBatch& batch : record.batches)
            if (record.append_time_ms >= since_ms && unseen.erase(batch.partition) > 0)
                written.ranges[batch.partition].from = batch.base_offset;
        return !unseen.empty();
    }));
    note_losses(log, first, written);
    return written;
}

Result<EntrySpan> JournalLookUp::entries_of(ObjectId stream, const EventPlaces& events) {
    CHECK(!events.empty());
    EntrySpan entries{LogIndex(UINT64_MAX), LogIndex(0)};
    for (auto first = events.begin(), end = first; first != events.end(); first = end) {
        end = std::ranges::upper_bound(events, std::pair(first->first, INT64_MAX));
        for (const auto& [partition, offset] : {*first, *std::prev(end)}) {
            const std::optional<LoggedEvent> event = TRY(locate(stream, partition, offset));
            if (!event)
                return Error{Errc::conflict,
                             "some of these events have just expired or been deleted: send the statement again"};
            entries = {std::min(entries.first, event->index), std::max(entries.last, event->index)};
        }
    }
    return entries;
}

// An event may be derived in a later entry than its origin's, so this reads up to the end of the journal.
Result<TracedEvents> JournalLookUp::trace(ObjectId derived, const std::map<ObjectId, EventPlaces>& origins,
                                          EntrySpan entries, std::int64_t events_max) {
    const LogSnapshot stored = TRY(snapshot(derived));
    TracedEvents traced;
    WrittenOffsets none;
    note_losses(stored, entries.first, none);
    traced.may_have_expired = none.may_have_expired;
    const auto add_run = [&](const log::OriginLane& lane, const log::OriginRun& run) -> Status {
        const auto source = origins.find(lane.source);
        if (source == origins.end()) return {};
        const auto bound = stored.bounds.find(lane.partition);
        const std::pair end(lane.source_partition, run.source_offset + run.count);
        for (auto at = std::ranges::lower_bound(source->second, std::pair(lane.source_partition, run.source_offset));
             at != source->second.end() && *at < end; ++at) {
            const std::int64_t offset = run.offset + (at->second - run.source_offset);
            if (bound != stored.bounds.end() && offset < bound->second.start_offset)
                traced.may_have_expired = true;
            else
                (lane.partition < 0 ? traced.dead_letters : traced.events).emplace_back(lane.partition, offset);
        }
        if (std::ssize(traced.events) + std::ssize(traced.dead_letters) <= events_max) return {};
        return make_error(Errc::too_large, "a flow has made more than ", events_max,
                          " events of these; nothing was deleted: split the DELETE, for example by time");
    };
    Status read;
    TRY(walk(derived, stored.journal, entries.first, [&](const log::JournalRecord& record) {
        if (record.kind == log::JournalKind::data && record.origins.empty() && record.index <= entries.last)
            traced.is_whole = false;
        read = log::read_origins(record.origins, add_run);
        return read.has_value();
    }));
    TRY(std::move(read));
    std::ranges::sort(traced.events);
    std::ranges::sort(traced.dead_letters);
    return traced;
}

}  // namespace weir::query
