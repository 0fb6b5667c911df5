// The SELECT of a view with windows, in a form that the binder can read.
#pragma once

#include "sql/view_statements.h"

#include <string>

namespace weir::sql {

// Returns the view's SELECT without the ZONE and OFFSET of its window, which a query cannot say.
std::string query_without_window_zone(const CreateView& view);

}  // namespace weir::sql
