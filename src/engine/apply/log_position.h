// How far apply has come in the log: the last entry, its term and its time, and the history that led there.
// Owner: the apply thread, except for history().
#pragma once

#include "base/format.h"
#include "base/ids.h"
#include "durable/checkpoint.h"
#include "log/entry.h"
#include "log/history.h"
#include "os/snapshot.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

namespace weir::apply {

class LogPosition {
  public:
    LogIndex index() const { return index_; }
    Term term() const { return term_; }
    std::int64_t last_append_ms() const { return last_append_ms_; }
    // Of the last entry that came limits::append_gap_ms after the one before it; INT64_MIN: there is none.
    std::int64_t after_gap_ms() const { return after_gap_ms_; }
    const std::vector<log::Leap>& leaps() const { return leaps_; }
    log::History history() const;  // any thread

    // An entry takes these steps in this order. Only a command has a time.
    void advance(LogIndex index, Term term) {
        index_ = index;
        term_ = term;
    }
    void advance_time(std::int64_t append_ms);
    void remember(const log::Leap& leap) { log::remember(leaps_, leap); }
    void add_to_history(bool is_command);

    AppliedRecord record(Format in_force) const;  // for a checkpoint
    void restore(const AppliedRecord& record);

  private:
    LogIndex index_;
    Term term_;
    std::int64_t last_append_ms_ = INT64_MIN, after_gap_ms_ = INT64_MIN;
    std::vector<log::Leap> leaps_;
    log::History history_;
    os::Snapshot<log::History> shown_history_{std::make_shared<log::History>()};  // as of its last epoch
    std::atomic<std::uint64_t> history_end_{0};
};

}  // namespace weir::apply
