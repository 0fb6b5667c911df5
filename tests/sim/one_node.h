// One node in a simulated world: the real write-ahead log, consensus, admission, apply and SQLite on a disk that loses,
// tears and reorders what was not flushed; power cuts at any operation; one seed = one history, bit for bit.
//
// World is what outlives a process, Node is one life of it: the state machines of replica/ and apply/ with queues
// between them, driven by hand. Guard names what a test takes away to see that the simulation misses it.
#pragma once

#include "apply/applier.h"
#include "base/prng.h"
#include "log/wal.h"
#include "os/clock.h"
#include "replica/flusher.h"
#include "replica/leadership.h"
#include "replica/raft_loop.h"
#include "shard/copy_server.h"
#include "stream/state_store.h"
#include "support/lying_disk.h"
#include "support/sim_clock.h"
#include "support/sim_disk.h"
#include "support/sim_vfs.h"

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::sim {

enum class Guard {
    none,                // nothing is taken away
    wal_flush,           // the write-ahead log's fdatasync
    segment_flush,       // the checkpoint's fdatasync of segments ...
    journal_flush,       // ... of journals
    run_flush,           // ... of dedup runs
    sqlite_flush,        // ... of SQLite's log
    state_flush,         // ... of the state store
    folder_flush,        // names of new files: fdatasync of folders
    files_before_state,  // the state store is committed after the files are synced
    state_before_cut,    // the write-ahead log is cut after the state store is committed
    flush_before_answer,
    ids_above_the_runs,        // recovery tells admission the ids that no run holds yet
    ids_in_the_runs,           // a checkpoint hands its runs to admission
    checkpoint_before_unlink,  // a run's file goes after a checkpoint that does not list it
    unlink,                    // run files that nothing lists are removed
};

constexpr const char* data_dir = "d";
constexpr const char* wal_dir = "d/wal";
constexpr const char* shard_dir = "d/shards/0";
constexpr log::WalOptions small_wal{.file_bytes = 64 * 1024, .wal_bytes = 256 * 1024};

// What was committed, as first told by any node.
struct CommittedLog {
    std::map<std::uint64_t, std::string> commands;  // index -> entry bytes
    std::map<std::uint64_t, Term> terms;            // of consensus' own entries too
    LogIndex end() const { return LogIndex(terms.empty() ? 0 : terms.rbegin()->first); }
};

// What makes a node one of several.
struct Seat {
    std::string address;  // among the members
    std::uint64_t keep_bytes = 0;
    replica::PeerLinks peers;
    std::function<void(ObjectId)> view_built;
    std::function<void()> applied;  // after each entry
};

struct World {
    Prng prng;
    os::SimClock clock;
    os::SimDisk real_disk;
    test::LyingDisk disk;
    test::SimVfs vfs;
    Guard off = Guard::none;
    bool views_spill = false;  // a few changed groups are too many for memory
    bool ids_wait = false;  // few new dedup ids wait in their stream's record for more; else each checkpoint makes runs
    bool changes_ids = false;  // SET DEDUP KEY and FORGET IDS can finish, because their jobs are run
    std::uint64_t cut_at = 0;  // the power is cut at this operation of the disk; 0: not
    bool dead = false;         // the process has ended; its parts must be thrown away
    std::string violation;     // the first claim that did not hold
    std::shared_ptr<CommittedLog> log = std::make_shared<CommittedLog>();  // the nodes of a cluster share one
    // What a test may want otherwise.
    std::function<void(replica::AdmissionOptions&, log::WalOptions&, apply::ApplyOptions&)> tune;
    double queue_full_chance = 0.2;  // that queue 2 was full: apply reads the entry back from the write-ahead log
    double early_rows_chance = 0.2;  // that apply writes rows before they are due
    std::function<void(const std::vector<std::shared_ptr<const dedup::Run>>&)> on_runs;
    std::optional<Seat> seat;  // nullopt: the node is alone

    World(std::uint64_t seed, os::SimDiskOptions options, Guard guard_off = Guard::none, const char* name = "sim");
    bool power_is_cut() const { return cut_at > 0 && real_disk.operations() >= cut_at; }
    void fail(std::string what) {
        if (violation.empty()) violation = std::move(what);
        dead = true;
    }
    // An error without a power cut is a finding.
    void on_error(const char* where, const Error& error) {
        dead = true;
        if (!power_is_cut()) fail(std::string(where) + ": " + error.detail);
    }
};

struct Node {
    using Answer = std::function<void(replica::IngestOutcome&&)>;

    World& world;
    std::unique_ptr<stream::StateStore> state;
    std::deque<replica::AdmissionMessage> to_admission;
    std::deque<replica::RaftMessage> to_raft;
    std::deque<replica::FlushJob> to_flusher;
    std::deque<log::Committed> to_apply;
    std::deque<apply::CheckpointJob> to_checkpoint;
    std::deque<apply::RepairJob> to_repair;
    std::unique_ptr<replica::Leadership> admission;
    std::unique_ptr<replica::RaftLoop> raft;
    std::unique_ptr<replica::Flusher> flusher;
    std::unique_ptr<apply::Applier> applier;
    std::unique_ptr<shard::CopyServer> copies;  // null: the node is alone
    std::deque<std::pair<std::uint64_t, Result<apply::CopyPoint>>> to_copies;
    std::shared_ptr<const apply::Definitions> definitions;
    std::uint64_t leadership_id = 0;  // that apply was asked about last

    explicit Node(World& w) : world(w) {}
    Status open();
    enum class Part : std::uint8_t { admission, raft, flusher, apply, settle, checkpoint };
    static Part part_of(std::uint64_t choice) { return static_cast<Part>(choice % 6); }
    // One piece of work; `choice` says whose. False: the process has ended.
    bool step(std::uint64_t choice);
    bool ready() const { return admission->ready() && applier->recovered(); }
    // Nothing is on its way, what is committed is visible, and no view is being built.
    bool quiet() const;
    record::StreamPtr stream() const;
    // `to` empty: to stream(). An UPDATE says in `read` when it has read its rows.
    void send(const std::string& ndjson, Answer answer, std::string_view to = {},
              std::optional<replica::RowsRead> read = {});
    void control(const log::Section& section, bool alone = false);
    // Takes the catalog's part: proposes the definitions of what is in the catalog and not there yet.
    void define_loose();
    // Steps round robin until quiet. False (and a violation): it does not come to rest.
    bool run_until_quiet(int steps_max = 200'000);
    // A checkpoint of everything applied, and the unlinks that it allows. Quiet before.
    bool checkpoint();

  private:
    Result<LogIndex> rows_index(const store::DatabaseOptions& options);
    Status open_copies();
    void serve_copies();
    apply::Applier::Outputs applier_outputs();
    void see_runs(const std::vector<std::shared_ptr<const dedup::Run>>& runs);
    void on_committed(log::Committed&& entry);
    void run_checkpoint_job();
    void unlink_too_early(const log::Entry& entry);
};

struct HistoryOptions {
    std::uint64_t seed = 1;
    double survival = 0.5;  // chance that an unsynced sector or name survives a power cut
    int steps = 3000;
    double crash_chance = 0;  // a step
    bool expiry = false;      // hours pass: retention and dedup expiry are at work
    Guard off = Guard::none;
    bool compresses = false;  // some events are large, and the format is raised on the way
};
struct HistoryResult {
    std::string violation;  // empty: everything held
    std::string tables;     // at the end
    std::uint64_t crashes = 0, views = 0, stored = 0, dead_letters = 0, duplicates = 0;
    std::uint64_t stored_again = 0;  // ids that came back after their bucket was forgotten
    std::uint64_t retained = 0;      // records that retention took
    std::uint64_t runs_expired = 0;  // dedup buckets forgotten by an entry
    std::uint64_t saved_bytes = 0;   // in the committed entries, by compression
};
// What must hold after every history: nothing acknowledged is lost; no id is stored twice within WITHIN; each
// acknowledged duplicate points at the stored event; offsets are dense; retention takes nothing that is younger than
// RETAIN; counters add up; files are those that the checkpoint lists; the tables equal those of a replica that applied
// the same committed entries without any crash.
HistoryResult run_history(const HistoryOptions& options);

}  // namespace weir::sim
