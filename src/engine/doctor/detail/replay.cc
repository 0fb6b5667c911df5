#include "doctor/detail/replay.h"

#include "definitions/tables.h"
#include "durable/lost_offsets.h"
#include "flow/deriver.h"
#include "flow/row_flow.h"
#include "flow/ticks.h"
#include "planner/event_rules.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::uint64_t replayed_table_bytes = 16 * limits::mib;  // in memory: so much changed, and so much cached

bool has_removals(const log::PartitionState& partition) {
    return partition.rewrites.removals > 0;
}

// A stream that a derived stream reads.
struct ReplayedInput {
    JournalWalk journal;
    Arrivals arrivals;
    std::vector<log::JournalRecord> records = {};  // of the index that is being replayed
};

// The ticks and flushes of an index, which come before its events.
void move_watermarks(stream::Stateful& op, ObjectId id, const FlowPlan& plan, std::vector<ReplayedInput>& inputs) {
    for (std::size_t side = 0; side < inputs.size(); ++side) {
        ReplayedInput& from = inputs[side];
        for (const log::JournalRecord& record : from.records) {
            if (record.kind == log::JournalKind::tick)
                tick_input(op, side, plan.inputs[side]->schema, from.arrivals, record.append_time_ms);
            for (const log::JournalBatch& batch : record.batches) {
                if (batch.partition >= 0) from.arrivals.on_records(batch.partition, record.append_time_ms);
                if (record.kind == log::JournalKind::flush &&
                    batch.base_offset == static_cast<std::int64_t>(id.packed()))
                    flush_inputs(op, plan.inputs);
            }
        }
    }
}

// Batch by batch, as they are derived again.
Status compare_events(os::Disk& disk, const RecomputeInput& input, const RecordedPlan& recorded, Replay& replay,
                      stream::StateDrafts& drafts, RecomputedView& found) {
    const StreamRecord& own = input.streams->at(input.view_id);
    const auto join = TRY(open_event_operator(recorded.flow, {.drafts = &drafts}, drafts, "j"));
    std::vector<stream::LateRow> late;
    const auto deriver = TRY(open_deriver(recorded.flow, replay.joins(), join.get(), late));
    StoredBatches stored(disk, input.shard_dir, own.partitions.size());
    std::map<PartitionNo, std::int64_t> ends;
    const auto compare = [&](DerivedBatch&& derived) -> Status {
        const log::PartitionState& state = own.partition(derived.partition);
        const auto count = static_cast<std::uint64_t>(derived.count);
        ends[derived.partition] += derived.count;
        (derived.base_offset < state.start_offset ? found.unchecked : found.rows) += count;
        if (derived.base_offset < state.start_offset || found.differences > 0) return {};
        if (derived.base_offset < state.end_offset &&
            TRY(stored.at(*recorded.own, derived.partition, state, derived.base_offset)) == derived.bytes)
            return {};
        found.note(concat("partition ", derived.partition, ": the batch at offset ", derived.base_offset,
                          " is not what the events produce"));
        return {};
    };
    FlowCounts counts;
    std::vector<ReplayedInput> inputs;
    for (const record::StreamPtr& source : recorded.flow.inputs) {
        const StreamRecord& record = input.streams->at(source->id);
        inputs.push_back(
            {replay.journal(source->id),
             {record.first_arrival_ms, std::vector<std::int64_t>(record.partitions.size(), INT64_MIN), input.leaps}});
    }
    for (;;) {
        LogIndex index = no_more_records;
        for (ReplayedInput& from : inputs)
            index = std::min(index, TRY(from.journal.next_index()));
        if (index == no_more_records) break;
        TRY(replay.advance_tables(index));
        std::int64_t append_ms = 0;
        for (ReplayedInput& from : inputs) {
            from.records = TRY(from.journal.take(index));
            if (!from.records.empty()) append_ms = from.records[0].append_time_ms;
        }
        if (join) move_watermarks(*join, input.view_id, recorded.flow, inputs);
        DerivedLog log(
            append_ms, [&ends](PartitionNo p) { return ends[p]; }, compare);
        for (std::size_t i = 0; i < inputs.size(); ++i) {
            for (const log::JournalRecord& record : inputs[i].records) {
                TRY(replay.read(*recorded.flow.inputs[i], record, true,
                                [&](const stream::PartitionRows& rows, auto events) {
                                    late.clear();
                                    return deriver->process({i, rows, events}, log, counts);
                                }));
            }
        }
        TRY(deriver->end_entry(log, counts));
        TRY(log.end_batches());
    }
    found.events = counts.seen;
    for (PartitionNo p = dead_letter_partition; p < recorded.own->schema.partitions; ++p) {
        if (ends[p] == own.partition(p).end_offset) continue;
        found.note(concat("partition ", p, " ends at offset ", own.partition(p).end_offset, ", and the events produce ",
                          ends[p]));
    }
    return {};
}

Status compare_rows(store::Database& view_db, ObjectId id, Table& table, RecomputedView& found) {
    const std::string select = TRY(ordered_rows_sql(view_db, view_table(id)));
    const auto rows = TRY(view_db.prepare(select));
    std::uint64_t count = 0;
    const stream::OnRow on_row = [&](std::string_view, const std::vector<store::Value>& made) -> Status {
        for (std::size_t c = 0; c < made.size(); ++c) {
            const store::Value has = rows->column(static_cast<int>(c) + 1);
            if (has.type == made[c].type && has.integer == made[c].integer && has.real == made[c].real &&
                has.text == made[c].text)
                continue;
            found.note(concat("row ", count, " has another value in column ", c + 1, " than its changes produce"));
            break;
        }
        return {};
    };
    const stream::OnGone on_gone = [&](std::string_view) -> Status {
        found.note(concat("the table has row ", count, ", but its changes do not produce it"));
        return {};
    };
    const Table::OnChange on_change = [&](std::string_view key, const auto*, const std::vector<store::Value>* made) {
        return made != nullptr ? on_row(key, *made) : on_gone(key);
    };
    while (TRY(rows->step())) {
        ++count;
        const std::string_view key = rows->column(0).text;
        if (key.size() >= sizeof(std::int64_t)) table.make_dirty(key);
        TRY(table.has_dirty_rows() ? table.take_dirty_rows(on_change) : on_gone(key));
    }
    if (count != table.rows()) found.note(concat("it has ", count, " rows, and its changes produce ", table.rows()));
    found.rows = count;
    return {};
}

}  // namespace

std::string removed_since(const StreamRecord& source, const ViewRecord& flow) {
    if (std::ranges::none_of(source.partitions, has_removals) || source.cut_by_max_ms < flow.created_at_ms) return {};
    return "events of " + source.name + " were deleted or compacted after it had read them";
}

std::string Replay::missing(const std::vector<record::StreamPtr>& sources) const {
    for (const record::StreamPtr& source : sources) {
        if (std::string why = removed_since(input_.streams->at(source->id), input_.view); !why.empty()) return why;
        const StreamRecord& stored = input_.streams->at(source->id);
        if (std::ranges::any_of(stored.partitions, [&stored](const auto& one) { return has_lost_start(stored, one); }))
            return concat("retention has removed ", source->is_table() ? "changes of " : "events of ", source->name);
    }
    return {};
}

Result<Replay::History*> Replay::add_table(const record::StreamPtr& changes) {
    auto table = TRY(Table::open(changes, {object_key('t', changes->id), replayed_table_bytes}, drafts_));
    tables_.push_back({changes, std::move(table), journal(changes->id)});
    return &tables_.back();
}

Status Replay::open(const FlowPlan& plan) {
    semantics_ = plan.semantics;
    if (plan.joins.joins.empty()) return {};
    joins_ = TRY(Joins::open(plan.joins));
    for (const record::StreamPtr& changes : plan.tables)
        joins_->look_up_in(changes->id, *TRY(add_table(changes))->table, nullptr);
    return joins_->order_tables(drafts_);
}

Status Replay::read(const record::Stream& stream, const log::JournalRecord& record, bool wants_records,
                    const OnRows& on_rows) {
    const StreamRecord& stored = input_.streams->at(stream.id);
    for (const log::JournalBatch& batch : record.batches) {
        if (batch.partition < 0) continue;
        if (static_cast<std::size_t>(batch.partition) >= stored.partitions.size())
            return make_error(Errc::corrupt, "the journal of ", stream.name, " names partition ", batch.partition);
        const log::PartitionState& state = stored.partitions[static_cast<std::size_t>(batch.partition)];
        const std::string_view bytes = TRY(batches_.at(stream, batch.partition, state, batch.base_offset));
        if (bytes.empty()) continue;
        BatchParts parts(place_of_batch(semantics_, stream, batch, record.index, record.append_time_ms), 0, bytes,
                         wants_records, on_rows);
        TRY(parts.decode(decoder_, stream.schema, columns_));
    }
    return {};
}

Status Replay::advance(History& history, LogIndex through) {
    const OnRows apply_changes = [&](const stream::PartitionRows& rows, auto) -> Status {
        TRY(history.table->apply(rows, {}));
        history.table->discard_dirty_rows();
        for (stream::Timeline* timeline : history.table->timelines())
            if (timeline->dirty_bytes() > replayed_table_bytes) TRY(timeline->spill(drafts_));
        return {};
    };
    return history.journal.for_each(through, [&](const log::JournalRecord& record) {
        return read(*history.changes, record, false, apply_changes);
    });
}

Status Replay::advance_tables(LogIndex index) {
    for (History& history : tables_)
        TRY(advance(history, std::max(index, LogIndex(input_.view.history.created.value - 1))));
    return {};
}

Result<Table*> Replay::whole_table(const record::StreamPtr& changes) {
    History& history = *TRY(add_table(changes));
    TRY(advance(history, no_more_records));
    return history.table.get();
}

Result<RecomputedView> recompute_derived(os::Disk& disk, store::Database& view_db, const RecomputeInput& input,
                                         const RecordedPlan& recorded, stream::StateDrafts& drafts) {
    RecomputedView found;
    Replay replay(disk, input, drafts);
    const FlowPlan& plan = recorded.flow;
    std::vector<record::StreamPtr> needed = plan.inputs;
    needed.insert(needed.end(), plan.tables.begin(), plan.tables.end());
    if (recorded.own->is_table()) needed.push_back(recorded.own);
    found.why_not = input.view.history.was_replaced
                        ? "it was replaced or widened: earlier events came from another definition"
                        : replay.missing(needed);
    if (input.view.history.was_replaced && recorded.own->is_table()) found.why_not = "its columns were changed";
    if (plan.events_wait() && !input.view.has_one_delay)
        found.why_not = "one of its streams was altered: the DELAY that applied to each event is unknown";
    if (plan.over && input.view.history.stopped.value != 0) found.why_not = "it has stopped";
    const StreamRecord& own = input.streams->at(input.view_id);
    if (own.journal.restarted_at.value != 0) found.why_not = "REBUILD has given its events other offsets";
    if (has_removals(own.dead) || std::ranges::any_of(own.partitions, has_removals))
        found.why_not = "some of its events were deleted or compacted";
    if (!found.why_not.empty()) return found;
    TRY(replay.open(plan));
    if (!plan.inputs.empty()) TRY(compare_events(disk, input, recorded, replay, drafts, found));
    if (!recorded.own->is_table()) return found;
    if (plan.inputs.empty()) found.events = input.stream.counters.stored;
    TRY(compare_rows(view_db, input.view_id, *TRY(replay.whole_table(recorded.own)), found));
    return found;
}

Result<RecomputedView> recompute_rows(os::Disk& disk, store::Database& view_db, const RecomputeInput& input,
                                      const FlowPlan& plan, stream::StateDrafts& drafts) {
    RecomputedView found;
    Replay replay(disk, input, drafts);
    found.why_not = replay.missing(plan.inputs);
    if (!found.why_not.empty() || !plan.rows) return found;
    std::int64_t clock_ms = INT64_MIN;
    // The view.db of an earlier version has neither the table nor such views.
    const auto progress =
        view_db.prepare(concat("SELECT clock, has_expired FROM _row_views WHERE view = ", input.view_id.packed()));
    if (progress && TRY(progress.value()->step())) {
        clock_ms = progress.value()->column(0).integer;
        if (progress.value()->column(1).integer != 0) found.why_not = "KEEP has removed rows that it has counted";
        if (!found.why_not.empty()) return found;
    }
    found.reads_rows = !plan.followed.empty();
    const std::string own = " FROM " + store::quote_name(view_table(input.view_id));
    const auto stored = TRY(view_db.prepare("SELECT *" + own + " WHERE _k = ?1"));
    const auto compare = [&](std::string_view key, const std::vector<store::Value>* row) -> Status {
        const std::string which = concat("row ", ++found.rows);
        stored->bind(1, store::Value::of_blob(key));
        const bool is_there = TRY(stored->step());
        if (!is_there) found.note(which + " is missing");
        for (std::size_t c = 0; is_there && c < row->size(); ++c) {
            std::string has, wanted;
            append_row_value(has, stored->column(static_cast<int>(c) + 1));
            append_row_value(wanted, as_stored((*row)[c], plan.view.columns.at(c).type));
            if (has != wanted)
                found.note(concat(which, " has another ", plan.view.columns[c].name, " than its sources produce"));
        }
        stored->reset();
        return {};
    };
    TRY(replay.open(plan));
    const auto flow = TRY(RowFlow::open(*plan.rows, {"r", 16 * limits::mib}, drafts, UINT64_MAX, compare));
    flow->hold();
    TRY(flow->start(clock_ms));
    const std::vector<record::StreamPtr> sources(plan.followed.rbegin(), plan.followed.rend());  // as seed() does
    for (const record::StreamPtr& source : sources) {
        const std::string select = TRY(ordered_rows_sql(view_db, view_table(source->id)));
        const auto rows = TRY(view_db.prepare(select));
        std::vector<store::Value> row(static_cast<std::size_t>(rows->columns() - 1));
        for (; TRY(rows->step()); ++found.events) {
            for (std::size_t c = 0; c < row.size(); ++c)
                row[c] = rows->column(static_cast<int>(c) + 1);
            TRY(flow->put(source->id, rows->column(0).text, &row));
        }
        TRY(flow->drain());
    }
    for (const record::StreamPtr& source : plan.inputs) {
        const OnRows add = [&](const stream::PartitionRows& rows, auto) {
            found.events += rows.rows.size();
            return flow->add_events(source->id, rows);
        };
        TRY(replay.journal(source->id).for_each(no_more_records, [&](const log::JournalRecord& record) {
            return replay.read(*source, record, false, add);
        }));
    }
    TRY(flow->drain());
    TRY(flow->release());
    const auto count = TRY(view_db.prepare("SELECT count(*)" + own));
    if (TRY(count->step()) && static_cast<std::uint64_t>(count->column(0).integer) > found.rows)
        found.note(concat("it has ", count->column(0).integer, " rows, and its sources produce ", found.rows));
    return found;
}

}  // namespace weir::apply
