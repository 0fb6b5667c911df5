// The kinds of catalog objects (apply/catalog_kind.h). Each is defined in a file of this folder.
#pragma once

#include "apply/catalog_kind.h"

#include <string>

namespace weir::apply {

CatalogKind saved_query_kind();
CatalogKind dashboard_kind();
CatalogKind dashboard_link_kind();
// Of the schema registry, in apply/registry.cc.
CatalogKind schema_kind();
CatalogKind subject_kind();
CatalogKind stream_schemas_kind();
CatalogKind connector_kind();
CatalogKind connector_state_kind();

// How a saved query or a tile is shown: a JSON object. Errors: invalid_argument.
Status check_display(const std::string& text);

}  // namespace weir::apply
