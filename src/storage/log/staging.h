// What the log says of the unfinished transactions of one shard (transactions.h). Apply has the table as of its entry.
// Admission gets a copy, and runs ahead with what it proposes.
//
// Staged batches are the values of a hidden stream, so checkpoints, copies and the scrub treat them like events. Its
// partitions are called lanes. A transaction writes to one, and shares it only if none is free. So one that is
// abandoned does not keep the files of the others.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/transactions.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace weir::log {

// No shard has this number. Like that of the answers, the id is_null().
inline constexpr ObjectId staging_stream{ShardId(0x7fff), LogIndex(0)};
inline constexpr PartitionNo staging_lanes = 64;
inline constexpr std::size_t staged_partitions_max = 200'000;  // of all transactions

// The key of a record of that stream.
struct StagedKey {
    std::int64_t producer = 0;
    GroupPartition at;
    std::string encode() const;
    static Result<StagedKey> decode(std::string_view bytes);  // errors: corrupt
};

struct StagedTransaction {
    struct Partition {
        std::int64_t records = 0;
        std::int64_t base_offset = -1;  // that its first batch was told
        std::int32_t last_sequence = -1;
    };

    std::string name;
    std::int64_t producer = 0, started_ms = 0;
    std::int16_t epoch = 0;
    bool has_offsets = false;    // of a group
    bool is_committing = false;  // a batch was released
    PartitionNo lane = 0;
    std::int64_t next = 0, end = 0;  // in the lane: the batches that wait, perhaps among those of others
    std::int64_t records = 0, bytes = 0;
    std::map<GroupPartition, Partition> partitions = {};

    std::string encode() const;
    static Result<StagedTransaction> decode(std::string_view encoded);  // errors: corrupt
};

class Staging {
  public:
    const StagedTransaction* find(std::int64_t producer) const;  // null: it has none here
    // An error is an answer, and nothing has changed: too_large; conflict (the step is out of date). To abort or pass
    // what has ended already is no error.
    Status take(const StagingStep& step);
    // Whether take() would accept a step that releases or passes.
    bool is_next(const StagingStep& step) const;
    PartitionNo free_lane(std::int64_t now_ms) const;
    std::optional<std::int64_t> first_needed(PartitionNo lane) const;
    std::int64_t bytes() const { return bytes_; }
    void restore(StagedTransaction transaction);

  private:
    Status open(const StagingStep& step);
    void erase(std::int64_t producer);

    std::map<std::int64_t, StagedTransaction> open_;  // by producer
    std::int64_t bytes_ = 0;
    std::size_t partitions_ = 0;
};

}  // namespace weir::log
