#include "stream/detail/picked_rows.h"

#include <algorithm>
#include <iterator>

namespace weir::stream::detail {

Status PickedRows::pick(const PartitionRows& input, const Watermarks& watermarks, PartitionWatermark& watermark,
                        ViewCounts& counts, std::vector<LateRow>& late) {
    const std::vector<std::int64_t>& event_time = input.columns->event_time_ms;
    const std::size_t count = input.rows.size();
    const auto [with_positions, with_second] = wants_;
    const bool has_where = where_ != nullptr;
    rows.clear();
    starts_ms.clear();
    times_ms.clear();
    offsets.clear();
    second.clear();
    rows.reserve(count);
    starts_ms.reserve(count);
    input_ = input;
    if (has_where) TRY(where_->evaluate(*input.columns, input.rows, passes_));
    if (has_where) list_failures(passes_, input.rows);

    // The first window of the pane closes first.
    std::int64_t first_closes = pane_.windows.empty() ? 0 : closes_at(pane_.windows.front());
    std::int64_t now = watermarks.of(watermark);
    const std::int64_t reached_max = input.trusts_clocks ? INT64_MAX : input.append_time_ms;
    const MissingTimes missing = windows_.is_all_time() ? MissingTimes() : input.missing_times.value_or(MissingTimes());
    std::span<const std::uint8_t> has_time;
    if (missing.null_column >= 0)
        has_time = input.columns->columns[static_cast<std::size_t>(missing.null_column)].present;
    std::uint64_t filtered = 0;
    std::uint64_t late_count = 0;
    for (std::size_t i = 0; i < count; ++i) {
        const std::uint32_t row = input.rows[i];
        const bool is_stamped = record::is_stamped(event_time[row]);
        const std::int64_t e = is_stamped ? input.append_time_ms : event_time[row];
        if (has_where && passes_.values[i].integer == 0) {
            ++filtered;
        } else {
            // Rows come mostly in order: the division is skipped while they stay in one pane.
            if (e < pane_.from_ms || e >= pane_.to_ms) {
                windows_.find_pane(e, pane_);
                first_closes = closes_at(pane_.windows.front());
            }
            const std::int64_t offset = input.base_offset + static_cast<std::int64_t>(i);
            auto window = pane_.windows.cbegin();
            const auto end = pane_.windows.cend();
            if (first_closes <= now) {
                while (window != end && closes_at(*window) <= now)
                    ++window;
                ++late_count;
                late.push_back({input.partition, offset, row, pane_.windows.front().start_ms, e,
                                static_cast<std::uint32_t>(window - pane_.windows.cbegin())});
            }
            for (; window != end; ++window) {
                rows.push_back(row);
                starts_ms.push_back(window->start_ms);
                if (with_positions) {
                    times_ms.push_back(e);
                    offsets.push_back(offset);
                }
                if (with_second) second.push_back(window->end_ms <= now ? 1 : 0);
            }
        }
        if ((!has_time.empty() && has_time[row] == 0) || (missing.shows_arrival && e == input.append_time_ms)) {
            watermark.arrived_ms = input.append_time_ms;
            continue;
        }
        if (input.missing_times) watermark.has_own_times = true;
        if (const std::int64_t reached = std::min(e, reached_max);
            reached > watermark.max_event_time_ms || !watermark.any) {
            watermark.any = true;
            watermark.max_event_time_ms = reached;
            now = watermarks.of(watermark);
        }
    }
    counts.seen += count;
    counts.filtered += filtered;
    counts.late += late_count;
    counts.windowed += count - filtered - late_count;
    return {};
}

void PickedRows::list_failures(const store::Evaluated& evaluated, std::span<const std::uint32_t> some) const {
    auto at = input_.rows.begin();
    for (const store::Evaluated::Failure& failure : evaluated.failures) {
        at = std::find(at, input_.rows.end(), some[failure.row]);
        record::count_omission({failure.why, {}, input_.partition, input_.base_offset + (at - input_.rows.begin())});
    }
}

Status PickedRows::pick_again(const PartitionRows& input) {
    input_ = input;
    rows.clear();
    starts_ms.clear();
    times_ms.clear();
    offsets.clear();
    if (where_ != nullptr) TRY(where_->evaluate(*input.columns, input.rows, passes_));
    for (std::size_t i = 0; i < input.rows.size(); ++i) {
        if (where_ != nullptr && passes_.values[i].integer == 0) continue;
        const std::int64_t own_ms = input.columns->event_time_ms[input.rows[i]];
        const std::int64_t e = record::is_stamped(own_ms) ? input.append_time_ms : own_ms;
        if (e < pane_.from_ms || e >= pane_.to_ms) windows_.find_pane(e, pane_);
        for (const WindowBounds& window : pane_.windows) {
            rows.push_back(input.rows[i]);
            starts_ms.push_back(window.start_ms);
            if (!wants_.positions) continue;
            times_ms.push_back(e);
            offsets.push_back(input.base_offset + static_cast<std::int64_t>(i));
        }
    }
    second.assign(wants_.second ? rows.size() : 0, 0);
    return {};
}

void PickedRows::keep_if(const std::function<bool(std::size_t)>& is_kept) {
    std::size_t kept = 0;
    const auto for_each_list = [this](const auto& change) {
        change(rows);
        change(starts_ms);
        if (wants_.positions) change(times_ms);
        if (wants_.positions) change(offsets);
        if (wants_.second) change(second);
    };
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (!is_kept(i)) continue;
        for_each_list([kept, i](auto& list) { list[kept] = list[i]; });
        ++kept;
    }
    for_each_list([kept](auto& list) { list.resize(kept); });
}

Status PickedRows::evaluate(store::Expression& expression, const record::ColumnBatch& batch, store::Evaluated& out) {
    const bool has_one_window = windows_.per_event_max() == 1;
    records_.clear();
    if (!has_one_window) std::ranges::unique_copy(rows, std::back_inserter(records_));
    TRY(expression.evaluate(batch, has_one_window ? rows : records_, out));
    list_failures(out, has_one_window ? rows : records_);
    if (has_one_window) return {};
    // From the back, so that no value is overwritten before its last copy.
    const std::size_t width = out.expressions;
    out.values.resize(rows.size() * width);
    std::size_t record = records_.size() - 1;
    for (std::size_t i = rows.size(); i-- > 0;) {
        if (rows[i] != records_[record]) --record;
        for (std::size_t e = 0; e < width; ++e)
            out.values[i * width + e] = out.values[record * width + e];
    }
    return {};
}

}  // namespace weir::stream::detail
