// Up to where a stream's log may be read at one applied index: the bounds of its partitions and its journal.
//
// Readers find the gaps of DELETE and compaction in the log itself. A snapshot only says below which offset there may
// be gaps, so streams without gaps keep their fast paths.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/journal.h"
#include "log/partition.h"
#include "store/reader.h"

#include <cstdint>
#include <map>

namespace weir::query {

// What deletion and compaction have taken out of a partition (log/rewrite.h). A rewrite does not wait for readers, so
// one with an older snapshot may still meet gaps anywhere.
struct Gaps {
    std::int64_t below = 0;             // offsets from here on are dense
    std::int64_t count = 0;             // from the start on
    std::int64_t tombstones_below = 0;  // these may have been tombstones that expired ...
    LogIndex tombstones_index = {};     // ... after this entry had removed the older versions of their keys
};
// Of the partitions that have had a Remove or a Compact. Inside of the reader's snapshot. Errors: corrupt, io.
Result<std::map<PartitionNo, Gaps>> read_gaps(store::Reader& reader, ObjectId stream);

struct LogSnapshot {
    LogIndex applied;
    std::map<PartitionNo, log::ReadBound> bounds;  // of the events; the dead letters are not among them
    log::JournalState journal;
    std::map<PartitionNo, Gaps> gaps = {};
    Gaps gaps_of(PartitionNo partition) const { return gaps.contains(partition) ? gaps.at(partition) : Gaps(); }
};

// Inside of the reader's snapshot. Errors: not_found (no such stream), corrupt, io.
Result<LogSnapshot> read_log_snapshot(store::Reader& reader, ObjectId stream);

// The offsets of a batch that retention has left; none of dead letters. Gaps are among them.
log::OffsetRange kept_offsets(const log::JournalBatch& batch, const LogSnapshot& snapshot);

}  // namespace weir::query
