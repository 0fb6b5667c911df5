// Rows on their way into Parquet or NDJSON files, one for each partition. They are kept in memory until the commit.
#pragma once

#include "adapters/files/partitions.h"
#include "adapters/partition_folders.h"
#include "adapters/target.h"
#include "base/result.h"
#include "parquet/values.h"
#include "parquet/writer.h"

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

namespace weir::adapters {

struct DataFile {
    Partition partition;
    bool is_mixed = false;  // its rows are of any days
    std::string folder;     // such as "day=2026-01-31"; empty for other partitions of an Iceberg table
    std::string bytes;
    std::int64_t size = 0;  // of the bytes, also once they are moved away
    std::int64_t rows = 0;
    std::vector<parquet::ColumnStatistics> statistics;  // by field
};

// The relation's columns. Events also have their partition and offset, and _time if they have no event time. A column
// whose name means something else to readers gets the prefix _own. `is_in_table`: an Iceberg table has that column.
std::vector<parquet::Field> fields_of(const Sink& sink,
                                      const std::function<bool(const std::string&)>& is_in_table = nullptr);

std::size_t time_field_of(const Sink& sink, const std::vector<parquet::Field>& fields);  // whose day a file has
std::int64_t plain_integer(std::string_view value);
std::int64_t plain_time_ms(const parquet::Field& field, std::string_view value);  // of an Iceberg time or date

class DataFiles {
  public:
    // `fields`: those of fields_of(), as the table has them. Without `spec`, a row goes to the folder that
    // Sink::folders names. `sink` outlives this object.
    DataFiles(const Sink& sink, std::vector<parquet::Field> fields, std::optional<PartitionSpec> spec = {});

    // Call it before add() if the sink has PARTITION BY. Errors: unsupported.
    Status check_folder_columns() const;
    // All rows or none. Errors: invalid_argument (a value does not fit its column's type). A lossless sink keeps the
    // whole event in other columns, so it writes NULL for such a value unless the column is required.
    Status add(std::span<const Row> rows);
    CountsByColumn take_misfits() { return std::exchange(misfits_, {}); }
    // For Parquet: a row as parquet::read_rows() gives it, with a value for each field. It goes to its own day.
    void add_plain(std::span<const parquet::PlainValue> values);
    // From now on only the main days get files of their own, and the other rows share one.
    void mix_days() { mixes_ = true; }
    std::size_t held_bytes() const;
    bool is_full() const;
    std::vector<DataFile> take();

  private:
    struct Open {
        std::unique_ptr<parquet::Writer> parquet;
        DataFile file;
    };

    struct Folder {
        record::FolderKind kind = record::FolderKind::day;
        std::string start;       // "day="
        std::size_t field = 0;   // of a column
        std::string value = {};  // of the last row
    };

    std::optional<std::string> folder_value(const Row& row, std::size_t field);  // nothing: it is too long
    void find_folder(const Row& row);                                            // makes it the one value of partition_
    bool is_daily() const { return !spec_ || spec_->is_daily; }
    store::Value value_of(const Row& row, std::size_t field) const;
    // The results of these two last until the next call.
    std::optional<store::Value> stored(const Row& row, std::size_t field);
    const Partition& partition_of(const Row& row);
    void open_main_day(std::span<const Row> rows);
    parquet::Writer& next_row_of(const Partition& partition);
    void add_parquet_row(parquet::Writer& writer, const Row& row);

    const Sink& sink_;
    const std::vector<parquet::Field> fields_;
    const std::optional<PartitionSpec> spec_;
    std::vector<std::size_t> written_;  // the fields that files get, which are those without left_out_id
    std::vector<Column> columns_;       // one for each field
    std::map<Partition, Open> open_;    // the mixed file has the empty partition
    Partition partition_;
    std::vector<Folder> folders_;
    std::optional<std::int64_t> last_hour_;  // of the times in folders_
    std::string scratch_;
    CountsByColumn misfits_;
    bool mixes_ = false;
};

}  // namespace weir::adapters
