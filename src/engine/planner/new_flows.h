// What a new flow must say so that it equals its query. These checks are for a statement as it was sent. Apply never
// makes them, because a stored flow keeps its meaning. So does a statement that names an earlier SEMANTICS.
#pragma once

#include "base/result.h"
#include "definitions/definitions.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

namespace weir::apply {

// Whether a view that was parsed as one that groups a stream equals its query only as a row view, and says nothing that
// a row view cannot. That is so with a bare JOIN, which follows its table, and with a percentile, which is exact.
bool prefers_steps(const sql::CreateView& view);
// Returns whether the view must be a row view for one of those reasons. `view` has its members written out.
// Errors: unsupported, with the choices, if it cannot be one or would grow without end; those of plan_flow().
Result<bool> choose_steps(const Definitions& present, const sql::CreateView& view);
// Refuses a bare JOIN in the place of a stored join on arrival. Errors: conflict.
Status check_join_is_said(const Definitions& present, const sql::CreateView& stored, const sql::CreateView& wanted);

// Refuses a GROUP BY or a COLLATE that would mean something else than in a query. Errors: invalid_argument.
Status check_means_its_query(const Definitions& present, const sql::CreateView& view);
// The same, and a percentile, for the definition that ADD COLUMN makes. Errors: also unsupported.
Status check_new_columns(const Definitions& present, const sql::CreateView& view);
// Refuses a total that a KEEP would shrink, in this view or in one that reads it. Errors: conflict.
Status check_totals_stay(const Definitions& present, const sql::CreateView& view);

// Refuses a derived table whose WHERE would leave a key's outdated row. `table` is `query` as it was settled. `stored`
// is the definition that it replaces, or null. Errors: invalid_argument.
Status check_no_outdated_rows(const sql::FlowQuery& query, const sql::CreateStream& table,
                              const sql::CreateStream* stored);

}  // namespace weir::apply
