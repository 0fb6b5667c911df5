// The kinds of catalog objects (definitions/catalog_kind.h). Each is defined in a file of this folder.
#pragma once

#include "definitions/catalog_kind.h"

#include <string>
#include <vector>

namespace weir::apply {

using CatalogKinds = std::vector<CatalogKind>;

CatalogKinds saved_query_kinds();
CatalogKinds dashboard_kinds();
CatalogKinds revised_kinds();
CatalogKinds plain_view_kinds();
CatalogKinds key_kinds();
CatalogKinds connection_kinds();
CatalogKinds archive_kinds();
CatalogKinds masked_name_kinds();
CatalogKinds index_kinds();
CatalogKinds registry_kinds();   // in definitions/registry.cc
CatalogKinds directory_kinds();  // of shards, in definitions/claims.cc
CatalogKinds undo_kinds();       // in definitions/undo_step.cc
CatalogKinds refresh_kinds();
CatalogKinds deletion_kinds();
CatalogKinds customer_access_kinds();

// How a saved query or a tile is shown: a JSON object. Errors: invalid_argument.
Status check_display(const std::string& text);
// Of a valid dashboard. Errors: as require_format().
Status require_format_of_variables(const ObjectBody& body, Format in_force);

// Takes the body of a saved query. Errors: invalid_argument.
Status check_query_parameters(const ObjectBody& body);

}  // namespace weir::apply
