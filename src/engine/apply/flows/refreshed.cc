// Refreshed views: the part of Applier::Flows that applies log::Refresh (planner/refresh.h).
//
// Such a view has no state but its rows, and apply feeds it nothing. Its inputs do not know of it, so it costs them
// nothing. A replacement stands by until its first result, as others do until they are built.
//
// A run is refused if it belongs to another term or definition, or began before the last result or an erasing DELETE.
//
// From format 8 on, DELETE ... CASCADE leaves the rows to the next run, so that readers go from one whole result to
// the next. RefreshState::erases_from records that, and the purge waits for the run. Only a failed run empties the
// view.
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/flows.h"
#include "base/crc32c.h"
#include "base/format_rules.h"
#include "base/wire.h"
#include "binder/tokens.h"
#include "planner/refresh.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

std::vector<Applier::View*> Applier::Flows::queriers_of(ObjectId input) const {
    std::vector<View*> found;
    for (const auto& [id, view] : self_.views_)
        if (std::ranges::count(view->queried, input, &View::Queried::id) > 0) found.push_back(view.get());
    return found;
}

Status Applier::Flows::put_refresh_state(const View& view, const RefreshState& state) {
    const ObjectName name = RefreshState::name_of(view.id);
    self_.purge_->await_run(view.id, state.erases_from);
    const log::Refresh::Fault before = RefreshState::of(self_.objects_.all(), view.id).inherited;
    TRY(self_.change_objects(self_.objects_.put({name.first, name.second, state.body()}, self_.last_append_ms())));
    if (before.why != state.inherited.why) self_.tell_view(view);
    return {};
}

Status Applier::Flows::ask_for_first_run(const View& view, bool was_erased) {
    return put_refresh_state(view, {.barrier = self_.applied(),
                                    .asked = self_.applied(),
                                    .emptied_at_ms = self_.last_append_ms(),
                                    .was_erased = was_erased});
}

Status Applier::Flows::refuse_earlier_runs(ObjectId erased) {
    std::set<ObjectId> below{erased};
    for (const ViewPtr& flow : self_.present_.flows_in_order())
        if (!flow->traits().is_recomputed && std::ranges::find_first_of(flow->sources, below) != flow->sources.end())
            below.insert(flow->id);
    for (const auto& [id, view] : self_.views_) {
        if (std::ranges::none_of(view->queried, [&below](const View::Queried& one) { return below.contains(one.id); }))
            continue;
        RefreshState state = RefreshState::of(self_.objects_.all(), id);
        // A run that an earlier DELETE waits for goes on, or a series of DELETEs would never let one end.
        (state.is_erasing() ? state.asked : state.barrier) = self_.applied();
        state.has_erased_inputs = self_.format() >= since::erasing_refreshes;
        TRY(put_refresh_state(*view, state));
    }
    return {};
}

Status Applier::Flows::write_result(View& view, std::string_view changes) {
    std::vector<store::Value> values;
    for (WireReader in(changes); !in.at_end(); values.clear()) {
        const std::string key = stream::row_key_from(0).append(in.bytes());
        TRY(read_row(in.bytes(), values));
        if (!in.ok() || (!values.empty() && values.size() != view.plan.columns.size()))
            return Error{Errc::corrupt, "an entry has a malformed row"};
        TRY(self_.write_row(view, key, values.empty() ? nullptr : &values));
    }
    make_due(view);
    return {};
}

Status Applier::Flows::note_erased_rows(const View& view) {
    self_.purge_->note_removed();
    self_.rewrites_->note_removal(view.id);
    return refuse_earlier_runs(view.id);
}

Status Applier::Flows::erase_result(View& view) {
    if (self_.format() < since::erasing_refreshes) {
        TRY(remove_all_rows(view));
        make_due(view);
        TRY(note_erased_rows(view));
        return ask_for_first_run(view, true);
    }
    RefreshState state = RefreshState::of(self_.objects_.all(), view.id);
    if (!state.is_erasing()) state.erases_from = state.barrier = self_.applied();
    state.asked = self_.applied();
    TRY(put_refresh_state(view, state));
    return refuse_earlier_runs(view.id);
}

// The flows that join events with its rows stop only after they have dropped their copies of those rows. They see no
// event in between, because a result is alone in its entry.
Status Applier::Flows::empty_after_failure(View& view) {
    TRY(remove_all_rows(view));
    make_due(view);
    TRY(end_entry(self_.last_append_ms()));
    for (View* flow : joiners_of(view)) {
        flow->history.stopped = self_.applied();
        self_.stop_view(*flow, concat("a DELETE had to empty ", view.name,
                                      ", because its refresh failed. Once REFRESH MATERIALIZED VIEW ",
                                      sql::quoted_if_needed(view.name), " works, ", restart_advice(*flow)));
    }
    return {};
}

// Refuses a new flow that would copy rows that are about to be erased, or join events with a view that has no result.
Status Applier::Flows::check_results(const View& view, const View& feeder, bool joins_events) const {
    if (self_.format() < since::erasing_refreshes) return {};
    std::set<const View*> above{&feeder};
    for (std::vector<const View*> left{&feeder}; !left.empty();) {
        const View& source = *left.back();
        left.pop_back();
        for (const View* next : source.followed)
            if (source.rows && above.insert(next).second) left.push_back(next);
        if (!source.traits().is_recomputed) continue;
        const RefreshState state = RefreshState::of(self_.objects_.all(), source.id);
        if (state.is_erasing())
            return make_error(Errc::building, "a DELETE waits for the refresh of ", source.name,
                              ": send the statement again when sys.deletions shows that it is done");
        if (joins_events && !state.has_result())
            return make_error(state.failure.empty() ? Errc::building : Errc::conflict, view.name,
                              " would join its events with an empty result, because ", state.why_empty(source.name));
    }
    return {};
}

Status Applier::Flows::end_run(View& view, const log::Refresh& run, RefreshState state) {
    const bool erases = state.is_erasing();
    if (run.failure.empty()) {
        TRY(write_result(view, run.changes));
        state = {
            .asked = state.asked, .ran_at_ms = run.time_ms, .duration_ms = run.duration_ms, .inherited = run.inherited};
    } else if (erases) {
        TRY(empty_after_failure(view));
        state = {.asked = state.asked, .emptied_at_ms = self_.last_append_ms(), .was_erased = true};
    } else {
        if (state.behind_since_ms == 0) state.behind_since_ms = run.time_ms;
        // A failed run has a fault only if its query was refused. The view keeps that until a run succeeds.
        if (self_.format() >= since::faults_that_warn && run.inherited.health != 0 && state.has_result()) {
            state.inherited = run.inherited;
            state.inherited.since_ms = state.behind_since_ms;
        }
    }
    if (erases) TRY(note_erased_rows(view));
    if (erases && run.began < state.asked) state.erases_from = LogIndex(run.began.value + 1);
    state.failure = run.failure;
    state.barrier = self_.applied();
    state.began = run.began;
    TRY(put_refresh_state(view, state));
    if (view.replaces == nullptr) return {};
    if (!run.failure.empty()) self_.set_stopped(view, run.failure);
    return self_.finish_replacement(view);
}

Status Applier::Flows::refresh(const log::Refresh& refresh) {
    using Step = log::Refresh::Step;
    const auto refuse = [&](Errc code, const char* why) {
        if (!refresh.changes.empty()) self_.purge_->note_removed_rows();  // the log may have erased values again
        return Error{code, why};
    };
    const auto found = self_.views_.find(refresh.view);
    if (found == self_.views_.end() || found->second->type != FlowType::refreshed_view)
        return refuse(Errc::not_found, "the view was dropped or replaced");
    View& view = *found->second;
    const std::string doing = concat("refreshing ", view.name, ": ");
    if (refresh.step == Step::erase) return as_failure_of_node(erase_result(view), doing);
    RefreshState state = RefreshState::of(self_.objects_.all(), view.id);
    if (refresh.step == Step::ask) {
        state.asked = self_.applied();
        return put_refresh_state(view, state);
    }
    if (refresh.term != self_.applied_term() || refresh.began < state.barrier ||
        refresh.checksum != crc32c(0, view.statement))
        return refuse(Errc::cancelled, "the run is outdated");
    if (refresh.step == Step::result) return as_failure_of_node(end_run(view, refresh, std::move(state)), doing);
    if (state.behind_since_ms == 0) state.behind_since_ms = refresh.time_ms;
    return put_refresh_state(view, state);
}

}  // namespace weir::apply
