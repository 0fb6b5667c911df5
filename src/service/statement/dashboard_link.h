// Ends a dashboard's link when somebody who could not have made that link changes what it shows. A link runs the stored
// tiles without a key, so a writer could otherwise publish any table through it.
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "definitions/catalog_kind.h"
#include "statement/context.h"

#include <string>

namespace weir::statement {

// As save_sql() (stored_sql.h). If it ends the link, the result has a warning that says so. Blocks.
Result<catalog::Changed> save_dashboard(const Context& context, const auth::Caller& caller, const std::string& name,
                                        apply::ObjectBody body);

}  // namespace weir::statement
