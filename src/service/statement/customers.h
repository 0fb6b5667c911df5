// What a statement or a token needs to know of relations that are open to customers (planner/customers.h).
#pragma once

#include "base/warning.h"
#include "definitions/definitions.h"
#include "sql/statement.h"

#include <string>
#include <vector>

namespace weir::statement {

// Whether the statement says ALLOW MIXING, or adds a column to a view that has ALLOW MIXING.
bool uses_allow_mixing(const apply::Definitions& present, const sql::Statement& statement);

// Returns warnings about the flows that a change of definitions has opened or closed to customers. Also warns if an
// opened relation has a PRIMARY or DEDUP KEY on which the events of two customers can collide. The warnings name only
// relations in `visible`, which is a subset of `after`.
Warnings customer_warnings(const apply::Definitions& before, const apply::Definitions& after,
                           const apply::Definitions& visible);

// Returns this shard's relations that the query reads, also through plain views, and that have per-customer access.
std::vector<std::string> per_customer_tables(const apply::Definitions& present, const std::string& query);

}  // namespace weir::statement
