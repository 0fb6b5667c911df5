// The Kafka port of a node, and the metrics of consumer groups.
#pragma once

#include "kafka/server.h"
#include "server/cluster_member.h"
#include "server/doors.h"
#include "server/settings.h"
#include "shard/local_shard.h"

#include <memory>
#include <string>

namespace weir::server {

// Null if the port is off. `member`: null if the node is alone.
Result<std::unique_ptr<kafka::Server>> open_kafka_server(const Settings& settings, Doors& doors,
                                                         const kafka::Parts& parts, const shard::LocalShard& shard,
                                                         ClusterMember* member);
std::string kafka_banner(const kafka::Server* port);  // a line, or ""

// On every node, with or without the port. `shard` and `clock` outlive `metrics`' last scrape.
void register_group_metrics(obs::Metrics& metrics, const shard::Handle& shard, Clock& clock);

}  // namespace weir::server
