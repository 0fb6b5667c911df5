// The health of what a statement reads or creates (catalog/health.h), as its caller may know it.
#pragma once

#include "catalog/health.h"
#include "query/pool.h"
#include "statement/detail/run.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::statement {

// Returns the faults of this shard's relations that the query reads, and that its scope has. A fault of a column counts
// only if the query reads that column. `query.sql` has no plain views left.
// A wrong result of a flow (apply::ViewDefinition) travels as a fault whose health is `current`.
std::vector<catalog::Fault> faults_of_query(const Context& context, const query::QueryRequest& query);
// The same without what a flow has left out of other customers' events, which would tell of them. It may run queries.
std::vector<catalog::Fault> told_faults(const Context& context, const query::QueryRequest& query);

// Whether a statement that accepts the health `worst` fails for this fault, instead of getting a warning.
bool fails_statement(const catalog::Fault& fault, catalog::Health worst, bool is_change);

// Every query of a statement is checked, by the rules in its request. This returns the request of a statement whose
// rules are not those of a SELECT.
std::optional<Request> with_rules_of_health(const Request& request, const sql::Statement& statement);
// Makes the request accept any health, unless it requires current rows.
void allow_stale(Request& request);

// Adds this shard's faults to those that other shards have put into `freshness`, and words the warnings.
// Errors: conflict, if a view has no rows to show, or the request does not accept this health.
// `allows_stale`: the query's text had that clause.
Status check_health(const Run& run, const query::QueryRequest& query, bool allows_stale, Freshness& freshness);

// After the CREATE of a flow: warns if it, or something that it reads, has stopped.
void warn_if_stopped(const Run& run, const std::string& name, Outcome& outcome);
// Notes the fault of a new flow that has joined stored events with a mirror that is being copied, and warns of it.
void note_partial_join(const Run& run, const std::string& name, Outcome& outcome);
// Warns if the new flow reads a built-in column that hides a field of a schema.
void warn_of_hidden_fields(const Run& run, const std::string& name, Outcome& outcome);

}  // namespace weir::statement
