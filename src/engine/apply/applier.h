// Committed entries to segments, journals, windows and tables: one after the other, on every replica alike. What apply
// does is a function of the entries alone; it never reads SQLite and never asks a clock for a decision.
//
// One SQLite transaction carries the rows, the log ends, the counters and the applied index, so that a reader's
// snapshot is one index. After a crash the state store stands at L and SQLite at S >= L: from L to S state is rebuilt
// and segments are written again, silently; rows are written from S on. Between calls, checkpointed <= visible <=
// applied.
//
// ViewDatabase (durable/view_database.h) owns that transaction, and DedupIds (ids/dedup_ids.h) the upkeep of ids.
//
// A state machine without threads: apply() and settle() by the apply thread, run_checkpoint() elsewhere,
// checkpoint_done() here. Owner: the apply thread.
#pragma once

#include "apply/checkpoint_schedule.h"
#include "apply/flow_costs.h"
#include "apply/log_position.h"
#include "apply/names.h"
#include "apply/unlinks.h"
#include "base/clock.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "dedup/index.h"
#include "definitions/claims.h"
#include "definitions/definitions.h"
#include "definitions/disk_shortfall.h"
#include "definitions/last_removal.h"
#include "durable/change_notes.h"
#include "durable/checkpoint.h"
#include "durable/copy.h"
#include "durable/group_store.h"
#include "durable/object_store.h"
#include "durable/parts.h"
#include "durable/repair.h"
#include "durable/transaction_store.h"
#include "log/committed.h"
#include "log/entry.h"
#include "log/producers.h"
#include "os/disk.h"
#include "os/free_memory.h"
#include "os/snapshot.h"
#include "planner/view_plan.h"
#include "record/overflows.h"
#include "record/stream.h"
#include "store/database.h"
#include "stream/state_drafts.h"

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::apply {

// What admission has to know of a stream.
struct StreamFacts {
    record::StreamPtr stream;
    std::vector<std::int64_t> end_offsets;
    std::int64_t dead_end_offset = 0;
    std::vector<dedup::RunPtr> runs;
    // Ids that no run holds yet, ascending by bucket: first those that the checkpoint under way makes runs of, which
    // are of entries up to its index.
    std::vector<dedup::NewIds> recent;
    std::size_t sealed_count = 0;  // of `recent`
    LogIndex sealed_index, recent_index;
    std::int64_t oldest_append_ms = INT64_MAX;  // last append of the oldest segment
    std::int64_t oldest_bucket = INT64_MAX;
    std::int64_t bytes = 0;
    // Reads what is stored at a place. Set of an undeclared stream that has ids, after recovery: some may be of a
    // program that hashed the id without the event's bytes.
    std::function<Result<std::optional<std::string>>(const dedup::Place&)> stored_event = {};
    std::uint32_t key_version = 0;  // see StreamProgress
    bool awaits_ids = false;        // it has an IdChange, so `runs` and `recent` must not be used
    std::uint64_t dead_bytes = 0;   // of this node's segments of dead letters
    bool uses_lz4 = false;          // for the batches of Kafka's producers
};

struct ApplyOptions {
    ShardId shard;
    std::string dir;  // of the shard: view.db, streams/
    std::string wal_dir;
    store::DatabaseOptions database;
    log::PartitionOptions partition;
    std::size_t dedup_memory = 128u << 20;
    record::FingerprintKey fingerprint_key;
    std::uint64_t views_cache_bytes = limits::views_cache_bytes;
    std::int64_t rows_every_us = 20'000;  // between SQLite transactions
    std::int64_t checkpoint_every_us = 5'000'000;
    std::uint64_t checkpoint_dirty_bytes = 32u << 20;
    std::size_t memory_bytes = 0;  // of this process: see os/free_memory.h; 0: any
    std::uint64_t checkpoint_log_bytes =
        512u << 20;  // a start has so much to apply again at most, beside what comes meanwhile
    std::int64_t unlink_after_us = 15'000'000;  // the longest read deadline: readers may still hold the list of files
    LogIndex last_at_start;                     // the log's end at the start
    LogIndex readable_from;                     // until this is applied nobody may read
    bool can_get_copy = false;                  // from another node: damaged events end apply, instead of one view
    std::uint64_t start = 0;                    // of this process, in log::Relayed; 0: no other node
    bool may_lead_later = false;                // another node leads now and then: see StreamFacts::recent
    std::uint64_t disk_min_bytes = 0;           // less free: rows and checkpoints wait
    std::uint64_t sqlite_log_bytes_max = 256u << 20;  // above: new reads wait until the log can be reset
    LogIndex wal_checkpoint;                          // the checkpoint that the log was cut at
    std::uint64_t groups_max = limits::open_groups_max;
    std::uint64_t table_keys_max = limits::table_keys_max;  // from format 6 on; groups_max until then
    // Fewer new ids of a stream wait in its record until there are more: a run is a file, and of thousands of streams
    // most have few.
    std::size_t run_ids_min = 170;
    std::size_t log_files_max = 4'096;     // written since the last checkpoint and open; more are synced between two
    std::uint64_t disk_reserve_bytes = 0;  // less free: the doors refuse events, so no rewrite may bring that about
    bool erases_leftovers = false;         // purge.h. False: each DELETE rewrites all stores, and nothing else does
    std::size_t slice_rows = 4096;         // rows in one slice of background work (upkeep.h)
    bool measures_sizes = false;           // of tables and views, for _sizes
    bool slows_when_quiet = false;         // a trickle of events gets fewer row commits and checkpoints
    std::function<std::int64_t()> thread_cpu_us = nullptr;  // see flow_costs.h; null: flows are not measured
};

struct ApplyCounters {  // read by metrics
    std::atomic<std::uint64_t> entries{0}, records{0}, decoded_again{0}, from_wal{0}, row_commits{0}, rows{0},
        checkpoints{0}, log_syncs{0}, spills{0};
    std::atomic<std::uint64_t> unplanned_decodes{0};  // events of which a flow read a column that its plan did not list
    std::atomic<std::uint64_t> from_column_files{0};  // events that builds and repairs have not parsed
    std::atomic<std::uint64_t> late{0}, checkpoint_us{0}, checkpoint_index{0};
    std::atomic<std::uint64_t> deletions{0}, erased_index{0};  // purge.h
    // The present step of the purge ("": none), for how long it has waited there, and the free bytes that it waits for.
    std::atomic<const char*> purge_step{""};
    std::atomic<std::uint64_t> purge_waited_ms{0}, purge_room{0};
    std::atomic<bool> is_erasing{false};  // that step is for a DELETE
    // Events by outcome since recovery ended, whichever node received them.
    std::atomic<std::uint64_t> stored{0}, duplicate{0}, dead_lettered{0}, refused{0};
    std::atomic<std::uint64_t> rewritten_index{0}, rewritten_segments{0}, removed_records{0}, rewrites_waiting{0};
    std::atomic<std::uint64_t> id_changes_waiting{0};  // streams
    std::atomic<std::uint64_t> upkeep_slices{0};
    std::array<std::atomic<std::uint64_t>, record::all_omissions.size()> omissions = {};  // as sys.omissions has them
    std::atomic<std::uint64_t> disk_cut_events{0};                                        // that MIN has removed
    // For admission: the disk space that the visible entries still need, and what reclaim_disk_space() gains at most.
    std::atomic<std::uint64_t> owed_disk_bytes{0}, reclaimable_disk_bytes{0};
};

// Rewrites some segments (erasing/rewrites.h). It must be called once, and stops early if `may_go_on` says no.
using RewriteStep = std::function<void(os::Disk&, const std::function<bool()>& may_go_on)>;

// How a flow begins that an undo brings back.
struct FlowStart {
    LogIndex after;                           // it reads the events of later entries
    std::int64_t kept_before_ms = INT64_MIN;  // earlier windows get their saved rows in any case
    std::size_t saved_columns = 0;
};

struct DiskCut {
    log::Retain retain = {};
    std::string mark = {};  // for the archive, encoded; empty: there is none, or nothing will be removed
};

// What has happened while apply slept in the midst of an entry.
struct Awaited {
    const std::deque<log::Committed>* queue = nullptr;  // the committed entries that are not applied. Null: a stop
    bool is_checkpoint_done = false;                    // checkpoint_done() comes after the entry
};

class DiskSpace;
class FieldSampler;
class PastShard;
class ViewDatabase;
struct Past;
struct Unwritten;

class Applier {
  public:
    struct Outputs {
        std::function<void(std::shared_ptr<const Definitions>)> definitions;
        std::function<void(std::vector<StreamFacts>&&)> recovered;  // answers tell_leader()
        std::function<void(StreamFacts&&)> stream_defined;
        std::function<void(ObjectId)> stream_dropped;
        std::function<void(LogIndex)> applied;  // after each row commit
        std::function<void()> checkpoint_began;
        std::function<void(StreamFacts&&, LogIndex covered)> runs_adopted;  // recent is empty here
        std::function<void(LogIndex, Term)> checkpointed;
        std::function<void(bool)> hold_readers;               // SQLite's log is too long: new queries wait
        std::function<void(CheckpointJob&&)> run_checkpoint;  // answers with checkpoint_done()
        // A stream's wishes changed: an entry "tick" at this append time or later (INT64_MAX: none), and whether its
        // log must be kept for a view that is being built. Neither decides anything here before it is an entry.
        std::function<void(ObjectId, std::int64_t tick_due_ms, bool keep_log)> stream_needs = {};
        std::function<void(ObjectId)> view_caught_up =
            {};  // an entry "view live" is due; said again to each new leader
        // It has another definition, or an IdChange has begun or ended. Only at that end `recent` is filled.
        std::function<void(StreamFacts&&)> stream_altered = {};
        std::function<void(RepairJob&&)> repair_run = {};  // answers with run_repaired(), whenever it is done
        // A request that this process took and another node stored: told when it is visible where it has no outcome of
        // its own, else at once. And the first entry of each term, behind all that is told of the terms before.
        std::function<void(const log::Relayed&, LogIndex, const Status&)> relayed = {};
        std::function<void(Term)> term_began = {};
        std::function<void(RewriteStep&&)> rewrite = {};  // runs it on another thread; null: apply does
        // Asked until the write-ahead log has no file left that it had at the first call with this index.
        // `is_urgent`: even if nodes that are away will need a copy for it.
        std::function<bool(LogIndex, bool is_urgent)> clear_log = {};
        // A flow waits until this many bytes are free (flows/disk_waits.cc). Sleeps a moment, unless that is 0.
        // Null: no flow waits.
        std::function<Awaited(std::uint64_t wanted_bytes)> await_room = {};
        // A leader proposes it even before recovered(), and then with this append time, if its format allows.
        // True: neither it nor a DROP can reach the log while the flow waits, so this node must stop the flow itself.
        std::function<bool(const log::StopFlow&, std::int64_t append_ms)> flow_must_stop = {};
    };

    // Opens the shard at its checkpoint. Errors: corrupt (says what and what to do), io, disk_full.
    static Result<std::unique_ptr<Applier>> open(ApplyOptions options, os::Disk& disk, Clock& clock,
                                                 stream::StateStore& state, Outputs outputs);
    ~Applier();
    // For trying statements out: gives a new, empty shard the definitions of another, and none of its events. `pasts`
    // says what has happened to those. Errors: corrupt, io, disk_full.
    Status adopt(const Definitions& all, const std::map<ObjectId, Past>& pasts);

    // Applies one entry; entries at or below applied() are skipped. Errors: io, corrupt, disk_full: the process must
    // end.
    Status apply(log::Committed&& entry);
    // An entry that is committed and stands behind others. The build of a view that it drops ends here: the others
    // might wait for it, and nobody will read its rows. Errors: as apply().
    Status look_ahead(const log::Committed& entry);
    // Writes what is due: rows, checkpoint, unlinks. Returns microseconds until the next time. `force`: rows now.
    Result<std::int64_t> settle(bool force);
    void checkpoint_done(CheckpointDone&& done);
    void want_checkpoint() { checkpoints_.want(); }
    void want_copy(CopyOrder&& order) { copy_orders_.push_back(std::move(order)); }  // each at a checkpoint of its own
    bool ids_are_damaged() const;
    // This node leads from the entry behind `after` on: once that is applied and may be read, recovered() says what the
    // log holds, and what the leader should propose is said again.
    void tell_leader(LogIndex after) { leader_waits_ = after; }
    // Somebody met a dedup run that is damaged (repair.h).
    void want_repair();
    void run_repaired(RepairDone&& done);
    // A scrub found the run with this number damaged. True: the stream does without it now; else ask again later.
    bool mend_run(ObjectId stream, std::uint64_t number);
    // For healing segments (shard/heal.h). A partition that is gone has none. Errors: as apply().
    Result<log::PartitionState> partition_state(ObjectId stream, PartitionNo partition);
    // Moves rewritten segments of another node from `dir` into the places of older ones, and tries a rewrite that has
    // failed again. Errors: building (ask again), conflict (they end elsewhere than this node's), disk_full, io.
    Status adopt_healed(ObjectId stream, PartitionNo partition, const std::string& dir,
                        const std::vector<log::SegmentState>& segments);
    LastRemoval last_removal(ObjectId relation) const;  // any thread
    // The size of the segments that the stream's last Retain entry has spared for lossless sinks. Any thread.
    std::uint64_t spared_bytes(ObjectId stream) const;
    std::shared_ptr<const log::EventCosts> event_costs() const { return costs_.event_costs(); }  // any thread
    // What the leader should propose at this append time. Costs a look at each stream.
    std::vector<log::Compact> due_compactions(std::int64_t now_ms) const;
    // When the first DELETE of the open round was appended (definitions/erased_keys.h). Nothing: no round is open.
    std::optional<std::int64_t> open_round_ms() const;
    // For streams with MIN (erasing/disk_cuts.h): what this node lacks, and what the leader should propose. Every node
    // calls both methods, several times a second.
    DiskShortfall measure_disk_shortfall();
    std::vector<DiskCut> due_disk_cuts(const std::vector<VoterDisk>& voters, bool leads, std::int64_t now_ms);
    // No segment, index or column file of this node has what a Remove up to this index took out. Any thread.
    LogIndex rewritten() const { return LogIndex(counters_.rewritten_index.load()); }
    // The node stops: views that are being built go on after the next start, from the last checkpoint, but for those
    // whose entry "view live" may be among what is still applied; a dedup run that is not made again yet begins anew.
    void pause();
    void watch(log::Watch&& watch) { changes_.watch(std::move(watch), visible()); }
    // The next entry had better come after another settle(): memory is full until checkpoint_done(), or until there is
    // room on the disk; or a view's build is behind what comes in, or waits for room as its entry "view live" would.
    // For neither while the log is read at a start: nobody could read before.
    bool must_wait();
    // The entry at `index` frees disk space, once a checkpoint has it. Up to there, a lack of room stops only builds.
    void make_room(LogIndex index);
    void reclaim_disk_space();  // soon writes rows and a checkpoint, and empties SQLite's log
    bool frees_rows() const;    // whether upkeep is freeing space in view.db, which needs some space itself
    // While nobody reads or watches, a few rows may wait for more: each row commit writes several pages.
    void defer_rows(bool may_defer) { may_defer_rows_ = may_defer; }
    bool defers_rows() const;
    bool is_unread() const;  // no query is expected, and nobody follows the changes
    // What must be free before anything more is written; 0: it is. Nobody should send more events until then.
    std::uint64_t disk_space_wanted() const;
    // The last act of a node that stops, once no entry and no checkpoint comes: what readers have not been told yet.
    Status finish() { return unsettled_ ? commit_rows(false) : Status(); }
    bool checkpoint_is_current() const { return checkpoints_.is_current(applied()); }

    Format format() const { return present_.format; }  // in force as of applied()
    LogIndex applied() const { return position_.index(); }
    LogIndex visible() const { return LogIndex(visible_.load()); }
    Term applied_term() const { return position_.term(); }
    log::History history() const { return position_.history(); }  // of what is applied; any thread
    std::int64_t last_append_ms() const { return position_.last_append_ms(); }
    std::int64_t after_gap_ms() const { return position_.after_gap_ms(); }
    const std::vector<log::Leap>& leaps() const { return position_.leaps(); }
    const log::Producers& producers() const { return producers_; }
    const log::Staging& staging() const { return staging_.table(); }
    // Rows were made that the next settle() or one after it writes: no reader sees anything new before.
    bool rows_wait() const;
    bool recovered() const { return recovered_; }
    const ApplyCounters& counters() const { return counters_; }
    // Everything that the log decides, as SQLite has it, as text: equal on every replica and after every replay. For
    // tests and doctor.
    Result<std::string> digest();

  private:
    struct Stream;
    struct View;
    struct PendingLate;
    class Build;
    class DedupIds;
    class DiskCuts;
    class Flows;
    class Rewrites;
    class Purge;
    class Sections;
    class Undo;
    class Upkeep;
    friend class PastShard;

    Applier(ApplyOptions options, os::Disk& disk, Clock& clock, stream::StateStore& state, Outputs outputs);
    void assert_indexes() const;
    Status recover();
    Status recover_streams();
    Status recover_views(const std::string& engine);  // SQLite's version as of the checkpoint
    Status recover_catalog();
    Status remove_unlisted_files();

    Status apply_entry(const log::Entry& entry, const log::EntryBuffer* buffer, std::vector<log::ControlDone>& done);
    Status apply_batch(const log::BatchSection& section, const log::EntryBuffer::Part* part, std::int64_t append_ms);
    Status spill_views();
    Status apply_retain(const log::Retain& proposed);
    void note_spared_bytes(const Stream& stream, const log::Retain& retain);
    // defining/define.cc
    Status change_objects(Result<RowWrite> change);
    Status put_catalog(const log::CatalogPut& put, ObjectId id);
    void drop_catalog(ObjectId id);
    // `start` is null unless an undo defines it, here and below.
    Status define_stream(const log::DefineStream& define, std::int64_t append_ms, const FlowStart* start = nullptr);
    // The two halves of that. `starts`: the first offsets of its dead letters and then of its partitions; empty: all 0.
    Result<Stream*> add_stream(const record::StreamPtr& def, const std::vector<std::int64_t>& starts);
    Status announce_stream(Stream& stream, std::unique_ptr<View> flow, const log::Author& author,
                           const FlowStart* start);
    Status alter_stream(Stream& stream, const log::DefineStream& define);
    Status rename_stream(const log::RenameStream& rename, std::int64_t append_ms);
    void change_within(Stream& stream, std::int64_t from_ms, std::int64_t to_ms);
    // defining/claims.cc
    Status check_new_name(const std::string& kind, const std::string& name, std::uint64_t claim_epoch) const;
    Status check_new_definition(const log::CatalogPut& put) const;  // its name, and those of its companions
    Status check_beside(const std::string& name, Companions wanted) const;
    Status put_object(const log::ObjectPut& put, std::int64_t append_ms);
    Status put_claim(const log::ObjectPut& put, std::int64_t append_ms);
    Status put_shard(const log::ObjectPut& put, std::int64_t append_ms);
    // defining/topics.cc
    Status trim(const log::Trim& trim, std::int64_t append_ms);
    Status trim_staging(std::int64_t append_ms, bool at_once = false);
    Status add_partitions(Stream& stream, const record::Stream& next);
    // defining/stream_schemas.cc
    Status put_in_registry(const log::ObjectPut& put, std::int64_t append_ms);
    Status bind_schemas(Stream& stream, std::int64_t append_ms, std::vector<std::string> other_subjects = {},
                        bool is_upgrade = false);
    // defining/decoding.cc
    Status count_undecoded(const Stream& stream, const log::BatchSection& section, std::int64_t append_ms);
    Status expire_undecoded(ObjectId id, std::int64_t append_ms);
    Status run_schema_command(const log::ObjectPut& put, std::int64_t append_ms);
    Status decode_again(Stream& stream, bool is_counted, std::int64_t append_ms);
    // defining/define.cc
    Status define_view(const log::DefineView& define, std::int64_t append_ms, const FlowStart* start = nullptr);
    Status finish_replacement(View& view);
    Status drop_stream(ObjectId id, bool with_views);
    Status drop_view(ObjectId id);  // with the flows that read it
    Status check_unread(const View& view) const;
    void record_change(ObjectId stream, const std::string& object, const log::Author& author);  // defining/define.cc

    void apply_tick(Stream& stream, std::int64_t append_ms);
    void pass_leap(std::int64_t append_ms);
    Status apply_flush(View& view);
    void tell_needs(Stream& stream);
    void begin_reads(std::int64_t now_us);
    void answer_leader();
    void stop_view(View& view, const std::string& why);
    void set_stopped(View& view, const std::string& why);

    Status flush_logs();
    Status commit_rows(bool durable);
    Status write_rows();
    // With the next row commit, unless view.db has this entry already.
    void write_later(RowWrite change);
    void exec_later(std::string sql);
    Status spill_late();
    Status write_stream_rows(Stream& stream);
    Status write_view_rows(View& view);
    Status take_dirty_rows(View& view);   // its readers are told, but view.db may get them only with the row commit
    Status write_dirty_rows(View& view);  // afterwards the open transaction has all its rows
    Status write_waiting_rows();
    Status store_row(View& view, std::string_view key, std::span<const store::Value> columns);  // none: it is deleted
    // `row` null: it is deleted. Only a table gives `before`.
    Status write_row(View& view, std::string_view key, const std::vector<store::Value>* row,
                     const std::vector<store::Value>* before = nullptr);
    Status prepare_row_statements(View& view);
    Status write_flow_counts(View& view);
    Status write_shares();
    Status remove_old_rows(View& view);
    Status begin_checkpoint();
    bool is_copy_due() const { return !copy_orders_.empty() && applied() >= copy_orders_.front().at_least; }
    void begin_copy(CheckpointJob& job);
    bool is_quiet() const;
    bool has_disk_space();
    Unwritten unwritten() const;
    void tell_owed_disk_space(const Unwritten& now);
    void touch(Stream& stream);
    StreamFacts facts_of(const Stream& stream, bool with_recent) const;
    StreamRecord record_of(const Stream& stream) const;
    std::uint64_t dirty_bytes() const;
    std::uint64_t dirty_bytes_max();
    // What a running checkpoint writes of views, and what changed of them meanwhile or while the disk is full, is all
    // in memory, and it is enough.
    bool is_full();
    Status sync_logs();
    void publish_definitions();
    void tell_stream(const record::StreamPtr& stream);
    void tell_view(const View& view);
    void tell_gone(ObjectId id, const std::string& name);
    void drop_late_rows(const Stream& stream, PartitionNo partition, std::int64_t start_offset);
    log::PartitionOptions partition_options(const record::Stream& stream) const;
    log::JournalOptions journal_options(const record::Stream& stream) const;
    void unlink_later(std::vector<std::string> paths, bool tree);
    void unlink_later(const std::vector<dedup::RunPtr>& runs);
    // Replay below SQLite's index is silent. A view that is being built may have rows where nothing was replayed.
    bool writes_rows() const;

    ApplyOptions options_;
    os::Disk& disk_;
    Clock& clock_;
    os::FreeMemory free_memory_;
    stream::StateStore& state_;
    stream::StateDrafts drafts_;
    Outputs outputs_;
    std::unique_ptr<ViewDatabase> database_;  // outlives the statements of `views_`
    std::unique_ptr<DiskSpace> disk_space_;
    ApplyCounters counters_;
    FlowCosts costs_{clock_, options_.thread_cpu_us};
    ChangeNotes changes_;
    std::unique_ptr<FieldSampler> fields_;

    std::map<ObjectId, std::unique_ptr<Stream>> streams_;
    std::map<ObjectId, std::unique_ptr<View>> views_;  // all flows
    std::unique_ptr<Flows> flows_;
    std::unique_ptr<Rewrites> rewrites_;
    std::unique_ptr<Purge> purge_;
    std::unique_ptr<Upkeep> upkeep_;
    std::unique_ptr<DedupIds> ids_;
    std::unique_ptr<DiskCuts> disk_cuts_;
    Names names_;
    std::shared_ptr<stream::SharedCache> view_cache_ = std::make_shared<stream::SharedCache>();
    Definitions present_;  // told as it is, except `index`, `loose`, `objects`
    ObjectStore objects_;
    GroupStore consumer_groups_;
    log::Producers producers_;
    StagingStore staging_;
    std::vector<Stream*> touched_;              // since the last row commit
    std::vector<stream::StateChange> removed_;  // keys to delete at the next checkpoint

    LogPosition position_;
    CheckpointSchedule checkpoints_;
    std::atomic<std::uint64_t> visible_{0};
    bool recovered_ = false, definitions_changed_ = true;
    std::optional<LogIndex> leader_waits_;
    std::vector<PendingLate> late_;
    std::size_t late_bytes_ = 0;
    bool may_defer_rows_ = false;
    std::uint64_t unwritten_bytes_ = 0;  // of the entries since the last row commit
    std::size_t waiting_row_bytes_ = 0;
    std::vector<store::Value> row_columns_;  // scratch
    std::vector<std::pair<LogIndex, std::vector<std::pair<log::ControlDone, Status>>>>
        answers_;                                    // told after the next row commit
    std::vector<std::shared_ptr<const void>> held_;  // bytes that queued appends point into
    std::size_t held_bytes_ = 0;
    std::int64_t last_rows_us_ = 0;
    bool unsettled_ = false;
    bool paused_ = false;
    std::uint64_t fed_bytes_ = 0;     // to views since spill_views() last looked, as states at most
    std::size_t open_log_files_ = 0;  // to sync at the next checkpoint
    Unlinks unlinks_;
    std::deque<CopyOrder> copy_orders_;
    using SparedBytes = std::map<ObjectId, std::uint64_t>;
    os::Snapshot<SparedBytes> spared_bytes_{std::make_shared<SparedBytes>()};
};

}  // namespace weir::apply
