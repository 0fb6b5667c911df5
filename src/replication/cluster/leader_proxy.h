// The shard as the doors of any node see it: what only the leader may do goes to the leader, wherever that is, and the
// rest is this node's own.
//
//   door --take(), propose()--> leads here? --> the shard's own admission
//                               else        --call--> the leader's LeaderProxy --> its admission
//
// A request that was sent on carries a number, and the leader writes that beside it into the log (log::Relayed). If the
// leader dies before it answers, this node finds the outcome in its own log. If an entry of a later term is applied
// without it, the request was never stored, and is sent again: leaders refuse requests that were meant for another
// term. So a client of a living node sees a pause, and each event is stored once.
//
// If only the connection breaks, no such entry comes. This node then asks for an empty one, a fence, which the leader
// writes after everything that it received over earlier connections. What is not in the log before it is sent again.
//
// Owner: the thread weir-relay has the open requests. Handle's methods and called() are for any thread.
#pragma once

#include "cluster/controller.h"
#include "cluster/peers.h"
#include "replica/ingest.h"
#include "replica/request_wire.h"
#include "shard/local_shard.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace weir::cluster {

struct LeaderProxyOptions {
    std::uint64_t start = 0;  // shard::Replication::start
    replica::StreamNamed stream;
    // The text that the log keeps for a request with a key: stream, fingerprint of its body, outcome.
    std::function<std::string(std::string_view, const record::Fingerprint&, const replica::IngestOutcome&)> answer;
    std::size_t memory_bytes = 0;  // of this process: see os/free_memory.h; 0: any
};

class LeaderProxy : public shard::Handle {
  public:
    // `peers` and `controller` outlive this object, and so does the shard of attach().
    static std::unique_ptr<LeaderProxy> make(LeaderProxyOptions options, Peers& peers, const Controller& controller);
    virtual void attach(shard::LocalShard& shard) = 0;
    virtual void stop() = 0;  // answers whoever waits, and ends the thread

    // From the shard's apply thread.
    virtual void on_relayed(const log::Relayed& relayed, LogIndex index, const Status& status) = 0;
    virtual void on_term(Term term) = 0;
    virtual void called(IncomingCall call) = 0;  // LinkKind::ingest, control, read or catch_up
};

}  // namespace weir::cluster
