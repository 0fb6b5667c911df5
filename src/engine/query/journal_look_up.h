// Finds the log entry that stored an event, and the offsets that an entry wrote in any stream of the shard.
// Owner: one thread. Errors: not_found (no such stream, or a file was unlinked while it was read), corrupt, io.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/journal.h"
#include "log/offset_range.h"
#include "os/disk.h"
#include "query/log_snapshot.h"
#include "store/reader.h"

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::query {

// Events of one stream compare in the order of the log.
struct LoggedEvent {
    LogIndex index;
    std::uint32_t ordinal = 0;  // as in a Cursor
    PartitionNo partition = 0;
    std::int64_t offset = 0;
    std::int64_t append_ms = 0, event_time_ms = 0;
    auto operator<=>(const LoggedEvent&) const = default;
};

struct WrittenOffsets {
    std::map<PartitionNo, log::OffsetRange> ranges;
    bool may_have_expired = false;  // some of the events that were asked for
    bool has_gaps = false;          // the stream has lost events to DELETE or compaction
};

using EventPlaces = std::vector<std::pair<PartitionNo, std::int64_t>>;  // ascending, each once
struct EntrySpan {
    LogIndex first = {}, last = {};  // both are in it
};
// What a derived stream or table has made of some events. It may have deleted some of those since.
struct TracedEvents {
    EventPlaces events = {}, dead_letters = {};
    bool is_whole = true;           // false: some of its events have no trace, and may be among them
    bool may_have_expired = false;  // it may have made more, which have expired
};

// Each call reads a new snapshot, and at most one file of the journal before the place that it looks for.
class JournalLookUp {
  public:
    // `disk` outlives it.
    static Result<JournalLookUp> open(os::Disk& disk, std::string shard_dir);

    Result<LogSnapshot> snapshot(ObjectId stream);
    // Returns nothing if the event or its part of the journal is gone. The search begins at `earliest`, if that is set.
    Result<std::optional<LoggedEvent>> locate(ObjectId stream, PartitionNo partition, std::int64_t offset,
                                              LogIndex earliest = {});
    // Returns a range for each partition that the entry wrote to, including the partition of dead letters.
    Result<WrittenOffsets> written_by(ObjectId stream, LogIndex entry);
    // Returns what the entries from `first` on have appended since `since_ms`, with a range for each event partition.
    Result<WrittenOffsets> written_from(ObjectId stream, LogIndex first, std::int64_t since_ms = INT64_MIN);
    // Returns the entries in which the stream has stored these events, of which there is at least one.
    Result<EntrySpan> entries_of(ObjectId stream, const EventPlaces& events);
    // `origins` has events by their stream, and `entries` have stored them. Errors: also too_large.
    Result<TracedEvents> trace(ObjectId derived, const std::map<ObjectId, EventPlaces>& origins, EntrySpan entries,
                               std::int64_t events_max);

  private:
    using OnRecord = std::function<bool(const log::JournalRecord&)>;  // false ends the walk

    JournalLookUp(os::Disk& disk, std::string shard_dir, std::unique_ptr<store::Reader> reader)
        : disk_(&disk), shard_dir_(std::move(shard_dir)), reader_(std::move(reader)) {}
    Status walk(ObjectId stream, const log::JournalState& journal, LogIndex from, const OnRecord& on_record);

    os::Disk* disk_;
    std::string shard_dir_;
    std::unique_ptr<store::Reader> reader_;
    // Where earlier walks began or ended, so that a later one can start there. All records before such a place have a
    // lower index than its key.
    std::map<ObjectId, std::map<LogIndex, log::JournalPlace>> places_;
};

}  // namespace weir::query
