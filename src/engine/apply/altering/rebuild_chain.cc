// REBUILD of a derived stream or table: the part of Applier::Flows that computes it again, with all flows behind it.
//
// One entry does it all, as for DELETE ... REBUILD (erasing/repair.cc), and with the same price and limit. It empties
// every flow of the chain, opens each again, and then builds them, sources first. Row views are linked by then, so a
// rollup counts each window before the KEEP of its source removes it.
//
// All flows keep their ids, so the sinks of views see only changed rows. The new events of a stream begin after a gap
// in its offsets. Each has the index of the entry that caused it, so a cursor between two entries keeps its meaning.
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/build.h"
#include "apply/flows/flows.h"
#include "base/check.h"
#include "binder/tokens.h"
#include "definitions/partial_joins.h"
#include "definitions/tables.h"
#include "log/origins.h"
#include "planner/protection.h"
#include "stream/widened_state.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace weir::apply {
namespace {

// Makes them ascending, and apart.
void join_ranges(std::vector<log::OffsetRange>& ranges) {
    std::ranges::sort(ranges, {}, &log::OffsetRange::from);
    std::vector<log::OffsetRange> joined;
    for (const log::OffsetRange& next : ranges) {
        if (joined.empty() || next.from > joined.back().to) joined.push_back(next);
        joined.back().to = std::max(joined.back().to, next.to);
    }
    ranges = std::move(joined);
}

Result<bool> starts_from_now(FlowKind kind, const std::string& name, const std::string& statement) {
    if (kind == FlowKind::view) return TRY(sql::stored_view(statement)).from_now;
    const sql::CreateStream create = TRY(stored_stream(name, statement));
    return create.query && create.query->from_now;
}

}  // namespace

// ---- The checks

// Whether a derived stream or table lacks an event whose origin is still stored, or may be.
Result<bool> Applier::Flows::has_own_deletions(View& flow) {
    Stream& output = *flow.output;
    EventRanges stored, gaps;
    for (PartitionNo p = 0; p < std::ssize(output.partitions); ++p)
        if (log::PartitionLog& log = output.partition(p); log.rewrites().sealed_below > log.start_offset())
            stored[p] = gaps[p] = {{log.start_offset(), log.rewrites().sealed_below}};
    if (stored.empty()) return false;
    TRY(read_again(output, flow, stored, [&gaps](const stream::PartitionRows& rows) {
        std::vector<log::OffsetRange>& ranges = gaps.at(rows.partition);
        const log::OffsetRange rest{rows.base_offset + std::ssize(rows.rows), ranges.back().to};
        ranges.back().to = rows.base_offset;
        if (ranges.back().from == ranges.back().to) ranges.pop_back();
        ranges.push_back(rest);
        return Status();
    }));
    for (auto& [partition, ranges] : gaps)
        if (ranges.back().from == ranges.back().to) ranges.pop_back();
    std::map<ObjectId, EventRanges> origins;
    bool is_found = false;
    JournalWalk journal(self_.disk_, output.dir, output.journal->state());
    TRY(journal.for_each(no_more_records, [&](const log::JournalRecord& record) {
        for (const log::JournalBatch& batch : record.batches)
            is_found = is_found ||
                       (record.kind == log::JournalKind::data && record.origins.empty() &&
                        has_offset_in(gaps[batch.partition], {batch.base_offset, batch.base_offset + batch.count}));
        return log::read_origins(record.origins, [&](const log::OriginLane& lane, const log::OriginRun& run) {
            const std::vector<log::OffsetRange>& ranges = gaps[lane.partition];
            const std::int64_t end = run.offset + run.count, shift = run.source_offset - run.offset;
            for (auto gap = std::ranges::upper_bound(ranges, run.offset, {}, &log::OffsetRange::to);
                 gap != ranges.end() && gap->from < end; ++gap)
                origins[lane.source][lane.source_partition].push_back(
                    {std::max(gap->from, run.offset) + shift, std::min(gap->to, end) + shift});
            return Status();
        });
    }));
    for (auto& [id, partitions] : origins) {
        for (auto& [partition, ranges] : partitions)
            join_ranges(ranges);
        if (!self_.streams_.contains(id)) continue;
        TRY(read_again(*self_.streams_.at(id), flow, partitions, [&is_found](const stream::PartitionRows&) {
            is_found = true;
            return Status();
        }));
    }
    return is_found;
}

// `plan` is the one that the flow gets. Each error is a clause about the flow, with its advice.
Status Applier::Flows::check_rebuilt_flow(View& flow, const FlowPlan& plan, std::span<View* const> chain,
                                          const ChainRebuild& allowed) {
    const auto is_in_chain = [&chain](ObjectId id) { return std::ranges::count(chain, id, &View::id) > 0; };
    const auto refuse = [&flow](const auto&... why) { return make_error(Errc::conflict, flow.name, why...); };
    const std::string alter_view = concat("ALTER MATERIALIZED VIEW ", sql::quoted_if_needed(flow.name), " REBUILD");
    TRY(check_idle(flow));
    if (flow.output != nullptr && flow.output->may_end_elsewhere())
        return refuse(" has stopped, so its offsets can differ between nodes. Drop it, and create it again");
    if (flow.history.has_kept_rows())
        return refuse(" has rows that KEEP HISTORY has kept. If you no longer need them, first run ", alter_view,
                      " FROM RETAINED");
    if (const std::string why = TRY(why_erased_rows_return(flow, chain)); !why.empty())
        return Error{Errc::conflict, why};
    if (flow.plan.revision > 0 && TRY(starts_from_now(flow.kind, flow.name, flow.statement)))
        return refuse(
            " was created FROM NOW and altered since, so its first event is not known. First replace it by a view "
            "without FROM NOW");
    for (const auto* sources : {&plan.inputs, &plan.tables, &plan.followed}) {
        for (const record::StreamPtr& source : *sources) {
            const auto feeder = self_.views_.find(source->id);
            if (feeder == self_.views_.end() || is_in_chain(source->id)) continue;
            TRY(check_idle(*feeder->second));
            TRY(check_feeder(flow, *feeder->second));
            TRY(check_results(flow, *feeder->second, !plan.rows));
        }
    }
    if (flow.history.has_purged_results() && !allowed.from_retained)
        return refuse(" has results of events that are gone. If you no longer need them, add FROM RETAINED at the end");
    for (const record::StreamPtr& input : plan.inputs) {
        if (is_in_chain(input->id) || allowed.from_retained) continue;
        const Past past = past_of(input->id);
        const bool needs_all_versions = flow.output == nullptr || !flow.output->def->is_from_topic;
        if (!past.has_expired && !(past.is_compacted && needs_all_versions)) continue;
        const InputChange change{past.has_expired ? InputChange::Kind::expired : InputChange::Kind::compacted,
                                 input->name};
        return refuse(" would lose results, because ", change.text(),
                      ". If you no longer need them, add FROM RETAINED at the end");
    }
    if (!flow.traits().follows_rows && !allowed.takes_current_tables &&
        past_of(flow.stream).last_arrival_ms != INT64_MIN) {
        ViewPtr partner = changed_partner(self_.present_, *self_.present_.flow(flow.name), find_past());
        const std::vector<ObjectId> sources = flow.source_ids();
        for (const View* earlier : chain)
            if (earlier->kind != FlowKind::stream && std::ranges::count(sources, earlier->id) > 0)
                partner = self_.present_.flow(earlier->name);
        if (partner != nullptr)
            return refuse(
                " has joined its events on arrival with ", partner->name,
                ", whose rows may be different now. If the old results may change, add WITH CURRENT TABLES at the end");
    }
    if (flow.output == nullptr) return {};
    // Another replica would not meet this node's damage, so it is an answer only where there is none.
    Result<bool> has_deletions = has_own_deletions(flow);
    if (self_.options_.can_get_copy)
        has_deletions = as_failure_of_node(std::move(has_deletions), "reading derived events: ");
    if (!TRY(std::move(has_deletions))) return {};
    return refuse(" has lost events to a DELETE, and those would come back. Delete them from ",
                  flow.inputs.at(0)->def->name,
                  " too. If they came from a join of two streams, OVER or version 0.9, drop ", flow.name,
                  " and create it again instead");
}

Status Applier::Flows::check_chain(std::span<View* const> chain, const log::DefineStream& define) {
    const View& first = *chain.front();
    const ChainRebuild& allowed = *define.rebuild;
    if (allowed.from_retained)
        TRY(check_may_lose(self_.present_, first.name, "the results of expired events would be removed"));
    std::int64_t events = 0, offsets = 0;
    for (View* flow : chain) {
        const std::string& statement = flow == &first ? define.statement : flow->statement;
        const FlowPlan plan =
            TRY(flow->output == nullptr ? plan_again(*flow)
                                        : plan_flow(TRY(stored_stream(flow->name, statement)), find_by_name()));
        TRY(check_rebuilt_flow(*flow, plan, chain, allowed));
        if (flow == &first) {
            TRY(check_inputs(first, plan));
            if (plan.events_wait() != (first.waiting != nullptr) || plan.stream_join.has_value() != first.reorders)
                return Error{
                    Errc::conflict,
                    "a join of two streams or OVER cannot be added or removed. Drop the stream, and create it again"};
        }
        for (const record::StreamPtr& input : plan.inputs)
            for (const auto& log : self_.streams_.at(input->id)->partitions)
                events += log->end_offset() - log->start_offset();
        if (flow->output != nullptr) offsets += flow->output->events_ever();
    }
    if (events > recounted_events_max)
        return make_error(Errc::too_large, "its flows would read ", events, " events, and the limit is ",
                          recounted_events_max / 1'000'000,
                          " million. Create the flows under new names instead, which builds them beside ingest");
    if (allowed.read_offsets >= 0 && allowed.read_offsets != offsets)
        return Error{Errc::conflict,
                     "events have just arrived that its sinks or consumer groups have not read. Pause the senders, and "
                     "let them read to the end"};
    return {};
}

// ---- The three steps

void Applier::Flows::restart_stream(Stream& stream, bool moves_groups) {
    const std::uint64_t id = stream.def->id.packed();
    for (PartitionNo p = dead_letter_partition; p < std::ssize(stream.partitions); ++p) {
        log::PartitionLog& log = stream.partition(p);
        const std::int64_t old_end = log.end_offset();
        if (p == dead_letter_partition && old_end == 0) continue;
        self_.unlink_later(log.restart(), false);
        stream.touched_partitions.insert(p);
        // No offset is negative, so this marks the groups until fill_again() knows the new end.
        if (moves_groups)
            self_.exec_later(concat("UPDATE _group_offsets SET committed = ", INT64_MIN, " WHERE stream = ", id,
                                    " AND partition = ", p, " AND committed = ", old_end));
    }
    self_.unlink_later(stream.journal->restart(self_.applied(), stream.events_ever()), false);
    for (const char* table : {"_resent", "_last_events", "_group_misses", "_group_skips", "_disk_cuts", "_cut_times"})
        self_.exec_later(concat("DELETE FROM ", table, " WHERE stream = ", id));
    stream.counters = {};
    stream.removed_time_ms = nothing_removed_ms;
    stream.arrivals.first_ms = INT64_MIN;
    std::ranges::fill(stream.arrivals.last_ms, INT64_MIN);
    self_.purge_->note_expired(self_.last_append_ms());
    self_.touch(stream);
}

Status Applier::Flows::empty_flow(View& flow) {
    self_.purge_->note_removed(flow.id);
    if (flow.kind != FlowKind::stream) self_.rewrites_->note_removal(flow.id);
    if (flow.kind == FlowKind::view) TRY(remove_all_rows(flow));
    if (flow.table) {
        flow.table->set_followed(!flow.readers.empty());
        TRY(flow.table->forget_deleted_keys([](std::string_view) { return true; }));
        TRY(for_each_row(flow, [&](std::string_view key, const auto&) -> Status {
            TRY(flow.table->erase(key));
            return flow.table->dirty_bytes() > fed_bytes_max ? self_.write_dirty_rows(flow) : Status();
        }));
    }
    TRY(self_.write_dirty_rows(flow));
    TRY(put_in_drafts(flow));
    TRY(erase_unmatched(flow));
    if (flow.waiting)
        TRY(stream::put_in_drafts(self_.drafts_,
                                  [&flow](auto& changes) { return flow.waiting->collect_checkpoint(changes); }));
    TRY(flow.table ? erase_follower(flow) : stream::erase_state(self_.drafts_, object_key('o', flow.id)));
    for (const std::string& fault : {partial_join_name(flow.id), deleted_events_name(flow.id)})
        if (self_.objects_.all().contains({flow_fault_kind_name, fault}))
            TRY(self_.change_objects(self_.objects_.drop({flow_fault_kind_name, fault})));
    flow.overflows = {};
    if (!self_.writes_rows()) return {};
    overlong_texts.forget(flow.id);
    omissions.forget(flow.id);
    unknown_zones.erase(flow.id.packed());
    // With KEEP, a row of _erased_rows tells sinks that the oldest rows may have gone for another reason.
    std::string removal = flow.op && flow.plan.aggregation.keep_ms >= 0
                              ? concat("REPLACE INTO _erased_rows VALUES (", flow.id.packed(), ", 0)")
                              : concat("DELETE FROM _erased_rows WHERE view = ", flow.id.packed());
    for (const char* table : {"_windows", "_watermarks", "_overflows", "_overlong_texts", "_unknown_zones",
                              "_omissions", "_omitted_events"})
        append_all(removal, "; DELETE FROM ", table, " WHERE view = ", flow.id.packed());
    if (flow.stateful()) append_all(removal, "; DELETE FROM ", late_table(flow.id));
    TRY(self_.spill_late());
    return self_.database_->exec(removal);
}

// Its sources in the chain are open, and still empty.
Status Applier::Flows::open_emptied(View& flow) {
    const bool is_from_now = TRY(starts_from_now(flow.kind, flow.name, flow.statement));
    flow.history = {.created = self_.applied()};
    if (!is_from_now) flow.created_at_ms = self_.last_append_ms();
    if (flow.output == nullptr)
        self_.exec_later(
            concat("UPDATE _objects SET created_at = ", flow.created_at_ms, " WHERE id = ", flow.id.packed()));
    flow.first_ms = is_from_now ? INT64_MAX : INT64_MIN;
    flow.has_one_delay = true;
    flow.is_at_limit = false;
    flow.rows_removed_before_ms = INT64_MIN;
    flow.state = FlowState::live();
    flow.joined_views.reset();
    TRY(open_in_place(
        flow, TRY(flow.output == nullptr ? plan_again(flow)
                                         : plan_flow(TRY(stored_stream(flow.name, flow.statement)), find_by_name()))));
    if (!flow.is_plain_view()) self_.exec_later(flow.dependencies_sql());
    flow.state_changed = flow.changed = flow.touched = true;
    self_.tell_view(flow);
    return seed(flow);
}

// `old_journal`: that of its stream. The ticks and flushes there have closed windows of the flows behind it.
Status Applier::Flows::fill_again(View& flow, const log::JournalState& old_journal) {
    TRY(self_.flush_logs());
    // As in a build, damage in old events ends the flow and not the node, unless another node has them.
    const auto stop_at_damage = [&](Status read) {
        if (read || (read.error().code != Errc::corrupt && read.error().os_errno != EIO) || self_.options_.can_get_copy)
            return read;
        self_.stop_view(flow, read.error().detail + "; restore the file, and create this flow again");
        return Status();
    };
    if (flow.rows) return stop_at_damage(feed_stored_events(flow));
    TRY(stop_at_damage(self_.rewrites_->finish_for(flow)));
    Stream* const output = flow.output;
    const log::JournalOptions options = output != nullptr ? self_.journal_options(*output->def) : log::JournalOptions();
    if (output != nullptr) output->journal->set_options({options.file_bytes, options.file_ms, self_.applied().value});
    TRY(begin_build(flow, flow.first_ms == INT64_MAX ? flow.id.index : LogIndex()));
    if (output != nullptr) {
        JournalWalk marks(self_.disk_, output->dir, old_journal);
        TRY(stop_at_damage(marks.for_each(no_more_records, [&](const log::JournalRecord& record) -> Status {
            if (record.kind == log::JournalKind::data) return {};
            TRY(flow.build->feed(INT64_MAX, record.index));
            return output->journal->append(record);
        })));
    }
    TRY(make_live(flow));
    if (!self_.writes_rows()) flow.overflows = {};  // view.db has them already
    if (output == nullptr) return {};
    TRY(self_.flush_logs());
    output->journal->set_options(options);
    for (PartitionNo p = 0; p < std::ssize(output->partitions); ++p)
        self_.exec_later(concat("UPDATE _group_offsets SET committed = ", output->partition(p).end_offset(),
                                " WHERE stream = ", flow.id.packed(), " AND partition = ", p,
                                " AND committed = ", INT64_MIN));
    return publish(flow);
}

// Other readers of these flows stay linked, and are told of their rows as of any other change.
Status Applier::Flows::compute_again(std::span<View* const> flows, bool moves_groups) {
    TRY(self_.flush_logs());
    TRY(hold_anew(flows));
    std::map<ObjectId, log::JournalState> old_journals;
    std::map<ObjectId, std::vector<stream::PartitionWatermark>> flushed;  // no journal has these flushes
    for (View* flow : flows) {
        unlink(*flow);
        if (flow->op && flow->history.has_inherited_flush) flushed[flow->id] = flow->op->partitions();
    }
    for (View* flow : flows) {
        TRY(empty_flow(*flow));
        if (flow->output == nullptr) continue;
        old_journals[flow->id] = flow->output->journal->state();
        restart_stream(*flow->output, moves_groups);
    }
    for (View* flow : flows)
        TRY(open_emptied(*flow));
    for (View* flow : flows) {
        TRY(fill_again(*flow, old_journals[flow->id]));
        for (PartitionNo p = 0; flushed.contains(flow->id) && p < std::ssize(flushed[flow->id]); ++p) {
            flow->op->raise_watermark(p, flushed[flow->id][static_cast<std::size_t>(p)].raised_ms);
            flow->history.has_inherited_flush = true;
        }
        Entry now{.index = self_.applied(), .append_ms = self_.last_append_ms()};
        if (flow->output == nullptr) TRY(step(*flow, now));
        make_due(*flow);
        for (const View* querier : queriers_of(flow->id))
            TRY(refresh({.view = querier->id, .step = log::Refresh::Step::ask}));
    }
    return {};
}

Status Applier::Flows::rebuild_chain(Stream& stream, const log::DefineStream& define) {
    CHECK(define.rebuild.has_value());
    if (stream.flow == nullptr || !stream.flow->deriver || define.version != stream.def->version + 1)
        return make_error(Errc::conflict, define.name, " was changed at the same time: send the statement again");
    TRY(self_.flush_logs());
    std::vector<View*> behind = with_flows_behind(*stream.flow), chain{stream.flow};
    std::ranges::sort(behind, {}, [](const View* flow) { return std::pair(flow->chain_length(), flow->id); });
    // A stream of changes ends the chain. It gets a record for each row that differs afterwards.
    for (View* flow : behind) {
        const std::vector<ObjectId> sources = flow->source_ids();
        if (flow->changes == nullptr && std::ranges::find_first_of(chain, sources, {}, &View::id) != chain.end())
            chain.push_back(flow);
    }
    TRY(prefixed(check_chain(chain, define), "REBUILD of ", define.name, " has changed nothing: "));
    TRY(self_.alter_stream(stream, define));
    return as_failure_of_node(compute_again(chain, define.rebuild->moves_consumers),
                              concat("rebuilding ", define.name, ": "));
}

}  // namespace weir::apply
