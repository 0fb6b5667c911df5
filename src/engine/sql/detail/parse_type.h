// The type of a column in CREATE STREAM, CREATE TABLE and ADD COLUMN. Private to sql/.
#pragma once

#include "base/result.h"
#include "record/schema.h"
#include "sql/detail/cursor.h"

namespace weir::sql {

// Sets the type and the subtype of `column`, which has its name. Errors: invalid_argument, with a position.
Status parse_column_type(Cursor& cursor, record::Column& column);

}  // namespace weir::sql
