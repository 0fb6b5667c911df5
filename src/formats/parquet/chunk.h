// One column of a row group in memory: a dictionary, and a code for each row. The writer takes it, the reader returns
// it, and scans filter and group by its codes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::parquet {

constexpr std::size_t group_rows_max = 64'000;  // a code has 16 bits

using Code = std::uint16_t;

struct Chunk {
    std::vector<Code> codes;  // an index into `entries` for each row; 0 is NULL
    // Integers, the bits of doubles, or places in `bytes`. The first one stands for NULL. Entries may repeat.
    std::vector<std::int64_t> entries = {0};
    std::string bytes;

    static std::int64_t place(std::size_t begin, std::size_t size) {
        return static_cast<std::int64_t>(std::uint64_t{begin} << 32 | size);
    }
    std::string_view text(std::size_t code) const {
        const auto at = static_cast<std::uint64_t>(entries[code]);
        return {bytes.data() + (at >> 32), static_cast<std::size_t>(at & UINT32_MAX)};
    }
    Code append_number(std::int64_t number) {
        entries.push_back(number);
        return static_cast<Code>(entries.size() - 1);
    }
    Code append_text(std::string_view value) {
        bytes += value;
        return append_number(place(bytes.size() - value.size(), value.size()));
    }
    std::size_t memory_bytes() const { return codes.size() * sizeof(Code) + entries.size() * 8 + bytes.size(); }
    bool operator==(const Chunk&) const = default;
};

// Gives equal values one entry, until it is clear that most values are unique. Takes either numbers or texts, less than
// 4 GiB of them. Rows come in ascending order, below group_rows_max; those that are left out are NULL.
class ChunkBuilder {
  public:
    void add_number(std::size_t row, std::int64_t number);
    void add_text(std::size_t row, std::string_view text);
    std::size_t values() const { return values_; }
    std::size_t memory_bytes() const { return chunk_.memory_bytes() + slots_.size() * sizeof(Slot); }
    Chunk take(std::size_t rows);  // the builder is empty afterwards

  private:
    struct Slot {
        std::uint32_t hash = 0;
        Code code = 0;  // 0: free
    };
    // A value gets an entry at once, and is looked up later with others, so that their cache misses overlap.
    struct Unmerged {
        std::uint32_t hash = 0, row = 0;
    };
    Code find_in_small(std::uint64_t hash, const auto& is_same) const;
    void add_code(std::size_t row, Code code);
    void add(std::size_t row, std::uint64_t hash, Code code);
    void merge();
    void grow();

    Chunk chunk_;
    std::vector<Slot> slots_;
    std::vector<Unmerged> unmerged_;  // the last entries
    std::size_t values_ = 0;
    bool looks_up_ = true, has_texts_ = false;
    // Differs from run to run, so that senders cannot choose values that collide. No output depends on it.
    std::uint64_t seed_ = reinterpret_cast<std::uintptr_t>(this);
};

}  // namespace weir::parquet
