// A node serves nobody until its data has format_served_min (base/format.h), so nothing above the shard knows an older
// format. Until then only the shard runs, and in a cluster its links: it replays the log and raises the format.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "cluster/state.h"
#include "os/disk.h"
#include "server/identity.h"

#include <string>

namespace weir::server {

// For a node with storage.hold_format, before anything is written. Every log begins in the first format, so a directory
// without data is marked as one that may have format_served_min.
// Errors: conflict (it has older data, which the setting cannot keep), io, disk_full.
Status check_held_format(os::Disk& disk, const std::string& data_dir, Identity& identity);

// Says why the format `own` is not raised to format_served_min, and what an operator can do about it. "": it only takes
// time. `state`: of this node's shard, which a single node leads.
std::string format_obstacle(Format own, const cluster::ClusterState& state, bool is_disk_full);

}  // namespace weir::server
