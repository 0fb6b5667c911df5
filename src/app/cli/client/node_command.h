// `weir node ls|add|rm|replace|transfer-leader`, `weir shard ls|add|rm`, and what `weir status` says about a cluster.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"
#include "cluster/state.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

// An answer to GET /v1/cluster.
struct ClusterReport {
    struct Node {
        std::string name;
        std::string role;  // as the server names it, which may be a newer version
        std::string address;
        std::string version;
        bool is_voter = true;
        std::int64_t applied = 0;
        std::int64_t lag_entries = -1;  // -1 here and below: unknown
        std::int64_t lag_ms = -1;
        std::int64_t last_contact_ms = -1;
        std::string problem;
        std::string change = {};  // joining, leaving
        std::string warning = {};
        std::int64_t shard = 0;
        std::string damage = {};
        bool is_scrubbing = false;

        bool is(cluster::NodeRole wanted) const { return role == enum_name(wanted); }
    };
    struct Shard {
        std::int64_t number = 0;
        std::string state, leader, problem;
        std::int64_t streams = -1, views = -1;  // -1: unknown
        bool is_held = false;

        bool is(cluster::Availability wanted) const { return state == enum_name(wanted); }
    };
    std::vector<Node> nodes;
    std::string leader;                     // "": there is none
    std::string outlook;                    // what still works if one more node fails
    std::string last_election;              // as a line for people; "": there was none
    std::vector<std::string> waiting = {};  // for `weir node add`
    std::vector<Shard> shards = {};
    std::string answered_by = {};  // a node's name
    std::string id = {};           // of a cluster with several shards

    // In each shard a leader is known, and a majority of the voters can be reached.
    bool accepts_writes() const;
};
// Errors: corrupt.
Result<ClusterReport> parse_cluster(std::string_view body);
// Asks the server. Nothing: `problem` says why.
std::optional<ClusterReport> ask_for_cluster(Client& client, Problem& problem);

// For people: how many nodes are up, the outlook, the last election, a row for each node, and their problems.
std::string format_cluster(const ClusterReport& cluster, int line_width_max);

// Exit code 6 if the cluster accepts no writes; the nodes are listed all the same.
Exit run_node_list(const Console& console, Client& client, OutputFormat format);
// Readmits a node whose data was lost.
Exit run_node_replace(const Console& console, Client& client, const std::string& name);
// `name` "": the voting follower that has applied the most. Exit code 6 if there is none.
Exit run_node_transfer_leader(const Console& console, Client& client, const std::string& name);

}  // namespace weir::cli
