// Decides who founds the cluster, who joins it, and what a node waits for until then. No threads, no I/O.
//
//   this node is        the others                                 so it
//   in a cluster        -                                          serves
//   not                 one of them is in a cluster                joins it if it has no data itself
//   not, nor listed     none is in a cluster                       waits
//   not                 not all answered, or their lists differ    waits
//   not                 all answered, nobody has data              founds if its name sorts first
//   not                 all answered, one node has data            founds if it is that node
//   not                 all answered, several have data            waits until the operator has chosen one
//
// An empty node needs an answer from every node in the list, over a connection that is open now. Otherwise two empty
// nodes could found a new cluster while the node with the data is down.
#pragma once

#include "base/result.h"
#include "cluster/directory.h"
#include "cluster/hello.h"
#include "cluster/links.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

struct Decision {
    enum class Act : std::uint8_t {
        wait,    // decide again after the next connected(), disconnected() or changed() of the links
        found,   // create the cluster, with this node as the only voter; the others will join
        join,    // the leader will admit this node: get a copy, from `peer` for example
        serve,   // this node is a member: start Raft with its own log
        refuse,  // this node cannot start with this data directory; print the reasons and exit
    };
    Act act = Act::wait;
    std::string peer = {};                  // join: a node that is in the cluster
    std::vector<std::string> reasons = {};  // wait, refuse: for `weir status` and the log
    std::string text() const;               // the reasons, one a line
};

// `own`: this node's hello. `peers`: Links::status().
Decision decide_founding(const Hello& own, const std::vector<PeerStatus>& peers);

// The shard of a node that is in no cluster: that of its data, else the one that lists it, else shard 0. `shards`: as
// the others tell them; empty unless there are several.
ShardId shard_to_join(const Hello& own, const ShardRecords& shards);
// decide_founding() among the nodes of one shard. For a shard other than 0, its record takes the place of the list, and
// it is founded only while `weir shard add` has it forming.
Decision decide_in_shard(Hello own, std::vector<PeerStatus> peers, ShardId shard, const ShardRecords& shards);

// Checks that the data directory of a member is complete. Its random id is stored both in weir.identity and in the
// write-ahead log ("": missing there). If they differ, one of the two was lost or replaced, and the node may have
// forgotten votes and acknowledgements. Errors: conflict; the detail says what to do. `name`: of this node.
Status check_promises(std::string_view name, std::string_view id_in_identity, std::string_view id_in_log,
                      bool is_in_cluster);

// What all nodes of a shard have in common. The founder creates it, and a node gets it when it joins.
struct ClusterIdentity {
    std::string cluster_id;
    std::uint64_t hash_seed = 0;  // keys the dedup fingerprints
    std::string home_id = {};     // see Hello
};

}  // namespace weir::cluster
