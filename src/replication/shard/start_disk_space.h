// Room for a start on a full disk, kept as a file: <data>/weir.reserve. SQLite cannot open a database, not even to read
// it, without writing beside it, so a node that others have left no byte could not come up to say so.
//
// Owner: one thread at a time.
#pragma once

#include "os/disk.h"

#include <cstdint>
#include <string>

namespace weir::shard {

class StartDiskSpace {
  public:
    // `free_bytes_min`: what must stay free beside the file.
    StartDiskSpace(os::Disk& disk, std::string data_dir, std::uint64_t bytes, std::uint64_t free_bytes_min)
        : disk_(disk), dir_(std::move(data_dir)), bytes_(bytes), free_bytes_min_(free_bytes_min) {}

    // Before a start writes: the file goes where less than its size is free.
    void give();
    // Now and then, while the node runs: makes it (again) once there is room. It is not made while the disk is full.
    void keep();

  private:
    std::string path() const { return dir_ + "/weir.reserve"; }

    os::Disk& disk_;
    std::string dir_;
    std::uint64_t bytes_, free_bytes_min_;
    bool is_kept_ = false;
};

}  // namespace weir::shard
