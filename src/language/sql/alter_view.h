// ALTER MATERIALIZED VIEW: the definition that it makes of a view, and the statements that lead to another definition.
#pragma once

#include "base/result.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Returns the defaults for a column that ALTER has not touched.
ViewColumnHistory history_of(const CreateView& view, std::string_view column);
// Returns the view as if it had been created with the columns that it has now.
CreateView without_history(CreateView view);
// For a view whose rows are all computed again: a column that was renamed in `old` stays the same column.
void keep_first_names(CreateView& view, const CreateView& old);

// Whether ADD and DROP COLUMN keep its state. A row view and a view with sessions are computed again instead.
bool keeps_state_in_alter(const CreateView& view);

// Returns the stored `view` with other columns or another name. `printed` still has to be planned again.
// `has_all_state`: each of its rows has a group in its state, so a new column can read the aggregates that are there.
// Errors: invalid_argument, unsupported.
Result<CreateView> altered(CreateView view, const AlterView& alter, bool has_all_state = false);

// Returns the GROUP BY term that rounds the event time down, in a view that groups a stream without windows. No event
// of such a bucket is older than its start, so a bucket that starts after all removed events has all of its own.
std::optional<std::size_t> event_bucket_key(const CreateView& view, const record::Schema& stream);
// Returns `next` as a revision of the stored `old`, so that it can get the state of the aggregates that both have.
// `printed` still has to be planned again. Errors: invalid_argument.
Result<CreateView> as_revision(const CreateView& old, const CreateView& next);

// Returns statements that rename, add and drop columns, in the order in which they must run. They are only proposals:
// the caller has to check that the result is `wanted`. A row view only gets renames.
std::vector<AlterView> column_alterations(const CreateView& stored, const CreateView& wanted);
std::string alter_text(const AlterView& alter);

}  // namespace weir::sql
