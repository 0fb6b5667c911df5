// Offsets of a partition, as entries and checkpoints name them.
#pragma once

#include <cstdint>

namespace weir::log {

struct OffsetRange {
    std::int64_t from = 0, to = 0;  // `to` is not in it
};

// count u32 | {from i64 | to i64}...
void offset_range_fields(auto& wire, auto& ranges) {
    wire.list(ranges, [&](auto& range) { wire(range.from, range.to); });
}

}  // namespace weir::log
