// Which tables of the database a source reads. Owner: the process's main thread.
#pragma once

#include "adapters/database_rows.h"
#include "connect/detail/model.h"

#include <string>
#include <vector>

namespace weir::connect {

std::vector<adapters::TablePattern> patterns_of(const sql::ChangeConnector& source);
bool is_named_in(const std::vector<adapters::TablePattern>& patterns, const adapters::ListedTable& table);

// Returns those of `listed` that the source names or matches, in their order.
std::vector<const adapters::ListedTable*> matching_tables(const sql::ChangeConnector& source,
                                                          const std::vector<adapters::ListedTable>& listed);

// Says what a new mirror of that table would be, or in `error` why the source cannot begin to read it.
FoundTable found_table(const sql::ChangeConnector& source, const adapters::ListedTable& listed,
                       const adapters::DatabaseTable& table, bool needs_key, Format created_in);

}  // namespace weir::connect
