#include "apply/flows/replay.h"

#include "apply/detail/decode.h"
#include "apply/detail/ticks.h"
#include "apply/flows/deriver.h"
#include "apply/flows/join_deriver.h"
#include "apply/tables.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::uint64_t replayed_table_bytes = 16 * limits::mib;  // in memory: so much changed, and so much cached

void note_difference(RecomputedView& found, const std::string& what) {
    if (found.differences++ < differences_told_max) found.told.push_back(what);
}

bool has_removals(const log::PartitionState& partition) {
    return partition.rewrites.removals > 0;
}

// A stream that a derived stream reads.
struct ReplayedInput {
    const record::Stream* stream = nullptr;
    const StreamRecord* stored = nullptr;
    JournalWalk journal;
    Arrivals arrivals;
    std::vector<log::JournalRecord> records = {};  // of the index that is being replayed
};

// The ticks and flushes of an index, which come before its events.
void move_watermarks(stream::Stateful& op, ObjectId id, std::vector<ReplayedInput>& inputs) {
    std::vector<const record::Schema*> schemas;
    schemas.reserve(inputs.size());
    for (const ReplayedInput& from : inputs)
        schemas.push_back(&from.stream->schema);
    for (std::size_t side = 0; side < inputs.size(); ++side) {
        ReplayedInput& from = inputs[side];
        for (const log::JournalRecord& record : from.records) {
            if (record.kind == log::JournalKind::tick)
                tick_input(op, side, from.stream->schema, from.arrivals, record.append_time_ms);
            for (const log::JournalBatch& batch : record.batches) {
                if (batch.partition >= 0) from.arrivals.on_records(batch.partition, record.append_time_ms);
                if (record.kind == log::JournalKind::flush &&
                    batch.base_offset == static_cast<std::int64_t>(id.packed()))
                    flush_inputs(op, schemas);
            }
        }
    }
}

// Batch by batch, as they are derived again.
Status compare_events(os::Disk& disk, const RecomputeInput& input, const RecordedPlan& recorded, Replay& replay,
                      stream::StateDrafts& drafts, RecomputedView& found) {
    const StreamRecord& own = input.streams->at(input.view_id);
    const auto state_of = [&own](PartitionNo p) -> const log::PartitionState& {
        return p == dead_letter_partition ? own.dead : own.partitions.at(static_cast<std::size_t>(p));
    };
    const auto join = TRY(open_event_operator(recorded.flow, {.drafts = &drafts}, drafts, "j"));
    std::vector<stream::LateRow> late;
    const std::unique_ptr<Deriver> deriver =
        TRY(join ? open_join_deriver(recorded.flow, *join, late) : open_deriver(recorded.flow, replay.joins()));
    StoredBatches stored(disk, input.shard_dir, own.partitions.size());
    std::map<PartitionNo, std::int64_t> ends;
    const auto compare = [&](DerivedBatch&& derived) -> Status {
        const log::PartitionState& state = state_of(derived.partition);
        const auto count = static_cast<std::uint64_t>(derived.count);
        ends[derived.partition] += derived.count;
        (derived.base_offset < state.start_offset ? found.unchecked : found.rows) += count;
        if (derived.base_offset < state.start_offset || found.differences > 0) return {};
        if (derived.base_offset < state.end_offset &&
            TRY(stored.at(*recorded.own, derived.partition, state, derived.base_offset)) == derived.bytes)
            return {};
        note_difference(found, "partition " + std::to_string(derived.partition) + ": the batch at offset " +
                                   std::to_string(derived.base_offset) + " is not what the events produce");
        return {};
    };
    FlowCounts counts;
    std::vector<ReplayedInput> inputs;
    for (const record::StreamPtr& source : recorded.flow.inputs) {
        const StreamRecord& record = input.streams->at(source->id);
        inputs.push_back(
            {source.get(),
             &record,
             JournalWalk(stream_dir(input.shard_dir, source->id) + "/journal", LogIndex(0)),
             {record.first_arrival_ms, std::vector<std::int64_t>(record.partitions.size(), INT64_MIN), input.leaps}});
    }
    for (;;) {
        LogIndex index = no_more_records;
        for (ReplayedInput& from : inputs)
            index = std::min(index, TRY(from.journal.next_index(disk, from.stored->journal)));
        if (index == no_more_records) break;
        TRY(replay.advance_tables(index));
        std::int64_t append_ms = 0;
        for (ReplayedInput& from : inputs) {
            from.records = TRY(from.journal.take(disk, from.stored->journal, index));
            if (!from.records.empty()) append_ms = from.records[0].append_time_ms;
        }
        if (join) move_watermarks(*join, input.view_id, inputs);
        DerivedLog log(
            append_ms, [&ends](PartitionNo p) { return ends[p]; }, compare);
        for (std::size_t i = 0; i < inputs.size(); ++i) {
            for (const log::JournalRecord& record : inputs[i].records) {
                TRY(replay.read(*inputs[i].stream, record, true, [&](const stream::PartitionRows& rows, auto events) {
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
        if (ends[p] == state_of(p).end_offset) continue;
        note_difference(found, "partition " + std::to_string(p) + " ends at offset " +
                                   std::to_string(state_of(p).end_offset) + ", and the events produce " +
                                   std::to_string(ends[p]));
    }
    return {};
}

Status compare_rows(store::Database& view_db, ObjectId id, Table& table, RecomputedView& found) {
    const auto rows = TRY(view_db.prepare("SELECT * FROM " + store::quote_name(view_table(id))));
    std::uint64_t count = 0;
    const stream::OnRow on_row = [&](std::string_view, const std::vector<store::Value>& made) -> Status {
        for (std::size_t c = 0; c < made.size(); ++c) {
            const store::Value has = rows->column(static_cast<int>(c) + 1);
            if (has.type == made[c].type && has.integer == made[c].integer && has.real == made[c].real &&
                has.text == made[c].text)
                continue;
            note_difference(found, "row " + std::to_string(count) + " has another value in column " +
                                       std::to_string(c + 1) + " than its changes produce");
            break;
        }
        return {};
    };
    const stream::OnGone on_gone = [&](std::string_view) -> Status {
        note_difference(found, "the table has row " + std::to_string(count) + ", but its changes do not produce it");
        return {};
    };
    while (TRY(rows->step())) {
        ++count;
        const std::string_view key = rows->column(0).text;
        if (key.size() >= sizeof(std::int64_t)) table.make_dirty(key);
        TRY(table.has_dirty_rows() ? table.take_dirty_rows(on_row, on_gone) : on_gone(key));
    }
    if (count != table.rows())
        note_difference(found, "it has " + std::to_string(count) + " rows, and its changes produce " +
                                   std::to_string(table.rows()));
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
        const auto& partitions = input_.streams->at(source->id).partitions;
        if (std::ranges::any_of(partitions, [](const auto& partition) { return partition.start_offset > 0; }))
            return "retention has removed " + std::string(source->is_table() ? "changes of " : "events of ") +
                   source->name;
    }
    return {};
}

Result<Replay::History*> Replay::add_table(const record::StreamPtr& changes) {
    auto table = TRY(Table::open(changes, {object_key('t', changes->id), replayed_table_bytes}, drafts_));
    tables_.push_back(
        {changes, std::move(table), JournalWalk(stream_dir(input_.shard_dir, changes->id) + "/journal", LogIndex(0))});
    return &tables_.back();
}

Status Replay::open(const FlowPlan& plan) {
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
            return Error{Errc::corrupt,
                         "the journal of " + stream.name + " names partition " + std::to_string(batch.partition)};
        const log::PartitionState& state = stored.partitions[static_cast<std::size_t>(batch.partition)];
        const std::string_view bytes = TRY(batches_.at(stream, batch.partition, state, batch.base_offset));
        if (bytes.empty()) continue;
        BatchParts parts({batch.partition, batch.base_offset, nullptr, {}, record.append_time_ms}, 0, bytes,
                         wants_records, on_rows);
        TRY(decode_stored_batch(
            decoder_, stream.schema, bytes, columns_, [&](std::size_t) { return parts.add(columns_); },
            batch.partition));
    }
    return {};
}

Status Replay::advance(History& history, LogIndex through) {
    const log::JournalState& state = input_.streams->at(history.changes->id).journal;
    const OnRows apply_changes = [&](const stream::PartitionRows& rows, auto) -> Status {
        TRY(history.table->apply(rows, {}));
        history.table->discard_dirty_rows();
        for (stream::Timeline* timeline : history.table->timelines())
            if (timeline->dirty_bytes() > replayed_table_bytes) TRY(timeline->spill(drafts_));
        return {};
    };
    for (;;) {
        const LogIndex index = TRY(history.journal.next_index(disk_, state));
        if (index == no_more_records || index > through) return {};
        for (const log::JournalRecord& record : TRY(history.journal.take(disk_, state, index)))
            TRY(read(*history.changes, record, false, apply_changes));
    }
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
    found.why_not = input.view.history.was_replaced ? "it was replaced: earlier events came from another SELECT"
                                                    : replay.missing(needed);
    if (plan.events_wait() && !input.view.has_one_delay)
        found.why_not = "one of its streams was altered: the DELAY that applied to each event is unknown";
    if (plan.over && input.view.history.stopped.value != 0) found.why_not = "it has stopped";
    const StreamRecord& own = input.streams->at(input.view_id);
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

}  // namespace weir::apply
