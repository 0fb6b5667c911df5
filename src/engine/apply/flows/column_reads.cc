// Builds and repairs read their events from column files where this node has them, and from the log elsewhere.
#include "apply/flows/flows.h"
#include "planner/event_rules.h"
#include "query/column_batches.h"

#include <algorithm>
#include <array>

namespace weir::apply {
namespace {

void fill_with_nulls(const record::Schema& schema, std::size_t rows, record::ColumnBatch& batch) {
    batch.reset(schema);
    batch.rows = rows;
    for (record::ColumnData& column : batch.columns)
        column = {std::vector<std::uint8_t>(rows), std::vector<std::int64_t>(rows), std::vector<record::Slice>(rows),
                  record::Slice()};
}

}  // namespace

std::shared_ptr<query::ColumnBatches> Applier::Flows::open_column_batches() const {
    return std::make_shared<query::ColumnBatches>(self_.disk_, self_.options_.dir, held_column_bytes_);
}

Result<std::string_view> Applier::Flows::stored_batch(Stream& stream, Entry& entry, const log::JournalBatch& batch) {
    const log::PartitionLog& log = stream.partition(batch.partition);
    if (log.state().end_offset <= batch.base_offset) TRY(self_.flush_logs());
    return entry.stored->at(*stream.def, batch.partition, log.state(), batch.base_offset);
}

// Gives the batch's first events to `on_rows`, as far as column files have them. Returns the offset at which the log
// has to go on.
Result<std::int64_t> Applier::Flows::read_column_files(Stream& stream, Entry& entry, View& reader,
                                                       const log::JournalBatch& batch, const OnRows& on_rows) {
    const record::Stream& def = *stream.def;
    const log::PartitionLog& log = stream.partition(batch.partition);
    std::int64_t from = std::max(batch.base_offset, log.start_offset());
    if (entry.files == nullptr || def.is_table() || reader.planned_columns.contains(def.id) || reader.is_skipped ||
        batch.base_offset < log.state().appended_gaps_below)
        return from;
    const std::vector<bool> wanted = wanted_by(std::array{&reader}, stream, def.schema).columns;
    stream::PartitionRows rows = place_of_batch(reader.semantics, def, batch, entry.index, entry.append_ms);
    record::ColumnBatch whole;
    Status decoded;
    for (const std::int64_t to = batch.base_offset + batch.count; from < to;) {
        query::ColumnBatches::Part* const part = entry.files->read(def, batch.partition, log.state(), wanted, from, to);
        if (part == nullptr) break;
        record::ColumnBatch& columns = part->columns;
        // Only its batch says whether a derived event with that time has had none (record::untimed_bit).
        if (def.is_derived && rows.missing_times && std::ranges::count(columns.event_time_ms, entry.append_ms) > 0)
            break;
        from = part->to;
        if (columns.rows == 0) continue;
        const auto decode = [&]() -> Status {
            entry.files->note_log_read(batch.count);
            TRY(decode_offsets(stream.decoder, def.schema, TRY(stored_batch(stream, entry, batch)), batch.partition,
                               {part->from, part->to}, whole));
            if (whole.rows == columns.rows) return {};
            return make_error(Errc::corrupt, "partition ", batch.partition, " of ", def.name,
                              " lacks events from offset ", part->from, " on, although its column file has them");
        };
        whole.rows = 0;
        columns.columns.whole = [&]() -> const record::ColumnBatch& {
            if (whole.rows > 0) return whole;
            decoded = decode();
            if (!decoded) fill_with_nulls(def.schema, columns.rows, whole);  // the reader cannot be stopped here
            return whole;
        };
        while (first_rows_.size() < columns.rows)
            first_rows_.push_back(static_cast<std::uint32_t>(first_rows_.size()));
        if (reader.build) turn_event_bytes_ += part->event_bytes;
        rows.base_offset = part->from;
        rows.columns = &columns;
        rows.rows = std::span(first_rows_).first(columns.rows);
        TRY(on_rows(rows, {}));
        TRY(Status(decoded));
        if (whole.rows == 0) self_.counters_.from_column_files.fetch_add(columns.rows, std::memory_order_relaxed);
    }
    return from;
}

}  // namespace weir::apply
