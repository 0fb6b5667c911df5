// The CPU time that apply has measured for the flows that read each stream. Admission control uses it to slow down
// senders. The measurements are local to this node, and are never written to the log.
#pragma once

#include "base/ids.h"

#include <cstdint>
#include <unordered_map>

namespace weir::log {

// The same CPU time, averaged per event and per log entry. The cost of most flows grows with the events, but some flows
// work once per entry.
struct EventCost {
    static constexpr std::uint64_t sure_events = 64;

    double event_ns = 0;
    double entry_ns = 0;  // for each entry that has events of the stream
    // The events that were measured since the stream's flows last changed, up to `sure_events`.
    std::uint64_t measured_events = sure_events;
    // What a row commit spends on pages of this stream's views that are not in memory. A larger commit changes more
    // rows on each of them, so it costs less for each event.
    double scattered_ns = 0;

    bool is_sure() const { return measured_events >= sure_events; }
};
using EventCosts = std::unordered_map<ObjectId, EventCost>;  // has only the streams that a flow reads

}  // namespace weir::log
