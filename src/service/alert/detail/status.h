// What operators see of alerts: sys.alerts and metrics. Every node computes them from its copy of the catalog.
#pragma once

#include "alert/alerts.h"
#include "alert/detail/watcher.h"

#include <vector>

namespace weir::alert {

// A row for each object that is pending, firing or silenced, and one for each alert that has no such object.
std::vector<std::vector<query::OwnedValue>> alert_rows(const Parts& parts, const Watcher& watcher,
                                                       const sql::StreamScope& scope);
void register_alert_metrics(const Parts& parts, const Watcher& watcher);

}  // namespace weir::alert
