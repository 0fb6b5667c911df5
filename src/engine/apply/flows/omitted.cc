// The part of Applier::Flows that stores what flows have left out (flow/omissions.h).
#include "apply/flows/flows.h"
#include "flow/ticks.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

template <class Flow>
bool is_rollup_flow(const Flow* flow) {
    return flow->rows && flow->rows->rollup() != nullptr;
}

}  // namespace

Status Applier::Flows::write_omissions(View& view) {
    store::Database& database = self_.database_->connection();
    record::Omitted found = std::exchange(view.overflows.omitted, {});
    if (view.has_loud_try_casts) found.forget_unreadable_values();
    bool has_changed = TRY(omissions.add(database, view.id, found, self_.last_append_ms()));
    // No event is further ahead of its arrival than its stream allows, so KEEP has removed all rows that they concern.
    if (view.op && view.op->removed_before_ms() != INT64_MIN &&
        std::ranges::none_of(view.readers, is_rollup_flow<View>)) {
        const std::int64_t ahead_ms = view.inputs.at(0)->def->schema.future_allowed_ms();
        std::int64_t before_ms = 0;
        if (!__builtin_sub_overflow(view.op->removed_before_ms(), ahead_ms, &before_ms))
            has_changed = TRY(omissions.expire(database, view.id, before_ms)) || has_changed;
    }
    if (has_changed) self_.tell_view(view);
    return {};
}

// LATENESS and KEEP HISTORY say which events they leave out. So does KEEP, but only for the view that has it.
void Applier::Flows::note_late_event(View& view, const stream::LateRow& late) {
    const stream::AggregationPlan& plan = view.plan.aggregation;
    if (!view.op || late.window_start_ms < view.history.kept_before_ms) return;
    const std::int64_t watermark_ms = view.op->watermark_ms(late.partition);
    if (plan.lateness_ms != stream::never_late_ms && watermark_ms != INT64_MIN &&
        plan.windows.end_ms(late.window_start_ms) <= watermark_ms - plan.lateness_ms)
        return;
    record::OmittedEvent event{record::Omission::closed_window, view.inputs.at(0)->def->id, late.partition,
                               late.offset};
    if (late.window_start_ms >= first_kept_ms(*view.op, plan)) return view.overflows.omitted.add(event);
    event.why = record::Omission::removed_window;
    for (std::vector<View*> readers = view.readers; !readers.empty();) {
        View* const reader = readers.back();
        readers.pop_back();
        if (!is_rollup_flow(reader)) continue;
        if (late.window_start_ms < reader->rows->progress().kept_from_ms) {
            readers.insert(readers.end(), reader->readers.begin(), reader->readers.end());
            continue;
        }
        reader->overflows.omitted.add(event);
        reader->touched = true;
    }
}

Status Applier::Flows::forget_omitted_events(const log::Remove& removed) {
    if (!self_.writes_rows()) return {};
    TRY(self_.database_->begin());
    for (const auto& [id, view] : self_.views_) {
        TRY(write_omissions(*view));
        if (TRY(omissions.forget_events(self_.database_->connection(), id, removed))) self_.tell_view(*view);
    }
    return {};
}

Status Applier::Flows::inherit_omissions(View& old, View& next) {
    if (!self_.writes_rows()) return {};
    TRY(self_.database_->begin());
    TRY(write_omissions(old));
    TRY(write_omissions(next));
    TRY(omissions.inherit(self_.database_->connection(), next.id, old.id));
    self_.tell_view(next);
    return {};
}

}  // namespace weir::apply
