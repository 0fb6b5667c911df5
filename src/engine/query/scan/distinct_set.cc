#include "query/scan/distinct_set.h"

#include "record/fingerprint.h"

#include <algorithm>
#include <bit>
#include <string_view>
#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t run_entries_min = 90'000;

}  // namespace

DistinctSet::Entry DistinctSet::entry_of(const store::Value& value, std::uint32_t group, std::uint64_t seed) {
    const auto bits = value.type == store::ValueType::real ? std::bit_cast<std::int64_t>(value.real) : value.integer;
    const record::Fingerprint print = record::fingerprint(
        {seed}, value.is_number() ? std::string_view(reinterpret_cast<const char*>(&bits), sizeof bits) : value.text);
    // The type tells a number from a text with the same bytes.
    return {print.hi + static_cast<std::uint64_t>(value.type), static_cast<std::uint32_t>(print.lo), group};
}

bool DistinctSet::insert(const Entry& entry) {
    if (size_ >= slots_.size() / 4 * 3) grow();
    const std::size_t mask = slots_.size() - 1;
    std::size_t at = slot_of(entry);
    for (; slots_[at].check != 0; at = (at + 1) & mask)
        if (slots_[at] == entry) return false;
    slots_[at] = entry;
    ++size_;
    return true;
}

void DistinctSet::grow() {
    const std::vector<Entry> old = std::exchange(slots_, std::vector<Entry>(std::size_t{1} << ++slot_bits_));
    const std::size_t mask = slots_.size() - 1;
    for (const Entry& entry : old) {
        if (entry.check == 0) continue;
        std::size_t at = slot_of(entry);
        while (slots_[at].check != 0)
            at = (at + 1) & mask;
        slots_[at] = entry;
    }
}

Status DistinctSet::spill(store::SpillSpace& space) {
    if (!file_ && size_ > 0) file_ = std::make_unique<store::SpillFile>(space);
    if (size_ > 0) TRY(write_run());
    slots_ = std::vector<Entry>(2);
    slot_bits_ = 1;
    return {};
}

// Runs grow with the file, so that `starts_` stays small.
Status DistinctSet::spill_if_due() {
    if (!file_ || size_ < std::max<std::uint64_t>(run_entries_min, file_->size() / sizeof(Entry) / 128)) return {};
    TRY(write_run());
    std::ranges::fill(slots_, Entry{});
    return {};
}

// The caller empties the slots.
Status DistinctSet::write_run() {
    while (slot_bits_ < bucket_bits)
        grow();
    const std::size_t mask = slots_.size() - 1, width = slots_.size() / buckets;
    std::vector<Entry> entries;
    for (std::size_t bucket = 0; bucket < buckets; ++bucket) {
        starts_.push_back(file_->size() + entries.size() * sizeof(Entry));
        // Collisions push entries beyond their bucket's slots, but never beyond a free one.
        for (std::size_t i = 0; i < slots_.size(); ++i) {
            const Entry& entry = slots_[(bucket * width + i) & mask];
            if (entry.check == 0 && i >= width) break;
            if (entry.check != 0 && mixed(entry) >> (64 - bucket_bits) == bucket) entries.push_back(entry);
        }
        if (bucket + 1 < buckets && entries.size() * sizeof(Entry) < store::SpillSpace::extent_bytes) continue;
        TRY(file_->write(file_->size(),
                         {reinterpret_cast<const char*>(entries.data()), entries.size() * sizeof(Entry)}));
        entries.clear();
    }
    size_ = 0;
    return {};
}

Status DistinctSet::count(std::vector<std::int64_t>& counts, std::size_t bytes_max,
                          const std::function<Status()>& go_on) {
    if (size_ > 0) TRY(write_run());
    starts_.push_back(file_->size());
    std::ranges::fill(counts, 0);
    DistinctSet one;
    one.shared_bits_ = bucket_bits;
    std::vector<Entry> entries;
    for (std::size_t bucket = 0; bucket < buckets; ++bucket) {
        TRY(go_on());
        for (std::size_t at = bucket; at + 1 < starts_.size(); at += buckets) {
            entries.resize((starts_[at + 1] - starts_[at]) / sizeof(Entry));
            TRY(file_->read(starts_[at], {reinterpret_cast<char*>(entries.data()), entries.size() * sizeof(Entry)}));
            for (const Entry& entry : entries)
                if (one.insert(entry)) ++counts[entry.group];
            if (one.memory_bytes() > bytes_max)
                return Error{Errc::unsupported, "the distinct values need more memory than a query has"};
        }
        std::ranges::fill(one.slots_, Entry{});
        one.size_ = 0;
    }
    *this = {};
    return {};
}

}  // namespace weir::query
