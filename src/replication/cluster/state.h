// The nodes of a cluster as one of them sees it now, for status pages. A node that is alone is a cluster of one.
#pragma once

#include "base/enum_names.h"
#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "shard/archive_state.h"
#include "shard/disk_health.h"
#include "shard/scrub_state.h"

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace weir::apply {
struct Definitions;
}

namespace weir::cluster {

// What a node does now. Role (roster.h) is what it is meant to be.
enum class NodeRole : std::uint8_t { leader, follower, replica, copying, away };
constexpr auto enum_names(NodeRole /*unused*/) {
    return std::array{"leader", "follower", "replica", "copying", "away"};
}

// A change of membership that is under way.
enum class NodeChange : std::uint8_t { none, joining, leaving };
constexpr auto enum_names(NodeChange /*unused*/) {
    return std::array{"", "joining", "leaving"};
}

// Only a shard that is ready accepts writes.
enum class Availability : std::uint8_t { ready, forming, unavailable };
constexpr auto enum_names(Availability /*unused*/) {
    return std::array{"ready", "forming", "unavailable"};
}

struct NodeState {
    std::string name;
    std::string address;  // of its HTTP; "": not known yet
    NodeRole role = NodeRole::away;
    std::string version;               // "": not known yet
    std::uint64_t applied = 0;         // index up to which its queries see
    std::uint64_t lag_entries = 0;     // committed, and not applied there
    std::int64_t lag_ms = 0;           // since the oldest of those was committed; -1: not known
    std::int64_t last_contact_ms = 0;  // -1: never
    std::int64_t started_at_ms = 0;
    bool is_voter = true;
    std::string problem = {};           // why it is away or copying, or what is wrong with its disk
    Format format = format_newest;      // in force there
    Format format_max = format_newest;  // the newest that its program reads; both mean nothing without `version`
    std::uint32_t number = 1;           // permanent, and unique among all shards
    NodeChange change = NodeChange::none;
    std::int64_t clock_offset_ms = 0;  // its wall clock minus the cluster's
    std::string warning = {};          // something that does not affect its work yet
    std::string kafka = {};            // the address for Kafka clients; "": its port is off
    ShardId shard = {};
    bool holds_format = false;  // storage.hold_format
    std::string sqlite = {};    // its version of SQLite; "": not known
    shard::ScrubState scrub = {};
    std::uint64_t token_secret_print = 0;  // token_secrets.h; 0: not known
    // These three are known only within its shard.
    std::optional<std::vector<std::string>> connections = std::nullopt;  // their names
    shard::DiskHealth disk = shard::DiskHealth::healthy;
    bool is_disk_full = false;

    // What it has to do next for a deletion that it has not finished.
    std::string erasure_left() const {
        if (role == NodeRole::away) return "come back, and then rewrite its files";
        return scrub.erasing.empty() ? "catch up with the log" : scrub.erasing;
    }
};

struct Election {
    std::int64_t at_ms = 0;  // epoch
    std::uint64_t term = 0;
    std::string leader;
    std::string reason;
};

struct ClusterState {
    std::string leader;  // "": none is known
    std::vector<NodeState> nodes;
    std::vector<Election> elections = {};  // since this node's start, newest first
    bool is_highly_available = false;      // any one node can fail
    std::string outlook = "This is a single node: if it fails, reads and writes stop.";
    Format format = format_newest;             // in force
    std::string format_waits_for = {};         // why that is not the newest; "": it is, or is being raised
    std::vector<std::string> waiting = {};     // empty nodes that are connected, and that `weir node add` would accept
    std::uint64_t election_count = 0;          // changes of the term since this node first saw a leader
    std::uint64_t replication_sent_bytes = 0;  // consensus messages of this node, after compression
    std::uint32_t spare_voters = 0;            // how many more can fail before writes stop
    std::optional<shard::ArchiveState> archive = std::nullopt;  // as the leader reports it; nullopt: there is no leader
};

// One shard of several. A ClusterState is always about one shard.
struct ShardState {
    ShardId id;
    Availability state = Availability::unavailable;
    std::string problem = {};              // why it is not ready, or what needs an operator
    std::uint32_t streams = 0, views = 0;  // tables count as streams
    ClusterState cluster = {};             // of another shard: without elections and counters
    bool is_held = false;                  // after a restore from the archive

    void count(const apply::Definitions& definitions);  // also sets `is_held`
};
using ReadShards = std::function<std::vector<ShardState>()>;  // any thread

using ReadState = std::function<ClusterState()>;  // any thread

// What an operator can ask of any node.
struct Command {
    enum class Kind : std::uint8_t {
        replace,  // `node` has lost its data: forget its old directory, and admit a new one
        lead,     // hand leadership to `node`
        add_replica,
        add_voter,
        remove,
        add_shard,     // `node`: the names of its nodes, separated by commas
        remove_shard,  // an empty one
        forget_shard,  // one that is lost, with its names
    };
    Kind kind = Kind::replace;
    std::string node;
    std::optional<ShardId> shard = std::nullopt;  // nullopt: the shard that has `node`, else shard 0
};
// Blocks for a few seconds at most, and returns a sentence for the operator.
// Errors: not_found (no such node), conflict, not_leader (no majority), recovering (an older format), timed_out.
using RunCommand = std::function<Result<std::string>(const Command&)>;

}  // namespace weir::cluster
