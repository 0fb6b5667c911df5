// RENAME COLUMN and wider types under flows and stored SQL: their new definitions. The node that gets the statement
// makes them, and the entry carries them, so that no node binds them by other rules.
#pragma once

#include "base/result.h"
#include "binder/reads.h"
#include "definitions/definitions.h"
#include "log/objects.h"
#include "record/stream.h"

#include <string>
#include <vector>

namespace weir::apply {

// Returns the readers of `from` whose text changes if it gets the definition `to`. Their own columns keep their names.
// They include those of widened_flows(), or of migrated_flows() if it `migrates`. Errors: conflict, which names all
// that cannot follow; building; too_large.
Result<std::vector<log::Restated>> restated_readers(const Definitions& present, const record::Stream& from,
                                                    const record::StreamPtr& to, bool migrates = false);

// Finds the tables of a query. Plain views, system tables and the tables of other shards stay unknown. `shape` holds
// the last one that was found. Both arguments outlive the result.
sql::FindShape query_shapes(const Definitions& present, sql::TableShape& shape);

// Returns the renaming for queries, which can also read a table's stream of changes.
sql::Renaming renaming_in_queries(const record::Stream& from, const record::Schema& to);
// Whether a query names one of the renamed columns, or has a star that stands for one.
bool reads_renamed_column(const Definitions& present, const std::string& query, const sql::Renaming& renaming);

// SQL from the PostgreSQL port was translated for the types that its columns had. It would go on dropping the fraction
// of a division, and reading a time with or without a zone as before. Errors: conflict, which names that SQL.
Status check_translated_readers(const Definitions& present, const record::Stream& from, const record::Schema& to);

}  // namespace weir::apply
