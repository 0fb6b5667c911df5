// Rows on their way into Parquet or NDJSON files, one for each day. They are kept in memory until the commit.
#pragma once

#include "base/result.h"
#include "parquet/writer.h"
#include "target/target.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::target {

struct DataFile {
    std::optional<std::int32_t> day;  // since 1970; nullopt: the rows' time is NULL
    std::string folder;               // "day=2026-01-31"
    std::string bytes;
    std::int64_t size = 0;  // of the bytes, also once they are moved away
    std::int64_t rows = 0;
    std::vector<parquet::ColumnStatistics> statistics;  // by field
};

// The relation's columns. Events also have their partition and offset, and _time if they have no event time. A column
// whose name means something else to readers gets the prefix _own. `is_in_table`: an Iceberg table has that column.
std::vector<parquet::Field> fields_of(const Sink& sink,
                                      const std::function<bool(const std::string&)>& is_in_table = nullptr);

class DataFiles {
  public:
    // `fields`: those of fields_of(), with their ids if they have any. `sink` outlives this object.
    DataFiles(const Sink& sink, std::vector<parquet::Field> fields) : sink_(sink), fields_(std::move(fields)) {}

    // All rows or none. Errors: invalid_argument (a value does not fit its column's type).
    Status add(std::span<const Row> rows);
    std::size_t held_bytes() const;
    bool is_full() const;
    std::vector<DataFile> take();

  private:
    struct Open {
        std::unique_ptr<parquet::Writer> parquet;
        DataFile file;
    };
    void add_parquet_row(parquet::Writer& writer, const Row& row) const;

    const Sink& sink_;
    const std::vector<parquet::Field> fields_;
    std::map<std::optional<std::int32_t>, Open> days_;
};

}  // namespace weir::target
