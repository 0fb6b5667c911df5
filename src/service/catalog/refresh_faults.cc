#include "catalog/refresh_faults.h"

#include "planner/refresh.h"

#include <algorithm>

namespace weir::catalog {

void add_refresh_faults(const apply::Definitions& present, const apply::ViewDefinition& view,
                        std::vector<Fault>& faults) {
    const std::string& name = view.name;
    const auto state = apply::RefreshState::of(*present.objects, view.id);
    if (!state.has_result()) {
        faults.push_back({.relation = name,
                          .health = Health::incomplete,
                          .since_ms = state.emptied_at_ms,
                          .why = state.why_empty(name),
                          .is_expected = state.failure.empty()});
    } else if (state.behind_since_ms != 0) {
        const std::string delay = state.failure.empty()
                                      ? " is late: see refresh_ms in sys.views, and refresh slow views less often"
                                      : " has failed: " + state.failure;
        faults.push_back({name, Health::behind, state.behind_since_ms, concat("the refresh of ", name, delay)});
    }
    const log::Refresh::Fault& input = state.inherited;
    if (input.health == 0 && input.origin.empty()) return;
    // A cut leaves the view's health `current`, so nothing refuses its rows. Its readers get the warning cut_events.
    const bool is_cut = input.health == 0;
    faults.push_back({.relation = name,
                      .since_ms = input.since_ms,
                      .why = concat("at the last refresh of ", name, ", ", is_cut ? input.origin : input.why),
                      .origin = is_cut ? name : input.origin});
    unpack_health(input.health, faults.back());
}

}  // namespace weir::catalog
