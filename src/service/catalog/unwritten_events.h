// The events that a stream's lossless sinks had not written when the stream was dropped. SQL's DROP and Kafka's
// DeleteTopics both report them.
#pragma once

#include "catalog/catalog.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::catalog {

struct UnwrittenEvents {
    std::string sink, sink_id, epoch;
    std::optional<std::int64_t> count;  // includes deleted events; nullopt: they could not be counted

    std::string count_text() const;  // "at most 3 events"
};

// Call this before the DROP. Sinks that have written everything are left out. Blocks.
std::vector<UnwrittenEvents> count_unwritten_events(Catalog& catalog, const std::string& stream);
// Call this after the DROP. Writes the counts to the server's log, and stores them for sys.sinks. Blocks.
void report_unwritten_events(Catalog& catalog, const std::string& stream, const std::vector<UnwrittenEvents>& lost);
// Returns the count_text() that was kept for this epoch of a sink, or "".
std::string reported_unwritten_events(const apply::ObjectMap& objects, const std::string& sink_id,
                                      const std::string& epoch);

}  // namespace weir::catalog
