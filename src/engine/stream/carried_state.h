// The stored state of a view that gains or loses aggregates. Owner: the apply thread.
//
// The view with the new plan has been built beside the old one, or is empty. It gets the old view's groups, watermarks
// and counts, and the accumulators of each aggregate that both plans have. Only the other accumulators stay its own.
#pragma once

#include "base/result.h"
#include "stream/operator.h"
#include "stream/state_drafts.h"
#include "stream/widened_state.h"

#include <functional>
#include <string>
#include <string_view>

namespace weir::stream {

struct StoredAggregation {
    PlanOver over;
    std::string prefix;
};

// Says by a group's key whether it gets the old view's state. Otherwise it stays as it was built.
using IsCarried = std::function<bool(std::string_view key)>;

// The two plans have the same groups, and no sessions. Both operators must have written their rows, and have put their
// state in the drafts. `on_row` gets the row of each carried group that passes HAVING, also if it is not due yet.
// Cost: all state. Errors: corrupt, io, disk_full, and those of `on_row`.
Status carry_state(const StoredAggregation& old, const StoredAggregation& next, StateDrafts& drafts,
                   const IsCarried& is_carried, const OnRow& on_row);

}  // namespace weir::stream
