// Runs the flows: views, derived streams and tables. Owner: the apply thread.
//
// One step serves a live entry and a build. Ticks and flushes come first. Then the flows that the entry concerns run in
// the order of their chains' lengths, so what one derives is there when the next reads it. Each reads its inputs in
// order, and then ends the entry: it writes what it has derived, applies that to its table, and checks its limits.
//
//   links.cc          creating and dropping flows, and what they depend on
//   step.cc           the step, and the turns of builds
//   build.cc          the entries that a new flow has missed
//   column_reads.cc   stored events that come from column files
//   disk_waits.cc     flows that make more of one entry than the disk has room for
//   readers.cc        flows that follow the rows of tables and views
//   change_streams.cc streams of changes whose source gets another definition
//   revive.cc         readers that had stopped with a view that is replaced
//   row_times.cc      the clocks of row views, and the KEEP of rollups
//   rollups.cc        rollups whose totals of removed windows are computed again
//   refreshed.cc      views whose rows the leader computes
//   partial_joins.cc  flows that have joined events with a table that was being loaded again
//   unmatched.cc      events without a partner that are tried again
//   holding.cc        rows that KEEP has removed, and that sinks have yet to write
//   table_storage.cc  where the rows of tables are stored
//
// The files of altering/ have its methods for changed definitions, erasing/ those for DELETE, and
// undo/restored.cc those for the saved rows that an undo brings back.
#pragma once

#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/queued_drops.h"
#include "definitions/registry.h"
#include "definitions/sink_holds.h"
#include "durable/stored_events.h"
#include "flow/held_rows.h"
#include "flow/omissions.h"
#include "flow/overlong_texts.h"
#include "planner/flow_plan.h"
#include "planner/view_inputs.h"
#include "planner/widening.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {
class ColumnBatches;
}

namespace weir::apply {

struct RefreshState;

class Applier::Flows {
  public:
    struct Batch {
        log::JournalBatch place;
        std::string_view bytes = {};                              // empty: they are read from the segment
        const std::vector<log::CarriedRows>* carried = nullptr;   // its columns, if they came with the entry
        std::shared_ptr<const std::string> owned = {};            // the bytes of a derived batch
        std::shared_ptr<const record::ColumnBatch> decoded = {};  // kept for the next flow that reads it
        std::string inflated = {};                                // the same, if the server compressed `bytes`
    };
    // The events of one entry, by stream. It grows by what flows derive.
    struct Entry {
        LogIndex index;
        std::int64_t append_ms = 0;
        StoredBatches* stored = nullptr;
        query::ColumnBatches* files = nullptr;  // null: only the log is read
        std::map<ObjectId, std::vector<Batch>> batches = {};
        std::size_t kept_bytes = 0;  // owned, decoded and inflated
    };

    explicit Flows(Applier& applier) : self_(applier) {}

    // ---- links.cc. Errors are answers to the statement, except io and disk_full.

    sql::FindStream find_by_name() const;
    const record::Stream& root_of(const View& view) const;  // of a view, as Definitions::root_stream()
    Status check_count() const;                             // whether there can be another
    // Checks what the plan depends on, and opens the flow's state. Nothing knows of the flow until add().
    Status prepare(View& view, FlowPlan plan);
    // Null: the statement is that of an ordinary stream.
    Result<std::unique_ptr<View>> prepare(const record::StreamPtr& def, const sql::CreateStream& create);
    static bool has_events_to_read(const View& view);
    Result<View*> add(std::unique_ptr<View> view, bool is_built, LogIndex after);  // a build reads later entries
    Status add_stream_rows(View& view);
    static std::string view_rows_ddl(const View& view, const sql::CreateView& create);  // with index and triggers
    void remove(View& view);
    Status recover(ObjectId id, const ViewRecord& record);
    static ViewRecord record_of(const View& view);
    // A flow that is being built reads on from where it is, so these events must stay.
    static const View* build_that_needs(const Stream& stream);
    bool is_needed_by_build(const View& view) const;  // it is being built or replaced, or a flow behind it is

    // ---- table_storage.cc. Errors end the process.

    Status migrate_tables();       // in the entry that puts format 6 in force
    Result<bool> migrate_slice();  // between entries. Returns whether more is left

    // ---- alter.cc. Errors are answers to the statement, except io and disk_full.

    // Before the stream's definition changes: its own flow takes the new SELECT or the new columns, and those that read
    // it must still fit, some of them as `restated`.
    Status alter(Stream& stream, const record::StreamPtr& def, const sql::CreateStream& create,
                 const std::vector<log::Restated>& restated, bool migrates);
    // After that, and once the stream has its definition.
    Status restate(const std::vector<log::Restated>& readers, std::int64_t append_ms);

    // ---- gained_paths.cc. Before and after the stream's definition changes; errors as in alter.cc.

    Status check_gained_paths(Stream& stream, const record::Schema& after) const;
    Status pass_on_paths(Stream& stream, const record::Schema& before);

    // ---- follow_source.cc. Errors end the process.

    Status follow_schema(Stream& stream, std::int64_t append_ms);  // after its versions or its columns have changed
    Status extend_topic_tables(const Stream& stream);              // after it has gained columns
    Status follow_after_build(std::int64_t append_ms);
    Status inherit_misfits(const View& old, const View& next);  // `next` has taken over results of `old`

    // ---- replace.cc. Errors of hand_over() end the process, and the others are answers to the statement.

    static Status check_rebuild(const View* old, const sql::CreateView& create);  // null: no view has the name
    Status check_replaceable(const View& old, const sql::CreateView& create, const FlowPlan& plan) const;
    // For KEEP HISTORY: returns the start of the first window that has all its events. INT64_MIN: all windows have.
    Result<std::int64_t> kept_before_ms(const View& old, const sql::CreateView& create) const;
    // Gives `next`, which has the name by now, the readers of `old` and the rows that KEEP HISTORY keeps.
    Status hand_over(View& old, View& next, const std::vector<log::Restated>& restated);

    // ---- rebuild_chain.cc. Errors are answers to the statement, except io and disk_full.

    Status rebuild_chain(Stream& stream, const log::DefineStream& define);

    // ---- rollups.cc. Errors of check_rollups_follow() are answers, and the others end the process.

    static std::vector<View*> rollups_behind(const View& source);  // each after its own source
    Status check_rollups_follow(const View& old) const;            // before a replacement
    // `next` has just taken over the readers. `has_all_events`: it counts all that the old view has counted.
    Status pass_to_rollups(View& next, bool has_all_events);
    Status seed_new_view(View& view);  // as seed(), for a view that has not said FROM RETAINED

    // ---- view_columns.cc. Errors are answers to the statement, except io and disk_full.

    // For ADD and DROP COLUMN: notes in `create` from when on its new columns are whole. Returns whether they need a
    // build. `old` is null if no view has the name.
    Result<bool> date_new_columns(const View* old, sql::CreateView& create, std::int64_t append_ms);
    Status check_carried(const View& old, const FlowPlan& next, bool may_change_where) const;
    static bool keeps_buckets(const View& replacement);
    Result<FlowPlan> plan_again(const View& view) const;  // as a start would
    Status rename(const log::RenameView& rename);
    FindPast find_past() const;

    // ---- step.cc. Errors end the process.

    void add_batch(const Stream& stream, const log::BatchSection& section, const log::EntryBuffer::Part* part);
    void make_due(const View& view) { due_.insert(view.id); }
    Status end_entry(std::int64_t append_ms);  // runs the step of each flow that is due
    Status step(View& view, Entry& entry);
    Status fit(View& view);
    Result<std::int64_t> run_builds();
    void count_builds();
    bool has_builds() const { return builds_ > 0; }
    bool is_build_behind() const { return build_is_behind_; }  // one of them, after its last slice: entries wait
    void pause_builds() { build_is_behind_ = false; }
    void note_entry() { busy_ = true; }
    Status make_live(View& view);
    Status catch_up_builds(Format next);  // before format 7 or a later one comes into force

    // ---- column_reads.cc

    std::shared_ptr<query::ColumnBatches> open_column_batches() const;

    // ---- disk_waits.cc. Errors end the process.

    void begin_growth(std::uint64_t event_bytes);  // of an entry, or of one that a build reads
    Status stop_for_disk(View& view, const std::string& leader);
    bool skips() const { return skips_through_.value != 0; }  // no checkpoint may have a skipped flow
    Status end_skips();                                       // after each entry
    void end_replay();

    // ---- readers.cc. Errors end the process.

    Status seed(View& view);  // after add(), and after its table was asked for
    Status tell_readers(View& source, std::string_view key, const std::vector<store::Value>* before,
                        const std::vector<store::Value>* row);
    Status drain_readers(View& source);
    Status find_seeds();  // at a start
    void drop_seeds();    // after a checkpoint

    // ---- change_streams.cc. Errors end the process.

    Status extend_change_streams(const View& source, bool has_other_keep = false);  // after its definition has changed
    Status follow_own_columns(Stream& stream, const record::Schema& before);        // the same
    Status send_changes_again(View& view);
    Status check_no_versions(const View& view, const FlowPlan& plan) const;  // its errors are answers
    Status adopt_changes(View& view);  // that an undo has brought back; before seed()
    static Result<std::int64_t> first_needed_offset(const Stream& stream);  // INT64_MAX: retention may take all

    // ---- refreshed.cc. Errors of refresh() are answers, except io and disk_full. The others end the process.

    Status refresh(const log::Refresh& refresh);
    Status ask_for_first_run(const View& view, bool was_erased = false);
    Status refuse_earlier_runs(ObjectId erased);           // of the views that read it, perhaps through flows
    std::vector<View*> queriers_of(ObjectId input) const;  // the refreshed views that read it

    // ---- row_times.cc

    void tick_clocks(const Stream& stream);
    // Returns the append time at which a tick of the stream would change a row view. INT64_MAX: none would.
    std::int64_t rows_tick_due_ms(const Stream& stream) const;

    // ---- erase.cc. Errors end the process.

    Status erase(View& view, const log::Erase& erase);                            // it is not being built
    Result<std::int64_t> erase_whole_keys(View& table, const log::Erase& erase);  // returns the number of rows
    // What flows keep of events that were removed: late rows, and events that wait.
    Status forget_events(const log::Remove& removed);

    // ---- repair.cc. Errors are answers, except io and disk_full.

    Status retract(const log::Retract& retract, const std::function<Status(const log::Remove&)>& remove);
    Status note_earlier_deletions();  // in the entry that puts format 11 in force

    // ---- erasures.cc

    Status inherit_erasures(const View& old, View& next);  // errors end the process
    // Before a replacement. Errors are answers, except io and disk_full.
    Status check_erasures_stay(View& old, const sql::CreateView& create, const FlowPlan& plan);

    // ---- holding.cc. Errors end the process.

    HeldRows held_rows;
    void note_changed_objects() {
        keyed_sinks_.reset();
        has_hold_news_ = true;
    }
    // These two come before rows leave view.db. The first returns whether it holds those with smaller keys, and the
    // second whether it will hold this one, and then remove it.
    Result<bool> hold_rows_before(View& view, const std::string& key);
    Result<bool> note_gone_row(View& view, std::string_view key);
    // After hand_over(). `next` has taken over the old rows of the windows before `kept_before_ms`.
    Status pass_held_rows(View& old, View& next, std::int64_t kept_before_ms);
    Status release_held_rows();  // after each entry

    // ---- restored.cc. Errors end the process.

    using OnSeedRow = std::function<Status(std::string_view key, const std::vector<store::Value>& row)>;
    Status for_each_row(View& view, const OnSeedRow& on_row);  // of a table or a view; once in an entry
    Status fill_table(View& view, std::int64_t append_ms);
    // Returns the start of the first window that has all its events. INT64_MIN: the view needs no saved rows.
    std::int64_t saved_before_ms(const sql::CreateView& create, const FlowPlan& plan, const FlowStart& start) const;
    Status keep_saved_rows(View& view);  // once it is built

    OverlongTexts overlong_texts;
    void note_overlong_texts(View& view);  // that its operator has counted

    // ---- omitted.cc

    Omissions omissions;
    Status write_omissions(View& view);  // in a row commit
    Status forget_omitted_events(const log::Remove& removed);
    Status inherit_omissions(View& old, View& next);
    Status change_omissions(View& view, record::OmissionChange change);  // errors are answers, except those of the disk

    // ---- unmatched.cc. Errors end the process.

    Status open_unmatched(View& view);
    Status erase_unmatched(View& view);  // it must be opened again before it runs
    Status note_new_partners(View& view, Entry& entry);
    Status retry_unmatched(View& view, Entry& entry, const OnRows& feed);

    // ---- late_events.cc

    // `late`: those of `rows` that the view's operator has just found late.
    Status pass_late_events(View& view, const stream::PartitionRows& rows, std::span<const stream::LateRow> late);
    Status add_to_rollup(View& rollup, const View& source, const stream::PartitionRows& rows,
                         std::span<const stream::LateRow> removed);

    // The rows of _unknown_zones, by packed id. Some may belong to flows that the replay has yet to create.
    std::map<std::uint64_t, std::int64_t> unknown_zones;
    Status load_unknown_zones();
    Status write_unknown_zones(View& view);  // in a row commit

  private:
    Result<std::string> take_saved_rows(const View& view);

    Status put_refresh_state(const View& view, const RefreshState& state);
    Status write_result(View& view, std::string_view changes);
    Status note_erased_rows(const View& view);
    Status erase_result(View& view);
    Status empty_after_failure(View& view);
    Status check_results(const View& view, const View& feeder, bool joins_events) const;
    Status end_run(View& view, const log::Refresh& run, RefreshState state);

    // partial_joins.cc. Returns the running flows that join each event once with these rows, also through row views.
    static std::vector<View*> joiners_of(const View& source);
    Status note_load(const View& table);  // it is about to change

    struct Alteration;
    Result<std::string> obstacle_in(const View& reader, const Alteration& change) const;
    Status check_readers(const Alteration& change) const;
    // `more` and `less`: the bytes of the new and the old definition of what they read.
    Status check_restated(const std::vector<log::Restated>& readers, std::size_t more, std::size_t less) const;
    Result<std::optional<FlowPlan>> plan_other_select(const Alteration& change, const sql::CreateStream& create) const;
    Status rewrite_rows(View& table, const record::StreamPtr& def);
    Result<std::vector<Stream*>> copies_of(Stream& stream) const;
    Status mend_misfits(Stream& stream, ColumnMisfit::Kind kind, std::vector<ColumnMisfit>& misfits);

    Status check_input_kept(const View& old, const Stream& input, const sql::CreateView& create) const;
    Status check_events_kept(const View& old, const sql::CreateView& create, const FlowPlan& plan) const;
    Status keep_flushed_windows(const View& old, View& next);
    // Writes the rows of a seed whose keys pass `is_kept`. `kept`: see kept_view_columns().
    Status copy_rows(View& next, const std::string& old_rows, const std::function<bool(std::string_view)>& is_kept,
                     const std::vector<int>& kept);
    Status keep_history(View& next, const std::string& old_rows, const std::vector<int>& kept);
    Status move_reader(View& reader, View& old, View& next, const std::string& old_rows, const std::string& next_rows);
    Status store_sources(View& reader, bool has_new_source);

    static std::string stopped_source_reason(const View& source);
    std::string restart_advice(const View& flow) const;  // a clause that says how a stopped flow runs again
    Status revive_readers(View& source);
    Status remove_all_rows(View& view);
    Status seed_again(View& view);
    void resume(View& view);

    Result<bool> has_own_deletions(View& flow);
    Status check_rebuilt_flow(View& flow, const FlowPlan& plan, std::span<View* const> chain,
                              const ChainRebuild& allowed);
    Status check_chain(std::span<View* const> chain, const log::DefineStream& define);
    void restart_stream(Stream& stream, bool moves_groups);
    Status empty_flow(View& flow);
    Status open_emptied(View& flow);
    Status fill_again(View& flow, const log::JournalState& old_journal);
    Status compute_again(std::span<View* const> flows, bool moves_groups);  // sources first

    // rollups.cc
    bool can_recompute(const View& source, std::int64_t events_max) const;
    bool can_recompute_unnoticed(const View& source) const;
    Status recompute_with_rollups(View& source);

    // migrate.cc: the checks, the step before the table changes, and the step after it.
    Result<std::vector<ObjectId>> plan_migration(const Stream& stream, const record::StreamPtr& def,
                                                 const std::vector<log::Restated>& restated) const;
    Status begin_migration(std::vector<ObjectId> flows);
    Status finish_migration(const std::vector<ObjectId>& flows);
    Status join_again(View& flow);
    Status rebuild_view(View& view);

    Past past_of(ObjectId id) const;
    static Status check_idle(const View& view);
    static std::int64_t first_whole_window_ms(const View& old, const std::vector<InputChange>& changes);
    Status carry_columns(View& old, View& next, const std::string& old_rows);
    Status carry_rows(const View& old, View& next, const std::string& old_rows,
                      const std::function<bool(std::string_view)>& is_kept, const std::vector<int>& kept);
    Status check_renamed_readers(const View& view, const sql::Renaming& renaming,
                                 const std::vector<log::Restated>& restated) const;
    Status move_name(View& view, const std::string& name, const log::RenameView& rename);

    // widen.cc: the checks, the step before the source changes, and the step after it.
    Result<std::vector<WidenedFlow>> plan_widening(const Stream& stream, const record::StreamPtr& def,
                                                   const std::vector<log::Restated>& restated) const;
    Status begin_widening(std::vector<WidenedFlow> flows);
    Status finish_widening();
    Status widen(WidenedFlow& widened);
    Status open_again(View& view, WidenedFlow& widened);
    Status put_in_drafts(View& view);
    Status open_in_place(View& view, FlowPlan plan);  // after put_in_drafts()
    void retype_rows(View& view, const record::Stream& before);
    Status erase_follower(View& view);  // readers.cc

    struct Repair;
    using EventRanges = std::map<PartitionNo, std::vector<log::OffsetRange>>;
    using OnEvents = std::function<Status(const stream::PartitionRows&)>;
    Status read_again(Stream& stream, View& reader, const EventRanges& ranges, const OnEvents& on_rows);
    Status recount(View& view, const stream::PartitionRows& events, const stream::IsErased& is_wanted);
    Status check_retraction(const log::Retract& retract) const;
    Result<std::string> plan_recount(Repair& repair, const EventRanges& deleted);
    Result<std::string> plan_repair(View& view, const log::Retract& retract, Repair& repair);
    Status repair_groups(Repair& repair);
    Status repair_table(Repair& repair);
    Status repair_row_view(View& view);
    Status feed_stored_events(View& view);  // to a row view
    Status carry_out(Repair& repair);
    Status check_ids_expired(const log::Retract& retract);
    void note_purge(View& flow, std::int64_t through_ms);
    Status note_kept_results(const log::Retract& retract);
    static void keep_results_so_far(View& view);
    Status note_changed_partners(const View& source);  // its rows change without an event

    Status note_erasure(const log::Retract& retract);
    Status remember_hashes(View& flow, std::span<const record::Fingerprint> hashes);
    Status read_until(Stream& stream, View& reader, std::int64_t append_ms, const OnEvents& on_rows);
    Status probe_windows(View& view, std::int64_t append_ms, const OnSeedRow& on_row);
    Status probe_rows(View& view, std::int64_t append_ms, const OnSeedRow& on_row, const stream::IsErased& is_erased);
    Status find_erased(View& flow, bool only_present_groups);
    static std::int64_t unsearchable_until_ms(const View& flow, std::span<View* const> chain);
    // Returns a reason with its advice, or "". `chain`: the flows that are rebuilt. A new column gets values only in
    // the present groups.
    Result<std::string> why_erased_rows_return(View& flow, std::span<View* const> chain,
                                               bool only_present_groups = false);

    bool holds_rows(const View& view);
    Status hold_selected(View& view, const std::string& select, std::span<const std::string> keys);
    Status hold_expired_groups(View& rollup);
    Status hold_expired_windows(View& view);
    Status erase_held_rows(const View& view, const stream::IsErased& is_erased);
    Status hold_anew(std::span<View* const> flows);  // before they are computed again
    Result<std::int64_t> last_lost_ms(const View& old, const View& next);

    Status list_keys(View& view);
    Status erase_rows(View& view, const log::Erase& erase, const stream::IsErased& is_erased);
    Status erase_late_rows(View& view, const stream::IsErased& is_erased);
    std::string seed_name(const View& view) const;

    StoredRows::Options stored_options(const View& view) const;
    Status open_table(View& view);
    Status create_table_rows(View& view);
    Status use_stored_rows(View& view, Result<std::unique_ptr<StoredRows>> stored);
    Status migrate_table(View& view);
    void follow_migration(View& view);

    Status check_followed(const View& view, const FlowPlan& plan) const;
    Status open_follower(View& view, FlowPlan& plan);
    Result<bool> find_told_row(View& reader, const RowFlow::RowQuestion& question, SqlRow& row);
    Status after_telling(View& reader, Status told);
    bool defers_for(const View& reader) const;
    static Status tell_deferred(View& reader);
    Status publish(View& source);
    Status make_seed(const std::string& name, View& source);
    Status read_seed(const std::string& name, const OnSeedRow& on_row);
    Status tell_seed(View& reader, const View& source, const std::string& name, bool are_gone);
    Status step_rows(View& view, Entry& entry);
    Status end_row_entry(View& view, std::int64_t append_ms);
    // A rollup deletes its old groups. Rollups that read it must know first that those have only expired.
    Status tell_expiry(const View& source);

    Status check_feeder(const View& view, const View& feeder) const;
    Status run(View& view, Entry& entry);
    Status check_inputs(const View& view, const FlowPlan& plan) const;
    Status open(View& view, FlowPlan plan);
    void forget_turns();
    Status link(View& view);
    // Restarts the cost measurement of each stream whose events reach `view`.
    void measure_again(const View& view);
    static void unlink(View& view);
    Status begin_build(View& view, LogIndex cursor);
    void end_build(View& view);
    stream::Timeline::Options timeline_options(const View& view, const std::string& name) const;

    Status read(Stream& stream, Entry& entry, View& reader, bool wants_records, const OnRows& on_rows);
    Result<std::string_view> stored_batch(Stream& stream, Entry& entry, const log::JournalBatch& batch);
    Result<std::int64_t> read_column_files(Stream& stream, Entry& entry, View& reader, const log::JournalBatch& batch,
                                           const OnRows& on_rows);
    Status decode(Stream& stream, Entry& entry, View& reader, Batch& batch, BatchParts& parts);
    WantedColumns wanted_by(std::span<View* const> readers, const Stream& stream, const record::Schema& schema) const;
    Status aggregate(View& view, const stream::PartitionRows& rows);
    Status feed_operator(View& view, const stream::PartitionRows& rows);
    Status derive(View& view, Entry& entry);
    Status append_derived(Stream& stream, Entry& entry, DerivedBatch&& derived, log::JournalRecord& record);
    Status change_table(View& view, Entry& entry);
    Status count_fed(std::uint64_t bytes);
    // The flow has made this much more state, rows or events. It may wait here, and be skipped afterwards.
    Status grow(View& view, std::uint64_t bytes);
    Result<std::uint64_t> uncommitted_bytes();
    Status wait_for_room(View& view, std::uint64_t next_bytes);
    Status skip_if_stopped_later(View& view);
    void skip(View& view, LogIndex through);
    bool is_ended_by(const View& view, std::span<const QueuedEnd> ends) const;
    static std::vector<View*> with_flows_behind(View& view);
    Status keep_late(View& view, std::string_view batch);
    Result<bool> feed_build(View& view, std::int64_t until_us);

    Applier& self_;
    Entry live_;
    std::set<ObjectId> due_;        // flows, in this entry
    std::set<ObjectId> timed_;      // the row views that read the clock, and the rollups
    std::set<ObjectId> migrating_;  // the tables whose rows are on their way to format 6
    record::ColumnBatch columns_;
    std::vector<std::uint32_t> first_rows_;  // 0, 1, 2 ...
    std::shared_ptr<std::size_t> held_column_bytes_ = std::make_shared<std::size_t>(0);
    const View* seeded_ = nullptr;         // by seed(), right now
    std::set<std::string> seeds_;          // tables of view.db
    std::vector<WidenedFlow> widened_;     // between alter() and restate()
    std::vector<ObjectId> migrated_;       // the same
    bool is_widening_ = false;             // a derived stream or a table is altered for that, and was checked before
    std::set<ObjectId> widened_in_entry_;  // by follow_schema()
    std::int64_t next_build_us_ = 0;       // when flows that are being built may go on
    std::size_t builds_ = 0;               // their number
    std::uint64_t growth_turn_ = 0;        // counts the calls of begin_growth()
    std::uint64_t turn_event_bytes_ = 0;
    std::uint64_t measured_commit_ = 0, committed_bytes_ = 0;  // see uncommitted_bytes()
    std::vector<ObjectId> stopped_alone_;                      // skipped flows that no entry will stop
    LogIndex skips_through_;                // the entry that ends the last of the skipped flows; 0: there are none
    std::set<ObjectId> stopped_in_replay_;  // by StopFlow
    QueuedEnds replayed_ends_;
    std::optional<KeyedSinks> keyed_sinks_;  // none: a catalog object has changed since
    std::vector<std::string> expired_keys_;  // of the rollup whose entry is ending
    bool has_hold_news_ = false;             // in this entry
    bool build_is_behind_ = false;
    bool busy_ = false;  // an entry was applied since the last slice of a build
};

}  // namespace weir::apply
