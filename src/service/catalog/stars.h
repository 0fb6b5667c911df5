// A view's * stands for the columns that its source had when the view was created.
#pragma once

#include "catalog/catalog.h"
#include "sql/view_statements.h"

namespace weir::catalog {

// Says whether the text of this stored view would give more columns if the view were created now.
bool has_grown_star(const CatalogSnapshot& present, const sql::CreateView& stored);

}  // namespace weir::catalog
