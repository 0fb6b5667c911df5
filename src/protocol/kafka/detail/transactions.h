// The coordinator of transactions (log/transactions.h), on the leader of shard 0.
//
//   empty, committed, aborted --add--> open --end, timeout, init--> committing, aborting --> committed, aborted
//
// It keeps nothing between requests. Those of one id take turns. A turn reads the id from view.db, first finishes a
// transaction that is decided or has timed out, and then does its own work. So a new leader has nothing to recover.
//
// Owner: the loop.
#pragma once

#include "kafka/codes.h"
#include "kafka/detail/coordinator.h"
#include "kafka/detail/participant.h"
#include "log/transactions.h"
#include "obs/metrics.h"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace weir::kafka {

inline constexpr std::int32_t transaction_timeout_ms_max = 86'400'000;

struct ProducerClaim {
    std::string name;  // the transactional id
    std::int64_t producer = -1;
    std::int16_t epoch = -1;
};

class Transactions {
  public:
    // On the loop, within a few seconds. An old epoch gets producer_fenced, which old versions of a request lack.
    using Done = std::function<void(Code code, const log::Transaction& now)>;

    Transactions(Broker& broker, obs::Metrics& metrics);

    // `claim` has a producer only if the caller wants a new epoch for itself (KIP-360).
    void init(const ProducerClaim& claim, std::int32_t timeout_ms, Done done);
    // `group`: whose offsets it will commit; "": none.
    void add(const ProducerClaim& claim, std::vector<log::GroupPartition> partitions, std::string group, Done done);
    void stage_offsets(const ProducerClaim& claim, MemberClaim member, std::vector<log::GroupOffset> offsets,
                       Done done);
    void end(const ProducerClaim& claim, bool commits, Done done);
    void tell_fate(const log::StagingStep& step, Participant::Done done);

    void on_tick();

  private:
    struct Turn;
    using TurnPtr = std::shared_ptr<Turn>;
    using Then = std::function<void(const TurnPtr&)>;

    void take_turn(const std::string& name, Then work, Done done);
    void take_claimed_turn(const ProducerClaim& claim, Then work, Done done);
    void begin(const TurnPtr& turn);
    void settle(const TurnPtr& turn);
    void finish(const TurnPtr& turn, Code code);
    // These three go on with `then`, or finish the turn with an error. Without `then` they finish it in any case.
    void put(const TurnPtr& turn, Then then);
    void decide(const TurnPtr& turn, bool commits, const Then& then);
    void complete(const TurnPtr& turn, const Then& then);
    void tell_shards(const TurnPtr& turn, Participant::Request request,
                     const std::map<ShardId, log::StagingStep>& steps, const Then& then);
    void give_epoch(const TurnPtr& turn, std::int32_t timeout_ms);
    void sweep();

    Broker& broker_;
    obs::Counter committed_, aborted_, timed_out_;
    std::map<std::string, std::deque<TurnPtr>> lines_;  // by id; the first turn is running
    std::int64_t next_sweep_us_ = 0;
};

}  // namespace weir::kafka
