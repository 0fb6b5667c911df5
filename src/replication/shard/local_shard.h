// A shard on this node, put together: inboxes, threads and the state machines of replica/ and apply/.
//
//   door -> [inbox: queue 1] -> admission -> raft loop -> flusher -> raft loop -> door's completion
//                                                                            `-> [inbox: queue 2] -> apply ->
//                                                                            checkpoint
#pragma once

#include "base/clock.h"
#include "base/format.h"
#include "base/limits.h"
#include "base/result.h"
#include "consensus/group.h"
#include "definitions/definitions.h"
#include "definitions/disk_shortfall.h"
#include "definitions/last_removal.h"
#include "log/history.h"
#include "log/wal.h"
#include "obs/metrics.h"
#include "os/disk.h"
#include "replica/raft_loop.h"
#include "shard/archive_state.h"
#include "shard/copy.h"
#include "shard/handle.h"
#include "shard/scrub_state.h"
#include "stream/state_store.h"

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::shard {

constexpr std::array event_results{"stored", "duplicate", "dead_lettered", "refused"};
using EventCounts = std::array<std::uint64_t, event_results.size()>;

// What a shard that several nodes keep needs of its node, and tells it. Callbacks run on the shard's threads.
struct Replication {
    std::string self;            // this node's address among the members
    std::uint64_t wal_keep = 0;  // log that is kept for nodes that come back
    replica::PeerLinks peers;
    std::function<Status(std::uint64_t incarnation)> check_log;  // before anything is written; 0: there is no log
    // The outcome of requests that this process, known by `start`, sent to a leader; and, after those of earlier terms,
    // that an entry of a new term was applied.
    std::uint64_t start = 0;
    std::function<void(const log::Relayed&, LogIndex, const Status&)> relayed;
    std::function<void(Term)> term_applied;
    std::function<void(ObjectId)> view_built;  // here; the node decides when the entry "view live" is due
    // Apply met damaged files and has ended: the node needs a copy. Null: the process ends, as a single node's does.
    std::function<void(const Error&)> damaged;
    // For the scrub: the other nodes that serve now; and that only a copy can heal this node, until that begins.
    std::function<std::vector<AskSender>()> senders = nullptr;
    std::function<void(const std::string& why)> needs_copy = nullptr;
    std::string name = {};  // of this node
};

struct LocalShardOptions {
    ShardId shard;
    std::string data_dir;  // <data>
    std::size_t dedup_memory = 128u << 20;
    std::uint64_t views_cache_bytes = limits::views_cache_bytes;
    std::size_t memory_bytes = 0;  // of this process: see os/free_memory.h; 0: any
    std::uint64_t apply_lag_bytes = 1ull << 30;
    std::size_t inbox_bytes_max = limits::inbox_bytes_max;              // queue 1
    std::size_t apply_queue_bytes_max = limits::apply_queue_bytes_max;  // queue 2
    std::int64_t checkpoint_every_us = 5'000'000;
    bool defers_rows = false;                           // see apply::Applier::defer_rows()
    std::uint64_t sqlite_log_bytes_max = 256ull << 20;  // above: hold_readers until the log is reset
    std::uint64_t disk_reserve_bytes = 96ull << 20;
    log::WalOptions wal;
    std::uint64_t state_map_bytes = 64ull << 30;
    std::size_t log_files_max = 4'096;  // open at once between two checkpoints
    std::uint64_t incarnation = 1;
    std::uint64_t seed = 1;
    record::FingerprintKey fingerprint_key;
    std::optional<Replication> replication = std::nullopt;  // nullopt: this node is alone
    std::function<void(bool)>
        hold_readers;  // SQLite's log is too long: new queries wait; on the apply thread; may be empty
    std::optional<Format> raises_format_to = {};       // before it is ready; a cluster's controller decides that itself
    std::function<Status(Format)> before_format = {};  // see replica::Flusher::Outputs
    bool scrubs = false;
    std::string probe_file = {};                 // see DiskWatch::probe(); "": an idle disk is not watched
    std::function<Status()> heal_identity = {};  // a scrub calls it
    std::uint64_t archive_wal_bytes = 0;         // log that is kept until the archive has it; 0: there is no archive
    std::int64_t archive_keep_ms = 0;
    bool expires = true;  // see replica::AdmissionOptions
};

class LocalShard : public shard::Handle {
  public:
    // Opens the shard; start() starts its threads, then it answers `recovering` until ready(). `on_definitions` is
    // called on the apply thread whenever a definition changed, first when everything is recovered. Errors: corrupt,
    // io, disk_full.
    static Result<std::unique_ptr<LocalShard>> open(
        LocalShardOptions options, os::Disk& disk, Clock& clock, obs::Metrics& metrics,
        std::function<void(std::shared_ptr<const apply::Definitions>)> on_definitions);
    virtual void start() = 0;
    // Refuses what comes, waits for what is in flight, checkpoints, joins. Doors are stopped before.
    virtual void stop() = 0;
    // A consensus message of a peer. False: dropped, as this node is behind with writing; the peer sends it again.
    virtual bool receive(consensus::NodeId from, std::string&& message) = 0;
    virtual void tell(replica::RaftMessage&& message) = 0;  // to the raft loop; any thread
    virtual const replica::RaftLoop& raft() const = 0;      // for what any thread may ask of it
    virtual void others_applied(LogIndex index) = 0;        // see replica::AdmissionBoard
    virtual Format format() const = 0;                      // in force, as of what it shows
    virtual LogIndex checkpointed() const = 0;              // a start never goes back before it
    virtual std::uint64_t logged_bytes() const = 0;         // written to the WAL since the start
    virtual std::uint64_t plain_logged_bytes() const = 0;   // the same before batches were compressed
    virtual EventCounts applied_events() const = 0;         // since the start
    virtual bool can_read() const = 0;                      // it shows at least what it showed before the start
    virtual std::int64_t last_append_ms() const = 0;        // of what it shows; 0: nothing was appended
    virtual std::string trouble() const = 0;                // why another node should lead if one can; "": none
    virtual log::History history() const = 0;
    virtual apply::LastRemoval last_removal(ObjectId relation) const = 0;
    virtual std::uint64_t spared_bytes(ObjectId stream) const = 0;  // see apply::Applier
    // See Scrubber.
    virtual void scrub(ScrubAsk why) = 0;
    virtual void suspect(const Error& error) = 0;
    virtual ScrubState scrub_state() const = 0;
    // This node's own uploads to the archive. Setting the state releases the log up to its `uploaded`.
    virtual void set_archive_state(ArchiveState state) = 0;
    virtual ArchiveState archive_state() const = 0;
    virtual std::int64_t archive_expired_ms() const = 0;  // see replica::AdmissionBoard
    // In a cluster, the leader cuts streams with MIN by the shortfalls that all voters report. Any thread.
    virtual apply::DiskShortfall disk_shortfall() const = 0;
    virtual void set_voters_disks(std::vector<apply::VoterDisk> voters) = 0;
    // Returns the last entry for which is_drop_by_user() is true, among those written since the start; 0 if none.
    virtual LogIndex last_drop() const = 0;
};

}  // namespace weir::shard
