// A catalog object as the JSON object that users send.
#pragma once

#include "base/json.h"
#include "definitions/catalog_kind.h"

#include <string>

namespace weir::apply {

std::string member_names(const CatalogKind& kind);  // "sql and description"

// `json` is an object. check_object() judges the values. Errors: invalid_argument.
Result<ObjectBody> object_body_of(const CatalogKind& kind, const Json& json);
// The reverse. Absent members are left out.
OrderedJson json_of_object(const CatalogKind& kind, const ObjectBody& body);

}  // namespace weir::apply
