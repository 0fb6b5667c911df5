// DELETE ... REBUILD: the part of Applier::Flows that applies log::Retract.
//
// One entry checks all flows, removes the events from all streams of the chain, and corrects the flows. So no reader or
// sink sees a part of it, and a failover has nothing to finish. The price is that apply does nothing else meanwhile,
// which recounted_events_max bounds.
//
//   a view that groups a stream   forgets the groups of the events, and counts their remaining events again
//   a derived table               forgets the keys of the changes, and applies their remaining changes again
//                                 If their window is closed, it is computed again with its rollups (flows/rollups.cc)
//   a row view over events        is computed again as a whole
//
// All keep their ids, watermarks and late events, and tell their readers of the rows as of any other change. Each node
// rewrites its segments when it has time, so the events of removals that still wait are skipped here.
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/flows.h"
#include "base/format_rules.h"
#include "base/number_text.h"
#include "definitions/rebuild_obstacles.h"
#include "definitions/table_key.h"
#include "definitions/tables.h"
#include "record/overflows.h"
#include "record/time.h"
#include "sql/alter_view.h"
#include "stream/row_key.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t repaired_key_bytes_max = 128 * limits::mib, repaired_key_overhead = 80;
constexpr std::size_t recounted_rows_a_step = 4096;
constexpr const char* has_kept_results =
    "an earlier DELETE has left it different from the stored events, until ALTER MATERIALIZED VIEW ... REBUILD";

using OffsetRanges = std::vector<log::OffsetRange>;  // ascending, and apart

stream::PartitionRows some_rows_of(const stream::PartitionRows& rows, std::size_t first, std::size_t count) {
    stream::PartitionRows some = rows;
    some.base_offset += static_cast<std::int64_t>(first);
    some.rows = rows.rows.subspan(first, count);
    return some;
}

// Calls `on_run` for each run of rows whose numbers pass `is_wanted`.
Status for_each_wanted_run(const stream::PartitionRows& rows, const auto& is_wanted, const auto& on_run) {
    for (std::size_t first = 0, end = 0; first < rows.rows.size(); first = ++end) {
        while (end < rows.rows.size() && is_wanted(end))
            ++end;
        if (end > first) TRY(on_run(some_rows_of(rows, first, end - first)));
    }
    return {};
}

std::map<PartitionNo, OffsetRanges> retracted_from(const log::Retract& retract, ObjectId stream) {
    std::map<PartitionNo, OffsetRanges> offsets;
    for (const log::Remove& remove : retract.removed)
        if (remove.stream == stream && remove.partition != dead_letter_partition)
            offsets[remove.partition] = remove.offsets;
    return offsets;
}

void add_times_of(const stream::PartitionRows& rows, std::vector<TimeSpan>& spans) {
    for (const std::uint32_t row : rows.rows) {
        const std::int64_t own_ms = rows.columns->event_time_ms[row];
        const std::int64_t time_ms = record::is_stamped(own_ms) ? rows.append_time_ms : own_ms;
        spans.push_back({time_ms, time_ms});
    }
}

bool is_damage(const Error& error) {
    return error.code == Errc::corrupt || error.os_errno == EIO;
}

}  // namespace

// What it takes to correct one flow.
struct Applier::Flows::Repair {
    enum class Key : std::uint8_t { absent, erased, recounted };

    View* view = nullptr;
    std::map<std::string, Key, std::less<>> keys = {};  // of the groups or rows that the deleted events belong to
    std::size_t key_bytes = 0;                          // also those of the earlier repairs of its entry
    std::vector<TimeSpan> spans = {TimeSpan()};         // all events of those have their times in them

    bool is_whole = false;  // the view is computed again with its rollups

    bool has_too_many_keys() const { return key_bytes > repaired_key_bytes_max; }
    void add_key(std::string_view key) {
        if (has_too_many_keys() || keys.contains(key)) return;
        keys.emplace(key, Key::absent);
        key_bytes += key.size() + repaired_key_overhead;
    }
    std::vector<Stream*> streams() const { return view->table ? std::vector{view->output} : view->inputs; }
    // The segments of one of those that may have such events.
    EventRanges ranges_in(const Stream& stream) const {
        EventRanges ranges;
        for (PartitionNo p = 0; p < std::ssize(stream.partitions); ++p) {
            const log::PartitionLog& log = *stream.partitions[static_cast<std::size_t>(p)];
            const std::vector<log::SegmentState> segments = log.state().stated_segments();
            for (std::size_t s = 0; s < segments.size(); ++s)
                if (overlaps_any(spans, {segments[s].min_time_ms, segments[s].max_time_ms}))
                    ranges[p].push_back({segments[s].base_offset,
                                         s + 1 < segments.size() ? segments[s + 1].base_offset : log.end_offset()});
        }
        return ranges;
    }
    // The same by the indexes of this node's files, which may differ from another's. So it only saves time.
    EventRanges narrow_ranges_in(const Stream& stream, os::Disk& disk, const std::string& shard_dir) const {
        EventRanges ranges;
        for (PartitionNo p = 0; p < std::ssize(stream.partitions); ++p) {
            const log::PartitionState& log = stream.partitions[static_cast<std::size_t>(p)]->state();
            for (std::size_t s = 0; s < log.segments.size(); ++s) {
                const log::SegmentState& segment = log.segments[s];
                if (!overlaps_any(spans, {segment.min_time_ms, segment.max_time_ms})) continue;
                const auto index =
                    log::indexed_ranges(disk, partition_dir(shard_dir, stream.def->id, p), log::segment_bound(log, s));
                std::int64_t from = segment.base_offset;
                for (std::size_t i = 1; index && i < index.value().size(); ++i) {
                    const log::OpenIndexRange& part = index.value()[i - 1];
                    if (overlaps_any(spans, {part.min_time_ms, part.max_time_ms})) continue;
                    if (from < part.base_offset) ranges[p].push_back({from, part.base_offset});
                    from = index.value()[i].base_offset;
                }
                if (from < log.end_of(s)) ranges[p].push_back({from, log.end_of(s)});
            }
        }
        return ranges;
    }
    std::int64_t events_to_read() const {
        std::int64_t count = 0;
        for (const Stream* stream : streams())
            for (const auto& [partition, ranges] : ranges_in(*stream))
                for (const log::OffsetRange& range : ranges)
                    count += range.to - range.from;
        return count;
    }
};

// Gives the events in `ranges` to `on_rows` in the order of the log, as `reader` reads them.
Status Applier::Flows::read_again(Stream& stream, View& reader, const EventRanges& ranges, const OnEvents& on_rows) {
    if (ranges.empty()) return {};
    const auto pass_on = [&](const stream::PartitionRows& rows, auto) {
        const OffsetRanges& wanted = ranges.at(rows.partition);
        const std::vector<log::Removal>& waiting = stream.partition(rows.partition).rewrites().waiting;
        const auto is_wanted = [&](std::size_t i) {
            const std::int64_t offset = rows.base_offset + static_cast<std::int64_t>(i);
            const auto removes_it = [&](const log::Removal& one) {
                return has_offset_in(one.offsets, {offset, offset + 1});
            };
            return has_offset_in(wanted, {offset, offset + 1}) && std::ranges::none_of(waiting, removes_it);
        };
        return for_each_wanted_run(rows, is_wanted, on_rows);
    };
    const FlowCosts::Scope timing(self_.costs_, {reader.id});
    const record::OverflowScope counted_before(nullptr);
    StoredBatches stored(self_.disk_, self_.options_.dir, stream.partitions.size());
    const auto files = open_column_batches();
    JournalWalk journal(self_.disk_, stream.dir, stream.journal->state());
    return journal.for_each(no_more_records, [&](const log::JournalRecord& record) {
        Entry entry{.index = record.index, .append_ms = record.append_time_ms, .stored = &stored, .files = files.get()};
        for (const log::JournalBatch& batch : record.batches) {
            const auto wanted = ranges.find(batch.partition);
            if (wanted != ranges.end() &&
                has_offset_in(wanted->second, {batch.base_offset, batch.base_offset + batch.count}))
                entry.batches[stream.def->id].push_back({.place = batch});
        }
        return read(stream, entry, reader, false, pass_on);
    });
}

Status Applier::Flows::recount(View& view, const stream::PartitionRows& events, const stream::IsErased& is_wanted) {
    const auto windows = static_cast<std::size_t>(view.plan.aggregation.windows.per_event_max());
    std::size_t step = std::max<std::size_t>(recounted_rows_a_step / windows, 1);
    for (std::size_t from = 0; from < events.rows.size();) {
        stream::PartitionRows rows = some_rows_of(events, from, std::min(step, events.rows.size() - from));
        std::size_t count = rows.rows.size();
        if (view.joins) {
            count = TRY(view.joins->join(*rows.columns, rows.rows));
            rows.columns = &view.joins->batch();
            rows.rows = view.joins->rows();
        }
        const std::uint64_t dirty_before = view.op->dirty_bytes();
        const Status counted = view.op->recount(rows, is_wanted);
        if (!counted && counted.error().code == Errc::overloaded && count > 1) {
            step = (count + 1) / 2;
            continue;
        }
        TRY(Status(counted));
        view.changed = view.touched = true;
        TRY(count_fed(std::max(view.op->dirty_bytes(), dirty_before) - dirty_before));
        from += count;
    }
    return {};
}

// ---- The checks

Status Applier::Flows::check_retraction(const log::Retract& retract) const {
    const auto is_named = [&retract](const View* flow) {
        return std::ranges::count(retract.rebuilt, flow->id) + std::ranges::count(retract.kept, flow->id) > 0;
    };
    Error is_built{Errc::building, "a flow behind these events is being built (see SHOW VIEWS)"};
    Error changed{Errc::conflict, "a definition has changed during the search"};
    std::set<std::pair<ObjectId, PartitionNo>> places;
    for (const log::Remove& remove : retract.removed) {
        const auto found = self_.streams_.find(remove.stream);
        if (found == self_.streams_.end()) return changed;
        Stream& stream = *found->second;
        if (build_that_needs(stream) != nullptr) return is_built;
        if (retract.step <= log::Retract::Step::rebuild && !std::ranges::all_of(stream.views, is_named)) return changed;
        bool is_sound = places.emplace(remove.stream, remove.partition).second && !remove.offsets.empty() &&
                        remove.partition >= dead_letter_partition && remove.partition < std::ssize(stream.partitions);
        std::int64_t end = 0;
        for (const log::OffsetRange& range : remove.offsets)
            is_sound = is_sound && range.from >= std::exchange(end, range.to) && range.from < range.to;
        if (!is_sound || (end > stream.partition(remove.partition).end_offset() && !stream.may_end_elsewhere()))
            return make_error(Errc::invalid_argument, "these are not ascending offsets of ", stream.def->name);
    }
    for (const auto* flows : {&retract.rebuilt, &retract.kept, &retract.erased}) {
        for (const ObjectId id : *flows) {
            const auto found = self_.views_.find(id);
            if (found == self_.views_.end()) return changed;
            if (is_needed_by_build(*found->second)) return is_built;
        }
    }
    return {};
}

// Errors: conflict, if one of the events may be in a bucket of ids that has not expired.
Status Applier::Flows::check_ids_expired(const log::Retract& retract) {
    const EventRanges deleted = retracted_from(retract, retract.stream);
    if (deleted.empty()) return {};
    const Stream& stream = *self_.streams_.at(retract.stream);
    JournalWalk journal(self_.disk_, stream.dir, stream.journal->state());
    return journal.for_each(no_more_records, [&](const log::JournalRecord& record) -> Status {
        const std::int64_t bucket = dedup::bucket_of(record.append_time_ms, stream.def->schema.dedup_within_ms);
        if (bucket + std::int64_t{stream.buckets_behind} <= stream.expired_bucket) return {};
        for (const log::JournalBatch& batch : record.batches)
            if (const auto ranges = deleted.find(batch.partition);
                ranges != deleted.end() &&
                has_offset_in(ranges->second, {batch.base_offset, batch.base_offset + batch.count}))
                return Error{Errc::conflict, "their ids may still be known"};
        return {};
    });
}

// Finds the groups of a view that the events belong to. Returns why they cannot be counted again, or else "".
Result<std::string> Applier::Flows::plan_recount(Repair& repair, const EventRanges& deleted) {
    View& view = *repair.view;
    Stream& input = *view.inputs.at(0);
    const stream::AggregationPlan& plan = view.plan.aggregation;
    if (plan.session_gap_ms > 0) return std::string("its sessions cannot be taken apart");
    // KEEP has removed the rows of earlier windows, and only a rollup or the target of a sink still has them.
    const auto is_rollup = [](const View* reader) { return reader->rows && reader->rows->rollup() != nullptr; };
    const bool has_lost_old_windows =
        plan.keep_ms >= 0 && std::ranges::none_of(view.readers, is_rollup) && !holds_rows(view);
    const std::int64_t first_kept_ms = has_lost_old_windows ? view.op->rows_from_ms() : INT64_MIN;
    repair.spans.clear();
    TRY(read_again(input, view, deleted, [&](const stream::PartitionRows& rows) {
        // With other partners than it had, an event finds another group or none.
        if (view.joins) add_times_of(rows, repair.spans);
        return recount(view, rows, [&](std::string_view key) {
            if (stream::row_window_start(key).value_or(INT64_MIN) >= first_kept_ms) repair.add_key(key);
            return false;
        });
    }));
    const std::optional<std::size_t> bucket =
        plan.windows.is_all_time() ? sql::event_bucket_key(TRY(sql::stored_view(view.statement)), input.def->schema)
                                   : std::nullopt;
    std::vector<store::Value> values;
    std::vector<std::string> scratch;
    for (const auto& [key, state] : repair.keys) {
        TimeSpan span;
        if (!plan.windows.is_all_time()) {
            span.first_ms = stream::row_window_start(key).value_or(INT64_MIN);
            span.last_ms = std::max(plan.windows.end_ms(span.first_ms), INT64_MIN + 1) - 1;
            // A replacement can have a window open again that a rollup has let expire.
            const auto has_it_expired = [&span](const View* reader) {
                return reader->is_rollup() && span.first_ms < reader->rows->progress().expired_before_ms;
            };
            if (!view.op->has_taken_all(span.first_ms) || std::ranges::any_of(view.readers, has_it_expired)) {
                repair.is_whole = can_recompute_unnoticed(view);
                if (!repair.is_whole)
                    return concat("its window that starts at ", record::format_rfc3339(span.first_ms), " is closed");
                if (!TRY(why_erased_rows_return(view, {})).empty())
                    return std::string("that would bring back what a DELETE has removed only from the view");
                repair.spans = {TimeSpan()};
                return std::string();
            }
        } else if (bucket && stream::row_key_values(key, values, scratch) && *bucket < values.size() &&
                   values[*bucket].type == store::ValueType::integer) {
            span.first_ms = values[*bucket].integer;
        }
        if (repair.spans.empty() || repair.spans.back() != span) repair.spans.push_back(span);
    }
    if (repair.spans.empty()) return std::string();
    if (std::ranges::any_of(repair.spans,
                            [&](const TimeSpan& one) { return overlaps_any(view.history.kept_results, one); }))
        return std::string(has_kept_results);
    join_spans(repair.spans);
    for (const InputChange& change : input_changes(self_.present_, *self_.present_.flow(view.name), find_past()))
        if (change.kind == InputChange::Kind::compacted ||
            (change.kind != InputChange::Kind::purged &&
             repair.spans.front().first_ms < first_whole_window_ms(view, {change})))
            return change.text();
    return std::string();
}

// Returns why the flow cannot be corrected, or else "". It leaves `repair.view` null if there is nothing to do.
Result<std::string> Applier::Flows::plan_repair(View& view, const log::Retract& retract, Repair& repair) {
    if (view.kind == FlowKind::stream) return std::string();
    repair.view = &view;
    bool is_touched = false;
    for (Stream* stream : repair.streams()) {
        for (const auto& [partition, ranges] : retracted_from(retract, stream->def->id)) {
            is_touched = true;
            if (ranges.front().from < stream->partition(partition).start_offset())
                return InputChange{InputChange::Kind::expired, stream->def->name}.text();
        }
    }
    if (!is_touched) {
        repair.view = nullptr;
        return std::string();
    }
    if (view.stopped()) return std::string("it has stopped");
    // A changed window would start the deleted groups of a rollup again.
    for (View* rollup : rollups_behind(view))
        if (rollup->history.has_erased_groups && !TRY(why_erased_rows_return(*rollup, {})).empty())
            return std::string("that would bring back what a DELETE has removed only from a rollup behind it");
    if (view.op) return plan_recount(repair, retracted_from(retract, view.inputs.at(0)->def->id));
    // A table has its own changes, and nobody expects it to have the versions that a stream of changes had before.
    const auto is_of_changes = [](const Stream* input) {
        return input->flow != nullptr && input->flow->changes != nullptr;
    };
    for (const Stream* input : view.inputs)
        if (past_of(input->def->id).is_compacted && !(view.table && is_of_changes(input)))
            return InputChange{InputChange::Kind::compacted, input->def->name}.text();
    for (const Stream* stream : repair.streams())
        if (stream->has_expired_events()) return InputChange{InputChange::Kind::expired, stream->def->name}.text();
    if (!view.history.kept_results.empty()) return std::string(has_kept_results);
    if (view.rows && view.rows->progress().has_expired_rows) return std::string("it counts rows that KEEP has removed");
    if (view.rows) return std::string();
    TableKey key;
    std::string scratch;
    TRY(read_again(*view.output, view, retracted_from(retract, view.id), [&](const stream::PartitionRows& rows) {
        for (const std::uint32_t row : rows.rows)
            if (read_table_key(*view.output->def, *rows.columns, row, key, scratch)) repair.add_key(whole_key(key));
        return Status();
    }));
    return std::string();
}

// ---- The corrections

Status Applier::Flows::repair_groups(Repair& repair) {
    View& view = *repair.view;
    std::int64_t erased = 0;
    const auto is_erased = [&](std::string_view key) {
        const auto found = repair.keys.find(key);
        if (found == repair.keys.end()) return false;
        erased += std::exchange(found->second, Repair::Key::erased) == Repair::Key::absent ? 1 : 0;
        return true;
    };
    TRY(view.op->erase(is_erased, self_.drafts_));
    // A group that the view does not have was deleted, and must not come back.
    const stream::IsErased is_wanted = [&repair](std::string_view key) {
        const auto found = repair.keys.find(key);
        if (found == repair.keys.end() || found->second == Repair::Key::absent) return false;
        found->second = Repair::Key::recounted;
        return true;
    };
    Stream& input = *view.inputs.at(0);
    TRY(read_again(input, view, repair.narrow_ranges_in(input, self_.disk_, self_.options_.dir),
                   [&](const stream::PartitionRows& rows) { return recount(view, rows, is_wanted); }));
    for (const auto& [key, state] : repair.keys)
        if (state == Repair::Key::erased) TRY(self_.write_row(view, key, nullptr));
    view.op->end_recount();
    self_.exec_later(concat("INSERT INTO _erased_rows VALUES (", view.id.packed(), ", ",
                            view.plan.row_per_group ? erased : 0,
                            ") ON CONFLICT DO UPDATE SET rows = rows + excluded.rows"));
    return {};
}

Status Applier::Flows::repair_table(Repair& repair) {
    View& view = *repair.view;
    view.table->set_followed(!view.readers.empty());
    TRY(view.table->forget_deleted_keys([&repair](std::string_view key) { return repair.keys.contains(key); }));
    for (const auto& [key, state] : repair.keys) {
        TRY(view.table->erase(key));
        if (view.table->dirty_bytes() > fed_bytes_max) TRY(self_.write_dirty_rows(view));
    }
    TableKey key;
    std::string scratch;
    return read_again(*view.output, view, repair.ranges_in(*view.output), [&](const stream::PartitionRows& rows) {
        const auto is_wanted = [&](std::size_t i) {
            return read_table_key(*view.output->def, *rows.columns, rows.rows[i], key, scratch) &&
                   repair.keys.contains(whole_key(key));
        };
        return for_each_wanted_run(rows, is_wanted, [&](const stream::PartitionRows& changes) -> Status {
            TRY(view.table->apply(changes, {}));
            view.touched = true;
            return count_fed(changes.rows.size() * (512 + rows.columns->bytes.size() / rows.columns->rows));
        });
    });
}

Status Applier::Flows::repair_row_view(View& view) {
    TRY(seed_again(view));
    return feed_stored_events(view);
}

Status Applier::Flows::feed_stored_events(View& view) {
    for (Stream* input : view.inputs) {
        TRY(read_again(*input, view, Repair().ranges_in(*input), [&](const stream::PartitionRows& rows) -> Status {
            if (!view.stopped()) TRY(after_telling(view, view.rows->add_events(input->def->id, rows)));
            if (!view.stopped()) TRY(after_telling(view, view.rows->drain()));
            return count_fed(4096);
        }));
    }
    return {};
}

Status Applier::Flows::carry_out(Repair& repair) {
    View& view = *repair.view;
    self_.purge_->note_removed(view.id);
    self_.rewrites_->note_removal(view.id);
    view.changed = view.touched = true;
    TRY(self_.write_dirty_rows(view));
    Status repaired = repair.is_whole ? recompute_with_rollups(view)
                      : view.op       ? repair_groups(repair)
                      : view.table    ? repair_table(repair)
                                      : repair_row_view(view);
    // As in a build, damage in old events ends the flow and not the node, unless another node has them.
    if (!repaired && (!is_damage(repaired.error()) || self_.options_.can_get_copy)) return repaired;
    if (!repaired) self_.stop_view(view, repaired.error().detail + "; restore the file, and create this flow again");
    view.changed = view.touched = true;
    TRY(self_.write_dirty_rows(view));
    make_due(view);
    return note_changed_partners(view);
}

Status Applier::Flows::retract(const log::Retract& retract, const std::function<Status(const log::Remove&)>& remove) {
    TRY(self_.flush_logs());
    TRY(check_retraction(retract));
    // Another replica would not meet this node's damage, so it is an answer only where there is none.
    const auto answer_of = [this](const Error& error) {
        return self_.options_.can_get_copy ? as_failure_of_node(Status(error), "reading deleted events: ") : error;
    };
    if (retract.step == log::Retract::Step::check_ids) {
        Status expired = check_ids_expired(retract);
        return expired || expired.error().code == Errc::conflict ? expired : answer_of(expired.error());
    }
    if (retract.step == log::Retract::Step::erasure) {
        Status noted = note_erasure(retract);
        return noted ? noted : answer_of(noted.error());
    }
    if (retract.step == log::Retract::Step::keep || retract.step == log::Retract::Step::purge) {
        Status noted = note_kept_results(retract);
        return noted ? noted : answer_of(noted.error());
    }
    std::vector<Repair> repairs;
    std::vector<RebuildObstacle> obstacles;
    std::int64_t events = 0;
    std::size_t key_bytes = 0;
    for (const ObjectId id : retract.rebuilt) {
        Repair repair{.key_bytes = key_bytes};
        Result<std::string> why = plan_repair(*self_.views_.at(id), retract, repair);
        if (!why) return answer_of(why.error());
        if (why.value().empty() && (repair.view == nullptr || (repair.keys.empty() && !repair.view->rows))) continue;
        if (why.value().empty() && repair.has_too_many_keys())
            why = std::string("these events belong to too many of its rows for one statement");
        if (why.value().empty() && events + repair.events_to_read() > recounted_events_max)
            why = concat("one statement reads at most ", recounted_events_max / 1'000'000, " million events again");
        if (!why.value().empty()) {
            obstacles.push_back({id, std::move(why).value()});
            continue;
        }
        events += repair.events_to_read();
        key_bytes = repair.key_bytes;
        repairs.push_back(std::move(repair));
    }
    if (!obstacles.empty()) return rebuild_refusal(obstacles);
    if (retract.step == log::Retract::Step::check) return {};
    const auto change_all = [&]() -> Status {
        TRY(note_kept_results(retract));
        for (const log::Remove& one : retract.removed)
            TRY(remove(one));
        for (Repair& repair : repairs)
            TRY(carry_out(repair));
        return {};
    };
    return as_failure_of_node(change_all(), "correcting the flows behind deleted events: ");
}

// ---- What later corrections must know

void Applier::Flows::note_purge(View& flow, std::int64_t through_ms) {
    if (flow.rows && flow.rows->reads_clock()) return;  // it follows the deletion
    std::vector<View*> flows = rollups_behind(flow);
    flows.push_back(&flow);
    for (View* one : flows) {
        one->history.purged_through_ms = std::max(one->history.purged_through_ms, through_ms);
        one->changed = true;
        self_.tell_view(*one);
    }
}

Status Applier::Flows::note_kept_results(const log::Retract& retract) {
    const bool is_purge = retract.step == log::Retract::Step::purge;
    for (const ObjectId id : retract.erased) {
        View& view = *self_.views_.at(id);
        keep_results_so_far(view);
        if (id == retract.stream) view.history.has_erased_groups = true;
        for (const Stream* input : is_purge&& id != retract.stream ? view.inputs : std::vector<Stream*>())
            note_purge(view, input->highest_time_until_ms(INT64_MAX));
    }
    std::map<const Stream*, std::vector<TimeSpan>> times;  // each stream is read once for all its views
    for (const ObjectId id : retract.kept) {
        View& view = *self_.views_.at(id);
        for (Stream* input : view.kind == FlowKind::view || is_purge ? view.inputs : std::vector<Stream*>()) {
            const bool is_new = !times.contains(input);
            std::vector<TimeSpan>& spans = times[input];
            const auto note_times = [&spans](const stream::PartitionRows& rows) {
                add_times_of(rows, spans);
                return Status();
            };
            Status noted =
                is_new ? read_again(*input, view, retracted_from(retract, input->def->id), note_times) : Status();
            // Damaged events must not stand in the way of their own deletion.
            if (!noted && (!is_damage(noted.error()) || self_.options_.can_get_copy)) return noted;
            if (!noted) spans = {TimeSpan()};
            join_spans(spans);
            if (is_purge && !spans.empty())
                note_purge(view, noted ? spans.back().last_ms : input->highest_time_until_ms(INT64_MAX));
            if (view.kind != FlowKind::view) continue;
            view.history.kept_results.insert(view.history.kept_results.end(), spans.begin(), spans.end());
            join_spans(view.history.kept_results);
            view.changed = true;
        }
    }
    return {};
}

// The logs must be flushed.
void Applier::Flows::keep_results_so_far(View& view) {
    if (view.kind != FlowKind::view) return;
    for (const Stream* input : view.inputs) {
        const std::int64_t last_ms = std::max(input->highest_time_until_ms(INT64_MAX), input->highest_removed_ms());
        if (last_ms != INT64_MIN) view.history.kept_results.push_back({INT64_MIN, last_ms});
    }
    join_spans(view.history.kept_results);
    view.changed = true;
}

Status Applier::Flows::note_changed_partners(const View& source) {
    if (self_.format() < since::retractions) return {};
    TRY(self_.flush_logs());
    for (View* joiner : joiners_of(source))
        keep_results_so_far(*joiner);
    return {};
}

// Those have left only their marks on the streams, and a list of the last statements.
Status Applier::Flows::note_earlier_deletions() {
    TRY(self_.flush_logs());
    const CatalogKind& kind = *find_catalog_kind(deletion_kind_name);
    const auto deletions = objects_of(self_.objects_.all(), kind);
    for (const auto& flow : self_.views_) {
        View& view = *flow.second;
        const auto has_lost_events = [&view](const Stream* input) {
            const auto has_removals = [](const auto& log) { return log->rewrites().removals > 0; };
            return input->cut_by_max_ms >= view.created_at_ms && std::ranges::any_of(input->partitions, has_removals);
        };
        const bool joins_rows = !view.rows && (!view.tables.empty() || !view.followed.empty());
        const auto may_concern_it = [&](const auto& named) {
            const CatalogObject& deletion = *named.second;
            return deletion.created_at_ms >= view.created_at_ms &&
                   (joins_rows || leading_number<std::uint64_t>(deletion.body.at(4)) == view.stream.packed() ||
                    (deletions.size() >= kind.count_max && named.second == deletions.front().second));
        };
        const bool has_deletions =
            std::ranges::any_of(view.inputs, has_lost_events) || std::ranges::any_of(deletions, may_concern_it);
        if (has_deletions) keep_results_so_far(view);
        // A rollup that is older than its source has totals of the view that this has replaced.
        for (View* rollup : rollups_behind(view)) {
            if (!has_deletions && (rollup->id > view.id || !rollup->rows->progress().has_expired_rows)) continue;
            rollup->history.purged_through_ms = INT64_MAX;
            rollup->changed = true;
        }
    }
    return {};
}

}  // namespace weir::apply
