// The groups of a pushed scan and their aggregates. Rows are grouped by their codes within a block, and those groups
// are merged by value. Private to query/.
#pragma once

#include "base/result.h"
#include "query/scan/terms.h"
#include "query/scan/vector.h"
#include "query/tables.h"
#include "record/exact_number.h"
#include "record/fingerprint.h"
#include "sql/pushdown.h"
#include "store/exact_sum.h"
#include "store/native_functions.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::query {

// Changes a REAL that equals an integer into that. Returns whether it did.
bool make_whole(store::Value& value);
// As put_value() does, with one append for everything but the text.
void append_key_value(std::string& out, const store::Value& value);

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

// The share of one pass over the stream: the groups whose keys have such hashes. Without GROUP BY, such values of
// count(DISTINCT).
struct HashRange {
    std::uint32_t first = 0, last = UINT32_MAX;
    bool has(std::uint64_t hash) const { return hash >> 32 >= first && hash >> 32 <= last; }
    bool is_whole() const { return first == 0 && last == UINT32_MAX; }
};

class Groups {
  public:
    // `shares`: by output, of the percentiles. `scan` outlives this object.
    Groups(const sql::PushedScan& scan, const std::vector<double>& shares, record::FingerprintKey key, HashRange range);

    Status add(const FilteredBlocks& blocks);  // its present block. Errors: unsupported
    bool fits(std::size_t bytes_max);          // may compact what it holds
    Status finish();                           // before value(). Errors: unsupported (a sum overflows)
    // Without GROUP BY: adds the distinct counts of the passes before, and forgets its own values.
    void continue_from(const Groups* earlier);

    bool has_keys() const { return !key_terms_.empty(); }
    std::size_t size() const { return keys_.size(); }
    std::size_t memory_bytes() const;
    store::Value value(std::size_t group, std::size_t output);  // valid until the next call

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
        std::vector<store::ExactSum> reals;  // up to the last group that has some
        std::vector<record::DecimalSum> decimals;
        std::vector<OwnedValue> extremes;
        std::vector<std::vector<Repeated>> numbers;
        std::unique_ptr<store::GroupStates> states;
        KeyTable distinct;           // a group's number, and a value
        std::size_t more_bytes = 0;  // that `extremes` and `numbers` point to
    };
    // A block's rows with their groups.
    struct Grouped {
        const Selection& rows;
        const Combination& local;
        const std::vector<std::uint32_t>& groups;  // by local id
        std::uint32_t of(Code row) const { return groups[local.ids[row]]; }
    };

    std::vector<std::uint32_t> find_groups(const FilteredBlocks& blocks, const Combination& local);
    template <class Encode>
    void encode_keys(std::size_t count, const Encode& encode);
    std::pair<std::uint32_t, bool> insert_encoded(KeyTable& table, std::size_t i) const;
    void make_room();
    static void add_sums(Aggregate& sums, const Vector& values, const Grouped& block);
    static void add_decimals(Aggregate& sums, const Vector& values, const Grouped& block);
    static void add_extremes(Aggregate& extremes, const Vector& values, const Grouped& block);
    Selection new_values(Aggregate& distinct, const Vector& values, const Grouped& block);
    static void add_to_states(Aggregate& function, const FilteredBlocks& blocks, const Grouped& block);
    Status add_numbers(Aggregate& numbers, const Vector& values, const Grouped& block) const;
    store::Value sum_of(const Aggregate& sums, std::size_t group);
    static std::optional<std::string> decimal_of(const Aggregate& sums, std::size_t group);  // nothing: it overflows
    static store::Value percentile_of(Aggregate& numbers, std::size_t group);

    const bool is_final_;
    const record::FingerprintKey key_;
    const HashRange range_;
    std::vector<std::size_t> key_terms_;
    std::vector<Aggregate> aggregates_;  // by output
    KeyTable keys_;
    // SQL puts 1.0 into the group of 1, so final keys have integers where they can. A group still shows what its first
    // row had.
    std::unordered_map<std::uint32_t, std::string> first_keys_;
    std::string encoded_;
    std::vector<std::pair<std::size_t, std::uint64_t>> encoded_ends_;  // with the hash
};

}  // namespace weir::query
