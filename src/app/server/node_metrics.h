// The metrics that are read from a node's parts when somebody scrapes.
// Whatever a function here gets must outlive the last scrape.
#pragma once

#include "auth/activity.h"
#include "base/clock.h"
#include "cluster/shard_set.h"
#include "cluster/state.h"
#include "obs/metrics.h"
#include "os/disk.h"
#include "query/compactor.h"
#include "query/spill_budget.h"
#include "shard/local_shard.h"

#include <memory>
#include <string>

namespace weir::server {

void register_key_metrics(obs::Metrics& metrics, const auth::Activity& activity);  // weir_key_*: the meters
// What the machine says of this process and its disk.
void register_machine(obs::Metrics& metrics, os::Disk& disk, const std::string& data_dir);
void register_spill_metrics(obs::Metrics& metrics, const std::shared_ptr<const query::SpillBudget>& budget);
void register_compactor_metrics(obs::Metrics& metrics, const query::Compactor::Counters& counters);
// They are the counters of sys.counters, so every node of a cluster shows the same values.
void register_stream_metrics(obs::Metrics& metrics, const shard::Handle& shard, Clock& clock);
// On every node, with or without the Kafka port.
void register_group_metrics(obs::Metrics& metrics, const shard::Handle& shard, Clock& clock);

// A single node reports itself as a cluster of one. `self`: this node's name.
void register_cluster_metrics(obs::Metrics& metrics, const std::string& self, const cluster::ReadState& state);
// These two are about all shards; the others are about this node's own. `others` is null on a single node.
void register_cluster_events(obs::Metrics& metrics, const shard::LocalShard& own, const cluster::ShardSet* others);
void register_shard_states(obs::Metrics& metrics, const cluster::ReadShards& shards);

}  // namespace weir::server
