// Reads what a stream has stored: its journal an index at a time, its batches by offset, and a batch as rows. Builds
// read this way, and so do flows whose input did not fit into memory.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/journal.h"
#include "log/partition.h"
#include "os/disk.h"
#include "record/batch.h"
#include "record/json.h"
#include "record/stream.h"
#include "stream/operator.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

constexpr LogIndex no_more_records{UINT64_MAX};

// Follows a journal that may grow between calls.
class JournalWalk {
  public:
    // `state` is the journal's. It and `disk` outlive this object.
    JournalWalk(os::Disk& disk, const std::string& stream_dir, const log::JournalState& state, LogIndex after = {})
        : disk_(disk), dir_(stream_dir + "/journal"), state_(state), read_to_(after) {}

    // Of the next record, or no_more_records. Errors, here and below: as log::JournalReader.
    Result<LogIndex> next_index();
    // Its records, if the next ones are of this index.
    Result<std::vector<log::JournalRecord>> take(LogIndex index);
    Status for_each(LogIndex through, const std::function<Status(const log::JournalRecord&)>& on_record);

  private:
    os::Disk& disk_;
    std::string dir_;
    const log::JournalState& state_;
    LogIndex read_to_;  // once reader_ is at its end
    std::unique_ptr<log::JournalReader> reader_;
    std::optional<log::JournalRecord> next_;
};

// Keeps a reader for each partition, so batches are best asked for in order.
class StoredBatches {
  public:
    // All readers together keep 16 MiB of `partitions` in memory, or one batch that is larger.
    StoredBatches(os::Disk& disk, std::string shard_dir, std::size_t partitions)
        : disk_(disk),
          shard_dir_(std::move(shard_dir)),
          block_bytes_(std::min(limits::mib, 16 * limits::mib / std::max<std::size_t>(partitions, 1))) {}

    // Valid until the next call. Empty: a rewrite has removed all its events.
    // Errors: corrupt (there is no such batch), and as log::PartitionReader.
    Result<std::string_view> at(const record::Stream& stream, PartitionNo partition, const log::PartitionState& state,
                                std::int64_t base_offset);

  private:
    using Place = std::pair<ObjectId, PartitionNo>;
    os::Disk& disk_;
    std::string shard_dir_;
    std::size_t block_bytes_;
    struct Reader {
        std::unique_ptr<log::PartitionReader> batches;
        std::int64_t last_offset = 0, next_offset = 0;  // the range of the batch that was read last
    };
    std::map<Place, Reader> readers_;
    std::optional<Place> oversized_;  // its reader holds a batch above block_bytes_
};

// `records` is empty unless they were asked for.
using OnRows = std::function<Status(const stream::PartitionRows& rows, std::span<const record::Record> records)>;

// The columns that readers are expected to need.
struct WantedColumns {
    std::vector<bool> columns;  // empty: all
    // Called with the number of events that are decoded once more, because a reader needs another column after all.
    std::function<void(std::size_t events)> on_unexpected_read;
};

// Decodes all columns of a batch's events at these offsets. Errors: corrupt.
Status decode_offsets(record::JsonDecoder& decoder, const record::Schema& schema, std::string_view batch,
                      PartitionNo partition, log::OffsetRange offsets, record::ColumnBatch& out);

// Hands on the parts of one batch in order, each without a gap, and without the events below the partition's start.
class BatchParts {
  public:
    // `place`: partition, base offset and append time. `batch` and `on_rows` outlive this object.
    BatchParts(const stream::PartitionRows& place, std::int64_t start_offset, std::string_view batch,
               bool wants_records, const OnRows& on_rows)
        : next_(place), start_offset_(start_offset), batch_(batch), wants_records_(wants_records), on_rows_(on_rows) {}

    // Errors: corrupt, and those of on_rows.
    Status add(const record::ColumnBatch& columns, std::span<const std::uint32_t> rows);
    Status add(const record::ColumnBatch& columns);  // all of its rows
    // Adds the whole batch, a few MiB of events at a time: all of a batch of 76 MiB would be more. Each part stands in
    // `columns` while it is handed on, and still when `after_part` is called. A part can be read as long as
    // `decoder`, `schema` and the batch's bytes exist.
    Status decode(
        record::JsonDecoder& decoder, const record::Schema& schema, record::ColumnBatch& columns,
        const WantedColumns& wanted = {}, const std::function<void()>& after_part = [] {});

  private:
    Status hand_on(const record::ColumnBatch& columns, std::span<const std::uint32_t> rows,
                   std::span<const record::Record> records);

    stream::PartitionRows next_;
    std::int64_t start_offset_;
    std::string_view batch_;
    bool wants_records_;
    const OnRows& on_rows_;
    std::optional<record::RecordIterator> iterator_;
    std::vector<record::Record> records_;
    std::vector<std::uint32_t> all_rows_;
};

}  // namespace weir::apply
