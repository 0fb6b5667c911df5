// The values of one column chunk, whoever wrote it. Private to parquet/.
//
//   pages          versions 1 and 2
//   encodings      plain, dictionary, runs of booleans, the three delta encodings, split byte streams
//   compression    none, snappy, gzip, zstd, LZ4 blocks
#pragma once

#include "base/wire.h"
#include "parquet/values.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::parquet::detail {

// Where a value stands in a nested row: how many of the optional and repeated fields above it are present, and in which
// of the repeated ones it begins a new element.
struct ValueLevels {
    std::uint32_t definition = 0, repetition = 0;
};

// Parquet's hybrid of run lengths and packed bits.
class Runs {
  public:
    Runs() = default;
    Runs(std::string_view bytes, unsigned width) : in_(bytes), width_(width) {}
    std::optional<std::uint32_t> next();         // nullopt: there are no more
    bool read(std::span<std::uint32_t> values);  // false: there are fewer

  private:
    WireReader in_{std::string_view()};
    unsigned width_ = 0;
    std::string_view bits_;  // of the run
    bool is_packed_ = false;
    std::uint64_t left_ = 0;
    std::size_t at_ = 0;
};

// Errors of all methods: corrupt, and those of the source.
class ColumnValues {
  public:
    // `most`: the levels of the column itself. `held_bytes` counts the pages of all columns that are read together.
    // All arguments must outlive it, and it must not move.
    ColumnValues(const Source& source, const Footer::Column& column, const Footer::StoredChunk& chunk, ValueLevels most,
                 std::size_t& held_bytes)
        : source_(source),
          column_(column),
          chunk_(chunk),
          most_(most),
          held_bytes_(held_bytes),
          offset_(chunk.offset) {}

    bool is_at_end() const { return taken_ >= chunk_.statistics.values; }
    // Returns the levels of the next value without taking it.
    Result<ValueLevels> peek();
    // Takes the next value, which lasts until the next call of either method.
    Result<PlainValue> next();
    // Takes at least one value of a column that is not nested. Do not mix it with those two.
    static constexpr std::int64_t flat_values_max = 128;
    Status next_flat(std::vector<PlainValue>& values);
    Error damaged() const;

  private:
    struct Header;
    Result<std::string> read(std::size_t size) const;
    Result<std::string> inflated(std::string bytes, const Header& page) const;
    Result<Header> read_header();
    Status read_page();
    Status begin_values(const Header& page);
    std::size_t value_bytes() const;
    std::string_view take_plain();

    const Source& source_;
    const Footer::Column& column_;
    const Footer::StoredChunk& chunk_;
    const ValueLevels most_;
    std::size_t& held_bytes_;
    std::size_t own_bytes_ = 0;  // of held_bytes_
    std::uint64_t offset_;       // of the next page
    std::int64_t taken_ = 0;
    std::optional<ValueLevels> peeked_;
    std::string dictionary_page_, page_, level_bytes_, decoded_;
    std::vector<std::string_view> dictionary_;
    // Of page_.
    std::int64_t left_ = 0;
    bool has_codes_ = false;
    Runs definitions_, repetitions_, codes_;
    WireReader plain_{std::string_view()};
    unsigned booleans_ = 0, boolean_bits_ = 0;
};

}  // namespace weir::parquet::detail
