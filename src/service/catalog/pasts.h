// What has happened to the events of each stream of a shard, as its view.db has it.
#pragma once

#include "base/clock.h"
#include "base/ids.h"
#include "base/result.h"
#include "planner/view_inputs.h"
#include "shard/handle.h"

#include <map>

namespace weir::catalog {

using Pasts = std::map<ObjectId, apply::Past>;

// Errors: io, corrupt.
Result<Pasts> read_pasts(const shard::Handle& shard, Clock& clock);

// `pasts` outlives the result.
inline apply::FindPast find_in(const Pasts& pasts) {
    return [&pasts](ObjectId id) { return pasts.contains(id) ? pasts.at(id) : apply::Past(); };
}

}  // namespace weir::catalog
