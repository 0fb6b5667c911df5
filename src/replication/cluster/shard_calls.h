// Calls between shards whose answers take time: threads that answer them, and asking several shards at once.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "cluster/shards.h"
#include "os/task_pool.h"

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::cluster {

inline constexpr ShardId first_shard{0};

// `shards` is null on a node that is alone.
inline bool is_sharded(const Shards* shards) {
    return shards != nullptr && shards->is_sharded();
}

std::vector<ShardId> other_shards(const Shards& shards);  // that can have data

// For a call that changed nothing. If the shard could not answer, the error names it and invites a retry.
Error failed_in(ShardId shard, Error error);

// Blocks until all of `asked` have answered or failed. The results are in the same order.
std::vector<Result<std::string>> ask_each(Shards& shards, ShardCall kind,
                                          std::vector<std::pair<ShardId, std::string>> asked,
                                          std::chrono::milliseconds timeout);

// Answers calls on threads that start with the first one. An answer may wait for shard 0 and for no other shard, and
// in shard 0 for none, so two nodes never wait for each other's threads.
// Owner: the thread that makes it.
class CallThreads {
  public:
    using Answerer = std::function<Result<std::string>(std::string_view request)>;

    // `shards` outlives stop(). Null: nothing is served.
    CallThreads(Shards* shards, std::size_t threads_max);
    ~CallThreads() { stop(); }

    void serve(ShardCall kind, Answerer answerer);
    void stop();  // waits for the answers that have begun, and refuses the others

  private:
    Shards* shards_;
    std::vector<ShardCall> kinds_;
    os::TaskPool threads_;  // of the thread weir-links, until stop()
};

}  // namespace weir::cluster
