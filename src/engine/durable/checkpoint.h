// The checkpoint is one act: segments, journals and dedup runs synced, SQLite durable, then the state store committed
// with the applied index; only then may the write-ahead log be cut below it.
//
// What a checkpoint remembers (state store keys; all strings of bytes):
//   "applied"          index u64 | term u64 | append_time i64 | format u32 | SQLite version | after_gap i64 |
//                      leap count u32 | {to i64 | by i64}... | in format 4: log::History
//   "s" id(8, big)     a stream: definition, segments, journal, counters, dedup runs (StreamRecord)
//   "v" id(8, big)     a flow: definition, state (ViewRecord)
//   "c" id(8, big)     a catalog entry (CatalogRecord)
//   "k" ..., "q" ...   a catalog object (object_store.h)
//   "p" ...            idempotent Kafka producers (log/producers.h)
//   "g" name           a consumer group (group_store.h)
//   "x" ...            what a Kafka transaction has staged (transaction_store.h)
//   "o" id(8, big) ... a flow's state: its operator's, its table's, its overlays
#pragma once

#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "dedup/index.h"
#include "dedup/known_ids.h"
#include "definitions/definitions.h"
#include "definitions/flow_state.h"
#include "definitions/kept_results.h"
#include "durable/repair.h"
#include "log/entry.h"
#include "log/history.h"
#include "log/journal.h"
#include "log/partition.h"
#include "os/disk.h"
#include "stream/state_store.h"

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace weir::apply {

struct AppliedRecord {
    LogIndex index;
    Term term;
    std::int64_t append_time_ms = INT64_MIN;
    std::string engine;                     // SQLite's version: what expressions mean is part of the replicated state
    std::int64_t after_gap_ms = INT64_MIN;  // the last append that came limits::append_gap_ms after the one before
    std::vector<log::Leap> leaps = {};      // of append time, oldest first
    Format format = format_oldest;
    log::History history = {};  // from format 4 on
    log::Leaps leaps_followed() const { return log::followed(leaps, append_time_ms); }
    std::string encode() const;
    static Result<AppliedRecord> decode(std::string_view bytes);
};

struct StreamCounters {
    std::uint64_t stored = 0, duplicate = 0, dead_lettered = 0, refused = 0;
    std::uint64_t bad_times = 0;  // of the stored; absent in records of before it was counted
};

// What this node still has to do to a stream's runs, after SET DEDUP KEY or FORGET IDS (id_changes.cc). Format 5.
struct IdChange {
    LogIndex index;                           // of the last entry that asked for something; 0: nothing is left to do
    LogIndex key_index;                       // of the new key, until the ids of stored events have been read; else 0
    std::int64_t since_ms = 0, until_ms = 0;  // the append times of those events
    std::vector<PlaceRange> forgotten;        // ascending, and apart
    bool is_pending() const { return index.value != 0; }
};

// What apply keeps of a stream in the same form as its record has it.
struct StreamProgress {
    StreamCounters counters;
    std::uint64_t next_run = 1;
    std::int64_t expired_bucket = INT64_MIN;
    std::int64_t last_tick_ms = INT64_MIN;
    std::vector<dedup::RunState> past_runs;  // for look-ups by id (dedup/known_ids.h)
    std::int64_t past_max_future_ms = 0;     // the widest MAX FUTURE that it had before the present one
    std::uint32_t buckets_behind = 0;        // how far behind their run's bucket ids may be
    // The latest append time of an event that MAX removed, and not RETAIN. INT64_MIN: none.
    std::int64_t cut_by_max_ms = INT64_MIN;
    std::uint32_t key_version = 0;  // of the definition that SET DEDUP KEY made last; 0: there was none
    IdChange id_change;
    // No event before the start of a partition had a later event time. Format 5; INT64_MIN: it is not recorded.
    std::int64_t removed_time_ms = INT64_MIN;
    // It was created, or its compression.type became lz4, in format 10 or later. LZ4 takes more space than zstd, so an
    // upgrade must not begin to use it by itself.
    bool allows_lz4 = false;
};

struct StreamRecord : StreamProgress {
    std::uint32_t version = 1;
    std::string name;
    std::string statement;
    std::int64_t created_at_ms = 0;
    std::vector<log::PartitionState> partitions;
    log::PartitionState dead;
    log::JournalState journal;
    std::vector<dedup::RunState> runs;
    // Append times for ticks.
    std::int64_t first_arrival_ms = INT64_MIN;
    std::vector<std::int64_t> last_arrival_ms;  // by partition
    // Too few for a run, ascending by bucket.
    std::vector<dedup::NewIds> waiting_ids;
    std::vector<std::int64_t> ids_from;  // by partition: ids of events below this offset may be in no run any more
    const log::PartitionState& partition(PartitionNo p) const {
        return p == dead_letter_partition ? dead : partitions.at(static_cast<std::size_t>(p));
    }
    std::string encode() const;
    static Result<StreamRecord> decode(std::string_view bytes);
};

// Events. `seen` and `filtered` of a view are in its operator's state.
struct FlowCounts {
    std::uint64_t seen = 0, filtered = 0, unmatched = 0;
    std::uint64_t retried = 0;  // how often it has tried an event without a partner again. Format 11
};

// Kept of derived streams, tables, and views that join.
struct FlowHistory {
    LogIndex created = {};  // its entry: earlier events join tables as they were then
    LogIndex stopped = {};  // of a table: flows that join it stop there too. 0: it has not
    FlowCounts counts = {};
    bool was_replaced = false;  // earlier events came from another SELECT
    // KEEP HISTORY, of any view with windows: those that start earlier have the rows of the view that it replaced.
    std::int64_t kept_before_ms = INT64_MIN;
    bool has_inherited_flush = false;         // it took over what FLUSH did to the view that it replaced. Format 6
    std::vector<TimeSpan> kept_results = {};  // of any view that reads events. Format 11
    bool has_erased_groups = false;           // DELETE has removed rows of this view, and not their events. Format 11
    // DELETE ... KEEP RESULTS has removed events up to this event time, so their results cannot be computed again. Of a
    // rollup, any value but INT64_MIN says that its source's events no longer give all its totals. Format 11.
    std::int64_t purged_through_ms = INT64_MIN;
    // The last DELETE that removed results whose events may stay (apply/erasing/erasures.cc). Format 11.
    std::int64_t erased_ms = INT64_MIN;
    std::uint64_t erased_hashes = 0;
    bool has_untraced_erasures = false;
    bool has_erasures() const { return erased_ms != INT64_MIN; }
    bool has_purged_results() const { return purged_through_ms != INT64_MIN; }
    bool has_kept_rows() const { return kept_before_ms != INT64_MIN; }
};

// Of any flow. A derived stream or a table also has a StreamRecord.
struct ViewRecord {
    ObjectId stream;
    std::string name;
    std::string statement;
    std::int64_t created_at_ms = 0;
    FlowState state;
    LogIndex built_up_to = {};  // while building: the last index that the operator's state has seen
    // Its stream's DELAY and IDLE AFTER have been the same ones since it is there.
    bool has_one_delay = false;
    // Of a view FROM NOW: the append time of the first record that it saw, INT64_MAX before that. Else INT64_MIN: the
    // stream's first counts.
    std::int64_t first_ms = INT64_MIN;
    // The versions of SQLite that evaluated its expressions, oldest first: "3.40.1, 3.46.1". "" in records of before.
    std::string engines = {};
    bool is_replacement = false;  // it is being built, and another view still has its name. Format 3
    // Format 3, and absent for a view without a join.
    FlowKind kind = FlowKind::view;
    FlowHistory history = {};
    std::vector<ObjectId> sources = {};  // streams, then tables
    bool is_plain_view() const { return kind == FlowKind::view && sources.empty(); }
    std::string encode() const;
    static Result<ViewRecord> decode(std::string_view bytes);
};

struct CatalogRecord {
    log::ObjectKind kind = log::ObjectKind::stream;
    std::string name;
    std::string statement;
    bool was_defined = false;  // the definition has been applied once: absent now means that it is being dropped
    std::string owner = {};    // see log::CatalogPut
    std::string encode() const;
    static Result<CatalogRecord> decode(std::string_view bytes);
};

constexpr std::string_view applied_key = "applied";
std::string object_key(char kind, ObjectId id);
Result<ObjectId> id_of_key(std::string_view key);  // errors: corrupt
// As stream::StateReader::scan(), up to the first error of `on_item`.
Status scan_state(stream::StateReader& state, std::string_view prefix,
                  const std::function<Status(std::string_view key, std::string_view value)>& on_item);

// One stream's new dedup ids and what its runs are now.
struct StreamRuns {
    ObjectId id;
    std::string dir;                   // the stream's dedup folder
    std::vector<dedup::NewIds> fresh;  // become runs
    dedup::NewIds expired;             // to become a past run; its bucket is one of such
    std::vector<dedup::RunPtr> runs;   // before
    StreamRecord record;               // run_checkpoint brings the runs and next_run up to date
    std::int64_t retain_ms = 0;
    std::size_t kept_bytes = SIZE_MAX;  // of fences and filters, that admission keeps
};

struct CheckpointJob {
    AppliedRecord applied;
    log::Unsynced unsynced;                      // of the logs
    stream::StateSource drafts;                  // come first; null: there are none
    std::vector<stream::StateChange> changes;    // everything but the streams below
    std::vector<StreamRuns> streams;             // whose records change
    std::vector<dedup::RunPtr> replaced_runs;    // already (repair.h): from here on nothing lists them
    std::size_t run_bytes_held = 0;              // fences and filters of all streams' runs, now
    std::function<void()> afterwards = nullptr;  // once it is durable: see copy.h
    std::size_t run_bytes_max = SIZE_MAX;        // what loading filters may bring that to
    bool rewrites_state = false;                 // see stream::StateStore::rewrite()
};

struct CheckpointDone {
    AppliedRecord applied;
    struct Stream {
        ObjectId id;
        std::vector<dedup::RunPtr> runs;  // after
        std::vector<dedup::RunState> past_runs, replaced_past_runs;
        // A past run that could not be merged, for it is damaged or gone, has ids of events up to here. INT64_MIN:
        // none.
        std::int64_t lost_past_ms = INT64_MIN;
        std::uint64_t next_run = 1;
        bool has_all_ids = true;  // none waits in the stream's record
    };
    std::vector<Stream> streams;
    std::vector<dedup::RunPtr> replaced_runs;  // whose files nothing lists any more
    bool has_rewritten_state = false;
};

// Runs the whole act; on the checkpoint thread. An error means that the process must end: durable state is unknown.
Result<CheckpointDone> run_checkpoint(os::Disk& disk, stream::StateStore& state, CheckpointJob&& job);

}  // namespace weir::apply
