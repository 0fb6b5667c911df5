// Column files: Parquet copies of a stream's columns and JSON members. They only make queries faster. No checkpoint or
// copy has them, and the log is read wherever one is missing or damaged. Private to query/.
//
//   <shard>/columns/<stream id>/p<partition>/<from>-<to>-<columns>[-<stamp>][.tail].parquet
//
// A file is one row group: the events from offset `from` up to `to`, when the stream had so many columns, plus 1000 for
// each revision of its schema. Within a revision, ALTER only appends columns, so an older file is still right. Files
// end at multiples of parquet::group_rows_max, or earlier if they get large. A tail holds events from before that end
// was reached, and is replaced once it is.
//
// A file has a row for each offset. In a gap all is NULL, also the first column, _offset. The stamp stands for the
// rewritten segments that the file was made from. A file with another stamp than the log has now is never read.
//
// The metadata says where each input is. A key is a quoted column, with the quoted names of a member's path:
//
//   "status"                  4      the number of the Parquet column; inputs with the same values share one
//   "payload"."price"         5,6    a member has a column for each type of value that it has
//   "payload"."coupon"               NULL in every row
//   "payload"."items"         log    not stored: an object, or too rare
//   "payload".*                      every member of "payload" that is not listed is NULL in every row
//
// A member's true and false are stored as 1 and 0. What tells them from numbers is an input of its own:
//
//   "payload"."paid"?         7      the text true or false where the member is that, and else NULL
//   ?                                every other member is never true or false. Version 0.3 wrote neither key
//
// Arrays are stored as their JSON text, like other text. So is a JSON column that has nothing else.
//
//   "payload"."tags"[]               the member is an array wherever it is present, so -> gives what ->> does
//
// The operator -> also looks into text that holds JSON, but a column file does not. So it notes where there is none:
//
//   "payload"."user"{}               the member is an object in some rows, and is never text
//
// A long text stays in the log. Its input is marked `log`, because version 0.5 does not know these two keys:
//
//   "message"~                8      the other values
//   "message"!                9      not NULL in the rows whose value is in the log
//
// The keys `words` and `ids` give the columns of the word index (word_index.h), if the file has one.
//
// If all events are metric points, the file identifies their series, so that a scan need not read their labels:
//
//   "_value"#                 11     the series of each event (store/metric_series.h)
//
// Builds of flows also need two things of the records (column_batches.h), which version 0.9 did not write:
//
//   times:0:1                 12     the timestamp, unless the EVENT TIME column has it. The key names that column
//   sizes                     13     the whole KiB of the record, if it has any
//
// A file of version 2 may derive some columns from others (derived_values.h). Such a column stores only
// its least and greatest value, for the statistics:
//
//   3^                        4,3,2,10   the form and exponent of column 3's prediction, its base, and any residuals
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "definitions/tables.h"
#include "os/disk.h"
#include "parquet/reader.h"
#include "query/scan/derived_values.h"
#include "query/scan/vector.h"
#include "query/stream_table.h"
#include "record/subtypes.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::query {

inline constexpr std::string_view column_file_kind = "weirhouse columns", column_file_version = "1";  // in the metadata
inline constexpr std::string_view deriving_file_version = "2", derived_mark = "^";
inline constexpr std::string_view input_in_log = "log", truth_mark = "?", json_mark = "[]", series_mark = "#";
inline constexpr std::string_view never_text_mark = "{}";
inline constexpr std::string_view short_mark = "~", long_mark = "!", words_mark = "words", ids_mark = "ids";

struct ColumnFileName {
    std::int64_t from = 0, to = 0;
    std::size_t columns = 0;
    bool is_tail = false;
    std::uint32_t stamp = 0;
    std::string text() const;
};

inline constexpr std::size_t columns_per_revision = 1000;
inline std::size_t columns_in_name(const record::Schema& schema) {
    return schema.revision * columns_per_revision + schema.columns.size();
}

using apply::columns_dir;

// The rewritten segments of a partition, as its folder has them now. Errors: not_found, io.
Result<std::vector<log::SegmentName>> list_rewritten(const StreamTableParts& parts, PartitionNo partition);
// Of the offsets from `from` up to `to`. 0: none of them is in a rewritten segment.
std::uint32_t stamp_of(const std::vector<log::SegmentName>& rewritten, std::int64_t from, std::int64_t to);

// By `from`, the longest first. A folder that cannot be read has none.
std::vector<ColumnFileName> list_column_files(os::Disk& disk, const std::string& dir);

struct InputKey {
    InputKey(std::string_view column, const std::vector<std::string>& path, bool of_truth = false,
             bool of_json = false);
    std::string text;
    bool is_truth = false, is_json = false;  // see sql::PushedScan::Member
    std::string others;                      // of a member: the key of its column's other members
};

InputKey record_times_key(const record::Schema& schema);
InputKey record_sizes_key();
inline std::int64_t milliseconds_in(const record::Column& time, std::int64_t value) {
    return time.has_microseconds() ? record::floor_milliseconds(value) : value;
}

class ColumnFile {
  public:
    // Errors of this and of read(): not_found, corrupt, io.
    static Result<ColumnFile> open(os::Disk& disk, const std::string& dir, const ColumnFileName& name);

    bool has(const InputKey& key) const { return columns_of(key).has_value(); }
    // An input that it has. Long texts are NULL. So may be all rows except `rows`, which count from `first_row`.
    Result<Vector> read(const InputKey& key, std::size_t first_row, const Selection& rows) const;
    Status verify() const;  // reads everything
    bool has_long_texts(const InputKey& key) const { return !key.is_truth && marked(concat(key.text, long_mark)); }
    bool has_word_index() const { return marked(words_mark).has_value(); }
    Result<parquet::Chunk> read_marked(std::string_view mark) const;  // the column with this key in the metadata
    bool has_gaps() const { return footer_.row_groups[0].chunks[0].statistics.nulls > 0; }
    Result<parquet::Chunk> read_offsets() const { return parquet::read_chunk(source_, footer_, 0, 0); }

    // Of the values that are not NULL, for each type that has some. Text points into this object. nullopt: unknown.
    struct Bounds {
        std::vector<std::pair<store::Value, store::Value>> ranges;
        bool has_nulls = false;
    };
    std::optional<Bounds> bounds(const InputKey& key) const;

  private:
    struct Derivation {
        Prediction prediction;
        std::size_t base = 0;
        std::optional<std::size_t> residuals = {};
    };
    ColumnFile() = default;
    bool read_derivations();  // false: one is invalid
    Result<Vector> read_column(std::size_t column, std::size_t first_row, const Selection& rows) const;
    std::optional<std::size_t> marked(std::string_view mark) const;
    std::optional<std::vector<std::size_t>> columns_of(const InputKey& key) const;

    parquet::Source source_;
    parquet::Footer footer_;
    std::map<std::size_t, Derivation> derived_;  // by column
};

// The stream's rows from offset `from` up to `to`, as its table has them. Rows outside of the event times `least_ms` to
// `greatest_ms` may be left out.
struct LogRange {
    PartitionNo partition = 0;
    std::int64_t from = 0, to = 0;
    std::int64_t least_ms = INT64_MIN, greatest_ms = INT64_MAX;
};
Result<std::unique_ptr<store::Scan>> scan_log(store::TableSource& table, int event_time, const std::vector<bool>& used,
                                              const LogRange& range);
int column_named(const std::vector<store::SourceColumn>& columns, std::string_view name);

struct BuiltColumnFile {
    std::string bytes;
    std::int64_t to = 0;            // less than asked for if the file is full
    std::size_t shaped_events = 0;  // that needed no walk
};
// Takes about 1.5 us an event, and at most 64 MiB. Without `uses_shapes` it walks each event, and writes the same file.
// Errors: those of reading the log, and of `go_on`.
Result<BuiltColumnFile> build_column_file(const StreamTableParts& parts, const LogRange& range,
                                          const std::function<Status()>& go_on, bool uses_shapes = true,
                                          bool indexes_words = false);

}  // namespace weir::query
