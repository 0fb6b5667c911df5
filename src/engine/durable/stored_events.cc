#include "durable/stored_events.h"

#include "base/check.h"
#include "base/limits.h"
#include "definitions/tables.h"

#include <numeric>

namespace weir::apply {
namespace {

Result<record::RecordIterator> open_records(std::string_view batch) {
    return record::RecordIterator::open(TRY(record::read_batch(batch)), limits::batch_bytes_max);
}

// Decodes the records of a batch, with the columns that the decoder has selected.
struct SelectedRecords {
    record::RecordIterator records;
    PartitionNo partition = 0;
    record::Record last = {};
    std::string padded = {};
    std::int64_t last_offset = 0;  // that was decoded

    // False: the batch has no more.
    Result<bool> decode_next(record::JsonDecoder& decoder, const record::Schema& schema, record::ColumnBatch& out) {
        if (!TRY(records.next(last))) return false;
        decode_last(decoder, schema, out);
        return true;
    }
    void decode_last(record::JsonDecoder& decoder, const record::Schema& schema, record::ColumnBatch& out) {
        constexpr std::ptrdiff_t padding_bytes = record::JsonDecoder::padding_bytes;
        record::StoredEvent event = record::stored_event(last, partition);
        // Most values have other records behind them, which serve as their padding.
        if (!last.has_value || records.bytes().end() - last.value.end() < padding_bytes) {
            padded.assign(last.value).append(padding_bytes, '\0');
            event.bytes = std::string_view(padded).substr(0, last.value.size());
        }
        decoder.decode_selected(schema, event, out);
        last_offset = last.offset;
    }
    std::size_t last_bytes() const {
        return last.value.size() + record::JsonDecoder::padding_bytes + last.key.size() + last.headers.size();
    }
};

}  // namespace

Status decode_offsets(record::JsonDecoder& decoder, const record::Schema& schema, std::string_view batch,
                      PartitionNo partition, log::OffsetRange offsets, record::ColumnBatch& out) {
    SelectedRecords records{TRY(open_records(batch)), partition};
    out.reset(schema);
    decoder.select(schema, {});
    while (TRY(records.records.next(records.last)) && records.last.offset < offsets.to)
        if (records.last.offset >= offsets.from) records.decode_last(decoder, schema, out);
    return {};
}

Result<LogIndex> JournalWalk::next_index() {
    // Ends: a reader is opened only for records that no earlier one had.
    while (!next_) {
        if (!reader_) {
            if (state_.last_index <= read_to_) return no_more_records;
            reader_ = TRY(log::JournalReader::open(disk_, dir_, state_, LogIndex(read_to_.value + 1)));
            read_to_ = state_.last_index;
        }
        // Without TRY: g++ 12 takes the moved optional for uninitialised.
        auto read = reader_->next();
        if (!read) return std::move(read).error();
        next_.swap(read.value());
        if (!next_) reader_.reset();
    }
    return next_->index;
}

Result<std::vector<log::JournalRecord>> JournalWalk::take(LogIndex index) {
    std::vector<log::JournalRecord> records;
    while (TRY(next_index()) == index && next_) {
        records.push_back(std::move(*next_));
        next_.reset();
    }
    return records;
}

Status JournalWalk::for_each(LogIndex through, const std::function<Status(const log::JournalRecord&)>& on_record) {
    for (;;) {
        const LogIndex index = TRY(next_index());
        if (index == no_more_records || index > through) return {};
        for (const log::JournalRecord& record : TRY(take(index)))
            TRY(on_record(record));
    }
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
            const log::ReadRange range{.from_offset = base_offset, .block_bytes = block_bytes_};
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
            return make_error(Errc::corrupt, "partition ", partition, " of ", stream.name, " has no batch at offset ",
                              base_offset, ", although its journal lists one");
        }
    }
}

Status BatchParts::decode(record::JsonDecoder& decoder, const record::Schema& schema, record::ColumnBatch& columns,
                          const WantedColumns& wanted, const std::function<void()>& after_part) {
    constexpr std::size_t part_bytes_max = 4 * limits::mib;
    SelectedRecords records{TRY(open_records(batch_)), next_.partition};
    for (log::OffsetRange offsets{0, 0};;) {
        columns.reset(schema);
        decoder.select(schema, wanted.columns);
        // Avro and Protobuf can be much larger as JSON.
        for (std::size_t bytes = 0; bytes < part_bytes_max &&
                                    (!schema.registered || columns.bytes.size() < part_bytes_max) &&
                                    TRY(records.decode_next(decoder, schema, columns));)
            bytes += records.last_bytes();
        if (columns.rows == 0) return {};
        offsets = {offsets.to, records.last_offset + 1};
        for (std::size_t c = 0; c < wanted.columns.size(); ++c)
            columns.columns[c].is_skipped = !wanted.columns[c];
        columns.columns.whole = [&decoder, &schema, batch = batch_, partition = next_.partition, offsets,
                                 rows = columns.rows, on_read = wanted.on_unexpected_read,
                                 whole = record::ColumnBatch()]() mutable -> const record::ColumnBatch& {
            if (whole.rows > 0) return whole;
            on_read(rows);
            const Status decoded = decode_offsets(decoder, schema, batch, partition, offsets, whole);
            CHECK(decoded.has_value());  // the same records have been read before
            return whole;
        };
        TRY(add(columns));
        after_part();
    }
}

Status BatchParts::add(const record::ColumnBatch& columns) {
    all_rows_.resize(columns.rows);
    std::iota(all_rows_.begin(), all_rows_.end(), 0);
    return add(columns, all_rows_);
}

Status BatchParts::add(const record::ColumnBatch& columns, std::span<const std::uint32_t> rows) {
    const record::BatchView batch = TRY(record::read_batch(batch_));
    if (next_.missing_times && (batch.header.attributes & record::untimed_bit) != 0)
        next_.missing_times->shows_arrival = true;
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
