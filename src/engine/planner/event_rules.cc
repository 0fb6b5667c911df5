#include "planner/event_rules.h"

#include "base/semantics_rules.h"
#include "record/time_rule.h"

namespace weir::apply {

std::optional<stream::MissingTimes> missing_times_of(int semantics, const record::Stream& stream,
                                                     const record::Schema& columns) {
    if (semantics < since::watermarks_by_own_times) return std::nullopt;
    if (columns.event_time < 0) return stream::MissingTimes();
    const record::Column& time = columns.columns[static_cast<std::size_t>(columns.event_time)];
    if (time.source == record::ColumnSource::match) return stream::MissingTimes{.shows_arrival = true};
    // Other streams reject such an event.
    const bool keeps_them = stream.schema.lenient || stream.schema.keeps_all() || stream.is_derived;
    if (!keeps_them || time.source == record::ColumnSource::timestamp) return stream::MissingTimes();
    if (time.time_rule && time.time_rule->lacks_year()) return stream::MissingTimes{.shows_arrival = true};
    return stream::MissingTimes{.null_column = columns.event_time};
}

stream::PartitionRows place_of_batch(int semantics, const record::Stream& stream, const log::JournalBatch& batch,
                                     LogIndex entry, std::int64_t append_ms) {
    if (stream.is_table()) semantics = stream.semantics;
    return {.partition = batch.partition,
            .base_offset = batch.base_offset,
            .rows = {},
            .append_time_ms = append_ms,
            .trusts_clocks = stream.schema.trusts_clocks,
            .entry = semantics >= since::ties_by_arrival ? entry : LogIndex(),
            .missing_times = missing_times_of(semantics, stream, stream.schema)};
}

}  // namespace weir::apply
