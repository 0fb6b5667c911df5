// Takes the catalog's part in a simulation: turns a statement into the first entry that the catalog would propose.
#pragma once

#include "base/result.h"
#include "definitions/definitions.h"
#include "log/entry.h"

#include <string>

namespace weir::sim {

// Of CREATE, and of ALTER MATERIALIZED VIEW ... REBUILD. Errors: the statement does not fit `present`.
Result<log::CatalogPut> creation_of(const std::string& text, const apply::Definitions& present);
// Of ALTER STREAM and ALTER TABLE. Apply still refuses what would change a column that a flow reads.
Result<log::DefineStream> alteration_of(const std::string& text, const apply::Definitions& present);
// Returns the values in the view's part of a digest; empty: it has none.
std::string rows_in_digest(const std::string& tables, ObjectId view);

}  // namespace weir::sim
