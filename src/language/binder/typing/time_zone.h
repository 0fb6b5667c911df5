// The time zone of a query, and the buckets of its result. Private to binder/.
//
// The zone is written into the SQL. No SQLite connection has a zone, so a flow cannot depend on one. A result's columns
// report the size and zone of their buckets, which the page uses for its labels.
#pragma once

#include "binder/time_bucket.h"
#include "binder/typing/typed_tree.h"

namespace weir::sql::binder {

// Makes an expression follow TypedTree::zone(), between make_plain() and convert_operands(). A TIMESTAMP stays an
// instant, and a local time (AT TIME ZONE or TIMESTAMP LOCAL) stays as it is.
//
//   ::date, ::time, extract(), to_char()     read what the zone's clock shows
//   bucket(), generate_series()              get the zone as their last argument
//   a date, or text without an offset        is a time of the zone's clock where it meets or becomes a TIMESTAMP
//   INTERVAL '1 day', INTERVAL '1 month'     keep the local time of day
//   a TIMESTAMP LOCAL beside an instant      is a time of the zone's clock
//
// In any zone, it raises a doubt if a column holds the starts of another zone's days, and is read as the day before.
void apply_time_zone(TypedTree& typed, Node& root);
// For a bound column of a UNION whose branches have the type `common`: a date or a TIMESTAMP LOCAL is on the zone's
// clock, if that is an instant.
void apply_time_zone_to_branch(TypedTree& typed, Node& value, TypeSet common);

// For an expression that is bound.
TimeBucket bucket_of(const Node& node);
bool is_wall_clock(const Node& node);        // it comes from a TIMESTAMP LOCAL
TimeBucket column_bucket(const Node& item);  // both, as a column tells them (binder/zones.h)

// Raises that doubt, if `zone` gives the days of the column `name` other dates.
void doubt_other_days(TypedTree& typed, std::string_view name, const TimeBucket& days, const std::string& zone);

}  // namespace weir::sql::binder
