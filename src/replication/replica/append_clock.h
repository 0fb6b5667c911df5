// The append clock: what the leader stamps on entries. Starts from the wall clock, counts what passes, a suspended
// machine's time too, and is slewed towards the wall by at most a tenth of it. Never goes back, not over restarts
// either: a wall clock behind it is waited for by running slower. One that is an hour ahead may be a wrong reading, and
// following it could not be taken back: it is followed, in one leap, when it has said so for ten minutes.
// A start follows such a clock at once, unless other machines have still to check it, or a single node finds it more
// than a year ahead. A machine can boot with such a time, and its time service corrects it moments later.
// Owner: the admission thread, except for published_ms() and alert().
#pragma once

#include "base/clock.h"
#include "base/limits.h"
#include "log/entry.h"

#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace weir::replica {

class AppendClock {
  public:
    explicit AppendClock(Clock& clock) : clock_(clock) { begin(INT64_MIN); }
    // Once, when the log is known: `last_append_ms` of its last entry, INT64_MIN when there is none; `after_gap_ms` of
    // the last entry that came more than 30 days after the one before, so that a restart does not end the day early;
    // `leaps` of earlier lives, which the log has. `is_alone`: no other machine checks the wall clock.
    void begin(std::int64_t last_append_ms, std::int64_t after_gap_ms = INT64_MIN, std::vector<log::Leap> leaps = {},
               bool is_alone = false);

    std::int64_t now_ms();
    // What now_ms() would say, from any thread.
    std::int64_t published_ms() const {
        return (clock_.elapsed_us() + offset_us_.load(std::memory_order_relaxed)) / 1000;
    }

    // The wall clock is an hour or more away, or the last append is more than 30 days back: somebody has to look.
    bool alert() const { return alert_; }
    // While true, nothing may be expired by age: a day of append time after a gap of more than 30 days, or a wall clock
    // that is an hour ahead and not followed yet. One that is behind takes nothing from what has passed since an
    // append.
    bool expiry_paused() const { return expiry_paused_; }
    // What was appended before this is older than `age_ms` at `now_ms`. A leap is not counted as age: what came in just
    // before it, while the wall clock was ahead already, would be as old as the leap is long.
    std::int64_t older_than(std::int64_t age_ms, std::int64_t now_ms) const {
        return log::older_than(leaps_, age_ms, now_ms);
    }

    // A leap that was made since the last call, or is seen to come, or does not come after all, for the log: the next
    // life, which begins at the wall clock, must know of it, too.
    bool has_leapt() const { return made_.has_value(); }
    std::optional<log::Leap> take_leap() { return std::exchange(made_, std::nullopt); }

    static constexpr std::int64_t far_ms = 3'600'000;
    static constexpr std::int64_t settled_ms = 600'000;   // a wall clock that was ahead for so long is right
    static constexpr std::int64_t tell_every_ms = 1'000;  // of what is seen, at most
    static constexpr std::int64_t gap_ms = limits::append_gap_ms;
    static constexpr std::int64_t pause_ms = 86'400'000;
    static constexpr std::int64_t unlikely_gap_ms = 365LL * 86'400'000;  // at the start of a single node

  private:
    // Follows a wall clock that was `away_us` ahead for long enough.
    void leap(std::int64_t away_us);

    Clock& clock_;
    std::int64_t value_us_ = 0;         // epoch, microseconds
    std::int64_t seen_us_ = 0;          // of what has elapsed
    std::int64_t ahead_since_us_ = -1;  // likewise: the wall clock is an hour ahead, by about ahead_us_; -1: it is not
    std::int64_t ahead_us_ = 0;
    std::int64_t told_us_ = 0;  // to the log: how far ahead the wall clock is
    std::int64_t next_tell_us_ = INT64_MIN;
    std::vector<log::Leap> leaps_;  // oldest first
    std::optional<log::Leap> made_;
    std::int64_t last_ms_ = 0;
    std::int64_t paused_until_ms_ = INT64_MIN;  // append time
    bool expiry_paused_ = false;
    bool awaits_check_ = false;  // it began from the log, because the wall clock was far ahead and unchecked
    std::atomic<bool> alert_{false};
    std::atomic<std::int64_t> offset_us_{0};  // value - elapsed
};

}  // namespace weir::replica
