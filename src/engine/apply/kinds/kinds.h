// The kinds of catalog objects (apply/catalog_kind.h). Each is defined in a file of this folder.
#pragma once

#include "apply/catalog_kind.h"

namespace weir::apply {

CatalogKind saved_query_kind();

}  // namespace weir::apply
