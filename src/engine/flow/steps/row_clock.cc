// The step `clock` of a row view. It passes a row on from the time at which it enters until the time at which it
// leaves.
//
//   key          name                              value
//   step | 'e'   when it enters | the row's key    the row's key and the row
//   step | 'l'   when it leaves | the row's key    the same, of the rows that have entered
//
// A row that has left is forgotten, with the group of events that it may stand for. So is one that will never leave,
// unless it is an event, which DELETE must find.
#include "base/wire.h"
#include "flow/row_flow.h"
#include "stream/row_key.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::int64_t clock_ms_max = std::int64_t{1} << 61;  // so that adding an interval cannot overflow

// A row passes while enters_ms <= now() < leaves_ms.
struct ClockStay {
    std::int64_t enters_ms = INT64_MIN, leaves_ms = INT64_MAX;
};

// Returns the whole milliseconds below and above a time, which are equal if it has no fraction.
std::pair<std::int64_t, std::int64_t> milliseconds_around(const store::Value& time, bool has_microseconds) {
    if (time.type == store::ValueType::real) {
        const double ms = std::clamp(time.real, -0x1p61, 0x1p61);
        return {static_cast<std::int64_t>(std::floor(ms)), static_cast<std::int64_t>(std::ceil(ms))};
    }
    const std::int64_t unit = has_microseconds ? 1000 : 1, rest = time.integer % unit;
    const std::int64_t ms = std::clamp(time.integer / unit, -clock_ms_max, clock_ms_max);
    return {rest < 0 ? ms - 1 : ms, rest > 0 ? ms + 1 : ms};
}

Result<ClockStay> stay_of(const sql::RowStep& step, std::string_view row, std::vector<store::Value>& values) {
    values.clear();
    TRY(read_row(row, values));
    ClockStay stay;
    for (const sql::RowClockBound& bound : step.bounds) {
        const store::Value& time = values.at(bound.column);
        if (time.type != store::ValueType::integer && time.type != store::ValueType::real) return ClockStay{0, 0};
        const auto [below_ms, above_ms] = milliseconds_around(time, bound.has_microseconds);
        const std::int64_t turns_ms = (bound.is_later == bound.is_strict ? above_ms : below_ms + 1) - bound.offset_ms;
        if (bound.is_later) stay.leaves_ms = std::min(stay.leaves_ms, turns_ms);
        if (!bound.is_later) stay.enters_ms = std::max(stay.enters_ms, turns_ms);
    }
    return stay;
}

std::string timed_name(std::int64_t ms, std::string_view key) {
    return stream::row_key_from(ms).append(key);
}

std::int64_t time_of_name(std::string_view name) {
    return stream::row_window_start(name).value_or(0);
}

}  // namespace

// The group's time is a part of its key, so a later event of it can only leave at once too.
Status RowFlow::end_group(const Step& clock, std::string_view key) {
    if (!clock.plan.ends_group) return {};
    const Step& group = steps_[*clock.plan.ends_group];
    return erase_group(group.plan, group.prefix, std::string(key), *state_, oversized_);
}

// It goes by where the row is stored, because the clock may have moved since it came.
Result<bool> RowFlow::take_from_clock(Step& step, const std::string& key, const std::string& row) {
    const ClockStay stay = TRY(stay_of(step.plan, row, values_));
    if (stay.enters_ms >= stay.leaves_ms) return false;
    if (stay.enters_ms != INT64_MIN && TRY(state_->erase_name(step.prefix + 'e', timed_name(stay.enters_ms, key))))
        return false;
    if (stay.leaves_ms == INT64_MAX && !step.plan.only_grows) return true;
    return state_->erase_name(step.prefix + 'l', timed_name(stay.leaves_ms, key));
}

Result<bool> RowFlow::give_to_clock(Step& step, std::string_view key, std::string_view row) {
    const ClockStay stay = TRY(stay_of(step.plan, row, values_));
    if (stay.enters_ms >= stay.leaves_ms || stay.leaves_ms <= progress_.clock_ms) {
        TRY(end_group(step, key));
        return false;
    }
    const bool has_entered = stay.enters_ms <= progress_.clock_ms;
    if (has_entered && stay.leaves_ms == INT64_MAX && !step.plan.only_grows) return true;
    TRY(state_->put_name(step.prefix + (has_entered ? 'l' : 'e'),
                         timed_name(has_entered ? stay.leaves_ms : stay.enters_ms, key), with_key(key, row)));
    return has_entered;
}

Status RowFlow::change_clock(Step& step, std::span<RowChange> changes) {
    for (RowChange& change : changes) {
        if (!change.before.empty() && !TRY(take_from_clock(step, change.key, change.before))) change.before.clear();
        if (!change.after.empty() && !TRY(give_to_clock(step, change.key, change.after))) change.after.clear();
        TRY(emit(step, std::move(change)));
    }
    return {};
}

Status RowFlow::follow_clock(Step& step) {
    for (const char list : {'l', 'e'}) {
        const std::string place = step.prefix + list;
        TRY(for_each_item(*state_, drafts_, place, [&](StateItems::value_type& item) -> Result<bool> {
            if (time_of_name(item.first) > progress_.clock_ms) return false;
            TRY(state_->erase_name(place, item.first));
            const auto [key, row] = key_and_row(item.second);
            if (list == 'l') TRY(end_group(step, key));
            if (list == 'l') TRY(emit(step, {std::string(key), std::string(row), {}}));
            if (list == 'e' && TRY(give_to_clock(step, key, row)))
                TRY(emit(step, {std::string(key), {}, std::string(row)}));
            return true;
        }));
    }
    return {};
}

Result<std::int64_t> RowFlow::next_due_ms(const Step& step) {
    std::int64_t due_ms = INT64_MAX;
    for (const char list : {'l', 'e'})
        if (const auto first = TRY(state_->at_or_after_name(step.prefix + list, "")))
            due_ms = std::min(due_ms, time_of_name(first->name));
    return due_ms;
}

Status RowFlow::for_each_timed(Step& step, const std::function<Status(RowChange&& item)>& on_item) {
    for (const char list : {'l', 'e'}) {
        TRY(for_each_item(*state_, drafts_, step.prefix + list, [&](StateItems::value_type& item) -> Result<bool> {
            const auto [key, row] = key_and_row(item.second);
            TRY(on_item({std::string(key), std::string(row), {}}));
            return true;
        }));
    }
    return {};
}

Status RowFlow::forget_events(ObjectId stream, const IsRemoved& is_removed) {
    for (const Step& source : steps_) {
        Step* const clock =
            source.plan.source != nullptr && source.plan.source->id == stream ? keeper_of(source) : nullptr;
        if (clock == nullptr || clock->plan.kind != sql::RowStep::Kind::clock || !clock->plan.only_grows) continue;
        const std::size_t rank = source.plan.window.kind == sql::WindowKind::none ? 1 : 2;  // in an event's key
        TRY(for_each_timed(*clock, [&](RowChange&& event) -> Status {
            const std::string key = stream::row_key_from(0) + event.key;
            if (!stream::row_key_values(key, values_, scratch_) || values_.size() < rank + 2)
                return Error{Errc::corrupt, "the key of an event in the state of a view is malformed"};
            if (!is_removed(partition_of_rank(values_[rank].integer), values_[rank + 1].integer)) return {};
            return change_clock(*clock, {&event, 1});
        }));
    }
    return drain();
}

}  // namespace weir::apply
