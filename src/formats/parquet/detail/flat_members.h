// A top-level column that is neither nested nor repeated, as members of JSON objects. Private to parquet/.
//
// It decodes and writes many values at a time. Value by value, a row of a wide file would miss the cache in each
// column's page and dictionary.
#pragma once

#include "parquet/detail/column_values.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

namespace weir::parquet::detail {

class FlatMembers {
  public:
    // `prefix` stands before each value. `nonfinite` counts those that become null. All arguments must outlive it.
    FlatMembers(ColumnValues& column, const Footer::Column& field, std::string_view prefix, std::int64_t& nonfinite)
        : column_(column), field_(field), prefix_(prefix), nonfinite_(nonfinite) {}

    static constexpr std::size_t short_bytes_max = 64;  // of a member

    // Copies that of the next row to `out` if it is short and written already, and returns its end. Otherwise it
    // returns null. It may write up to short_bytes_max bytes.
    char* copy_short(char* out) {
        if (next_end_ == end_count_) return nullptr;
        const std::size_t begin = ends_[next_end_ - 1], size = ends_[next_end_] - begin;
        ++next_end_;
        std::memcpy(out, text_.data() + begin, short_bytes_max);  // a fixed size needs no call
        return out + size;
    }
    // Appends it otherwise. Errors: those of the column.
    Status append(std::string& out);

  private:
    static constexpr std::size_t text_bytes_max = 2048;

    ColumnValues& column_;
    const Footer::Column& field_;
    std::string_view prefix_;
    std::int64_t& nonfinite_;
    std::vector<PlainValue> values_;
    std::size_t next_value_ = 0;  // the first that is not written yet
    std::size_t next_end_ = 1, end_count_ = 1;
    std::vector<char> text_ = std::vector<char>(text_bytes_max + 2 * short_bytes_max);
    std::array<std::uint16_t, ColumnValues::flat_values_max> ends_{};  // in text_: 0, and the end of each member
};

}  // namespace weir::parquet::detail
