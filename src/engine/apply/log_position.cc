#include "apply/log_position.h"

#include "base/limits.h"
#include "store/database.h"

#include <algorithm>
#include <optional>

namespace weir::apply {

log::History LogPosition::history() const {
    const LogIndex end(history_end_.load(std::memory_order_acquire));  // first, so that no epoch up to it is missing
    log::History history = *shown_history_.get();
    history.end = std::max(history.end, end);
    return history;
}

void LogPosition::advance_time(std::int64_t append_ms) {
    if (last_append_ms_ != INT64_MIN && append_ms - last_append_ms_ > limits::append_gap_ms) after_gap_ms_ = append_ms;
    last_append_ms_ = std::max(last_append_ms_, append_ms);
}

void LogPosition::add_to_history(bool is_command) {
    if (history_.add(index_, term_, is_command ? std::optional(last_append_ms_) : std::nullopt))
        shown_history_.set(std::make_shared<log::History>(history_));
    history_end_.store(index_.value, std::memory_order_release);
}

AppliedRecord LogPosition::record(Format in_force) const {
    return {index_,        term_,  last_append_ms_, store::Database::engine_version(),
            after_gap_ms_, leaps_, in_force,        history_};
}

void LogPosition::restore(const AppliedRecord& record) {
    advance(record.index, record.term);
    last_append_ms_ = record.append_time_ms;
    after_gap_ms_ = record.after_gap_ms;
    leaps_ = record.leaps;
    history_ = record.history;
    shown_history_.set(std::make_shared<log::History>(history_));
    history_end_ = history_.end.value;
}

}  // namespace weir::apply
