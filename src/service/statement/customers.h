// What a statement or a token needs to know of relations that are open to customers (planner/customers.h).
#pragma once

#include "auth/authenticator.h"
#include "base/warning.h"
#include "definitions/definitions.h"
#include "sql/statement.h"
#include "statement/context.h"

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::statement {

// Whether the statement says ALLOW MIXING, or adds a column to a view that has ALLOW MIXING.
bool uses_allow_mixing(const apply::Definitions& present, const sql::Statement& statement);

// Whether it is an INSERT that reads no stored row: it has VALUES without a subquery, and neither ON CONFLICT nor
// RETURNING.
bool only_sends_events(const sql::Statement& statement);

// Refuses the events of a per-customer key if one of them could replace another customer's: `target` is per customer,
// and is a table or a compacted stream whose key lacks the customer's column. Errors: forbidden.
Status check_replaces_own_rows(const apply::Definitions& present, const auth::Caller& caller, std::string_view target);

// A relation without a clause is protected only by its inputs (definitions/customer_rows.h). This refuses a DROP or an
// OR REPLACE after which it would keep customers' rows without such an input. It also refuses a SWAP that gives the
// senders of customers' events a stream that every reader can read. Errors: conflict.
Status check_rows_stay_protected(const std::shared_ptr<const apply::Definitions>& present,
                                 const sql::StreamScope& scope, const sql::Statement& statement);

// The functions below block if they need the relations of another shard. They do without those relations if a shard
// does not answer.

// Refuses a CREATE or ALTER of a stream or table after which a clause would newly pass over a column by whose name
// another relation is per customer, unless that clause has IGNORING. Errors: invalid_argument.
Status check_ignored_columns(const Context& context, const sql::StreamScope& scope, const sql::Statement& statement);

// Returns warnings about the flows that a change of definitions has opened or closed to customers, and about the
// doubtful clauses that are new. The warnings name only relations in `visible`, which is a subset of
// `after`.
Warnings customer_warnings(const Context& context, const apply::Definitions& before, const apply::Definitions& after,
                           const apply::Definitions& visible, const sql::StreamScope& scope = {});

// Warns of each relation in the scope whose clause ignores a column that another relation's clause names. The second
// warns only of the relations behind the queries.
Warnings clause_warnings(const Context& context, const sql::StreamScope& scope);
Warnings clause_warnings(const Context& context, const sql::StreamScope& scope,
                         const std::vector<std::string>& queries);

// Returns the tables that these queries read, also through plain views, and that have customers' rows
// (definitions/customer_rows.h). Errors: those of a shard that has one of the tables and does not answer.
Result<std::vector<std::string>> tables_with_customer_rows(const Context& context,
                                                           const std::vector<std::string>& queries);

// For a query that has run. Removes the warnings that a customer must not see.
void adjust_for_customers(const auth::Caller& caller, Warnings& warnings);

}  // namespace weir::statement
