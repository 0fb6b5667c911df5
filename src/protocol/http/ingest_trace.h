// What the HTTP door has measured of one sampled request with events. Plain values.
#pragma once

#include "base/ids.h"
#include "obs/trace.h"
#include "shard/handle.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::http {

struct IngestTrace {
    obs::TraceParent parent;
    std::string_view route = {};  // its pattern; a literal
    std::string stream = {}, key = {};
    int status = 0;
    std::int64_t events = 0, bytes = 0;
    // Monotonic; 0: the request did not get that far.
    std::int64_t began_us = 0, received_us = 0, decoded_us = 0, answered_us = 0;
    shard::Handle* shard = nullptr;  // null: nothing was committed
    LogIndex index = {};
};

}  // namespace weir::http
