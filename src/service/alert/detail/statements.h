// CREATE, DROP, SILENCE and TEST. The first three only change the catalog, and the watchers act on that.
#pragma once

#include "alert/alerts.h"

#include <atomic>

namespace weir::alert {

// As Alerts::change().
Result<catalog::Changed> change_alert(const Parts& parts, const sql::ChangeAlert& statement, const auth::Caller& caller,
                                      const std::atomic<bool>& is_stopping);

}  // namespace weir::alert
