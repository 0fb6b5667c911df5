// Compares the free space of the disk with what apply has yet to write for the entries that it has applied.
//
//   plenty     rows and checkpoints are written when they are due
//   short      they are written early, and SQLite's log is emptied, so that no second copy of anything stays
//   no room    checkpoints wait, and rows too unless they fit alone; an entry that frees space is written anyway
//
// Admission leaves owed_bytes() free beside its own estimate (replica/disk_budget.h). So apply runs out of room only if
// others fill the disk, or if a flow makes much more of one request than that estimate (flows/disk_waits.cc).
//
// Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "os/disk.h"

#include <cstdint>
#include <string>
#include <utility>

namespace weir::apply {

// What is not in its final place on the disk.
struct Unwritten {
    std::uint64_t table_bytes = 0;   // rows of tables that are only in memory
    std::uint64_t state_bytes = 0;   // the state of views that is only in memory
    std::uint64_t growth_bytes = 0;  // what view.db grows by when SQLite's log is copied into it
    std::uint64_t log_bytes = 0;     // the size of that log
    std::uint64_t fed_bytes = 0;     // of the entries since the last row commit, once for each view that they changed
};

class DiskSpace {
  public:
    // Admission leaves room for state of up to this many times the size of the events.
    static constexpr std::uint64_t admitted_growth = 4;

    struct Options {
        std::string dir;
        std::uint64_t min_bytes = 0;      // what apply leaves free; 0: there is always room
        std::uint64_t reserve_bytes = 0;  // with less free space, the node refuses events
    };

    // `disk` must outlive it.
    DiskSpace(os::Disk& disk, Options options) : disk_(disk), options_(std::move(options)) {}

    // Asks the disk, and returns has_room(). A disk that does not answer has room.
    bool look(const Unwritten& unwritten);
    // These are as of the last look().
    bool has_room() const { return has_room_; }
    bool has_room_for_rows() const { return has_room_for_rows_; }
    bool rows_barely_fit(const Unwritten& unwritten) const {
        return free_bytes_ >= options_.min_bytes / 8 + bytes_for_rows(unwritten);
    }
    // Whether a build may go on. It must leave half of the reserve free, so that a DROP still fits.
    bool has_room_to_spare() const { return has_room_to_spare_; }
    bool is_short() const { return is_short_; }
    std::uint64_t free_bytes() const { return free_bytes_; }
    std::uint64_t wanted_bytes() const { return has_room_ ? 0 : needed_bytes_; }

    // The peak disk space needed to write all of this, and the state that is already handed to a checkpoint.
    std::uint64_t owed_bytes(const Unwritten& unwritten) const;
    // A row commit has written the rows for `state_bytes` of unwritten state.
    void on_rows_written(std::uint64_t state_bytes) { state_with_rows_bytes_ = state_bytes; }
    // `state_bytes` of state were spilled or collected for the next checkpoint.
    void on_state_taken(std::uint64_t state_bytes);
    void on_checkpoint_began() { storing_bytes_ = std::exchange(taken_bytes_, 0); }
    void on_checkpoint_done() { storing_bytes_ = 0; }

    // A request waits for the space that writing early gives back.
    void want_reclaim() { is_reclaim_wanted_ = true; }
    // Whether to write early now. It says yes ten times a second at most, because a reader can keep the space short.
    bool take_reclaim_turn(std::int64_t now_us);

    // The entry at `index` frees disk space, once a checkpoint has it.
    void make_room(LogIndex index) { frees_at_ = index; }
    // Whether there is no room, and that entry comes after `index`.
    bool gets_room_after(LogIndex index) const { return !has_room_ && index < frees_at_; }

  private:
    std::uint64_t bytes_for_rows(const Unwritten& unwritten) const;

    os::Disk& disk_;
    const Options options_;
    bool has_room_ = true, has_room_for_rows_ = true, has_room_to_spare_ = true;
    bool is_short_ = false, is_reclaim_wanted_ = false;
    std::uint64_t needed_bytes_ = 0, free_bytes_ = 0;
    std::uint64_t state_with_rows_bytes_ = 0, taken_bytes_ = 0, storing_bytes_ = 0;
    std::int64_t next_reclaim_us_ = 0;
    LogIndex frees_at_;
};

}  // namespace weir::apply
