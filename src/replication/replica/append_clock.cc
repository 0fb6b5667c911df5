#include "replica/append_clock.h"

#include <algorithm>
#include <cstdlib>

namespace weir::replica {

void AppendClock::begin(std::int64_t last_append_ms, std::int64_t after_gap_ms, std::vector<log::Leap> leaps,
                        bool is_alone) {
    seen_us_ = clock_.elapsed_us();
    const bool is_unchecked = clock_.is_wall_unchecked();  // first: a check may correct the reading
    const std::int64_t read_ms = clock_.wall_ms();
    awaits_check_ = is_unchecked && last_append_ms != INT64_MIN && read_ms - last_append_ms >= far_ms;
    const bool is_unlikely = is_alone && last_append_ms != INT64_MIN && read_ms - last_append_ms > unlikely_gap_ms;
    const std::int64_t wall_ms = awaits_check_ || is_unlikely ? last_append_ms : read_ms;
    last_ms_ = std::max(last_append_ms, wall_ms);
    value_us_ = last_ms_ * 1000;
    ahead_since_us_ = -1;
    paused_until_ms_ = INT64_MIN;
    leaps_ = std::move(leaps);
    told_us_ = 0;
    made_.reset();
    if (!leaps_.empty() && leaps_.back().to_ms > last_append_ms) {
        // The earlier life only saw it. This start has followed it, or the wall clock was put back.
        const std::int64_t jump_ms = last_ms_ - last_append_ms, seen_ms = leaps_.back().by_ms;
        made_ = {last_ms_, jump_ms > seen_ms / 2 ? std::min(jump_ms, seen_ms) : 0};
        leaps_.pop_back();
        log::remember(leaps_, *made_);
    }
    // Some wall clock was wrong, and was followed: by an earlier life, or at its start.
    if (last_append_ms >= wall_ms + far_ms) leaps_.push_back({last_append_ms, last_append_ms - wall_ms});
    if (after_gap_ms != INT64_MIN) paused_until_ms_ = after_gap_ms + pause_ms;
    if (last_append_ms != INT64_MIN && wall_ms - last_append_ms > gap_ms) paused_until_ms_ = last_ms_ + pause_ms;
    alert_ = expiry_paused_ = last_ms_ < paused_until_ms_;
    offset_us_ = value_us_ - seen_us_;
}

std::int64_t AppendClock::now_ms() {
    if (awaits_check_ && !clock_.is_wall_unchecked()) {
        const std::int64_t told_us = told_us_;  // the log must hear that this leap does not come
        const std::optional<log::Leap> made = made_;
        begin(last_ms_, paused_until_ms_ == INT64_MIN ? INT64_MIN : paused_until_ms_ - pause_ms, std::move(leaps_));
        told_us_ = told_us;
        made_ = made;
    }
    const std::int64_t elapsed_us = clock_.elapsed_us();
    const std::int64_t passed_us = std::max<std::int64_t>(0, elapsed_us - seen_us_);
    seen_us_ = elapsed_us;
    value_us_ += passed_us;
    std::int64_t away_us = clock_.wall_ms() * 1000 - value_us_;
    if (away_us < far_ms * 1000) {
        ahead_since_us_ = -1;
        value_us_ += std::clamp(away_us, -passed_us / 10, passed_us / 10);
    } else if (ahead_since_us_ < 0 || std::abs(away_us - ahead_us_) >= far_ms * 1000) {
        ahead_since_us_ = elapsed_us;  // another distance is another reading
        ahead_us_ = away_us;
    } else if (elapsed_us - ahead_since_us_ >= settled_ms * 1000) {
        leap(away_us);
        away_us = 0;
    }
    const std::int64_t seen_us = ahead_since_us_ >= 0 ? away_us : 0;
    if (std::abs(seen_us - told_us_) >= far_ms * 1000 && elapsed_us >= next_tell_us_) {
        made_ = {(value_us_ + seen_us) / 1000, seen_us / 1000};
        told_us_ = seen_us;
        next_tell_us_ = elapsed_us + tell_every_ms * 1000;
    }
    offset_us_ = value_us_ - elapsed_us;
    last_ms_ = std::max(last_ms_, value_us_ / 1000);
    expiry_paused_ = ahead_since_us_ >= 0 || last_ms_ < paused_until_ms_;
    alert_ = expiry_paused_ || std::abs(away_us) >= far_ms * 1000;
    return last_ms_;
}

void AppendClock::leap(std::int64_t away_us) {
    value_us_ += away_us;
    awaits_check_ = false;
    ahead_since_us_ = -1;
    told_us_ = 0;
    made_ = {value_us_ / 1000, away_us / 1000};
    if (made_->by_ms > gap_ms) paused_until_ms_ = made_->to_ms + pause_ms;  // as a restart would have it
    log::remember(leaps_, *made_);
}

}  // namespace weir::replica
