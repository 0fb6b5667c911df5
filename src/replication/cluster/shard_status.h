// What a node tells the nodes of other shards, and those that wait to join, a few times a second. Only a cluster with
// several shards sends it.
//
// Bytes: the members in their order (base/wire.h). Later versions may add fields at the end, also of each node.
#pragma once

#include "base/result.h"
#include "cluster/directory.h"
#include "cluster/state.h"

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::cluster {

struct ShardStatus {
    std::string cluster_id, home_id;    // as in Hello
    std::uint64_t directory_print = 0;  // a fingerprint of its directory
    ShardRecords shards = {};           // as its directory has them; its own with the nodes of its roster
    ShardState state = {};              // of its own shard
    std::uint64_t hash_seed = 0;        // a new shard takes it over, because Kafka's cluster id is made of it
    // What the sender has applied since its start, as shard::EventCounts.
    std::array<std::uint64_t, 4> events = {};

    std::string encode() const;
    static Result<ShardStatus> decode(std::string_view bytes);  // errors: corrupt
};

}  // namespace weir::cluster
