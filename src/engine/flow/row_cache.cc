#include "flow/row_cache.h"

#include "base/limits.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t cache_block_bytes_min = limits::kib, cache_block_bytes_max = limits::mib;

std::uint32_t cache_hash(std::string_view key) {
    return static_cast<std::uint32_t>(std::hash<std::string_view>()(key));
}

}  // namespace

RowCache::Entry& RowCache::slot_of(std::string_view key, std::uint32_t hash) {
    const std::size_t mask = slots_.size() - 1;
    std::size_t at = hash & mask;
    while (slots_[at].bytes != nullptr && (slots_[at].hash != hash || slots_[at].key() != key))
        at = (at + 1) & mask;
    last_slot_ = at;
    return slots_[at];
}

RowCache::Entry* RowCache::find(std::string_view key) {
    if (Entry& last = slots_[last_slot_]; last.bytes != nullptr && last.key() == key) return &last;
    Entry& entry = slot_of(key, cache_hash(key));
    return entry.bytes != nullptr ? &entry : nullptr;
}

RowCache::Entry& RowCache::add(std::string_view key, std::string_view item) {
    if (4 * ++entries_ > 3 * slots_.size()) {
        for (const Entry& old : std::exchange(slots_, std::vector<Entry>(2 * slots_.size())))
            if (old.bytes != nullptr) slot_of(old.key(), old.hash) = old;
    }
    const std::uint32_t hash = cache_hash(key);
    Entry& entry = slot_of(key, hash);
    entry.hash = hash;
    give_room(entry, key, item.size());
    set(entry, item);
    return entry;
}

void RowCache::give_room(Entry& entry, std::string_view key, std::size_t item_bytes) {
    const std::size_t bytes = key.size() + item_bytes;
    if (blocks_.empty() || last_block_used_ + bytes > blocks_.back().size()) {
        blocks_.emplace_back(
            std::max(bytes, std::clamp(block_bytes_ / 4, cache_block_bytes_min, cache_block_bytes_max)));
        block_bytes_ += blocks_.back().size();
        last_block_used_ = 0;
    }
    entry.bytes = blocks_.back().data() + std::exchange(last_block_used_, last_block_used_ + bytes);
    std::ranges::copy(key, entry.bytes);
    entry.key_bytes = static_cast<std::uint32_t>(key.size());
    entry.room_bytes = static_cast<std::uint32_t>(item_bytes);
}

void RowCache::set(Entry& entry, std::string_view item) {
    // A row that has grown once may grow again, and each move leaves unused bytes behind.
    if (item.size() > entry.room_bytes) give_room(entry, entry.key(), item.size() + entry.room_bytes / 4);
    rows_ = rows_ - (entry.item_bytes > 0 ? 1 : 0) + (item.empty() ? 0 : 1);
    std::ranges::copy(item, entry.bytes + entry.key_bytes);
    entry.item_bytes = static_cast<std::uint32_t>(item.size());
}

void RowCache::clear(std::uint64_t kept_bytes_max) {
    std::vector<Entry> slots = std::exchange(*this, RowCache()).slots_;
    if (slots.size() * sizeof(Entry) > kept_bytes_max) return;
    std::ranges::fill(slots, Entry());
    slots_ = std::move(slots);
}

void RowCache::expect(std::string_view key) {
    __builtin_prefetch(&slots_[expected_.emplace_back(cache_hash(key)) & (slots_.size() - 1)]);
}

void RowCache::prefetch_slot(std::string_view key) const {
    __builtin_prefetch(&slots_[cache_hash(key) & (slots_.size() - 1)]);
}

void RowCache::prefetch() {
    for (const std::uint32_t hash : expected_)
        __builtin_prefetch(slots_[hash & (slots_.size() - 1)].bytes);
    expected_.clear();
}

}  // namespace weir::apply
