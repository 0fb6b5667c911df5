// Flows that have stopped because a view that they read did: the part of Applier::Flows that deals with them once that
// view has been replaced.
//
// A row view over tables and views follows from their rows alone, so it is seeded again. Any other flow has missed
// events or would lose rows. It stays stopped, and its state says what to do.
#include "apply/flows/flows.h"
#include "binder/tokens.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace weir::apply {

std::string Applier::Flows::stopped_source_reason(const View& source) {
    return source.name + ", which it reads, has stopped";
}

std::string Applier::Flows::restart_advice(const View& flow) const {
    const Result<sql::CreateView> stored = sql::stored_view(flow.statement);
    const bool has_clauses = self_.format() >= since::retractions;
    if (!stored || (has_clauses && stored.value().from_now)) return "drop this flow, and create it again";
    const bool has_lost_events = std::ranges::any_of(flow.inputs, &Stream::has_expired_events) ||
                                 flow.history.has_kept_rows() || (flow.rows && flow.rows->progress().has_expired_rows);
    const bool joins_on_arrival = !flow.rows && (!flow.tables.empty() || !flow.followed.empty());
    return concat("use ALTER MATERIALIZED VIEW ", sql::quoted_if_needed(flow.name), " REBUILD",
                  has_clauses && joins_on_arrival ? " WITH CURRENT TABLES" : "",
                  has_clauses && has_lost_events ? " FROM RETAINED, which gives up the results of expired events" : "");
}

// Recurses as deep as a chain of flows is long.
Status Applier::Flows::revive_readers(View& source) {
    if (source.stopped()) return {};
    for (View* reader : std::vector<View*>(source.readers)) {
        if (reader->build || reader->state.reason != stopped_source_reason(source)) continue;
        const auto other = std::ranges::find_if(reader->followed, &View::stopped);
        // Its rows are about to change, and a build of one of its readers would see that earlier or later on each node.
        const auto is_built = [](const View* below) { return below->build != nullptr; };
        if (other != reader->followed.end()) {
            self_.set_stopped(*reader, stopped_source_reason(**other));
        } else if (reader->changes != nullptr) {
            resume(*reader);
            TRY(send_changes_again(*reader));
        } else if (reader->rows && reader->inputs.empty() && reader->rows->rollup() == nullptr &&
                   std::ranges::none_of(reader->readers, is_built)) {
            TRY(seed_again(*reader));
            TRY(revive_readers(*reader));
        } else {
            self_.set_stopped(
                *reader,
                concat(source.name, ", which it reads, had stopped and is running again: ", restart_advice(*reader)));
        }
    }
    return {};
}

Status Applier::Flows::remove_all_rows(View& view) {
    const std::string old_rows = seed_name(view) + "_stale";
    TRY(make_seed(old_rows, view));
    return read_seed(old_rows, [&](std::string_view key, const auto&) { return self_.write_row(view, key, nullptr); });
}

Status Applier::Flows::seed_again(View& view) {
    TRY(remove_all_rows(view));
    TRY(put_in_drafts(view));
    TRY(erase_follower(view));
    TRY(open_in_place(view, TRY(plan_again(view))));
    resume(view);
    return seed(view);
}

void Applier::Flows::resume(View& view) {
    view.state = FlowState::live();
    view.history.stopped = {};
    view.state_changed = view.changed = view.touched = true;
    self_.tell_view(view);
}

}  // namespace weir::apply
