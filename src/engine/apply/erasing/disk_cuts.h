// Retention by the disk's free space, for streams with MIN. Private to the room.
//
// Each node measures its own shortfall. Once no majority of the voters has enough space, the leader proposes Retain
// entries for the oldest segments of all such streams. Every node applies those alike, whatever its disk has.
//
// A cut takes only a part of the shortfall, and the next one waits until its files are unlinked. So nodes that share a
// disk see each other's cuts in its free space, and need not know of each other.
//
// Owner: the apply thread.
#pragma once

#include "apply/applier.h"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::apply {

class Applier::DiskCuts {
  public:
    struct Parts {  // of the applier, which outlives this
        const ApplyOptions& options;
        os::Disk& disk;
        Clock& clock;
        const LogPosition& position;
        const std::map<ObjectId, std::unique_ptr<Stream>>& streams;
        const ObjectStore& objects;
        Unlinks& unlinks;
        CheckpointSchedule& checkpoints;
        ApplyCounters& counters;
        std::function<void(std::string)> exec_later;
    };

    explicit DiskCuts(Parts parts) : parts_(std::move(parts)) {}

    DiskShortfall measure();
    std::vector<DiskCut> due(std::vector<DiskShortfall> voters, std::int64_t now_ms);

    // Returns the entry as it may be applied now: no cut for the disk reaches beyond MIN.
    log::Retain within_min(log::Retain retain) const;
    void note_cut(Stream& stream, PartitionNo partition, std::int64_t offset);  // before its start moves there
    void note_removed(const std::vector<std::string>& paths);                   // they are about to be unlinked

  private:
    // The files that one entry has removed. Their space counts as free, although the disk does not show it yet.
    struct Removed {
        LogIndex index;
        std::uint64_t bytes = 0, linked_bytes = 0;  // linked files take space until all `copies` are gone
        std::vector<std::string> copies = {};       // the backups, scrubs and copies that were running then
    };

    std::uint64_t removed_bytes();
    std::vector<std::string> list_copies() const;
    std::vector<DiskCut> plan(std::uint64_t bytes, std::int64_t now_ms) const;

    const Parts parts_;
    std::deque<Removed> removed_;
    LogIndex last_cut_;
    bool is_cutting_ = false;
    std::int64_t next_proposal_us_ = 0;
};

}  // namespace weir::apply
