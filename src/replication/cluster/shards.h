// The shards of a cluster as one node sees them: who owns a name, how each shard is, and calls to their nodes.
//
// A node that is alone has no such object. In a cluster of one shard is_sharded() is false, and nothing else is needed.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "cluster/directory.h"
#include "cluster/state.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::cluster {

// What a call between shards is for. Sent as a number.
enum class ShardCall : std::uint8_t {
    directory = 1,  // these three are answered by this room
    change,
    copy,
    request,    // a whole HTTP request, and its response
    events,     // of the TCP door, or in another system's format
    statement,  // one without rows
    rows,
    streams,  // for their list
    groups,
    schemas,
    topics,
    transactions,
    keys,          // to shard 0: login/keyring.cc
    keys_changed,  // to every node
    insert,        // with a session's zone, or in two steps
    connections,   // these two: server/requested_connections.cc
    connection_files,
    former_masks,  // to shard 0, and answered by this room
};

// Thread-safe.
class Shards {
  public:
    using Done = std::function<void(Result<std::string>)>;
    // Runs on the thread weir-links, and must not block. `reply` is called once, from any thread, and does nothing once
    // the links are closed. An answer above 64 KiB may become `overloaded` (Links::answer()).
    using Handler = std::function<void(const std::string& from_node, std::string request, Done reply)>;

    virtual ~Shards() = default;
    virtual ShardId own() const = 0;
    virtual bool is_sharded() const = 0;                // one atomic load
    virtual std::string home_id() const { return {}; }  // see Hello

    // Never null. This node's own catalog is newer, so ask that first.
    virtual std::shared_ptr<const Directory> directory() const = 0;
    // Makes directory() as new as shard 0's is now: for a name that is unknown, or that its owner does not have. Calls
    // that overlap share one round trip. `done` must not block. Errors: not_leader (shard 0 does not answer).
    virtual void refresh(std::function<void(Status)> done) = 0;
    // Directory::place() with this node's `streams.spread`. Call refresh() first. The node that gets the statement or
    // the events does not place again: its catalog claims the name, and answers not_leader if another shard was faster.
    virtual Result<ShardId> place(std::string_view name, const Wish& wish) const = 0;

    // All shards that are not removed, this one too, by id. At most half a second old.
    virtual std::shared_ptr<const std::vector<ShardState>> states() const = 0;
    // The connected node of another shard that should get a call: its leader, else any that serves.
    // Errors: not_leader (there is none; the detail names the shard and its nodes).
    virtual Result<std::string> node_of(ShardId shard) const = 0;

    // Never blocks. `done` runs exactly once: on the thread weir-links, or inside this call. It gets the handler's
    // answer or error, or:
    //   overloaded, not_leader, too_large   no handler got the request
    //   timed_out                           outcome unknown: no answer in time, or the link broke
    virtual void call(std::string_view node, ShardCall kind, std::string request, std::chrono::milliseconds timeout,
                      Done done) = 0;
    // Replaces the handler of `kind`. Null removes it, and returns when it is not running any more.
    virtual void handle(ShardCall kind, Handler handler) = 0;

    void call(ShardId shard, ShardCall kind, std::string request, std::chrono::milliseconds timeout, Done done) {
        const Result<std::string> node = node_of(shard);
        if (!node) return done(node.error());
        call(node.value(), kind, std::move(request), timeout, std::move(done));
    }
    // These two block. `to`: a shard, or the name of a node.
    template <class To>
    Result<std::string> ask(const To& to, ShardCall kind, std::string request, std::chrono::milliseconds timeout) {
        const auto answered = std::make_shared<std::promise<Result<std::string>>>();
        call(to, kind, std::move(request), timeout,
             [answered](Result<std::string> answer) { answered->set_value(std::move(answer)); });
        return answered->get_future().get();
    }
    Status refresh() {
        const auto refreshed = std::make_shared<std::promise<Status>>();
        refresh([refreshed](Status status) { refreshed->set_value(std::move(status)); });
        return refreshed->get_future().get();
    }
};

}  // namespace weir::cluster
