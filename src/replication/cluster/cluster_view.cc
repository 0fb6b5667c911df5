#include "cluster/cluster_view.h"

#include "base/text.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <functional>
#include <tuple>
#include <utility>

namespace weir::cluster {
namespace {

// A node that installs its copy is out of reach for a moment, and needs the log afterwards.
constexpr std::int64_t keep_for_absent_ms = 60'000;
constexpr std::uint32_t numbers_per_shard = 100'000;

bool is_serving(const SeenNode& node) {
    return node.is_reachable && node.report.phase == Report::Phase::serving && node.lost_up_to.value == 0 &&
           !node.has_other_history;
}

std::string problem_of(const ClusterView& view, const SeenNode& node) {
    if (!node.is_reachable) return node.why_away;
    if (view.has_other_directory(node)) return "it has lost its data: run `weir node replace " + node.name + "`";
    if (node.has_other_history)
        return "its log and the log of " + view.self +
               " have different events, because a data directory was put back to an older copy";
    if (node.lost_up_to.value != 0 && node.report.phase == Report::Phase::serving)
        return "its data directory was put back to an older copy, so it does not vote until a leader has had it "
               "fetch a new copy";
    if (node.report.trouble.empty() && !view.is_voter(node) && !view.is_replica(node))
        return "it is catching up, and does not vote yet";
    return node.report.trouble;
}

NodeRole role_of(const ClusterView& view, const SeenNode& node) {
    if (!node.is_reachable || view.has_other_directory(node)) return NodeRole::away;
    if (view.is_working(node)) return node.name == view.leader ? NodeRole::leader : NodeRole::follower;
    if (view.is_replica(node)) return NodeRole::replica;
    return node.report.phase != Report::Phase::copying && view.is_voter(node) ? NodeRole::away : NodeRole::copying;
}

NodeChange change_of(const ClusterView& view, const SeenNode& node) {
    if (node.role == Role::leaving) return NodeChange::leaving;
    const auto* member = view.member(node.name);
    const bool is_there = member != nullptr && (node.role == Role::voter ? view.members.is_voter(member->id)
                                                                         : is_serving(node) || !node.is_reachable);
    return is_there || view.members.voters.empty() ? NodeChange::none : NodeChange::joining;
}

// "2 days"
std::string rough_duration(std::int64_t ms) {
    const std::int64_t seconds = (ms + 500) / 1000;
    for (const auto& [unit, name] : {std::pair{86'400, " days"}, {3'600, " hours"}, {60, " minutes"}})
        if (seconds >= unit * std::int64_t{19} / 10) return concat((seconds + unit / 2) / unit, name);
    return concat(seconds, " seconds");
}

// What would go wrong with the archive if `node` became the leader.
std::string archive_warning_of(const SeenNode& node, const SeenNode* leading) {
    using Phase = shard::ArchiveState::Phase;
    if (leading == nullptr || leading == &node || leading->report.archive.phase != Phase::running ||
        node.report.phase != Report::Phase::serving)
        return {};
    if (node.report.archive.phase == Phase::off)
        return concat(node.name,
                      " has no archive.to, so uploads stop if it becomes the leader: add it to its settings");
    return node.report.archive.error.empty() ? "" : concat(node.name, ": ", node.report.archive.error);
}

// The leader's state. If its settings lack the archive that another node has, that node measures the lag.
shard::ArchiveState archive_state_of(const SeenNode& leading, const std::vector<SeenNode>& nodes) {
    using Phase = shard::ArchiveState::Phase;
    shard::ArchiveState state = leading.report.archive;
    if (state.phase != Phase::off || !leading.report.leads) return state;
    for (const SeenNode& one : nodes) {
        if (one.report.archive.phase == Phase::off) continue;
        state.lag_ms = std::max(state.lag_ms, one.report.archive.lag_ms);
        state.error = concat("the leader ", leading.name, " has no archive.to, but ", one.name,
                             " has. Give all nodes the same [archive] settings");
    }
    return state;
}

std::string warning_of(const SeenNode& node, const SeenNode* leading) {
    if (!node.is_reachable) return {};
    if (std::abs(node.clock_offset_ms) < clock_offset_ms_max) return archive_warning_of(node, leading);
    return concat("the clock of ", node.name, " is ", rough_duration(std::abs(node.clock_offset_ms)),
                  node.clock_offset_ms > 0 ? " ahead of" : " behind", " the cluster's: check its time service (NTP)");
}

// A node that listens on all its addresses is shown with the host by which the other nodes reach it.
std::string client_address_of(const SeenNode& node, const std::string& reported) {
    const Result<os::HostPort> bound = os::parse_host_port(reported);
    if (!bound || !node.address || (bound.value().host != "0.0.0.0" && bound.value().host != "::")) return reported;
    return os::HostPort{node.address->host, bound.value().port}.text();
}

std::string away_text(const std::string& node) {
    return concat(node,
                  " is away. If its data is lost, start it with an empty data directory and run `weir node replace ",
                  node, "`");
}

// "two of the three nodes"
std::string majority_text(const ClusterView& view) {
    constexpr std::array words = {"none", "one", "two", "three", "four", "five", "six", "seven", "eight"};
    const auto word = [&words](std::size_t n) { return n < words.size() ? words[n] : std::to_string(n); };
    const std::size_t voters = view.members.voters.empty() ? view.nodes.size() : view.members.voters.size();
    return concat(word(voters / 2 + 1), " of the ", word(voters), voters == view.nodes.size() ? " nodes" : " voters");
}

std::string outlook_of(const ClusterView& view, std::uint32_t spare_voters) {
    const Status writes = view.may_write();
    if (spare_voters == 1) return "Any one node can fail: reads and writes continue.";
    if (spare_voters > 1)
        return concat("Any ", spare_voters == 2 ? "two" : "three", " nodes can fail: reads and writes continue.");
    if (!writes && writes.error().code == Errc::disk_full)
        return "Writes have stopped: they need room on " + majority_text(view) + ". Queries continue.";
    if (!writes)
        return "Writes have stopped: they need " + majority_text(view) + ". Queries continue, and may miss events.";
    if (view.members.voters.size() == 1 && std::ranges::count(view.nodes, Role::voter, &SeenNode::role) == 1)
        return "Only one node votes: if it fails, writes stop.";
    if (view.members.voters.size() == 1) return "Not yet highly available: the other nodes are getting their copies.";
    return "If one more node fails, writes stop and queries continue.";
}

// "n2 (connection refused), n3 (its disk is full)"
template <class Predicate>
std::string problems_of(const ClusterView& view, Predicate is_named) {
    std::string text;
    for (const SeenNode& node : view.nodes)
        if (is_named(node) && node.role != Role::replica)
            text += concat(text.empty() ? "" : ", ", node.name, " (", problem_of(view, node), ")");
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
        if (!is_serving(node) ||
            std::ranges::count(node.report.members.all(), address, &consensus::Membership::Member::address) == 0)
            continue;
        if (best == nullptr || drawbacks(node) < drawbacks(*best)) best = &node;
    }
    return best;
}

bool may_leave_for_copy(const std::string& address, const std::vector<SeenNode>& others,
                        const consensus::Membership& members) {
    const SeenNode* sender = choose_sender(others, address, {});
    if (sender == nullptr || sender->report.scrub.damaged_files > 0) return false;
    const auto is_voter = [&members](const std::string& one) {
        return std::ranges::count(members.voters, one, &consensus::Membership::Member::address) > 0;
    };
    const auto stays = [&](const SeenNode& node) {
        return is_serving(node) && is_voter(member_address(node.name, node.directory_id)) &&
               (node.report.scrub.damaged_files == 0 || node.name > member_name(address));
    };
    return !is_voter(address) || std::ranges::count_if(others, stays) > std::ssize(members.voters) / 2;
}

bool all_need_copies(const std::vector<SeenNode>& others) {
    return std::ranges::all_of(
        others, [](const SeenNode& node) { return node.is_reachable && node.report.phase == Report::Phase::copying; });
}

std::string odd_history(const std::string& self, const std::vector<SeenNode>& others,
                        const consensus::Membership& members) {
    std::vector<std::string> names;
    for (const SeenNode& node : others) {
        const auto is_it = [&node](const auto& voter) { return member_name(voter.address) == node.name; };
        if (node.has_other_history && std::ranges::any_of(members.voters, is_it)) names.push_back(node.name);
    }
    if (names.size() <= members.voters.size() / 2) return {};
    return concat(
        "the log of this node has other events than that of ", join_with(names, " and "),
        ", because a data directory was put back to an older copy. Its own files are intact, and may be the only "
        "ones with those events. To continue from them, run `weir node force-reconfigure` on this directory. To "
        "give them up, move it away, start the node with an empty one, and run `weir node replace ",
        self, "`");
}

ClusterView ClusterView::of(SeenNode own, std::vector<SeenNode> others, consensus::Membership latest,
                            const Members& list) {
    ClusterView view{own.name, {}, std::move(latest)};
    view.roster = roster_of(view.members, list);
    others.push_back(std::move(own));
    for (const consensus::RosterNode& wanted : view.roster.nodes)
        if (std::ranges::count(others, wanted.name, &SeenNode::name) == 0)
            others.push_back({wanted.name, false, wanted.address + ", not reached yet"});
    std::ranges::sort(others, {}, &SeenNode::name);
    for (SeenNode& one : others) {
        const consensus::RosterNode* wanted = find_node(view.roster, one.name);
        if (wanted != nullptr) one.role = wanted->role;
        const bool is_ours = wanted != nullptr || one.name == view.self || view.member(one.name) != nullptr;
        const bool has_other_log = !view.members.voters.empty() && !one.report.members.voters.empty() &&
                                   one.name != view.self && one.report.members.logs != view.members.logs;
        if (!is_ours || has_other_log) view.strangers.push_back(one);
        if (has_other_log) {
            one.is_reachable = false;
            one.why_away = "it has the log from before or after a `weir node force-reconfigure`";
            one.report = {};
        }
        if (is_ours) view.nodes.push_back(std::move(one));
    }
    return view;
}

const SeenNode* ClusterView::node(std::string_view name) const {
    const auto at = std::ranges::find(nodes, name, &SeenNode::name);
    return at == nodes.end() ? nullptr : &*at;
}

const consensus::Membership::Member* ClusterView::member(std::string_view name) const {
    const bool is_founder = members.voters.size() == 1 && members.learners.empty();  // the log may have no name for it
    if (is_founder) return name == self ? &members.voters[0] : nullptr;
    for (const auto* list : {&members.voters, &members.learners})
        for (const auto& one : *list)
            if (member_name(one.address) == name) return &one;
    return nullptr;
}

bool ClusterView::is_voter(const SeenNode& seen) const {
    const auto* one = member(seen.name);
    return one != nullptr && members.is_voter(one->id) && !has_other_directory(seen);
}

bool ClusterView::is_working(const SeenNode& seen) const {
    return is_serving(seen) && is_voter(seen);
}

bool ClusterView::is_replica(const SeenNode& seen) const {
    const auto* one = member(seen.name);
    return seen.role != Role::voter && is_serving(seen) && one != nullptr && !members.is_voter(one->id) &&
           !has_other_directory(seen);
}

bool ClusterView::has_other_directory(const SeenNode& seen) const {
    const auto* one = member(seen.name);
    return one != nullptr && one->address.find(' ') != std::string::npos && !seen.directory_id.empty() &&
           one->address != member_address(seen.name, seen.directory_id);
}

bool ClusterView::is_caught_up(const SeenNode& seen) const {
    const auto* one = member(seen.name);
    if (one == nullptr || !is_serving(seen)) return false;
    const auto peer = std::ranges::find(progress, one->id, &consensus::PeerProgress::id);
    return peer != progress.end() && peer->is_caught_up;
}

Status ClusterView::may_write() const {
    const auto works = [this](const SeenNode& one) { return is_working(one); };
    const auto has_room = [this](const SeenNode& one) { return is_working(one) && !one.report.is_disk_full; };
    const auto majority = static_cast<std::ptrdiff_t>(members.voters.size() / 2 + 1);
    if (std::ranges::count_if(nodes, works) < majority) {
        return make_error(Errc::not_leader, "writes need ", majority_text(*this), ", and ", self, " is missing ",
                          problems_of(*this, std::not_fn(works)),
                          "; nothing was stored. Bring a missing node back, then send it again");
    }
    if (std::ranges::count_if(nodes, has_room) >= majority) return {};
    return make_error(Errc::disk_full, "writes need room on ", majority_text(*this), ": ",
                      problems_of(*this, std::not_fn(has_room)),
                      "; nothing was stored. Free some space, then send it again");
}

std::string ClusterView::cut_off_from() const {
    for (const SeenNode& missing : nodes) {
        if (missing.is_reachable || !is_voter(missing)) continue;
        for (const SeenNode& better : nodes) {
            const auto is_reached = [&](const SeenNode& one) {
                const bool matters = &one == &missing || (is_working(one) && one.name != self && &one != &better);
                return !matters || std::ranges::count(better.report.reaches, one.name) > 0;
            };
            if (better.name != self && is_working(better) && std::ranges::all_of(nodes, is_reached))
                return missing.name;
        }
    }
    return {};
}

consensus::NodeId ClusterView::successor() const {
    const bool must_leave = node(self)->role == Role::leaving && can_spare_voter();
    const bool can_stay = node(self)->report.trouble.empty() && !must_leave;
    if (can_stay && node(self)->report.disk != shard::DiskHealth::slow) return 0;
    const auto is_quick = [](const SeenNode& one) { return one.report.disk == shard::DiskHealth::healthy; };
    const auto rank = [&](const SeenNode& one) {
        return std::tuple(one.role == Role::voter, is_quick(one), one.report.applied);
    };
    const SeenNode* best = nullptr;
    for (const SeenNode& one : nodes) {
        if (!is_working(one) || !one.report.trouble.empty() || !is_caught_up(one)) continue;
        if (can_stay && !is_quick(one)) continue;  // the same load may slow all disks
        if (must_leave && one.role != Role::voter) continue;
        if (best == nullptr || rank(one) > rank(*best)) best = &one;
    }
    return best == nullptr ? 0 : member(best->name)->id;
}

replica::message::KeepLog ClusterView::log_to_keep() const {
    replica::message::KeepLog keep{node(self)->report.wal_keep, {}, LogIndex(UINT64_MAX), LogIndex(UINT64_MAX)};
    for (const SeenNode& one : nodes) {
        if (one.name != self) keep.all_have = std::min(keep.all_have, one.report.committed);
        if (one.name != self && one.is_reachable && one.report.phase == Report::Phase::serving &&
            !one.report.is_disk_full)
            keep.peers_have = std::min(keep.peers_have, one.report.committed);
        if (one.report.wal_keep > 0 && one.role != Role::replica)
            keep.bytes = std::min(keep.bytes, one.report.wal_keep);
        const LogIndex from = one.report.keep_from;
        if (from.value == 0 || one.last_contact_ms > keep_for_absent_ms || node(self)->report.is_disk_full) continue;
        keep.from = keep.from.value == 0 ? from : std::min(keep.from, from);
    }
    return keep;
}

// A leader whose settings have no archive uploads nothing, so the nodes that have one keep their log until they lead.
LogIndex ClusterView::archived() const {
    const SeenNode* leading = node(leader);
    return leading == nullptr || !leading->report.leads ? LogIndex() : LogIndex(leading->report.archive.uploaded);
}

LogIndex ClusterView::others_applied() const {
    std::optional<LogIndex> applied;
    for (const SeenNode& one : nodes)
        if (one.name != self && is_working(one) && one.report.trouble.empty())
            applied = std::max(applied.value_or(LogIndex()), one.report.applied);
    return applied.value_or(LogIndex(UINT64_MAX));
}

std::vector<apply::VoterDisk> ClusterView::voters_disks() const {
    std::vector<apply::VoterDisk> voters;
    for (const SeenNode& one : nodes)
        if (is_voter(one))
            voters.push_back({one.name, is_working(one) && one.report.disk != shard::DiskHealth::hung,
                              one.report.is_disk_full, one.report.shortfall});
    voters.resize(std::max(voters.size(), members.voters.size()));  // a voter that has lost its data is absent
    return voters;
}

LogIndex ClusterView::drop_ahead(LogIndex checkpointed) const {
    const Report& own = node(self)->report;
    LogIndex drop;
    for (const SeenNode& one : nodes)
        if (one.name != self && is_working(one) && one.report.trouble.empty())
            drop = std::max(drop, one.report.dropped_at);
    return own.is_disk_full && !own.leads && drop > checkpointed ? drop : LogIndex();
}

// A node that has not finished a build at the entry "view live" finishes it there, and applies nothing until then.
std::vector<ObjectId> ClusterView::views_to_go_live() const {
    std::vector<ObjectId> views = node(self)->report.built_views;
    for (const SeenNode& one : nodes) {
        if (one.name == self || !is_working(one) || !one.report.trouble.empty() || !is_caught_up(one)) continue;
        std::erase_if(views, [&](ObjectId view) { return std::ranges::count(one.report.built_views, view) == 0; });
    }
    return views;
}

std::string ClusterView::format_waits_for() const {
    for (const auto& one : members.all()) {
        const std::string name = member_name(one.address);
        const bool is_own = member(self) != nullptr && *member(self) == one;
        if (node(name) == nullptr && !is_own) return name + " is not in this node's list";
    }
    for (const SeenNode& one : nodes) {
        if (!one.is_reachable || has_other_directory(one)) return away_text(one.name);
        if (one.report.format_max < format_newest) return one.name + " runs an older version";
        if (one.report.holds_format) return one.name + " has storage.hold_format set";
    }
    for (const ShardState& other : shards) {
        if (other.id == shard) continue;
        if (other.cluster.nodes.empty()) return concat("shard ", other.id.value, " is away");
        for (const NodeState& one : other.cluster.nodes) {
            if (one.version.empty() || one.role == NodeRole::away) return away_text(one.name);
            if (one.format_max < format_newest) return one.name + " runs an older version";
            if (one.holds_format) return one.name + " has storage.hold_format set";
        }
    }
    return {};
}

Format ClusterView::format_wanted() const {
    if (format_waits_for().empty()) return format_newest;
    Format highest = format_served_min;
    for (const ShardState& other : shards)
        for (const NodeState& one : other.cluster.nodes)
            if (other.id != shard && !one.version.empty()) highest = std::max(highest, one.format);
    return std::min(highest, format_newest);
}

// Ids only grow, so a membership from before this node was added has removed no id as high as its own.
bool ClusterView::has_been_removed(consensus::NodeId own_id) const {
    const auto has_removed = [&](const SeenNode& one) {
        const consensus::Membership& theirs = one.report.members;
        return theirs.logs == members.logs && theirs.removed_id >= own_id && !theirs.contains(own_id);
    };
    return std::ranges::any_of(nodes, has_removed) || std::ranges::any_of(strangers, has_removed);
}

std::string ClusterView::newer_log_at() const {
    const auto is_newer = [this](const SeenNode& one) { return one.report.members.logs.size() > members.logs.size(); };
    const auto at = std::ranges::find_if(strangers, is_newer);
    return at == strangers.end() ? std::string() : at->name;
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
        const consensus::RosterNode* wanted = find_node(roster, one.name);
        state.nodes.push_back({.name = one.name,
                               .address = client_address_of(one, report.http),
                               .role = role_of(*this, one),
                               .version = report.version,
                               .applied = report.applied.value,
                               .lag_entries = committed.value - std::min(committed, report.applied).value,
                               .last_contact_ms = one.last_contact_ms,
                               .started_at_ms = report.started_at_ms,
                               .is_voter = is_voter(one),
                               .problem = problem_of(*this, one),
                               .format = report.format,
                               .format_max = report.format_max,
                               .number = wanted == nullptr ? 0 : shard.value * numbers_per_shard + wanted->number,
                               .change = change_of(*this, one),
                               .clock_offset_ms = one.clock_offset_ms,
                               .warning = warning_of(one, node(leader)),
                               .kafka = client_address_of(one, report.kafka),
                               .shard = shard,
                               .holds_format = report.holds_format,
                               .sqlite = report.sqlite,
                               .scrub = report.scrub,
                               .token_secret_print = report.token_secret_print,
                               .connections = report.connections,
                               .disk = report.disk,
                               .is_disk_full = report.is_disk_full});
    }
    if (const SeenNode* leading = node(leader)) state.archive = archive_state_of(*leading, nodes);
    state.format = std::ranges::max(state.nodes, {}, &NodeState::format).format;
    if (state.format < format_newest) state.format_waits_for = format_waits_for();
    for (const SeenNode& one : strangers)
        if (one.is_reachable && one.is_new) state.waiting.push_back(one.name);
    const auto is_sound = [this](const SeenNode& one) {
        return is_working(one) && !one.report.is_disk_full && one.report.trouble.empty() &&
               one.report.members.voters.size() >= voters_min;
    };
    const std::ptrdiff_t spare = std::ranges::count_if(nodes, is_sound) - (std::ssize(members.voters) / 2 + 1);
    state.spare_voters = static_cast<std::uint32_t>(std::max<std::ptrdiff_t>(spare, 0));
    state.is_highly_available = spare > 0;
    state.outlook = outlook_of(*this, state.spare_voters);
    return state;
}

}  // namespace weir::cluster
