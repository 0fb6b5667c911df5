// The part of Applier::Flows that deals with events which are late although no statement has said so. LATENESS and KEEP
// HISTORY say which events they leave out. So does KEEP, but only for the view that has it, and not for its rollups.
//
// A rollup that adds up events gets them as further rows of their windows, which a second operator makes of them alone.
// All other such events become omissions (flow/omissions.h).
#include "apply/flows/flows.h"
#include "flow/ticks.h"
#include "planner/rollups.h"
#include "stream/row_key.h"
#include "stream/row_values.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr const char* late_rows_letter = "~";  // behind the prefix of their view. Nothing is ever stored there

bool is_beyond_lateness(const stream::Operator& view, const stream::AggregationPlan& plan,
                        const stream::LateRow& late) {
    const std::int64_t watermark_ms = view.watermark_ms(late.partition);
    return plan.lateness_ms != stream::never_late_ms && watermark_ms != INT64_MIN &&
           plan.windows.end_ms(late.window_start_ms) <= watermark_ms - plan.lateness_ms;
}

// A source that was replaced can have windows open that its rollup has let expire. Appends the events of those.
void add_reopened(const stream::Windows& windows, std::int64_t expired_before_ms, const stream::PartitionRows& rows,
                  std::span<const stream::LateRow> late, std::vector<stream::LateRow>& missed) {
    for (std::size_t i = 0; expired_before_ms != INT64_MIN && i < rows.rows.size(); ++i) {
        const std::int64_t said_ms = rows.columns->event_time_ms[rows.rows[i]];
        const std::int64_t time_ms = record::is_stamped(said_ms) ? rows.append_time_ms : said_ms;
        const std::int64_t offset = rows.base_offset + static_cast<std::int64_t>(i);
        if (time_ms < expired_before_ms && !std::ranges::binary_search(late, offset, {}, &stream::LateRow::offset))
            missed.push_back({rows.partition, offset, rows.rows[i], windows.last_start_ms(time_ms), time_ms});
    }
}

}  // namespace

Status Applier::Flows::pass_late_events(View& view, const stream::PartitionRows& rows,
                                        std::span<const stream::LateRow> late) {
    if (late.empty() && std::ranges::none_of(view.readers, &View::is_rollup)) return {};
    const stream::AggregationPlan& plan = view.plan.aggregation;
    const auto omit = [&](View& flow, record::Omission why, const stream::LateRow& event) {
        if (record::Overflows* count = flow.overflow_count(self_.writes_rows()))
            count->omitted.add({why, view.inputs.at(0)->def->id, event.partition, event.offset});
        flow.touched = true;
    };
    const std::int64_t kept_from_ms = first_kept_ms(*view.op, plan);
    std::vector<stream::LateRow> removed;
    for (const stream::LateRow& event : late) {
        if (event.window_start_ms < view.history.kept_before_ms || is_beyond_lateness(*view.op, plan, event)) continue;
        if (event.window_start_ms < kept_from_ms)
            removed.push_back(event);
        else
            omit(view, record::Omission::closed_window, event);
    }
    // A rollup that has removed an event's bucket itself passes it on to its own rollups.
    std::vector<std::pair<View*, std::vector<stream::LateRow>>> waiting;
    waiting.emplace_back(&view, std::move(removed));
    while (!waiting.empty()) {
        const std::pair<View*, std::vector<stream::LateRow>> source = std::move(waiting.back());
        waiting.pop_back();
        for (View* rollup : source.first->readers) {
            if (!rollup->is_rollup() || rollup->stopped()) continue;
            std::vector<stream::LateRow> missed = source.second, own, older;
            if (source.first == &view)
                add_reopened(plan.windows, rollup->rows->progress().expired_before_ms, rows, late, missed);
            for (const stream::LateRow& event : missed)
                (event.window_start_ms < rollup->rows->progress().kept_from_ms ? older : own).push_back(event);
            if (!older.empty()) waiting.emplace_back(rollup, std::move(older));
            if (own.empty()) continue;
            if (source.first == &view &&
                adds_up_events(TRY(sql::stored_view(rollup->statement)), TRY(sql::stored_view(view.statement)))) {
                TRY(add_to_rollup(*rollup, view, rows, own));
                continue;
            }
            for (const stream::LateRow& event : own)
                omit(*rollup, record::Omission::removed_window, event);
        }
    }
    return {};
}

Status Applier::Flows::add_to_rollup(View& rollup, const View& source, const stream::PartitionRows& rows,
                                     std::span<const stream::LateRow> removed) {
    const record::OverflowScope counting(rollup.overflow_count(self_.writes_rows()));
    rollup.overflows.stream = source.inputs.at(0)->def->id;
    stream::AggregationPlan plan = source.plan.aggregation;
    plan.keep_ms = -1;
    plan.cache_bytes = limits::views_cache_bytes;
    plan.shared_cache = nullptr;
    plan.drafts = nullptr;
    const std::unique_ptr<stream::Operator> parts = TRY(
        stream::open_aggregation(source.op_schema, plan, self_.drafts_, object_key('o', source.id) + late_rows_letter));
    std::vector<stream::LateRow> none;
    std::int64_t last_start_ms = INT64_MIN;
    for (const stream::LateRow& event : removed) {
        stream::PartitionRows one = rows;
        one.base_offset = event.offset;
        one.rows = {&event.row, 1};
        TRY(parts->process(one, none));
        last_start_ms = std::max(last_start_ms, event.window_start_ms);
    }
    // These windows have their last rows. Those expire first, or a part would take the place of one.
    Status told =
        rollup.rows->remove_before(source.id, stream::row_key_from(plan.windows.next_start_ms(last_start_ms)));
    std::vector<store::Value> shown;
    const auto on_row = [&](std::string_view key, const std::vector<store::Value>& row) {
        shown.clear();
        for (const ViewColumn& column : source.plan.columns)
            shown.push_back(stream::as_stored(row.at(column.slot), column.type));
        return rollup.rows->change(source.id, key, nullptr, &shown);
    };
    if (told) told = parts->take_dirty_rows(on_row, [](std::string_view) { return Status(); });
    if (told) told = rollup.rows->expire_rows();
    make_due(rollup);
    return after_telling(rollup, std::move(told));
}

}  // namespace weir::apply
