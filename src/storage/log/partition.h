// A partition's segments: Kafka batches one after the other in files, with a sparse offset and time index beside each.
//
//   <dir>/<base offset, 20 digits>.log    batches as the log's entries have them
//   <dir>/<base offset, 20 digits>.idx    40-byte entries, one each index_interval bytes of log or so, little-endian:
//         base_offset i64 | position u64 | min_time i64 | max_time i64 | bytes u32 | crc u32
//         An entry covers `bytes` of the log from its position, up to the next entry's; min and max are the least and
//         greatest record timestamp in it (a batch's base time is only its first). crc: CRC-32C of the 36 bytes before.
// A segment that was rewritten without some records (rewrite.h) has a longer name (segment_file.h). Its batches still
// cover all offsets, one after the other, but may have fewer records than offsets, or none. So may the batches of
// a mirrored Kafka topic, in any segment.
// The index comes with its first entry, may lag behind the log, and is only an aid: a reader uses the entries that
// check and scans what they do not cover. The checkpoint decides what exists: open() cuts files to the lengths it names
// and removes files of these names that it does not know. Log bytes after a cut are the same again, because they are a
// function of the entries that are replayed. Owner of PartitionLog: the apply thread. Readers open the files by
// themselves (PartitionReader), in any thread or process.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "log/offset_range.h"
#include "log/segment_file.h"
#include "log/unsynced.h"
#include "os/disk.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::log {

struct SegmentState {
    std::int64_t base_offset = 0;
    std::uint64_t log_bytes = 0;
    std::uint64_t index_bytes = 0;
    std::int64_t min_time_ms = INT64_MAX, max_time_ms = INT64_MIN;  // over its records
    std::int64_t last_append_ms = 0;                                // latest append time of its batches (retention)
    std::int64_t first_append_ms = 0;                               // append time of its first batch (roll by age)
    // All 0, unless it was rewritten.
    std::int64_t end_offset = 0;
    std::uint64_t generation = 0;
    std::int64_t records = 0;
    std::int64_t saved_bytes = 0;  // record::saved_bytes_of() its batches
    std::int64_t gaps = 0;         // that its batches were appended with; 0 after a rewrite
    SegmentName name() const { return {base_offset, end_offset, generation}; }
    // Its size if the server had compressed no batch.
    std::uint64_t plain_bytes() const { return log_bytes + static_cast<std::uint64_t>(saved_bytes); }
};

inline std::uint64_t plain_bytes_of(const std::vector<log::SegmentState>& segments) {
    std::uint64_t bytes = 0;
    for (const log::SegmentState& segment : segments)
        bytes += segment.plain_bytes();
    return bytes;
}

// What one Remove or Compact takes out of a partition.
struct Removal {
    std::uint64_t number = 0;  // counts from 1 in each partition
    LogIndex index;
    std::vector<OffsetRange> offsets;                        // of a Remove
    std::int64_t compacted_below = 0, tombstones_below = 0;  // of a Compact
    bool is_compaction() const { return compacted_below > 0; }
};

// All but `waiting` follows from the log alone.
struct RewriteState {
    std::int64_t sealed_below = 0;  // the end at the last Remove or Compact.
    // The segments below that, as the log states them. Each node rewrites its files when it has time, so whatever
    // replicas must agree on goes by these.
    std::vector<SegmentState> stated;
    std::uint64_t removals = 0;
    std::vector<Removal> waiting;  // for this node's rewrite, oldest first
    // The partition was compacted up to this offset by this entry. Its tombstones expire from then on.
    struct Mark {
        std::int64_t offset = 0, append_ms = 0;
        LogIndex index;
    };
    std::int64_t compacted_below = 0;
    Mark expiring, expired;
};

// The part of the last segment that has no index entry yet, from `position` to the segment's end.
struct OpenIndexRange {
    std::int64_t base_offset = 0;
    std::uint64_t position = 0;
    std::int64_t min_time_ms = INT64_MAX, max_time_ms = INT64_MIN;
};

// What a checkpoint remembers of a partition.
struct PartitionState {
    std::int64_t start_offset = 0;  // log start: records below are gone
    std::int64_t end_offset = 0;
    // Ascending; dense: each begins where the one before ends, the last one ends at end_offset; none is empty. There
    // are none before the first append and after all was cut: start_offset == end_offset then, and the next segment
    // begins there.
    std::vector<SegmentState> segments;
    OpenIndexRange open_index;
    RewriteState rewrites = {};
    std::int64_t appended_gaps_below = 0;  // the end of the last batch that was appended with gaps
    std::int64_t gaps_below() const { return std::max(appended_gaps_below, rewrites.sealed_below); }
    bool has_open_segment() const { return !segments.empty() && segments.back().base_offset >= rewrites.sealed_below; }
    std::int64_t end_of(std::size_t segment) const {
        return segment + 1 < segments.size() ? segments[segment + 1].base_offset : end_offset;
    }
    // All of them: the same on every replica. They describe no files, so their log_bytes are their plain_bytes().
    std::vector<SegmentState> stated_segments() const;
    std::int64_t removed() const;  // gaps from the start on; a later Trim makes it too few
    std::string encode() const;
    static Result<PartitionState> decode(std::string_view bytes);  // corrupt
};

// Where segments end decides what retention can cut, so replicas of one log must agree on segment_bytes and segment_ms.
struct PartitionOptions {
    std::uint64_t segment_bytes = 128ull << 20;  // as SegmentState::plain_bytes() counts
    // A batch begins a new segment when it is appended this long or longer after the open segment's first batch: append
    // times of the entries, no clock, and independent of when flush() runs. Less than 1 counts as 1.
    std::int64_t segment_ms = INT64_MAX;
    std::uint32_t index_interval = 32u << 10;
    // A segment of this size also ends once it has a sixteenth as many offsets as those before it. So a partition of
    // any size can be cut in small steps, and still has few files.
    std::uint64_t small_segment_bytes = UINT64_MAX;
    // While this is true, write-back is held, up to a bound, so that the write-ahead log has the disk. Null: never.
    const std::atomic<bool>* is_log_busy = nullptr;
};

class PartitionLog {
  public:
    // Makes `dir` real up to `state`: cuts, removes what is not listed. The folder itself comes with the first segment.
    // If another node `can_heal`, a sealed segment that is cut or missing is only reported to `disk`.
    // Errors: corrupt (a file is shorter than listed), io.
    static Result<std::unique_ptr<PartitionLog>> open(os::Disk& disk, std::string dir, const PartitionState& state,
                                                      PartitionOptions options, bool can_heal = false);
    // The same where `dir` is known not to be there: asks nothing of the disk. `state` lists no segment.
    static std::unique_ptr<PartitionLog> begin(os::Disk& disk, std::string dir, const PartitionState& state,
                                               PartitionOptions options);

    // Queues one whole batch (offsets set; base = end_offset()). The bytes must stay valid until a flush() succeeds.
    // It covers `count` offsets, of which `gaps` have no record. Those need format 7.
    // Errors (nothing is queued): invalid_argument (not base = end_offset(), no records, not a batch), too_large.
    Status append(std::string_view batch, std::int64_t base_offset, std::int32_t count, std::int64_t min_time_ms,
                  std::int64_t max_time_ms, std::int64_t append_ms, std::int32_t gaps = 0);
    // Gives a partition that has never had a batch its first offset.
    void begin_at(std::int64_t offset);
    // Writes what is queued (page cache), one gathered write a segment and one for its index. On an error (disk_full,
    // io) nothing of it counts: state() is as before and the queue is kept, so that a later flush() tries the whole of
    // it again.
    Status flush();
    // For what is appended from here on. Flush before: what is queued is cut when it is written.
    void set_options(const PartitionOptions& options);
    // fdatasync of what was flushed since the last sync; new files' folder too.
    Status sync() { return take_unsynced().sync(disk_); }
    std::int64_t start_offset() const { return state_.start_offset; }
    std::int64_t end_offset() const { return end_offset_; }  // what is queued included
    std::uint64_t bytes() const { return bytes_; }           // plain_bytes() of all segments, as of the last flush()
    const PartitionState& state() const { return state_; }   // as of the last flush()
    // What a checkpoint of state() must sync. The files are open until then: how many, and to let go of them here. The
    // next flush() opens what it needs again.
    Unsynced take_unsynced();
    std::size_t unsynced_files() const { return unsynced_.files.size(); }
    // Moves the log start to `offset` (never back, never beyond the end) and returns the paths of segments that lie
    // wholly below it; the caller unlinks them after the next checkpoint. At end_offset() the last segment goes too:
    // the next append begins a new one at that offset, whose name no path returned here ever has. Flush before: while
    // batches are queued the start goes no further than the last flush()'s end and the last segment stays, so where
    // segments begin would depend on when flush() ran.
    std::vector<std::string> advance_start(std::int64_t offset);
    // Removes all records, and skips one offset, so that a reader at the old end is out of range. Flush before.
    // Returns paths, as advance_start() does.
    std::vector<std::string> restart();
    // The offset below which retention may cut: the end of the last segment of those at the front whose records' append
    // times are all before `append_ms` (end_offset() when that is all of them); start_offset() when there is none. What
    // is queued does not count.
    std::int64_t offset_before(std::int64_t append_ms) const;
    // The next append begins a new segment. Flush before. Errors: as flush().
    Status seal();
    RewriteState& rewrites() { return state_.rewrites; }
    // A rewritten segment takes the place of those with its offsets. Returns paths, as advance_start() does.
    std::vector<std::string> adopt(const SegmentState& rewritten);

  private:
    struct Queued {
        std::string_view batch;
        std::int64_t base_offset, min_time_ms, max_time_ms, append_ms, end_offset, gaps;
    };
    struct Tail;

    PartitionLog(os::Disk& disk, std::string dir, const PartitionState& state, PartitionOptions options);
    Status make_real(bool can_heal);
    Status cut_segment(const SegmentState& segment, bool is_compressed);
    void give_up(const SegmentState& segment, std::vector<std::string>& paths);
    Result<Tail> open_last();
    Result<Tail> make_segment(std::int64_t base_offset);
    Status write(Tail& tail);

    os::Disk& disk_;
    const std::string dir_;
    PartitionState state_;
    PartitionOptions options_;
    std::int64_t end_offset_ = state_.end_offset;
    std::uint64_t bytes_ = plain_bytes_of(state_.segments);
    std::vector<Queued> queue_;
    std::shared_ptr<os::File> log_, index_;  // of the last segment, from a flush() to the next take_unsynced()
    std::uint64_t hinted_bytes_ = 0;
    bool has_folder_ = !state_.segments.empty();  // for certain
    Unsynced unsynced_;
};

struct HiddenRecords;

// Where a reader may read up to: written with the applied index, so that one read sees one index.
struct ReadBound {
    std::int64_t start_offset = 0;
    std::int64_t end_offset = 0;
    std::int64_t last_segment = 0;  // base offset of the segment that holds the end
    std::uint64_t last_bytes = 0;   // its length at that index. Without an open segment: end_offset, and 0
    // Set: exactly this generation of last_segment is read. Else the newest that the folder has of each segment.
    std::optional<std::uint64_t> generation = std::nullopt;
    std::shared_ptr<const HiddenRecords> hidden = nullptr;  // readers see gaps in their places (hidden_records.h)
    SegmentName last_name() const { return {last_segment, generation > 0U ? end_offset : 0, generation.value_or(0)}; }
};
ReadBound read_bound(const PartitionState& state);
ReadBound segment_bound(const PartitionState& state, std::size_t segment);  // of a partition that has only this one

struct ReadRange {
    std::int64_t from_offset = 0;
    std::int64_t to_offset = INT64_MAX;                             // exclusive
    std::int64_t min_time_ms = INT64_MIN, max_time_ms = INT64_MAX;  // inclusive; batches wholly outside may be skipped
    bool aside = false;                         // leaves the page cache as it is (os::File::read_aside)
    std::size_t block_bytes = 1 * limits::mib;  // read at once, and kept; more where a batch is larger
    bool reports_damage = true;                 // to os::Disk::report_damage()
    std::vector<char>* buffer = nullptr;        // for the blocks, and outlives the reader; null: it has its own
};

// Reads batches in offset order; one object a scan. Uses pread in blocks; each batch it yields has at
// least 64 readable bytes behind it. Checks each batch's CRC the first time it is read when `check_crc`.
class PartitionReader {
  public:
    static Result<std::unique_ptr<PartitionReader>> open(os::Disk& disk, std::string dir, const ReadBound& bound,
                                                         const ReadRange& range, bool check_crc);
    virtual ~PartitionReader() = default;
    // The next batch that may hold records of the range; nullopt at the end. The view is valid until the next call.
    // Errors: corrupt (file, position), io, not_found with ENOENT (a segment was unlinked: the read was too slow, or
    // somebody deleted it). After an error the reader is at its end.
    virtual Result<std::optional<std::string_view>> next() = 0;
    // Where the batch lies that next() has just returned. It has no file if records of it are hidden.
    virtual os::FilePart place_of(std::string_view batch) const = 0;
};

// The open range ends at `end` of the log: it becomes one more of an index's `entries`.
void close_index_range(OpenIndexRange& range, std::uint64_t end, std::string& entries);
// Checks the first `bytes` of an index against the checksums of its entries. Errors: corrupt, not_found, io.
Status check_index(os::Disk& disk, const std::string& path, std::uint64_t bytes);
// `segment`, here and below, is the bound of a partition that has only that segment. The intact entries of its index.
Result<std::vector<OpenIndexRange>> indexed_ranges(os::Disk& disk, const std::string& dir, const ReadBound& segment);
// Writes the first `bytes` of its index again, in place, so apply may append meanwhile. Errors: as PartitionReader.
Status rebuild_index(os::Disk& disk, const std::string& dir, ReadBound segment, std::uint64_t bytes,
                     std::uint32_t index_interval = PartitionOptions().index_interval);

// The value of the record at `offset`; nullopt: it is not there any more. Errors: as PartitionReader.
Result<std::optional<std::string>> read_value(os::Disk& disk, const std::string& dir, const ReadBound& bound,
                                              std::int64_t offset);

}  // namespace weir::log
