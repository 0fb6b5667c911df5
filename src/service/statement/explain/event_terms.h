// Tests an event against the conditions in the query of a row view or a refreshed view. EXPLAIN EVENTS does not trace
// the event through the rest of such a query.
#pragma once

#include "sql/view_statements.h"
#include "statement/explain/inquiry.h"

#include <optional>

namespace weir::statement::explaining {

// Returns a step if the query drops the event at every place where it reads the event's relation. The cause is either a
// condition that reads only the event, possibly in an outer query, or an inner join with tables in which no partner
// passes WHERE.
// Errors: only those for which is_fatal() holds.
Result<std::optional<Step>> dropped_by_query(Inquiry& inquiry, const sql::CreateView& view, const Trace& source);

}  // namespace weir::statement::explaining
