// Each flow's row in _waits: for which partition its oldest result waits, and how far the others have passed it.
//
// The wait is measured in event time, so it does not grow while all inputs are quiet.
#include "apply/detail/state.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::int64_t shortest_wait_ms = 100;  // a shorter one is not written, so most row commits skip _waits

// Ticks move a partition without events along with the others, so it counts only if all are without events.
PartitionNo slowest_partition(const stream::InputWatermarks& marks) {
    PartitionNo slowest = 0;
    const auto rank = [&marks](PartitionNo p) {
        return std::pair(!marks.partitions()[static_cast<std::size_t>(p)].any, marks.watermark_ms(p));
    };
    for (PartitionNo p = 1; p < std::ssize(marks.partitions()); ++p)
        if (rank(p) < rank(slowest)) slowest = p;
    return slowest;
}

}  // namespace

Status Applier::View::write_wait(store::Database& database) {
    if (stateful() == nullptr || inputs.empty()) return {};
    const std::int64_t result_ms = TRY(stateful()->next_result_ms());
    const record::Stream& awaited = *inputs.back()->def;
    const stream::InputWatermarks& awaited_marks = stateful()->watermarks(inputs.size() - 1);
    const PartitionNo slowest = slowest_partition(awaited_marks);
    std::int64_t waited_ms = 0;
    for (std::size_t i = 0; i < inputs.size() && awaited_marks.watermark_ms(slowest) < result_ms; ++i) {
        const stream::InputWatermarks& marks = stateful()->watermarks(i);
        // A stream with a longer DELAY is meant to be behind by the difference.
        const auto allowed_ms = std::max<std::int64_t>(awaited.schema.delay_ms - inputs[i]->def->schema.delay_ms, 0);
        for (PartitionNo p = 0; p < std::ssize(marks.partitions()); ++p)
            if (marks.watermark_ms(p) > result_ms)
                waited_ms = std::max(waited_ms, marks.watermark_ms(p) - result_ms - allowed_ms);
    }
    if (waited_ms < shortest_wait_ms) waited_ms = 0;
    if (std::exchange(written_wait_ms, waited_ms) == 0 && waited_ms == 0) return {};
    if (waited_ms == 0) return database.run("DELETE FROM _waits WHERE view = ?1", id.packed());
    return database.run("INSERT OR REPLACE INTO _waits VALUES (?1, ?2, ?3, ?4)", id.packed(), awaited.id.packed(),
                        slowest, waited_ms);
}

}  // namespace weir::apply
