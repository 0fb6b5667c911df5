// Checks the stored SQL in a query against the snapshot that the query reads, so that no ALTER can come in between.
#pragma once

#include "base/result.h"
#include "query/catalog_reader.h"
#include "query/pool.h"

namespace weir::query {

// Returns a doubt for each stored text that reads a column which was dropped and created again.
// Errors: invalid_argument (a name has another meaning, or a binding is malformed); not_found.
Result<Warnings> check_bindings(CatalogReader& catalog, const QueryRequest& request);

}  // namespace weir::query
