// A shard's part in transactions (log/transactions.h): it opens and aborts them as the coordinator says, and releases
// the staged batches of those that commit. Any request may be repeated. Admission checks each step against the log, so
// an old leader or an old view of the tables can only fail.
//
//   call between shards:   request u8 | log::StagingStep
//
// Owner: the loop.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/transactions.h"
#include "obs/metrics.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {

class Broker;

class Participant {
  public:
    enum class Request : std::uint8_t {
        step,    // log it
        commit,  // is answered when everything is released
        fate,    // of shard 0; the answer is was_committed or was_aborted, or empty if the transaction is still open
        // Of shard 0. The answer is has_same_owner if the transaction is open, and the group members that sent its
        // offsets still have their partitions. It is empty if not, or if the coordinator does not know.
        owner,
    };
    static constexpr const char* was_committed = "committed";
    static constexpr const char* was_aborted = "aborted";
    static constexpr const char* has_same_owner = "same";
    using Done = std::function<void(Result<std::string>)>;

    Participant(Broker& broker, obs::Metrics& metrics);

    // `shard` may be this node's. `done` runs on the loop, perhaps at once.
    void ask(ShardId shard, Request request, const log::StagingStep& step, Done done);
    // Runs `task` when the next transaction has ended here, at the next tick, or at wake().
    void after_end(std::function<void()> task) { after_end_.push_back(std::move(task)); }
    void wake();

    void start();
    void on_tick();
    void stop();

  private:
    struct Commit;
    struct Chunk;
    using CommitPtr = std::shared_ptr<Commit>;

    void serve(Request request, const log::StagingStep& step, Done done);
    void commit(const log::StagingStep& step, Done done);
    void read_next();
    void release(const CommitPtr& commit, Chunk& chunk);
    void try_ending(const CommitPtr& commit);
    void end(const Commit& commit, const Status& status);
    void end_orphans();

    Broker& broker_;
    obs::Counter refused_;
    std::map<std::pair<std::int64_t, std::int64_t>, CommitPtr> commits_;  // by producer and start
    std::deque<CommitPtr> line_;                                          // take turns to read
    bool is_reading_ = false;
    std::size_t released_bytes_ = 0;  // of batches without an outcome
    std::vector<std::function<void()>> after_end_;
    std::int64_t next_orphans_us_ = 0;
};

}  // namespace weir::kafka
