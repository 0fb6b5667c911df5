// The guards of a flow's expression (store/guards.cc) take a column without a type for text, and turn a REAL that it is
// compared with into text. Older flows depend on that, so this hides such a column behind a unary plus.
// Private to sql/.
#pragma once

#include "binder/places.h"
#include "binder/rewrite.h"

namespace weir::sql {

// `bound` is an expression for SQLite. It stays as it is if it has no such comparison.
Placed with_untyped_columns_hidden(const Placed& bound, const TableShape& shape);

}  // namespace weir::sql
