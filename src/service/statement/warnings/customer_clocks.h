// Finds the flows in which one customer's wrong clock can make the events of other customers late.
#pragma once

#include "base/warning.h"
#include "definitions/definitions.h"

namespace weir::statement {

// Returns a warning for each stream that is per customer, trusts its senders' clocks, and is read by a flow that can
// drop late events. It leaves out the flows for which that was already so in `before`.
Warnings customer_clock_warnings(const apply::Definitions& before, const apply::Definitions& after);

}  // namespace weir::statement
