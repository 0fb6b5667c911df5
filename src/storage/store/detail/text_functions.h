// instr, replace, trim, LIKE and GLOB as SQLite has them, in time that grows with the length of their arguments and not
// with its square. SQLite's own take minutes for two texts of a megabyte that were made for it, within one call that
// nothing can interrupt; and expressions run where others wait: CHECK at the door, WHERE in apply. But for
// Semantics::first, also length, substr, LIKE and GLOB of a text go on behind its zero bytes. Private to store/.
#pragma once

#include "store/detail/sqlite.h"
#include "store/functions.h"

namespace weir::store::detail {

// In the place of SQLite's, on a connection that runs nothing.
Status register_text_functions(sqlite3* db, Semantics semantics);

}  // namespace weir::store::detail
