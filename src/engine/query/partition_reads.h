// A stream's partitions as consumers see them: their ends, their records, and offsets by time.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/partition.h"
#include "os/disk.h"
#include "record/batch.h"
#include "store/reader.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::query {

struct StoredPartition {
    std::string dir;
    log::ReadBound bound;
    std::int64_t bytes = 0;
};

// By their numbers; empty: there is no such stream. Inside of the reader's snapshot. Errors: corrupt, io.
Result<std::vector<StoredPartition>> read_partitions(store::Reader& reader, const std::string& shard_dir,
                                                     ObjectId stream);

// One partition, read forwards. Errors: as log::PartitionReader.
class PartitionRecords {
  public:
    static Result<PartitionRecords> open(os::Disk& disk, const std::string& dir, const log::ReadBound& bound,
                                         const log::ReadRange& range);
    // The first record from the offset `from` up to `to`; null: these are all gaps. It is valid until the next call,
    // whose `from` is not lower.
    Result<const record::Record*> first_in(std::int64_t from, std::int64_t to);
    // After a null: where the next record may be.
    std::int64_t gap_end() const { return has_record_ ? record_.offset : batch_end_; }

  private:
    std::unique_ptr<log::PartitionReader> batches_;
    std::optional<record::RecordIterator> records_;
    record::Record record_;
    bool has_record_ = false;
    std::int64_t batch_end_ = 0;
};

struct FoundRecord {
    std::int64_t offset = -1;  // -1: there is none
    std::int64_t timestamp_ms = -1;
    std::int32_t leader_epoch = -1;
};

// Errors of these: as log::PartitionReader.
// The record with the lowest offset whose timestamp is `time_ms` or later.
Result<FoundRecord> first_record_since(os::Disk& disk, const StoredPartition& partition, std::int64_t time_ms);
// The first of the records with the highest timestamp.
Result<FoundRecord> latest_record(os::Disk& disk, const StoredPartition& partition);
// Of the batch that holds `offset`: its base offset, highest timestamp and epoch.
Result<FoundRecord> batch_at(os::Disk& disk, const StoredPartition& partition, std::int64_t offset);

}  // namespace weir::query
