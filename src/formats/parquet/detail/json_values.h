// One value of a Parquet column as JSON (json_rows.h has the table). Private to parquet/.
#pragma once

#include "parquet/values.h"

#include <span>
#include <string>
#include <string_view>

namespace weir::parquet::detail {

// Returns the SQL type that reads what append_json_value() writes for this column, or "" if only its values can tell.
std::string sql_type_of(const Footer::Column& column);

// Appends a plain value. Returns false for NaN and the infinities, which are written as null.
bool append_json_value(const Footer::Column& column, std::string_view value, std::string& out);

// Writes the same, or null, and returns its end. Returns null if it does not fit, or is not finite.
char* write_short_json_value(const Footer::Column& column, const PlainValue& value, std::span<char> out);

}  // namespace weir::parquet::detail
