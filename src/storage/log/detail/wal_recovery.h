// Reads a write-ahead log as it stands on disk and says what it holds, where it ends, and which files may be used
// again. Writes nothing.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/detail/wal_format.h"
#include "log/wal.h"
#include "os/disk.h"

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace weir::log::detail {

// A file that holds, or held, a part of the log.
struct LiveFile {
    std::uint32_t slot = 0;
    std::uint64_t sequence = 0;
    std::uint64_t bytes = 0;              // its length
    std::map<ShardId, LogIndex> highest;  // of the entries in it that count; absent: none

    // Entries from `index` on do not count any more: they must not pin the file.
    void supersede(ShardId shard, LogIndex index) {
        const auto found = highest.find(shard);
        if (found != highest.end() && found->second >= index) found->second = LogIndex(index.value - 1);
    }
};
struct SpareFile {
    std::uint32_t slot = 0;
    std::uint64_t bytes = 0;
    bool is_damaged = false;  // neither copy of its header checks
};
// When a mark was written: each has a higher one than all before it, in whichever file.
struct MarkTime {
    std::uint64_t boot = 0;
    std::uint64_t number = 0;
    friend auto operator<=>(const MarkTime&, const MarkTime&) = default;
};

struct Recovery {
    std::map<ShardId, RecoveredShard> shards;
    std::vector<LiveFile> files;  // oldest first; the last is the one to continue. Empty: a new log
    std::vector<SpareFile> spares;
    std::uint64_t sequence_max = 0;
    std::uint32_t slots = 0;  // all slots in use are below
    std::uint64_t boot = 0;   // the highest seen
    MarkTime last_mark;
    // Of the files, by slot, whose header has one whole copy instead of two: that one.
    std::map<std::uint32_t, FileHeader> damaged_headers;
    // Of the newest file:
    std::unique_ptr<os::File> file;
    FileHeader header;
    std::uint64_t end = 0;
    std::uint32_t crc = 0;
    std::uint64_t proven = 0;      // up to here marks prove that it was synced
    bool closed_in_peace = false;  // its last record is the mark of that
};

// Opens the files in `mode` (read or write); a folder that is not there holds no log. Errors: corrupt, unsupported, io;
// then `shards` of `out`, which comes empty, has what was read before.
Status recover(os::Disk& disk, const std::string& dir, os::OpenMode mode, Recovery& out);
// See scrub_wal(). The log ends in the file `sequence`, at `end`.
Result<WalDamage> check_files(os::Disk& disk, const std::string& dir, std::uint64_t sequence, std::uint64_t end,
                              const std::function<Status(std::uint64_t)>& pace);
// Whether something was written behind the last record that checks. Errors: io.
Result<bool> ends_broken(const Recovery& log);

}  // namespace weir::log::detail
