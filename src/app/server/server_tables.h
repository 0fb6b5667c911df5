// System tables whose rows only this process knows: settings, nodes, metrics. query/ sends them to its workers.
#pragma once

#include "auth/hook.h"
#include "base/clock.h"
#include "cluster/state.h"
#include "definitions/catalog_kind.h"
#include "obs/history.h"
#include "obs/metrics.h"
#include "query/pool.h"
#include "server/settings.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

namespace weir::login {
struct InForce;
}

namespace weir::server {

// sys.config(key, value, origin, source, default_value, about): what is in force. `source` is the place in the file,
// the variable or the flag, NULL of a default.
query::ServerTable config_table(std::function<std::vector<EffectiveSetting>()> effective);

// sys.nodes(name, address, role, version, started_at, applied, problem): all of the cluster, or this one alone.
query::ServerTable nodes_table(cluster::ReadShards shards);
query::ServerTable shards_table(cluster::ReadShards shards);

// sys.keys: the keys of this node's settings and of the catalog, and the users of single sign-on. It has no digests.
query::ServerTable keys_table(std::function<std::shared_ptr<const login::InForce>()> in_force);

// sys.hooks: the hooks of this node's settings, and their requests since its start. `metrics` outlives the table.
query::ServerTable hooks_table(std::function<std::vector<auth::Hook>()> hooks, const obs::Metrics& metrics);

// sys.storage(name, kind, bytes): what takes up this node's disk space.
query::ServerTable storage_table(std::string shard_dir, std::string data_dir);

// sys.metrics(name, labels, value): what /metrics shows when the query comes. `metrics` outlives the table.
query::ServerTable metrics_table(const obs::Metrics& metrics);

// sys.history(time, events_stored, ...) and sys.history_day: a column a series of /v1/metrics/history, in the steps
// that the page draws. Few rows each: they travel with every query that names the table. `history` and `clock` outlive
// it.
struct HistorySpan {
    const char* table;
    std::int64_t past_ms;
    std::int64_t step_ms;
};
inline constexpr HistorySpan last_hour{"sys.history", 3'600'000, 10'000};
inline constexpr HistorySpan last_day{"sys.history_day", 86'400'000, 300'000};
query::ServerTable history_table(const obs::History& history, Clock& clock, const HistorySpan& span);

// sys.tables(name): itself, `others`, and the `sys` tables that query/ has. Every key sees all of the names.
query::ServerTable list_table(const std::vector<query::ServerTable>& others);

// sys.deletions: a row for each of the last DELETE statements and each node of their shard.
query::ServerTable deletions_table(std::function<std::shared_ptr<const apply::ObjectMap>()> objects,
                                   cluster::ReadState state);

// sys.archive. A node gives the row of its own shard, as its leader reports it.
query::ServerTable archive_table(std::function<std::shared_ptr<const apply::ObjectMap>()> objects,
                                 cluster::ReadState cluster, ShardId shard);

}  // namespace weir::server
