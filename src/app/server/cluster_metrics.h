// The state of the cluster as metrics. A single node reports itself as a cluster of one.
#pragma once

#include "cluster/shard_set.h"
#include "cluster/state.h"
#include "obs/metrics.h"
#include "shard/local_shard.h"

#include <string>

namespace weir::server {

// `self`: this node's name. What `state` refers to must outlive the last scrape.
void register_cluster_metrics(obs::Metrics& metrics, const std::string& self, const cluster::ReadState& state);
// These two are about all shards; the others are about this node's own. `others` is null on a single node.
void register_cluster_events(obs::Metrics& metrics, const shard::LocalShard& own, const cluster::ShardSet* others);
void register_shard_states(obs::Metrics& metrics, const cluster::ReadShards& shards);

}  // namespace weir::server
