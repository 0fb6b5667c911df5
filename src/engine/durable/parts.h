// Do the parts of a shard belong together? The write-ahead log, the state store and SQLite are moved on in a fixed
// order, so each pair of them tells when one was lost or is of another time. A start asks before it changes a file
// (durable/look.h), and `weir doctor` asks the same.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "os/disk.h"

#include <string>

namespace weir::apply {

struct Parts {
    std::string dir;  // of the shard: view.db, state/
    std::string wal_dir;
    LogIndex log_end;          // log::RecoveredShard::last_index()
    LogIndex log_checkpoint;   // that the log was cut at
    LogIndex checkpoint;       // of the state store; 0: it has none
    LogIndex rows;             // of view.db; 0: it has none
    std::string engine;        // SQLite's version, of the checkpoint
    bool has_views = false;    // that run: what stands behind the checkpoint would be evaluated again
    bool is_restored = false;  // from the archive, and it has made no checkpoint since
};

// A restore from the archive leaves this file in the shard's folder. It has the index of the base's checkpoint.
constexpr const char* restored_file = "restored.index";
// Returns whether that file names `checkpoint`.
bool is_restored_at(os::Disk& disk, const std::string& shard_dir, LogIndex checkpoint);

// What to do about the errors of the two below. Their details say what is wrong alone.
constexpr const char* lost_part_advice =
    "restore the data directory from a backup, or start with a new --data directory and send the events again";
constexpr const char* other_engine_advice =
    "start the previous version again and stop it with SIGTERM (so that it writes a checkpoint), then start this one";

// Errors: corrupt (one part is behind another that cannot be ahead of it).
Status check_parts_agree(const Parts& parts);

// What an expression means is part of the log's meaning, and SQLite says what it means. Entries that one version has
// applied and another would apply again might give another state than the rows that stand there. A stop in peace leaves
// nothing to apply again; then the version may change. After a restore it may too, because the old version may be
// gone with its machines. Errors: unsupported.
Status check_engine(const Parts& parts);

// Both, for a start: the errors' details say what to do, too.
Status may_start(const Parts& parts);

}  // namespace weir::apply
