// How far a sink has come and what its target has refused, as the catalog has it.
#pragma once

#include "base/ids.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::statement {

struct SinkState {
    struct Refusal {
        PartitionNo partition = 0;  // of an event
        std::int64_t offset = 0;
        std::string key;  // of a row, as a JSON object
        std::string error;
    };

    std::string name;
    std::string state, error;       // as in sys.sinks
    bool is_keyed = false;          // it reads the rows of a view or table
    std::int64_t changed_rows = 0;  // that such a sink has not written yet
    // The cursors (query/events.h) of the first and of the next event of a stream. Empty: the sink has not begun.
    std::string start = {}, next = {};
    std::vector<Refusal> dead_letters = {};
    // The latest refusals, also those that were resent or discarded since. Only set if some may have been discarded.
    std::vector<Refusal> maybe_discarded = {};
    bool has_unlisted_discards = false;  // that list is incomplete
    bool lacks_events = false;           // the target has lost events that the sink had written
};

}  // namespace weir::statement
