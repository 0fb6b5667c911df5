// What a query knows of a materialized view: the types of its columns, and which of them start buckets of time.
#pragma once

#include "binder/rewrite.h"
#include "record/schema.h"
#include "sql/view_statements.h"

#include <vector>

namespace weir::sql {

// A column has the type "" if the type of its expression is only known row by row.
TableShape view_shape(const CreateView& view, const record::Schema& schema);

// Returns TableShape::buckets. `find` is asked for the views that it reads. `has_event_days`: of its stream.
std::vector<TimeBucket> view_buckets(const CreateView& view, bool has_event_days, const FindShape& find);

}  // namespace weir::sql
