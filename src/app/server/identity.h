// The identity of a data directory, and of the cluster it belongs to.
//
// <data>/weir.identity, one line each:
//   weirhouse data directory, format 1 | id | hash_seed | crc32c of the lines above
//   weirhouse data directory, format 2 | id | hash_seed | directory | cluster (once it is in one) | crc32c
//   weirhouse data directory, format 3 | id | hash_seed | directory, cluster, shard, home, where it has them | crc32c
// A directory changes from format 1 to 2 at its first start as a node of a cluster. It says format 3 before anything of
// that format is written to it, so that an older program refuses it.
//
// <data>/wal/identity is a second copy. It is beside the log because it must not outlive the votes that it names.
#pragma once

#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "cluster/founding.h"
#include "os/disk.h"

#include <cstdint>
#include <string>

namespace weir::server {

struct Identity {
    std::string id;               // 32 hex digits; made once
    std::uint64_t hash_seed = 0;  // keys the dedup fingerprints; the same on all nodes of a cluster
    // 32 hex digits. It names the directory that voted and acknowledged. The first 16 are the incarnation of the
    // write-ahead log, so a log that was lost or exchanged is noticed. This is not `id`, because a backup from before
    // the cluster has the same `id` and none of the votes. "": the directory was never used in a cluster.
    std::string directory_id = {};
    std::string cluster_id = {};    // 32 hex digits; "": not in a cluster
    Format format = format_oldest;  // the newest that the directory may hold
    ShardId shard = {};             // of its data
    std::string home_id = {};       // see cluster::Hello
};

// Reads the identity, or makes it in a directory that has no data yet. Errors: corrupt (unreadable, or data without an
// identity), unsupported (a newer format), io, disk_full.
// `cluster_node`: the name of this node if it is in a cluster, for the advice in errors.
Result<Identity> load_identity(os::Disk& disk, const std::string& data_dir, const std::string& cluster_node = "");

// Replace one of the two copies by the other: the first if weir.identity is missing or damaged, the second if the log
// exists and its copy differs. Errors: io, disk_full.
Status restore_identity(os::Disk& disk, const std::string& data_dir);
Status copy_identity(os::Disk& disk, const std::string& data_dir);

// Gives a directory that is in no cluster a directory_id that fits its log (`incarnation`; 0: it has none yet). Call it
// before the node answers any other node. The change is durable when the call returns, also that of enter_cluster().
// Errors: io, disk_full.
Status make_directory_id(os::Disk& disk, const std::string& data_dir, std::uint64_t incarnation, Identity& identity);
// Stores durably that the directory may hold `format`, unless it says so already. Errors: io, disk_full.
Status allow_format(os::Disk& disk, const std::string& data_dir, Format format, Identity& identity);
// For a log that is made now.
std::uint64_t incarnation_of(const Identity& identity);
// Whether the log belongs to this identity. Errors: as cluster::check_promises().
Status check_log(const std::string& node, const Identity& identity, std::uint64_t incarnation);

// For a restored backup: a new identity whose fingerprints have `hash_seed`. Errors: io, disk_full.
Result<Identity> make_identity(os::Disk& disk, const std::string& data_dir, std::uint64_t hash_seed,
                               Format format = format_oldest, ShardId shard = {}, const std::string& home_id = {});

// For a directory without events: removes its log and its shard, and stores that it holds `shard` from now on.
// Errors: io, disk_full.
Status change_shard(os::Disk& disk, const std::string& data_dir, ShardId shard, Identity& identity);
// For commands that only read, also if the identity is damaged. Shard 0 if it does not say.
ShardId shard_of_directory(os::Disk& disk, const std::string& data_dir);

// Stores that the directory belongs to the cluster `shared`, and takes over its hash seed. `is_empty`: the directory
// holds no events. Errors: conflict (it belongs to another cluster, or holds events that were hashed with another
// seed), io, disk_full.
Status enter_cluster(os::Disk& disk, const std::string& data_dir, const cluster::ClusterIdentity& shared, bool is_empty,
                     Identity& identity);

// The catalog is read only after the doors have opened, so this file remembers that it has API keys.
inline std::string stored_keys_file(const std::string& data_dir) {
    return data_dir + "/weir.keys-required";
}

// Whether `weir backup restore` was interrupted here. Errors: as load_identity().
Result<bool> is_half_restored(os::Disk& disk, const std::string& data_dir);

// Whether it has its identity, and neither a log nor shards: a first start that ended early leaves that, and so does
// who removed them.
Result<bool> has_only_identity(os::Disk& disk, const std::string& data_dir);

}  // namespace weir::server
