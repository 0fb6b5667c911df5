// The groups of one partition of a pushed scan, and their aggregates. The partial groups of the blocks
// (partial_groups.h) are merged in the order of the stream, so no result depends on the number of threads. Private to
// query/.
#pragma once

#include "base/result.h"
#include "pushdown/pushdown.h"
#include "query/scan/distinct_set.h"
#include "query/tables.h"
#include "record/exact_number.h"
#include "store/exact_sum.h"
#include "store/native_functions.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::query {

// Numbers byte strings in the order in which they first come.
class KeyTable {
  public:
    // Its number, and whether it is new.
    std::pair<std::uint32_t, bool> insert(std::string_view key, std::uint64_t hash);
    std::uint32_t find(std::string_view key, std::uint64_t hash) const;  // its number plus 1, or else 0
    // An insert reads a slot, a start and a key, each found through the one before. So they are fetched in three steps,
    // for the hashes of a late, a middle and an early one of the coming inserts.
    void prefetch(std::uint64_t late, std::uint64_t middle, std::uint64_t early) const;
    std::string_view key(std::size_t number) const {
        return {bytes_.data() + starts_[number], starts_[number + 1] - starts_[number]};
    }
    std::size_t size() const { return starts_.size() - 1; }
    std::size_t memory_bytes() const { return slots_.size() * 8 + starts_.capacity() * 4 + bytes_.capacity(); }

  private:
    std::vector<std::uint64_t> slots_ = std::vector<std::uint64_t>(16);  // 32 bits of the hash | number + 1
    std::vector<std::uint32_t> starts_ = {0};
    std::string bytes_;
};

// The share of one pass: the groups whose keys have such hashes. Without GROUP BY, such values of count(DISTINCT).
struct HashRange {
    std::uint32_t first = 0, last = UINT32_MAX;
    bool has(std::uint64_t hash) const { return hash >> 32 >= first && hash >> 32 <= last; }
    bool is_whole() const { return first == 0 && last == UINT32_MAX; }
};

// Owner: one thread at a time. Only the worker's main thread may spill, or finish after that.
class Groups {
  public:
    // `shares`: by output, of the percentiles. `scan` outlives this object.
    Groups(const sql::PushedScan& scan, const std::vector<double>& shares, HashRange range);

    void add(std::span<const std::string_view> sections);  // of one block
    void compact();                                        // merges the equal numbers of percentiles
    // The values of count(DISTINCT): all, or as DistinctSet::spill_if_due(). Errors: those of the space.
    Status spill_distinct(store::SpillSpace& space, bool only_due);
    bool has_spilled() const;
    // Before value(). Errors: unsupported (a sum overflows); as DistinctSet::count().
    Status finish(std::size_t bytes_max, const std::function<Status()>& go_on);
    // After finish(): leaves out the groups that come after the first `count`, except for ties.
    void keep_first(const sql::PushedScan::Top& top, std::size_t count);
    void continue_from(const Groups& earlier);  // without GROUP BY: adds the distinct counts of the passes before

    std::size_t size() const { return keys_.size(); }
    std::size_t rows() const { return firsts_.empty() ? size() : firsts_.size(); }  // the groups that are not left out
    std::size_t memory_bytes() const;
    std::size_t distinct_bytes() const;                       // that spill_distinct() frees
    store::Value value(std::size_t row, std::size_t output);  // valid until the next call

  private:
    using Output = sql::PushedScan::Output;
    struct Repeated {
        double number = 0;
        std::uint64_t times = 0;
    };
    struct Aggregate {  // each vector is by group, and empty if the kind does not need it
        const Output* output = nullptr;
        double share = 0;
        std::vector<std::int64_t> counts;
        std::vector<store::int128> wholes;
        std::vector<std::uint8_t> has_reals;
        std::vector<store::ExactSum> reals;        // up to the last group that has some
        std::optional<int> exponent;               // of ten, by which `wholes` are multiplied if they are DECIMALs
        std::vector<record::DecimalSum> decimals;  // what did not fit there, up to the last group that has some
        std::vector<OwnedValue> extremes;
        std::vector<std::vector<Repeated>> numbers;
        std::unique_ptr<store::GroupStates> states;
        DistinctSet distinct;
        std::size_t more_bytes = 0;  // that `extremes` and `numbers` point to
    };
    using Numbers = std::vector<std::uint32_t>;  // of groups

    Numbers add_keys(std::string_view keys);
    void make_room();
    Numbers add_distinct(Aggregate& distinct, std::string_view entries, const Numbers& groups) const;
    static void add_values(Aggregate& aggregate, std::string_view values, const Numbers& groups);
    static void add_sums(Aggregate& sums, std::string_view values, const Numbers& groups);
    static void add_extremes(Aggregate& extremes, std::string_view values, const Numbers& groups);
    static void add_to_states(Aggregate& function, std::string_view values, const Numbers& groups);
    static void add_numbers(Aggregate& numbers, std::string_view values, const Numbers& groups);
    store::Value sum_of(const Aggregate& sums, std::size_t group);
    static std::optional<std::string> decimal_of(const Aggregate& sums, std::size_t group);  // nothing: it overflows
    static store::Value percentile_of(Aggregate& numbers, std::size_t group);

    const bool is_final_, has_keys_;
    const HashRange range_;
    std::vector<Aggregate> aggregates_;  // by output
    KeyTable keys_;
    Numbers firsts_;  // the group of each row. Empty: all groups are rows
    // What the first row of a group had, if that was 1.0 where the key has 1.
    std::unordered_map<std::uint32_t, std::string> first_keys_;
    std::string encoded_;
};

}  // namespace weir::query
