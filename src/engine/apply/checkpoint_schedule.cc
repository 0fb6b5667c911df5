#include "apply/checkpoint_schedule.h"

#include "base/check.h"

namespace weir::apply {

void CheckpointSchedule::begin(LogIndex index, std::uint64_t state_bytes, std::int64_t now_us) {
    CHECK(!is_running_);
    small_count_ = !is_wanted_ && log_bytes_ < small_bytes_max ? small_count_ + 1 : 0;
    is_wanted_ = has_change_ = false;
    is_running_ = true;
    newest_ = index;
    log_bytes_ = 0;
    state_bytes_ = state_bytes;
    began_us_ = now_us;
}

void CheckpointSchedule::done(LogIndex index) {
    CHECK(is_running_);
    CHECK(index == newest_);
    is_running_ = false;
    durable_ = index;
}

}  // namespace weir::apply
