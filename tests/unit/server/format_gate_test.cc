#include "server/format_gate.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::server {
namespace {

// Three voters with data of format 9. n1 runs the last release, and leads.
cluster::ClusterState half_upgraded_cluster() {
    cluster::ClusterState state{"n1", {}};
    for (const char* name : {"n1", "n2", "n3"})
        state.nodes.push_back(
            {.name = name, .address = {}, .role = cluster::NodeRole::follower, .version = "1", .format = Format::v9});
    state.nodes[0].role = cluster::NodeRole::leader;
    state.nodes[0].format_max = format_served_min;
    return state;
}

}  // namespace

TEST_CASE("format gate: a node that waits says for whom, and says nothing while it only takes time") {
    cluster::ClusterState state = half_upgraded_cluster();
    const auto obstacle = [&state] { return format_obstacle(Format::v9, state, false); };
    CHECK(obstacle().starts_with("this node serves clients only after its data is raised from format 9 to format 10."));
    CHECK(obstacle().ends_with("Start the missing ones, or upgrade n1 too"));
    state.nodes[0].holds_format = state.nodes[2].holds_format = true;
    CHECK(obstacle().find("storage.hold_format is set on n1 and n3. Remove") != std::string::npos);
    state.nodes[0].format = format_served_min;
    CHECK(obstacle().empty());

    state = half_upgraded_cluster();
    state.leader = "n2";
    CHECK(obstacle().empty());
    CHECK(format_obstacle(Format::v9, state, true).ends_with("free some space, and it goes on"));
    state.leader = "";
    CHECK(obstacle().empty());
    state.nodes[2].role = cluster::NodeRole::away;
    state.nodes[2].problem = "no answer";
    CHECK(obstacle().find("a majority of the nodes, and these are missing: n3 (no answer).") != std::string::npos);
}

}  // namespace weir::server
