// What one node knows of its cluster at a moment, and what follows from that. No threads, no I/O: the controller
// (controller.h) takes a view ten times a second and acts on it.
#pragma once

#include "cluster/report.h"
#include "cluster/roster.h"
#include "cluster/state.h"
#include "consensus/group.h"
#include "replica/raft_loop.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

inline constexpr std::int64_t clock_offset_ms_max = 10'000;  // beyond this, a node's warning is about its clock

struct SeenNode {
    std::string name;
    bool is_reachable = false;          // connected, and heard within the last second
    std::string why_away = {};          // if it is not
    std::int64_t last_contact_ms = -1;  // -1: never
    std::string directory_id = {};
    bool is_new = false;                                 // in no cluster, and without data
    Report report = {};                                  // the last one
    std::optional<os::HostPort> address = std::nullopt;  // of its links, as it says itself or as this node has it
    std::int64_t clock_offset_ms = 0;                    // its wall clock minus the cluster's
    LogIndex lost_up_to = {};        // not 0: it once reported this as committed, and its log is shorter now
    Role role = Role::voter;         // by the roster
    bool has_other_history = false;  // than this node: their logs differ in committed entries
};

// The node to get a copy from, for the member `address`: one that knows it as a member, is up to date, and if possible
// neither leads nor is `avoid`. Null: there is none.
const SeenNode* choose_sender(const std::vector<SeenNode>& others, const std::string& address, std::string_view avoid);

// Whether the member `address`, which has damage but can serve, should stop for a copy now. It needs a sender without
// damage, and a majority must stay. Nodes with damage go in the order of their names, so that no two go at once.
bool may_leave_for_copy(const std::string& address, const std::vector<SeenNode>& others,
                        const consensus::Membership& members);

// Whether all of `others` are waiting for a copy, so that none will ever send one.
bool all_need_copies(const std::vector<SeenNode>& others);

// Why `self` must stop and keep its data: most voters have another history. "": they do not.
std::string odd_history(const std::string& self, const std::vector<SeenNode>& others,
                        const consensus::Membership& members);

struct ClusterView {
    std::string self;
    std::vector<SeenNode> nodes;                         // by name: the roster, the members, and this one
    consensus::Membership members = {};                  // as of the end of this node's log
    std::vector<consensus::PeerProgress> progress = {};  // empty unless this node leads
    std::string leader = {};                             // "": not known
    Roster roster = {};                                  // in force
    std::vector<SeenNode> strangers = {};                // the other nodes that it has heard from
    ShardId shard = {};
    std::vector<ShardState> shards = {};  // all of them; only while the format is not the newest

    // `others`: in any order. `list`: cluster.nodes.
    static ClusterView of(SeenNode own, std::vector<SeenNode> others, consensus::Membership latest,
                          const Members& list);

    const SeenNode* node(std::string_view name) const;  // null: it is none of `nodes`
    // The member of that name, whatever its directory; null: there is none.
    const consensus::Membership::Member* member(std::string_view name) const;
    bool is_voter(const SeenNode& node) const;             // with the directory that it has now
    bool is_working(const SeenNode& node) const;           // a voter that is reachable and serves
    bool is_replica(const SeenNode& node) const;           // a member that serves, and is not meant to vote
    bool has_other_directory(const SeenNode& node) const;  // than the log has under its name
    bool is_caught_up(const SeenNode& node) const;         // only a leader knows

    // Why nothing can be written now: not_leader without a majority, disk_full if no majority has room.
    Status may_write() const;
    // A voter that this node does not reach although another one reaches all that it does, and should therefore lead.
    // "": none.
    std::string cut_off_from() const;
    // The voter to hand leadership to, if this node is in trouble, has a slow disk or is about to leave. 0: none.
    consensus::NodeId successor() const;
    // All nodes keep the same log, because any voter may lead next.
    replica::message::KeepLog log_to_keep() const;
    LogIndex archived() const;        // the archive needs no entry up to this index
    LogIndex others_applied() const;  // see replica::AdmissionBoard
    std::vector<apply::VoterDisk> voters_disks() const;
    // Returns the index of an entry after `checkpointed` that would free disk space on this node, and that a healthy
    // node has applied. Returns 0 if there is none, or if this node is not a follower with a full disk.
    LogIndex drop_ahead(LogIndex checkpointed) const;
    std::vector<ObjectId> views_to_go_live() const;  // built on every voter that keeps up
    // Why the format cannot be raised to the newest now; "": it can. Absent nodes and learners count, because they
    // will get the entry too. Other shards count, because a node has no link to one whose format it cannot read.
    std::string format_waits_for() const;
    // The newest if nothing waits, else the highest that any shard has in force. It is at least format_served_min,
    // which waits for nobody, because a node that cannot read it gets no link.
    Format format_wanted() const;
    bool has_been_removed(consensus::NodeId own_id) const;
    std::string newer_log_at() const;  // a node that `weir node force-reconfigure` has taken away; "": none
    LogIndex known_committed() const;  // the highest that any node has reported
    LogIndex known_end() const;
    ClusterState state() const;  // without elections and lag_ms

    // changes.cc
    // The next step from the members to the roster.
    std::optional<replica::message::Change> next_change() const;
    // Whether a voter that is leaving can go now, because enough others vote.
    bool can_spare_voter() const;
    // The roster after `weir node add` or `weir node rm`. Errors: not_found, conflict.
    Result<Roster> roster_after(const Command& command) const;
};

}  // namespace weir::cluster
