// The state of the cluster as metrics. A single node reports itself as a cluster of one.
#pragma once

#include "cluster/state.h"
#include "obs/metrics.h"

#include <string>

namespace weir::server {

// `self`: this node's name. What `state` refers to must outlive the last scrape.
void register_cluster_metrics(obs::Metrics& metrics, const std::string& self, const cluster::ReadState& state);

}  // namespace weir::server
