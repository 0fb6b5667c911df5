// ALTER MATERIALIZED VIEW: the part of Applier::Flows that gives a view other columns or other names.
//
// ADD and DROP COLUMN are a replacement (replace.cc) whose definition has the next revision. It is built only to
// compute the new aggregates. When it takes the name, it gets the old view's state and rows for everything else. A new
// name changes only definitions.
//
// The stored statement says which revision added a column, and since when it is complete. Aggregates of different
// revisions are never shared, because they may cover different events.
//
// KEEP HISTORY in a view that groups by buckets of event time is such a replacement too, because old buckets must still
// count late events. It gets the old state and rows only for the buckets that start before its `kept_before_ms`.
#include "apply/flows/flows.h"
#include "base/crc32c.h"
#include "binder/reads.h"
#include "definitions/tables.h"
#include "durable/view_database.h"
#include "planner/replace_view.h"
#include "sql/alter_columns.h"
#include "sql/alter_view.h"
#include "sql/flow_reads.h"
#include "store/database.h"
#include "stream/carried_state.h"
#include "stream/row_key.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

Error view_was_changed(const std::string& name) {
    return make_error(Errc::conflict, name, " was changed at the same time: send the statement again");
}

// Returns the test for the key of a group whose bucket starts before `ms`. `part`: the bucket's place in the key.
stream::IsCarried starts_before(std::size_t part, std::int64_t ms) {
    return [part, ms](std::string_view key) {
        std::vector<store::Value> values;
        std::vector<std::string> scratch;
        return !stream::row_key_values(key, values, scratch) || values.size() <= part ||
               values[part].type != store::ValueType::integer || values[part].integer < ms;
    };
}

}  // namespace

bool Applier::Flows::keeps_buckets(const View& replacement) {
    return replacement.history.has_kept_rows() && replacement.plan.aggregation.windows.is_all_time();
}

Past Applier::Flows::past_of(ObjectId id) const {
    Past past;
    const auto found = self_.streams_.find(id);
    if (found == self_.streams_.end()) return past;
    for (const auto& log : found->second->partitions) {
        past.has_expired = past.has_expired || has_lost_start(*found->second, log->state());
        past.is_compacted = past.is_compacted || log->state().rewrites.compacted_below > 0;
        past.has_deletions = past.has_deletions || log->rewrites().sealed_below > log->rewrites().compacted_below;
    }
    past.first_arrival_ms = found->second->arrivals.first_ms;
    past.last_arrival_ms = std::ranges::max(found->second->arrivals.last_ms);
    return past;
}

FindPast Applier::Flows::find_past() const {
    return [this](ObjectId id) { return past_of(id); };
}

Status Applier::Flows::check_idle(const View& view) {
    if (view.build || view.replacement != nullptr)
        return make_error(Errc::building, view.name, " is being built: send the statement again when that is done");
    return {};
}

// Returns the time from which windows or buckets start that the changes do not concern. INT64_MIN: they concern none.
std::int64_t Applier::Flows::first_whole_window_ms(const View& old, const std::vector<InputChange>& changes) {
    const Stream& input = *old.inputs.at(0);
    std::int64_t highest_ms = INT64_MIN;
    for (const InputChange& change : changes) {
        highest_ms = std::max(highest_ms, input.highest_removed_ms());
        if (change.kind == InputChange::Kind::purged)
            highest_ms = std::max(highest_ms, old.history.purged_through_ms);
        else if (change.kind != InputChange::Kind::expired && change.kind != InputChange::Kind::kept_rows)
            highest_ms = std::max(highest_ms, input.highest_time_until_ms(change.until_ms));
    }
    const stream::Windows& windows = old.plan.aggregation.windows;
    if (windows.is_all_time()) return highest_ms == INT64_MIN ? INT64_MIN : std::min(highest_ms, INT64_MAX - 1) + 1;
    return std::max(old.history.kept_before_ms,
                    highest_ms == INT64_MIN ? INT64_MIN : windows.next_start_ms(windows.last_start_ms(highest_ms)));
}

Result<bool> Applier::Flows::date_new_columns(const View* old, sql::CreateView& create, std::int64_t append_ms) {
    if (old == nullptr || !old->op || old->plan.revision + 1 != create.revision) return view_was_changed(create.name);
    TRY(check_idle(*old));
    std::vector<sql::ViewColumnHistory*> added;
    for (sql::ViewColumnHistory& column : create.histories)
        if (column.revision == create.revision) added.push_back(&column);
    const std::vector<InputChange> changes =
        input_changes(self_.present_, *self_.present_.flow(old->name), find_past());
    if (added.empty() || changes.empty()) return !added.empty() || create.keeps_history;
    const bool has_windows = !old->plan.aggregation.windows.is_all_time() || groups_by_buckets(self_.present_, create);
    if (!has_windows && !create.allows_partial)
        return make_error(Errc::conflict, "the new column ", added[0]->name,
                          " cannot be computed for the earlier events of ", old->name, ", because ", changes[0].text(),
                          ". Add ALLOW PARTIAL at the end if it may count only the events from now on");
    TRY(self_.flush_logs());  // their segments tell the event times
    const std::int64_t since_ms = has_windows ? first_whole_window_ms(*old, changes) : append_ms;
    for (sql::ViewColumnHistory* column : added)
        if (since_ms != INT64_MIN) column->since_ms = std::max<std::int64_t>(since_ms, 0);
    return has_windows;
}

Result<FlowPlan> Applier::Flows::plan_again(const View& view) const {
    return plan_flow(root_of(view), TRY(sql::stored_view(view.statement)), find_by_name());
}

// Each aggregate that is not new must find its state, or it would silently begin again.
Status Applier::Flows::check_carried(const View& old, const FlowPlan& next, bool may_change_where) const {
    if (old.state.is_stopped())
        return make_error(Errc::conflict, old.name, " has stopped, so its columns cannot be changed: use CREATE OR ",
                          "REPLACE MATERIALIZED VIEW");
    const FlowPlan planned = TRY(plan_again(old));
    const stream::AggregationPlan &before = planned.view.aggregation, &after = next.view.aggregation;
    const auto has_state = [&](const stream::AggregateTerm& term) {
        return term.revision == next.view.revision || std::ranges::count(before.aggregates, term) > 0;
    };
    const auto inputs_of = [](std::vector<stream::GroupTerm> keys) {
        std::erase_if(keys, [](const stream::GroupTerm& key) { return key.kind != stream::GroupTerm::Kind::input; });
        return keys;
    };
    if (std::ranges::all_of(after.aggregates, has_state) && inputs_of(before.keys) == inputs_of(after.keys) &&
        (may_change_where || before.where_sql == after.where_sql))
        return {};
    return make_error(Errc::conflict, old.name,
                      " was changed at the same time, or it keeps rules of an earlier version that this one would not "
                      "write again: send the statement again, or use CREATE OR REPLACE MATERIALIZED VIEW");
}

Status Applier::Flows::carry_columns(View& old, View& next, const std::string& old_rows) {
    // The build has not seen the FLUSHes of the old view, and so may still hold rows back.
    for (PartitionNo p = 0; p < std::ssize(old.op->partitions()); ++p)
        next.op->raise_watermark(p, old.op->watermark_ms(p));
    next.op->release_rows();
    for (View* view : {&old, &next}) {
        TRY(self_.write_dirty_rows(*view));
        if (self_.writes_rows()) TRY(self_.spill_late());
        if (self_.writes_rows()) TRY(self_.write_view_rows(*view));
        TRY(put_in_drafts(*view));
    }
    const FlowPlan before = TRY(plan_again(old));
    FlowPlan after = TRY(plan_again(next));
    const sql::CreateView create = TRY(sql::stored_view(next.statement));
    const std::vector<int> kept = kept_view_columns(TRY(sql::stored_view(old.statement)), create, self_.format());
    stream::IsCarried is_carried = [](std::string_view) { return true; };
    if (keeps_buckets(next)) {
        const std::optional<std::size_t> bucket = sql::event_bucket_key(create, next.inputs.at(0)->def->schema);
        const std::int64_t before_ms = std::exchange(next.history.kept_before_ms, INT64_MIN);  // it closes no window
        if (bucket) is_carried = starts_before(*bucket, before_ms);
        self_.tell_view(next);
    }
    if (self_.writes_rows()) TRY(carry_rows(old, next, old_rows, is_carried, kept));

    // A new column may read old aggregates, or have no group in the build. So open groups give it its value.
    std::string sets;
    for (std::size_t c = 0; c < kept.size(); ++c)
        if (kept[c] < 0) append_all(sets, sets.empty() ? "" : ", ", "c", c, " = ?", c + 2);
    std::unique_ptr<store::Statement> update;
    if (self_.writes_rows() && !sets.empty())
        update = TRY(self_.database_->prepare(concat("UPDATE ", view_table(next.id), " SET ", sets, " WHERE _k = ?1")));
    const stream::OnRow on_row = [&](std::string_view key, const std::vector<store::Value>& row) -> Status {
        if (!update) return {};
        for (std::size_t c = 0; c < kept.size(); ++c)
            if (kept[c] < 0) update->bind(static_cast<int>(c) + 2, row.at(after.view.columns[c].slot));
        return update->run(store::Value::of_blob(key));
    };
    TRY(stream::carry_state({{before.joins.schema, before.view.aggregation}, object_key('o', old.id)},
                            {{after.joins.schema, after.view.aggregation}, object_key('o', next.id)}, self_.drafts_,
                            is_carried, on_row));
    next.first_ms = old.first_ms;
    next.history.counts = old.history.counts;
    next.rows_removed_before_ms = INT64_MIN;
    TRY(open_in_place(next, std::move(after)));
    next.changed = next.touched = true;
    make_due(next);  // earlier sections of this entry may have events
    self_.touch(*next.inputs.at(0));
    return {};
}

// Of the kept groups, the new view gets exactly the old rows. Their new columns keep what the build has computed.
Status Applier::Flows::carry_rows(const View& old, View& next, const std::string& old_rows,
                                  const std::function<bool(std::string_view)>& is_kept, const std::vector<int>& kept) {
    ViewDatabase& database = *self_.database_;
    const std::string table = view_table(next.id);
    const auto copy_rows_of = [&](std::string_view name, std::string_view columns) {
        return concat("; DELETE FROM ", name, " WHERE view = ", next.id.packed(), "; INSERT INTO ", name, " SELECT ",
                      next.id.packed(), ", ", columns, " FROM ", name, " WHERE view = ", old.id.packed());
    };
    const auto built =
        TRY(database.prepare(concat("SELECT _k FROM ", table, " WHERE _k NOT IN (SELECT _k FROM ", old_rows, ")")));
    const auto erase = TRY(database.prepare(concat("DELETE FROM ", table, " WHERE _k = ?1")));
    while (TRY(built->step()))
        if (const std::string key(built->column(0).text); is_kept(key)) TRY(erase->run(store::Value::of_blob(key)));
    TRY(database.exec(concat("DELETE FROM ", late_table(next.id), "; INSERT INTO ", late_table(next.id),
                             " SELECT * FROM ", late_table(old.id),
                             copy_rows_of("_windows", "window_start, window_end, groups"),
                             copy_rows_of("_removed_rows", "last_key"), copy_rows_of("_erased_rows", "0"),
                             copy_rows_of("_overflows", "results"))));
    return copy_rows(next, old_rows, is_kept, kept);
}

// ---- New names

// Checks that the readers of a renamed column are those that the entry restates.
Status Applier::Flows::check_renamed_readers(const View& view, const sql::Renaming& renaming,
                                             const std::vector<log::Restated>& restated) const {
    for (const View* reader : view.readers) {
        // A build would meet the new names at another place on each replica.
        TRY(check_idle(*reader));
        if (std::ranges::count(restated, reader->id, &log::Restated::flow) > 0) continue;
        const std::vector<sql::ColumnRead> reads = TRY(
            reader->output != nullptr
                ? sql::flow_reads(TRY(stored_stream(reader->name, reader->statement)).query.value_or(sql::FlowQuery()),
                                  find_by_name())
                : sql::flow_reads(TRY(sql::stored_view(reader->statement)), find_by_name()));
        if (std::ranges::any_of(reads, [&](const sql::ColumnRead& read) { return renaming.new_name(read) != nullptr; }))
            return view_was_changed(reader->name);
    }
    return check_restated(restated, 0, 0);
}

Status Applier::Flows::move_name(View& view, const std::string& name, const log::RenameView& rename) {
    if (const std::vector<View*> readers = view.readers.empty() ? queriers_of(view.id) : view.readers; !readers.empty())
        return make_error(Errc::conflict, view.name, " is read by ", readers[0]->name,
                          readers.size() > 1 ? " and others" : "",
                          ": drop what reads it, and create that again afterwards");
    // The view that it has replaced may still have its catalog entry.
    if (self_.names_.count(view.name) > 1) return view_was_changed(view.name);
    if (const CatalogRecord* taken = self_.names_.find(name); taken == nullptr)
        TRY(self_.check_new_definition({log::ObjectKind::view, name, rename.statement, rename.claim_epoch}));
    else if (taken != &self_.names_.at(view.id))
        return name_taken(taken->kind, taken->name, name);
    self_.present_.views.erase(view.name);
    self_.names_.rename(view.id, name, rename.statement);
    view.name = name;
    return {};
}

Status Applier::Flows::rename(const log::RenameView& rename) {
    const sql::CreateView create = TRY(sql::stored_view(rename.statement));
    const auto found = self_.views_.find(rename.id);
    if (found == self_.views_.end() || crc32c(0, found->second->statement) != rename.checksum)
        return view_was_changed(create.name);
    View& view = *found->second;
    TRY(check_idle(view));
    FlowPlan plan = TRY(plan_flow(root_of(view), create, find_by_name()));
    const sql::Renaming renaming = sql::renaming_of(*view.as_table, plan.as_table.schema);
    if (!renaming.columns.empty()) TRY(check_renamed_readers(view, renaming, rename.readers));
    if (create.name != view.name) TRY(move_name(view, create.name, rename));

    view.statement = rename.statement;
    for (std::size_t c = 0; c < view.plan.columns.size(); ++c)
        view.plan.columns[c].name = plan.view.columns.at(c).name;
    plan.as_table.id = view.id;
    view.as_table = std::make_shared<const record::Stream>(std::move(plan.as_table));
    view.changed = view.touched = true;
    // Sinks and subscriptions notice new names by the version.
    self_.write_later([id = view.id.packed(), name = view.name, text = view.statement](store::Database& database) {
        return database.run("UPDATE _objects SET name = ?2, statement = ?3, version = version + 1 WHERE id = ?1", id,
                            name, text);
    });
    self_.record_change(view.stream, view.name, rename.author);
    self_.tell_view(view);
    for (View* reader : view.readers)
        if (reader->joins) reader->joins->rename_columns(*view.as_table);
    return restate(rename.readers, self_.last_append_ms());
}

}  // namespace weir::apply
