// The stored state of a view whose INTEGER arguments become REAL. Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "record/schema.h"
#include "stream/aggregation.h"
#include "stream/state_drafts.h"

#include <functional>
#include <string>

namespace weir::stream {

struct PlanOver {
    const record::Schema& schema;
    const AggregationPlan& plan;
};

// Converts all groups or sessions under `prefix`, so that an operator of `after` can be opened there. The two plans
// have the same keys and the same kinds of aggregates. No operator may have changes in memory. Cost: all state. Errors:
// corrupt, io, disk_full.
Status widen_state(PlanOver before, PlanOver after, StateDrafts& drafts, const std::string& prefix);

// Writes what an operator or a Timeline has in memory to the drafts, so that another can be opened in its place.
// `collect` is its collect_checkpoint(). Errors, here and below: as above.
Status put_in_drafts(StateDrafts& drafts, const std::function<Status(StateChanges&)>& collect);
// Calls `on_key` for each key that begins with `prefix`. It may change that key.
Status walk_state(StateDrafts& drafts, const std::string& prefix, const std::function<Status(std::string&&)>& on_key);
// Deletes all keys that begin with `prefix`.
Status erase_state(StateDrafts& drafts, const std::string& prefix);

}  // namespace weir::stream
