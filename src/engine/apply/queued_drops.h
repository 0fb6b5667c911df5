// Finds the committed entries that will drop or stop a flow. Apply may give up on a flow before it reaches such an
// entry, so that entry must not be refused later.
#pragma once

#include "base/result.h"
#include "log/committed.h"
#include "os/disk.h"

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

namespace weir::apply {

// Whether the last entry of `queue` has a DROP that a client waits for, and no entry can protect a relation before it.
// Only such a DROP makes it read the other entries. Errors: io, corrupt.
Result<bool> may_drop_early(os::Disk& disk, const std::string& wal_dir, const std::deque<log::Committed>& queue);

struct QueuedEnd {
    enum class Kind : std::uint8_t { stop, drop, drop_with_readers };
    Kind kind = Kind::stop;
    ObjectId id;
    LogIndex index;
    LogIndex from = {};  // of a stop: see log::StopFlow
};

struct QueuedEnds {
    LogIndex read_through;
    std::int64_t last_append_ms = INT64_MIN;
    bool may_be_protected = false;  // by an entry that was read, so no later DROP is certain
    std::vector<QueuedEnd> all = {};

    // Reads the entries of `queue` after `read_through`. Errors: io, corrupt.
    Status read(os::Disk& disk, const std::string& wal_dir, const std::deque<log::Committed>& queue);
};

}  // namespace weir::apply
