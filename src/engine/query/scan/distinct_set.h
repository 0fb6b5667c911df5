// The distinct values of one aggregate in all its groups. A value is known by 95 bits of its keyed fingerprint, much as
// an event's id is (record/fingerprint.h): among a billion values of one group, two agree once in 10^11 queries. A set
// that outgrows memory is written to the spill file in buckets of hashes, and each bucket is counted by itself.
// Private to query/.
#pragma once

#include "base/prefetch.h"
#include "base/result.h"
#include "store/spill.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

namespace weir::query {

class DistinctSet {
  public:
    struct Entry {
        std::uint64_t hash = 0;
        std::uint32_t check = 0;  // 0 only in a free slot
        std::uint32_t group = 0;
        bool operator==(const Entry&) const = default;
    };
    static Entry entry_of(const store::Value& value, std::uint32_t group, std::uint64_t seed);

    bool insert(const Entry& entry);  // whether it is new since the last spill()
    void prefetch(const Entry& entry) const { prefetch_line(&slots_[slot_of(entry)]); }
    std::size_t memory_bytes() const { return slots_.size() * sizeof(Entry) * 3 / 2; }  // as while it last grew

    // Moves all entries to `space`, which outlives this object. Errors: those of a SpillFile.
    Status spill(store::SpillSpace& space);
    // Once a set has spilled, short runs keep its slots in the processor's cache. Errors: as spill().
    Status spill_if_due();
    bool has_spilled() const { return file_ != nullptr; }
    // After a spill(): sets the number of values of each group, and empties the set. Errors: unsupported (a bucket
    // needs more than `bytes_max`); those of a SpillFile and of `go_on`.
    Status count(std::vector<std::int64_t>& counts, std::size_t bytes_max, const std::function<Status()>& go_on);

  private:
    static constexpr int bucket_bits = 8;
    static constexpr std::size_t buckets = 1 << bucket_bits;

    static std::uint64_t mixed(const Entry& entry) {
        return (entry.hash + entry.group * 0xd6e8feb86659fd93) * 0x9e3779b97f4a7c15;
    }
    // By the top bits, so the slots are nearly in the order of the buckets.
    std::size_t slot_of(const Entry& entry) const { return mixed(entry) << shared_bits_ >> (64 - slot_bits_); }
    void grow();
    Status write_run();

    int shared_bits_ = 0;  // at the top of all its entries, in the set of one bucket
    int slot_bits_ = 1;
    std::vector<Entry> slots_ = std::vector<Entry>(2);
    std::size_t size_ = 0;
    std::unique_ptr<store::SpillFile> file_;
    std::vector<std::uint64_t> starts_;  // in the file: by run, and within each by bucket
};

}  // namespace weir::query
