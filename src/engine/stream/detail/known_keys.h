// A cache of the fingerprints of keys that are known to exist, at 20 bytes or more for each. It may forget any of them.
// Private to stream/. Owner: the apply thread.
//
// It has many small hash tables, so that growing never needs the memory twice. One that may not grow is emptied.
#pragma once

#include "record/fingerprint.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace weir::stream::detail {

class KnownKeys {
  public:
    bool has(const record::Fingerprint& key) const {
        const Table& table = tables_[table_of(key)];
        return !table.slots.empty() && table.slots[table.place_of(key)].has_key();
    }

    // All tables together grow up to `bytes_max`.
    void add(const record::Fingerprint& key, std::uint64_t bytes_max) {
        if (has(key)) return;
        Table& table = tables_[table_of(key)];
        if (table.is_full()) make_room(table, bytes_max / table_count / sizeof key);
        if (!table.is_full()) table.put(key);
    }

    std::uint64_t bytes() const { return slot_count_ * sizeof(record::Fingerprint); }

  private:
    static constexpr std::size_t table_count = 64, first_slots = 16;

    // Probed linearly. At least one slot stays empty.
    struct Table {
        std::vector<record::Fingerprint> slots;
        std::size_t count = 0;

        bool is_full() const { return (count + 1) * 5 > slots.size() * 4; }
        std::size_t place_of(const record::Fingerprint& key) const {
            std::size_t at = (key.hi >> 32) * slots.size() >> 32;
            while (slots[at].has_key() && slots[at] != key)
                at = at + 1 == slots.size() ? 0 : at + 1;
            return at;
        }
        void put(const record::Fingerprint& key) {
            slots[place_of(key)] = key;
            ++count;
        }
    };

    static std::size_t table_of(const record::Fingerprint& key) { return key.hi % table_count; }

    void make_room(Table& table, std::size_t slots_max) {
        const std::size_t before = table.slots.size();
        const std::size_t wanted = std::max(before, std::min(std::max(2 * before, first_slots), slots_max));
        const Table old = std::exchange(table, {std::vector<record::Fingerprint>(wanted)});
        slot_count_ += wanted - before;
        if (wanted == before) return;
        for (const record::Fingerprint& key : old.slots)
            if (key.has_key()) table.put(key);
    }

    std::array<Table, table_count> tables_;
    std::uint64_t slot_count_ = 0;
};

}  // namespace weir::stream::detail
