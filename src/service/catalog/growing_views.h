// Finds the views that a stream's senders can fill without a limit.
#pragma once

#include "definitions/definitions.h"

#include <string>

namespace weir::catalog {

// Returns a warning that names the views below the stream whose rows stay for good, or "" if it has none.
std::string growing_views_warning(const apply::Definitions& present, const record::Stream& stream);

}  // namespace weir::catalog
