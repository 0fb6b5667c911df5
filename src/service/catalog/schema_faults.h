// The faults of columns that cannot read their fields in a later schema (apply/schema_columns.h).
#pragma once

#include "apply/definitions.h"
#include "catalog/health.h"

#include <vector>

namespace weir::catalog {

// Adds one for each such column, and one for each flow that has missed values before its column could follow,
// or that reads a renamed member of a JSON column.
void add_schema_faults(const apply::Definitions& present, std::vector<Fault>& faults);

}  // namespace weir::catalog
