// Decides whether the disk has room for what apply has not written yet. Without room, rows and checkpoints wait, except
// for those of an entry that frees some.
//
// Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "os/disk.h"

#include <cstdint>
#include <string>
#include <utility>

namespace weir::apply {

class DiskSpace {
  public:
    // `disk` must outlive it.
    DiskSpace(os::Disk& disk, std::string dir) : disk_(disk), dir_(std::move(dir)) {}

    // Asks the disk, and returns has_room(). A disk that does not answer has room.
    bool look(std::uint64_t needed_bytes);
    // These three are as of the last look().
    bool has_room() const { return has_room_; }
    std::uint64_t free_bytes() const { return free_bytes_; }
    std::uint64_t wanted_bytes() const { return has_room_ ? 0 : needed_bytes_; }

    // The entry at `index` frees disk space, once a checkpoint has it.
    void make_room(LogIndex index) { frees_at_ = index; }
    // Whether there is no room, and that entry comes after `index`.
    bool gets_room_after(LogIndex index) const { return !has_room_ && index < frees_at_; }

  private:
    os::Disk& disk_;
    const std::string dir_;
    bool has_room_ = true;
    std::uint64_t needed_bytes_ = 0, free_bytes_ = 0;
    LogIndex frees_at_;
};

}  // namespace weir::apply
