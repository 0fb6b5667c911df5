// Finding a stream's events by their ids, in files alone: for queries, which run beside the flow and never ask the
// index that admission owns.
//
// Dedup forgets an id with its bucket; its event stays in the log for as long as RETAIN says. So runs whose buckets
// have expired are kept as past runs until retention has taken the last event of theirs. They cost no memory, and about
// 27 bytes of disk an event. Nobody is a duplicate of what only a past run holds.
//
// A past run is told by a RunState like any other. Its `bucket` is a millisecond, whatever WITHIN and RETAIN become:
// the last one in which an event of it can have been appended.
#pragma once

#include "base/result.h"
#include "dedup/run.h"
#include "os/disk.h"
#include "record/fingerprint.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::dedup {

// A run as a past one: its bucket, of this WITHIN, has expired.
RunState past_run(const RunState& run, std::int64_t within_ms);
// Which past runs the checkpoint should merge into one; empty: none. RETAIN cuts the log at its 16ths, so what was
// appended in one of them may be one run: there are a few dozen, however short WITHIN is, and an id is written once
// more or a few times. One group at a time, and none of millions of ids: a checkpoint that takes long holds up ingest.
std::vector<RunState> plan_past_merge(const std::vector<RunState>& past, std::int64_t retain_ms);
// The run that merging them gives.
RunState merged_past_run(const std::vector<RunState>& group, std::uint64_t number);

// What can be found: every id of the events at these offsets is in one of these runs.
struct KnownIds {
    struct Offsets {
        std::int64_t from = 0, to = 0;  // `to` is exclusive
    };
    std::vector<RunState> runs;       // past ones among them; what their buckets mean is not told
    std::vector<Offsets> partitions;  // one a partition; none: nothing is known yet
    std::string encode() const;
    static Result<KnownIds> decode(std::string_view bytes);  // corrupt
};

// Looks up in runs, which it opens when it needs them and keeps open. Owner: one thread.
class IdFinder {
  public:
    // `disk` outlives this object; `dir` is the folder of the runs.
    IdFinder(os::Disk& disk, std::string dir, std::vector<RunState> runs)
        : disk_(disk), dir_(std::move(dir)), states_(std::move(runs)) {}
    // How many pages of 4 KiB a look-up of so many ids reads, at most.
    std::uint64_t pages_for(std::size_t ids) const;
    // The places of all events with one of `ids`, ascending by partition and offset. Errors: not_found (a run has been
    // removed since the list was made: nothing is known any more), corrupt, io.
    Result<std::vector<Place>> find(std::vector<record::Fingerprint> ids);

  private:
    os::Disk& disk_;
    std::string dir_;
    std::vector<RunState> states_;
    std::vector<RunPtr> runs_;  // as far as they are open
};

}  // namespace weir::dedup
