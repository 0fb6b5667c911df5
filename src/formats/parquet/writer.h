// Writes a Parquet file into memory, row by row or one row group at a time. It does no I/O and cannot fail. The same
// rows give the same bytes. Owner: one thread.
#pragma once

#include "parquet/chunk.h"
#include "parquet/format.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::parquet {

// The value of a decimal field, from digits such as "-12.50". More places than its scale are rounded half away from
// zero. nullopt: it has more digits than its precision.
std::optional<std::string> decimal_bytes(const Field& field, std::string_view digits);

class Writer {
  public:
    explicit Writer(std::vector<Field> fields, Layout layout = Layout::portable);

    // At most one call for each column of a row, in any order, then end_row(). A column without a call is NULL, which a
    // required one must not be.
    void add_integer(std::size_t column, std::int64_t value);  // also booleans, timestamps and dates
    void add_real(std::size_t column, double value);
    void add_bytes(std::size_t column, std::string_view value);  // text, json, blob, and what decimal_bytes() made
    void end_row();                                              // ends a row group at group_rows_max or 16 MiB
    // A chunk for each field, all with the same number of rows. No row may be waiting.
    void add_row_group(std::span<const Chunk> chunks);

    std::int64_t rows() const { return rows_ + static_cast<std::int64_t>(waiting_rows_); }
    std::uint64_t bytes() const;  // written, and what waits uncompressed
    void set_metadata(std::string key, std::string value) { metadata_.emplace_back(std::move(key), std::move(value)); }
    void finish();       // writes the last row group and the footer
    std::string take();  // the bytes that were written since the last call
    // Of each column in all row groups. After finish().
    const std::vector<ColumnStatistics>& statistics() const { return statistics_; }

  private:
    void end_row_group();
    void append_checked(std::string_view bytes);
    void add_to_statistics(std::size_t column, const ColumnStatistics& chunk);

    const std::vector<Field> fields_;
    const Layout layout_;
    std::vector<ChunkBuilder> waiting_;
    std::size_t waiting_rows_ = 0;
    std::string out_ = "PAR1";
    std::uint64_t taken_bytes_ = 0;
    std::int64_t rows_ = 0;
    std::size_t row_groups_ = 0;
    std::string row_group_list_;  // for the footer
    std::vector<std::pair<std::string, std::string>> metadata_;
    std::vector<ColumnStatistics> statistics_;
};

}  // namespace weir::parquet
