// What statements run against. The node makes one for all its doors, and everything in it outlives the threads that run
// statements.
#pragma once

#include "auth/authenticator.h"
#include "base/clock.h"
#include "catalog/catalog.h"
#include "os/disk.h"
#include "query/pool.h"

#include <atomic>
#include <functional>
#include <optional>
#include <string>

namespace weir::cluster {
class Shards;
}

namespace weir::statement {

struct Context {
    catalog::Catalog& catalog;
    query::Pool& queries;
    query::Pool& own_queries;  // for SHOW, which users' queries must not hold up
    Clock& clock;
    auth::Authenticator& auth;            // for its checks only: identify() belongs to the HTTP loop
    std::atomic<bool>& stopping;          // ends every wait
    std::function<std::string()> leader;  // its name; "": there is none now
    // Runs a statement about a sink or source; empty: this server has none.
    std::function<Result<catalog::Changed>(const sql::ChangeConnector&)> change_connector = {};
    // The same for alerts.
    std::function<Result<catalog::Changed>(const sql::ChangeAlert&, const auth::Caller&)> change_alert = {};
    cluster::Shards* shards = nullptr;  // null: this node is alone
    os::Disk* disk = nullptr;           // needed with `shards`, and by groups.h
    // intake::insert(); empty: this server has no INSERT.
    std::function<replica::IngestOutcome(const record::StreamPtr&, std::string, std::optional<PartitionNo>)> insert =
        {};
};

}  // namespace weir::statement
