#include "flow/ticks.h"

#include <algorithm>
#include <span>

namespace weir::apply {
namespace {

constexpr std::int64_t unused_after_ms = 30'000;
constexpr std::int64_t removals_a_keep = 64;  // small windows go several at once, lest each costs an entry

// Event and append times are hostile input: their sums stay within 64 bits.
std::int64_t plus(std::int64_t a, std::int64_t b) {
    std::int64_t sum = 0;
    if (__builtin_add_overflow(a, b, &sum)) return b > 0 ? INT64_MAX : INT64_MIN + 1;
    return sum;
}
std::int64_t minus(std::int64_t a, std::int64_t b) {
    std::int64_t difference = 0;
    if (__builtin_sub_overflow(a, b, &difference)) return b < 0 ? INT64_MAX : INT64_MIN + 1;
    return difference;
}

std::span<const log::Leap> leaps_of(const Arrivals& arrivals) {
    return arrivals.leaps ? std::span(*arrivals.leaps) : std::span<const log::Leap>();
}

// How long nothing had come to a partition.
std::int64_t silence_ms(const Arrivals& arrivals, std::int64_t last_ms, std::int64_t append_ms) {
    std::int64_t silence = minus(append_ms, last_ms);
    for (const log::Leap& leap : leaps_of(arrivals)) {
        if (last_ms < leap.to_ms && leap.to_ms <= append_ms) silence = minus(silence, leap.by_ms);
    }
    return silence;
}

// The append time at which it will have been so long, or was.
std::int64_t silent_at_ms(const Arrivals& arrivals, std::int64_t last_ms, std::int64_t silence) {
    std::int64_t at_ms = plus(last_ms, silence);
    for (const log::Leap& leap : leaps_of(arrivals)) {
        if (last_ms < leap.to_ms && minus(leap.to_ms, leap.by_ms) < at_ms) at_ms = plus(at_ms, leap.by_ms);
    }
    return at_ms;
}

void raise_watermarks(stream::InputWatermarks& view, std::int64_t delay_ms, const Arrivals& arrivals,
                      std::int64_t idle_after_ms, std::int64_t append_ms) {
    const auto& partitions = view.partitions();
    const auto count = static_cast<PartitionNo>(partitions.size());
    std::int64_t least_ms = INT64_MAX;
    for (PartitionNo p = 0; p < count; p++) {
        const auto& partition = partitions[static_cast<std::size_t>(p)];
        if (!partition.any) continue;
        const std::int64_t last_ms = arrivals.last_ms.at(static_cast<std::size_t>(p));
        const std::int64_t quiet_ms = minus(silence_ms(arrivals, last_ms, append_ms), idle_after_ms);
        if (idle_after_ms >= 0 && last_ms != INT64_MIN && quiet_ms >= 0) {
            // Behind an event that was ahead of its time, quiet waits until time is there: else all that comes next,
            // which is right, would be late for as long as the partition is ahead.
            const std::int64_t event_time_ms = std::min(plus(partition.max_event_time_ms, quiet_ms), append_ms);
            view.raise_watermark(p, minus(event_time_ms, delay_ms));
        }
        least_ms = std::min(least_ms, view.watermark_ms(p));
    }
    // INT64_MAX: no partition has a record in this view; INT64_MIN stays minus infinity.
    if (least_ms == INT64_MAX || least_ms == INT64_MIN || arrivals.first_ms == INT64_MIN) return;
    if (minus(append_ms, arrivals.first_ms) < unused_after_ms) return;
    for (PartitionNo p = 0; p < count; p++) {
        if (!partitions[static_cast<std::size_t>(p)].any) view.raise_watermark(p, least_ms);
    }
}

std::int64_t highest_event_ms(const std::vector<stream::PartitionWatermark>& partitions) {
    std::int64_t highest_ms = INT64_MIN;
    for (const auto& partition : partitions) {
        if (partition.any) highest_ms = std::max(highest_ms, partition.max_event_time_ms);
    }
    return highest_ms;
}

void flush_to(stream::InputWatermarks& view, std::int64_t highest_ms, std::int64_t delay_ms) {
    if (highest_ms == INT64_MIN) return;
    for (PartitionNo p = 0; p < static_cast<PartitionNo>(view.partitions().size()); p++)
        view.raise_watermark(p, minus(highest_ms, delay_ms));
}

// The least watermark from which on a tick removes rows; INT64_MAX: there are none to remove.
std::int64_t removes_at_ms(const stream::Operator& view, const stream::AggregationPlan& plan) {
    if (plan.keep_ms < 0 || view.rows_from_ms() == INT64_MAX) return INT64_MAX;
    const std::int64_t from_ms = view.rows_from_ms();
    return plus(std::max(plan.windows.end_ms(from_ms), plus(from_ms, plan.keep_ms / removals_a_keep)),
                plus(plan.keep_ms, 1));
}

// The earliest append time at which a tick would bring the least watermark to `target_ms`.
std::int64_t reaches_at_ms(const stream::InputWatermarks& view, std::int64_t target_ms, std::int64_t delay_ms,
                           const Arrivals& arrivals, std::int64_t idle_after_ms) {
    // Minus infinity: any watermark is news.
    if (view.least_watermark_ms() == INT64_MIN) target_ms = INT64_MIN + 1;
    std::int64_t due_ms = INT64_MIN;
    bool any = false;
    const auto& partitions = view.partitions();
    for (std::size_t p = 0; p < partitions.size(); p++) {
        const auto& partition = partitions[p];
        any = any || partition.any;
        const std::int64_t watermark_ms = view.watermark_ms(static_cast<PartitionNo>(p));
        if (watermark_ms != INT64_MIN && watermark_ms >= target_ms) continue;
        if (!partition.any) {
            due_ms = std::max(due_ms, plus(arrivals.first_ms, unused_after_ms));
            continue;
        }
        if (idle_after_ms < 0 || arrivals.last_ms[p] == INT64_MIN) return INT64_MAX;
        const std::int64_t event_time_ms = plus(target_ms, delay_ms);
        const std::int64_t missing_ms = minus(event_time_ms, partition.max_event_time_ms);
        due_ms = std::max(
            {due_ms, event_time_ms, silent_at_ms(arrivals, arrivals.last_ms[p], plus(idle_after_ms, missing_ms))});
    }
    return any && due_ms != INT64_MIN ? due_ms : INT64_MAX;
}

// Of watermarks: the earliest append time at which they would close or remove something.
std::int64_t watermarks_due_ms(const stream::Operator& view, const stream::AggregationPlan& plan,
                               const Arrivals& arrivals, std::int64_t idle_after_ms) {
    if (plan.windows.is_all_time()) return INT64_MAX;
    const std::int64_t removes_ms = removes_at_ms(view, plan);
    if ((view.open_groups() == 0 && removes_ms == INT64_MAX) || arrivals.first_ms == INT64_MIN) return INT64_MAX;
    const std::int64_t least_ms = view.least_watermark_ms();
    if (least_ms != INT64_MIN && least_ms >= removes_ms) return std::ranges::max(arrivals.last_ms);  // at once
    return reaches_at_ms(view, std::min(view.next_close_ms(), removes_ms), plan.delay_ms, arrivals, idle_after_ms);
}

}  // namespace

std::int64_t idle_from_ms(const Arrivals& arrivals, PartitionNo partition, std::int64_t idle_after_ms) {
    const std::int64_t last_ms = arrivals.last_ms.at(static_cast<std::size_t>(partition));
    return idle_after_ms < 0 || last_ms == INT64_MIN ? 0 : silent_at_ms(arrivals, last_ms, idle_after_ms);
}

void tick_view(stream::Operator& view, const stream::AggregationPlan& plan, const Arrivals& arrivals,
               std::int64_t idle_after_ms, std::int64_t append_ms) {
    (void)view.on_append_time(append_ms);
    raise_watermarks(view, plan.delay_ms, arrivals, idle_after_ms, append_ms);
    if (plan.keep_ms >= 0 && view.least_watermark_ms() != INT64_MIN) view.remove_before(first_kept_ms(view, plan));
}

std::int64_t first_kept_ms(const stream::Operator& view, const stream::AggregationPlan& plan) {
    const std::int64_t least_ms = view.least_watermark_ms();
    if (plan.keep_ms < 0 || least_ms == INT64_MIN) return INT64_MIN;
    return plan.windows.first_start_ms(minus(minus(least_ms, plan.keep_ms), 1));
}

void flush_view(stream::Operator& view, const stream::AggregationPlan& plan, std::int64_t stream_highest_ms) {
    flush_to(view, std::max(stream_highest_ms, highest_event_ms(view.partitions())), plan.delay_ms);
}

void tick_input(stream::Stateful& op, std::size_t input, const record::Schema& schema, const Arrivals& arrivals,
                std::int64_t append_ms) {
    stream::InputWatermarks& side = op.watermarks(input);
    stream::InputWatermarks::Anchor* anchor = schema.idle_after_ms < 0 ? nullptr : side.anchor();
    if (anchor == nullptr) return raise_watermarks(side, schema.delay_ms, arrivals, schema.idle_after_ms, append_ms);
    if (anchor->append_ms == INT64_MIN) *anchor = {highest_event_ms(op.watermarks(0).partitions()), append_ms};
    const std::int64_t quiet_ms = minus(silence_ms(arrivals, anchor->append_ms, append_ms), schema.idle_after_ms);
    if (quiet_ms >= 0) flush_to(side, std::min(plus(anchor->event_time_ms, quiet_ms), append_ms), schema.delay_ms);
}

void flush_inputs(stream::Stateful& op, const std::vector<record::StreamPtr>& inputs) {
    std::int64_t highest_ms = INT64_MIN;
    for (std::size_t input = 0; input < inputs.size(); input++)
        highest_ms = std::max(highest_ms, highest_event_ms(op.watermarks(input).partitions()));
    for (std::size_t input = 0; input < inputs.size(); input++)
        flush_to(op.watermarks(input), highest_ms, op.watermarks(input).flush_lag_ms(inputs[input]->schema.delay_ms));
}

void close_view(stream::Operator& view, const stream::AggregationPlan& plan, std::int64_t stream_highest_ms) {
    view.release_rows();
    // With CLOCKS UNTRUSTED, only the stream knows of a time that was ahead.
    const std::int64_t highest_ms = std::max(stream_highest_ms, highest_event_ms(view.partitions()));
    if (highest_ms == INT64_MIN || plan.windows.is_all_time()) return;
    std::int64_t end_ms = plan.windows.end_ms(plan.windows.last_start_ms(highest_ms));
    if (plan.session_gap_ms > 0)
        end_ms =
            plus(plus(end_ms, plan.session_gap_ms), plan.lateness_ms == stream::never_late_ms ? 0 : plan.lateness_ms);
    flush_to(view, end_ms, 0);
}

void close_inputs(stream::Stateful& op, std::size_t input_count) {
    constexpr std::int64_t end_of_9999_ms = 253'402'300'799'999;
    for (std::size_t input = 0; input < input_count; input++)
        flush_to(op.watermarks(input), end_of_9999_ms, 0);
}

std::int64_t tick_due_ms(const stream::Operator& view, const stream::AggregationPlan& plan, const Arrivals& arrivals,
                         std::int64_t idle_after_ms) {
    return std::min(view.rows_due_at_ms(), watermarks_due_ms(view, plan, arrivals, idle_after_ms));
}

std::int64_t watermark_due_ms(const stream::Operator& view, const stream::AggregationPlan& plan,
                              const Arrivals& arrivals, std::int64_t idle_after_ms, std::int64_t target_ms) {
    if (arrivals.first_ms == INT64_MIN) return INT64_MAX;
    return reaches_at_ms(view, target_ms, plan.delay_ms, arrivals, idle_after_ms);
}

std::int64_t input_tick_due_ms(stream::InputWatermarks& side, const record::Schema& schema, const Arrivals& arrivals) {
    if (const stream::InputWatermarks::Anchor* anchor = schema.idle_after_ms < 0 ? nullptr : side.anchor()) {
        if (anchor->append_ms == INT64_MIN) return 0;  // at once, to set it
        const std::int64_t event_time_ms = plus(side.next_close_ms(), schema.delay_ms);
        const std::int64_t missing_ms = std::max<std::int64_t>(minus(event_time_ms, anchor->event_time_ms), 0);
        return std::max(event_time_ms,
                        silent_at_ms(arrivals, anchor->append_ms, plus(schema.idle_after_ms, missing_ms)));
    }
    if (side.next_close_ms() == INT64_MAX || arrivals.first_ms == INT64_MIN) return INT64_MAX;
    return reaches_at_ms(side, side.next_close_ms(), schema.delay_ms, arrivals, schema.idle_after_ms);
}

}  // namespace weir::apply
