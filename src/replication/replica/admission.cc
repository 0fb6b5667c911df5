#include "replica/admission.h"

#include "base/check.h"
#include "base/limits.h"
#include "log/section_effects.h"
#include "obs/log.h"
#include "replica/detail/admission_state.h"
#include "replica/request_wire.h"

#include <algorithm>
#include <utility>

namespace weir::replica {
namespace {

// With one entry being flushed a second is worth proposing only when it is large: small ones ride along in the next.
constexpr std::size_t second_in_flight_bytes = 256 * limits::kib;
constexpr std::uint64_t in_flight_max = 2;
// A new leader has to apply its backlog before it takes events, so this bounds the pause after a failover.
constexpr std::uint64_t unfollowed_bytes_max = 64 * limits::mib;
constexpr std::int64_t counts_wait_us = 1'000'000;
constexpr std::int64_t expiry_every_us = 10'000'000;
constexpr std::int64_t clock_look_every_us = 1'000'000;
constexpr std::int64_t share_every_us = 500'000;
constexpr std::int64_t disk_look_every_us = 100'000;
constexpr std::int64_t reclaim_wait_us_max = 10'000'000;  // a long query can keep apply from giving space back
constexpr const char* another_term = "the request was sent to the leader of another term; nothing was stored";
constexpr const char* held_detail =
    "this shard was restored and is on hold; nothing was stored: run `weir archive resume` to let it "
    "take events";
// What an id costs from its admission until a run holds it: its slots in the tables, half empty at worst. Twice as many
// as the checkpoint waits for (apply), so that one can be written while the next collects.
constexpr std::size_t table_bytes_an_id = 128;

// Returns the sum of `amount` over a request and those that a source has sent with it.
template <class Amount>
std::size_t sum_of_requests(const IngestRequest& request, const Amount& amount) {
    std::size_t sum = amount(request);
    if (request.source)
        for (const IngestRequest& other : request.source->others)
            sum += amount(other);
    return sum;
}

// Ids that a request may bring; which of them are new is not known yet.
std::size_t ids_of(const IngestRequest& request) {
    return sum_of_requests(request, [](const IngestRequest& one) {
        const bool has_ids = !one.stream->schema.dedup_key.empty() && one.events != nullptr;
        return (has_ids ? one.events->raw.size() : 0) + (one.key ? 1 : 0);
    });
}

// What a request adds to an entry, at most. Keys are text of the events once more.
std::size_t own_entry_bytes_of(const IngestRequest& request) {
    if (request.events == nullptr) return 0;
    const auto& events = *request.events;
    if (request.batch) {
        return request.body.size() + request.batch->reader.bytes().size() + events.raw.size() * record_bytes_beside +
               2 * batch_bytes_beside + dead_letter_bytes_of(request, events);
    }
    const auto partitions = static_cast<std::size_t>(request.stream->schema.partitions) + 1;
    std::size_t bytes = events.raw.size() * record_bytes_beside +
                        std::min(partitions, events.raw.size() + 1) * batch_bytes_beside +
                        dead_letter_bytes_of(request, events);
    const std::size_t texts = request.body.size() + events.columns.bytes.size();
    if (texts < limits::entry_bytes_target) return bytes + texts;
    for (std::size_t row = 0; row < events.raw.size(); row++)
        bytes += std::size_t{events.raw[row].size} + events.key[row].size;
    return bytes;
}

std::size_t entry_bytes_of(const IngestRequest& request) {
    return sum_of_requests(request, own_entry_bytes_of);
}

// Returns how many of the request's events flows will read. The records of an open transaction count only when the
// transaction releases them.
std::uint64_t flow_events_of(const IngestRequest& request) {
    if (!request.batch) return request.events ? request.events->raw.size() : 0;
    return request.batch->transaction && !is_released(request) ? 0 : static_cast<std::uint64_t>(request.batch->count);
}

// Those that it leaves in the index.
std::size_t ids_kept(const IngestRequest& request) {
    return request.dry_run ? 0 : ids_of(request);
}

// A stream that only the server writes, before it has a record.
StreamAdmission hidden_stream(ObjectId id, std::int32_t partitions, std::int64_t retain_ms,
                              record::Stream stream = {}) {
    stream.id = id;
    stream.schema.partitions = partitions;
    stream.retain_ms = retain_ms;
    StreamAdmission admission;
    admission.stream = std::make_shared<record::Stream>(std::move(stream));
    admission.end_offsets.resize(static_cast<std::size_t>(partitions));
    return admission;
}

// The hidden stream that stores the answers to requests with a key.
StreamAdmission no_answers(ShardId shard) {
    record::Stream stream;
    stream.name = "answers";
    stream.schema.columns.resize(1);
    stream.schema.dedup_key = {0};
    stream.schema.dedup_within_ms = log::answers_within_ms;
    return hidden_stream(log::answers_stream(shard), 1, log::answers_retain_ms, std::move(stream));
}

// Moves the next `count` rows out of `carried`, beginning with its element `at`.
std::vector<log::CarriedRows> take_rows(std::vector<log::CarriedRows>& carried, std::size_t& at, std::size_t count) {
    std::vector<log::CarriedRows> taken;
    for (; count > 0 && carried[at].rows.size() <= count; at++) {
        count -= carried[at].rows.size();
        taken.push_back(std::move(carried[at]));
    }
    if (count == 0) return taken;
    std::vector<std::uint32_t>& rows = carried[at].rows;
    const auto end = rows.begin() + static_cast<std::ptrdiff_t>(count);
    taken.push_back({carried[at].events, {rows.begin(), end}});
    rows.erase(rows.begin(), end);
    return taken;
}

}  // namespace

void fail(Followed&& followed, const Error& error) {
    for (auto& waiter : followed.waiters) {
        waiter.outcome.status = error;
        waiter.done(std::move(waiter.outcome));
    }
    for (auto& done : followed.controls)
        done(LogIndex(0), error);
}

message::Control control_of(const log::Section& section, bool alone) {
    return {log::encode_section(section), [](LogIndex, const Status&) {}, alone};
}

Admission::Admission(AdmissionOptions options, Clock& clock, Outputs outputs)
    : options_(std::move(options)),
      board_(options_.board ? options_.board : std::make_shared<AdmissionBoard>(clock)),
      raw_clock_(clock),
      clock_(board_->append_clock),
      outputs_(std::move(outputs)),
      counters_(board_->counters) {}

Admission::~Admission() = default;

Admission::StreamState* Admission::find(ObjectId id) {
    const auto it = streams_.find(id);
    return it == streams_.end() ? nullptr : it->second.get();
}

void Admission::define(StreamAdmission&& admission) {
    auto state = std::make_unique<StreamState>();
    state->stream = admission.stream;
    const auto& schema = admission.stream->schema;
    CHECK(admission.end_offsets.size() == static_cast<std::size_t>(schema.partitions));
    state->partitions.resize(admission.end_offsets.size());
    for (std::size_t i = 0; i < admission.end_offsets.size(); i++) {
        state->partitions[i].next_offset = admission.end_offsets[i];
    }
    state->dead.next_offset = admission.dead_end_offset;
    state->oldest_append_ms = admission.oldest_append_ms;
    state->oldest_bucket = admission.oldest_bucket;
    state->bytes = admission.bytes;
    state->dead_bytes = admission.dead_bytes;
    state->uses_lz4 = admission.uses_lz4;
    take_ids(*state, admission);
    if (admission.stored_event) {
        state->former_ids = std::make_unique<FormerIds>(options_.fingerprint_key, std::move(admission.stored_event));
    }
    streams_[admission.stream->id] = std::move(state);
}

// None of the stream's events is in flight, so these are all of its ids.
void Admission::take_ids(StreamState& state, StreamAdmission& admission) {
    const record::Schema& schema = admission.stream->schema;
    state.key_version = admission.key_version;
    state.awaits_ids = admission.awaits_ids;
    state.index.reset();
    if (schema.dedup_key.empty() || state.awaits_ids) return;
    if (!admission.runs.empty()) next_share_us_ = 0;
    state.index = std::make_unique<dedup::Index>(schema.dedup_within_ms);
    state.index->adopt(std::move(admission.runs), LogIndex(0));
    // Which entries brought them is not known any more; the index tells buckets apart by entries. There were at
    // least as many as there are buckets.
    const std::size_t sealed = admission.sealed_count;
    CHECK(admission.recent_index.value >= admission.recent.size() - sealed && admission.sealed_index.value >= sealed);
    std::uint64_t entry_index = admission.sealed_index.value - sealed;
    for (std::size_t i = 0; i < admission.recent.size(); i++) {
        const dedup::NewIds& ids = admission.recent[i];
        if (i == sealed) entry_index = admission.recent_index.value - (admission.recent.size() - sealed);
        state.index->begin_bucket(ids.bucket, LogIndex(++entry_index));
        for (const auto& entry : ids.entries) {
            dedup::Index::Found found;
            // A replayed id is there once: the log holds each id once within its window.
            (void)state.index->insert_if_new(entry.id, entry.place, LogIndex(entry_index), found);
        }
    }
}

void Admission::alter(StreamState& state, StreamAdmission&& altered) {
    const std::int64_t from_ms = state.stream->schema.dedup_within_ms;
    const std::int64_t to_ms = altered.stream->schema.dedup_within_ms;
    if (state.awaits_ids || altered.awaits_ids)
        take_ids(state, altered);
    else if (state.index && from_ms != to_ms)
        state.index->change_within(from_ms, to_ms);
    state.stream = std::move(altered.stream);
    state.partitions.resize(static_cast<std::size_t>(state.stream->schema.partitions));
    for (std::size_t p = 0; p < std::min(state.partitions.size(), altered.end_offsets.size()); p++)  // after an undo
        state.partitions[p].next_offset = std::max(state.partitions[p].next_offset, altered.end_offsets[p]);
    state.bucket_begun = LogIndex(0);
    state.oldest_append_ms = altered.oldest_append_ms;
    state.oldest_bucket = altered.oldest_bucket;
    state.bytes = altered.bytes;
    state.uses_lz4 = altered.uses_lz4;
    // What was asked under the definition before has no effect where it comes behind this one.
    state.asked_before_ms = state.asked_bucket = INT64_MIN;
    state.bytes_asked = false;
    next_expiry_us_ = 0;
}

void Admission::on_message(AdmissionMessage&& any) {
    struct Visitor {
        Admission& self;
        void operator()(IngestRequest&& m) const { self.requests_.push_back(std::move(m)); }
        void operator()(message::Control&& m) const {
            // Apply would take the events of the same entry after it.
            m.alone = m.alone || log::leading_mark_bytes(m.section) > 0 || log::ids_changed_by(m.section).has_value();
            if (m.early_append_ms && self.leading_ && !self.recovered_) {
                CHECK(self.pending_ == nullptr);
                self.pending_ = std::make_unique<Pending>();
                self.pending_->append_ms = *m.early_append_ms;
                self.add_control(std::move(m));
                return self.seal_and_propose();
            }
            self.controls_.push_back(std::move(m));
        }
        void operator()(message::Leading&& m) const {
            self.leading_ = true;
            self.next_index_ = self.first_index_ = m.next_index;
            self.row_changes_.note_all(LogIndex(m.next_index.value - 1));
            self.term_ = m.term;
            self.leadership_id_ = m.leadership_id;
            self.committed_ = std::max(self.committed_, m.committed);
        }
        void operator()(message::Resigned&&) const { self.resign(); }
        void operator()(message::Recovered&& m) const {
            self.define(no_answers(self.options_.shard));
            self.define(hidden_stream(log::staging_stream, log::staging_lanes, record::retain_forever_ms));
            for (auto& stream : m.streams)
                self.define(std::move(stream));
            self.clock_.begin(m.last_append_ms, m.after_gap_ms, std::move(m.leaps), m.is_alone);
            self.producers_ = std::move(m.producers);
            self.staging_ = std::move(m.staging);
            self.restored_through_ = m.restored_through;
            self.recovered_ = true;
            if (self.options_.event_costs) self.throttle_.set_costs(self.options_.event_costs());
            // Apply may tell this before the raft loop tells of the commit. Its ids would look as if in flight.
            if (self.leading_) self.committed_ = std::max(self.committed_, LogIndex(self.first_index_.value - 1));
        }
        void operator()(message::StreamDefined&& m) const { self.define(std::move(m.stream)); }
        void operator()(message::StreamAltered&& m) const {
            if (auto* state = self.find(m.stream.stream->id)) self.alter(*state, std::move(m.stream));
        }
        void operator()(message::StreamDropped&& m) const {
            const auto it = self.streams_.find(m.id);
            if (it == self.streams_.end()) return;
            std::erase(self.touched_, it->second.get());
            self.streams_.erase(it);
            self.producers_.forget(m.id);
            self.row_changes_.forget(m.id);
        }
        void operator()(message::CommittedUpTo&& m) const {
            if (self.committed_ <= self.applied_) self.throttle_.on_work_begins(self.raw_clock_.monotonic_us());
            self.committed_ = std::max(self.committed_, m.index);
        }
        void operator()(message::AppliedUpTo&& m) const {
            self.applied_ = std::max(self.applied_, m.index);
            self.unapplied_.reach(m.index);
            const std::int64_t now_us = self.raw_clock_.monotonic_us();
            if (const std::uint64_t before = self.unwritten_.sum(); before > 0) {
                self.look_at_disk(now_us);
                self.unwritten_.reach(m.index);
                if (const std::uint64_t bytes = before - self.unwritten_.sum(); bytes > 0)
                    self.disk_budget_.on_applied(bytes, now_us);
            }
            if (self.options_.event_costs) self.throttle_.set_costs(self.options_.event_costs());
            self.throttle_.on_applied(m.index, now_us);
            self.held_.on_backlog_changed();
            self.next_disk_look_us_ = 0;
        }
        void operator()(message::RunsAdopted&& m) const {
            self.unsealed_ids_.reach(m.covered);
            auto* state = self.find(m.stream);
            if (state == nullptr) return;
            if (!m.runs.empty()) self.next_share_us_ = 0;
            if (state->index) state->index->adopt(std::move(m.runs), m.covered);
            state->told_unreadable = false;
            // A last segment can stay above MAX, and asking again would not change that.
            if (state->bytes != m.bytes || state->dead_bytes != m.dead_bytes ||
                state->oldest_append_ms != m.oldest_append_ms)
                state->bytes_asked = false;
            state->oldest_append_ms = m.oldest_append_ms;
            state->oldest_bucket = m.oldest_bucket;
            state->bytes = m.bytes;
            state->dead_bytes = m.dead_bytes;
        }
        void operator()(message::StreamNeeds&& m) const {
            auto* state = self.find(m.stream);
            if (state == nullptr) return;
            state->tick_due_ms = m.tick_due_ms;
            self.next_tick_ms_ = std::min(self.next_tick_ms_, m.tick_due_ms);
            if (state->keep_log && !m.keep_log) {
                // What was asked meanwhile had no effect.
                state->asked_before_ms = INT64_MIN;
                state->bytes_asked = false;
            }
            state->keep_log = m.keep_log;
        }
        void operator()(message::CheckpointBegan&&) const {
            for (auto& [id, state] : self.streams_) {
                if (state->index) state->index->begin_generation();
            }
        }
        void operator()(message::DiskState&& m) const {
            self.board_->disk_full = m.full;
            if (!m.full) return;
            for (auto& [id, state] : self.streams_)
                state->bytes_asked = false;
        }
        void operator()(message::DiskCut&& m) const { self.cut_for_disk(std::move(m)); }
        void operator()(message::Stop&&) const { self.stopping_ = true; }
    };
    std::visit(Visitor{*this}, std::move(any));
}

void Admission::refuse(IngestRequest&& request, Error error) {
    counters_.busy.fetch_add(1, std::memory_order_relaxed);
    request.done(outcome_of(options_.shard, std::move(error)));
}

// What a request is told whose ids cannot be looked up: neither may a duplicate come in, nor an event be lost. Whatever
// needs no damaged page goes on.
Error Admission::without_ids(StreamState& state, const Error& why, bool was_begun) {
    if (!std::exchange(state.told_unreadable, true)) outputs_.ids_unreadable(why);
    const std::string what = "ids of stream " + state.stream->name +
                             " on the server's disk are damaged, and are being rebuilt from its events; ";
    if (was_begun) return {Errc::timed_out, what + "part of the request may be stored: send it again"};
    return {Errc::recovering, what + "nothing was stored: send it again. If this continues, the server's log " +
                                  "(dedup_run_lost) says why"};
}

Status Admission::check_ids_are_current(const StreamState& state, const IngestRequest& request) const {
    if (state.awaits_ids || applied_ < state.ids_changed_at)
        return make_error(
            Errc::recovering, "the ids of stream ", state.stream->name,
            " are being rewritten after SET DEDUP KEY, FORGET IDS or an undo, or it is being dropped; nothing was "
            "stored: send it again");
    if (request.stream->version >= state.key_version) return {};
    return make_error(Errc::recovering, "the DEDUP KEY of ", state.stream->name,
                      " has just changed; nothing was stored: send it again");
}

std::int64_t Admission::step() {
    const bool is_ready = leading_ && recovered_ && !stopping_;
    if (!board_->ready.exchange(is_ready) && is_ready)
        obs::log(obs::Level::info, "shard_ready", {{"shard", std::to_string(options_.shard.value)}});
    const std::int64_t now_us = raw_clock_.monotonic_us();

    if (stopping_ || board_->disk_full) end_holding();
    for (; stopping_ && !requests_.empty(); requests_.pop_front())
        refuse(std::move(requests_.front()),
               {Errc::shutting_down, "the server is stopping; nothing was stored: send again later"});
    for (; board_->disk_full && !requests_.empty(); requests_.pop_front())
        refuse(std::move(requests_.front()), {Errc::disk_full, disk_full_detail});
    if (!leading_ || !recovered_) return 100'000;

    // A quiet node has to say so, too, and one that stops: its next life begins at the wall clock.
    if (now_us >= next_clock_look_us_ || stopping_) {
        next_clock_look_us_ = now_us + clock_look_every_us;
        (void)clock_.now_ms();
        if (clock_.has_leapt()) open_pending();
        look_at_sinks();
    }
    const bool follows_clock = !stopping_ && !board_->is_held;
    if (follows_clock && now_us >= next_expiry_us_) {
        next_expiry_us_ = now_us + expiry_every_us;
        expire();
    }
    if (follows_clock && next_tick_ms_ != INT64_MAX) tick();
    for (; !controls_.empty() && !(pending_ && pending_->closed); controls_.pop_front()) {
        message::Control& control = controls_.front();
        if (is_of_another_term(control.relay)) {
            control.applied(LogIndex(0), Error{Errc::not_leader, another_term});
            continue;
        }
        if (pending_ && pending_->keeps_out(control)) break;  // it goes into the next entry
        add_control(std::move(control));
    }
    for (;;) {
        unfollowed_.reach(LogIndex(board_->others_applied.load(std::memory_order_relaxed)));
        // Beyond the dedup memory ingest slows down to what checkpoints take away; nothing is forgotten for it.
        while (has_next_request(now_us) && unapplied_.sum() <= options_.apply_lag_bytes &&
               unfollowed_.sum() <= unfollowed_bytes_max &&
               (unsealed_ids_.sum() + pending_ids_ + ids_kept(requests_.front()) <= ids_max() ||
                ids_of(requests_.front()) > request_ids_max()) &&
               !(pending_ &&
                 (pending_->closed || pending_->bytes >= limits::entry_bytes_target ||
                  pending_->bytes_max + entry_bytes_of(requests_.front()) > limits::request_entry_bytes_max))) {
            const IngestRequest& next = requests_.front();
            if (needs_new_entry(next) || waits_for_disk(next, now_us)) break;
            auto request = std::move(requests_.front());
            requests_.pop_front();
            admit(std::move(request));
        }
        if (counts_since_us_ >= 0 && !pending_ && (stopping_ || now_us - counts_since_us_ >= counts_wait_us))
            open_pending();
        if (!pending_ || !may_propose()) break;
        seal_and_propose();
        if (!controls_.empty() && !pending_ && !is_of_another_term(controls_.front().relay)) {
            add_control(std::move(controls_.front()));
            controls_.pop_front();
        }
    }
    if (now_us >= next_share_us_) {
        next_share_us_ = now_us + share_every_us;
        share_dedup_memory();
    }
    const std::int64_t release_us = release_answers(now_us);
    board_->delays_answers = throttle_.is_delaying();
    board_->idle = !throttle_.is_delaying() && held_.count() == 0 && !pending_ && counts_since_us_ < 0 &&
                   requests_.empty() && controls_.empty() && next_index_.value == committed_.value + 1;
    std::int64_t wait_us = std::clamp<std::int64_t>(release_us, 1'000, counts_since_us_ >= 0 ? 200'000 : 1'000'000);
    if (!requests_.empty()) wait_us = std::min(wait_us, disk_look_every_us);
    // What is pending goes with the next commit, and a tick after it.
    if (next_tick_ms_ != INT64_MAX && !pending_ && !board_->is_held)
        wait_us = std::clamp<std::int64_t>(std::min<std::int64_t>(next_tick_ms_ - clock_.published_ms(), 1'000) * 1000,
                                           1'000, wait_us);
    return wait_us;
}

void Admission::resign() {
    const Error not_leader{Errc::not_leader, "this node is no longer the leader; nothing was stored"};
    board_->ready = leading_ = false;
    end_holding();
    for (; !requests_.empty(); requests_.pop_front())
        refuse(std::move(requests_.front()), not_leader);
    for (; !controls_.empty(); controls_.pop_front())
        controls_.front().applied(LogIndex(0), not_leader);
    throttle_.release_all();
    counters_.backlog_us = 0;
    if (const auto pending = std::exchange(pending_, nullptr)) fail(std::move(pending->followed), not_leader);
    board_->delays_answers = false;
    board_->idle = true;
}

void Admission::open_pending() {
    if (pending_) return;
    pending_ = std::make_unique<Pending>();
    pending_->append_ms = clock_.now_ms();
    // The first entry behind a leap tells of it: no life knows the one without the other.
    if (const auto leap = clock_.take_leap()) add_control(control_of(*leap));
}

// The ids that the pending entry will bring belong to the bucket of its append time.
void Admission::begin_bucket(StreamState& state) {
    if (!state.index || state.bucket_begun == next_index_) return;
    state.bucket_begun = next_index_;
    const std::int64_t append_ms = pending_ ? pending_->append_ms : clock_.now_ms();
    state.index->begin_bucket(dedup::bucket_of(append_ms, state.stream->schema.dedup_within_ms), next_index_);
}

bool Admission::may_propose() const {
    const std::uint64_t in_flight = next_index_.value - 1 - committed_.value;
    if (in_flight == 0) return true;
    return in_flight < in_flight_max && (pending_->bytes >= second_in_flight_bytes || pending_->closed);
}

void Admission::add_control(message::Control&& control) {
    open_pending();
    if (const std::optional<ObjectId> stream = log::ids_changed_by(control.section))
        if (StreamState* const state = find(*stream)) state->ids_changed_at = next_index_;
    if (const std::size_t mark_bytes = log::leading_mark_bytes(control.section); mark_bytes > 0) {
        pending_->add_section(control.section.substr(0, mark_bytes));
        control.section.erase(0, mark_bytes);
    }
    if (const auto stream = log::stream_of_new_view(control.section); stream && options_.event_costs)
        throttle_.expect_view(*stream, next_index_);
    if (log::may_change_tables(control.section)) row_changes_.note_all(next_index_);
    if (const auto step = log::staging_step_in(control.section)) (void)staging_.take(*step);  // apply gives the answer
    if (log::is_done_at_commit(control.section)) {
        const auto done = [told = std::exchange(control.applied, [](LogIndex, const Status&) {}),
                           index = next_index_](IngestOutcome&& outcome) { told(index, outcome.status); };
        pending_->followed.waiters.push_back({done, outcome_of(options_.shard), leadership_id_});
    }
    pending_->add_section(std::move(control.section));
    pending_->followed.controls.push_back(std::move(control.applied));
    if (control.relay) add_control(control_of(log::Relayed{control.relay->start, control.relay->number, {}}));
    if (control.alone) pending_->closed = true;
}

std::size_t Admission::ids_max() const {
    return options_.dedup_memory / table_bytes_an_id;
}

// Sampling the columns that views read is slow, so it is done only for a request that would otherwise be refused.
DiskCost Admission::disk_cost_of(const IngestRequest& request) const {
    const auto estimate = [&](bool looks_at_views) {
        DiskCost cost;
        const auto add = [&](const IngestRequest& one) {
            if (one.dry_run) return;
            cost.add(one.batch ? one.batch->reader.bytes().size() : one.body.size(),
                     one.events ? one.events->raw.size() : 0,
                     options_.readers_of ? options_.readers_of(one.stream->id) : Readers(),
                     looks_at_views ? options_.view_bytes_of(one) : std::vector<std::uint64_t>());
        };
        add(request);
        if (request.source) std::ranges::for_each(request.source->others, add);
        return cost;
    };
    const DiskCost rough = estimate(false);
    return !options_.view_bytes_of || disk_budget_.fits(rough, 0, raw_clock_.monotonic_us()) ? rough : estimate(true);
}

// The events of a stream in one entry have one reader version.
bool Admission::needs_new_entry(const IngestRequest& request) {
    const auto has_other_reader = [this](const IngestRequest& one) {
        const StreamState* const state = find(one.stream->id);
        return state != nullptr && state->touched && one.events && one.events->reader != state->reader;
    };
    return has_other_reader(request) ||
           (request.source && std::ranges::any_of(request.source->others, has_other_reader));
}

Status Admission::check_streams(const IngestRequest& request) {
    const auto check = [this](const IngestRequest& one) -> Status {
        const StreamState* const state = find(one.stream->id);
        if (state == nullptr)
            return make_error(Errc::not_found, "stream ", one.stream->name, " was dropped; nothing was stored");
        if (state->stream->is_derived)  // apply gives its offsets
            return Error{Errc::conflict, "events cannot be sent to a derived stream"};
        if (state->stream->name.ends_with(set_aside_suffix) && !is_released(one))
            return Error{Errc::recovering, "an undo is replacing this stream; nothing was stored: send it again"};
        if (one.batch && static_cast<std::size_t>(one.batch->partition) >= state->partitions.size())
            return Error{Errc::recovering, "the partition is still being created; nothing was stored"};
        return check_ids_are_current(*state, one);
    };
    if (request.source)
        for (const IngestRequest& other : request.source->others)
            TRY(check(other));
    return check(request);
}

void Admission::note_counts(const StreamState& state) {
    if ((state.duplicate > 0 || state.refused > 0 || state.bad_times > 0) && counts_since_us_ < 0)
        counts_since_us_ = raw_clock_.monotonic_us();
}

void Admission::admit_rest_of_source(SourcePosition& source, IngestOutcome& outcome, LogIndex& wait_on) {
    for (IngestRequest& other : source.others) {
        StreamState& state = *find(other.stream->id);
        IngestOutcome own;
        admit_records(state, other, own, wait_on);
        note_counts(state);
        outcome.status = own.status;
        if (!outcome.status) return;
    }
    for (std::string& section : source.sections)
        add_control({std::move(section), [](LogIndex, const Status&) {}});
    open_pending();
    wait_on = next_index_;
}

void Admission::look_at_disk(std::int64_t now_us) {
    next_disk_look_us_ = now_us + disk_look_every_us;
    if (options_.disk_room) disk_budget_.look(options_.disk_room(), unwritten_.sum() > 0);
}

// Estimates are usually too high. So a request that does not fit waits until the earlier requests are applied and apply
// has given back all the space that it can. Only then is it refused.
bool Admission::waits_for_disk(const IngestRequest& request, std::int64_t now_us) {
    if (!options_.disk_room) return false;
    const bool looks = now_us >= next_disk_look_us_;
    if (looks) look_at_disk(now_us);
    const DiskCost cost = disk_cost_of(request);
    const std::uint64_t backlog = unwritten_.sum() + pending_writes_;
    if (disk_budget_.fits(cost, backlog, now_us)) return false;
    const bool reclaims = disk_budget_.needs_reclaim(cost, now_us) && now_us - request.arrived_us < reclaim_wait_us_max;
    if (reclaims && looks) options_.reclaim_disk_space();
    return reclaims || backlog > 0;
}

bool Admission::has_next_request(std::int64_t now_us) {
    // Each iteration moves one request from the front of requests_ to held_.
    for (; requests_.empty() || requests_.front().hold_ms > 0; requests_.pop_front()) {
        if (std::optional<IngestRequest> due = held_.take_due(next_index_, now_us)) {
            requests_.push_front(std::move(*due));
            break;
        }
        if (requests_.empty()) return false;
        IngestRequest& next = requests_.front();
        // With a short backlog nothing is held, so skip the work of estimating the request's load.
        const bool knows_cost = throttle_.knows_cost(next.stream->id);
        if (knows_cost && held_.count() == 0 && throttle_.backlog_us() == 0) break;
        const Throttle::Load load{next_index_, next.stream->id, entry_bytes_of(next), disk_cost_of(next).bytes + 1,
                                  flow_events_of(next)};
        if (!held_.hold(next, load)) break;
        // A wait for the first measurements is no sign of an overload.
        const bool is_overload = knows_cost || throttle_.causes_long_backlog(load);
        (is_overload ? counters_.held : counters_.measurement_waits).fetch_add(1, std::memory_order_relaxed);
    }
    return true;
}

// Moves all held requests back to the front of requests_, so that they are refused like the requests that came later.
void Admission::end_holding() {
    for (std::ptrdiff_t at = 0; std::optional<IngestRequest> held = held_.take_due(next_index_, INT64_MAX); at++)
        requests_.insert(requests_.begin() + at, std::move(*held));
    counters_.held_now = 0;
}

void Admission::throttle(const IngestRequest& request, const Throttle::Load& load,
                         const std::vector<Throttle::Load>& others, Waiter& waiter) {
    bool feeds_backlog = false;
    for (const Throttle::Load& other : others)
        feeds_backlog |= throttle_.add(other);
    feeds_backlog |= throttle_.add(load);
    // The commit of a Kafka transaction waits for one request after the other, so their delays would add up.
    if (!feeds_backlog || is_released(request)) return;
    waiter.done = throttle_.delay(std::move(waiter.done), request.arrived_us);
    counters_.delayed.fetch_add(1, std::memory_order_relaxed);
}

std::int64_t Admission::release_answers(std::int64_t now_us) {
    if (stopping_) throttle_.release_all();
    counters_.backlog_us.store(static_cast<std::uint64_t>(throttle_.backlog_us()), std::memory_order_relaxed);
    counters_.held_now.store(held_.count(), std::memory_order_relaxed);
    const std::int64_t due_us = std::min(throttle_.release(now_us, held_.bytes()), held_.due_us());
    return std::clamp(due_us, now_us, now_us + Throttle::delay_us_max) - now_us;
}

// True: the request has been told that it must read its rows again.
bool Admission::refuses_outdated(const StreamState& state, IngestRequest& request) {
    const RowsRead read = request.rows_read.value_or(RowsRead());
    const LogIndex changed =
        read.is_whole_table ? row_changes_.last_change_of_any_row(request.stream->id)
                            : row_changes_.last_change(*request.stream, *request.events, raw_clock_.monotonic_us());
    if (read.at >= changed && request.stream->version == state.stream->version) return false;
    IngestOutcome outcome =
        outcome_of(options_.shard, Error{Errc::conflict, "a row has changed since it was read; nothing was stored"});
    outcome.is_outdated = true;
    outcome.applied_index = changed;
    counters_.outdated.fetch_add(1, std::memory_order_relaxed);
    request.done(std::move(outcome));
    return true;
}

// The request may still be refused. Its entry is opened anyway, because senders wait for that index.
void Admission::note_rows(const IngestRequest& request) {
    if (!request.stream->is_table()) return;
    const bool is_unread = request.batch && request.batch->records.empty();
    if (!is_unread && request.events->raw.empty()) return;
    open_pending();
    row_changes_.note(*request.stream, request.events.get(), next_index_, raw_clock_.monotonic_us());
}

void Admission::admit_records(StreamState& state, IngestRequest& request, IngestOutcome& outcome, LogIndex& wait_on) {
    const std::int64_t from = state.partitions[0].next_offset;  // a table has one partition
    note_rows(request);
    if (request.batch)
        admit_batch(state, request, outcome, wait_on);
    else
        admit_events(state, request, outcome, wait_on);
    const std::int64_t to = state.partitions[0].next_offset;
    if (to == from) return;
    if (!request.mark.empty())
        pending_->add_section(
            log::encode_section(log::Mark{log::Mark::Kind::rows, request.mark, state.stream->id, {from, to}}));
    if (const std::optional<RowsRead>& read = request.rows_read; read && !read->erasure.empty())
        pending_->add_section(log::encode_section(log::Erase{.flow = state.stream->id,
                                                             .step = log::Erase::Step::tombstones,
                                                             .author = {read->erased_by, read->erasure},
                                                             .changes = {from, to}}));
}

void Admission::admit(IngestRequest&& request) {
    // Another leader may have moved a source's position since.
    if (is_of_another_term(request.relay) || (request.source && request.source->run < first_index_))
        return refuse(std::move(request), {Errc::not_leader, another_term});
    if (const Status known = check_streams(request); !known) return refuse(std::move(request), known.error());
    auto* state = find(request.stream->id);
    if (const std::size_t ids = ids_of(request); ids > request_ids_max())
        return refuse(
            std::move(request),
            make_error(
                Errc::too_large, ids,
                " events with an id in one request exceed what this server's limits.dedup_memory allows at once (",
                request_ids_max(), "); nothing was stored: send fewer per request"));
    // Nobody could write or apply such an entry, and what it has of offsets and ids is taken from here on.
    const std::size_t entry_bytes = entry_bytes_of(request);
    if (entry_bytes > limits::request_entry_bytes_max)
        return refuse(std::move(request), make_error(Errc::too_large, "the events and their keys take ", entry_bytes,
                                                     " bytes in the log, more than ", limits::request_entry_bytes_max,
                                                     "; nothing was stored: split the request"));
    if (request.dry_run) return try_out(*state, std::move(request));
    if (board_->is_held) return refuse(std::move(request), {Errc::recovering, held_detail});
    if (request.key && was_answered(request)) return;
    if (const Status open = check_sink_holds(request); !open) return refuse(std::move(request), open.error());
    if (request.rows_read && refuses_outdated(*state, request)) return;
    const DiskCost cost = disk_cost_of(request);
    if (const std::int64_t now_us = options_.disk_room ? raw_clock_.monotonic_us() : 0;
        !disk_budget_.fits(cost, 0, now_us))
        return refuse(std::move(request),
                      make_error(Errc::disk_full, "the disk is nearly full, and these events may take ",
                                 disk_budget_.needed_bytes(cost, now_us) / limits::mib + 1,
                                 " MiB in the log and in the streams, tables and views that read them; nothing was "
                                 "stored: free space, or send fewer at once"));
    Waiter waiter{nullptr, outcome_of(options_.shard), leadership_id_};
    LogIndex wait_on;  // 0: nothing to wait for
    const std::int64_t dead_end_before = state->dead.next_offset;
    // What a request may write also estimates its work: both grow with its bytes and with the flows that read it.
    Throttle::Load load{next_index_, request.stream->id, entry_bytes, cost.bytes + 1, flow_events_of(request)};
    std::vector<Throttle::Load> other_loads;  // their bytes are in `load`
    if (request.source)
        for (const IngestRequest& other : request.source->others)
            other_loads.push_back({next_index_, other.stream->id, 0, 1, flow_events_of(other)});
    admit_records(*state, request, waiter.outcome, wait_on);
    waiter.done = std::move(request.done);
    if (request.source && waiter.outcome.status) admit_rest_of_source(*request.source, waiter.outcome, wait_on);
    if (request.key && waiter.outcome.status) {
        // Its own record makes the entry that it waits for, whatever became of its events.
        open_pending();
        wait_on = next_index_;
        waiter.outcome.applied_index = next_index_;
        keep_answer(*request.key, waiter.outcome);
    }

    if (pending_) {
        pending_->bytes_max += entry_bytes;
        pending_writes_ += cost.bytes;
        pending_->has_checked_rows |= request.rows_read.has_value();
    }
    const bool stored = waiter.outcome.accepted > 0 || state->dead.next_offset > dead_end_before;
    note_counts(*state);
    if (stored || (pending_ && wait_on == next_index_)) {
        waiter.outcome.applied_index = next_index_;
        if (request.relay)
            add_control(
                control_of(log::Relayed{request.relay->start, request.relay->number, encode_outcome(waiter.outcome)}));
        load.events = std::min<std::uint64_t>(load.events, waiter.outcome.accepted);
        if (stored || (!other_loads.empty() && waiter.outcome.status)) throttle(request, load, other_loads, waiter);
        pending_->followed.waiters.push_back(std::move(waiter));
    } else if (wait_on > committed_) {
        // Only duplicates, and the first of one of them is still in flight: its fate is theirs.
        waiter.outcome.applied_index = wait_on;
        outputs_.wait_on(wait_on, std::move(waiter));
    } else {
        waiter.outcome.applied_index = committed_;
        waiter.done(std::move(waiter.outcome));
    }
}

void Admission::seal_and_propose() {
    CHECK(pending_ != nullptr);
    close_pending_batches();
    auto buffer = std::make_shared<log::EntryBuffer>();
    buffer->append_time_ms = pending_->append_ms;
    buffer->carried_bytes = pending_->carried_bytes;
    buffer->owned.emplace_back();  // the entry's head, when the sections are counted

    const auto own = [&](std::string&& bytes) {  // returns their place
        buffer->owned.push_back(std::move(bytes));
        return static_cast<std::uint32_t>(buffer->owned.size() - 1);
    };
    auto add_section = [&](std::string bytes) { buffer->parts.emplace_back().head = own(std::move(bytes)); };
    auto add_batches = [&](StreamState& state, PartitionNo partition, PartitionTail& tail) {
        log::BatchSection section;
        section.stream = state.stream->id;
        section.version = std::min(state.version, state.stream->version);
        section.partition = partition;
        std::size_t next_carried = 0;
        for (ClosedBatch& batch : tail.closed) {
            if (batch.compression) {
                batch.bytes = batch.compression->take();
                tail.compression_pause.note(batch.compression->has_shrunk());
            }
            buffer->saved_bytes += static_cast<std::size_t>(record::saved_bytes_of(batch.bytes));
            section.count = batch.count;
            section.base_offset = batch.base_offset;
            section.min_time_ms = batch.min_time_ms;
            section.max_time_ms = batch.max_time_ms;
            if (tail.closed.size() == 1) {
                section.fingerprints = std::move(tail.fingerprints);
            } else if (!tail.fingerprints.empty()) {
                const auto first = tail.fingerprints.begin() + (batch.base_offset - tail.closed[0].base_offset);
                section.fingerprints.assign(first, first + batch.count);
            }
            section.batch = batch.bytes;
            log::EntryBuffer::Part& part = buffer->parts.emplace_back();
            part.is_batch = true;
            part.head = own(log::encode_batch_head(section));
            part.batch = own(std::move(batch.bytes));
            if (!tail.is_read_again && !tail.carried.empty())
                part.carried = take_rows(tail.carried, next_carried, batch.count);
        }
        tail.is_read_again = false;
        tail.closed.clear();
        tail.fingerprints = {};
        tail.carried.clear();
    };

    for (auto& section : pending_->control_sections)
        add_section(std::move(section));
    for (auto* state : touched_) {
        for (std::size_t p = 0; p < state->partitions.size(); p++) {
            add_batches(*state, static_cast<PartitionNo>(p), state->partitions[p]);
        }
        add_batches(*state, dead_letter_partition, state->dead);
        state->touched = false;
        state->follows = 0;
        state->version = UINT32_MAX;
        if (std::exchange(state->batch_partition_chosen, false))
            state->next_partition = (state->next_partition + 1) % state->stream->schema.partitions;
    }
    touched_.clear();
    for (const log::Produced& produced : pending_->produced)
        add_section(log::encode_section(produced));
    if (counts_since_us_ >= 0) {
        for (auto& [id, state] : streams_) {
            if (state->duplicate == 0 && state->refused == 0 && state->bad_times == 0) continue;
            add_section(
                log::encode_section(log::CountsSection{id, state->duplicate, state->refused, state->bad_times}));
            state->duplicate = state->refused = state->bad_times = 0;
        }
        counts_since_us_ = -1;
    }
    buffer->owned[0] = log::encode_entry_head(buffer->append_time_ms, static_cast<std::uint32_t>(buffer->parts.size()));
    for (const auto& piece : buffer->owned)
        buffer->bytes += piece.size();
    CHECK(buffer->bytes <= UINT32_MAX);

    counters_.entries.fetch_add(1, std::memory_order_relaxed);
    counters_.entry_bytes.fetch_add(buffer->plain_bytes(), std::memory_order_relaxed);
    counters_.saved_bytes.fetch_add(buffer->saved_bytes, std::memory_order_relaxed);
    unapplied_.add(next_index_, buffer->plain_bytes());
    unfollowed_.add(next_index_, buffer->plain_bytes());
    if (pending_writes_ > 0) unwritten_.add(next_index_, std::exchange(pending_writes_, 0));
    if (pending_ids_ > 0) unsealed_ids_.add(next_index_, std::exchange(pending_ids_, 0));

    Proposal proposal{next_index_, leadership_id_, std::move(buffer), std::move(pending_->followed.waiters),
                      std::move(pending_->followed.controls)};
    pending_.reset();
    next_index_ = LogIndex(next_index_.value + 1);
    outputs_.propose(std::move(proposal));
}

}  // namespace weir::replica
