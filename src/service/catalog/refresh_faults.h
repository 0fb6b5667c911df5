// The health of refreshed views, from the states of their runs (planner/refresh.h).
#pragma once

#include "catalog/health.h"

#include <vector>

namespace weir::catalog {

void add_refresh_faults(const apply::Definitions& present, const apply::ViewDefinition& view,
                        std::vector<Fault>& faults);

}  // namespace weir::catalog
