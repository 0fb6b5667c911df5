// The types of a query's results as the binder knows them. Results show some of these as a wider type.
#pragma once

#include "binder/rewrite.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Returns RewrittenQuery::column_types, but with the names of a TableShape. Errors: as rewrite_query().
Result<std::vector<std::string>> exact_column_types(std::string_view text, const FindShape& find);

}  // namespace weir::sql
