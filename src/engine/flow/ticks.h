// What a tick entry does to a view, and when the next one would do something.
//
// A tick at append time a raises, in a view of the stream:
//   a partition with records, where IDLE AFTER i is declared, to  min(E + max(0, a - last append - i), a) - delay;
//     a leap of append time since the last append is no silence
//   a partition without one, 30 s after the stream's first record, to the least watermark of those that have records
//   the right side of a LEFT JOIN without any record, as if its anchor (stream/stateful.h) were one
// A watermark never falls. A tick is also how the log comes to the next cut of EMIT CHANGES EVERY, and it removes the
// rows that KEEP keeps no longer: of windows that ended more than KEEP before the least watermark. Nothing but log
// content decides: a stands in the entry, the rest follows from entries before it.
#pragma once

#include "base/ids.h"
#include "log/entry.h"
#include "record/stream.h"
#include "stream/aggregation.h"
#include "stream/stateful.h"

#include <cstddef>
#include <cstdint>
#include <vector>

namespace weir::apply {

// Append times of a stream's stored records. INT64_MIN: none yet.
struct Arrivals {
    std::int64_t first_ms = INT64_MIN;
    std::vector<std::int64_t> last_ms;  // by partition
    log::Leaps leaps = nullptr;         // of append time; may go on behind what is asked for. Null: none

    void on_records(PartitionNo partition, std::int64_t append_ms) {
        if (first_ms == INT64_MIN) first_ms = append_ms;
        last_ms.at(static_cast<std::size_t>(partition)) = append_ms;
    }
};

// `idle_after_ms` -1: never idle.
void tick_view(stream::Operator& view, const stream::AggregationPlan& plan, const Arrivals& arrivals,
               std::int64_t idle_after_ms, std::int64_t append_ms);

// Returns the start of the first window that did not end more than KEEP before the least watermark, or INT64_MIN.
std::int64_t first_kept_ms(const stream::Operator& view, const stream::AggregationPlan& plan);

// Moves every watermark to the highest event time of the stream, minus DELAY: the highest that the view has seen, or
// `stream_highest_ms`, for a view FROM NOW has not seen all that its stream holds.
void flush_view(stream::Operator& view, const stream::AggregationPlan& plan,
                std::int64_t stream_highest_ms = INT64_MIN);

// The earliest append time at which a tick would make a window of the view final, drop one's state, release rows that
// EVERY holds back or remove some by KEEP; INT64_MAX: none would (no window is open, or a partition waits for records
// that only the sender can bring).
std::int64_t tick_due_ms(const stream::Operator& view, const stream::AggregationPlan& plan, const Arrivals& arrivals,
                         std::int64_t idle_after_ms);

// The earliest append time at which a tick would bring the view's least watermark to `target_ms`; INT64_MAX: none
// would.
std::int64_t watermark_due_ms(const stream::Operator& view, const stream::AggregationPlan& plan,
                              const Arrivals& arrivals, std::int64_t idle_after_ms, std::int64_t target_ms);

// The same for one input of an EventOperator, whose stream has this schema. FLUSH moves all inputs to the highest event
// time of any, so that it also ends the wait for a stream that is quiet as a whole.
void tick_input(stream::Stateful& op, std::size_t input, const record::Schema& schema, const Arrivals& arrivals,
                std::int64_t append_ms);
void flush_inputs(stream::Stateful& op, const std::vector<record::StreamPtr>& inputs);
std::int64_t input_tick_due_ms(stream::InputWatermarks& side, const record::Schema& schema, const Arrivals& arrivals);

// These close all windows when the input of `weir test` ends. A view's watermarks move only as far as its last window
// needs, so that KEEP removes no more than it would at that time.
void close_view(stream::Operator& view, const stream::AggregationPlan& plan, std::int64_t stream_highest_ms);
void close_inputs(stream::Stateful& op, std::size_t input_count);

// The append time from which on a tick counts the partition as idle, unless a record comes; 0: none does.
std::int64_t idle_from_ms(const Arrivals& arrivals, PartitionNo partition, std::int64_t idle_after_ms);

}  // namespace weir::apply
