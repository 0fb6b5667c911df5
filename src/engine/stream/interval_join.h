// The join of two streams on equal keys and event times within an interval. Deterministic, as an Operator is.
//
// An event is late if it is more than the lateness behind its partition's watermark, and takes no part. The result is
// the SQL join of all other events, in whichever order the two streams arrive. A pair is written when its second event
// arrives. An event is forgotten when the other side's least watermark is beyond its last possible partner plus the
// lateness; a LEFT JOIN then writes a left event that has had no partner, by (time, partition, offset). Above a limit
// the oldest events are forgotten, and their possible partners are late from then on. Owner: the apply thread.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "base/semantics_rules.h"
#include "record/schema.h"
#include "store/functions.h"
#include "stream/aggregation.h"
#include "stream/event_operator.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace weir::stream {

struct IntervalJoinPlan {
    struct Side {
        record::Schema schema;    // with its partitions and its delay
        std::vector<Input> keys;  // as many on both sides. 1 equals 1.0, and NULL equals nothing
    };
    std::array<Side, 2> sides;
    std::int64_t lower_ms = 0, upper_ms = 0;  // the right event's time minus the left one's, both included
    bool is_left_join = false;
    std::int64_t lateness_ms = 0;
    record::Schema joined;
    std::vector<JoinedColumn> columns;  // one for each of `joined`
    std::string condition_sql;          // the rest of ON, over `joined`; empty: none
    int semantics = since::common_functions;

    std::uint64_t partners_max = 10'000;  // that an event finds when it arrives, by key and time
    std::uint64_t partner_bytes_max = 16 * limits::mib;
    std::uint64_t waiting_max = limits::open_groups_max;  // events of both sides; end_entry() sees to these two
    std::uint64_t state_bytes_max = limits::view_state_bytes_max;
    // As in AggregationPlan.
    std::uint64_t cache_bytes = limits::views_cache_bytes;
    std::shared_ptr<SharedCache> shared_cache = {};
    StateDrafts* drafts = nullptr;
};

// What the state store has under `prefix` is loaded. Errors: invalid_argument, forbidden, corrupt.
Result<std::unique_ptr<EventOperator>> open_interval_join(IntervalJoinPlan plan, StateReader& state,
                                                          std::string prefix);

}  // namespace weir::stream
