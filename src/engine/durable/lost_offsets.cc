#include "durable/lost_offsets.h"

#include "base/limits.h"
#include "durable/checkpoint.h"
#include "record/batch.h"

#include <algorithm>

namespace weir::apply {
namespace {

// Counts the first segment's records from the offset `from` up to the partition's start.
Result<std::int64_t> count_trimmed_records(os::Disk& disk, const std::string& dir, const log::PartitionState& state,
                                           std::int64_t from) {
    log::ReadBound bound = log::segment_bound(state, 0);
    bound.start_offset = from;
    const auto batches = TRY(log::PartitionReader::open(disk, dir, bound, {from, state.start_offset}, true));
    std::int64_t count = 0;
    while (const auto bytes = TRY(batches->next())) {
        const record::BatchView batch = TRY(record::read_batch(*bytes));
        const std::int64_t base = batch.header.base_offset;
        if (base >= from && base + std::int32_t{batch.header.last_offset_delta} < state.start_offset) {
            count += std::int32_t{batch.header.count};
            continue;
        }
        auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
        for (record::Record one; TRY(records.next(one));)
            if (from <= one.offset && one.offset < state.start_offset) count++;
    }
    return count;
}

}  // namespace

bool has_lost_start(const StreamProgress& stream, const log::PartitionState& partition) {
    return partition.start_offset > 0 && stream.removed_time_ms != nothing_removed_ms;
}

std::int64_t GapCounter::count(os::Disk& disk, const std::string& dir, const log::PartitionState& state) {
    if (state.segments.empty()) return 0;
    const log::SegmentState& first = state.segments[0];
    const std::int64_t trimmed = state.start_offset - first.base_offset;
    const std::int64_t gaps = first.generation > 0 ? first.end_offset - first.base_offset - first.records : first.gaps;
    if (trimmed <= 0 || gaps == 0) return state.removed();
    if (segment_ != first.name()) {
        segment_ = first.name();
        read_to_ = first.base_offset;
        records_ = 0;
    }
    if (read_to_ < state.start_offset) {
        const Result<std::int64_t> more = count_trimmed_records(disk, dir, state, read_to_);
        if (more) records_ += more.value();
        read_to_ = state.start_offset;
    }
    // removed() takes every trimmed offset for a gap.
    return state.removed() - std::max<std::int64_t>(gaps - trimmed, 0) +
           std::max<std::int64_t>(gaps - trimmed + records_, 0);
}

}  // namespace weir::apply
