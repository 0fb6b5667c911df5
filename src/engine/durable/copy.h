// Lays out a shard's files as of one checkpoint, in a folder beside them: what another node, or a backup, gets.
//
// The result is what a crash right after that checkpoint would leave, so the usual recovery opens it. Segments,
// journals and dedup runs only grow or never change, and are linked; recovery cuts what they have beyond the
// checkpoint. view.db and the state store change in place, and are copied while the next checkpoint waits. Apply goes
// on.
#pragma once

#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "definitions/copy_point.h"
#include "os/disk.h"

#include <functional>
#include <string>
#include <vector>

namespace weir::apply {

// An empty file in the shard's folder, while its stores hold bytes of what is gone (purge.h). A copy takes it along.
constexpr std::string_view leftovers_file = "purge.due";

struct CopyOrder {
    os::Disk* disk = nullptr;  // one that does not wait for room
    std::string dir;           // new; on the file system of the shard
    LogIndex at_least;         // committed already
    // On the thread that runs the checkpoint. Nothing in `dir` is synced. Errors: disk_full, io, corrupt.
    std::function<void(Result<CopyPoint>)> done;
    bool has_rows = true;  // false: without view.db
};

// The part of an order that runs right after its checkpoint, before anything that the checkpoint lists can be unlinked.
// `write_rows`: of store::Database::pin_copy().
Status lay_out_copy(const CopyOrder& order, const std::string& shard_dir, const std::function<Status()>& write_rows);

// The files below `dir` whose names are like a shard's, as paths relative to it. A missing folder has none.
Result<std::vector<std::string>> files_below(os::Disk& disk, const std::string& dir);
// Whether `path` could be one of those. Such a path cannot lead out of its folder.
bool is_shard_path(std::string_view path);

}  // namespace weir::apply
