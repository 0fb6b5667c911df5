#include "query/append_times.h"

#include <utility>

namespace weir::query {
namespace {

constexpr std::uint32_t looked_at_max = 65'536;  // records, for the first batch of a partition that has few

// Whether the first batch of `partition` from this file on begins at `offset` or before it. When none is met soon: no,
// which only makes the search begin earlier.
Result<bool> begins_before(log::JournalReader& from_file, PartitionNo partition, std::int64_t offset) {
    for (std::uint32_t looked_at = 0; looked_at < looked_at_max; ++looked_at) {
        // Without TRY: g++ 12 takes the moved optional for uninitialised.
        const auto record = from_file.next();
        if (!record) return record.error();
        if (!record.value()) break;
        for (const log::JournalBatch& batch : record.value()->batches)
            if (batch.partition == partition) return batch.base_offset <= offset;
    }
    return false;
}

}  // namespace

Result<LogIndex> journal_file_of(os::Disk& disk, const std::string& journal_dir, const log::JournalState& state,
                                 PartitionNo partition, std::int64_t offset) {
    if (offset <= 0 || state.files.size() <= 1) return LogIndex(0);
    std::size_t low = 0, high = state.files.size();  // the batch of `offset` is in file `low` or later, not in `high`
    while (high - low > 1) {
        const std::size_t middle = low + (high - low) / 2;
        const auto reader = TRY(log::JournalReader::open(disk, journal_dir, state, state.files[middle].first_index));
        (TRY(begins_before(*reader, partition, offset)) ? low : high) = middle;
    }
    return state.files[low].first_index;
}

Result<AppendTimes> AppendTimes::open(os::Disk& disk, const std::string& journal_dir, const log::JournalState& state,
                                      PartitionNo partition, std::int64_t from) {
    const LogIndex first = TRY(journal_file_of(disk, journal_dir, state, partition, from));
    return AppendTimes(TRY(log::JournalReader::open(disk, journal_dir, state, first)), partition);
}

Result<std::optional<std::int64_t>> AppendTimes::at(std::int64_t offset) {
    while (offset >= to_ && !at_end_) {
        if (next_batch_ == record_.batches.size()) {
            // Without TRY: g++ 12 takes the moved optional for uninitialised.
            auto next = reader_->next();
            if (!next) return std::move(next).error();
            at_end_ = !next.value();
            if (at_end_) break;
            record_ = std::move(*next.value());
            next_batch_ = 0;
            continue;
        }
        const log::JournalBatch& batch = record_.batches[next_batch_++];
        if (batch.partition != partition_) continue;
        from_ = batch.base_offset;
        to_ = from_ + batch.count;
        append_ms_ = record_.append_time_ms;
    }
    if (offset < from_ || offset >= to_) return std::optional<std::int64_t>();
    return std::optional<std::int64_t>(append_ms_);
}

}  // namespace weir::query
