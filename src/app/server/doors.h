// How the node opens its TCP door and its Kafka port, and what the banner says about them.
#pragma once

#include "auth/api_key.h"
#include "cluster/state.h"
#include "intake/budget.h"
#include "kafka/server.h"
#include "server/cluster_member.h"
#include "server/settings.h"
#include "shard/local_shard.h"
#include "tcp/server.h"
#include "tls/context.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

namespace weir::server {

// What the node gives each of its doors.
struct Doors {
    std::vector<auth::ApiKey> keys;  // at first: Node::change_access() hands on later ones
    tls::ContextPtr certificate;     // the same; null: there is none
    intake::Limits memory;
    cluster::ReadState cluster_state;
    std::size_t connections_left = 0;  // the doors share the process's limit of open files; HTTP gets the rest

    std::size_t take_connections(std::size_t wanted) {
        const std::size_t taken = std::min(wanted, connections_left / 2);
        connections_left -= taken;
        return taken;
    }
};

// Null if there are no listeners. Errors: those of tcp::Server::open().
Result<std::unique_ptr<tcp::Server>> open_tcp_server(const Settings& settings, Doors& doors, const intake::Parts& parts,
                                                     intake::Ledger& ledger, auth::Activity& activity);
std::string tcp_banner(const tcp::Server* door);  // a line for each listener

// Null if the port is off. `member`: null if the node is alone.
Result<std::unique_ptr<kafka::Server>> open_kafka_server(const Settings& settings, Doors& doors,
                                                         const kafka::Parts& parts, const shard::LocalShard& shard,
                                                         ClusterMember* member);
std::string kafka_banner(const kafka::Server* port);  // a line, or ""

}  // namespace weir::server
