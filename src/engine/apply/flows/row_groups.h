// GROUP BY over rows that come and go: the step `group` of a row view. Private to the room.
//
// Counts and sums subtract exactly. The other aggregates keep their values in order, so that the next one is there when
// the first goes. Over events, which never go, min, max and their relatives keep only the first.
//
//   key                         name                 value
//   step | group                "a"                  rows i64 | for each aggregate: its words and texts
//                               "r"                  the group's row
//   step | aggregate | group    the value            count i64 | the value    count(DISTINCT), percentiles
//                               order | row's key    the value                the others
#pragma once

#include "apply/flows/row_values.h"
#include "base/result.h"
#include "sql/row_plan.h"
#include "stream/timeline.h"

#include <functional>
#include <span>
#include <string>

namespace weir::apply {

constexpr std::size_t joined_values_bytes_max = 4 * limits::mib;  // of string_agg and array_agg, in one group

// `prefix` begins the step's keys in `state`. `on_change` may use `state`. Without keys there is always one row, which
// the first call makes. Errors: too_large, corrupt, io, and those of on_change.
Status change_groups(const sql::RowStep& step, const std::string& prefix, stream::Timeline& state,
                     std::span<const RowChange> changes, const std::function<Status(RowChange&&)>& on_change);
// Removes all state of the group with this key.
Status erase_group(const sql::RowStep& step, const std::string& prefix, const std::string& key,
                   stream::Timeline& state);

}  // namespace weir::apply
