// The time zone of a query, and the buckets of its result. Private to binder/.
//
// The zone is written into the SQL. No SQLite connection has a zone, so a flow cannot depend on one. A result's columns
// report the size and zone of their buckets, which the page uses for its labels.
#pragma once

#include "binder/time_bucket.h"
#include "binder/typing/typed_tree.h"

namespace weir::sql::binder {

// Makes an expression follow TypedTree::zone(), between make_plain() and convert_operands(). A TIMESTAMP stays an
// instant, and a local time (AT TIME ZONE) stays as it is.
//
//   ::date, ::time, extract(), to_char()     read what the zone's clock shows
//   bucket(), generate_series()              get the zone as their last argument
//   a date, or text without an offset        is a time of the zone's clock where it meets or becomes a TIMESTAMP
//   INTERVAL '1 day', INTERVAL '1 month'     keep the local time of day
void apply_time_zone(TypedTree& typed, Node& root);
// For a bound column of a UNION whose branches have the type `common`: a date starts at the zone's midnight.
void apply_time_zone_to_branch(TypedTree& typed, Node& value, TypeSet common);

// For an expression that is bound.
TimeBucket bucket_of(const Node& node);

}  // namespace weir::sql::binder
