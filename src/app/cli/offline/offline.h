// A data directory without its server, for the commands that look into it: doctor and inspect.
#pragma once

#include "apply/look.h"
#include "cli/console.h"

#include <cstdint>
#include <string>

namespace weir::cli {

constexpr std::uint64_t state_map_bytes = 64ull << 30;  // reserved, not used: as a server's (shard/local_shard.h)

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
