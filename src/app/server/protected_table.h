// sys.protected: a row for each stream, table and materialized view that is PROTECTED.
#pragma once

#include "catalog/catalog.h"
#include "query/tables.h"

namespace weir::server {

query::ServerTable protected_table(const catalog::Catalog& catalog);  // the catalog outlives it

}  // namespace weir::server
