#include "query/cut_watch.h"

#include "query/view_db.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <algorithm>

namespace weir::query {

Result<std::shared_ptr<CutWatch>> CutWatch::open(store::Reader& reader, const record::StreamPtr& stream,
                                                 std::int64_t now_ms) {
    // The stream may have lost its MIN since, but that brings no events back.
    const OwnedValue since =
        TRY(select_value(reader, "SELECT kept_since FROM main._disk_cuts WHERE stream = ?1", {id_value(stream->id)}));
    if (since.type == store::ValueType::null || now_ms - since.integer >= stream->retain_ms)
        return std::shared_ptr<CutWatch>();
    IntegerRange cut_times_ms;
    for (const OwnedRow& row : TRY(select_rows(reader, "SELECT least, greatest FROM main._cut_times WHERE stream = ?1",
                                               {id_value(stream->id)})))
        cut_times_ms = {row[0].integer, row[1].integer};
    return std::make_shared<CutWatch>(stream, since.integer, cut_times_ms, now_ms);
}

// A range that begins at or after `kept_since_ms_` never warns, even if a cut event had such an event time. Otherwise
// one sender with a wrong clock would make every query warn.
void CutWatch::note_scan(IntegerRange event_times, const IntegerRange& append_times) {
    const record::Schema& schema = stream_->schema;
    if (schema.event_time >= 0 && schema.columns[static_cast<std::size_t>(schema.event_time)].has_microseconds())
        for (std::int64_t* end : {&event_times.least, &event_times.greatest})
            if (*end != INT64_MIN && *end != INT64_MAX) *end = record::floor_milliseconds(*end);
    if (event_times.least > cut_times_ms_.greatest || event_times.greatest < cut_times_ms_.least) return;
    const std::int64_t least = std::max(event_times.least, append_times.least);
    const std::int64_t greatest = std::min(event_times.greatest, append_times.greatest);
    if (least == INT64_MIN || least >= kept_since_ms_ || least > greatest) return;
    if (greatest >= now_ms_ - stream_->retain_ms) is_reached_ = true;
}

std::optional<Warning> CutWatch::warning() const {
    if (!is_reached_) return std::nullopt;
    return Warning(WarningCode::cut_events,
                   concat("the result may lack events of ", stream_->name, " that arrived before ",
                          record::format_rfc3339(kept_since_ms_),
                          ", because MIN removed them when disk space was short. Begin the query's time range there"));
}

}  // namespace weir::query
