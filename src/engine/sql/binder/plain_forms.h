// The syntax and the function names of PostgreSQL, DuckDB and ClickHouse become SQLite's syntax, with the functions of
// store/. This needs no types. Private to sql/.
#pragma once

#include "sql/binder/typed_tree.h"

namespace weir::sql::binder {

void make_plain(TypedTree& typed, Node& root);

}  // namespace weir::sql::binder
