// How much space a node lacks on its disk. The leader cuts streams with MIN by it (apply/erasing/disk_cuts.h).
#pragma once

#include "base/ids.h"

#include <cstdint>

namespace weir::apply {

// All members are 0 if the disk has enough space, or if no stream has MIN.
struct DiskShortfall {
    std::uint64_t bytes = 0;       // what must be freed before cuts end
    std::uint64_t step_bytes = 0;  // the part of that for the next cut
    bool is_low = false;           // free space is below the level at which cuts begin
    LogIndex applied = {};         // when it was measured
    bool operator==(const DiskShortfall&) const = default;
};

}  // namespace weir::apply
