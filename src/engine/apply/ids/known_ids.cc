// What readers look up events by: the runs of the dedup index, and those that it has done with (dedup/known_ids.h).
#include "dedup/known_ids.h"

#include "apply/detail/state.h"
#include "apply/ids/dedup_ids.h"
#include "obs/log.h"

#include <algorithm>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::apply {

// Ids of expired buckets are of no more use to dedup; their events are still there.
void Applier::DedupIds::expire(Stream& stream) {
    const std::int64_t within_ms = stream.def->schema.dedup_within_ms;
    std::int64_t damaged_ms = INT64_MIN;
    std::erase_if(stream.runs, [&](const auto& run) {
        if (run->state().bucket > stream.expired_bucket) return false;
        if (run->is_damaged()) damaged_ms = std::max(damaged_ms, dedup::past_run(run->state(), within_ms).bucket);
        stream.past_runs.push_back(dedup::past_run(run->state(), within_ms));
        stream.past_uses[run->state().number] = run->use();
        stream.changed = true;
        return true;
    });
    if (damaged_ms != INT64_MIN) forget_past_runs(stream, damaged_ms);
    // A stream that never had enough ids for a run is quicker read than looked up in.
    const bool is_small = stream.runs.empty() && stream.past_runs.empty() && stream.expired.entries.empty();
    dedup::NewIds& expired = stream.expired;
    while (!stream.recent.empty() && stream.recent.begin()->first <= stream.expired_bucket) {
        const auto& [bucket, ids] = *stream.recent.begin();
        stream.changed = true;
        if (is_small) {
            remove_recent(ids.size());
            for (const auto& entry : ids) {
                auto& known = stream.known[static_cast<std::size_t>(entry.place.partition())];
                known.from = std::max(known.from, entry.place.offset() + 1);
                known.to = std::max(known.to, known.from);
            }
        } else {
            const std::int64_t last_ms = dedup::past_run({bucket, 0, 0}, within_ms).bucket;
            expired.bucket = expired.entries.empty() ? last_ms : std::max(expired.bucket, last_ms);
            expired.entries.insert(expired.entries.end(), ids.begin(), ids.end());
        }
        stream.recent.erase(stream.recent.begin());
    }
}

// A past run goes with the last of its events; those of the answers at once, for only dedup asks for them.
void Applier::DedupIds::drop_past_runs(Stream& stream) {
    std::int64_t oldest_ms = INT64_MAX;
    for (const auto& partition : stream.partitions) {
        if (stream.def->id.is_null()) break;
        const auto& segments = partition->state().segments;
        if (!segments.empty()) oldest_ms = std::min(oldest_ms, segments.front().first_append_ms);
    }
    std::erase_if(stream.past_runs, [&](const dedup::RunState& run) {
        if (run.bucket >= oldest_ms) return false;
        unlink_past_run(stream, run.number);
        stream.changed = true;
        return true;
    });
}

// A past run serves look-ups alone: where one is damaged or gone, its events are scanned instead, and all before them.
void Applier::DedupIds::forget_past_runs(Stream& stream, std::int64_t through_ms) {
    std::erase_if(stream.past_runs, [&](const dedup::RunState& run) {
        if (run.bucket > through_ms) return false;
        unlink_past_run(stream, run.number);
        return true;
    });
    for (std::size_t p = 0; p < stream.known.size(); p++) {
        const log::PartitionState& state = stream.partitions[p]->state();
        const auto later = std::ranges::find_if(
            state.segments, [&](const log::SegmentState& segment) { return segment.first_append_ms > through_ms; });
        auto& known = stream.known[p];
        known.from = std::max(known.from, later == state.segments.end() ? state.end_offset : later->base_offset);
        known.to = std::max(known.to, known.from);
    }
    stream.changed = true;
    self_.checkpoints_.note_change();
    obs::log(obs::Level::warning, "past_ids_lost",
             {{"stream", stream.def->name},
              {"what", "a file of expired dedup ids is damaged or missing: looking up older events by id is slower"}});
}

Status Applier::DedupIds::forget_missing_past_runs(Stream& stream) {
    if (stream.past_runs.empty()) return {};
    auto names = self_.disk_.list(stream.dir + "/dedup");
    if (!names && names.error().code != Errc::not_found) return std::move(names).error();
    const std::vector<std::string> present = names ? std::move(names).value() : std::vector<std::string>();
    std::int64_t missing_ms = INT64_MIN;
    for (const dedup::RunState& run : stream.past_runs)
        if (!std::ranges::binary_search(present, dedup::run_name(run.number)))
            missing_ms = std::max(missing_ms, run.bucket);
    if (missing_ms != INT64_MIN) forget_past_runs(stream, missing_ms);
    return {};
}

void Applier::DedupIds::unlink_past_run(Stream& stream, std::uint64_t number) {
    const auto use = stream.past_uses.extract(number);
    self_.unlinks_.add({self_.clock_.monotonic_us() + self_.options_.unlink_after_us, self_.applied(),
                        dedup::run_path(stream.dir + "/dedup", number), false,
                        use.empty() ? std::weak_ptr<const void>() : use.mapped()});
}

std::string Applier::DedupIds::known_ids_of(const Stream& stream) {
    return dedup::KnownIds{stream.all_runs(), stream.known}.encode();
}

void Applier::DedupIds::tell_known_ids(const Stream& stream) {
    if (stream.def->schema.dedup_key.empty() || stream.def->id.is_null()) return;
    self_.database_->write_later([this, id = stream.def->id.packed(), state = known_ids_of(stream)](store::Database&) {
        return self_.database_->statements().put_known_ids->run(id, store::Value::of_blob(state));
    });
    self_.unsettled_ = true;
}

// A crash may have come between a checkpoint and the row commit that tells of its runs. What SQLite has then names
// files that the checkpoint has merged.
Status Applier::DedupIds::recover_known_ids() {
    std::unordered_map<std::int64_t, std::string> told;
    auto read = TRY(self_.database_->prepare("SELECT stream, state FROM _known_ids"));
    while (TRY(read->step()))
        told[read->column(0).integer] = read->column(1).text;
    for (const auto& [id, stream] : self_.streams_)
        stream->ids_told = told[static_cast<std::int64_t>(id.packed())] == known_ids_of(*stream);
    return {};
}

}  // namespace weir::apply
