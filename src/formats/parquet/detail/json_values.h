// One value of a Parquet column as JSON (json_rows.h has the table). Private to parquet/.
#pragma once

#include "parquet/reader.h"

#include <string>
#include <string_view>

namespace weir::parquet::detail {

// Returns the SQL type that reads what append_json_value() writes for this column, or "" if only its values can tell.
std::string sql_type_of(const Footer::Column& column);

// Appends a plain value. Returns false for NaN and the infinities, which are written as null.
bool append_json_value(const Footer::Column& column, std::string_view value, std::string& out);

}  // namespace weir::parquet::detail
