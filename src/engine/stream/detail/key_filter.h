// A Bloom filter over the hashes of keys, in which all bits of a key are in one word. It never denies a key that was
// added. Private to stream/. Putze, Sanders and Singler, "Cache-, Hash- and Space-Efficient Bloom Filters", 2007.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace weir::stream::detail {

class KeyFilter {
  public:
    // At its capacity, it admits about one in twenty other keys.
    static constexpr std::uint64_t bytes_for(std::uint64_t keys) { return keys + sizeof(std::uint64_t); }

    explicit KeyFilter(std::uint64_t capacity) : words_(bytes_for(capacity) / sizeof(std::uint64_t)), room_(capacity) {}

    void add(std::uint64_t hash) {
        if (room_ > 0 && !may_have(hash)) --room_;
        words_[word_of(hash)] |= bits_of(hash);
    }
    bool may_have(std::uint64_t hash) const { return (words_[word_of(hash)] & bits_of(hash)) == bits_of(hash); }
    bool is_full() const { return room_ == 0; }
    std::uint64_t bytes() const { return words_.size() * sizeof(std::uint64_t); }

  private:
    std::size_t word_of(std::uint64_t hash) const { return (hash >> 32) * words_.size() >> 32; }
    static std::uint64_t bits_of(std::uint64_t hash) {
        const auto bit = [hash](int shift) { return std::uint64_t{1} << (hash >> shift & 63); };
        return bit(0) | bit(6) | bit(12) | bit(18);
    }

    std::vector<std::uint64_t> words_;
    std::uint64_t room_;
};

}  // namespace weir::stream::detail
