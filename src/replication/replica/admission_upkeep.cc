// What admission does by the clock: retention, ticks of quiet streams, and each stream's share of dedup memory.
#include "base/limits.h"
#include "obs/log.h"
#include "replica/admission.h"
#include "replica/detail/admission_state.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace weir::replica {

void Admission::expire() {
    const std::int64_t clock_ms = clock_.now_ms();  // also what ends the pause on a quiet node
    // What expires joins the pending entry where there is one, so that entry's append time decides, which may be older:
    // else an event of the same entry could be stored again within WITHIN.
    const std::int64_t now_ms = pending_ ? pending_->append_ms : clock_ms;
    const bool paused = clock_.expiry_paused();
    if (expiry_paused_ && !paused) obs::log(obs::Level::warning, "expiry_resumed");
    if (!std::exchange(expiry_paused_, paused) && paused) {
        obs::log(
            obs::Level::warning, "expiry_paused",
            {{"why",
              "the machine's clock is an hour or more ahead of the log's time, or that time has moved by over 30 days "
              "within the last day"},
             {"try", "correct the machine's clock. If it is right, expiry resumes by itself"}});
    }
    if (paused || !options_.expires) return;
    board_->archive_expired_ms = clock_.older_than(options_.archive_keep_ms, now_ms);
    for (auto& [id, state] : streams_) {
        log::Retain retain;
        retain.stream = id;
        retain.version = state->stream->version;
        // While a sink holds events, each round proposes an entry, so that apply measures the held bytes again. On a
        // full disk that entry does not repeat the cut, because every cut may use up a part of the disk's reserve.
        const auto hold = sink_holds_.find(id);
        bool any = hold != sink_holds_.end() && hold->second.held_bytes > 0;
        if (any && !board_->disk_full) state->asked_before_ms = INT64_MIN;
        const std::int64_t before_ms = clock_.older_than(state->stream->retain_ms, now_ms);
        // A mirror of a Kafka topic can keep expired events (definitions/kept_offsets.h), so the cut is repeated.
        constexpr std::int64_t ask_again_ms = 60'000;
        if (!state->keep_log && state->oldest_append_ms < before_ms &&
            state->asked_before_ms < std::max(state->oldest_append_ms, before_ms - ask_again_ms)) {
            retain.appended_before_ms = state->asked_before_ms = before_ms;
            any = true;
        }
        const std::int64_t bytes = std::max(state->bytes, static_cast<std::int64_t>(state->dead_bytes));
        if (!state->keep_log && state->stream->retain_bytes >= 0 && bytes > state->stream->retain_bytes &&
            !state->bytes_asked) {
            retain.bytes_kept = state->stream->retain_bytes;
            // The next event would end the last segment, but a full disk takes no event.
            retain.cuts_last_segment = board_->disk_full;
            state->bytes_asked = any = true;
        }
        if (state->index) {
            const std::int64_t within_ms = state->stream->schema.dedup_within_ms;
            // A bucket is forgotten when its youngest id is older than WITHIN.
            const std::int64_t bucket = dedup::bucket_of(clock_.older_than(within_ms, now_ms), within_ms) - 1;
            if (state->oldest_bucket <= bucket && state->asked_bucket < bucket) {
                retain.dedup_bucket = state->asked_bucket = bucket;
                state->index->expire_through(bucket);
                any = true;
            }
        }
        if (any) propose_cut(*state, std::move(retain), Cut::by_retention);
    }
}

void Admission::propose_cut(const StreamState& state, log::Retain retain, Cut cut, std::string_view mark) {
    // sink_holds_ is up to a second old, and could miss a new sink.
    const SinkHolds holds = options_.sink_holds ? options_.sink_holds() : SinkHolds();
    const auto found = holds.find(retain.stream);
    const SinkHold hold = found == holds.end() ? SinkHold() : found->second;
    const auto propose = [&](log::Retain entry, const std::optional<SinkHold::Offsets>& kept) {
        if (kept) {
            entry.kept_from = *kept;
            entry.kept_from.resize(state.partitions.size());
        }
        controls_.emplace_back(control_of(entry)).section.insert(0, mark);
    };
    if (cut == Cut::for_disk || !hold.unexpired) return propose(std::move(retain), hold.offsets);
    // An entry has one set of kept offsets, so MAX gets an entry of its own.
    const log::Retain by_size{.stream = retain.stream,
                              .bytes_kept = std::exchange(retain.bytes_kept, -1),
                              .version = retain.version,
                              .cuts_last_segment = std::exchange(retain.cuts_last_segment, false)};
    propose(std::move(retain), hold.unexpired);
    if (by_size.bytes_kept >= 0) propose(by_size, hold.offsets);
}

void Admission::cut_for_disk(message::DiskCut&& cut) {
    const StreamState* const state = find(cut.retain.stream);
    if (state == nullptr || stopping_ || board_->is_held || clock_.expiry_paused() || !options_.expires) return;
    propose_cut(*state, std::move(cut.retain), Cut::for_disk, cut.mark);
}

// When a sink advances or is dropped, the cuts that kept events for it must be proposed again.
void Admission::look_at_sinks() {
    if (!options_.sink_holds) return;
    for (const auto& [id, before] : std::exchange(sink_holds_, options_.sink_holds())) {
        const auto now = sink_holds_.find(id);
        StreamState* const state = find(id);
        if (state == nullptr || (now != sink_holds_.end() && now->second.offsets == before.offsets &&
                                 now->second.unexpired == before.unexpired))
            continue;
        state->asked_before_ms = INT64_MIN;
        if (before.offsets) state->bytes_asked = false;
        if (before.held_bytes > 0) next_expiry_us_ = 0;
    }
}

// The records of a committed transaction were acknowledged, so they are never refused.
Status Admission::check_sink_holds(const IngestRequest& request) const {
    const auto check = [this](const IngestRequest& one) -> Status {
        const auto hold = sink_holds_.find(one.stream->id);
        if (hold == sink_holds_.end() || hold->second.refusal.empty() || is_released(one)) return {};
        return make_error(Errc::overloaded, "stream ", one.stream->name,
                          " takes no events; nothing was stored: ", hold->second.refusal);
    };
    if (request.source)
        for (const IngestRequest& other : request.source->others)
            TRY(check(other));
    return check(request);
}

// Apply says when a tick would do something; here it becomes an entry, as the append clock is the leader's.
void Admission::tick() {
    // As in expire(): the entry's append time decides, not the clock. A tick before its time closes nothing, and apply,
    // whose need has not changed by it, would not ask again.
    const std::int64_t now_ms = pending_ ? pending_->append_ms : clock_.now_ms();
    if (now_ms < next_tick_ms_) return;
    next_tick_ms_ = INT64_MAX;
    for (auto& [id, state] : streams_) {
        if (state->tick_due_ms > now_ms) {
            next_tick_ms_ = std::min(next_tick_ms_, state->tick_due_ms);
            continue;
        }
        state->tick_due_ms = INT64_MAX;  // until apply tells the next, which it does after the tick
        controls_.push_back(control_of(log::Tick{id}));
    }
}

// Ids whose filter is not in memory cost a read from disk for every event.
void Admission::note_dedup_memory_needed(std::size_t wanted_bytes) {
    const std::size_t needed = wanted_bytes * limits::kib / dedup::run_memory(limits::kib).kept_bytes;
    counters_.dedup_memory_needed_bytes = needed;
    if (needed <= std::max(options_.dedup_memory, warned_dedup_memory_)) return;
    warned_dedup_memory_ = (needed + needed / 2 + limits::mib) / limits::mib * limits::mib;
    const auto in_mib = [](std::size_t bytes) { return concat((bytes + limits::mib - 1) / limits::mib, "MiB"); };
    obs::log(obs::Level::warning, "dedup_memory_too_small",
             {{"what",
               "the ids of DEDUP WITHIN no longer fit into memory: duplicates are still found, but ingest is slower"},
              {"dedup_memory", in_mib(options_.dedup_memory)},
              {"needed_now", in_mib(needed)},
              {"try", "set limits.dedup_memory to " + in_mib(warned_dedup_memory_) + ", or shorten WITHIN"}});
}

void Admission::share_dedup_memory() {
    std::size_t bytes = 0;
    std::uint64_t ids = 0;
    std::vector<std::size_t> wants;
    for (auto& [id, state] : streams_) {
        if (!state->index) continue;
        bytes += state->index->memory_bytes();
        ids += state->index->table_count();
        wants.push_back(state->index->wanted_bytes());
    }
    note_dedup_memory_needed(std::accumulate(wants.begin(), wants.end(), std::size_t{0}));
    const std::size_t level =
        dedup::run_memory_level(dedup::run_memory(options_.dedup_memory).kept_bytes, std::move(wants));
    for (auto& [id, state] : streams_) {
        if (state->index) state->index->set_memory_budget(level);
    }
    counters_.dedup_memory_bytes = bytes;
    counters_.dedup_table_ids = ids;
}

}  // namespace weir::replica
