// A view that takes the place of another: the part of Applier::Flows that checks what the shard's state allows, and
// then hands over the readers and the rows that KEEP HISTORY keeps. planner/replace_view.h has the checks of
// definitions.
//
// A reader is not rebuilt. Within one entry it is told that all old rows are gone, and then of all new ones. Both come
// from seed tables (readers.cc), so a replay tells it the same.
#include "apply/flows/flows.h"
#include "base/format_rules.h"
#include "definitions/tables.h"
#include "planner/replace_view.h"
#include "record/overflows.h"
#include "record/time.h"
#include "sql/alter_view.h"
#include "stream/row_key.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

// Makes a row of the new view, by the slots of its operator, from one that the old view had.
class KeptRow {
  public:
    // `next` outlives it. `kept`: see kept_view_columns(). The columns in `reals` turn integers into doubles.
    KeptRow(const ViewPlan& next, const std::vector<int>& kept, const std::vector<std::size_t>& reals) : next_(next) {
        for (std::size_t c = 0; c < next.columns.size(); ++c) {
            const std::size_t slot = next.columns[c].slot;
            values_.resize(std::max({values_.size(), slot + 1, next.aggregation.keys.size()}));
            if (slot < next.aggregation.keys.size()) continue;
            if (kept[c] >= 0) copied_.emplace_back(static_cast<std::size_t>(kept[c]), slot);
            if (kept[c] >= 0 && std::ranges::count(reals, c) > 0) reals_.push_back(slot);
            if (kept[c] < 0) added_.push_back(c);
        }
    }

    // Gives the new columns of the next row their values. Null: the build has no such row.
    void take_built(store::Statement* built) {
        for (const std::size_t c : added_)
            values_[next_.columns[c].slot] = built == nullptr ? store::Value() : built->column(static_cast<int>(c) + 1);
    }

    // The terms of GROUP BY come from the key, because the old view need not have selected them. Null: it is no key.
    const std::vector<store::Value>* make(std::string_view key, const std::vector<store::Value>& old_row) {
        const std::optional<std::int64_t> start_ms = stream::row_window_start(key);
        if (!start_ms || !stream::row_key_values(key, group_, scratch_)) return nullptr;
        const std::vector<stream::GroupTerm>& terms = next_.aggregation.keys;
        for (std::size_t slot = 0, part = 0; slot < terms.size(); ++slot) {
            using Kind = stream::GroupTerm::Kind;
            if (terms[slot].kind == Kind::input && part == group_.size()) return nullptr;
            values_[slot] = terms[slot].kind == Kind::input ? group_[part++]
                            : terms[slot].kind == Kind::window_start
                                ? store::Value::of(*start_ms)
                                : store::Value::of(next_.aggregation.windows.end_ms(*start_ms));
        }
        for (const auto& [column, slot] : copied_)
            values_[slot] = old_row[column];
        for (const std::size_t slot : reals_)
            if (values_[slot].type == store::ValueType::integer)
                values_[slot] = store::Value::of(static_cast<double>(values_[slot].integer));
        return &values_;
    }

  private:
    const ViewPlan& next_;
    std::vector<std::pair<std::size_t, std::size_t>> copied_;  // a column of the old view, and its slot in the new one
    std::vector<std::size_t> added_;                           // the columns that keep no values
    std::vector<std::size_t> reals_;                           // the slots of REAL columns, which may have been INTEGER
    std::vector<store::Value> values_, group_;
    std::vector<std::string> scratch_;
};

bool can_keep_history(const Definitions& present, const sql::CreateView& view) {
    const sql::WindowKind window = view.is_row_view ? sql::WindowKind::none : view.window.kind;
    return window == sql::WindowKind::tumble || window == sql::WindowKind::hop || groups_by_buckets(present, view);
}

}  // namespace

// What was removed before format 5 is not recorded. It arrived before the oldest event that is left, and its time was
// at most MAX FUTURE ahead of that.
std::int64_t Applier::Stream::highest_removed_ms() const {
    if (removed_time_ms == nothing_removed_ms) return INT64_MIN;
    if (removed_time_ms != INT64_MIN || has_only_past) return removed_time_ms;
    std::int64_t arrived_ms = INT64_MIN, highest_ms = 0;
    for (std::size_t p = 0; p < partitions.size(); ++p) {
        if (partitions[p]->start_offset() == 0) continue;
        const std::vector<log::SegmentState> segments = partitions[p]->state().stated_segments();
        const bool is_whole = !segments.empty() && segments[0].base_offset >= partitions[p]->start_offset();
        arrived_ms = std::max(arrived_ms, is_whole           ? segments[0].first_append_ms
                                          : segments.empty() ? arrivals.last_ms[p]
                                                             : segments[0].last_append_ms);
    }
    if (arrived_ms == INT64_MIN) return INT64_MIN;
    const std::int64_t ahead_ms = std::max(def->schema.max_future_ms, past_max_future_ms);
    return __builtin_add_overflow(arrived_ms, ahead_ms, &highest_ms) ? INT64_MAX : highest_ms;
}

std::int64_t Applier::Stream::highest_time_until_ms(std::int64_t append_ms) const {
    std::int64_t highest_ms = INT64_MIN, allowed_ms = 0;
    for (const auto& log : partitions)
        for (const log::SegmentState& segment : log->state().stated_segments())
            if (segment.first_append_ms <= append_ms) highest_ms = std::max(highest_ms, segment.max_time_ms);
    const std::int64_t ahead_ms = std::max(def->schema.max_future_ms, past_max_future_ms);
    return __builtin_add_overflow(append_ms, ahead_ms, &allowed_ms) ? highest_ms : std::min(highest_ms, allowed_ms);
}

void Applier::Stream::note_removal(const log::PartitionLog& log, std::int64_t next_start) {
    removed_time_ms = highest_removed_ms();
    for (const log::SegmentState& segment : log.state().stated_segments())
        if (segment.base_offset < next_start) removed_time_ms = std::max(removed_time_ms, segment.max_time_ms);
}

Status Applier::Flows::check_rebuild(const View* old, const sql::CreateView& create) {
    if (old == nullptr || sql::definition(sql::without_history(TRY(sql::stored_view(old->statement)))) !=
                              sql::definition(sql::without_history(create)))
        return make_error(Errc::conflict, create.name, " was changed at the same time: send the statement again");
    if (old->replacement == nullptr) return {};
    return make_error(Errc::building, old->name, " is being replaced: send the statement again when that is done");
}

// The rows are made again from the log. Where the log no longer holds what rows were made of, they would go.
Status Applier::Flows::check_input_kept(const View& old, const Stream& input, const sql::CreateView& create) const {
    const std::string recomputes = concat(create.rebuilds ? "REBUILD" : "OR REPLACE", " recomputes the rows of view ",
                                          old.name, " from the events, and ");
    const bool refuses_compacted = self_.format() >= since::replace_refuses_compacted;
    const bool may_keep = can_keep_history(self_.present_, create);
    for (std::size_t p = 0; p < input.partitions.size(); p++) {
        const log::PartitionLog& log = *input.partitions[p];
        // An older format accepted it, and a replay must decide alike.
        if (log.state().rewrites.compacted_below > 0 && !create.from_retained && refuses_compacted) {
            return make_error(Errc::conflict, recomputes, input.def->name,
                              " has been compacted, so it has only the last event of each key: "
                              "rows would be lost. Add FROM RETAINED if you no longer need them");
        }
        if (has_lost_start(input, log.state()) && !create.from_retained && !create.keeps_history) {
            return make_error(
                Errc::conflict, recomputes, "RETAIN has removed some of them (partition ", p, " of ", input.def->name,
                " begins at offset ", log.start_offset(),
                "): rows would be lost. Add FROM RETAINED if you no longer need them",
                may_keep ? ", or KEEP HISTORY to keep them as they are" : "",
                create.rebuilds || create.is_row_view
                    ? ""
                    : ". To add, drop or rename columns, use ALTER MATERIALIZED VIEW, which keeps all rows");
        }
        if (create.from_now && log.end_offset() > 0) {
            return make_error(Errc::conflict, "OR REPLACE with FROM NOW: the rows of the events in ", input.def->name,
                              " would be lost. DROP MATERIALIZED VIEW ", old.name,
                              " and create it again if you no longer need them");
        }
    }
    return {};
}

// The old rows may also come from events that the new view would read through another flow, or not at all.
Status Applier::Flows::check_events_kept(const View& old, const sql::CreateView& create, const FlowPlan& plan) const {
    if (old.traits().is_recomputed) return {};
    for (const record::StreamPtr& input : plan.inputs)
        TRY(check_input_kept(old, *self_.streams_.at(input->id), create));
    if (self_.format() < since::replace_checks_old_inputs || create.from_retained) return {};
    const bool can_keep = can_keep_history(self_.present_, create);
    for (const InputChange& change :
         missed_events(self_.present_, *self_.present_.flow(old.name), create, find_past())) {
        const bool may_keep = can_keep && change.kind != InputChange::Kind::compacted;
        if (may_keep && create.keeps_history) continue;
        if (change.kind == InputChange::Kind::purged && create.rebuilds) continue;  // that is how such results go
        return make_error(Errc::conflict, create.rebuilds ? "REBUILD" : "OR REPLACE", " recomputes the rows of view ",
                          old.name, ", and ", change.text(),
                          ": rows would be lost. Add FROM RETAINED if you no longer need them",
                          may_keep ? ", or KEEP HISTORY to keep them as they are" : "");
    }
    return {};
}

Status Applier::Flows::check_replaceable(const View& old, const sql::CreateView& create, const FlowPlan& plan) const {
    if (!old.readers.empty() && self_.format() < since::replace_under_readers) {
        return make_error(Errc::conflict, old.name, " is read by ", old.readers[0]->name,
                          old.readers.size() > 1 ? " and others" : "",
                          ", so it cannot be replaced: drop its readers first");
    }
    TRY(check_replacement(self_.present_, *self_.present_.flow(old.name), create));
    if (old.rows && old.rows->progress().has_expired_rows && !create.from_retained) {
        return make_error(
            Errc::conflict, old.name, " counts windows that the KEEP of ", old.followed[0]->name,
            " has removed, and a new view cannot read those: rows would be lost. Add FROM RETAINED if you "
            "no longer need them");
    }
    if (create.revision > 0) TRY(check_carried(old, plan, create.keeps_history));
    if (create.revision == 0 || create.keeps_history) TRY(check_events_kept(old, create, plan));
    if (self_.format() >= since::chain_rebuilds && create.revision == 0 && !create.keeps_history &&
        !create.from_retained)
        TRY(check_rollups_follow(old));
    // How far a build is differs between replicas. No other one can begin, because check_followed() refuses that.
    for (const View* reader : old.readers) {
        if (reader->build)
            return make_error(Errc::building, reader->name, ", which reads ", old.name,
                              ", is being built: send the statement again when it is live");
    }
    return {};
}

Result<std::int64_t> Applier::Flows::kept_before_ms(const View& old, const sql::CreateView& create) const {
    if (old.build)
        return make_error(Errc::building, old.name, " is being built: send the statement again when it is live");
    std::int64_t removed_ms = old.inputs.at(0)->highest_removed_ms(), kept_ms = INT64_MIN;
    if (self_.format() >= since::replace_checks_old_inputs) {
        kept_ms = old.history.kept_before_ms;
        removed_ms = std::max(removed_ms, old.history.purged_through_ms);
        for (const InputChange& change :
             missed_events(self_.present_, *self_.present_.flow(old.name), create, find_past()))
            if (const record::StreamPtr stream = self_.present_.stream(change.name))
                removed_ms = std::max(removed_ms, self_.streams_.at(stream->id)->highest_removed_ms());
    }
    // Buckets stay open, so they need not be final. This is never INT64_MIN, which would mean ALTER.
    if (create.revision > 0) return std::min(removed_ms, INT64_MAX - 1) + 1;
    if (removed_ms == INT64_MIN) return kept_ms;
    const stream::Windows& windows = old.plan.aggregation.windows;
    const std::int64_t last_ms = windows.last_start_ms(removed_ms), next_ms = windows.next_start_ms(last_ms);
    if (next_ms <= old.history.kept_before_ms || windows.end_ms(last_ms) <= old.op->least_watermark_ms())
        return std::max(next_ms, kept_ms);
    return make_error(Errc::conflict, "KEEP HISTORY closes the windows of ", old.name,
                      " that may have lost events, and the one that starts at ", record::format_rfc3339(last_ms),
                      " is not final yet. Send the statement again when the watermark has passed ",
                      record::format_rfc3339(windows.end_ms(last_ms)), " (SHOW WATERMARKS), or use FROM RETAINED");
}

Status Applier::Flows::hand_over(View& old, View& next, const std::vector<log::Restated>& restated) {
    const auto move_all = [&]() -> Status {
        // One entry may replace `next` in turn, and it may have other rows by then.
        const std::string old_rows = seed_name(old) + "_last", next_rows = seed_name(next) + "_first";
        if (old.op) old.op->release_rows();
        TRY(make_seed(old_rows, old));
        note_overlong_texts(old);
        if (next.plan.revision > 0 || next.history.has_kept_rows()) {
            overlong_texts.inherit(next.id, old.id);
            TRY(inherit_omissions(old, next));
            const bool takes_all = next.plan.revision > 0 && !keeps_buckets(next);
            if (old.unmatched && next.unmatched)
                TRY(next.unmatched->inherit(*old.unmatched, takes_all ? INT64_MAX : next.history.kept_before_ms));
            next.history.kept_results = old.history.kept_results;
            next.history.has_erased_groups = old.history.has_erased_groups;
            if (next.plan.revision > 0) next.history.purged_through_ms = old.history.purged_through_ms;
            if (unknown_zones.contains(old.id.packed()) || old.overflows.zones > 0) next.overflows.zones++;
        }
        if (next.plan.revision > 0)
            TRY(carry_columns(old, next, old_rows));
        else if (next.history.has_kept_rows())
            TRY(keep_history(next, old_rows,
                             kept_view_columns(TRY(sql::stored_view(old.statement)),
                                               TRY(sql::stored_view(next.statement)), self_.format())));
        if (old.readers.empty()) return {};
        TRY(make_seed(next_rows, next));
        TRY(restate(restated, self_.last_append_ms()));
        for (View* reader : std::exchange(old.readers, {}))
            TRY(move_reader(*reader, old, next, old_rows, next_rows));
        for (View* reader : next.readers)
            TRY(store_sources(*reader, true));
        forget_turns();
        TRY(extend_change_streams(next, old.as_table->view->keep_ms != next.as_table->view->keep_ms));
        return self_.format() >= since::replace_revives_readers ? revive_readers(next) : Status();
    };
    // Some readers may have the new rows by now, so a failure cannot be the statement's answer.
    Status moved = keep_flushed_windows(old, next);
    if (moved && (!old.readers.empty() || next.history.has_kept_rows() || next.plan.revision > 0)) moved = move_all();
    for (View* querier : queriers_of(old.id)) {
        *std::ranges::find(querier->queried, old.id, &View::Queried::id) = {next.id, &next};
        forget_turns();
        if (moved) moved = store_sources(*querier, true);
    }
    if (moved || moved.error().code == Errc::disk_full) return moved;
    return make_error(Errc::io, "replacing ", old.name, ": ", moved.error().detail);
}

// A build does not repeat the FLUSHes of the old view, so the windows that they made final would lose their rows. The
// watermarks go no further than a FLUSH would bring them now, because DELETE may have removed an event with a wrong
// time.
Status Applier::Flows::keep_flushed_windows(const View& old, View& next) {
    const stream::AggregationPlan& plan = next.plan.aggregation;
    if (self_.format() < since::replace_keeps_flushes || !old.op || !next.op || old.inputs != next.inputs ||
        next.plan.revision > 0 || plan.emit != stream::Emit::final_rows || old.plan.aggregation.emit != plan.emit)
        return {};
    const std::vector<stream::PartitionWatermark>& built = next.op->partitions();
    const std::int64_t highest_ms =
        std::ranges::max(built, {}, &stream::PartitionWatermark::max_event_time_ms).max_event_time_ms;
    for (PartitionNo p = 0; highest_ms != INT64_MIN && p < std::ssize(built); ++p) {
        const std::int64_t raised_ms =
            std::min(old.op->partitions().at(static_cast<std::size_t>(p)).raised_ms, highest_ms - plan.delay_ms);
        if (raised_ms <= next.op->watermark_ms(p)) continue;
        next.op->raise_watermark(p, raised_ms);
        next.history.has_inherited_flush = true;
    }
    next.changed = true;
    return fit(next);
}

// The build has computed the old windows from the events that are left of them. Those rows give way to the old view's.
// Closing the windows only now keeps these events from being late.
Status Applier::Flows::keep_history(View& next, const std::string& old_rows, const std::vector<int>& kept) {
    const std::string before = stream::row_key_from(next.history.kept_before_ms);
    std::int64_t from_ms = INT64_MAX;
    TRY(read_seed(old_rows, [&](std::string_view key, const auto&) {
        if (key < before) from_ms = std::min(from_ms, stream::row_window_start(key).value_or(INT64_MAX));
        return Status();
    }));
    const auto write_due_rows = [&]() -> Status {
        TRY(self_.write_dirty_rows(next));
        if (!self_.writes_rows()) return {};
        TRY(self_.database_->begin());
        return self_.remove_old_rows(next);
    };
    TRY(write_due_rows());
    next.op->adopt_windows(from_ms, next.history.kept_before_ms);
    next.rows_removed_before_ms = INT64_MIN;
    next.changed = next.touched = true;
    self_.touch(*next.inputs.at(0));  // KEEP may need a tick
    TRY(write_due_rows());
    if (!self_.writes_rows()) return {};
    TRY(self_.database_->run(concat("DELETE FROM ", view_table(next.id), " WHERE _k < ?1"),
                             store::Value::of_blob(before)));
    TRY(self_.database_->exec(concat("DELETE FROM _removed_rows WHERE view = ", next.id.packed())));
    return copy_rows(
        next, old_rows, [&before](std::string_view key) { return key < before; }, kept);
}

Status Applier::Flows::copy_rows(View& next, const std::string& old_rows,
                                 const std::function<bool(std::string_view)>& is_kept, const std::vector<int>& kept) {
    std::vector<std::size_t> reals;
    if (self_.format() >= since::history_by_meaning && next.plan.revision == 0) {
        // The plan's own columns have no type for an expression.
        const record::Stream table = TRY(plan_again(next)).as_table;
        for (std::size_t c = 0; c < kept.size(); ++c) {
            const auto place = static_cast<std::size_t>(table.schema.column(next.plan.columns[c].name));
            if (place < table.view->types.size() && table.view->types[place] == "REAL") reals.push_back(c);
        }
    }
    KeptRow rows(next.plan, kept, reals);
    const auto built = TRY(self_.database_->prepare(concat("SELECT * FROM ", view_table(next.id), " WHERE _k = ?1")));
    return read_seed(old_rows, [&](std::string_view key, const std::vector<store::Value>& row) -> Status {
        if (!is_kept(key)) return {};
        built->reset();
        built->bind(1, store::Value::of_blob(key));
        rows.take_built(TRY(built->step()) ? built.get() : nullptr);
        const std::vector<store::Value>* const made = rows.make(key, row);
        if (made == nullptr) return Error{Errc::corrupt, "the key of a row cannot be read"};
        return self_.write_row(next, key, made);
    });
}

Status Applier::Flows::move_reader(View& reader, View& old, View& next, const std::string& old_rows,
                                   const std::string& next_rows) {
    const record::OverflowScope counting(reader.overflow_count(self_.writes_rows()));
    const auto drain = [&] { return reader.stopped() ? Status() : after_telling(reader, reader.follower().drain()); };
    // The new view's KEEP may have removed windows that the old one still had. A rollup goes on counting those.
    if ((reader.is_rollup() || reader.changes != nullptr) && !reader.stopped() && next.op) {
        const std::int64_t before_ms =
            std::min(first_kept_ms(*next.op, next.plan.aggregation), next.op->rows_from_ms());
        TRY(after_telling(reader, reader.follower().remove_before(old.id, stream::row_key_from(before_ms))));
    }
    if (reader.changes == nullptr) TRY(tell_seed(reader, old, old_rows, true));
    TRY(drain());
    std::ranges::replace(reader.followed, &old, &next);
    next.readers.push_back(&reader);
    if (reader.rows) {
        FlowPlan plan = TRY(
            plan_flow(*self_.streams_.at(reader.stream)->def, TRY(sql::stored_view(reader.statement)), find_by_name()));
        if (!plan.rows) return make_error(Errc::corrupt, reader.name, " is no longer a view over rows");
        reader.read_columns = read_columns_of(plan);
        reader.rows->take_steps(
            std::move(*TRY(RowFlow::open(std::move(*plan.rows), timeline_options(reader, "-"), self_.drafts_, 0, {}))));
        reader.planned_columns.clear();  // the new steps have the columns that its streams have now
        for (const record::StreamPtr& input : plan.inputs)
            if (input->schema.has_record_columns()) reader.planned_columns.emplace(input->id, input->schema);
    } else if (reader.changes != nullptr) {
        reader.changes->set_columns(reader.output->def->schema, next.as_table);
        if (!reader.stopped()) TRY(after_telling(reader, reader.changes->remove_all()));
    } else {
        for (stream::Timeline* timeline : reader.joined_views->table(old.id).timelines())
            std::erase(reader.timelines, timeline);
        self_.removed_.push_back({TRY(reader.joined_views->replace(old.id, next.as_table)), std::nullopt, true});
        Table& table = reader.joined_views->table(next.id);
        for (stream::Timeline* timeline : table.timelines())
            reader.timelines.push_back(timeline);
        reader.joins->replace_view(old.id, *next.as_table);
        reader.joins->look_up_in(next.id, table, nullptr);
        TRY(reader.joins->order_tables(self_.drafts_));
    }
    TRY(tell_seed(reader, next, next_rows, false));
    make_due(reader);
    return drain();
}

// A view over a view names the first stream of that one as its own, so another stream may pass down the whole chain.
// Recurses as deep as that is long.
Status Applier::Flows::store_sources(View& reader, bool has_new_source) {
    const record::StreamPtr root =
        reader.rows ? self_.present_.root_stream(TRY(sql::stored_view(reader.statement)).stream) : nullptr;
    const bool has_new_root = root != nullptr && !root->id.is_null() && root->id != reader.stream;
    if (!has_new_source && !has_new_root) return {};
    if (has_new_root) {
        reader.stream = root->id;
        self_.exec_later(
            concat("UPDATE _objects SET stream = ", root->id.packed(), " WHERE id = ", reader.id.packed()));
    }
    reader.changed = reader.touched = true;
    self_.exec_later(reader.dependencies_sql());
    self_.tell_view(reader);
    for (View* below : has_new_root ? queriers_of(reader.id) : std::vector<View*>())
        TRY(store_sources(*below, false));
    for (View* below : has_new_root ? reader.readers : std::vector<View*>())
        TRY(store_sources(*below, false));
    return {};
}

}  // namespace weir::apply
