#include "cluster/roster.h"

#include <algorithm>
#include <vector>

namespace weir::cluster {

std::vector<KnownMember> known_members(const consensus::Membership& members) {
    std::vector<KnownMember> known;
    for (const auto& member : members.all())
        if (const std::size_t gap = member.address.find(' '); gap != std::string::npos)
            known.push_back({member.id, member.address.substr(0, gap), member.address.substr(gap + 1)});
    return known;
}

const consensus::RosterNode* find_node(const Roster& roster, std::string_view name) {
    const auto at = std::ranges::find(roster.nodes, name, &consensus::RosterNode::name);
    return at == roster.nodes.end() ? nullptr : &*at;
}

Roster roster_of(const consensus::Membership& members, const Members& list) {
    if (!members.roster.nodes.empty()) return members.roster;
    // A longer list adds nobody to a cluster that exists. A founder of five writes its roster before it admits anyone.
    const std::vector<KnownMember> known = known_members(members);
    const bool takes_all = list.size() == voters_min || known.size() <= 1;
    Roster roster;
    for (const Member& listed : list.all())
        if (takes_all || std::ranges::count(known, listed.name, &KnownMember::name) > 0)
            roster.nodes.push_back({listed.name, listed.address.text(), ++roster.last_number});
    return roster;
}

Status check_list(const consensus::Membership& members, const Members& list) {
    if (!members.roster.nodes.empty()) return {};
    for (const KnownMember& member : known_members(members)) {
        if (list.find(member.name) != nullptr) continue;
        return make_error(Errc::conflict, member.name, " is a member of this cluster, and cluster.nodes (", list.text(),
                          ") does not list it. A different list does not change the members: start "
                          "this node with the list that it had, then use `weir node add` and `weir "
                          "node rm`");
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
        return make_error(Errc::conflict, "a cluster has at most ", nodes_max, " nodes, of which ", voters_max,
                          " vote: remove one with `weir node rm` first");
    }
    return roster;
}

}  // namespace weir::cluster
