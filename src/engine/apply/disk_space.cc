#include "apply/disk_space.h"

#include "obs/log.h"

#include <algorithm>

namespace weir::apply {
namespace {

constexpr std::uint64_t disk_copies_of_rows = 2;   // SQLite's log and view.db
constexpr std::uint64_t disk_copies_of_state = 3;  // drafts and the state store, whose pages are two thirds full
// No space was reserved for state beyond DiskSpace::admitted_growth, and a write that runs out of space cannot be
// abandoned. So such state is assumed to become the most wasteful kind of rows, which overflow their pages.
constexpr std::uint64_t more_copies_of_unadmitted_rows = 4;
constexpr std::int64_t reclaim_every_us = 100'000;

}  // namespace

bool DiskSpace::look(const Unwritten& unwritten) {
    const auto free_bytes = disk_.free_bytes(options_.dir);
    free_bytes_ = free_bytes ? free_bytes.value() : UINT64_MAX;
    if (options_.min_bytes == 0) return true;
    const std::uint64_t for_rows = options_.min_bytes + bytes_for_rows(unwritten);
    has_room_for_rows_ = free_bytes_ >= for_rows;
    // State that is already handed to a checkpoint does not count, because waiting would not stop that write.
    needed_bytes_ = for_rows + disk_copies_of_state * unwritten.state_bytes;
    // Twice as much leaves room for a replay, which writes everything since the last checkpoint again.
    const std::uint64_t unsettled = owed_bytes(unwritten) + unwritten.log_bytes;
    is_short_ = unsettled >= options_.min_bytes / 4 && free_bytes_ < options_.reserve_bytes + 2 * unsettled;
    // Retention waits for a build. If a build stopped as early as ingest does, each would wait for the other.
    has_room_to_spare_ = free_bytes_ >= options_.reserve_bytes / 2 + owed_bytes(unwritten);
    if (const bool room = free_bytes_ >= needed_bytes_; std::exchange(has_room_, room) != room) {
        obs::log(room ? obs::Level::info : obs::Level::error, room ? "apply_goes_on" : "apply_waits_for_disk",
                 {{"dir", options_.dir}, {"min_free_bytes", std::to_string(needed_bytes_)}});
    }
    return has_room_;
}

// The rows of a view are about as large as its state.
std::uint64_t DiskSpace::bytes_for_rows(const Unwritten& unwritten) const {
    const std::uint64_t view_bytes = unwritten.state_bytes - std::min(unwritten.state_bytes, state_with_rows_bytes_);
    const std::uint64_t unadmitted_bytes = view_bytes - std::min(view_bytes, admitted_growth * unwritten.fed_bytes);
    return unwritten.growth_bytes + disk_copies_of_rows * (unwritten.table_bytes + view_bytes) +
           more_copies_of_unadmitted_rows * unadmitted_bytes;
}

std::uint64_t DiskSpace::owed_bytes(const Unwritten& unwritten) const {
    return bytes_for_rows(unwritten) + disk_copies_of_state * (unwritten.state_bytes + taken_bytes_ + storing_bytes_);
}

void DiskSpace::on_state_taken(std::uint64_t state_bytes) {
    taken_bytes_ += state_bytes;
    state_with_rows_bytes_ = 0;
}

bool DiskSpace::take_reclaim_turn(std::int64_t now_us) {
    if ((!is_short_ && !is_reclaim_wanted_) || now_us < next_reclaim_us_) return false;
    next_reclaim_us_ = now_us + reclaim_every_us;
    is_reclaim_wanted_ = false;
    return true;
}

}  // namespace weir::apply
