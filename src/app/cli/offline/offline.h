// A data directory without its server, for the commands that work on it: doctor, inspect and force-reconfigure.
#pragma once

#include "cli/console.h"
#include "durable/look.h"
#include "os/real_disk.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::cli {

constexpr std::uint64_t state_map_bytes = 64ull << 30;  // reserved, not used: as a server's (shard/local_shard.h)

// Makes the stopped node of `data_dir` the only voter, with its whole log. Unless `is_confirmed`, it only prints where
// that log ends and what would happen, and the exit code is 6.
Exit run_force_reconfigure(const Console& console, const std::string& data_dir, bool is_confirmed);

// For all who only look into a data directory. Errors: not_found (it is none: nothing is made in it), conflict (a
// server holds it: its pid is in detail), io.
Result<os::DirLock> share_data_dir(os::Disk& disk, const std::string& data_dir);

// Of a key of the state store: a letter, and 8 bytes at least.
ObjectId id_in_key(std::string_view key);

// Says why, and what to do; for programs too, where they want JSON: the command has written nothing else.
Exit tell_unlocked(const Console& console, const Error& why);

// What lets a command look that was kept from it: by files that it may not read, or by a folder for its copies that
// takes none. Nothing is known of the data then. "" where `why` is about them.
std::string advice_to_look(const Error& why);

// Removes a folder where this process ends before it has done so: a signal strikes within long calls of SQLite and
// LMDB, which look at no flag. It is a small process beside this one. Make it before the folder, which goes first then.
// Only where there is one thread.
class TempCleaner {
  public:
    TempCleaner() = default;
    TempCleaner(const TempCleaner&) = delete;
    TempCleaner& operator=(const TempCleaner&) = delete;
    ~TempCleaner();
    void watch(const os::TempFolder& folder);  // once

  private:
    int pid_ = -1;
};

// Takes room for the locks of a state store that is opened next in `dir`, a folder below TMPDIR: LMDB writes them
// through a map, and where the disk is full just then that ends the process. Errors: disk_full, io.
Status take_lock_disk_space(os::Disk& disk, const std::string& dir);

// Reads all of the state store in a child process: LMDB maps its file and believes it, so a page that was cut off or
// overwritten ends the process that reads it. Only where there is one thread. Errors: corrupt, disk_full, io.
Status try_state(os::Disk& disk, const std::string& dir);

}  // namespace weir::cli
