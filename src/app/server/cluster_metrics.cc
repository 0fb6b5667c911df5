#include "server/cluster_metrics.h"

#include <algorithm>
#include <cmath>
#include <vector>

namespace weir::server {

void register_cluster_metrics(obs::Metrics& metrics, const std::string& self, const cluster::ReadState& state) {
    using cluster::ClusterState, cluster::NodeState;
    using Samples = std::vector<obs::Metrics::Sample>;
    const auto whole = [&](const char* name, const char* help, bool is_counter, auto read) {
        metrics.on_scrape(name, help, is_counter, [state, read] {
            return Samples{{{}, static_cast<double>(read(state()))}};
        });
    };
    const auto by_node = [&](const char* name, const char* help, auto read) {
        metrics.on_scrape(name, help, false, [state, read] {
            Samples samples;
            for (const NodeState& node : state().nodes)
                samples.push_back({{{"node", node.name}}, static_cast<double>(read(node))});
            return samples;
        });
    };
    const auto is_up = [](const NodeState& node) { return node.role != "away"; };
    whole("weir_cluster_is_leader", "1 if this node is the leader.", false,
          [self](const ClusterState& now) { return now.leader == self; });
    whole("weir_cluster_has_leader", "1 if this node knows a leader.", false,
          [](const ClusterState& now) { return !now.leader.empty(); });
    whole("weir_cluster_members", "Nodes of the cluster, including replicas and nodes that are joining.", false,
          [](const ClusterState& now) { return now.nodes.size(); });
    whole("weir_cluster_members_up", "Nodes that this node reaches, including itself.", false,
          [is_up](const ClusterState& now) { return std::ranges::count_if(now.nodes, is_up); });
    whole("weir_cluster_spare_voters", "How many more voters can fail before writes stop.", false,
          [](const ClusterState& now) { return now.spare_voters; });
    whole("weir_cluster_elections_total",
          "Elections and hand-overs that this node has seen since it first saw a leader.", true,
          [](const ClusterState& now) { return now.election_count; });
    whole("weir_cluster_replication_sent_bytes_total",
          "Bytes of log and heartbeats sent to other nodes, after compression.", true,
          [](const ClusterState& now) { return now.replication_sent_bytes; });
    by_node("weir_cluster_node_up", "1 if this node reaches that node.", is_up);
    by_node("weir_cluster_node_lag_entries", "Committed log entries that a node has not applied.",
            [](const NodeState& node) { return node.lag_entries; });
    by_node(
        "weir_cluster_node_lag_seconds", "Age of the oldest committed entry that a node has not applied.",
        [](const NodeState& node) { return node.lag_ms < 0 ? std::nan("") : static_cast<double>(node.lag_ms) / 1000; });
    by_node("weir_scrub_damaged_files", "Damaged files of a node that are not healed.",
            [](const NodeState& node) { return node.scrub.damaged_files; });
    by_node("weir_scrub_healed_files", "Files that a node has healed since it opened its data.",
            [](const NodeState& node) { return node.scrub.healed_files; });
    by_node("weir_scrub_finished_timestamp_seconds", "When the last scrub of a node finished; 0: never.",
            [](const NodeState& node) { return node.scrub.finished_at_ms / 1000; });
    by_node("weir_cluster_node_clock_offset_seconds", "A node's wall clock minus the cluster's.",
            [](const NodeState& node) { return static_cast<double>(node.clock_offset_ms) / 1000; });
}

void register_cluster_events(obs::Metrics& metrics, const shard::LocalShard& own, const cluster::ShardSet* others) {
    const auto read = [&own, others] {
        const shard::EventCounts here = own.applied_events();
        const shard::EventCounts elsewhere = others == nullptr ? shard::EventCounts() : others->others_events();
        std::vector<obs::Metrics::Sample> samples;
        samples.reserve(here.size());
        for (std::size_t i = 0; i < here.size(); ++i)
            samples.push_back({{{"result", shard::event_results[i]}}, static_cast<double>(here[i] + elsewhere[i])});
        return samples;
    };
    metrics.on_scrape("weir_cluster_events_total", "Events received by any node, by outcome. Every node counts all.",
                      true, read);
}

void register_shard_states(obs::Metrics& metrics, const cluster::ReadShards& shards) {
    const auto by_shard = [&](const char* name, const char* help, auto read) {
        metrics.on_scrape(name, help, false, [shards, read] {
            std::vector<obs::Metrics::Sample> samples;
            for (const cluster::ShardState& shard : shards())
                samples.push_back({{{"shard", std::to_string(shard.id.value)}}, static_cast<double>(read(shard))});
            return samples;
        });
    };
    by_shard("weir_cluster_shard_up", "1 if this node reaches that shard, and it takes writes.",
             [](const cluster::ShardState& shard) { return shard.state == "ready"; });
    by_shard("weir_cluster_shard_streams", "Streams and tables of a shard; 0 while it cannot be reached.",
             [](const cluster::ShardState& shard) { return shard.streams; });
}

}  // namespace weir::server
