// Which dashboards a key that is limited to some streams sees: those whose relations it can all read.
#pragma once

#include "apply/catalog_kind.h"
#include "statement/visible.h"

namespace weir::http {

bool sees_dashboard(const statement::VisibleTables& visible, const apply::CatalogObject& dashboard);

}  // namespace weir::http
