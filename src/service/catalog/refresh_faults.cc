#include "catalog/refresh_faults.h"

#include "planner/refresh.h"

#include <algorithm>

namespace weir::catalog {

void add_refresh_faults(const apply::Definitions& present, std::vector<Fault>& faults) {
    for (const auto& [name, view] : present.views) {
        if (!view->is_refreshed) continue;
        const auto state = apply::RefreshState::of(*present.objects, view->id);
        const std::string delay =
            state.failure.empty() ? concat("the refresh of ", name,
                                           " is late: see refresh_ms in sys.views, and refresh slow views less often")
                                  : concat("the refresh of ", name, " has failed: ", state.failure);
        if (state.ran_at_ms == 0) {
            const std::string empty = state.was_erased
                                          ? concat("a DELETE has erased the rows of ", name, " until its next refresh")
                                          : concat("the view ", name, " has no rows before its first refresh");
            faults.push_back({.relation = name,
                              .health = Health::incomplete,
                              .since_ms = state.emptied_at_ms,
                              .why = state.failure.empty() ? empty : concat(empty, ", and ", delay),
                              .is_expected = state.failure.empty()});
        } else if (state.behind_since_ms != 0) {
            faults.push_back({name, Health::behind, state.behind_since_ms, delay});
        }
        const log::Refresh::Fault& input = state.inherited;
        if (input.health == 0) continue;
        faults.push_back({.relation = name,
                          .health = std::min(static_cast<Health>(input.health), Health::stopped),
                          .since_ms = input.since_ms,
                          .why = concat("at the last refresh of ", name, ", ", input.why),
                          .origin = input.origin});
    }
}

}  // namespace weir::catalog
