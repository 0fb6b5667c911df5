#include "alert/alerts.h"

#include "alert/detail/statements.h"
#include "alert/detail/status.h"
#include "alert/detail/watcher.h"

#include <utility>

namespace weir::alert {

Alerts::Alerts(Parts parts) : parts_(std::move(parts)), watcher_(std::make_unique<Watcher>(parts_)) {
    register_alert_metrics(parts_, *watcher_);
}

Alerts::~Alerts() = default;

void Alerts::start() {
    watcher_->start();
}

void Alerts::stop() {
    watcher_->stop();
}

query::ServerTable Alerts::table(const std::function<const Alerts&()>& alerts) {
    const auto within = [alerts](const sql::StreamScope& scope) {
        return alert_rows(alerts().parts_, *alerts().watcher_, scope);
    };
    query::ServerTable table{"sys.alerts", alert_columns(), [within] { return within({}); }};
    table.rows_within = within;
    return table;
}

Result<catalog::Changed> Alerts::change(const sql::ChangeAlert& statement, const auth::Caller& caller) {
    Result<catalog::Changed> changed = change_alert(parts_, statement, caller, watcher_->is_stopping());
    watcher_->wake();
    return changed;
}

}  // namespace weir::alert
