// The first step of the front end: the syntax and function names of PostgreSQL, DuckDB and ClickHouse become SQLite's
// syntax with the functions of store/. It needs no types; what depends on them is in meanings.h. Everything else stays
// as it is written, so SQLite reports what is wrong with it. Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"
#include "sql/places.h"

#include <cstddef>
#include <string>
#include <string_view>

namespace weir::sql {

struct Translated {
    std::string text;
    Places places;  // of `text` in the one that it was made from
};

// A statement or an expression. Errors: invalid_argument with position, which names our spelling.
Result<Translated> translate(std::string_view text);

// Behind the type name that begins at token `at`: DOUBLE PRECISION, NUMERIC(10, 2).
std::size_t type_end(const Cursor& cursor, std::size_t at);
// Behind the words at `at` that belong to this syntax and name no column, such as a type after '::', AT TIME ZONE or
// INTERVAL '1' DAY. `at`: there are none.
std::size_t behind_syntax(const Cursor& cursor, std::size_t at);

}  // namespace weir::sql
