// Functions with OVER (PARTITION BY ... ORDER BY event time) over one stream.
//
// An event is late as in interval_join.h, and takes no part. The others wait until the least watermark is beyond their
// time plus the lateness. They then come out by (time, partition, offset), each with the values of the calls. Above a
// limit the oldest come out early, and events up to their time are late from then on. end_entry() answers too_large
// when the frames hold too much. Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "record/schema.h"
#include "stream/aggregation.h"
#include "stream/event_operator.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace weir::stream {

enum class OverFunction : std::uint8_t { lag, first_value, count, sum, avg, min, max };

struct OverPlan {
    // Numbers of type size_t are indexes into `values`.
    struct Call {
        OverFunction function = OverFunction::count;
        std::size_t argument = 0;
        std::size_t fallback = SIZE_MAX;  // of lag; SIZE_MAX: NULL
        std::vector<std::size_t> keys = {};
        bool is_range = false;        // the frame counts milliseconds, and has all events of the current time
        std::int64_t preceding = -1;  // rows or milliseconds; -1: unbounded. Of lag: its distance
        bool is_exact = false;        // a sum or an average of DECIMALs
        bool is_keyed = false;        // min or max of what weir_json_key() gives: the result is the key's value
    };
    record::Schema source;
    std::string where_sql;  // empty: all
    std::int64_t lateness_ms = 0;
    bool flushes_all = false;   // FLUSH ends the wait of every event, whatever DELAY and LATENESS say
    std::vector<Input> values;  // over `source`
    std::vector<Call> calls;
    record::Schema joined;              // the columns of `source`, then one for each call
    std::vector<JoinedColumn> columns;  // one for each of `joined`; those of calls are of the right side
};

// What the state store has under `prefix` is loaded. Errors: invalid_argument, forbidden, corrupt.
Result<std::unique_ptr<EventOperator>> open_over(OverPlan plan, const StateBudget& budget, StateReader& state,
                                                 std::string prefix);

}  // namespace weir::stream
