// Finds the PROTECTED relations that a removal reaches through flows (sql/protection.h). Pure functions.
#pragma once

#include "apply/definitions.h"

namespace weir::apply {

// Returns a protected flow that reads `source`, directly or through others. Null: there is none. Linear in the number
// of flows.
record::StreamPtr protected_reader(const Definitions& present, ObjectId source);

// Errors: conflict, if the relation is protected, or with `cascades` one of its readers.
Status check_may_drop(const Definitions& present, ObjectId id, bool cascades);

}  // namespace weir::apply
