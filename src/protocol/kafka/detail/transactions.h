// The coordinator of transactions (log/transactions.h), on the leader of shard 0.
//
//   empty, committed, aborted --add--> open --end, timeout, init--> committing, aborting --> committed, aborted
//
// The requests of one id take turns. A turn reads the id from view.db, first finishes a transaction that is decided or
// has timed out, and then does its own work. So a new leader has nothing to recover. Between requests it only remembers
// who has sent the parts of each open transaction.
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
    std::uint64_t connection = 0;  // as Call has it
    // Java's producer asks for a new epoch only after errors that applications treat as fatal. So it gets its old epoch
    // back when it aborts a transaction that has timed out.
    bool keeps_epoch = false;
};

class Transactions {
  public:
    // On the loop, within 5 s, or 25 s for a commit. An old epoch gets producer_fenced, which old versions of a request
    // lack.
    using Done = std::function<void(Code code, const log::Transaction& now)>;

    Transactions(Broker& broker, obs::Metrics& metrics);

    // `claim` has a producer only if the caller wants a new epoch for itself (KIP-360).
    void init(const ProducerClaim& claim, std::int32_t timeout_ms, Done done);
    // `group`: whose offsets it will commit; "": none.
    void add(const ProducerClaim& claim, std::vector<log::GroupPartition> partitions, std::string group, Done done);
    void stage_offsets(const ProducerClaim& claim, MemberClaim member, std::vector<log::GroupOffset> offsets,
                       Done done);
    // A commit succeeds only once its records and offsets are in place. network_exception: the request was delayed on
    // a connection that the client has given up, and belongs to an earlier transaction.
    void end(const ProducerClaim& claim, bool commits, Done done);
    // These two answer the Participant::Request of their name.
    void tell_fate(const log::StagingStep& step, Participant::Done done);
    void tell_owner(const log::StagingStep& step, Participant::Done done);

    void on_tick();

  private:
    struct Turn;
    using TurnPtr = std::shared_ptr<Turn>;
    using Then = std::function<void(const TurnPtr&)>;

    // Who has sent the parts of an open transaction in this term.
    struct Senders {
        std::uint64_t newest_connection = 0;         // that added partitions or a group
        std::map<std::string, MemberClaim> members;  // by group: the member that sent all of its offsets
        bool was_told_to_abort = false;              // after the timeout of its last transaction
    };

    void take_turn(const std::string& name, Then work, Done done, bool is_commit = false);
    // Runs `work` only for the current epoch. The epoch before it gets `if_last_epoch`.
    Then for_claim(const ProducerClaim& claim, Code if_last_epoch, Then work);
    static bool has_timed_out(const ProducerClaim& claim, const log::Transaction& now);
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
    bool has_same_owners(const log::Transaction& now, const Coordinator& groups) const;
    void sweep();

    Broker& broker_;
    obs::Counter committed_, aborted_, timed_out_;
    std::map<std::string, std::deque<TurnPtr>> lines_;  // by id; the first turn is running
    std::vector<TurnPtr> stalled_;                      // commits that begin again at the next tick
    std::map<std::string, Senders> senders_;            // by id
    Term senders_term_;
    std::int64_t next_sweep_us_ = 0;
};

}  // namespace weir::kafka
