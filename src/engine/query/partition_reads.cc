#include "query/partition_reads.h"

#include "base/limits.h"
#include "definitions/tables.h"
#include "query/view_db.h"
#include "record/batch.h"

namespace weir::query {
namespace {

// Among the records from `time_ms` on, the first; with `wants_latest`, the first of those with the highest timestamp.
Result<FoundRecord> find_record(os::Disk& disk, const StoredPartition& partition, std::int64_t time_ms,
                                bool wants_latest) {
    FoundRecord found;
    const log::ReadRange range{.from_offset = partition.bound.start_offset, .min_time_ms = time_ms};
    const auto batches = TRY(log::PartitionReader::open(disk, partition.dir, partition.bound, range, true));
    while (const auto bytes = TRY(batches->next())) {
        const record::BatchView batch = TRY(record::read_batch(*bytes));
        if (batch.header.max_timestamp_ms < time_ms) continue;
        auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
        for (record::Record one; TRY(records.next(one));) {
            if (one.offset < range.from_offset || one.timestamp_ms < time_ms) continue;
            if (found.offset < 0 || one.timestamp_ms > found.timestamp_ms)
                found = {one.offset, one.timestamp_ms, batch.header.leader_epoch};
            if (!wants_latest) return found;
        }
    }
    return found;
}

}  // namespace

Result<std::vector<StoredPartition>> read_partitions(store::Reader& reader, const std::string& shard_dir,
                                                     ObjectId stream) {
    std::vector<StoredPartition> all;
    TRY(reader.query_internal(
        "SELECT partition, start_offset, end_offset, last_segment, last_bytes, bytes FROM main._ends WHERE stream = ?1 "
        "AND partition >= 0 ORDER BY partition",
        [&](const Row& row) {
            all.push_back({apply::partition_dir(shard_dir, stream, static_cast<PartitionNo>(row[0].integer)),
                           {row[1].integer, row[2].integer, row[3].integer, static_cast<std::uint64_t>(row[4].integer)},
                           row[5].integer});
        },
        {id_value(stream)}));
    std::map<PartitionNo, log::ReadBound> bounds;
    for (const StoredPartition& partition : all)
        bounds.emplace(static_cast<PartitionNo>(bounds.size()), partition.bound);
    TRY(hide_erased_changes(reader, stream, bounds));
    for (const auto& [partition, bound] : bounds)
        all[static_cast<std::size_t>(partition)].bound = bound;
    return all;
}

Result<PartitionRecords> PartitionRecords::open(os::Disk& disk, const std::string& dir, const log::ReadBound& bound,
                                                const log::ReadRange& range) {
    PartitionRecords records;
    records.batches_ = TRY(log::PartitionReader::open(disk, dir, bound, range, true));
    return records;
}

Result<const record::Record*> PartitionRecords::first_in(std::int64_t from, std::int64_t to) {
    while (!has_record_ || record_.offset < from) {
        has_record_ = records_ && TRY(records_->next(record_));
        if (has_record_) continue;
        records_.reset();
        const auto bytes = batch_end_ < to ? TRY(batches_->next()) : std::nullopt;
        if (!bytes) break;
        const record::BatchView batch = TRY(record::read_batch(*bytes));
        batch_end_ = batch.next_offset();
        if (batch_end_ > from) records_ = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    }
    const record::Record* const found = has_record_ && record_.offset < to ? &record_ : nullptr;
    return found;
}

Result<FoundRecord> first_record_since(os::Disk& disk, const StoredPartition& partition, std::int64_t time_ms) {
    return find_record(disk, partition, time_ms, false);
}

// Time mostly rises, so the index skips nearly everything that is older than the last record.
Result<FoundRecord> latest_record(os::Disk& disk, const StoredPartition& partition) {
    const FoundRecord last = TRY(batch_at(disk, partition, partition.bound.end_offset - 1));
    // Otherwise its latest record may be deleted. An empty batch has the time -1.
    const bool is_whole = last.offset >= partition.bound.start_offset && last.timestamp_ms != -1;
    return find_record(disk, partition, is_whole ? last.timestamp_ms : INT64_MIN, true);
}

Result<FoundRecord> batch_at(os::Disk& disk, const StoredPartition& partition, std::int64_t offset) {
    if (offset < partition.bound.start_offset || offset >= partition.bound.end_offset) return FoundRecord{};
    const log::ReadRange range{.from_offset = offset, .to_offset = offset + 1, .block_bytes = 64 * limits::kib};
    const auto batches = TRY(log::PartitionReader::open(disk, partition.dir, partition.bound, range, true));
    const auto bytes = TRY(batches->next());
    if (!bytes) return FoundRecord{};
    const record::BatchHeader header = TRY(record::read_batch(*bytes)).header;
    return FoundRecord{header.base_offset, header.max_timestamp_ms, header.leader_epoch};
}

}  // namespace weir::query
