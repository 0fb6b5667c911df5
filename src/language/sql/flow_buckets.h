// The TableShape::buckets of flows, which also say which columns have no time zone (binder/zones.h).
#pragma once

#include "binder/rewrite.h"
#include "sql/statement.h"

#include <vector>

namespace weir::sql {

// `find` is asked for what the flow reads. `shape` has the flow's own columns.
std::vector<TimeBucket> flow_buckets(const CreateView& view, bool has_event_days, const FindShape& find);
std::vector<TimeBucket> flow_buckets(const CreateStream& derived, const TableShape& shape, const FindShape& find);

}  // namespace weir::sql
