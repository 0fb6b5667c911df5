// The trace of derived events: which event of which stream each one was made from. It is part of their journal record.
//
//   lane: source stream | source partition | partition | bytes of runs | runs
//   run:  offset | source offset | count
//
// All are varints. Partitions and offsets are signed, and each offset counts from the end of the lane's last run. The
// bytes do not depend on the order in which lanes take turns, so they are equal on all nodes.
#pragma once

#include "base/ids.h"
#include "base/result.h"

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace weir::log {

struct OriginLane {
    ObjectId source;
    PartitionNo source_partition = 0;
    PartitionNo partition = 0;  // of the derived events, or that of dead letters
    auto operator<=>(const OriginLane&) const = default;
};

// The derived event at `offset + i` was made from the event at `source_offset + i`.
struct OriginRun {
    std::int64_t offset = 0, source_offset = 0, count = 0;
    bool operator==(const OriginRun&) const = default;
};

class OriginWriter {
  public:
    void add(const OriginLane& lane, std::int64_t offset, std::int64_t source_offset);
    std::string take();  // empty if nothing was added

  private:
    struct Runs {
        std::string bytes;
        OriginRun written, open;
        void end_run();
    };
    std::map<OriginLane, Runs> lanes_;
};

// Errors: corrupt, and those of `on_run`.
Status read_origins(std::string_view bytes, const std::function<Status(const OriginLane&, const OriginRun&)>& on_run);

}  // namespace weir::log
