// The part of Applier::Flows that moves the clocks of row views and the KEEP of rollups.
//
// Both act at the end of an entry, as window functions do, so results do not depend on how the entry was sliced. The
// clock is the append time of the last entry that ran the view, so only the log may make a flow due.
//
// Such a view may read no stream. It asks for ticks of the stream below its first source.
#include "apply/flows/flows.h"
#include "stream/row_key.h"

#include <algorithm>

namespace weir::apply {
namespace {

constexpr std::int64_t clock_tick_every_ms = 1000;

// Returns the view with the windows that a rollup adds up, perhaps through other rollups.
template <class Flow>
const Flow& windows_below(const Flow& rollup) {
    const Flow* source = rollup.followed[0];
    while (source->rows && source->rows->rollup() != nullptr)
        source = source->followed[0];
    return *source;
}

}  // namespace

Status Applier::Flows::end_row_entry(View& view, std::int64_t append_ms) {
    const View* source = view.rows->rollup() != nullptr ? &windows_below(view) : nullptr;
    const std::int64_t watermark_ms = source != nullptr && source->op ? source->op->least_watermark_ms() : INT64_MIN;
    const OversizedGroups::Summary oversized = view.rows->oversized().summary();
    TRY(after_telling(view, view.rows->end_entry(append_ms, watermark_ms)));
    TRY(hold_expired_groups(view));
    if (view.rows->oversized().summary() != oversized) self_.tell_view(view);
    if (!self_.writes_rows()) (void)view.rows->take_cost();  // view.db has it already
    if (!timed_.contains(view.id)) return {};
    const auto ticked = self_.streams_.find(source != nullptr ? source->stream : view.stream);
    if (ticked != self_.streams_.end()) self_.touch(*ticked->second);  // its next tick may be due at another time
    return {};
}

Status Applier::Flows::tell_expiry(const View& source) {
    if (!source.rows || source.rows->rollup() == nullptr) return {};
    const std::string kept_from = stream::row_key_from(source.rows->progress().kept_from_ms);
    for (View* reader : source.readers)
        if ((reader->is_rollup() || reader->changes != nullptr) && !reader->stopped())
            TRY(after_telling(*reader, reader->follower().remove_before(source.id, kept_from)));
    return {};
}

void Applier::Flows::tick_clocks(const Stream& stream) {
    for (const ObjectId id : timed_)
        if (const View& view = *self_.views_.at(id); view.stream == stream.def->id && view.rows->reads_clock())
            make_due(view);
}

std::int64_t Applier::Flows::rows_tick_due_ms(const Stream& stream) const {
    std::int64_t due_ms = INT64_MAX;
    for (const ObjectId id : timed_) {
        const View& view = *self_.views_.at(id);
        if (view.build || view.stopped()) continue;
        const RowFlow& rows = *view.rows;
        if (view.stream == stream.def->id && rows.due_ms() != INT64_MAX)
            due_ms = std::min(due_ms, std::max(rows.due_ms(), rows.progress().clock_ms + clock_tick_every_ms));
        if (rows.removal_watermark_ms() == INT64_MAX) continue;
        const View& source = windows_below(view);
        if (source.stream != stream.def->id || !source.op || source.stopped()) continue;
        due_ms = std::min(due_ms, watermark_due_ms(*source.op, source.plan.aggregation, source.arrivals(stream),
                                                   stream.def->schema.idle_after_ms, rows.removal_watermark_ms()));
    }
    return due_ms;
}

}  // namespace weir::apply
