// The health of refreshed views, from the states of their runs (planner/refresh.h).
#pragma once

#include "catalog/health.h"

#include <string_view>
#include <vector>

namespace weir::catalog {

// The stored failure of a run begins with this if no run can succeed, whatever rows the inputs have. The view is then
// stopped. Any other failure leaves it behind, because one sender's event must not stop all readers.
inline constexpr std::string_view refused_refresh_prefix = "its query is refused: ";

void add_refresh_faults(const apply::Definitions& present, const apply::ViewDefinition& view,
                        std::vector<Fault>& faults);

}  // namespace weir::catalog
