// A stream and its dead letters as tables: their segments scanned in place, nothing copied into SQLite.
//
// Columns: those of CREATE STREAM, then hidden _partition, _offset, _append_time, _key, _headers, _value. Pruned by
// _partition, _offset and the EVENT TIME column; where the whole DEDUP KEY is bound, its events are found by the runs
// of the dedup index. What a query does not use is not decoded; a bare count(*), and one by _partition or _offset,
// reads segments only where offsets may have gaps. _append_time reads the journal too, and only then.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "dedup/known_ids.h"
#include "log/journal.h"
#include "log/partition.h"
#include "os/disk.h"
#include "query/customer_filter.h"
#include "record/batch.h"
#include "record/fingerprint.h"
#include "record/stream.h"
#include "store/table_source.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

class CutWatch;

struct PartitionBound {
    PartitionNo partition = 0;
    log::ReadBound bound;
    std::int64_t gaps_below = 0, gaps = 0;  // see Gaps (log_snapshot.h)
};

// What scans did, for tests and EXPLAIN.
struct ScanCounters {
    std::uint64_t batches = 0;  // batches looked at
    std::uint64_t records = 0;  // records walked
    std::uint64_t decoded = 0;  // records decoded from JSON
};

struct StreamTableParts {
    os::Disk* disk = nullptr;  // outlives the table
    std::string shard_dir;
    record::StreamPtr stream;
    std::vector<PartitionBound> partitions;  // as of one applied index, in order
    log::JournalState journal;               // of the same index
    dedup::KnownIds known_ids;               // likewise
    record::FingerprintKey fingerprint_key;
    bool aside = false;                      // leaves the page cache as it is
    std::shared_ptr<ScanCounters> counters;  // may be null
    // If set, a scan that reads records skips those for which it is false, before it copies or decodes them.
    std::function<Result<bool>(const record::Record&)> keeps = {};
    std::shared_ptr<CutWatch> cut_watch = nullptr;  // null: MIN has not shortened the stream
    std::optional<CustomerFilter> customers = {};   // if set, scans return only these customers' rows

    std::int64_t events() const;  // too many after a trim within a rewritten segment
    // Blocks and column files have a row for each offset, so they are of no use then.
    bool is_mostly_gaps() const;
};

std::shared_ptr<store::TableSource> make_stream_table(StreamTableParts parts);

// {stream}_dead_letters: the records of partition -1 as a table (id, partition, offset, received_at, reason,
// column_name, message, raw, content_type). `raw` is text where the bytes are UTF-8 without zero bytes, else a blob;
// NULL above 15 MiB, which only a line that was too_large has. Pruned by id, offset and received_at.
const std::vector<store::SourceColumn>& dead_letter_columns();
// `disk` outlives the table; `dir` is the folder of partition -1. `aside`: leaves the page cache as it is.
std::shared_ptr<store::TableSource> make_dead_letter_table(os::Disk& disk, std::string dir, log::ReadBound bound,
                                                           bool aside = false);

// The parts of a record as SQL values. A Kafka client may send any bytes.
bool is_text(std::string_view bytes);               // UTF-8 as Unicode 15 table 3-7 has it, no zero byte
store::Value text_or_blob(std::string_view bytes);  // TEXT if is_text(), else BLOB

}  // namespace weir::query
