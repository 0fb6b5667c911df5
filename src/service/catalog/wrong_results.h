// Why the values of a flow may be wrong (apply::ViewDefinition::wrong_results). That makes an incremental flow
// incomplete (health.h). A refreshed view stays current, because its reasons are the doubts of its last run.
#pragma once

#include "definitions/definitions.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::catalog {

bool has_wrong_results(const apply::Definitions& present);  // of any refreshed view
// Returns one sentence for each doubt of the refreshed views that the relation is, or is computed from.
std::vector<std::string> wrong_results(const apply::Definitions& present, std::string_view relation);

}  // namespace weir::catalog
