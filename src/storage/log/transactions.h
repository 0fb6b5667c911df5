// The sections of an entry that keep Kafka's transactions (KIP-98). They need format 4.
//
// Records wait outside of their partition until the commit, so no reader knows of transactions:
//   1. The coordinator, which leads shard 0, logs a Transaction, and opens it in the shard of each of its partitions.
//   2. A shard stages each batch as one record of a hidden stream (staging.h).
//   3. The coordinator logs the decision. From that entry on, the outcome never changes.
//   4. After a commit, each shard's leader releases the staged batches into their partitions, in order.
//   5. The coordinator logs the end, which also commits the offsets of groups.
//
// The bytes are the fields in their order, as base/message.h writes them.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/groups.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::log {

// Beyond these, the id that has been idle for longest is forgotten.
inline constexpr std::int64_t transactional_ids_max = 200'000;
inline constexpr std::int64_t transactional_id_kept_ms = 7LL * 86'400'000;
inline constexpr std::size_t open_transactions_max = 10'000;

// All that the coordinator knows of a transactional id. The section replaces what there was.
struct Transaction {
    enum class State : std::uint8_t { empty, open, committing, aborting, committed, aborted };

    std::string name;
    Term term = {};  // of the coordinator. In an entry of another term the section does nothing
    State state = State::empty;
    std::int64_t producer = -1;  // -1: the id is unknown
    std::int16_t epoch = 0;
    std::int16_t last_epoch = -1;  // of the producer that asked for `epoch`, and may repeat its request
    std::int32_t timeout_ms = 0;
    // Append time. It rises with each transaction of the id, so shards tell them apart by it.
    std::int64_t started_ms = 0;
    std::vector<GroupPartition> partitions = {};  // ascending
    std::vector<GroupCommit> commits = {};        // staged; they take effect with the state `committed`

    bool is_decided() const { return state == State::committing || state == State::aborting; }
    bool is_unfinished() const { return state == State::open || is_decided(); }
    std::string encode() const;
    static Result<Transaction> decode(std::string_view bytes);  // errors: corrupt
};

// What happens to a transaction in one shard.
struct StagingStep {
    enum class Kind : std::uint8_t {
        opened,    // adds `partitions`
        staged,    // a batch of this entry, for partitions[0], has the offset `from` in `lane`
        released,  // a batch of this entry, for partitions[0], was the only one in [from, to) of the lane
        passed,    // [from, to) has nothing to release
        aborted,
    };

    Kind kind = Kind::opened;
    std::int64_t producer = 0;
    std::int64_t started_ms = 0;
    std::string name = {};
    std::int16_t epoch = 0;
    bool has_offsets = false;
    std::vector<GroupPartition> partitions = {};
    PartitionNo lane = 0;
    std::int64_t from = 0, to = 0;
    std::int64_t end = 0;  // of all that is staged. A step whose `to` reaches it ends the transaction
    std::int64_t records = 0, bytes = 0;
    std::int32_t last_sequence = 0;
    std::int64_t base_offset = 0;  // that the producer was told

    // Admission makes these two itself, and nobody waits for their result.
    bool comes_with_batch() const { return kind == Kind::staged || kind == Kind::released; }
    std::string encode() const;
    static Result<StagingStep> decode(std::string_view encoded);  // errors: corrupt
};

// What travels to admission with a batch. To stage it, the step needs only the name.
struct TransactionPart {
    StagingStep step;
    std::int64_t bytes_max = 0, all_bytes_max = 0;  // that the shard stages for one transaction, and for all
    bool is_released() const { return step.kind == StagingStep::Kind::released; }
};

}  // namespace weir::log
