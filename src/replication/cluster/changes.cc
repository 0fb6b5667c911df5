// The part of ClusterView that changes the roster and the members.
#include "cluster/cluster_view.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::cluster {
namespace {

using Change = replica::message::Change;

std::size_t count_of(const Roster& roster, Role role) {
    return static_cast<std::size_t>(std::ranges::count(roster.nodes, role, &consensus::RosterNode::role));
}

// The roster as the log should have it: without nodes that have left, and with the addresses that nodes have now.
Roster tidied_roster(const ClusterView& view) {
    Roster roster = view.roster;
    std::erase_if(roster.nodes, [&view](const consensus::RosterNode& node) {
        return node.role == Role::leaving && view.member(node.name) == nullptr;
    });
    for (consensus::RosterNode& node : roster.nodes) {
        const SeenNode* seen = view.node(node.name);
        if (seen->is_reachable && seen->address) node.address = seen->address->text();
    }
    return roster;
}

std::optional<Change> next_member_change(const ClusterView& view) {
    std::vector<consensus::Membership::Member> ready;
    const consensus::Membership::Member* leaving = nullptr;
    for (const SeenNode& one : view.nodes) {
        if (one.name == view.self) continue;  // a leader that is leaving hands over first
        const auto* present = view.member(one.name);
        if (present == nullptr) {
            if (!one.is_reachable || !one.is_new || one.role == Role::leaving) continue;
            return Change{Change::Kind::add, {0, member_address(one.name, one.directory_id)}};
        }
        if (view.members.is_voter(present->id)) {
            // One that does not work goes first, because that makes a majority easier.
            if (one.role == Role::leaving && (leaving == nullptr || !view.is_working(one))) leaving = present;
        } else if (one.role == Role::leaving || (one.is_reachable && view.has_other_directory(one))) {
            // A learner has promised nothing, so nobody has to confirm that its directory is lost.
            return Change{Change::Kind::remove, *present};
        } else if (one.role == Role::voter && view.is_caught_up(one)) {
            ready.push_back(*present);
        }
    }
    // Two voters stop if either fails, so the second one waits until the third can follow at once.
    if (!ready.empty() && view.members.voters.size() + ready.size() >= voters_min)
        return Change{Change::Kind::promote, ready.front()};
    if (leaving != nullptr && view.can_spare_voter()) return Change{Change::Kind::remove, *leaving};
    return std::nullopt;
}

Result<Roster> roster_with(const ClusterView& view, const std::string& name, Role role) {
    if (const consensus::RosterNode* present = find_node(view.roster, name)) {
        const auto* member = view.member(name);
        const bool votes = present->role == Role::voter || (member != nullptr && view.members.is_voter(member->id));
        return with_node(view.roster, {name, {}}, votes ? Role::voter : role);
    }
    const auto stranger = std::ranges::find(view.strangers, name, &SeenNode::name);
    if (stranger == view.strangers.end() || !stranger->is_reachable || !stranger->address) {
        return make_error(Errc::not_found, "no node named ", name,
                          " is waiting to join: start it with an empty data directory, cluster.advertise "
                          "and this cluster's cluster.nodes, and read what it prints");
    }
    if (!stranger->is_new)
        return make_error(Errc::conflict, name, " has data of its own: start it with an empty data directory");
    return with_node(view.roster, {name, *stranger->address}, role);
}

Result<Roster> roster_without(const ClusterView& view, const std::string& name) {
    if (find_node(view.roster, name) == nullptr)
        return make_error(Errc::not_found, "there is no node ", name, " in this cluster: see `weir node ls`");
    Roster roster = TRY(with_node(view.roster, {name, {}}, Role::leaving));
    if (find_node(view.roster, name)->role != Role::voter) return roster;
    for (const SeenNode& one : view.nodes)
        if (count_of(roster, Role::voter) < voters_min && one.role == Role::replica && view.is_replica(one))
            roster = TRY(with_node(roster, {one.name, {}}, Role::voter));
    const std::size_t voters = count_of(roster, Role::voter);
    if (voters < voters_min) {
        return make_error(Errc::conflict, "a cluster needs three voters, and without ", name, " it would have ", voters,
                          ": add another node with `weir node add` first");
    }
    const auto is_up = [&](const consensus::RosterNode& node) {
        const SeenNode& seen = *view.node(node.name);
        return node.role == Role::voter && seen.is_reachable && !view.has_other_directory(seen);
    };
    if (static_cast<std::size_t>(std::ranges::count_if(roster.nodes, is_up)) <= voters / 2) {
        return make_error(Errc::conflict, "without ", name,
                          " no majority of the voters would be up: bring the missing nodes back, or "
                          "remove those first");
    }
    return roster;
}

}  // namespace

bool ClusterView::can_spare_voter() const {
    const auto stays = [this](const SeenNode& one) {
        const auto* present = member(one.name);
        return one.role == Role::voter && present != nullptr && members.is_voter(present->id);
    };
    const auto stays_and_works = [&](const SeenNode& one) { return stays(one) && is_working(one); };
    const auto staying = static_cast<std::size_t>(std::ranges::count_if(nodes, stays));
    return staying >= voters_min &&
           static_cast<std::size_t>(std::ranges::count_if(nodes, stays_and_works)) > staying / 2;
}

std::optional<Change> ClusterView::next_change() const {
    std::optional<Change> change;
    // Only the nodes of shard 0 have their own shard in cluster.nodes.
    const bool needs_roster = !members.roster.nodes.empty() || roster.nodes.size() > voters_min || shard != ShardId();
    if (Roster tidied = tidied_roster(*this); needs_roster && tidied != members.roster) {
        change = Change{Change::Kind::roster, {}, nullptr, std::move(tidied)};
    } else {
        change = next_member_change(*this);
    }
    if (change) change->planned_for = members;
    return change;
}

Result<Roster> ClusterView::roster_after(const Command& command) const {
    if (command.kind == Command::Kind::remove) return roster_without(*this, command.node);
    return roster_with(*this, command.node, command.kind == Command::Kind::add_voter ? Role::voter : Role::replica);
}

}  // namespace weir::cluster
