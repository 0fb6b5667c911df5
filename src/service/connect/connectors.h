// Sinks and sources of one node. Their definitions and progress are catalog objects, so every node can show and change
// them. They run on the leader, each in a child process, because client libraries block and sometimes crash.
//
//   weir-connectors     starts and stops runners, as definitions, settings and leadership change
//   weir-connector      one for each: claims a run in the log, starts the process, serves it, retries (detail/runner.h)
//   the process         reads the shard's files and talks to the other system (worker.h)
//
// Thread-safe.
#pragma once

#include "base/clock.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "connect/memory_budget.h"
#include "connection/connection.h"
#include "feed/feed.h"
#include "obs/metrics.h"
#include "os/disk.h"
#include "query/tables.h"
#include "shard/handle.h"
#include "sql/connector_statements.h"
#include "statement/context.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {

// All of them outlive the connectors.
struct Parts {
    catalog::Catalog& catalog;
    feed::Feed& feed;
    obs::Metrics& metrics;
    os::Disk& disk;
    Clock& clock;
    std::function<std::shared_ptr<const connection::Connections>()> connections;  // as they are now
    std::string node;                                                             // this one's name
    std::shared_ptr<MemoryBudget> memory;
    // The last entry of a DELETE from a relation, and whether this node's readers still find what it removes.
    std::function<std::pair<LogIndex, bool>(ObjectId relation)> last_removal = {};
    std::string archive_connection = {};  // no sink or source may use it
    bool is_trial = false;  // `catalog` is a catalog::Trial: nothing runs, and no other system may be changed
    std::function<std::uint64_t(ObjectId stream)> spared_bytes = {};  // see shard::LocalShard
    shard::Handle* running = nullptr;                                 // in a trial: the shard that has the events
};

// sys.sinks, sys.sources, sys.connections, and the tables of their errors, dead letters and verifications.
std::vector<query::ServerTable> connector_tables(const Parts& parts);
void register_connector_metrics(const Parts& parts);

// For DELETE: the sinks that read a relation, and the sources that fill it.
std::vector<statement::ConnectorCopies> copies_in_connectors(catalog::Catalog& catalog, ObjectId relation);

// For Catalog::is_mirror.
bool is_mirror(const catalog::CatalogSnapshot& present, ObjectId table);

// For EXPLAIN EVENTS: the sinks that read the relation of this name.
std::vector<statement::SinkState> sink_states(const Parts& parts, const std::string& relation);

// For a restore: the connection of a catalog object that is a sink or source, or else "".
std::string connection_of_object(const std::string& kind, const std::vector<std::string>& body);

// For plans: all sinks and sources.
std::vector<statement::Declared> declared_connectors(const catalog::CatalogSnapshot& present);

class Connectors {
  public:
    // `own_shard` must not forward to another node: connectors run while it is ready(), that is, while it leads.
    Connectors(Parts parts, shard::Handle& own_shard);
    ~Connectors();
    void stop();  // ends the processes and threads

    // Blocks until the change is applied. Errors: invalid_argument, not_found, already_exists, conflict, and those of
    // Catalog::put_object(). With `trial`, it changes only that catalog.
    Result<catalog::Changed> change(const sql::ChangeConnector& statement, catalog::Catalog* trial = nullptr);
    // Pauses all sinks and sources of a held shard, and gives each source the name of a slot or MQTT session that does
    // not exist. Later statements on these sources then cannot affect the original server's slot, publication or
    // session. Blocks.
    Status detach_all();
    // Tries a connection from this node; blocks for up to 45 s. Returns what answered.
    // Errors: not_found (no such connection), conflict (it does not work, and why).
    Result<std::string> test(const std::string& connection);
    Result<std::string> test(const connection::Connection& to);
    // The Iceberg table of a sink of any shard, as adapters::load_iceberg_table() gives it. It is at most a second old,
    // and was read after sys.sinks had shown `written`. Blocks until `deadline_us` at most, which is monotonic.
    // Errors: not_found, corrupt, io, deadline.
    Result<std::string> load_table(const sql::ChangeConnector& sink, std::int64_t written, std::int64_t deadline_us);

  private:
    class Supervisor;
    std::unique_ptr<Supervisor> supervisor_;
};

}  // namespace weir::connect
