// Materialized views that read plain views. Each plain view is copied into the statement as a WITH query that is
// NOT MATERIALIZED, before anything else reads it. So planners, apply and the log know nothing of plain views.
//
// With several shards these ask other shards, so they block.
#pragma once

#include "base/result.h"
#include "statement/detail/run.h"
#include "statement/reading/plain_views.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::statement {

// `statement` was parsed from `text`, and gets the copies. Returns nothing if it needs none. A view that the caller's
// key does not see is not copied. Errors: those of ExpandedQuery, and of a query of a broken view; invalid_argument (a
// window over a plain view).
Result<std::optional<ExpandedQuery>> copy_plain_views(const Run& run, const std::string& text,
                                                      sql::Statement& statement);
// Adds the notice about the copies, or moves the position of an error into the statement that was sent.
void explain_copies(const ExpandedQuery& copies, Outcome& outcome);

// Takes two queries. Returns the name of a plain view of which they have different copies, or "".
std::string changed_copy(std::string_view stored, std::string_view wanted);
// Takes a view's stored definition. Returns the plain views whose text differs from its copy of them.
std::vector<std::string> old_copies(const Run& run, std::string_view definition);
// Returns the statements that give the materialized views the new text of a plain view, once that is stored.
// Errors: conflict, if some have a copy and `create` does not say what becomes of them, or one cannot be replaced.
Result<std::vector<std::string>> plan_new_copies(const Run& run, const sql::CreatePlainView& create,
                                                 const apply::PlainView& view);
Status renew_copies(const Run& run, const std::vector<std::string>& statements);  // errors: those of the first to fail
// Names the materialized views that keep another text of a plain view that was just stored. A view without SQL
// was dropped.
void warn_of_old_copies(const Run& run, const apply::PlainView& view, Outcome& outcome);

}  // namespace weir::statement
