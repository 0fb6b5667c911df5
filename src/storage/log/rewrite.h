// Writes sealed segments of a partition again, without the records that a Remove or a Compact takes out.
//
// Offsets never change. A batch that loses records keeps its range of offsets. If it loses all of them, the batch
// before it gets that range too, or an empty batch if it is the first of its segment. So a Kafka consumer always
// advances. Segments that the log has merged (RewriteState::stated) become one file.
//
// A new file has a new name, with the number of the last removal as its generation. Readers prefer it as soon as it is
// there. It counts once a checkpoint lists it (PartitionLog::adopt); until then a start removes it, and the rewrite is
// done again. Owner: one thread at a time.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "log/journal.h"
#include "log/partition.h"
#include "os/disk.h"
#include "record/batch.h"
#include "record/fingerprint.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace weir::log {

struct RewriteOptions {
    std::uint32_t index_interval = PartitionOptions().index_interval;
    std::size_t key_bytes_max = 32 * limits::mib;  // in memory. More keys are sorted in a scratch file
    record::FingerprintKey hash_key = {};
    std::uint64_t step_bytes = 256 * limits::mib;           // a step ends once it has replaced so much
    std::uint64_t free_bytes_min = 0;                       // that it leaves on the disk
    std::shared_ptr<const HiddenRecords> hidden = nullptr;  // these go as well, unless it is a compaction
};

class Rewrite {
  public:
    using GoOn = std::function<Status()>;

    // Takes the first removals that wait, as long as they are of one kind. There must be one.
    Rewrite(std::string dir, PartitionState state, RewriteOptions options);

    // Writes the next segments, durably. They ascend, so a tombstone never goes before the older versions of its key.
    // Beside its keys, a compaction takes a bit of memory for each record. It reads the partition at most twice.
    // Errors, after which this object is of no use: corrupt, not_found, disk_full, io, and those of `go_on`.
    Result<std::vector<SegmentState>> step(os::Disk& disk, const GoOn& go_on);
    bool is_done() const { return next_ == end_; }
    const Removal& removal() const { return removal_; }  // all in one: the last number, and the first index
    // The size of the segment, or of the sorted keys, that did not fit above RewriteOptions::free_bytes_min. 0: no step
    // has failed for that.
    std::uint64_t room_wanted() const { return room_wanted_; }

  private:
    using OnBatch = std::function<Status(const record::BatchView&)>;
    Status read(os::Disk& disk, std::size_t segment, const GoOn& go_on, const OnBatch& on_batch) const;
    Status find_outdated(os::Disk& disk, const GoOn& go_on);
    Status find_hidden(os::Disk& disk, const GoOn& go_on);
    bool is_removed(std::int64_t from, std::int64_t to) const;  // any of these offsets
    bool loses_records(std::size_t segment) const;
    Result<SegmentState> write(os::Disk& disk, std::size_t first, std::size_t end, const GoOn& go_on);

    const std::string dir_;
    const PartitionState state_;
    const RewriteOptions options_;
    Removal removal_;
    std::size_t next_ = 0, end_ = 0;          // of state_.segments
    std::vector<std::size_t> first_records_;  // of a compaction: by segment, its place in outdated_; then the end
    std::vector<bool> outdated_;              // by record
    std::uint64_t room_wanted_ = 0;
    bool has_found_hidden_ = false;
};

struct PartitionFiles {
    std::string dir;
    ReadBound bound;
};
// Writes the sealed files of a journal again, durably, so that they do not grow with the events that compaction has
// removed. Ticks go. Records in a row that have no event left become one, with the index and the time of the last, and
// with one batch for each partition. So the journal still covers all offsets, and the cursors of events stay the same.
// The last record of each partition stays, because it tells since when the partition is idle.
// Errors: as Rewrite::step().
Result<JournalState> thin_journal(os::Disk& disk, const std::string& dir, JournalState state,
                                  const std::vector<PartitionFiles>& partitions, const Rewrite::GoOn& go_on);

}  // namespace weir::log
