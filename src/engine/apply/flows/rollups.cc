// Rollups whose totals of removed windows must change: the part of Applier::Flows that computes them again.
//
// A rollup has only the sum of the windows that the KEEP of its source has removed. So if the source is replaced, or a
// DELETE corrects such a window, both are computed again from the events, within that entry
// (altering/rebuild_chain.cc). That is done only if the stream still has every event that they count.
#include "apply/flows/flows.h"
#include "base/check.h"
#include "flow/ticks.h"

#include <algorithm>

namespace weir::apply {
namespace {

template <class Flow>
std::int64_t stored_events_of(const Flow& view) {
    std::int64_t count = 0;
    for (const auto& log : view.inputs.at(0)->partitions)
        count += log->end_offset() - log->start_offset();
    return count;
}

template <class Flow>
bool has_own_history(const Flow* flow) {
    return flow->history.has_purged_results() || flow->history.has_erased_groups;
}

template <class Flow>
bool counts_removed_windows(const Flow* rollup) {
    return rollup->rows->progress().has_expired_rows;
}

}  // namespace

std::vector<Applier::View*> Applier::Flows::rollups_behind(const View& source) {
    std::vector<View*> rollups;
    for (std::size_t next = 0; next <= rollups.size(); ++next)
        for (View* reader : (next == 0 ? source : *rollups[next - 1]).readers)
            if (reader->is_rollup() && std::ranges::count(rollups, reader) == 0) rollups.push_back(reader);
    return rollups;
}

bool Applier::Flows::can_recompute(const View& source, std::int64_t events_max) const {
    if (!source.op || source.state.is_stopped() || source.build || source.replacement != nullptr) return false;
    const Past past = past_of(source.stream);
    const std::vector<View*> rollups = rollups_behind(source);
    return !past.has_expired && !past.is_compacted && !source.history.has_kept_rows() &&
           source.history.kept_results.empty() && source.first_ms == INT64_MIN &&
           stored_events_of(source) <= events_max && !has_own_history(&source) &&
           std::ranges::none_of(rollups, has_own_history<View>);
}

// No statement has asked for it, so the windows that nothing has changed must come out as they are.
bool Applier::Flows::can_recompute_unnoticed(const View& source) const {
    const stream::AggregationPlan& plan = source.plan.aggregation;
    return can_recompute(source, recounted_events_max) && source.is_plain_view() &&
           plan.lateness_ms == stream::never_late_ms && plan.emit != stream::Emit::final_rows;
}

Status Applier::Flows::recompute_with_rollups(View& source) {
    CHECK(source.op != nullptr);
    std::vector<View*> flows = rollups_behind(source);
    flows.insert(flows.begin(), &source);
    return as_failure_of_node(compute_again(flows, false),
                              concat("computing the rollups of ", source.name, " again: "));
}

Status Applier::Flows::check_rollups_follow(const View& old) const {
    const std::vector<View*> rollups = rollups_behind(old);
    const auto rollup = std::ranges::find_if(rollups, counts_removed_windows<View>);
    if (rollup == rollups.end()) return {};
    const bool is_too_long = old.op && stored_events_of(old) > recounted_events_max;
    if (old.op && !is_too_long && std::ranges::none_of(rollups, has_own_history<View>)) return {};
    return make_error(
        Errc::conflict, (*rollup)->name, " counts windows that the KEEP of ", old.name,
        " has removed, and those cannot be computed again, because ",
        is_too_long ? concat("the stream has more than ", recounted_events_max / 1'000'000, " million events")
        : old.op    ? "a DELETE or an earlier replacement has left a rollup different from the stored events"
                    : "that is no view over a stream",
        ". To leave those totals as they are, add ", old.op ? "KEEP HISTORY" : "FROM RETAINED", " at the end");
}

Status Applier::Flows::pass_to_rollups(View& next, bool has_all_events) {
    const std::vector<View*> rollups = rollups_behind(next);
    if (next.plan.revision > 0 || std::ranges::none_of(rollups, counts_removed_windows<View>)) return {};
    // The stream may have grown since check_rollups_follow().
    if (has_all_events && can_recompute(next, 2 * recounted_events_max)) return recompute_with_rollups(next);
    for (View* rollup : rollups) {
        rollup->history.purged_through_ms = INT64_MAX;
        rollup->changed = true;
    }
    return {};
}

// The catalog refuses a rollup whose source has removed windows, but a tick or a replacement can come in between.
Status Applier::Flows::seed_new_view(View& view) {
    View* const source = view.is_rollup() ? view.followed.at(0) : nullptr;
    // One entry has only one copy of a view's rows.
    if (source == nullptr || source->history.created == self_.applied() || !can_recompute_unnoticed(*source))
        return seed(view);
    TRY(self_.flush_logs());
    std::int64_t first_ms = INT64_MAX;
    for (const auto& log : source->inputs.at(0)->partitions)
        for (const log::SegmentState& segment : log->state().stated_segments())
            first_ms = std::min(first_ms, segment.min_time_ms);
    return first_ms < first_kept_ms(*source->op, source->plan.aggregation) ? recompute_with_rollups(*source)
                                                                           : seed(view);
}

}  // namespace weir::apply
