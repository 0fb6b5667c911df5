// Decides when the next checkpoint begins, and knows the indexes of the last ones. Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/limits.h"

#include <cstdint>

namespace weir::apply {

class CheckpointSchedule {
  public:
    // `log_bytes_max`: a checkpoint is due once a start would have to apply so much again.
    explicit CheckpointSchedule(std::uint64_t log_bytes_max) : log_bytes_max_(log_bytes_max) {}

    void restore(LogIndex index) { durable_ = index; }
    void restart_timer(std::int64_t now_us) { began_us_ = now_us; }

    void want() { is_wanted_ = true; }
    // For a change that is not in the log, such as the progress of a build or a repaired run.
    void note_change() { has_change_ = true; }
    void add_log_bytes(std::uint64_t bytes) { log_bytes_ += bytes; }

    LogIndex durable() const { return durable_; }
    LogIndex newest() const { return newest_; }  // of the running checkpoint, or of the last one since the start
    bool is_running() const { return is_running_; }
    bool has_change() const { return has_change_; }
    bool is_current(LogIndex applied) const { return durable_ == applied && !has_change_ && !is_running_; }
    std::int64_t began_us() const { return began_us_; }
    std::uint64_t running_bytes() const { return is_running_ ? state_bytes_ : 0; }  // of the state of views
    bool is_due(std::int64_t now_us, std::int64_t every_us) const {
        return is_wanted_ || log_bytes_ >= log_bytes_max_ || now_us - began_us_ >= every_us;
    }
    // Whether the last few checkpoints had almost nothing to write, and the next one will not have more.
    bool is_quiet() const { return small_count_ >= quiet_after_count && log_bytes_ < small_bytes_max && !has_change_; }

    void begin(LogIndex index, std::uint64_t state_bytes, std::int64_t now_us);
    void done(LogIndex index);

  private:
    static constexpr std::uint64_t quiet_after_count = 4, small_bytes_max = 64 * limits::kib;

    const std::uint64_t log_bytes_max_;
    LogIndex durable_, newest_;
    bool is_wanted_ = false, is_running_ = false, has_change_ = false;
    std::uint64_t log_bytes_ = 0;    // applied since the last checkpoint began
    std::uint64_t state_bytes_ = 0;  // the state of views that the last checkpoint writes
    std::uint64_t small_count_ = 0;  // consecutive small checkpoints that began without want()
    std::int64_t began_us_ = 0;
};

}  // namespace weir::apply
