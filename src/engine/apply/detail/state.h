// What the applier keeps of a stream and of a flow. Private to the room.
#pragma once

#include "apply/applier.h"
#include "base/format_rules.h"
#include "definitions/stored_stream.h"
#include "durable/lost_offsets.h"
#include "durable/view_database.h"
#include "flow/change_writer.h"
#include "flow/deferred_rows.h"
#include "flow/deriver.h"
#include "flow/joined_views.h"
#include "flow/joins.h"
#include "flow/row_flow.h"
#include "flow/table.h"
#include "flow/ticks.h"
#include "flow/waiting_rows.h"
#include "flow/wide_rows.h"
#include "planner/read_columns.h"
#include "record/json.h"
#include "record/overflows.h"
#include "store/database.h"
#include "stream/operator.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::apply {

constexpr std::size_t flush_bytes = 4 * limits::mib;       // queued appends before they are written
constexpr std::size_t late_bytes_max = 4 * limits::mib;    // late rows before a row commit is forced
constexpr std::size_t fed_bytes_max = 4 * limits::mib;     // what a flow is fed of a batch at once
constexpr std::int64_t recounted_events_max = 50'000'000;  // by all flows of one REBUILD

// `ranges` are ascending, and apart.
inline bool has_offset_in(const std::vector<log::OffsetRange>& ranges, log::OffsetRange wanted) {
    const auto range = std::ranges::upper_bound(ranges, wanted.from, {}, &log::OffsetRange::to);
    return range != ranges.end() && range->from < wanted.to;
}

// Makes an error one that ends the process, because other replicas and a replay would not meet it.
template <class T>
Result<T> as_failure_of_node(Result<T> result, std::string_view what) {
    if (result || result.error().code == Errc::disk_full) return result;
    return make_error(Errc::io, what, result.error().detail);
}

// Whether a view's windows can take over rows, as with KEEP HISTORY.
inline bool has_fixed_windows(const sql::CreateView& view) {
    return !view.is_row_view &&
           (view.window.kind == sql::WindowKind::tumble || view.window.kind == sql::WindowKind::hop);
}

// Runs counted to the buckets of another WITHIN.
void rebucket(std::vector<dedup::RunPtr>& runs, std::int64_t from_ms, std::int64_t to_ms);

struct Applier::Stream : StreamProgress {
    record::StreamPtr def;
    std::string dir;
    std::vector<std::unique_ptr<log::PartitionLog>> partitions;
    std::unique_ptr<log::PartitionLog> dead;
    std::unique_ptr<log::Journal> journal;
    std::vector<dedup::RunPtr> runs;
    std::set<std::uint64_t> unmendable;                    // damaged runs whose ids are nowhere else (repair.h)
    std::int64_t next_repair_us = 0, repair_pause_us = 0;  // after a try that failed
    bool had_runs = false;                                 // a folder for them, at the start
    std::int64_t checkpoint_within_ms = 0;     // WITHIN, by which the runs of the checkpoint under way are bucketed
    std::uint32_t checkpoint_key_version = 0;  // the key whose ids they have
    std::map<std::int64_t, std::vector<dedup::RunEntry>> recent;  // by bucket: ids that no run holds
    // Of those, what the checkpoint under way makes runs of: another leader has to know them, too.
    std::vector<dedup::NewIds> sealed;
    std::size_t recent_before = 0;  // of them, at the last checkpoint that made runs
    bool makes_runs = false;        // of them, at the checkpoint that begins
    // For look-ups by id (dedup/known_ids.h); dedup itself asks none of it.
    std::map<std::uint64_t, std::weak_ptr<const void>> past_uses;  // by run: admission may still look up in it
    dedup::NewIds expired;                                         // ids that expired before they came to a run
    std::vector<dedup::KnownIds::Offsets> known;  // by partition: whose ids the runs hold, past ones included
    std::vector<std::int64_t> checkpoint_ends;    // by partition: up to where those of the checkpoint under way do
    bool ids_told = true;                         // SQLite had this at the start
    std::vector<View*> views;                     // the flows that read its events
    std::vector<View*> joined_by;                 // of a table
    View* flow = nullptr;                         // of a derived stream or a table: its own
    Arrivals arrivals;
    std::int64_t told_due_ms = INT64_MAX;  // what stream_needs said last
    bool told_keep = false;
    // By partition: how far retention would have cut without lossless sinks, under that version of the definition. A
    // restart forgets it, so only spared_bytes() may depend on it.
    std::map<PartitionNo, std::int64_t> expired_below;
    std::uint32_t expired_version = 0;
    record::JsonDecoder decoder;               // for what comes without columns
    bool touched = false;                      // since the last row commit
    bool changed = true;                       // since the last checkpoint
    bool has_only_past = false;                // it is in a trial, which does not know the times of events
    std::set<PartitionNo> touched_partitions;  // since the last row commit
    std::map<PartitionNo, GapCounter> gap_counters;

    bool has_expired_events() const {
        return std::ranges::any_of(partitions, [this](const auto& log) { return has_lost_start(*this, log->state()); });
    }
    std::size_t recent_count() const {
        std::size_t count = 0;
        for (const auto& [bucket, ids] : recent)
            count += ids.size();
        return count;
    }
    std::vector<dedup::RunState> all_runs() const {  // past ones first
        std::vector<dedup::RunState> all = past_runs;
        for (const auto& run : runs)
            all.push_back(run->state());
        return all;
    }
    // Those of `recent` as what becomes a run each, which costs a sync. A short WITHIN has thousands of buckets between
    // two entries that tell what has expired: those that have by the newest of them go with the last of these.
    std::vector<dedup::NewIds> take_recent() {
        std::vector<dedup::NewIds> fresh;
        if (recent.empty()) return fresh;
        const std::int64_t within_ms = def->schema.dedup_within_ms;
        const std::int64_t newest_ms = recent.rbegin()->first * dedup::bucket_width_ms(within_ms);
        const std::int64_t past = dedup::bucket_of(newest_ms - within_ms, within_ms) - 1;
        const std::int64_t first = recent.begin()->first;
        for (auto& [bucket, ids] : recent) {
            if (fresh.empty() || bucket > past) {
                fresh.push_back({bucket, std::move(ids)});
                continue;
            }
            dedup::NewIds& all = fresh.back();
            all.bucket = bucket;
            all.entries.insert(all.entries.end(), ids.begin(), ids.end());
            buckets_behind =
                std::max(buckets_behind, static_cast<std::uint32_t>(std::min<std::int64_t>(bucket - first, INT32_MAX)));
        }
        recent.clear();
        return fresh;
    }
    std::vector<log::ReadBound> read_bounds() const {
        std::vector<log::ReadBound> bounds;
        for (const auto& log : partitions)
            bounds.push_back(log::read_bound(log->state()));
        return bounds;
    }
    std::int64_t events_ever() const {
        std::int64_t count = 0;
        for (const auto& log : partitions)
            count += log->end_offset();
        return count;
    }
    // Of all its logs.
    log::Unsynced take_unsynced() {
        log::Unsynced all = journal->take_unsynced();
        all.add(dead->take_unsynced());
        for (const auto& log : partitions)
            all.add(log->take_unsynced());
        return all;
    }
    // The journal goes as far as every partition went, and at most to `before_ms`. Returns the files to unlink.
    // Dead letters have their own times and their own MAX. So one of them must not keep the whole journal.
    std::vector<std::string> trim_journal(std::int64_t before_ms, Format in_force) {
        const PartitionNo first = in_force >= since::journal_passes_dead_letters ? 0 : dead_letter_partition;
        for (PartitionNo p = first; p < static_cast<PartitionNo>(partitions.size()); p++) {
            const std::vector<log::SegmentState> segments = partition(p).state().stated_segments();
            if (!segments.empty()) before_ms = std::min(before_ms, segments.front().first_append_ms);
        }
        return journal->advance_before(before_ms);
    }
    // Returns the highest event time that an event before the start of a partition can have had; INT64_MIN: none is
    // gone.
    std::int64_t highest_removed_ms() const;
    // The same of the events that are left, and were appended up to this time.
    std::int64_t highest_time_until_ms(std::int64_t append_ms) const;
    bool may_end_elsewhere() const;  // on other nodes, because its flow has stopped (flows/disk_waits.cc)
    void note_removal(const log::PartitionLog& log, std::int64_t next_start);  // before its start moves there
    log::PartitionLog& partition(PartitionNo p) {
        return p == dead_letter_partition ? *dead : *partitions.at(static_cast<std::size_t>(p));
    }
};

// A flow: a view, a derived stream or a table.
struct Applier::View {
    ObjectId id;
    FlowKind kind = FlowKind::view;
    ObjectId stream;  // the first that it reads, perhaps through views; of a declared table: its own
    std::string name;
    std::string statement;
    std::int64_t created_at_ms = 0;
    bool has_one_delay = true;                                // checkpoint.h, for doctor
    std::int64_t first_ms = INT64_MIN;                        // likewise
    std::string engines = store::Database::engine_version();  // likewise
    FlowState state;
    ViewPlan plan;
    std::unique_ptr<stream::Operator> op;  // of a view
    record::Schema op_schema;              // of the rows that `op` is fed
    std::vector<Stream*> inputs, tables;
    // By input: the columns that it was planned with, if ALTER has since moved or changed some that it does not read.
    std::map<ObjectId, record::Schema> planned_columns;
    ReadColumns read_columns;
    int semantics = 0;
    Stream* output = nullptr;                        // null for a view
    std::unique_ptr<Joins> joins;                    // null: it has none
    std::unique_ptr<UnmatchedEvents> unmatched;      // null: it keeps none
    std::unique_ptr<stream::EventOperator> waiting;  // of a derived stream whose events wait, else null
    bool reorders = false;                           // its events leave the order of their times
    std::unique_ptr<Deriver> deriver;                // null for a view and a declared table
    ChangeWriter* changes = nullptr;                 // of a stream of changes: its `deriver`
    std::unique_ptr<Table> table;
    std::unique_ptr<RowFlow> rows;              // of a row view, which has no `op`
    std::unique_ptr<DeferredRows> deferred;     // of a row view, while it is built
    std::unique_ptr<JoinedViews> joined_views;  // of a stream's flow; null: it joins no view
    std::vector<View*> followed, readers;  // flows/readers.cc: whose rows it is told of, and who is told of its own
    record::StreamPtr as_table;            // of a view
    std::map<ObjectId, std::unique_ptr<stream::Timeline>> overlays;  // by table, while it is built
    std::vector<stream::Timeline*> timelines;                        // of `table` and `overlays`
    // A refreshed view is a row view without steps (flows/refreshed.cc).
    struct Queried {
        ObjectId id;
        View* flow = nullptr;  // null: it is a stream that takes events
    };
    FlowType type = FlowType::aggregation;  // Flows::open() sets it
    std::vector<Queried> queried;
    FlowHistory history;
    std::vector<std::string> wrong_results;  // see sql::RowPlan
    bool has_loud_try_casts = false;         // its SEMANTICS cannot tell their NULLs from failures
    record::Overflows overflows;             // since the last row commit
    bool changed = true;                     // since the last checkpoint
    bool touched = false;                    // since the last row commit
    bool state_changed = false;              // `state`, since the last row commit
    std::unique_ptr<store::Statement> put_row, delete_row, put_late;
    WaitingRows waiting_rows;
    WideRows wide_rows;                 // of a view
    std::uint64_t stored_bytes = 0;     // in view.db, as last measured
    std::shared_ptr<Build> build;       // until the entry "view live", stopped on the way or not
    std::vector<stream::LateRow> late;  // of the batch that it is being fed
    std::optional<std::pair<double, const char*>> written_limit;  // its share and unit in _limits
    std::int64_t written_wait_ms = -1;                            // in _waits; 0: it has no row there; -1: unknown
    bool is_at_limit = false;                                     // fit_view() has said so
    std::int64_t rows_removed_before_ms = INT64_MIN;              // from the table, since the start
    // While CREATE OR REPLACE builds a view, the old one keeps the name. Each points to the other.
    View* replaces = nullptr;
    View* replacement = nullptr;
    std::string replacement_failure;
    std::size_t turn = 0;  // chain_length(), by which flows take their steps; 0: not computed since the last link
    ObjectId cause;        // the stream or table whose events caused this flow's latest work
    struct Growth {
        std::uint64_t turn = 0, bytes = 0, checked_bytes = 0;
        std::uint64_t first_free_bytes = 0;  // of the disk; 0: it has not looked yet
    };
    Growth growth;            // in the present entry (flows/disk_waits.cc)
    bool is_skipped = false;  // by this node, until the committed entry that stops or drops it
    FlowCosts::Account account() const { return {id, build ? ObjectId() : cause}; }
    // Returns where its overflows are counted. A replay finds those that view.db has already, so it gets null.
    record::Overflows* overflow_count(bool writes_rows) { return writes_rows || build ? &overflows : nullptr; }
    FlowTraits traits() const { return traits_of(type); }
    // It takes no more input. Whatever all replicas must decide alike asks `state` instead.
    bool stopped() const { return state.is_stopped() || is_skipped; }
    bool is_rollup() const { return rows && rows->rollup() != nullptr; }
    bool is_plain_view() const { return kind == FlowKind::view && tables.empty() && followed.empty() && !rows; }
    Follower& follower() const {
        if (changes != nullptr) return *changes;
        return rows ? static_cast<Follower&>(*rows) : *joined_views;
    }
    const record::StreamPtr& shape() const { return output != nullptr ? output->def : as_table; }  // for its readers
    std::vector<ObjectId> source_ids() const;  // of sources(), `followed` and `queried`
    std::vector<Stream*> sources() const;      // inputs, then tables
    std::size_t partitions_read() const;
    std::size_t chain_length() const;          // of the longest chain of flows that ends in it
    bool depends_on(const View& other) const;  // it reads that flow, perhaps through others
    bool is_out_of_order() const;              // its events come from a join of two streams
    std::string dependencies_sql() const;      // writes its rows of _flows and _sources

    bool is_bounded_by_time() const;  // KEEP or the clock removes its rows, or those of a view that it reads
    Status write_limit_use(store::Database& database, std::uint64_t keys_max);
    Status write_wait(store::Database& database);

    // Its operator; null: it has none, so no watermarks and no late events.
    stream::Stateful* stateful() const { return op ? static_cast<stream::Stateful*>(op.get()) : waiting.get(); }

    // Of its watermarks (ticks.h). `highest_ms`: as for flush_view().
    void tick(std::size_t input, const Arrivals& seen, std::int64_t append_ms);
    void flush(std::int64_t highest_ms = INT64_MIN);
    std::int64_t next_tick_ms(std::size_t input) const;

    // As those of stream::Operator, for all its state.
    void discard_dirty_rows();
    Status collect_checkpoint(stream::StateChanges& collected);
    void checkpoint_done();
    Status spill(stream::StateDrafts& drafts);
    std::uint64_t dirty_bytes() const;

    // What it saw of its stream's.
    Arrivals arrivals(const Stream& of) const {
        Arrivals seen = of.arrivals;
        seen.first_ms = std::max(seen.first_ms, first_ms);
        return seen;
    }
};

struct Applier::PendingLate {
    View* view = nullptr;
    PartitionNo partition = 0;
    std::int64_t offset = 0;
    std::int64_t window_start_ms = 0;
    std::int64_t event_time_ms = 0;
    std::string raw;
};

}  // namespace weir::apply
