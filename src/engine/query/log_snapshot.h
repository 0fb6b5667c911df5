// Up to where a stream's log may be read at one applied index: the bounds of its partitions and its journal.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/journal.h"
#include "log/partition.h"
#include "store/reader.h"

#include <cstdint>
#include <map>

namespace weir::query {

struct LogSnapshot {
    LogIndex applied;
    std::map<PartitionNo, log::ReadBound> bounds;  // of the events; the dead letters are not among them
    log::JournalState journal;
};

// Inside of the reader's snapshot. Errors: not_found (no such stream), corrupt, io.
Result<LogSnapshot> read_log_snapshot(store::Reader& reader, ObjectId stream);

// Events of an entry that a cursor counts: the dead letters of the entry are not among them.
std::uint64_t events_of(const log::JournalRecord& record);
// Those of them that are still there: retention moves the start of a partition. (Of the end nothing is cut: journal and
// bounds are of one applied index.)
std::uint64_t kept_events_of(const log::JournalRecord& record, const LogSnapshot& snapshot);

}  // namespace weir::query
