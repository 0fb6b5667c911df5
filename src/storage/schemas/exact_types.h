// The column types that keep, for sinks, what a Field's type would round: DECIMAL(p, s) and TIMESTAMP(6).
#pragma once

#include "schemas/schema.h"

#include <map>
#include <string>

namespace weir::schemas {

// As SQL writes them, by the name of the top-level field. "", or no entry: the field has none. Only Avro has any.
std::map<std::string, std::string> exact_types_of(const Source& source);

}  // namespace weir::schemas
