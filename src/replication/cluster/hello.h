// A node's description of itself. Two nodes exchange it first, to decide whether they can work together.
//
// Bytes (little-endian, base/wire.h; texts have a u32 length in front):
//   node | members | cluster id | directory id | start u64 | entry version u32 | expression version u16 |
//   architecture u16 | dedup memory u64 | is empty u8 | member count u32, {raft id u64, name, directory id} |
//   format u32 | newest format u32 | advertise | shard u16 | home id
//   Later versions may add fields at the end; this version ignores them.
#pragma once

#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "cluster/members.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

constexpr std::size_t hello_bytes_max = 8192;
constexpr std::size_t membership_max = 16;  // members in one hello

// A member of the cluster according to the log. A node whose data directory has another id than this was wiped or
// replaced. It has forgotten its votes and acknowledgements, so it must not vote.
struct KnownMember {
    std::uint64_t raft_id = 0;
    std::string name;
    std::string directory_id;
    bool operator==(const KnownMember&) const = default;
};

// 32 lower-case hex digits: the form of cluster ids and directory ids.
bool is_random_id(std::string_view id);
std::string new_random_id();

// Every node computes its views itself, and floating-point results differ between architectures: long double has 64
// significant bits on x86-64 and 113 on arm64. So all nodes of a cluster must have the same one.
enum class Architecture : std::uint16_t { x86_64, arm64, other };
#if defined(__x86_64__)
constexpr Architecture this_architecture = Architecture::x86_64;
#elif defined(__aarch64__)
constexpr Architecture this_architecture = Architecture::arm64;
#else
constexpr Architecture this_architecture = Architecture::other;
#endif

struct Hello {
    std::string node;          // the node's name
    Members members;           // the list of nodes it was started with
    std::string cluster_id;    // "": not in a cluster yet
    std::string directory_id;  // random id of its data directory
    std::uint64_t start = 0;   // random number, new at each start of the process
    std::uint32_t entry_version = 0;
    std::uint16_t expression_version = 0;
    Architecture architecture = this_architecture;
    std::uint64_t dedup_memory_bytes = 0;
    bool is_empty = true;                 // no stream, view or saved query was ever created on it
    std::vector<KnownMember> membership;  // of its cluster, according to its log; empty before the founding
    Format format = format_oldest;        // that a peer must read: the one in force, or format_served_min
    Format format_max = format_oldest;    // the newest that its program reads
    std::optional<os::HostPort> advertise = std::nullopt;  // cluster.advertise
    // Each shard has its own cluster id. What all have in common is the home id: the first cluster id of shard 0.
    ShardId shard = {};        // of its data; means nothing while it has none
    std::string home_id = {};  // "": the same as cluster_id

    bool is_member_of_other(ShardId than) const { return !cluster_id.empty() && shard != than; }

    // Where the others reach it: `advertise`, or else its address in its own list.
    std::optional<os::HostPort> address() const;

    std::string encode() const;
    // Errors: corrupt (any bytes may come).
    static Result<Hello> decode(std::string_view bytes);
    bool operator==(const Hello&) const = default;
};

// Returns why the two nodes cannot work together and what to do about it, or "" if they can. Both sides come to the
// same decision. Different lists of nodes are not a conflict here, because addresses may change; founding.h compares
// them. Nor is a node that is in no list: it may be waiting for `weir node add`.
std::string conflict(const Hello& own, const Hello& theirs);

}  // namespace weir::cluster
