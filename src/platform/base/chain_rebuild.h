// What REBUILD of a derived stream or table may do. The statement says it, and its entry of the log repeats it.
#pragma once

#include <cstdint>

namespace weir {

struct ChainRebuild {
    bool from_retained = false;         // FROM RETAINED: the results of expired events may be lost
    bool takes_current_tables = false;  // WITH CURRENT TABLES: events may get other partners than they had
    bool moves_consumers = false;       // CONSUMERS FROM NOW: sinks and groups go on with the later events
    // The sum of the end offsets of the chain's streams, at which its consumer groups stand. -1: it has no groups.
    std::int64_t read_offsets = -1;
};

}  // namespace weir
