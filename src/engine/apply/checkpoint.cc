#include "apply/checkpoint.h"

#include "base/check.h"
#include "base/wire.h"
#include "dedup/run.h"

#include <algorithm>
#include <map>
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

}  // namespace

std::string AppliedRecord::encode() const {
    std::string bytes;
    WireWriter out(bytes);
    out.u64(index.value);
    out.u64(term.value);
    out.i64(append_time_ms);
    out.u32(file_version_of(format));
    out.bytes(engine);
    out.i64(after_gap_ms);
    out.u32(static_cast<std::uint32_t>(leaps.size()));
    for (const log::Leap& leap : leaps) {
        out.i64(leap.to_ms);
        out.i64(leap.by_ms);
    }
    if (!history.epochs.empty()) history.encode(out);
    return bytes;
}

Result<AppliedRecord> AppliedRecord::decode(std::string_view bytes) {
    WireReader in(bytes);
    AppliedRecord record;
    record.index = LogIndex(in.u64());
    record.term = Term(in.u64());
    record.append_time_ms = in.i64();
    const auto version = in.u32();
    record.engine = std::string(in.bytes());
    record.after_gap_ms = in.i64();
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--) {
        const log::Leap leap{in.i64(), in.i64()};
        if (!leap.is_possible()) return Error{Errc::corrupt, "the checkpoint has an impossible leap of its clock"};
        log::remember(record.leaps, leap);
    }
    record.history = log::History::decode(in);
    const auto known = format_of_file_version(version);
    if (!in.ok() || !known) {
        return Error{Errc::corrupt, "the checkpoint has format " + std::to_string(version) +
                                        ", but this version reads up to " + format_text(format_newest)};
    }
    record.format = *known;
    return record;
}

std::string StreamRecord::encode() const {
    std::string bytes;
    WireWriter out(bytes);
    out.u32(version);
    out.bytes(name);
    out.bytes(statement);
    out.i64(created_at_ms);
    out.u32(static_cast<std::uint32_t>(partitions.size()));
    for (const auto& partition : partitions)
        out.bytes(partition.encode());
    out.bytes(dead.encode());
    out.bytes(journal.encode());
    out.u64(counters.stored);
    out.u64(counters.duplicate);
    out.u64(counters.dead_lettered);
    out.u64(counters.refused);
    out.bytes(dedup::encode_runs(runs));
    out.u64(next_run);
    out.i64(expired_bucket);
    out.i64(first_arrival_ms);
    out.i64(last_tick_ms);
    for (std::size_t p = 0; p < partitions.size(); p++)
        out.i64(p < last_arrival_ms.size() ? last_arrival_ms[p] : INT64_MIN);
    out.u32(static_cast<std::uint32_t>(waiting_ids.size()));
    for (const auto& ids : waiting_ids) {
        out.i64(ids.bucket);
        out.u32(static_cast<std::uint32_t>(ids.entries.size()));
        for (const auto& entry : ids.entries) {
            out.u64(entry.id.hi);
            out.u64(entry.id.lo);
            out.u64(entry.place.packed);
        }
    }
    out.bytes(dedup::encode_runs(past_runs));
    for (std::size_t p = 0; p < partitions.size(); p++)
        out.i64(p < ids_from.size() ? ids_from[p] : 0);
    out.i64(past_max_future_ms);
    out.u32(buckets_behind);
    out.i64(cut_by_max_ms);
    out.u64(counters.bad_times);
    return bytes;
}

Result<StreamRecord> StreamRecord::decode(std::string_view bytes) {
    WireReader in(bytes);
    StreamRecord record;
    record.version = in.u32();
    record.name = std::string(in.bytes());
    record.statement = std::string(in.bytes());
    record.created_at_ms = in.i64();
    const auto partitions = in.u32();
    for (std::uint32_t i = 0; i < partitions && in.ok(); i++) {
        record.partitions.push_back(TRY(log::PartitionState::decode(in.bytes())));
    }
    record.dead = TRY(log::PartitionState::decode(in.bytes()));
    record.journal = TRY(log::JournalState::decode(in.bytes()));
    record.counters.stored = in.u64();
    record.counters.duplicate = in.u64();
    record.counters.dead_lettered = in.u64();
    record.counters.refused = in.u64();
    const auto runs = in.bytes();
    if (!in.ok()) return Error{Errc::corrupt, "a stream's record in the checkpoint is truncated"};
    record.runs = TRY(dedup::decode_runs(runs));
    record.next_run = in.u64();
    record.expired_bucket = in.i64();
    record.first_arrival_ms = in.i64();
    record.last_tick_ms = in.i64();
    for (std::uint32_t i = 0; i < partitions; i++)
        record.last_arrival_ms.push_back(in.i64());
    record.waiting_ids.resize(TRY(count_of(in, 12)));
    for (auto& ids : record.waiting_ids) {
        ids.bucket = in.i64();
        ids.entries.resize(TRY(count_of(in, 24)));
        for (auto& entry : ids.entries)
            entry = {{in.u64(), in.u64()}, {in.u64()}};
    }
    record.past_runs = TRY(dedup::decode_runs(in.bytes()));
    for (std::uint32_t i = 0; i < partitions; i++)
        record.ids_from.push_back(in.i64());
    record.past_max_future_ms = in.i64();
    record.buckets_behind = in.u32();
    record.cut_by_max_ms = in.i64();
    if (in.ok() && !in.at_end()) record.counters.bad_times = in.u64();
    if (!in.ok() || !in.at_end()) return Error{Errc::corrupt, "a stream's record in the checkpoint is malformed"};
    return record;
}

std::string ViewRecord::encode() const {
    std::string bytes;
    WireWriter out(bytes);
    out.u64(stream.packed());
    out.bytes(name);
    out.bytes(statement);
    out.i64(created_at_ms);
    out.bytes(state);
    out.u64(built_up_to.value);
    out.u8(has_one_delay ? 1 : 0);
    out.i64(first_ms);
    out.bytes(engines);
    if (is_replacement || !is_plain_view()) out.u8(is_replacement ? 1 : 0);
    if (is_plain_view()) return bytes;
    out.u8(static_cast<std::uint8_t>(kind));
    for (const std::uint64_t number : {history.created.value, history.stopped.value, history.counts.seen,
                                       history.counts.filtered, history.counts.unmatched})
        out.u64(number);
    out.u8(history.was_replaced ? 1 : 0);
    out.u32(static_cast<std::uint32_t>(sources.size()));
    for (const ObjectId source : sources)
        out.u64(source.packed());
    return bytes;
}

Result<ViewRecord> ViewRecord::decode(std::string_view bytes) {
    WireReader in(bytes);
    ViewRecord record;
    record.stream = ObjectId::from_packed(in.u64());
    record.name = std::string(in.bytes());
    record.statement = std::string(in.bytes());
    record.created_at_ms = in.i64();
    record.state = std::string(in.bytes());
    record.built_up_to = LogIndex(in.u64());
    record.has_one_delay = in.u8() != 0;
    record.first_ms = in.i64();
    if (in.ok() && !in.at_end()) record.engines = std::string(in.bytes());
    if (in.ok() && !in.at_end()) record.is_replacement = in.u8() != 0;
    if (in.ok() && !in.at_end()) {
        record.kind = static_cast<FlowKind>(in.u8());
        record.history = {LogIndex(in.u64()), LogIndex(in.u64()), {in.u64(), in.u64(), in.u64()}, in.u8() != 0};
        record.sources.resize(TRY(count_of(in, 8)));
        for (ObjectId& source : record.sources)
            source = ObjectId::from_packed(in.u64());
    }
    if (!in.ok() || !in.at_end() || record.kind > FlowKind::table)
        return Error{Errc::corrupt, "a view's record in the checkpoint is malformed"};
    return record;
}

std::string CatalogRecord::encode() const {
    std::string bytes;
    WireWriter out(bytes);
    out.u8(static_cast<std::uint8_t>(kind));
    out.bytes(name);
    out.bytes(statement);
    out.u8(was_defined ? 1 : 0);
    if (!owner.empty()) out.bytes(owner);
    return bytes;
}

Result<CatalogRecord> CatalogRecord::decode(std::string_view bytes) {
    WireReader in(bytes);
    CatalogRecord record;
    record.kind = static_cast<log::ObjectKind>(in.u8());
    record.name = std::string(in.bytes());
    record.statement = std::string(in.bytes());
    record.was_defined = in.u8() != 0;
    if (in.ok() && !in.at_end()) record.owner = in.bytes();
    if (!in.ok() || !in.at_end()) return Error{Errc::corrupt, "a catalog record in the checkpoint is malformed"};
    return record;
}

std::string object_key(char kind, ObjectId id) {
    std::string key(1, kind);
    key.append(bytes_of(beu64(id.packed())));
    return key;
}

namespace {

// Merges `sources`, where none of them is damaged: what is stays as it is, for apply to do something about. True: done.
Result<bool> merge_whole(os::Disk& disk, const std::string& path,
                         const std::vector<std::shared_ptr<const dedup::Run>>& sources) {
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
    std::vector<std::shared_ptr<const dedup::Run>> sources;
    sources.reserve(group.size());
    for (const dedup::RunState& state : group)
        sources.push_back(TRY(dedup::open_or_lose(disk, dedup::run_path(stream.dir, state.number), state, false)));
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
                                                 std::size_t bytes_max,
                                                 std::vector<std::shared_ptr<const dedup::Run>>& replaced) {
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
    for (const auto& run : done.runs)
        if (!run->is_damaged()) states.push_back(run->state());
    for (const auto& group : dedup::plan_merges(states)) {
        std::vector<std::shared_ptr<const dedup::Run>> sources;
        dedup::RunState merged;
        merged.number = done.next_run++;
        for (const auto& member : group) {
            const auto it = std::find_if(done.runs.begin(), done.runs.end(),
                                         [&](const auto& run) { return run->state().number == member.number; });
            CHECK(it != done.runs.end());
            merged.bucket = (*it)->state().bucket;
            merged.count += (*it)->state().count;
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
    stream.record.runs.clear();
    for (const auto& run : done.runs)
        stream.record.runs.push_back(run->state());
    stream.record.next_run = done.next_run;
    done.has_all_ids = stream.record.waiting_ids.empty();
    return done;
}

}  // namespace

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
