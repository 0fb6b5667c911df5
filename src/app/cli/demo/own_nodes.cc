#include "cli/demo/own_nodes.h"

#include "base/check.h"
#include "cli/client/node_command.h"
#include "net/socket.h"

#include <algorithm>
#include <poll.h>

namespace weir::cli {
namespace {

constexpr int ask_nodes_every_ms = 20;

// The value of --cluster. Each port stays bound until all are chosen, so that they differ.
Result<std::string> cluster_on_free_ports(std::size_t count) {
    std::string list;
    std::vector<net::Bound> held;
    for (std::size_t i = 0; i < count; ++i) {
        held.push_back(TRY(net::bind_port({"127.0.0.1", 0}, false)));
        list += concat(i == 0 ? "" : ",", OwnNodes::name_of(i), "@", held.back().address.text());
    }
    return list;
}

// "" unless this server sees a leader, and all other nodes as voting followers.
std::string leader_of_whole_cluster(const OwnServer& server) {
    const Client::Outcome outcome = Client({server.address(), ""}).get("/v1/cluster");
    const Result<ClusterReport> cluster = parse_cluster(outcome.answer.body);
    if (!cluster) return {};
    const bool is_whole = std::ranges::all_of(cluster.value().nodes, [](const ClusterReport::Node& node) {
        return node.is_voter && (node.is(cluster::NodeRole::leader) || node.is(cluster::NodeRole::follower));
    });
    return is_whole ? cluster.value().leader : std::string();
}

}  // namespace

Result<OwnNodes> OwnNodes::start(const OwnServer::Options& options, std::size_t count) {
    CHECK(count == 1 || count == 3);
    OwnNodes nodes(options);
    const std::string list = count == 1 ? std::string() : TRY(cluster_on_free_ports(count));
    for (std::size_t i = 0; i < count; ++i) {
        OwnServer::Options own = options;
        if (count > 1) {
            own.name += "-" + name_of(i);
            own.arguments.insert(own.arguments.end(), {"--node-id", name_of(i), "--cluster", list});
            if (!own.data_dir.empty()) own.data_dir += "/" + name_of(i);
            if (i + 1 < count) own.http_listen = "127.0.0.1:0";
            if (i + 1 < count && !own.kafka_listen.empty()) own.kafka_listen = "127.0.0.1:0";
            if (i + 1 < count && !own.postgres_listen.empty()) own.postgres_listen = "127.0.0.1:0";
        }
        nodes.servers_.push_back(TRY(OwnServer::begin(own)));
    }
    TRY(nodes.wait_until_ready());
    return nodes;
}

OwnNodes::~OwnNodes() {
    // All at once: one after the other, each would first hand over to the next.
    for (OwnServer& server : servers_)
        server.ask_to_stop();
}

Status OwnNodes::restart() {
    for (OwnServer& server : servers_)
        server.ask_to_stop();
    for (OwnServer& server : servers_)
        server.stop();
    for (OwnServer& server : servers_)
        TRY(server.begin_again());
    return wait_until_ready();
}

// Looks at all in turn: a node is not ready without the others, so the one that failed has the reason.
Status OwnNodes::wait_until_ready() {
    for (;;) {  // is_ready() has a deadline
        bool all_are_ready = true;
        for (OwnServer& server : servers_)
            if (!TRY(server.is_ready())) all_are_ready = false;
        if (all_are_ready) return {};
        ::poll(nullptr, 0, OwnServer::look_every_ms);
    }
}

Result<std::size_t> OwnNodes::wait_for_leader() {
    if (size() == 1) return std::size_t{0};
    const std::int64_t give_up_us = clock_->monotonic_us() + wait_ms_ * 1000;
    while (clock_->monotonic_us() < give_up_us) {
        std::vector<std::string> leaders;
        leaders.reserve(size());
        for (const OwnServer& server : servers_)
            leaders.push_back(leader_of_whole_cluster(server));
        for (std::size_t i = 0; i < size(); ++i)
            if (static_cast<std::size_t>(std::ranges::count(leaders, name_of(i))) == size()) return i;
        ::poll(nullptr, 0, ask_nodes_every_ms);
    }
    return make_error(Errc::timed_out, "the nodes did not elect a leader; the log of n1 ends:\n",
                      servers_[0].log_tail());
}

std::vector<ProcessUse> OwnNodes::processes() const {
    std::vector<ProcessUse> all;
    for (std::size_t i = 0; i < size(); ++i) {
        for (ProcessUse& use : processes_of(servers_[i].pid())) {
            if (size() > 1) use.name.insert(0, name_of(i) + ": ");
            all.push_back(std::move(use));
        }
    }
    return all;
}

}  // namespace weir::cli
