// What sinks keep from expiring. It follows from their catalog objects (connect/detail/model.h), so every node
// finds the same, also while a sink is paused or cannot run.
#pragma once

#include "base/ids.h"
#include "definitions/catalog_kind.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::apply {

// A lossless sink that retention waits for.
struct HoldingSink {
    std::string name, id, epoch;
    ObjectId stream;
    std::vector<std::int64_t> offsets;  // for each partition, the first offset that the sink has not written
    std::int64_t held_bytes_max = 0;
};
std::vector<HoldingSink> holding_sinks(const ObjectMap& objects);

// What all lossless sinks of one stream need together.
struct StreamHold {
    std::vector<std::int64_t> offsets = {};  // by partition, the first offset that a sink lacks; 0 if absent
    std::string sink = {};                   // the one that is furthest behind
    std::int64_t held_bytes_max = 0;         // its MAX HELD; 0: it has none

    // The held bytes at which the stream takes no more events. They may use as much of the disk as is still free, so
    // other streams keep about half of the room that there was when the sink fell behind.
    std::uint64_t limit_bytes(std::uint64_t free_bytes) const;
};
using StreamHolds = std::map<ObjectId, StreamHold>;

StreamHolds stream_holds(const ObjectMap& objects);

// What the other sinks of each stream need, as StreamHold::offsets. Only RETAIN waits for them: MAX, MIN and a disk
// that is about to fill do not, so they never stop a sender.
using Backlogs = std::map<ObjectId, std::vector<std::int64_t>>;
Backlogs sink_backlogs(const ObjectMap& objects);

// The sinks of views and tables, by the relation's name in lower case. Each number is the last entry whose held rows a
// sink has written (flow/held_rows.h), and they ascend.
using KeyedSinks = std::map<std::string, std::vector<std::int64_t>>;
KeyedSinks keyed_sinks(const ObjectMap& objects);

// Lowers `needed` so that it also has what `other` needs.
void add_needed_offsets(std::vector<std::int64_t>& needed, const std::vector<std::int64_t>& other);
// Whether `needed` has one of the partition's events below `end`.
bool needs_offsets_below(const std::vector<std::int64_t>& needed, PartitionNo partition, std::int64_t end);

}  // namespace weir::apply
