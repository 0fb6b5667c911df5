// Which tables of PostgreSQL a source reads. Owner: the process's main thread.
#pragma once

#include "connect/detail/model.h"
#include "target/postgres_reader.h"

#include <string>
#include <vector>

namespace weir::connect {

std::vector<target::TablePattern> patterns_of(const sql::ChangeConnector& source);

// Returns those of `listed` that the source names or matches, in their order.
std::vector<const target::ListedTable*> matching_tables(const sql::ChangeConnector& source,
                                                        const std::vector<target::ListedTable>& listed);

// Says what a new mirror of that table would be, or in `error` why the source cannot begin to read it.
FoundTable found_table(const sql::ChangeConnector& source, const target::ListedTable& listed,
                       const target::PostgresTable& table, bool needs_key);

// Returns why a source with PUBLICATION gets no changes of a table.
std::string unpublished_text(const sql::ChangeConnector& source, const target::PostgresPublication& publication,
                             const std::string& target);

}  // namespace weir::connect
