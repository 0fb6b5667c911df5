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
    return {
        "sys.alerts", query::RowsFrom::every_shard,
        query::typed_columns(
            "name TEXT, object TEXT, state TEXT, since TIMESTAMP, message TEXT, connection TEXT, silenced_until "
            "TIMESTAMP, undelivered INTEGER, delivery_error TEXT, about TEXT, key TEXT, statement TEXT, reads JSON"),
        [within] { return within({}); }, within};
}

Result<catalog::Changed> Alerts::change(const sql::ChangeAlert& statement, const auth::Caller& caller) {
    Result<catalog::Changed> changed = change_alert(parts_, statement, caller, watcher_->is_stopping());
    watcher_->wake();
    return changed;
}

}  // namespace weir::alert
