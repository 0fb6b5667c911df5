// What other rooms ask the binder about time zones. typing/time_zone.h applies the zone of a query.
#pragma once

#include "binder/rewrite.h"
#include "binder/time_bucket.h"
#include "record/time_math.h"
#include "syntax/tree.h"

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace weir::sql {

// As the zone of a column's TimeBucket, with or without a size: its values come from a TIMESTAMP LOCAL. They are what a
// wall clock shows, so the zone of a query never moves them.
inline constexpr std::string_view wall_clock_zone = "local";

inline bool is_wall_clock_column(const TableShape& shape, std::size_t column) {
    return column < shape.buckets.size() && shape.buckets[column].zone == wall_clock_zone;
}

// Whether buckets of this size start at other instants in `zone` than in UTC. `zone` can also be an offset.
bool moves_buckets(const std::string& zone, record::Interval size);

namespace binder {

// Returns the first token of the query at which `zone` gives another result than UTC may. Nothing: there is none.
std::optional<std::size_t> first_use_of_zone(const syntax::Tree& tree, const syntax::Query& query,
                                             const FindShape& find, std::string_view zone, bool is_flow);

// As flow_as_query(), for a view whose windows have this ZONE.
RewrittenQuery zoned_flow_as_query(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find,
                                   int semantics, const std::string& zone_of_windows);

}  // namespace binder
}  // namespace weir::sql
