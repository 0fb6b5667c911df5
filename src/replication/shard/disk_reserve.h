// Room that a node keeps for getting out of a full disk: bytes in the file <data>/weir.reserve, and inodes as empty
// files in <data>/weir.inodes. A start needs it, because SQLite cannot open a database without writing beside it. So
// does a DROP, which frees nothing until its entry, its rows and a checkpoint are written.
//
// Another program may take whatever is given up. So the last quarter is only for a start and for a user's statement,
// and is taken back from any free space.
//
// Any thread may call it. If two calls overlap, the reserve may be smaller or larger for a while.
#pragma once

#include "log/entry.h"
#include "os/disk.h"

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

namespace weir::shard {

// Whether applying the entry can remove files, or make retention do so.
bool frees_disk_space(const log::Entry& entry);
// Like frees_disk_space(), but ignores retention, which is logged every few seconds.
bool is_drop_by_user(const log::Entry& entry);

class DiskReserve {
  public:
    // `free_bytes_min`: what must stay free beside the reserve.
    DiskReserve(os::Disk& disk, std::string data_dir, std::uint64_t bytes, std::uint64_t free_bytes_min)
        : disk_(disk), dir_(std::move(data_dir)), bytes_(bytes), free_bytes_min_(free_bytes_min) {}

    // Before a start writes: all of it goes if less than its size is free.
    void give();
    // After a write found no room. Only a part goes, because whoever filled the disk may take what is left over.
    // False: nothing is left.
    bool give_part(bool is_for_statement);
    // Now and then, while the node runs: makes it whole again once there is room.
    void keep();
    // The same for as much of the last quarter as fits, while no statement needs it.
    void keep_last_parts();

  private:
    std::string path() const { return dir_ + "/weir.reserve"; }
    std::string inodes_dir() const { return dir_ + "/weir.inodes"; }
    Status take(std::uint64_t bytes);
    std::uint64_t held_bytes();

    os::Disk& disk_;
    std::string dir_;
    std::uint64_t bytes_, free_bytes_min_;
    std::atomic<bool> is_kept_{false};
};

}  // namespace weir::shard
