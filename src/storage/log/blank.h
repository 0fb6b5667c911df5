// Gives up the damaged batches of a segment, and keeps all others.
//
// Readers count on dense offsets, the journal on where batches begin, and the checkpoint and the index on positions. So
// each lost event becomes a record with a null value, and each batch of those is padded to the bytes that it replaces,
// by a header `weir-lost` of its last record. Any version reads that. Other replicas would differ, so this is only for
// a single node. Any thread.
#pragma once

#include "base/result.h"
#include "log/partition.h"
#include "os/disk.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::log {

struct DamagedSegment {
    std::string dir;
    ReadBound bound;                         // of a partition that has only this segment
    OpenIndexRange tail;                     // the part without an index entry
    std::vector<std::int64_t> batch_starts;  // offsets, from the journal; ascending
};

// Writes the segment to `out`, and returns how many events are lost. `is_in_place`: `out` is the segment's own file.
// Errors: too_large (the damaged batches were compressed to less than their replacement), disk_full, io.
Result<std::int64_t> blank_damage(os::Disk& disk, const DamagedSegment& segment, os::File& out, bool is_in_place);

}  // namespace weir::log
