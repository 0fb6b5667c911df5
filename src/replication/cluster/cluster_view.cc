#include "cluster/cluster_view.h"

#include <algorithm>
#include <functional>
#include <tuple>

namespace weir::cluster {
namespace {

using Change = replica::message::Change;

// A node that installs its copy is out of reach for a moment, and needs the log afterwards.
constexpr std::int64_t keep_for_absent_ms = 60'000;

bool is_serving(const SeenNode& node) {
    return node.is_reachable && node.report.phase == Report::Phase::serving;
}

// Whether the log has another directory under this node's name. The founder has none until it admits the first node.
bool has_other_directory(const ClusterView& view, const SeenNode& node) {
    const auto* member = view.member(node.name);
    return member != nullptr && member->address.find(' ') != std::string::npos && !node.directory_id.empty() &&
           member->address != member_address(node.name, node.directory_id);
}

bool is_caught_up(const ClusterView& view, consensus::NodeId id) {
    const auto peer = std::ranges::find(view.progress, id, &consensus::PeerProgress::id);
    return peer != view.progress.end() && peer->is_caught_up;
}

std::string problem_of(const ClusterView& view, const SeenNode& node) {
    if (!node.is_reachable) return node.why_away;
    if (has_other_directory(view, node)) return "it has lost its data: run `weir node replace " + node.name + "`";
    if (node.report.trouble.empty() && !view.is_voter(node)) return "it is catching up, and does not vote yet";
    return node.report.trouble;
}

std::string role_of(const ClusterView& view, const SeenNode& node) {
    if (!node.is_reachable || has_other_directory(view, node)) return "away";
    if (view.is_working(node)) return node.name == view.leader ? "leader" : "follower";
    return node.report.phase == Report::Phase::waiting && view.is_voter(node) ? "away" : "copying";
}

// "n2 (connection refused), n3 (its disk is full)"
template <class Predicate>
std::string problems_of(const ClusterView& view, Predicate is_named) {
    std::string text;
    for (const SeenNode& node : view.nodes)
        if (is_named(node)) text += (text.empty() ? "" : ", ") + node.name + " (" + problem_of(view, node) + ")";
    return text;
}

}  // namespace

const SeenNode* choose_sender(const std::vector<SeenNode>& others, const std::string& address, std::string_view avoid) {
    constexpr std::uint64_t lag_entries_max = 10'000;
    LogIndex committed;
    for (const SeenNode& node : others)
        committed = std::max(committed, node.report.committed);
    const auto drawbacks = [&](const SeenNode& node) {
        return std::tuple(node.name == avoid, !node.report.trouble.empty(),
                          node.report.applied.value + lag_entries_max < committed.value, node.report.leads);
    };
    const SeenNode* best = nullptr;
    for (const SeenNode& node : others) {
        const auto has = [&address](const auto& members) {
            return std::ranges::count(members, address, &consensus::Membership::Member::address) > 0;
        };
        if (!is_serving(node) || !(has(node.report.members.voters) || has(node.report.members.learners))) continue;
        if (best == nullptr || drawbacks(node) < drawbacks(*best)) best = &node;
    }
    return best;
}

const SeenNode* ClusterView::node(std::string_view name) const {
    const auto at = std::ranges::find(nodes, name, &SeenNode::name);
    return at == nodes.end() ? nullptr : &*at;
}

const consensus::Membership::Member* ClusterView::member(std::string_view name) const {
    if (members.voters.size() == 1 && members.learners.empty()) return name == self ? &members.voters[0] : nullptr;
    for (const auto* list : {&members.voters, &members.learners})
        for (const auto& one : *list)
            if (member_name(one.address) == name) return &one;
    return nullptr;
}

bool ClusterView::is_voter(const SeenNode& seen) const {
    const auto* one = member(seen.name);
    return one != nullptr && members.is_voter(one->id) && !has_other_directory(*this, seen);
}

bool ClusterView::is_working(const SeenNode& seen) const {
    return is_serving(seen) && is_voter(seen);
}

Status ClusterView::may_write() const {
    const auto is_missing = [this](const SeenNode& one) { return !is_working(one); };
    const auto has_room = [this](const SeenNode& one) { return is_working(one) && !one.report.is_disk_full; };
    const auto majority = static_cast<std::ptrdiff_t>(members.voters.size() / 2 + 1);
    if (std::ssize(nodes) - std::ranges::count_if(nodes, is_missing) < majority) {
        return Error{Errc::not_leader, "writes need two of the three nodes, and " + self + " is without " +
                                           problems_of(*this, is_missing) +
                                           "; nothing was stored. Bring a missing node back, then send it again"};
    }
    if (std::ranges::count_if(nodes, has_room) >= majority) return {};
    return Error{Errc::disk_full,
                 "writes need room on two of the three nodes: " + problems_of(*this, std::not_fn(has_room)) +
                     "; nothing was stored. Free some space, then send it again"};
}

std::string ClusterView::cut_off_from() const {
    for (const SeenNode& missing : nodes) {
        const auto reaches_it = [&](const SeenNode& one) {
            return one.name != self && is_working(one) && std::ranges::count(one.report.reaches, missing.name) > 0;
        };
        if (!missing.is_reachable && member(missing.name) != nullptr && std::ranges::any_of(nodes, reaches_it))
            return missing.name;
    }
    return {};
}

consensus::NodeId ClusterView::successor() const {
    if (node(self)->report.trouble.empty()) return 0;
    const SeenNode* best = nullptr;
    for (const SeenNode& one : nodes) {
        if (!is_working(one) || !one.report.trouble.empty() || !is_caught_up(*this, member(one.name)->id)) continue;
        if (best == nullptr || one.report.applied > best->report.applied) best = &one;
    }
    return best == nullptr ? 0 : member(best->name)->id;
}

std::optional<Change> ClusterView::next_change() const {
    std::vector<consensus::Membership::Member> ready;
    for (const SeenNode& one : nodes) {
        if (one.name == self || !one.is_reachable) continue;
        const auto* present = member(one.name);
        if (present == nullptr && one.is_new)
            return Change{Change::Kind::add, {0, member_address(one.name, one.directory_id)}};
        if (present == nullptr || members.is_voter(present->id)) continue;
        // A learner has promised nothing, so nobody has to confirm that its directory is lost.
        if (has_other_directory(*this, one)) return Change{Change::Kind::remove, *present};
        if (is_serving(one) && is_caught_up(*this, present->id)) ready.push_back(*present);
    }
    // Two voters stop if either fails, so the second one waits until the third can follow at once.
    if (ready.empty() || members.voters.size() + ready.size() < nodes.size()) return std::nullopt;
    return Change{Change::Kind::promote, ready.front()};
}

replica::message::KeepLog ClusterView::log_to_keep() const {
    replica::message::KeepLog keep{node(self)->report.wal_keep, {}};
    for (const SeenNode& one : nodes) {
        if (one.report.wal_keep > 0) keep.bytes = std::min(keep.bytes, one.report.wal_keep);
        const LogIndex from = one.report.keep_from;
        if (from.value == 0 || one.last_contact_ms > keep_for_absent_ms || node(self)->report.is_disk_full) continue;
        keep.from = keep.from.value == 0 ? from : std::min(keep.from, from);
    }
    return keep;
}

LogIndex ClusterView::others_applied() const {
    std::optional<LogIndex> applied;
    for (const SeenNode& one : nodes)
        if (one.name != self && is_working(one) && one.report.trouble.empty())
            applied = std::max(applied.value_or(LogIndex()), one.report.applied);
    return applied.value_or(LogIndex(UINT64_MAX));
}

// A node that has not finished a build at the entry "view live" finishes it there, and applies nothing until then.
std::vector<ObjectId> ClusterView::views_to_go_live() const {
    std::vector<ObjectId> views = node(self)->report.built_views;
    for (const SeenNode& one : nodes) {
        if (one.name == self || !is_working(one) || !one.report.trouble.empty()) continue;
        if (!is_caught_up(*this, member(one.name)->id)) continue;
        std::erase_if(views, [&](ObjectId view) { return std::ranges::count(one.report.built_views, view) == 0; });
    }
    return views;
}

std::string ClusterView::format_waits_for() const {
    for (const auto* list : {&members.voters, &members.learners}) {
        for (const auto& one : *list) {
            const std::string name = member_name(one.address);
            if (node(name) == nullptr && member(self) != &one) return name + " is not in this node's list";
        }
    }
    for (const SeenNode& one : nodes) {
        if (!one.is_reachable || has_other_directory(*this, one)) return one.name + " is away";
        if (one.report.format_max < format_newest) return one.name + " runs an older version";
        if (one.report.holds_format) return one.name + " has storage.hold_format set";
    }
    return {};
}

// Ids only grow, so a membership from before this node was added has removed no id as high as its own.
bool ClusterView::has_been_removed(consensus::NodeId own_id) const {
    return std::ranges::any_of(nodes, [own_id](const SeenNode& one) {
        return one.report.members.removed_id >= own_id && !one.report.members.contains(own_id);
    });
}

LogIndex ClusterView::known_committed() const {
    return std::ranges::max(nodes, {}, [](const SeenNode& one) { return one.report.committed; }).report.committed;
}

LogIndex ClusterView::known_end() const {
    return std::ranges::max(nodes, {}, [](const SeenNode& one) { return one.report.log_end; }).report.log_end;
}

ClusterState ClusterView::state() const {
    ClusterState state{leader, {}};
    const LogIndex committed = known_committed();
    for (const SeenNode& one : nodes) {
        const Report& report = one.report;
        state.nodes.push_back({.name = one.name,
                               .address = report.http,
                               .role = role_of(*this, one),
                               .version = report.version,
                               .applied = report.applied.value,
                               .lag_entries = committed.value - std::min(committed, report.applied).value,
                               .last_contact_ms = one.last_contact_ms,
                               .started_at_ms = report.started_at_ms,
                               .is_voter = is_voter(one),
                               .problem = problem_of(*this, one),
                               .format = report.format,
                               .format_max = report.format_max});
    }
    state.format = std::ranges::max(state.nodes, {}, &NodeState::format).format;
    if (state.format < format_newest) state.format_waits_for = format_waits_for();
    const auto is_weak = [this](const SeenNode& one) {
        return !is_working(one) || one.report.is_disk_full || !one.report.trouble.empty() ||
               one.report.members.voters.size() < nodes.size();
    };
    const Status writes = may_write();
    state.is_highly_available = std::ranges::none_of(nodes, is_weak);
    if (state.is_highly_available)
        state.outlook = "Any one node can fail: reads and writes continue.";
    else if (!writes && writes.error().code == Errc::disk_full)
        state.outlook = "Writes have stopped: they need room on two of the three nodes. Queries continue.";
    else if (!writes)
        state.outlook = "Writes have stopped: they need two of the three nodes. Queries continue, and may miss events.";
    else if (members.voters.size() == 1)
        state.outlook = "Not yet highly available: the other nodes are getting their copies.";
    else
        state.outlook = "If one more node fails, writes stop and queries continue.";
    return state;
}

}  // namespace weir::cluster
