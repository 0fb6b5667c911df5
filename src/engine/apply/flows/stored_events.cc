#include "apply/flows/stored_events.h"

#include "apply/tables.h"
#include "base/limits.h"

#include <numeric>

namespace weir::apply {

Result<LogIndex> JournalWalk::next_index(os::Disk& disk, const log::JournalState& state) {
    // Ends: a reader is opened only for records that no earlier one had.
    while (!next_) {
        if (!reader_) {
            if (state.last_index <= read_to_) return no_more_records;
            reader_ = TRY(log::JournalReader::open(disk, dir_, state, LogIndex(read_to_.value + 1)));
            read_to_ = state.last_index;
        }
        // Without TRY: g++ 12 takes the moved optional for uninitialised.
        auto read = reader_->next();
        if (!read) return std::move(read).error();
        next_.swap(read.value());
        if (!next_) reader_.reset();
    }
    return next_->index;
}

Result<std::vector<log::JournalRecord>> JournalWalk::take(os::Disk& disk, const log::JournalState& state,
                                                          LogIndex index) {
    std::vector<log::JournalRecord> records;
    while (TRY(next_index(disk, state)) == index && next_) {
        records.push_back(std::move(*next_));
        next_.reset();
    }
    return records;
}

Result<std::string_view> StoredBatches::at(const record::Stream& stream, PartitionNo partition,
                                           const log::PartitionState& state, std::int64_t base_offset) {
    if (oversized_) readers_.erase(*oversized_);
    oversized_.reset();
    Reader& reader = readers_[{stream.id, partition}];
    if (base_offset < state.rewrites.sealed_below && base_offset > reader.last_offset &&
        base_offset < reader.next_offset)
        return std::string_view();
    if (base_offset < reader.next_offset) reader.batches.reset();
    for (bool opened = false;;) {
        if (!reader.batches) {
            log::ReadRange range;
            range.from_offset = base_offset;
            range.block_bytes = block_bytes_;
            reader.batches = TRY(log::PartitionReader::open(disk_, partition_dir(shard_dir_, stream.id, partition),
                                                            log::read_bound(state), range, true));
            opened = true;
        }
        if (const auto bytes = TRY(reader.batches->next())) {
            const record::BatchView batch = TRY(record::read_batch(*bytes));
            reader.next_offset = batch.next_offset();
            reader.last_offset = batch.header.base_offset;
            if (reader.next_offset <= base_offset) continue;
            if (bytes->size() > block_bytes_) oversized_ = Place{stream.id, partition};
            if (reader.last_offset == base_offset) return *bytes;
            if (base_offset < state.rewrites.sealed_below) return std::string_view();
        }
        reader.batches.reset();  // at its bound, which may be older than the batch
        if (opened) {
            return Error{Errc::corrupt, "partition " + std::to_string(partition) + " of " + stream.name +
                                            " has no batch at offset " + std::to_string(base_offset) +
                                            ", although its journal lists one"};
        }
    }
}

Status BatchParts::add(const record::ColumnBatch& columns) {
    all_rows_.resize(columns.rows);
    std::iota(all_rows_.begin(), all_rows_.end(), 0);
    return add(columns, all_rows_);
}

Status BatchParts::add(const record::ColumnBatch& columns, std::span<const std::uint32_t> rows) {
    const record::BatchView batch = TRY(record::read_batch(batch_));
    const bool has_gaps = batch.header.count <= batch.header.last_offset_delta;
    if ((wants_records_ || has_gaps) && !iterator_)
        iterator_ = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    records_.resize(iterator_ ? rows.size() : 0);
    for (record::Record& record : records_)
        if (!iterator_ || !TRY(iterator_->next(record)))
            return Error{Errc::corrupt, "a batch has fewer records than rows"};
    if (!has_gaps) return hand_on(columns, rows, records_);
    for (std::size_t first = 0, end = 1; first < rows.size(); first = end++) {
        while (end < rows.size() && records_[end].offset == records_[end - 1].offset + 1)
            end++;
        next_.base_offset = records_[first].offset;
        TRY(hand_on(columns, rows.subspan(first, end - first), std::span(records_).subspan(first, end - first)));
    }
    return {};
}

Status BatchParts::hand_on(const record::ColumnBatch& columns, std::span<const std::uint32_t> rows,
                           std::span<const record::Record> records) {
    const auto count = static_cast<std::int64_t>(rows.size());
    const std::int64_t gone = std::clamp<std::int64_t>(start_offset_ - next_.base_offset, 0, count);
    stream::PartitionRows part = next_;
    part.base_offset += gone;
    part.columns = &columns;
    part.rows = rows.subspan(static_cast<std::size_t>(gone));
    next_.base_offset += count;
    if (part.rows.empty()) return {};
    return on_rows_(part, records.last(wants_records_ ? part.rows.size() : 0));
}

}  // namespace weir::apply
