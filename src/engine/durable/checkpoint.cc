#include "durable/checkpoint.h"

#include "base/check.h"
#include "base/message.h"
#include "dedup/run.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace weir::apply {

namespace {

// The number of things of `bytes` or more that follow. Errors: corrupt, where they cannot.
Result<std::uint32_t> count_of(WireReader& in, std::size_t bytes) {
    const std::uint32_t count = in.u32();
    if (!in.ok() || count > in.left() / bytes)
        return Error{Errc::corrupt, "a stream's record in the checkpoint is malformed"};
    return count;
}

// Of each record, the fields that all versions have written.
void applied_fields(auto& wire, auto& record, auto&& version, auto& leaps) {
    wire(record.index, record.term, record.append_time_ms, version, record.engine, record.after_gap_ms);
    wire.list(leaps, [&](auto& leap) { wire(leap.to_ms, leap.by_ms); });
}

void stream_fields(auto& wire, auto& record) {
    const auto coded = [&wire]<class State>(State& state) { wire.coded(state, &State::encode, &State::decode); };
    wire(record.version, record.name, record.statement, record.created_at_ms);
    wire.list(record.partitions, coded);
    coded(record.dead);
    coded(record.journal);
    wire(record.counters.stored, record.counters.duplicate, record.counters.dead_lettered, record.counters.refused);
}

void id_change_fields(auto& wire, auto& record) {
    auto& change = record.id_change;
    wire(record.key_version, change.index, change.key_index, change.since_ms, change.until_ms);
    wire.list(change.forgotten, [&](auto& range) { wire(range.from.packed, range.to.packed); });
}

void view_fields(auto& wire, auto& record) {
    wire(record.stream, record.name, record.statement, record.created_at_ms);
    wire.coded(record.state, &FlowState::text, &FlowState::parse);
    wire(record.built_up_to, record.has_one_delay, record.first_ms);
}

void flow_fields(auto& wire, auto& kind, auto& history) {
    wire(kind, history.created, history.stopped, history.counts.seen, history.counts.filtered, history.counts.unmatched,
         history.was_replaced);
}

// Merges `sources`, where none of them is damaged: what is stays as it is, for apply to do something about. True: done.
Result<bool> merge_whole(os::Disk& disk, const std::string& path, const std::vector<dedup::RunPtr>& sources) {
    const auto merged = dedup::merge_runs(disk, path, sources);
    if (merged) return true;
    if (std::ranges::none_of(sources, [](const auto& run) { return run->is_damaged(); })) return merged.error();
    const auto removed = disk.remove(path);  // made in part, or not at all
    if (!removed && removed.error().code != Errc::not_found) return removed.error();
    return false;
}

// Past runs are opened only to be merged: nobody looks up in them here.
Status write_past_runs(os::Disk& disk, StreamRuns& stream, CheckpointDone::Stream& done) {
    std::vector<dedup::RunState>& past = stream.record.past_runs;
    if (!stream.expired.entries.empty()) {
        TRY(disk.make_dirs(stream.dir));
        past.push_back({stream.expired.bucket, done.next_run++, stream.expired.entries.size()});
        TRY(dedup::write_run(disk, dedup::run_path(stream.dir, past.back().number), std::move(stream.expired.entries)));
    }
    const std::vector<dedup::RunState> group = dedup::plan_past_merge(past, stream.retain_ms);
    if (group.empty()) return {};
    std::vector<dedup::RunPtr> sources;
    sources.reserve(group.size());
    for (const dedup::RunState& state : group)
        sources.push_back(TRY(dedup::open_or_lose(disk, dedup::run_path(stream.dir, state.number), state, 0)));
    const dedup::RunState merged = dedup::merged_past_run(group, done.next_run++);
    if (!TRY(merge_whole(disk, dedup::run_path(stream.dir, merged.number), sources))) {
        for (const auto& run : sources)
            if (run->is_damaged()) done.lost_past_ms = std::max(done.lost_past_ms, run->state().bucket);
        return {};
    }
    std::erase_if(past, [&](const dedup::RunState& run) {
        return std::ranges::find(group, run.number, &dedup::RunState::number) != group.end();
    });
    past.push_back(merged);
    done.replaced_past_runs = group;
    return {};
}

// Writes the stream's new ids as runs, merges where a bucket has too many, and returns the list as it is now. What a
// merge replaces stays in memory until admission has the new list, so `held_bytes` only grows.
Result<CheckpointDone::Stream> write_stream_runs(os::Disk& disk, StreamRuns& stream, std::size_t& held_bytes,
                                                 std::size_t bytes_max, std::vector<dedup::RunPtr>& replaced) {
    CheckpointDone::Stream done;
    done.id = stream.id;
    done.runs = std::move(stream.runs);
    done.next_run = stream.record.next_run;
    auto open_run = [&](const dedup::RunState& state) -> Status {
        const std::size_t bytes = dedup::fences_bytes(state.count) + dedup::filter_bytes(state.count);
        const bool with_filter = bytes <= stream.kept_bytes && held_bytes + bytes <= bytes_max;
        done.runs.push_back(TRY(dedup::Run::open(disk, dedup::run_path(stream.dir, state.number), state, with_filter)));
        held_bytes += done.runs.back()->memory_bytes();
        return {};
    };
    bool any = false;
    for (auto& fresh : stream.fresh) {
        if (fresh.entries.empty()) continue;
        if (!any) TRY(disk.make_dirs(stream.dir));
        any = true;
        dedup::RunState state{fresh.bucket, done.next_run++, fresh.entries.size()};
        TRY(dedup::write_run(disk, dedup::run_path(stream.dir, state.number), std::move(fresh.entries)));
        TRY(open_run(state));
    }
    std::vector<dedup::RunState> states;
    for (const auto& run : done.runs)  // a run that is being rewritten must keep its number
        if (!run->is_damaged() && stream.record.id_change.forgotten.empty()) states.push_back(run->state());
    for (const auto& group : dedup::plan_merges(states)) {
        std::vector<dedup::RunPtr> sources;
        const dedup::RunState merged = dedup::merged_past_run(group, done.next_run++);
        for (const auto& member : group) {
            const auto it = std::find_if(done.runs.begin(), done.runs.end(),
                                         [&](const auto& run) { return run->state().number == member.number; });
            CHECK(it != done.runs.end());
            sources.push_back(*it);
        }
        if (!TRY(merge_whole(disk, dedup::run_path(stream.dir, merged.number), sources))) continue;
        for (const auto& source : sources) {
            replaced.push_back(source);
            std::erase(done.runs, source);
        }
        TRY(open_run(merged));
        any = true;
    }
    if (any) TRY(disk.sync_dir(stream.dir));
    TRY(write_past_runs(disk, stream, done));
    done.past_runs = stream.record.past_runs;
    // What found no room at an earlier checkpoint, and admission has made room for since.
    TRY(dedup::load_filters(disk, done.runs, stream.kept_bytes, bytes_max, held_bytes));
    stream.record.runs = dedup::states_of(done.runs);
    stream.record.next_run = done.next_run;
    done.has_all_ids = stream.record.waiting_ids.empty();
    return done;
}

}  // namespace

std::string AppliedRecord::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    applied_fields(out, *this, file_version_of(format), leaps);
    if (!history.epochs.empty()) history.encode(out);
    return bytes;
}

Result<AppliedRecord> AppliedRecord::decode(std::string_view bytes) {
    MessageReader in(bytes);
    AppliedRecord record;
    std::uint32_t version = 0;
    std::vector<log::Leap> stored;
    applied_fields(in, record, version, stored);
    for (const log::Leap& leap : stored) {
        if (!leap.is_possible()) return Error{Errc::corrupt, "the checkpoint has an impossible leap of its clock"};
        log::remember(record.leaps, leap);
    }
    record.history = log::History::decode(in);
    const auto known = format_of_file_version(version);
    if (!in.ok() || !known) {
        return make_error(Errc::corrupt, "the checkpoint has format ", version, ", but this version reads up to ",
                          format_text(format_newest));
    }
    record.format = *known;
    return record;
}

std::string StreamRecord::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    stream_fields(out, *this);
    out(dedup::encode_runs(runs), next_run, expired_bucket, first_arrival_ms, last_tick_ms);
    for (std::size_t p = 0; p < partitions.size(); p++)
        out.i64(p < last_arrival_ms.size() ? last_arrival_ms[p] : INT64_MIN);
    out.list(waiting_ids, [&out](const dedup::NewIds& ids) {
        out(ids.bucket);
        out.list(ids.entries,
                 [&out](const dedup::RunEntry& entry) { out(entry.id.hi, entry.id.lo, entry.place.packed); });
    });
    out.bytes(dedup::encode_runs(past_runs));
    for (std::size_t p = 0; p < partitions.size(); p++)
        out.i64(p < ids_from.size() ? ids_from[p] : 0);
    out(past_max_future_ms, buckets_behind, cut_by_max_ms, counters.bad_times);
    const bool has_removed_time = removed_time_ms != INT64_MIN || allows_lz4;
    if (key_version != 0 || id_change.is_pending() || has_removed_time) id_change_fields(out, *this);
    if (has_removed_time) out(removed_time_ms);
    if (allows_lz4) out(allows_lz4);
    return bytes;
}

Result<StreamRecord> StreamRecord::decode(std::string_view bytes) {
    MessageReader in(bytes);
    StreamRecord record;
    stream_fields(in, record);
    TRY(in.status());
    const auto runs = in.bytes();
    if (!in.ok()) return Error{Errc::corrupt, "a stream's record in the checkpoint is truncated"};
    record.runs = TRY(dedup::decode_runs(runs));
    in(record.next_run, record.expired_bucket, record.first_arrival_ms, record.last_tick_ms);
    for (std::size_t p = 0; p < record.partitions.size(); p++)
        record.last_arrival_ms.push_back(in.i64());
    record.waiting_ids.resize(TRY(count_of(in, 12)));
    for (auto& ids : record.waiting_ids) {
        ids.bucket = in.i64();
        ids.entries.resize(TRY(count_of(in, 24)));
        for (auto& entry : ids.entries)
            entry = {{in.u64(), in.u64()}, {in.u64()}};
    }
    record.past_runs = TRY(dedup::decode_runs(in.bytes()));
    for (std::size_t p = 0; p < record.partitions.size(); p++)
        record.ids_from.push_back(in.i64());
    in(record.past_max_future_ms, record.buckets_behind, record.cut_by_max_ms);
    if (in.goes_on()) in(record.counters.bad_times);
    if (in.goes_on()) id_change_fields(in, record);
    if (in.goes_on()) in(record.removed_time_ms);
    if (in.goes_on()) in(record.allows_lz4);
    if (!in.is_whole()) return Error{Errc::corrupt, "a stream's record in the checkpoint is malformed"};
    return record;
}

std::string ViewRecord::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    view_fields(out, *this);
    out(engines);
    const bool has_retried = history.counts.retried > 0 || history.has_erasures();
    const bool has_shown_by = !state.shown_by.empty() || has_retried;
    const bool has_erasure_field = history.has_erased_groups || history.has_purged_results() || has_shown_by;
    const bool has_spans = !history.kept_results.empty() || has_erasure_field;
    const bool has_sixth_fields = state.stopped_ms != 0 || history.has_inherited_flush || has_spans;
    const bool is_short = is_plain_view() && !history.has_kept_rows() && !has_sixth_fields;
    if (is_replacement || !is_short) out(is_replacement);
    if (is_short) return bytes;
    flow_fields(out, kind, history);
    out(sources);
    if (history.has_kept_rows() || has_sixth_fields) out(history.kept_before_ms);
    if (has_sixth_fields) out(state.stopped_ms, state.has_no_rows);
    if (history.has_inherited_flush || has_spans) out(history.has_inherited_flush);
    if (has_spans) out.list(history.kept_results, [&out](const TimeSpan& span) { out(span.first_ms, span.last_ms); });
    if (has_erasure_field) out(history.has_erased_groups, history.purged_through_ms);
    if (has_shown_by) out(state.shown_by);
    if (has_retried) out(history.counts.retried);
    if (history.has_erasures()) out(history.erased_ms, history.erased_hashes, history.has_untraced_erasures);
    return bytes;
}

Result<ViewRecord> ViewRecord::decode(std::string_view bytes) {
    MessageReader in(bytes);
    ViewRecord record;
    view_fields(in, record);
    if (in.goes_on()) in(record.engines);
    if (in.goes_on()) in(record.is_replacement);
    if (in.goes_on()) {
        flow_fields(in, record.kind, record.history);
        record.sources.resize(TRY(count_of(in, 8)));
        for (ObjectId& source : record.sources)
            in(source);
    }
    if (in.goes_on()) in(record.history.kept_before_ms);
    if (in.goes_on()) in(record.state.stopped_ms, record.state.has_no_rows);
    if (in.goes_on()) in(record.history.has_inherited_flush);
    if (in.goes_on()) in.list(record.history.kept_results, [&in](TimeSpan& span) { in(span.first_ms, span.last_ms); });
    if (in.goes_on()) in(record.history.has_erased_groups, record.history.purged_through_ms);
    if (in.goes_on()) in(record.state.shown_by);
    if (in.goes_on()) in(record.history.counts.retried);
    if (in.goes_on()) in(record.history.erased_ms, record.history.erased_hashes, record.history.has_untraced_erasures);
    if (!in.is_whole() || record.kind > FlowKind::table)
        return Error{Errc::corrupt, "a view's record in the checkpoint is malformed"};
    return record;
}

std::string CatalogRecord::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    out(kind, name, statement, was_defined);
    if (!owner.empty()) out(owner);
    return bytes;
}

Result<CatalogRecord> CatalogRecord::decode(std::string_view bytes) {
    MessageReader in(bytes);
    CatalogRecord record;
    in(record.kind, record.name, record.statement, record.was_defined);
    if (in.goes_on()) in(record.owner);
    if (!in.is_whole()) return Error{Errc::corrupt, "a catalog record in the checkpoint is malformed"};
    return record;
}

std::string object_key(char kind, ObjectId id) {
    return concat(kind, bytes_of(beu64(id.packed())));
}

Result<ObjectId> id_of_key(std::string_view key) {
    beu64 packed;
    if (key.size() != 1 + sizeof packed) return Error{Errc::corrupt, "the state store has a key of the wrong length"};
    std::memcpy(&packed, key.data() + 1, sizeof packed);
    return ObjectId::from_packed(packed);
}

Status scan_state(stream::StateReader& state, std::string_view prefix,
                  const std::function<Status(std::string_view key, std::string_view value)>& on_item) {
    Status status;
    TRY(state.scan(prefix, [&](std::string_view key, std::string_view value) {
        status = on_item(key, value);
        return status.has_value();
    }));
    return status;
}

Result<CheckpointDone> run_checkpoint(os::Disk& disk, stream::StateStore& state, CheckpointJob&& job) {
    CheckpointDone done;
    done.applied = job.applied;
    done.replaced_runs = std::move(job.replaced_runs);
    TRY(job.unsynced.sync(disk));
    job.unsynced = {};  // closes them
    for (auto& stream : job.streams) {
        done.streams.push_back(
            TRY(write_stream_runs(disk, stream, job.run_bytes_held, job.run_bytes_max, done.replaced_runs)));
        job.changes.push_back({object_key('s', stream.id), stream.record.encode()});
    }
    job.changes.push_back({std::string(applied_key), job.applied.encode()});
    TRY(state.commit_after(job.drafts, job.changes));
    if (job.rewrites_state) {
        const Status rewritten = state.rewrite();
        if (!rewritten && rewritten.error().code != Errc::disk_full) return rewritten.error();
        done.has_rewritten_state = rewritten.has_value();
    }
    if (const auto afterwards = std::exchange(job.afterwards, nullptr)) afterwards();
    return done;
}

}  // namespace weir::apply
