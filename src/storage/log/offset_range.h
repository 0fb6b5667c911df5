// Offsets of a partition, as entries and checkpoints name them.
#pragma once

#include "base/wire.h"

#include <cstdint>
#include <vector>

namespace weir::log {

struct OffsetRange {
    std::int64_t from = 0, to = 0;  // `to` is not in it
};

// count u32 | {from i64 | to i64}...
inline void write_ranges(WireWriter& out, const std::vector<OffsetRange>& ranges) {
    out.u32(static_cast<std::uint32_t>(ranges.size()));
    for (const OffsetRange& range : ranges) {
        out.i64(range.from);
        out.i64(range.to);
    }
}
inline std::vector<OffsetRange> read_ranges(WireReader& in) {
    std::vector<OffsetRange> ranges;
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--)
        ranges.push_back({in.i64(), in.i64()});
    return ranges;
}

}  // namespace weir::log
