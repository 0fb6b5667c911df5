// A stream's journal: what the log knows and a Kafka batch cannot hold. One record an entry that touched the stream.
//
//   <dir>/<first index, 20 digits>.jnl, or <first index>_<generation>.jnl once it was thinned (rewrite.h)
//   record: length u32 | crc u32 | index u64 | append_time i64 | definition_version u32 | kind u8 | batch count u32 |
//           {partition i32 | count u32 | base_offset i64}... | of traced events: length u32 | origins (origins.h)
//   kind: 0 data; 1 tick (no batches); 2 flush of a view: one "batch" of partition journal_view_mark and count 0, whose
//   base_offset is the view's ObjectId::packed()
//   little-endian; length counts what follows the crc, and the crc (CRC-32C) covers it.
// Indexes ascend; the records of one index (a data entry that is also a tick, say) are neighbours in one file.
// Same rules of checkpoint, cut and ownership as log/partition.h.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/unsynced.h"
#include "os/disk.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::log {

enum class JournalKind : std::uint8_t { data = 0, tick = 1, flush = 2 };
// In the place of a partition: readers of partitions pass it by, as it is none.
constexpr PartitionNo journal_view_mark = INT32_MIN;

struct JournalBatch {
    PartitionNo partition = 0;
    std::uint32_t count = 0;
    std::int64_t base_offset = 0;
};

struct JournalRecord {
    LogIndex index;
    std::int64_t append_time_ms = 0;
    std::uint32_t definition_version = 0;
    JournalKind kind = JournalKind::data;
    std::vector<JournalBatch> batches;
    std::string origins = {};  // of derived events, from format 11 on; empty: they have no trace
};

struct JournalFileState {
    LogIndex first_index;
    std::uint64_t bytes = 0;
    std::int64_t first_append_ms = 0;  // append time of its first record (roll by age)
    std::int64_t last_append_ms = 0;   // latest append time of its records (retention)
    std::uint64_t generation = 0;      // of a thinned file: the journal's sealed_through then. Or its restarted_at
};
struct JournalState {
    std::vector<JournalFileState> files;  // ascending; none is empty
    LogIndex last_index;                  // of the last record ever; 0 when there was none
    // Set by compaction. The files up to this index get no more records, and each node thins them when it has time.
    // Readers skip their ticks, so that it makes no difference to a flow how far a node has come.
    LogIndex sealed_through = LogIndex(0);
    // Set by the last REBUILD of a derived stream: its entry, and the sum of the offsets at which the partitions began
    // again. Format 11.
    LogIndex restarted_at = LogIndex(0);
    std::int64_t restart_offsets = 0;
    // Of the first record that is still there; nullopt: there is none.
    std::optional<LogIndex> first_index() const;
    std::string encode() const;
    static Result<JournalState> decode(std::string_view bytes);
};

std::string journal_path(const std::string& dir, const JournalFileState& file);

// Where files end decides what retention can cut, so replicas of one log must agree on both.
struct JournalOptions {
    std::uint64_t file_bytes = 16ull << 20;
    // A record of a new index begins a new file when it is appended this long or longer after the open file's first
    // record. Less than 1 counts as 1.
    std::int64_t file_ms = INT64_MAX;
    std::uint64_t generation = 0;  // of new files
};

class Journal {
  public:
    static Result<std::unique_ptr<Journal>> open(os::Disk& disk, const std::string& dir, const JournalState& state,
                                                 JournalOptions options = {});
    // As PartitionLog::begin().
    static std::unique_ptr<Journal> begin(os::Disk& disk, std::string dir, const JournalState& state,
                                          JournalOptions options);
    // Queued until flush(). Errors (nothing is queued): invalid_argument (an index of 0 or below the last; the last
    // index once more after advance_before() gave up its record, as its file's name may not come back), too_large.
    Status append(const JournalRecord& record);
    // For what is appended from here on. Flush before: what is queued is cut when it is written.
    void set_options(const JournalOptions& options);
    Status flush();  // page cache. On an error state() is as before, the queue is kept: a later flush() tries again
    // fdatasync of what was flushed since the last sync; new files' folder too.
    Status sync() { return take_unsynced().sync(disk_); }
    const JournalState& state() const { return state_; }  // as of the last flush()
    Unsynced take_unsynced();                             // as PartitionLog's
    std::size_t unsynced_files() const { return unsynced_.files.size(); }
    // Paths of the files at the front all of whose records were appended before `append_ms`; forgotten here, the caller
    // unlinks them after the next checkpoint. The last file may be among them: the next record begins a new one. Flush
    // before: while records are queued the last file stays.
    std::vector<std::string> advance_before(std::int64_t append_ms);
    void seal();  // the next record begins a new file. Flush before
    // Forgets all records, so that earlier indexes can be written again. Their files need a new generation in the
    // options. Flush before. Returns paths, as advance_before() does.
    std::vector<std::string> restart(LogIndex at, std::int64_t offsets);
    // The files of `thinned` take the place of those up to its sealed_through. Returns paths, as advance_before() does.
    std::vector<std::string> adopt(const JournalState& thinned);

  private:
    // Records of one index stay in one file: else two files could have one name, and an index two places.
    struct Group {
        LogIndex index;
        std::size_t end = 0;  // in queue_
        std::int64_t first_append_ms = 0, last_append_ms = 0;
    };

    Journal(os::Disk& disk, std::string dir, const JournalState& state, JournalOptions options);
    std::vector<std::string> forget_first(std::size_t count);
    bool has_open_file() const {
        return !state_.files.empty() && state_.files.back().first_index > state_.sealed_through;
    }

    os::Disk& disk_;
    const std::string dir_;
    JournalState state_;
    JournalOptions options_;
    LogIndex last_index_ = state_.last_index;  // what is queued included
    std::string queue_;                        // encoded records
    std::vector<Group> groups_;                // of the queue
    std::shared_ptr<os::File> file_;           // the last file, from a flush() to the next take_unsynced()
    bool has_folder_ = !state_.files.empty();  // for certain
    Unsynced unsynced_;
};

// Where a reader stands, so that a later one goes on there without a search through the file. No promise: where the
// file has gone meanwhile the later one searches.
struct JournalPlace {
    LogIndex file;  // its first index; 0: no place
    std::uint64_t position = 0;
    std::uint64_t generation = 0;
};

// Reads records from the first with index >= `from`, up to the journal's state (bound by files and bytes). Where
// retention took the front, that is the first record left: a journal may begin later than what the partitions hold.
class JournalReader {
  public:
    // `place` is the place() of a reader of this journal whose records before it were all of an index below `from`.
    static Result<std::unique_ptr<JournalReader>> open(os::Disk& disk, std::string dir, const JournalState& bound,
                                                       LogIndex from, JournalPlace place = {});
    JournalPlace place() const;  // of the record that next() will give
    // nullopt at the end. Errors: corrupt (file, position), io, not_found (a file was unlinked: the read was too slow);
    // after one of them the reader is at its end.
    Result<std::optional<JournalRecord>> next();

  private:
    JournalReader(os::Disk& disk, std::string dir, const JournalState& bound, LogIndex from)
        : disk_(disk), dir_(std::move(dir)), files_(bound.files), from_(from), sealed_through_(bound.sealed_through) {}
    Result<std::optional<JournalRecord>> step();
    Status open_file();
    Status fill(std::size_t wanted);
    Result<JournalRecord> decode(std::string_view body, std::uint64_t position) const;

    os::Disk& disk_;
    const std::string dir_;
    std::vector<JournalFileState> files_;
    const LogIndex from_, sealed_through_;
    std::size_t at_file_ = 0;
    std::uint64_t first_position_ = 0;  // where reading begins in the next file that is opened

    std::string path_;
    std::unique_ptr<os::File> file_;
    LogIndex last_index_;       // of the records read so far
    std::vector<char> buffer_;  // have_ bytes of the file from position_ on; at_ of them were read
    std::uint64_t position_ = 0;
    std::size_t have_ = 0, at_ = 0;
};

}  // namespace weir::log
