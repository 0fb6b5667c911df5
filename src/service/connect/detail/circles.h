// A circle: a sink's target is read by a source that fills the sink's own relation, so events would multiply for good.
// Connections are compared by what they point at. What happens depends on the Circle::Remedy.
//
// When a mirrored topic is opened for writes, a TopicCopyEnd remembers which of its entries came from Kafka. That
// object stays for as long as the stream does, so no later sink sends those records back to the same topic.
#pragma once

#include "connect/detail/messages.h"
#include "connect/detail/model.h"
#include "connection/connection.h"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

struct Circle {
    enum class Remedy : std::uint8_t {
        none,               // it may be intended: it goes through a flow, or a key or a pause ends it
        sink_waits,         // until the source is paused or dropped
        sink_waits_to_end,  // until the topic is promoted
        source_stops,       // at the sink's new files (worker/sources/own_files.h), because a lossless sink never waits
    };
    Remedy remedy = Remedy::none;
    std::string sink, source;
    std::string filled;  // the relation that the source fills
    std::string target;  // of the sink

    std::string text() const;  // describes the circle, its effect, and what the user should do
};

// `now_ms` is wall time.
std::optional<Circle> find_circle(const catalog::CatalogSnapshot& present, const connection::Connections& connections,
                                  const Definition& sink, const Definition& source, std::int64_t now_ms);
// Returns the text of each circle that this sink or source is part of.
std::vector<std::string> warnings_of_circles(const catalog::CatalogSnapshot& present,
                                             const connection::Connections& connections, const Definition& connector,
                                             std::int64_t now_ms);

// Whether the stream's DEDUP KEY drops an event that comes back from this sink's target.
bool drops_returning_events(const record::Stream& stream, const Definition& sink);
// Whether this sink could have to wait because of a circle. If so, it sends CheckCircle before it writes.
bool may_wait_in_circle(const Definition& sink, connection::Kind to);
// Answers a sink's CheckCircle. `sources` must include all sources that could fill the sink's stream.
message::CircleState state_in_circle(const catalog::CatalogSnapshot& present,
                                     const connection::Connections& connections, const Definition& sink,
                                     std::span<const Definition> sources);

struct TopicCopyEnd {
    static constexpr std::string_view prefix = "copied.";  // `name` is this prefix and the stream's packed id
    std::string name;
    Revised object;

    // Returns nothing unless the topic is still closed to writers. `committed` must be at or after the last entry that
    // the topic's mirror has stored.
    static std::optional<TopicCopyEnd> of(const catalog::CatalogSnapshot& present, const std::string& topic,
                                          LogIndex committed);
};
// Returns a warning if the sink will skip records because they were mirrored from its own target.
std::vector<std::string> warnings_of_copy_end(const catalog::CatalogSnapshot& present,
                                              const connection::Connections& connections, const Definition& sink);

}  // namespace weir::connect
