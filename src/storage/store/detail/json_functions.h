// `->>`, `->` and json_extract() with one path, by our own reader. SQLite's finds no member whose name has an escape
// or, behind `->>`, a dot; it rounds integers beyond 64 bits, ends a text at its first zero byte, and parses the whole
// event.
//
//   x ->> 'name'   a member of this name; else a path below $, as in SQLite: 'a.b' is $.a.b where no member is called
//   a.b x ->> '$.a[0]', x ->> 0
// An integer beyond 64 bits is text, with all its digits; objects and arrays are text without blanks.
//
//   weir_json_number(x)     a number as it is, of text the number that it says, else NULL
//   weir_json_like(x, y)    that where y is a number, else x
// Private to store/.
#pragma once

#include "store/detail/sqlite.h"

namespace weir::store::detail {

Status register_json_functions(sqlite3* db);

}  // namespace weir::store::detail
