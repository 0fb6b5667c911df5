// What a statement or a token needs to know of relations that are open to customers (planner/customers.h).
#pragma once

#include "auth/authenticator.h"
#include "base/warning.h"
#include "definitions/definitions.h"
#include "sql/statement.h"
#include "statement/context.h"

#include <string>
#include <vector>

namespace weir::statement {

// Whether the statement says ALLOW MIXING, or adds a column to a view that has ALLOW MIXING.
bool uses_allow_mixing(const apply::Definitions& present, const sql::Statement& statement);

// Whether it is an INSERT that reads no stored row: it has VALUES without a subquery, and neither ON CONFLICT nor
// RETURNING.
bool only_sends_events(const sql::Statement& statement);

// The functions below block if they need the relations of another shard. They only give warnings, so they do without
// those relations if a shard does not answer.

// Returns warnings about the flows that a change of definitions has opened or closed to customers. Also warns if an
// opened relation has a PRIMARY or DEDUP KEY on which the events of two customers can collide, and of the doubtful
// clauses and clocks that are new. The warnings name only relations in `visible`, which is a subset of `after`.
Warnings customer_warnings(const Context& context, const apply::Definitions& before, const apply::Definitions& after,
                           const apply::Definitions& visible, const sql::StreamScope& scope = {});

// Warns of each relation in the scope whose clause ignores a column that another relation's clause names. The second
// warns only of the relations behind the queries.
Warnings clause_warnings(const Context& context, const sql::StreamScope& scope);
Warnings clause_warnings(const Context& context, const sql::StreamScope& scope,
                         const std::vector<std::string>& queries);

// Returns the per-customer relations that the queries read, also through plain views and flows that are closed.
std::vector<std::string> per_customer_tables(const Context& context, const std::vector<std::string>& queries);

// For a query that has run. Removes the warnings that a customer must not see, and adds one if the caller seems to
// expect one customer's rows but has read those of all.
void adjust_for_customers(const Context& context, const auth::Caller& caller, const std::string& query,
                          Warnings& warnings);

}  // namespace weir::statement
