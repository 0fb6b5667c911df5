// Where in the log a copy of a shard, a backup or a base of the archive stands.
#pragma once

#include "base/format.h"
#include "base/ids.h"

#include <cstdint>

namespace weir::apply {

struct CopyPoint {  // the last entry that a copy contains
    LogIndex index;
    Term term;
    std::int64_t append_time_ms = INT64_MIN;
    Format format = format_oldest;  // in force there
};

}  // namespace weir::apply
