// What a stream has lost. Offsets alone cannot tell: a mirrored Kafka topic can begin at any offset and have gaps, and
// offsets that never had a record here are no loss.
#pragma once

#include "log/partition.h"
#include "os/disk.h"

#include <cstdint>
#include <string>

namespace weir::apply {

struct StreamProgress;

// Says whether events of a stream have expired or were deleted, from format 7 on. If a stream has no row here, readers
// infer both from its offsets.
constexpr const char* lost_offsets_ddl =
    "CREATE TABLE IF NOT EXISTS _lost_offsets(stream INTEGER PRIMARY KEY, has_expired INTEGER NOT NULL, has_deletions "
    "INTEGER NOT NULL)";

// The value of StreamProgress::removed_time_ms when partitions may begin above offset 0, but no event was removed.
constexpr std::int64_t nothing_removed_ms = INT64_MIN + 1;

// Whether the stream has lost its oldest events, and some of them may have been in this partition.
bool has_lost_start(const StreamProgress& stream, const log::PartitionState& partition);

// Counts one partition's gaps from its start on. If a Trim has put the start among the gaps of a segment, only the file
// tells how many are left. Each trimmed part is read once. Owner: the apply thread.
class GapCounter {
  public:
    // Counts too few if the file cannot be read, because damage must not stop apply.
    std::int64_t count(os::Disk& disk, const std::string& dir, const log::PartitionState& state);

  private:
    log::SegmentName segment_ = {};
    std::int64_t read_to_ = 0, records_ = 0;  // the segment has so many records below that offset
};

}  // namespace weir::apply
