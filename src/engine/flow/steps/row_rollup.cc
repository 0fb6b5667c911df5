// A rollup: a row view that goes on counting the rows which its source's KEEP removes (sql::RowRollup).
//
// Its steps are the source, `map` steps, one `group`, and `map` steps. A row that expires leaves the source step's copy
// and stays in its group. Nothing can take it out of there, so the rollup ignores its window from then on.
// Only the late events of that window can still be added to it (apply/flows/late_events.cc).
// If the source is a rollup itself, its buckets are the windows.
//
//   key                name                           value
//   group step | 'b'   the bucket | the group's key   none; unless it is KEEP FOREVER
#include "flow/row_flow.h"
#include "record/time.h"
#include "record/time_math.h"
#include "stream/row_key.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::apply {

namespace {

// Returns the start of a bucket, which is a TIMESTAMP or a DATE. Nothing: its window is beyond the calendar.
std::optional<std::int64_t> start_of_bucket(const store::Value& bucket) {
    if (bucket.type == store::ValueType::text) return record::parse_time(bucket.text);
    return bucket.type == store::ValueType::integer ? std::optional(bucket.integer) : std::nullopt;
}

}  // namespace

Result<std::string> RowFlow::windowed_key(std::string_view key) {
    const std::optional<std::size_t> part = rollup()->source_part;
    if (!part) return std::string(key);
    TRY(view_key_values(*steps_[0].plan.source, key, values_, scratch_));
    return stream::row_key_from(start_of_bucket(values_.at(*part)).value_or(INT64_MAX)).append(key);
}

Status RowFlow::roll_up(Step& group, std::span<RowChange> changes) {
    if (on_source_rows_) return on_source_rows_(changes);
    return change_groups(group.plan, group.prefix, *state_, oversized_, changes, [&](RowChange&& change) -> Status {
        if (change.before.empty() != change.after.empty()) TRY(index_group(change));
        return emit(group, std::move(change));
    });
}

Status RowFlow::index_group(const RowChange& change) {
    const Step& group = steps_[rollup_step_];
    if (rollup()->keep_ms == record::retain_forever_ms) return {};
    values_.clear();
    TRY(read_row(change.after.empty() ? change.before : change.after, values_));
    const std::optional<std::int64_t> start_ms = start_of_bucket(values_.at(rollup()->part));
    if (!start_ms) return {};
    const std::string place = group.prefix + 'b', name = stream::row_key_from(*start_ms) + change.key;
    TRY(change.after.empty() ? state_->erase_name(place, name) : state_->put_name(place, name, ""));
    return {};
}

Status RowFlow::pass_source_rows(const std::string& end, const OnSourceRows& on_rows) {
    TRY(drain());
    Step& source = steps_[0];
    on_source_rows_ = on_rows;
    Status passed = for_each_item(*state_, drafts_, source.prefix, [&](StateItems::value_type& item) -> Result<bool> {
        if (!end.empty() && item.first >= end) return false;
        const auto [key, row] = key_and_row(item.second);
        if (!end.empty()) TRY(state_->erase_name(source.prefix, item.first));
        TRY(emit(source, {end.empty() ? item.first : std::string(key), std::string(row), {}}));
        return true;
    });
    if (passed) passed = drain();
    on_source_rows_ = nullptr;
    return passed;
}

Status RowFlow::expire_windows(std::int64_t before_ms) {
    if (before_ms <= progress_.expired_before_ms) return {};
    progress_.expired_before_ms = before_ms;
    return expire_rows();
}

Status RowFlow::expire_rows() {
    const Step& group = steps_[rollup_step_];
    TRY(pass_source_rows(stream::row_key_from(progress_.expired_before_ms), [&](std::span<RowChange> rows) {
        progress_.has_expired_rows = true;
        return expire_in_groups(group.plan, group.prefix, *state_, rows);
    }));
    return save_progress();
}

// Otherwise a later change of such a row would be subtracted from a group that no longer counts it.
Status RowFlow::forget_rows_of(const std::set<std::string>& groups) {
    if (groups.empty()) return {};
    return pass_source_rows({}, [&](std::span<RowChange> rows) -> Status {
        for (const RowChange& row : rows) {
            values_.clear();
            TRY(read_row(row.before, values_));
            const sql::RowStep& step = steps_[rollup_step_].plan;
            if (std::ranges::any_of(stream::key_spellings(key_of_columns(values_, step.keys), step.members),
                                    [&groups](const std::string& key) { return groups.contains(key); }))
                TRY(state_->erase_name(steps_[0].prefix, row.key));
        }
        return {};
    });
}

Result<std::int64_t> RowFlow::bucket_of(std::int64_t ms) {
    const store::Value time = store::Value::of(ms);
    constexpr std::array<std::uint32_t, 1> first_row{};
    store::Evaluated bucket;
    TRY(bucket_->evaluate_values({&time, 1}, first_row, bucket));
    return bucket.values[0].type == store::ValueType::integer ? bucket.values[0].integer : INT64_MIN;
}

Status RowFlow::remove_old_groups(Step& group, std::int64_t watermark_ms) {
    if (!record::is_calendar_time(watermark_ms) || rollup()->keep_ms == record::retain_forever_ms) return {};
    const std::int64_t kept_from_ms = TRY(bucket_of(watermark_ms - rollup()->keep_ms));
    if (kept_from_ms <= progress_.kept_from_ms) return {};
    progress_.kept_from_ms = kept_from_ms;
    TRY(expire_windows(kept_from_ms));  // the source may still have some of them
    const std::string place = group.prefix + 'b', end = stream::row_key_from(kept_from_ms);
    return for_each_item(*state_, drafts_, place, [&](StateItems::value_type& item) -> Result<bool> {
        if (item.first >= end) return false;
        std::string key = item.first.substr(end.size());
        std::string row(TRY(state_->get_name(group.prefix + 'g' + key, "r")).value_or(""));
        TRY(state_->erase_name(place, item.first));
        TRY(erase_group(group.plan, group.prefix, key, *state_, oversized_));
        TRY(emit(group, {std::move(key), std::move(row), {}}));
        return true;
    });
}

// Buckets differ in length, so it searches for the end of the oldest one.
Status RowFlow::find_next_removal() {
    const auto oldest = TRY(state_->at_or_after_name(steps_[rollup_step_].prefix + 'b', ""));
    const std::int64_t start_ms = oldest ? stream::row_window_start(oldest->name).value_or(0) : INT64_MAX;
    if (std::exchange(oldest_bucket_ms_, start_ms) == start_ms) return {};
    removal_watermark_ms_ = INT64_MAX;
    if (!oldest || !record::is_calendar_time(start_ms)) return {};
    std::int64_t inside_ms = start_ms, beyond_ms = start_ms + (std::int64_t{1} << 48);  // 8,900 years
    while (beyond_ms - inside_ms > 1) {
        const std::int64_t middle_ms = inside_ms + (beyond_ms - inside_ms) / 2;
        (TRY(bucket_of(middle_ms)) == start_ms ? inside_ms : beyond_ms) = middle_ms;
    }
    removal_watermark_ms_ = beyond_ms + rollup()->keep_ms;
    return {};
}

}  // namespace weir::apply
