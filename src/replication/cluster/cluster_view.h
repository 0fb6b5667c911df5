// What one node knows of its cluster at a moment, and what follows from that. No threads, no I/O: the controller
// (controller.h) takes a view ten times a second and acts on it.
#pragma once

#include "cluster/report.h"
#include "cluster/state.h"
#include "consensus/group.h"
#include "replica/raft_loop.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

// How the log names a member: the node and its data directory. A node with another directory is another member.
inline std::string member_address(std::string_view name, std::string_view directory_id) {
    return std::string(name) + ' ' + std::string(directory_id);
}
inline std::string member_name(std::string_view address) {
    return std::string(address.substr(0, address.find(' ')));
}

struct SeenNode {
    std::string name;
    bool is_reachable = false;          // connected, and heard within the last second
    std::string why_away = {};          // if it is not
    std::int64_t last_contact_ms = -1;  // -1: never
    std::string directory_id = {};
    bool is_new = false;  // in no cluster, and without data
    Report report = {};   // the last one
};

// The node to get a copy from, for the member `address`: one that knows it as a member, is up to date, and if possible
// neither leads nor is `avoid`. Null: there is none.
const SeenNode* choose_sender(const std::vector<SeenNode>& others, const std::string& address, std::string_view avoid);

struct ClusterView {
    std::string self;
    std::vector<SeenNode> nodes;                         // all of the list, this one included
    consensus::Membership members = {};                  // as of the end of this node's log
    std::vector<consensus::PeerProgress> progress = {};  // empty unless this node leads
    std::string leader = {};                             // "": not known

    const SeenNode* node(std::string_view name) const;  // null: not in the list
    // The member of that name, whatever its directory; null: there is none.
    const consensus::Membership::Member* member(std::string_view name) const;
    bool is_voter(const SeenNode& node) const;    // with the directory that it has now
    bool is_working(const SeenNode& node) const;  // a voter that is reachable and serves

    // Why nothing can be written now: not_leader without a majority, disk_full if no majority has room.
    Status may_write() const;
    // A voter that this node does not reach although the third one does, which should therefore lead. "": none.
    std::string cut_off_from() const;
    // The voter to hand leadership to, if this node is in trouble and that one is not. 0: none.
    consensus::NodeId successor() const;
    // The next step from one voter, or from two, to all nodes of the list.
    std::optional<replica::message::Change> next_change() const;
    // All nodes keep the same log, because any of them may lead next.
    replica::message::KeepLog log_to_keep() const;
    LogIndex others_applied() const;                 // see replica::AdmissionBoard
    std::vector<ObjectId> views_to_go_live() const;  // built on every voter that keeps up
    // Why the format cannot be raised to the newest now; "": it can. Absent nodes and learners count, because they
    // will get the entry too.
    std::string format_waits_for() const;
    bool has_been_removed(consensus::NodeId own_id) const;
    LogIndex known_committed() const;  // the highest that any node has reported
    LogIndex known_end() const;
    ClusterState state() const;  // without elections and lag_ms
};

}  // namespace weir::cluster
