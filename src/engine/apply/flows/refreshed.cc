// Refreshed views: the part of Applier::Flows that applies log::Refresh (planner/refresh.h).
//
// Such a view has no state but its rows, and apply feeds it nothing. Its inputs do not know of it, so it costs them
// nothing. A replacement stands by until its first result, as others do until they are built.
//
// A run is refused if it belongs to another term or definition, or began before the last result or an erasing DELETE.
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/flows.h"
#include "base/crc32c.h"
#include "base/wire.h"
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
    return self_.change_objects(self_.objects_.put({name.first, name.second, state.body()}, self_.last_append_ms()));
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
        if (!flow->is_refreshed && std::ranges::find_first_of(flow->sources, below) != flow->sources.end())
            below.insert(flow->id);
    for (const auto& [id, view] : self_.views_) {
        if (std::ranges::none_of(view->queried, [&below](const View::Queried& one) { return below.contains(one.id); }))
            continue;
        RefreshState state = RefreshState::of(self_.objects_.all(), id);
        state.barrier = self_.applied();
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

Status Applier::Flows::erase_result(View& view) {
    self_.purge_->note_removed();
    self_.rewrites_->note_removal(view.id);
    TRY(remove_all_rows(view));
    make_due(view);
    TRY(refuse_earlier_runs(view.id));
    return ask_for_first_run(view, true);
}

Status Applier::Flows::end_run(View& view, const log::Refresh& run, RefreshState state) {
    if (run.failure.empty()) {
        TRY(write_result(view, run.changes));
        state = {
            .asked = state.asked, .ran_at_ms = run.time_ms, .duration_ms = run.duration_ms, .inherited = run.inherited};
    } else if (state.behind_since_ms == 0) {
        state.behind_since_ms = run.time_ms;
    }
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
    if (found == self_.views_.end() || !found->second->is_refreshed)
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
