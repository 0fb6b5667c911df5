// A node's background work on its own files: writes column files, and compresses sealed segments. Neither changes an
// answer, so each node does it alone and when it has time. It reads the shard as a query does, and nothing waits for
// it.
//
// It leaves a segment as it is if the leader has already compressed its batches. A busy stream that nobody reads gets
// no tails (scan/column_file.h), because its full files would replace them unread.
#pragma once

#include "base/clock.h"
#include "base/ids.h"
#include "base/result.h"
#include "os/disk.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

namespace weir::apply {
struct Definitions;
}

namespace weir::query {

struct CompactorOptions {
    struct Shard {
        bool has_time = false;  // it has recovered, and apply is not behind
        LogIndex visible, checkpointed;
        std::uint64_t logged_bytes = 0;                                   // by ingest, since the start
        std::shared_ptr<const apply::Definitions> definitions = nullptr;  // null: there are none
    };
    std::string shard_dir;
    std::function<Shard()> shard;                 // called on the compactor's threads
    std::size_t threads = 1;                      // that write column files and compress segments side by side
    std::int64_t tail_events_min = 2'000;         // fewer new events of a partition are read from the log
    std::uint64_t segment_bytes_min = 64 << 10;   // smaller segments stay as they are
    std::uint64_t free_bytes_min = 384ULL << 20;  // with less room on the disk it writes nothing
};

class Compactor {
  public:
    struct Counters {
        std::atomic<std::uint64_t> column_files{0}, damaged_column_files{0}, compressed_segments{0};
    };

    // `disk` and `clock` outlive it.
    static std::unique_ptr<Compactor> make(CompactorOptions options, os::Disk& disk, Clock& clock);
    virtual ~Compactor() = default;

    virtual void start() = 0;  // its thread, which calls step() every two seconds
    virtual void stop() = 0;
    // Does some of the work that is due in each stream. True: there is more. Errors: the last one that a stream met.
    virtual Result<bool> step() = 0;
    // A query met a damaged column file: all are checked, and the damaged ones written again. Any thread.
    virtual void check_column_files() = 0;
    // A query scans it. A table's changes, and a topic without declared members, get column files only after that:
    // most are never queried, and the files would cost several times as much as storing the records. With
    // `searches_text`, its files get a word index from then on, and the present ones are written again. A scanned
    // stream also gets tails for a day, however busy it is. Any thread.
    virtual void want_column_files(ObjectId stream, bool searches_text) = 0;
    virtual const Counters& counters() const = 0;
};

// By stream, its bytes on disk less the uncompressed bytes of its segments, as of the compactor's last step.
std::map<ObjectId, std::int64_t> read_stored_differences(os::Disk& disk, const std::string& shard_dir);

}  // namespace weir::query
