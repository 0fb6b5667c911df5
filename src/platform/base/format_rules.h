// What each data format has brought, by name. Code compares a format with these names, and never with a number:
//
//     if (in_force >= since::some_rule) ...
//     TRY(require_format(in_force, since::some_feature, "a feature"));
#pragma once

#include "base/format.h"

namespace weir::since {

// Format 11: sources and sinks.

// Format 11: dashboards and alerts.

// Formats up to 10. Only a replay, or something that was stored then, can meet their absence.

}  // namespace weir::since
