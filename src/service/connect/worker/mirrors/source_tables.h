// Which tables of PostgreSQL a source reads. Owner: the process's main thread.
#pragma once

#include "adapters/postgres_reader.h"
#include "connect/detail/model.h"

#include <string>
#include <vector>

namespace weir::connect {

std::vector<adapters::TablePattern> patterns_of(const sql::ChangeConnector& source);

// Returns those of `listed` that the source names or matches, in their order.
std::vector<const adapters::ListedTable*> matching_tables(const sql::ChangeConnector& source,
                                                          const std::vector<adapters::ListedTable>& listed);

// Says what a new mirror of that table would be, or in `error` why the source cannot begin to read it.
FoundTable found_table(const sql::ChangeConnector& source, const adapters::ListedTable& listed,
                       const adapters::PostgresTable& table, bool needs_key);

// Returns why a source with PUBLICATION gets no changes of a table.
std::string unpublished_text(const sql::ChangeConnector& source, const adapters::PostgresPublication& publication,
                             const std::string& target);

}  // namespace weir::connect
