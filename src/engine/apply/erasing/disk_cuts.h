// Retention by the disk's free space, for streams with MIN and for the expired events that sinks hold. Private to the
// room.
//
// Each node measures its own shortfall, and the leader proposes Retain entries for the oldest segments of all such
// streams, as CutRules says (cut_rules.h). Every node applies those alike, whatever its disk has.
//
// Owner: the apply thread.
#pragma once

#include "apply/applier.h"
#include "apply/cut_rules.h"
#include "apply/disk_space.h"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace weir::apply {

class Applier::DiskCuts {
  public:
    struct Parts {  // of the applier, which outlives this
        const ApplyOptions& options;
        os::Disk& disk;
        const DiskSpace& disk_space;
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
    void observe(const std::vector<VoterDisk>& voters);
    std::vector<DiskCut> due(std::int64_t now_ms);

    // Returns the entry as it may be applied now: no cut for the disk reaches beyond MIN.
    log::Retain within_min(log::Retain retain) const;
    void note_cut(Stream& stream, PartitionNo partition, std::int64_t offset);  // before its start moves there
    // The same for a cut by RETAIN. It was for the disk if it takes events that a sink has not written.
    void note_expiry(Stream& stream, PartitionNo partition, std::int64_t offset);
    void note_removed(const std::vector<std::string>& paths);  // they are about to be unlinked

  private:
    // The files that one entry has removed. Their space counts as free, although the disk does not show it yet.
    struct Removed {
        LogIndex index;
        std::uint64_t bytes = 0, linked_bytes = 0;  // linked files take space until all `copies` are gone
        std::vector<std::string> copies = {};       // the backups, scrubs and copies that were running then
    };

    struct Segment {
        const Stream* stream = nullptr;
        PartitionNo partition = 0;
        log::SegmentState state;
        bool is_held = false;  // by a lossless sink
    };

    void note_freed(Stream& stream, PartitionNo partition, std::int64_t offset);
    std::uint64_t removed_bytes();
    std::vector<std::string> list_copies() const;
    CutRules::Own measure_own(bool with_stored_bytes);
    std::uint64_t measure_segments();
    std::vector<Segment> cuttable_segments(std::int64_t now_ms) const;  // the oldest first
    std::uint64_t stored_bytes(const Segment& segment) const;
    std::vector<DiskCut> cuts_of(const std::vector<Segment>& segments, const std::vector<std::size_t>& chosen) const;
    void log_cut(const record::Stream& stream);

    const Parts parts_;
    std::deque<Removed> removed_;
    // The sizes on disk of the older segments, by stream, partition, base offset and generation. Empty unless a disk is
    // short.
    std::map<std::tuple<ObjectId, PartitionNo, std::int64_t, std::uint64_t>, std::uint64_t> settled_;
    LogIndex last_cut_;
    ObjectId last_cut_stream_;
    CutRules rules_;
    std::optional<CutReason> proposed_for_;  // the reason for this node's last proposal
    std::int64_t proposed_us_ = 0, next_proposal_us_ = 0, looked_us_ = INT64_MIN / 2;
};

}  // namespace weir::apply
