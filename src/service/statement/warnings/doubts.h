// Finds the doubts of changes and definitions before they run. statement/doubts.h decides what follows from them.
#pragma once

#include "base/warning.h"
#include "catalog/trial.h"
#include "definitions/stored_sql.h"
#include "statement/detail/run.h"
#include "statement/doubts.h"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace weir::statement {

// doubts.cc

bool is_explained(const Request& request);  // whether it is an EXPLAIN UPDATE or EXPLAIN DELETE
// Returns `checked`. If that refuses an explained change, it adds the refusal to the warnings and succeeds.
Status explain_refusal(const Request& request, const Status& checked, Warnings& warnings);
// What EXPLAIN says of a change: "this removes 3 of 5 rows of users". Errors: those of queries.
Result<std::string> explained_count(const Run& run, std::string_view verb, std::int64_t count, const std::string& name);

// name_doubts.cc

// Returns the doubts of the request's INSERT, UPDATE or DELETE that its queries cannot find.
// `has_several_matches`: its FROM or USING has matched a row more than once. Errors: those of queries.
Result<Warnings> change_doubts(const Run& run, bool has_several_matches = false);

// definition_doubts.cc

// Returns the doubts of the names in a new definition, and nothing for other statements. Errors: those of
// check_doubts() and of queries.
Result<Warnings> check_definition(const Run& run, const sql::Statement& statement);
// The same for a saved query or a dashboard.
Result<Warnings> check_saved_names(const Context& context, const auth::Caller& caller, const apply::StoredSql& object);
// A definition in our own SQL does not store the zone of its request. Errors: invalid_argument, if it depends on
// `zone`.
Status check_free_of_zone(const Run& run, const sql::Statement& statement, const std::string& zone);
// For a careful caller, runs a definition in a trial, and checks the warnings that it gives there. Errors: the same.
Status try_definition(const Run& run, const sql::Statement& statement);

// new_flow_doubts.cc

// Returns the doubts about types and keys that a CREATE or an ALTER would give a stream, a table or an incremental
// view.
Warnings new_flow_doubts(const catalog::CatalogSnapshot& present, const sql::Statement& statement);
// As apply::query_shapes(), and a view's shape also has its buckets.
sql::FindShape shapes_with_buckets(const catalog::CatalogSnapshot& present, sql::TableShape& shape,
                                   std::size_t depth = 0);
// Such a flow is a stored one that is created again, so its doubts about types and keys stay warnings.
bool names_older_semantics(const sql::Statement& statement);
// Returns a definition that has only the columns which the ALTER adds or changes, for the doubts of their CHECKs.
sql::CreateStream new_checks_of(const sql::AlterStream& alter);

// plan.cc. Calls `use` with a context whose catalog is a catalog::Trial. Errors: those of the trial.
Status with_trial(const Context& context, const std::function<void(const Context&, catalog::Trial&)>& use);

}  // namespace weir::statement
