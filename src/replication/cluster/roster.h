// The roster: the nodes that a cluster should have, and their roles. `weir node add` and `weir node rm` change only the
// roster, in one log entry. The leader then changes the members to match, one step at a time (cluster_view.h), so a
// change continues whichever node fails.
//
// The log has no roster until the first such command. Until then, the nodes are those that the cluster was founded
// with, numbered in the order of their names.
#pragma once

#include "base/result.h"
#include "cluster/hello.h"
#include "cluster/members.h"
#include "consensus/group.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

using Roster = consensus::Roster;
using Role = consensus::RosterNode::Role;

constexpr std::size_t voters_min = 3, voters_max = 7;

// How the log names a member: the node and its data directory. A node with another directory is another member.
inline std::string member_address(std::string_view name, std::string_view directory_id) {
    return concat(name, ' ', directory_id);
}
inline std::string member_name(std::string_view address) {
    return std::string(address.substr(0, address.find(' ')));
}
// Without a founder that has admitted nobody yet: the log has no name for it.
std::vector<KnownMember> known_members(const consensus::Membership& members);

const consensus::RosterNode* find_node(const Roster& roster, std::string_view name);  // null: it has none

// The roster in force. `members`: of this node's log; no voters: it has none yet. `list`: cluster.nodes.
Roster roster_of(const consensus::Membership& members, const Members& list);

// Errors: conflict (the list lacks a member whose address is not in the log either; the detail says what to do).
Status check_list(const consensus::Membership& members, const Members& list);

// Adds a node, or gives one that is there the role. Errors: conflict (too many nodes or voters).
Result<Roster> with_node(Roster roster, const Member& node, Role role);

}  // namespace weir::cluster
