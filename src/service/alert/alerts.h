// The alerts of one node: those that users define as queries, and the built-in ones. Both kinds produce findings, and
// the same code turns findings into states and messages (detail/transitions.h).
//
//   weir-alerts       owns the states, and writes them to the log (detail/watcher.h)
//   weir-health       reads the health for one check, so that a hung disk holds up no message
//   weir-alert-sql    runs one query
//   weir-alert-post   sends one message; at most one for each connection
//
// Thread-safe.
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "cluster/state.h"
#include "connection/connection.h"
#include "feed/feed.h"
#include "obs/metrics.h"
#include "os/disk.h"
#include "query/pool.h"
#include "query/tables.h"
#include "shard/handle.h"
#include "sql/saved_statements.h"
#include "statement/context.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::alert {

// The section [alerts] of the settings.
struct Settings {
    std::string to;                  // the connection of built-in alerts; "": none
    std::int64_t every_ms = 10'000;  // between checks of built-in alerts
    std::int64_t lag_ms = 300'000;
    std::int64_t silent_after_ms = 600'000;
};

struct ExpiringKey {
    std::string name;
    std::int64_t created_at_ms = 0, expires_at_ms = 0;
};

// What a reload, or a change of the stored keys, can change.
struct Reloadable {
    Settings settings;
    std::shared_ptr<const connection::Connections> connections;
    std::string label = {};  // tells installations apart in a message's text
    std::optional<std::int64_t> certificate_expires_ms = std::nullopt;
    std::vector<ExpiringKey> expiring_keys = {};
    std::string public_url = {};  // of the page; "": messages have no link
    std::vector<auth::ApiKey> public_keys = {};
};

// All of them outlive the alerts.
struct Parts {
    const statement::Context& statements;
    query::Pool& slot;         // for nothing but the queries of alerts
    shard::Handle& own_shard;  // does not forward to another node: it is ready() while this node leads
    feed::Feed& feed;
    obs::Metrics& metrics;
    os::Disk& disk;
    std::string node;  // this one's name
    cluster::ReadState cluster;
    std::function<Reloadable()> reloadable;
    std::vector<query::ServerTable> connector_tables;  // sys.sinks and sys.sources are among them
    std::function<std::uint64_t()> logged_bytes;       // what this node has written to its WAL since the start
};

// For a restore: the connection of a catalog object that is an alert, or else "".
std::string connection_of_object(const std::string& kind, const std::vector<std::string>& body);

// For plans: all alerts that users have defined.
std::vector<statement::Declared> declared_alerts(const catalog::CatalogSnapshot& present);

class Watcher;

class Alerts {
  public:
    explicit Alerts(Parts parts);
    ~Alerts();
    void start();  // only once tables() can reach this object, because an alert may read sys.alerts
    void stop();

    // sys.alerts, sys.alert_firings, sys.conditions and sys.disk. `alerts` is called for each query that names one.
    static std::vector<query::ServerTable> tables(const std::function<const Alerts&()>& alerts);

    // For an admin. Blocks until the change is applied, or the test message is answered. Errors: invalid_argument,
    // not_found, already_exists, forbidden, conflict, those of the query and those of Catalog::put_object().
    Result<catalog::Changed> change(const sql::ChangeAlert& statement, const auth::Caller& caller);
    // The same for a plan: it changes only the catalog of `trial`.
    Result<catalog::Changed> try_change(const statement::Context& trial, const sql::ChangeAlert& statement,
                                        const auth::Caller& caller) const;

  private:
    const Parts parts_;
    const std::unique_ptr<Watcher> watcher_;
};

}  // namespace weir::alert
