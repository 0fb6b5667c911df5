// What the log says of idempotent Kafka producers (KIP-98): the last five batches of each in each partition. Apply has
// the table as of its entry and keeps it in the checkpoint. Admission gets a copy, and runs ahead with what it
// proposes.
//
//   "p"                                                  evicted id u64 | dropped id u64
//   "p" stream(8, big) partition(4, big) id(8, big)      epoch u16 | {first i32 | last i32 | offset i64 | index u64}...
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/entry.h"

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace weir::log {

constexpr std::size_t producers_max = 100'000;  // pairs of id and partition; above: the longest unused goes
constexpr std::string_view producers_key = "p";

// From the entry NewProducer. A restore may repeat indexes, so the id also has some bits of the log's number.
constexpr int producer_index_bits = 44;
constexpr std::int64_t producer_id(std::uint32_t log, ShardId shard, LogIndex index) {
    const std::uint64_t origin = std::uint64_t{log & 0x7ffU} << 8 | (shard.value & 0xffU);
    return static_cast<std::int64_t>(origin << producer_index_bits | index.value);
}

// Sequence numbers wrap around to 0.
constexpr std::int32_t sequence_after(std::int32_t sequence, std::int32_t records) {
    return static_cast<std::int32_t>((std::int64_t{sequence} + records) & INT32_MAX);
}

class Producers {
  public:
    struct Batch {
        std::int32_t first_sequence = 0, last_sequence = 0;
        std::int64_t base_offset = 0;
        LogIndex index;  // of its entry
    };
    struct Verdict {
        // unknown: the producer has no batch here, and does not begin with 0. It was evicted, its topic was created
        // again, or the server was emptied.
        enum class Kind : std::uint8_t { next, unknown, repeated, out_of_order, old_epoch } kind = Kind::next;
        Batch first = {};           // of one that is repeated
        std::int32_t expected = 0;  // sequence, of one that is out of order
    };

    explicit Producers(std::size_t pairs_max = producers_max) : pairs_max_(pairs_max) {}

    Verdict check(const Produced& batch) const;
    // Returns whether the batch comes after batches that a restore has lost: the producer has stored nothing in this
    // partition since the entry `restored_through`, and is ahead of what the log has.
    bool follows_lost(const Produced& batch, LogIndex restored_through) const;
    void note(const Produced& batch, LogIndex index);
    void forget(ObjectId stream);
    std::size_t size() const { return pairs_.size(); }

    // For the checkpoint: from here on, changes are remembered until take_changes(). A value of nullopt is a deletion.
    void track_changes() { is_tracked_ = true; }
    using OnChange = std::function<Status(std::string key, std::optional<std::string> value)>;
    Status take_changes(const OnChange& on_change);
    Status restore(std::string_view key, std::string_view value);  // Errors: corrupt
    Producers untracked() const;

  private:
    struct Key {
        ObjectId stream;
        PartitionNo partition = 0;
        std::int64_t producer = 0;
        auto operator<=>(const Key&) const = default;
    };
    struct Recent {
        std::int16_t epoch = 0;
        std::size_t count = 0;
        std::array<Batch, 5> batches = {};  // oldest first; clients have no more in flight
        const Batch& last() const { return batches[count - 1]; }
    };
    using Pairs = std::map<Key, Recent>;

    Pairs::iterator erase(Pairs::iterator pair, std::uint64_t& highest);

    std::size_t pairs_max_;
    Pairs pairs_;
    std::set<std::pair<LogIndex, Key>> by_use_;
    // The highest index in the id of a producer that was evicted, or whose stream was dropped. Version 0.2 needs
    // them in a checkpoint that it copies or goes back to.
    std::uint64_t evicted_ = 0, dropped_ = 0;
    bool is_tracked_ = false;
    std::set<Key> changed_;
};

}  // namespace weir::log
