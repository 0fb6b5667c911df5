#include "cluster/roster.h"

#include <algorithm>
#include <vector>

namespace weir::cluster {
namespace {

// Without a founder that has admitted nobody yet: the log has no name for it.
std::vector<std::string> member_names(const consensus::Membership& members) {
    std::vector<std::string> names;
    for (const auto* group : {&members.voters, &members.learners})
        for (const auto& member : *group)
            if (member.address.find(' ') != std::string::npos) names.push_back(member_name(member.address));
    return names;
}

}  // namespace

const consensus::RosterNode* find_node(const Roster& roster, std::string_view name) {
    const auto at = std::ranges::find(roster.nodes, name, &consensus::RosterNode::name);
    return at == roster.nodes.end() ? nullptr : &*at;
}

Roster roster_of(const consensus::Membership& members, const Members& list) {
    if (!members.roster.nodes.empty()) return members.roster;
    // A longer list adds nobody to a cluster that exists. A founder of five writes its roster before it admits anyone.
    const std::vector<std::string> names = member_names(members);
    const bool takes_all = list.size() == voters_min || names.size() <= 1;
    Roster roster;
    for (const Member& listed : list.all())
        if (takes_all || std::ranges::count(names, listed.name) > 0)
            roster.nodes.push_back({listed.name, listed.address.text(), ++roster.last_number});
    return roster;
}

Status check_list(const consensus::Membership& members, const Members& list) {
    if (!members.roster.nodes.empty()) return {};
    for (const std::string& name : member_names(members)) {
        if (list.find(name) != nullptr) continue;
        return Error{Errc::conflict, name + " is a member of this cluster, and cluster.nodes (" + list.text() +
                                         ") does not list it. A different list does not change the members: start "
                                         "this node with the list that it had, then use `weir node add` and `weir "
                                         "node rm`"};
    }
    return {};
}

Result<Roster> with_node(Roster roster, const Member& node, Role role) {
    auto at = std::ranges::lower_bound(roster.nodes, node.name, {}, &consensus::RosterNode::name);
    if (at == roster.nodes.end() || at->name != node.name)
        at = roster.nodes.insert(at, {node.name, node.address.text(), ++roster.last_number});
    at->role = role;
    const auto voters = std::ranges::count(roster.nodes, Role::voter, &consensus::RosterNode::role);
    if (roster.nodes.size() > nodes_max || static_cast<std::size_t>(voters) > voters_max) {
        return Error{Errc::conflict, "a cluster has at most " + std::to_string(nodes_max) + " nodes, of which " +
                                         std::to_string(voters_max) + " vote: remove one with `weir node rm` first"};
    }
    return roster;
}

}  // namespace weir::cluster
