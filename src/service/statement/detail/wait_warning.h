// What still visits all rows of a table or view in one entry, and so holds up the other flows of its shard.
#pragma once

#include "statement/detail/run.h"

#include <string>
#include <vector>

namespace weir::statement {

// Adds a warning if the statement makes them wait for a second or more. `after` has the definitions that it has made,
// perhaps in a trial, and `run` is on the shard that has the rows.
void warn_of_wait(const Run& run, const catalog::CatalogSnapshot& after, const sql::Statement& statement,
                  std::vector<std::string>& warnings);

}  // namespace weir::statement
