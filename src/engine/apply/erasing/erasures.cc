// The part of Applier::Flows that keeps erased values from coming back.
//
// A DELETE that does not begin at an ordinary stream leaves the events from which a flow has made the deleted rows. So
// the flow remembers what it has lost, as keyed hashes: a view those of its keys, and a derived stream those of the
// places of its source's events. Whatever would compute the flow again first reads the events from before that DELETE,
// and is refused if one of them gives such a hash. Where the hashes cannot tell, any event that old refuses it.
// Dead letters and late rows are copies of events, so they too are remembered by the places of those.
//
//   key in the state store                     value
//   the flow's prefix | 'E' | index of entry   hashes of 8 bytes each
#include "apply/flows/flows.h"
#include "base/wire.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "flow/ticks.h"
#include "log/origins.h"
#include "record/fingerprint.h"
#include "record/overflows.h"
#include "record/time.h"
#include "stream/row_values.h"
#include "stream/widened_state.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::uint64_t erased_hashes_max = 4'000'000;  // of one flow
constexpr std::uint64_t probed_groups_max = 100'000;    // in memory
constexpr const char* probe_letter = "?";               // behind the prefix of a flow, while it is checked

std::string erasures_prefix(ObjectId flow) {
    return object_key('o', flow) + 'E';
}

std::string place_of_event(ObjectId stream, PartitionNo partition, std::int64_t offset) {
    return concat(stream.packed(), ' ', partition, ' ', offset);
}

// Ends a search at its first match.
Status fail_if(bool is_found) {
    return is_found ? Error{Errc::cancelled, "an erased row is found"} : Status();
}

template <class Flow>
std::vector<store::Value> shown_row(const Flow& view, const std::vector<store::Value>& row) {
    std::vector<store::Value> shown;
    for (const ViewColumn& column : view.plan.columns)
        shown.push_back(stream::as_stored(row.at(column.slot), column.type));
    return shown;
}

}  // namespace

// ---- Remembering

Status Applier::Flows::remember_hashes(View& flow, std::span<const record::Fingerprint> hashes) {
    if (!flow.history.has_erasures() || hashes.empty()) return {};
    flow.changed = true;
    flow.history.erased_hashes += hashes.size();
    if (flow.history.erased_hashes > erased_hashes_max) return {};
    std::string value;
    WireWriter out(value);
    for (const record::Fingerprint& hash : hashes)
        out.u64(hash.hi);
    return self_.drafts_.add({{concat(erasures_prefix(flow.id), self_.applied().value), std::move(value)}});
}

Status Applier::Flows::note_erasure(const log::Retract& retract) {
    for (const ObjectId id : retract.erased) {
        View& flow = *self_.views_.at(id);
        flow.history.erased_ms = self_.last_append_ms();
        flow.changed = true;
        if (flow.output == nullptr) continue;
        EventRanges removed;
        std::size_t count = 0;
        for (const log::Remove& remove : retract.removed) {
            if (remove.stream != id) continue;
            removed[remove.partition] = remove.offsets;
            for (const log::OffsetRange& range : remove.offsets)
                count += static_cast<std::size_t>(range.to - range.from);
        }
        const bool is_of_letters = removed.contains(dead_letter_partition);  // those have entries of their own
        std::vector<record::Fingerprint> hashes;
        JournalWalk journal(self_.disk_, flow.output->dir, flow.output->journal->state());
        TRY(journal.for_each(no_more_records, [&](const log::JournalRecord& record) {
            return log::read_origins(record.origins, [&](const log::OriginLane& lane, const log::OriginRun& run) {
                const std::vector<log::OffsetRange>& ranges = removed[lane.partition];
                if (!has_offset_in(ranges, {run.offset, run.offset + run.count})) return Status();
                for (std::int64_t i = 0; i < run.count; ++i)
                    if (has_offset_in(ranges, {run.offset + i, run.offset + i + 1}))
                        hashes.push_back(record::fingerprint(
                            self_.options_.fingerprint_key,
                            place_of_event(lane.source, lane.source_partition, run.source_offset + i)));
                return Status();
            });
        }));
        // The rows of a table outlast their changes, and some events have no trace.
        if (!is_of_letters && (flow.table || count == 0 || hashes.size() < count))
            flow.history.has_untraced_erasures = true;
        if (is_of_letters && hashes.size() < count) flow.history.erased_hashes = erased_hashes_max + 1;
        TRY(remember_hashes(flow, hashes));
    }
    return {};
}

Status Applier::Flows::inherit_erasures(const View& old, View& next) {
    next.history.erased_ms = old.history.erased_ms;
    next.history.erased_hashes = old.history.erased_hashes;
    const std::string prefix = erasures_prefix(old.id);
    std::vector<stream::StateChange> copies;
    TRY(self_.drafts_.scan(prefix, [&](std::string_view key, std::string_view value) {
        copies.push_back({concat(erasures_prefix(next.id), key.substr(prefix.size())), std::string(value)});
        return true;
    }));
    return copies.empty() ? Status() : self_.drafts_.add(std::move(copies));
}

// ---- Searching. Each search ends with Errc::cancelled at the first event that would bring something back.

Status Applier::Flows::read_until(Stream& stream, View& reader, std::int64_t append_ms, const OnEvents& on_rows) {
    EventRanges ranges;
    for (PartitionNo p = 0; p < std::ssize(stream.partitions); ++p) {
        const log::PartitionLog& log = stream.partition(p);
        const std::vector<log::SegmentState> segments = log.state().stated_segments();
        const auto later = std::ranges::find_if(
            segments, [append_ms](const log::SegmentState& segment) { return segment.first_append_ms > append_ms; });
        if (later != segments.begin())
            ranges[p] = {{log.start_offset(), later == segments.end() ? log.end_offset() : later->base_offset}};
    }
    return read_again(stream, reader, ranges, [&](const stream::PartitionRows& rows) {
        return rows.append_time_ms <= append_ms ? on_rows(rows) : Status();
    });
}

// Gives the rows that a view with windows would have without KEEP. A group may come in several parts.
Status Applier::Flows::probe_windows(View& view, std::int64_t append_ms, const OnSeedRow& on_row) {
    stream::AggregationPlan plan = view.plan.aggregation;
    plan.keep_ms = -1;
    plan.shared_cache = nullptr;
    plan.drafts = nullptr;
    std::unique_ptr<stream::Operator> probe;
    const auto pass_rows = [&]() -> Status {
        const std::unique_ptr<stream::Operator> full = std::move(probe);
        if (!full) return {};
        close_view(*full, plan, INT64_MIN);
        TRY(full->fit());
        return full->take_dirty_rows(
            [&](std::string_view key, const auto& row) { return on_row(key, shown_row(view, row)); },
            [](std::string_view) { return Status(); });
    };
    std::vector<stream::LateRow> late;
    TRY(read_until(*view.inputs.at(0), view, append_ms, [&](stream::PartitionRows events) -> Status {
        while (!events.rows.empty()) {
            stream::PartitionRows rows = events;
            std::size_t count = std::min<std::size_t>(events.rows.size(), 256);
            rows.rows = events.rows.first(count);
            if (view.joins) {
                count = TRY(view.joins->join(*rows.columns, rows.rows));
                rows.columns = &view.joins->batch();
                rows.rows = view.joins->rows();
            }
            if (!probe)
                probe = TRY(stream::open_aggregation(view.op_schema, plan, self_.drafts_,
                                                     object_key('o', view.id) + probe_letter));
            TRY(probe->process(rows, late));
            late.clear();
            if (probe->open_groups() > probed_groups_max) TRY(pass_rows());
            events.base_offset += static_cast<std::int64_t>(count);
            events.rows = events.rows.subspan(count);
        }
        return {};
    }));
    return pass_rows();
}

// Runs a second copy of a row view, which gets only the events, or the rows of a rollup's source. Recurses as deep as
// the chain of rollups is long.
Status Applier::Flows::probe_rows(View& view, std::int64_t append_ms, const OnSeedRow& on_row,
                                  const stream::IsErased& is_erased) {
    const stream::Timeline::Options options = timeline_options(view, probe_letter);
    const auto output = [&](std::string_view key, const std::vector<store::Value>* row) {
        return row == nullptr ? Status() : on_row(key, shown_row(view, *row));
    };
    FlowPlan plan = TRY(plan_again(view));
    const auto probe = TRY(RowFlow::open(std::move(*plan.rows), options, self_.drafts_, UINT64_MAX, output));
    const auto search = [&]() -> Status {
        TRY(probe->start(view.rows->progress().clock_ms));
        for (Stream* input : view.inputs)
            TRY(read_until(*input, view, append_ms,
                           [&](const stream::PartitionRows& rows) { return probe->add_events(input->def->id, rows); }));
        if (view.is_rollup()) {
            View& source = *view.followed.at(0);
            const OnSeedRow feed = [&](std::string_view key, const auto& row) {
                return probe->put(source.id, key, &row);
            };
            const std::string present = seed_name(source) + "_probed";
            TRY(make_seed(present, source));
            TRY(read_seed(present, feed));
            TRY(probe->drain());
            TRY(source.op ? probe_windows(source, append_ms, feed) : probe_rows(source, append_ms, feed, {}));
        }
        TRY(probe->drain());
        if (!is_erased) return {};
        return probe->list_keys([&](std::string_view key, const auto&, auto) { return fail_if(is_erased(key)); });
    };
    Status searched = search();
    TRY(stream::erase_state(self_.drafts_, options.prefix));
    return searched;
}

Status Applier::Flows::find_erased(View& flow, bool only_present_groups) {
    std::vector<std::uint64_t> hashes;
    TRY(self_.drafts_.scan(erasures_prefix(flow.id), [&hashes](std::string_view, std::string_view value) {
        for (WireReader in(value); !in.at_end();)
            hashes.push_back(in.u64());
        return true;
    }));
    std::ranges::sort(hashes);
    const auto hash_of = [this](std::string_view key) {
        return record::fingerprint(self_.options_.fingerprint_key, key).hi;
    };
    const bool has_all = flow.history.erased_hashes <= erased_hashes_max;
    const stream::IsErased is_erased = [&](std::string_view key) {
        return !has_all || std::ranges::binary_search(hashes, hash_of(key));
    };
    if (only_present_groups) {
        std::vector<std::uint64_t> present;
        TRY(flow.op->list_keys([&](std::string_view key, const auto&) {
            if (has_all && is_erased(key)) present.push_back(hash_of(key));
            return Status();
        }));
        std::ranges::sort(present);
        hashes = std::move(present);
    }
    if (has_all && hashes.empty()) return {};
    const std::int64_t until_ms = flow.history.erased_ms;
    if (flow.rows) {
        const bool shows_events = flow.rows->shows_events();
        return probe_rows(
            flow, until_ms, [&](std::string_view key, const auto&) { return fail_if(shows_events && is_erased(key)); },
            is_erased);
    }
    const bool has_sessions = flow.op && flow.plan.aggregation.session_gap_ms > 0;
    if (has_sessions)
        TRY(probe_windows(flow, until_ms, [&](std::string_view key, const auto&) { return fail_if(is_erased(key)); }));
    for (std::size_t side = 0; side < flow.inputs.size(); ++side) {
        Stream& input = *flow.inputs[side];
        // A late row has the key of late_key_sql(), without the window in a view.
        const auto is_erased_event = [&](PartitionNo partition, std::int64_t offset) {
            if (flow.op) return has_all && is_erased(concat(partition, ' ', offset));
            return is_erased(place_of_event(input.def->id, partition, offset)) ||
                   (flow.waiting && is_erased(concat(partition, ' ', offset, ' ', side)));
        };
        TRY(read_until(input, flow, until_ms, [&](const stream::PartitionRows& rows) -> Status {
            bool is_found = false;
            if (flow.op && !has_sessions) {
                TRY(recount(flow, rows, [&](std::string_view key) {
                    is_found = is_found || is_erased(key);
                    return false;
                }));
            }
            for (std::int64_t i = 0; !is_found && i < std::ssize(rows.rows); ++i)
                is_found = is_erased_event(rows.partition, rows.base_offset + i);
            return fail_if(is_found);
        }));
    }
    return {};
}

// Returns the append time up to which the rebuilt streams in front of `flow` lack events that nobody can search.
std::int64_t Applier::Flows::unsearchable_until_ms(const View& flow, std::span<View* const> chain) {
    std::int64_t until_ms = INT64_MIN;
    for (const View* earlier : chain) {
        if (earlier->output == nullptr ||
            !(earlier == &flow ? flow.history.has_untraced_erasures : flow.depends_on(*earlier)))
            continue;
        for (PartitionNo p = 0; p < std::ssize(earlier->output->partitions); ++p) {
            const log::PartitionState& log = earlier->output->partition(p).state();
            if (!has_lost_start(*earlier->output, log)) continue;
            const std::vector<log::SegmentState> segments = log.stated_segments();
            until_ms = std::max(until_ms, segments.empty() ? INT64_MAX : segments[0].first_append_ms - 1);
        }
    }
    return std::min(until_ms, flow.history.erased_ms);
}

Result<std::string> Applier::Flows::why_erased_rows_return(View& flow, std::span<View* const> chain,
                                                           bool only_present_groups) {
    if (!flow.history.has_erasures()) return std::string();
    TRY(self_.flush_logs());
    const record::OverflowScope counted_before(nullptr);
    const auto has_found = [this](const Status& searched) -> Result<bool> {
        if (searched || searched.error().code == Errc::cancelled) return !searched;
        // Another replica would not meet this node's damage, so it is an answer only where there is none.
        const bool is_local = searched.error().code == Errc::corrupt && self_.options_.can_get_copy;
        return (is_local ? as_failure_of_node(searched, "searching for erased rows: ") : searched).error();
    };
    const std::string lost = concat("a DELETE has removed ", flow.kind == FlowKind::stream ? "events" : "rows", " of ",
                                    flow.name, flow.output != nullptr ? " or of its dead letters" : "");
    if (TRY(has_found(find_erased(flow, only_present_groups)))) {
        if (flow.history.erased_hashes > erased_hashes_max)
            return concat(lost, ", and those could come back, because their events are not known. Delete those events ",
                          "with CASCADE, drop ", flow.name, " and create it again");
        const View* first = &flow;
        while (first->inputs.empty() && !first->followed.empty())
            first = first->followed[0];
        const std::string source = first->inputs.empty() ? first->name : first->inputs[0]->def->name;
        return concat(
            lost, ", and those would come back, because ", source, " still has their events. First run DELETE FROM ",
            sql::quoted_if_needed(source), " WHERE ... CASCADE for those",
            flow.is_rollup() ? concat(", and the same in ", flow.followed[0]->name, " if they have expired") : "",
            ". To have them back, drop ", flow.name, " and create it again instead");
    }
    const std::int64_t until_ms = unsearchable_until_ms(flow, chain);
    for (View* reader : until_ms == INT64_MIN ? std::span<View* const>() : chain) {
        for (Stream* input : reader->inputs) {
            if (std::ranges::count(chain, input->flow) > 0 || (reader != &flow && !flow.depends_on(*reader)) ||
                !TRY(has_found(read_until(*input, *reader, until_ms, [](const auto&) { return fail_if(true); }))))
                continue;
            return concat(lost, ", and those could come back from the events that arrived in ", input->def->name,
                          " until ", record::format_rfc3339(until_ms), ", which have expired on their way to ",
                          flow.name, ". Wait until they have expired in ", input->def->name,
                          " too. Or delete the erased ones there, drop ", flow.name, " and create it again");
        }
    }
    return std::string();
}

Status Applier::Flows::check_erasures_stay(View& old, const sql::CreateView& create, const FlowPlan& plan) {
    const bool keeps_all = create.revision > 0 && !create.keeps_history;
    if (keeps_all && (!old.op || plan.view.columns.size() <= old.plan.columns.size())) return {};
    std::vector<View*> flows = keeps_all ? std::vector<View*>() : rollups_behind(old);
    flows.insert(flows.begin(), &old);
    for (View* flow : flows)
        if (const std::string why = TRY(why_erased_rows_return(*flow, {}, keeps_all)); !why.empty())
            return make_error(Errc::conflict, old.name, " was not changed: ", why);
    return {};
}

}  // namespace weir::apply
