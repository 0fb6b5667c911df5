// The rules of TIME, which are PostgreSQL's. They apply to queries, and to flows from SEMANTICS 7 on. Private to
// binder/.
//
// A TIME is held as text, such as '09:05:00' or '09:05:00.25', which sorts as the times do.
//
//   t + INTERVAL, t - INTERVAL         a TIME, which wraps around at midnight
//   d + t, ts + t                      a TIMESTAMP. AT TIME ZONE takes d + t for a local time
//   t - t, t * n, avg(t), t::interval  an INTERVAL, counted from midnight
//   extract(hour FROM t), to_char()    as of a TIMESTAMP on the first day of 1970
//   t < '1:08 PM'                      text is read as a time of day
#pragma once

#include "binder/typing/typed_tree.h"

namespace weir::sql::binder {

// Runs before convert_operands().
void convert_times_of_day(TypedTree& typed, Node& root);

bool adds_time_to_date(const Node& sum);

// Makes a TIME the INTERVAL since midnight. Anything else stays as it is.
void time_of_day_to_interval(TypedTree& typed, Node& value);

}  // namespace weir::sql::binder
