// Rows on their way into Parquet or NDJSON files, one for each day. They are kept in memory until the commit.
#pragma once

#include "base/result.h"
#include "parquet/writer.h"
#include "target/target.h"

#include <cstdint>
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
    std::string bytes;
    std::int64_t rows = 0;
    std::vector<parquet::ColumnStatistics> statistics;  // by field

    std::string folder() const;  // "day=2026-01-31"
};

// The relation's columns. Events also have _partition and _offset, and _time if they have no event time.
std::vector<parquet::Field> fields_of(const Relation& relation, FileFormat format);

class DataFiles {
  public:
    // `fields`: those of fields_of(), with their ids if they have any. `sink` outlives this object.
    DataFiles(const Sink& sink, std::vector<parquet::Field> fields) : sink_(sink), fields_(std::move(fields)) {}

    // All rows or none. Errors: invalid_argument (a value does not fit its column's type).
    Status add(std::span<const Row> rows);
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
