#include "server/doors.h"

#include <algorithm>
#include <utility>

namespace weir::server {

Result<std::unique_ptr<tcp::Server>> open_tcp_server(const Settings& settings, Doors& doors, const intake::Parts& parts,
                                                     intake::Ledger& ledger, auth::Activity& activity) {
    if (settings.tcp_listeners.empty()) return std::unique_ptr<tcp::Server>();
    tcp::Options options;
    options.listeners = settings.tcp_listeners;
    options.certificate = doors.certificate;
    options.undeclared_streams = settings.undeclared_streams;
    options.memory = doors.memory;
    options.activity = &activity;
    options.connections_max = doors.take_connections(tcp::connections_max);
    return tcp::Server::open(std::move(options), parts, ledger);
}

std::string tcp_banner(const tcp::Server* door) {
    if (door == nullptr) return {};
    std::string text;
    for (const tcp::Listener& listener : door->listeners()) {
        const char* protocol = listener.uses_tls ? "TLS" : listener.takes_udp() ? "TCP and UDP" : "TCP";
        text += concat(listener.format == tcp::Format::lines ? "  Lines      " : "  Syslog     ",
                       listener.address.text(), " (", protocol, ") to stream ", listener.stream, '\n');
    }
    return text;
}

Result<std::unique_ptr<kafka::Server>> open_kafka_server(const Settings& settings, Doors& doors,
                                                         const kafka::Parts& parts, const shard::LocalShard& shard,
                                                         ClusterMember* member) {
    if (!settings.kafka.address) return std::unique_ptr<kafka::Server>();
    kafka::Options options;
    options.listener = settings.kafka;
    options.certificate = doors.certificate;
    options.keys = doors.keys;
    options.undeclared_streams = settings.undeclared_streams;
    options.memory = doors.memory;
    options.connections_max = doors.take_connections(kafka::connections_max);
    options.node_id = settings.node_id;
    options.cluster_state = doors.cluster_state;
    options.shards = member == nullptr ? nullptr : &member->shards();
    options.leadership = [&raft = shard.raft(), member, self = settings.node_id] {
        std::string leader = member == nullptr ? self : member->controller().leader_name();
        return kafka::Leadership{raft.term(), leader == self, std::move(leader)};
    };
    auto port = TRY(kafka::Server::open(std::move(options), parts));
    if (member != nullptr) member->controller().set_kafka(settings.kafka.advertise.value_or(port->address()).text());
    return port;
}

std::string kafka_banner(const kafka::Server* port) {
    return port == nullptr ? "" : "  Kafka      " + port->address().text() + '\n';
}

}  // namespace weir::server
