// The rows of a table that are in memory: a hash table over a few blocks.
// It forgets all rows at once, so a row needs no allocation of its own. Owner: the apply thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

namespace weir::apply {

class RowCache {
  public:
    struct Entry {
        char* bytes = nullptr;  // the key, then room for the item; null: the slot is free
        std::uint32_t hash = 0, key_bytes = 0, item_bytes = 0, room_bytes = 0;
        bool is_dirty = false;

        std::string_view key() const { return {bytes, key_bytes}; }                // valid until clear()
        std::string_view item() const { return {bytes + key_bytes, item_bytes}; }  // empty: the table has no such row
    };

    Entry* find(std::string_view key);  // null: it is not cached. Valid until add() or clear()
    Entry& add(std::string_view key, std::string_view item);
    void set(Entry& entry, std::string_view item);
    void clear(std::uint64_t kept_bytes_max = 0);  // of empty slots, which save growing them again
    // For speed alone: these keys are used next.
    void expect(std::string_view key);
    void prefetch();
    void prefetch_slot(std::string_view key) const;

    std::uint64_t rows() const { return rows_; }  // entries with an item
    std::uint64_t memory_bytes() const { return block_bytes_ + slots_.size() * sizeof(Entry); }

  private:
    Entry& slot_of(std::string_view key, std::uint32_t hash);  // or the free one where it belongs
    void give_room(Entry& entry, std::string_view key, std::size_t item_bytes);

    std::vector<Entry> slots_ = std::vector<Entry>(8);  // linear probing, at most three quarters full
    std::deque<std::vector<char>> blocks_;
    std::size_t last_block_used_ = 0, block_bytes_ = 0, entries_ = 0;
    std::size_t last_slot_ = 0;  // a change asks for its key several times in a row
    std::uint64_t rows_ = 0;
    std::vector<std::uint32_t> expected_;  // hashes
};

}  // namespace weir::apply
