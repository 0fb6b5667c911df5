// Why the values of a flow may be wrong, although it is current (apply::ViewDefinition::wrong_results).
#pragma once

#include "definitions/definitions.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::catalog {

bool has_wrong_results(const apply::Definitions& present);  // of any flow
// Returns one sentence for each reason, of the relation itself and of the flows that it is computed from.
std::vector<std::string> wrong_results(const apply::Definitions& present, std::string_view relation);

}  // namespace weir::catalog
