#include "server/format_gate.h"

#include "base/check.h"
#include "base/text.h"

#include <algorithm>
#include <vector>

namespace weir::server {
namespace {

std::string obstacle_without_leader(const cluster::ClusterState& state) {
    std::vector<std::string> missing;
    for (const cluster::NodeState& node : state.nodes)
        if (node.is_voter && node.role == cluster::NodeRole::away)
            missing.push_back(concat(node.name, " (", node.problem, ")"));
    if (missing.empty()) return {};
    return concat("That needs a majority of the nodes, and these are missing: ", join_with(missing, ", "),
                  ". Start them with this version. If most nodes are lost for good, stop this one and run `weir node "
                  "force-reconfigure`");
}

// The last release raises the format only when every node agrees.
std::string obstacle_of_older_leader(const cluster::ClusterState& state) {
    std::vector<std::string> holding;
    for (const cluster::NodeState& node : state.nodes)
        if (node.holds_format) holding.push_back(node.name);
    const std::string leader = concat("The leader ", state.leader, " runs version ", version_served_min);
    if (!holding.empty())
        return concat(leader, ", and storage.hold_format is set on ", join_with(holding, " and "),
                      ". Remove the setting there and restart. To keep the format, run version ", version_served_min,
                      " on this node again");
    return concat(leader, ", which waits until all nodes of all shards are running that version or a later one. ",
                  "Start the missing ones, or upgrade ", state.leader, " too");
}

}  // namespace

Status check_held_format(os::Disk& disk, const std::string& data_dir, Identity& identity) {
    if (identity.format >= format_served_min) return {};
    if (TRY(has_only_identity(disk, data_dir))) return allow_format(disk, data_dir, format_served_min, identity);
    return make_error(Errc::conflict, data_dir, " has data ", format_text(identity.format),
                      ", which storage.hold_format cannot keep, because this version serves only from ",
                      format_text(format_served_min), " on; nothing was changed. Make a backup with the old version, ",
                      "then start this one without storage.hold_format. Only the backup lets you go back");
}

std::string format_obstacle(Format own, const cluster::ClusterState& state, bool is_disk_full) {
    CHECK(own < format_served_min);
    const auto leader = std::ranges::find(state.nodes, state.leader, &cluster::NodeState::name);
    std::string obstacle;
    if (is_disk_full)
        obstacle = "Its disk is full: free some space, and it goes on";
    else if (leader == state.nodes.end())
        obstacle = obstacle_without_leader(state);
    else if (leader->format < format_served_min && leader->format_max == format_served_min)
        obstacle = obstacle_of_older_leader(state);
    if (obstacle.empty()) return {};
    return concat("this node serves clients only after its data is raised from ", format_text(own), " to ",
                  format_text(format_served_min), ". ", obstacle);
}

}  // namespace weir::server
