// How a derived event is written. SEMANTICS 3 fixes these bytes: they must be equal on every node and in every release.
//
//   TIMESTAMP  "2026-03-06T08:15:00.000Z"        BOOLEAN  true, false       BLOB  base64       JSON  as it is
//   a REAL     the shortest digits that read as the same number, with ".0" if it is whole; infinity is null
//   a TIMESTAMP(6) has six digits of the second if it needs them
//   a DECIMAL  a number with all its digits, padded to its scale
//   text that is not UTF-8 is null
#pragma once

#include "record/schema.h"
#include "store/value.h"

#include <string>

namespace weir::apply {

void append_json_value(std::string& out, const record::Column& column, const store::Value& value);
// `value` is an integer, or a real that is finite.
void append_json_number(std::string& out, const store::Value& value);

// What -> gave, for a column of type ANY.
void append_json_token(std::string& out, const store::Value& json);

}  // namespace weir::apply
