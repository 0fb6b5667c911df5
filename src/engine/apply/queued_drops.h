// Applier::look_ahead() stops the build of a view before its DROP is applied, so that DROP must not be refused later.
#pragma once

#include "base/result.h"
#include "log/committed.h"
#include "os/disk.h"

#include <deque>
#include <string>

namespace weir::apply {

// Whether the last entry of `queue` has a DROP that a client waits for, and no entry can protect a relation before it.
// Only such a DROP makes it read the other entries. Errors: io, corrupt.
Result<bool> may_drop_early(os::Disk& disk, const std::string& wal_dir, const std::deque<log::Committed>& queue);

}  // namespace weir::apply
