// `weir backup create|verify|restore`. A backup is a copy of the shard (shard/copy.h) in a folder of its own.
// With several shards, the folder has one such backup for each: shard-0, shard-1, and last the file `shards` that
// lists them.
#pragma once

#include "cli/client/client.h"
#include "cli/console.h"

#include <string>

namespace weir::cli {

// Of a running server, on this machine or another, with an admin key. `dir` is new, empty, or holds an interrupted
// backup, which is continued.
Exit run_backup_create(const Console& console, Client& client, const std::string& dir);
// Reads every file, and compares it with its checksum. Exit code 1: interrupted or damaged.
Exit run_backup_verify(const Console& console, const std::string& dir);
// Makes the data directory of a single node. `data_dir` must not hold a node's data. `holds_format`: a backup of
// format 2 stays one, and so its log keeps its number. `rejoins`: the other shards take a restored shard 0 for theirs.
Exit run_backup_restore(const Console& console, const std::string& dir, const std::string& data_dir, bool holds_format,
                        bool rejoins = false);

}  // namespace weir::cli
