#include "replica/admission.h"

#include "base/check.h"
#include "base/limits.h"
#include "obs/log.h"
#include "os/thread.h"
#include "replica/dry_run.h"
#include "replica/request_wire.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <numeric>
#include <span>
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
constexpr std::size_t reserve_bytes_min = 64 * limits::kib;
constexpr std::size_t dead_letter_bytes = 96;  // of its record and headers, beside the texts
// What an entry has beside the texts, at most: of a record its lengths, times and fingerprint, of a batch its heads.
constexpr std::size_t record_bytes_beside = 44;
constexpr std::size_t batch_bytes_beside = 160;
constexpr std::size_t look_up_block = 256;
constexpr const char* another_term = "the request was sent to the leader of another term; nothing was stored";
// What an id costs from its admission until a run holds it: its slots in the tables, half empty at worst. Twice as many
// as the checkpoint waits for (apply), so that one can be written while the next collects.
constexpr std::size_t table_bytes_an_id = 128;

// Ids that a request may bring; which of them are new is not known yet.
std::size_t ids_of(const IngestRequest& request) {
    const bool has_ids = !request.stream->schema.dedup_key.empty() && request.events != nullptr;
    return (has_ids ? request.events->raw.size() : 0) + (request.key ? 1 : 0);
}

// What the rejected of a request take as dead letters, at most.
std::size_t dead_letter_bytes_of(const record::Schema& schema, const record::DecodedEvents& events,
                                 std::string_view content_type) {
    if (schema.on_error == record::OnError::reject) return 0;
    std::size_t bytes = 0;
    for (const auto& rejection : events.rejected) {
        bytes += rejection.raw.size + rejection.message.size() + content_type.size() + dead_letter_bytes;
        if (rejection.column >= 0) bytes += schema.columns[static_cast<std::size_t>(rejection.column)].name.size();
    }
    return bytes;
}

// What a request adds to an entry, at most. Keys are text of the events once more.
std::size_t entry_bytes_of(const IngestRequest& request) {
    if (request.events == nullptr) return 0;
    const auto& events = *request.events;
    if (request.batch) {
        return request.body.size() + request.batch->reader.bytes().size() + events.raw.size() * record_bytes_beside +
               2 * batch_bytes_beside + dead_letter_bytes_of(request.stream->schema, events, request.content_type);
    }
    const auto partitions = static_cast<std::size_t>(request.stream->schema.partitions) + 1;
    std::size_t bytes = events.raw.size() * record_bytes_beside +
                        std::min(partitions, events.raw.size() + 1) * batch_bytes_beside +
                        dead_letter_bytes_of(request.stream->schema, events, request.content_type);
    const std::size_t texts = request.body.size() + events.columns.bytes.size();
    if (texts < limits::entry_bytes_target) return bytes + texts;
    for (std::size_t row = 0; row < events.raw.size(); row++)
        bytes += std::size_t{events.raw[row].size} + events.key[row].size;
    return bytes;
}

// What this node decides by itself: nobody waits for an answer.
message::Control control_of(const log::Section& section) {
    return {log::encode_section(section), [](LogIndex, const Status&) {}};
}

// Those that it leaves in the index.
std::size_t ids_kept(const IngestRequest& request) {
    return request.dry_run ? 0 : ids_of(request);
}

// The answers to requests with a key as they are before there was one.
StreamAdmission no_answers(ShardId shard) {
    auto stream = std::make_shared<record::Stream>();
    stream->id = log::answers_stream(shard);
    stream->name = "answers";
    stream->schema.columns.resize(1);
    stream->schema.dedup_key = {0};
    stream->schema.dedup_within_ms = log::answers_within_ms;
    stream->schema.partitions = 1;
    stream->retain_ms = log::answers_retain_ms;
    StreamAdmission admission;
    admission.stream = std::move(stream);
    admission.end_offsets = {0};
    return admission;
}

// A batch that takes no more records.
struct ClosedBatch {
    std::string bytes;
    std::int64_t base_offset = 0;
    std::uint32_t count = 0;
    std::int64_t min_time_ms = 0, max_time_ms = 0;
};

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

void note_duplicate(const dedup::Index::Found& first, std::uint32_t index, IngestOutcome& outcome, LogIndex& wait_on) {
    outcome.duplicates++;
    wait_on = std::max(wait_on, first.in_flight);
    if (outcome.duplicate_of.size() < limits::answer_list_max) {
        outcome.duplicate_of.push_back({index, first.place.partition(), first.place.offset()});
    } else {
        outcome.duplicate_of_truncated = true;
    }
}

// Format 2 has one batch for each partition of an entry, and it has only the first two readers.
bool closes_batches(record::ReaderVersion reader) {
    return reader > record::ReaderVersion::second;
}

std::int32_t epoch_of(Term term) {
    return static_cast<std::int32_t>(term.value & 0x7fffffff);
}

}  // namespace

// A partition's records in the pending entry.
struct Admission::PartitionTail {
    std::int64_t next_offset = 0;  // of the next record, what is in flight counted
    std::vector<ClosedBatch> closed;
    record::BatchBuilder builder;                   // the records after those
    std::vector<record::Fingerprint> fingerprints;  // of both, and so is `carried`
    std::vector<log::CarriedRows> carried;
    bool is_read_again = false;  // by apply: columns of some of it are not carried
};

struct Admission::StreamState {
    record::StreamPtr stream;
    std::vector<PartitionTail> partitions;
    PartitionTail dead;
    std::unique_ptr<dedup::Index> index;                      // null: no DEDUP
    std::unique_ptr<FormerIds> former_ids;                    // null: it has none
    std::int64_t former_until_ms = INT64_MIN;                 // append time; INT64_MIN: nobody has asked for them yet
    std::int32_t next_partition = 0;                          // for streams with neither BY nor DEDUP KEY
    std::uint64_t duplicate = 0, refused = 0, bad_times = 0;  // since the last entry that told
    std::uint32_t version = UINT32_MAX;                       // the oldest one that what is pending was validated under
    LogIndex bucket_begun;                                    // the entry for which the index knows the bucket
    record::ReaderVersion reader = record::ReaderVersion::second;  // of what is pending: a batch names only one
    std::uint8_t follows = 0;                                      // record::Record::follows of the next event
    bool touched = false;
    bool batch_partition_chosen = false;  // in the pending entry
    std::int64_t oldest_append_ms = INT64_MAX, oldest_bucket = INT64_MAX;
    std::int64_t asked_before_ms = INT64_MIN, asked_bucket = INT64_MIN;  // what a Retain entry in flight already says
    std::int64_t bytes = 0;
    bool bytes_asked = false;
    std::int64_t tick_due_ms = INT64_MAX;
    bool keep_log = false;
    bool told_unreadable = false;  // its ids, since it has these runs
};

struct Admission::Pending {
    std::int64_t append_ms = 0;
    std::vector<Waiter> waiters;
    std::vector<std::string> control_sections;
    std::vector<log::ControlDone> controls;
    std::vector<log::Produced> produced;
    std::size_t bytes = 0;      // estimate
    std::size_t bytes_max = 0;  // of the entry, at most
    std::size_t carried_bytes = 0;
    bool closed = false;  // nothing more may join (a catalog entry)
};

void Admission::Backlog::add(LogIndex index, std::uint64_t amount) {
    entries_.emplace_back(index, amount);
    sum_ += amount;
}

void Admission::Backlog::reach(LogIndex index) {
    for (; !entries_.empty() && entries_.front().first <= index; entries_.pop_front())
        sum_ -= entries_.front().second;
}

Admission::Admission(AdmissionOptions options, Clock& clock, Outputs outputs)
    : options_(std::move(options)),
      board_(options_.board ? options_.board : std::make_shared<AdmissionBoard>(clock)),
      raw_clock_(clock),
      clock_(board_->append_clock),
      outputs_(std::move(outputs)),
      counters_(board_->counters),
      ready_(board_->ready),
      idle_(board_->idle),
      disk_full_(board_->disk_full) {}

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
    if (!schema.dedup_key.empty()) {
        if (!admission.runs.empty()) next_share_us_ = 0;
        state->index = std::make_unique<dedup::Index>(schema.dedup_within_ms);
        state->index->adopt(std::move(admission.runs), LogIndex(0));
        // Which entries brought them is not known any more; the index tells buckets apart by entries. There were at
        // least as many as there are buckets.
        const std::size_t sealed = admission.sealed_count;
        CHECK(admission.recent_index.value >= admission.recent.size() - sealed &&
              admission.sealed_index.value >= sealed);
        std::uint64_t entry_index = admission.sealed_index.value - sealed;
        for (std::size_t i = 0; i < admission.recent.size(); i++) {
            const dedup::NewIds& ids = admission.recent[i];
            if (i == sealed) entry_index = admission.recent_index.value - (admission.recent.size() - sealed);
            state->index->begin_bucket(ids.bucket, LogIndex(++entry_index));
            for (const auto& entry : ids.entries) {
                dedup::Index::Found found;
                // A replayed id is there once: the log holds each id once within its window.
                (void)state->index->insert_if_new(entry.id, entry.place, LogIndex(entry_index), found);
            }
        }
    }
    if (admission.stored_event) {
        state->former_ids = std::make_unique<FormerIds>(options_.fingerprint_key, std::move(admission.stored_event));
    }
    streams_[admission.stream->id] = std::move(state);
}

void Admission::alter(StreamState& state, StreamAdmission&& altered) {
    const std::int64_t from_ms = state.stream->schema.dedup_within_ms;
    const std::int64_t to_ms = altered.stream->schema.dedup_within_ms;
    if (state.index && from_ms != to_ms) state.index->change_within(from_ms, to_ms);
    state.stream = std::move(altered.stream);
    state.partitions.resize(static_cast<std::size_t>(state.stream->schema.partitions));
    state.bucket_begun = LogIndex(0);
    state.oldest_append_ms = altered.oldest_append_ms;
    state.oldest_bucket = altered.oldest_bucket;
    state.bytes = altered.bytes;
    // What was asked under the definition before has no effect where it comes behind this one.
    state.asked_before_ms = state.asked_bucket = INT64_MIN;
    state.bytes_asked = false;
    next_expiry_us_ = 0;
}

void Admission::on_message(AdmissionMessage&& any) {
    struct Visitor {
        Admission& self;
        void operator()(IngestRequest&& m) const { self.requests_.push_back(std::move(m)); }
        void operator()(message::Control&& m) const { self.controls_.push_back(std::move(m)); }
        void operator()(message::Leading&& m) const {
            self.leading_ = true;
            self.next_index_ = self.first_index_ = m.next_index;
            self.term_ = m.term;
            self.leadership_id_ = m.leadership_id;
            self.committed_ = std::max(self.committed_, m.committed);
        }
        void operator()(message::Resigned&&) const { self.resign(); }
        void operator()(message::Recovered&& m) const {
            self.define(no_answers(self.options_.shard));
            for (auto& stream : m.streams)
                self.define(std::move(stream));
            self.clock_.begin(m.last_append_ms, m.after_gap_ms, std::move(m.leaps));
            self.producers_ = std::move(m.producers);
            self.recovered_ = true;
            // Apply may tell this before the raft loop tells of the commit. Its ids would look as if in flight.
            if (self.leading_) self.committed_ = std::max(self.committed_, LogIndex(self.next_index_.value - 1));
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
        }
        void operator()(message::CommittedUpTo&& m) const { self.committed_ = std::max(self.committed_, m.index); }
        void operator()(message::AppliedUpTo&& m) const { self.unapplied_.reach(m.index); }
        void operator()(message::RunsAdopted&& m) const {
            self.unsealed_ids_.reach(m.covered);
            auto* state = self.find(m.stream);
            if (state == nullptr) return;
            if (!m.runs.empty()) self.next_share_us_ = 0;
            if (state->index) state->index->adopt(std::move(m.runs), m.covered);
            state->told_unreadable = false;
            state->oldest_append_ms = m.oldest_append_ms;
            state->oldest_bucket = m.oldest_bucket;
            state->bytes = m.bytes;
            state->bytes_asked = false;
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
        void operator()(message::DiskState&& m) const { self.disk_full_ = m.full; }
        void operator()(message::Stop&&) const { self.stopping_ = true; }
    };
    std::visit(Visitor{*this}, std::move(any));
}

void Admission::refuse(IngestRequest&& request, Errc code, std::string detail) {
    IngestOutcome outcome;
    outcome.shard = options_.shard;
    outcome.status = Error{code, std::move(detail)};
    counters_.busy.fetch_add(1, std::memory_order_relaxed);
    request.done(std::move(outcome));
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

std::int64_t Admission::step() {
    const bool was_ready = ready_.load(std::memory_order_relaxed);
    ready_ = leading_ && recovered_ && !stopping_;
    if (!was_ready && ready_)
        obs::log(obs::Level::info, "shard_ready", {{"shard", std::to_string(options_.shard.value)}});
    const std::int64_t now_us = raw_clock_.monotonic_us();

    if (stopping_ || disk_full_) {
        for (; !requests_.empty(); requests_.pop_front()) {
            if (stopping_) {
                refuse(std::move(requests_.front()), Errc::shutting_down,
                       "the server is stopping; nothing was stored: send again later");
            } else {
                refuse(std::move(requests_.front()), Errc::disk_full, disk_full_detail);
            }
        }
    }
    if (!leading_ || !recovered_) return 100'000;

    // A quiet node has to say so, too, and one that stops: its next life begins at the wall clock.
    if (now_us >= next_clock_look_us_ || stopping_) {
        next_clock_look_us_ = now_us + clock_look_every_us;
        (void)clock_.now_ms();
        if (clock_.has_leapt()) open_pending();
    }
    if (!stopping_ && now_us >= next_expiry_us_) {
        next_expiry_us_ = now_us + expiry_every_us;
        expire();
    }
    if (!stopping_ && next_tick_ms_ != INT64_MAX) tick();
    while (!controls_.empty() && !(pending_ && pending_->closed)) {
        if (is_of_another_term(controls_.front().relay)) {
            controls_.front().applied(LogIndex(0), Error{Errc::not_leader, another_term});
            controls_.pop_front();
            continue;
        }
        if (controls_.front().alone && pending_) break;  // goes into an entry of its own, after this one
        add_control(std::move(controls_.front()));
        controls_.pop_front();
    }
    for (;;) {
        unfollowed_.reach(LogIndex(board_->others_applied.load(std::memory_order_relaxed)));
        // Beyond the dedup memory ingest slows down to what checkpoints take away; nothing is forgotten for it.
        while (!requests_.empty() && unapplied_.sum() <= options_.apply_lag_bytes &&
               unfollowed_.sum() <= unfollowed_bytes_max &&
               (unsealed_ids_.sum() + pending_ids_ + ids_kept(requests_.front()) <= ids_max() ||
                ids_of(requests_.front()) > request_ids_max()) &&
               !(pending_ &&
                 (pending_->closed || pending_->bytes >= limits::entry_bytes_target ||
                  pending_->bytes_max + entry_bytes_of(requests_.front()) > limits::request_entry_bytes_max))) {
            const IngestRequest& next = requests_.front();
            const StreamState* const state = find(next.stream->id);
            if (state != nullptr && state->touched && next.events && next.events->reader != state->reader) break;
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
    idle_ = !pending_ && counts_since_us_ < 0 && requests_.empty() && controls_.empty() &&
            next_index_.value == committed_.value + 1;
    std::int64_t wait_us = counts_since_us_ >= 0 ? 200'000 : 1'000'000;
    if (next_tick_ms_ != INT64_MAX && !pending_)  // what is pending goes with the next commit, and a tick after it
        wait_us = std::clamp<std::int64_t>(std::min<std::int64_t>(next_tick_ms_ - clock_.published_ms(), 1'000) * 1000,
                                           1'000, wait_us);
    return wait_us;
}

void Admission::resign() {
    const Error not_leader{Errc::not_leader, "this node is no longer the leader; nothing was stored"};
    ready_ = leading_ = false;
    for (; !requests_.empty(); requests_.pop_front())
        refuse(std::move(requests_.front()), not_leader.code, not_leader.detail);
    for (; !controls_.empty(); controls_.pop_front())
        controls_.front().applied(LogIndex(0), not_leader);
    if (const auto pending = std::exchange(pending_, nullptr)) {
        for (auto& waiter : pending->waiters) {
            waiter.outcome.status = not_leader;
            waiter.done(std::move(waiter.outcome));
        }
        for (auto& applied : pending->controls)
            applied(LogIndex(0), not_leader);
    }
    idle_ = true;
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
    pending_->bytes += control.section.size();
    pending_->bytes_max += control.section.size();
    pending_->control_sections.push_back(std::move(control.section));
    pending_->controls.push_back(std::move(control.applied));
    if (control.relay) note_relayed(*control.relay, {});
    if (control.alone) pending_->closed = true;
}

void Admission::note_relayed(const Relay& relay, std::string outcome) {
    message::Control note = control_of(log::Relayed{relay.start, relay.number, std::move(outcome)});
    pending_->bytes += note.section.size();
    pending_->bytes_max += note.section.size();
    pending_->control_sections.push_back(std::move(note.section));
    pending_->controls.push_back(std::move(note.applied));
}

bool Admission::is_of_another_term(const std::optional<Relay>& relay) const {
    return relay && relay->term != term_;
}

std::size_t Admission::ids_max() const {
    return options_.dedup_memory / table_bytes_an_id;
}

// A checkpoint begins when half of ids_max() are there, so whoever waits for room gets it.
std::size_t Admission::request_ids_max() const {
    return ids_max() / 2;
}

void Admission::admit(IngestRequest&& request) {
    if (is_of_another_term(request.relay)) return refuse(std::move(request), Errc::not_leader, another_term);
    // Another leader may have moved the source's position since.
    if (request.source && request.source->run < first_index_)
        return refuse(std::move(request), Errc::not_leader, another_term);
    auto* state = find(request.stream->id);
    if (state == nullptr) {
        refuse(std::move(request), Errc::not_found,
               "stream " + request.stream->name + " was dropped; nothing was stored");
        return;
    }
    if (state->stream->is_derived)  // apply gives its offsets
        return refuse(std::move(request), Errc::conflict, "events cannot be sent to a derived stream");
    if (const std::size_t ids = ids_of(request); ids > request_ids_max()) {
        refuse(std::move(request), Errc::too_large,
               std::to_string(ids) +
                   " events with an id in one request exceed what this server's limits.dedup_memory allows at once (" +
                   std::to_string(request_ids_max()) + "); nothing was stored: send fewer per request");
        return;
    }
    // Nobody could write or apply such an entry, and what it has of offsets and ids is taken from here on.
    const std::size_t entry_bytes = entry_bytes_of(request);
    if (entry_bytes > limits::request_entry_bytes_max) {
        refuse(std::move(request), Errc::too_large,
               "the events and their keys take " + std::to_string(entry_bytes) + " bytes in the log, more than " +
                   std::to_string(limits::request_entry_bytes_max) + "; nothing was stored: split the request");
        return;
    }
    if (request.batch && static_cast<std::size_t>(request.batch->partition) >= state->partitions.size())
        return refuse(std::move(request), Errc::recovering, "the partition is still being created; nothing was stored");
    if (request.dry_run) return try_out(*state, std::move(request));
    if (request.key && was_answered(request)) return;
    Waiter waiter;
    waiter.leadership_id = leadership_id_;
    waiter.outcome.shard = options_.shard;
    LogIndex wait_on;  // 0: nothing to wait for
    if (request.batch) {
        admit_batch(*state, request, waiter.outcome, wait_on);
    } else {
        admit_events(*state, request, waiter.outcome, wait_on);
    }
    waiter.done = std::move(request.done);
    if (request.source && waiter.outcome.status) {
        add_control({std::move(request.source->section), [](LogIndex, const Status&) {}});
        wait_on = next_index_;
    }
    if (request.key && waiter.outcome.status) {
        // Its own record makes the entry that it waits for, whatever became of its events.
        open_pending();
        wait_on = next_index_;
        waiter.outcome.applied_index = next_index_;
        keep_answer(*request.key, waiter.outcome);
    }

    if (pending_) pending_->bytes_max += entry_bytes;
    const bool stored = waiter.outcome.accepted > 0 ||
                        (waiter.outcome.rejected > 0 && state->stream->schema.on_error != record::OnError::reject);
    if ((state->duplicate > 0 || state->refused > 0 || state->bad_times > 0) && counts_since_us_ < 0)
        counts_since_us_ = raw_clock_.monotonic_us();
    if (stored || (pending_ && wait_on == next_index_)) {
        waiter.outcome.applied_index = next_index_;
        if (request.relay) note_relayed(*request.relay, encode_outcome(waiter.outcome));
        pending_->waiters.push_back(std::move(waiter));
    } else if (wait_on > committed_) {
        // Only duplicates, and the first of one of them is still in flight: its fate is theirs.
        waiter.outcome.applied_index = wait_on;
        outputs_.wait_on(wait_on, std::move(waiter));
    } else {
        waiter.outcome.applied_index = committed_;
        waiter.done(std::move(waiter.outcome));
    }
}

Status Admission::look_up(StreamState& state, const record::DecodedEvents& events, std::size_t begin, std::size_t count,
                          std::vector<dedup::Index::Found>& found) {
    const auto first = events.fingerprint.begin() + static_cast<std::ptrdiff_t>(begin);
    const std::vector<record::Fingerprint> ids(first, first + static_cast<std::ptrdiff_t>(count));
    TRY(state.index->look_up(ids, found));
    if (!state.former_ids) return {};
    const std::int64_t now_ms = clock_.published_ms(), within_ms = state.stream->schema.dedup_within_ms;
    if (state.former_until_ms == INT64_MIN)
        state.former_until_ms = now_ms + within_ms + dedup::bucket_width_ms(within_ms);
    if (now_ms <= state.former_until_ms) return state.former_ids->look_up(*state.index, events, begin, found);
    state.former_ids.reset();
    return {};
}

// As admit_events(), but nothing is left of it: neither in the index nor in a counter. A duplicate of what is in flight
// is one, although that may still fail: nothing is promised of a dry run.
void Admission::try_out(StreamState& state, IngestRequest&& request) {
    const record::DecodedEvents& events = *request.events;
    IngestOutcome outcome;
    outcome.shard = options_.shard;
    outcome.applied_index = committed_;
    DryRunJudge judge(events, *request.dry_run, outcome);
    const std::size_t rows = events.raw.size();
    std::vector<dedup::Index::Found> found;
    std::vector<DryRunJudge::First> known;
    for (std::size_t begin = 0; begin < rows; begin += look_up_block) {
        if (begin > 0) os::let_others_run();
        const std::size_t count = std::min(rows - begin, look_up_block);
        if (state.index) {
            if (const auto looked = look_up(state, events, begin, count, found); !looked) {
                outcome.status = without_ids(state, looked.error(), false);
                break;
            }
            known.clear();
            for (const auto& hit : found)
                known.push_back({hit.duplicate, hit.place.partition(), hit.place.offset()});
        }
        judge.judge(begin, count, known);
    }
    judge.finish();
    request.done(std::move(outcome));
}

// What each partition's batch may get of these events. Its builder has room for that once the first of them is new:
// else it would double its buffer up to it and copy all of it once more, or hold memory for nothing but duplicates.
std::vector<Admission::Room> Admission::rooms_for(const StreamState& state, const record::DecodedEvents& events) {
    std::vector<Room> rooms(state.partitions.size());
    for (std::size_t row = 0; row < events.raw.size(); row++) {
        const std::int32_t partition = events.partition[row] < 0 ? state.next_partition : events.partition[row];
        Room& room = rooms[static_cast<std::size_t>(partition)];
        room.records++;
        room.bytes += std::size_t{events.raw[row].size} + events.key[row].size;
    }
    return rooms;
}

void Admission::admit_events(StreamState& state, IngestRequest& request, IngestOutcome& outcome, LogIndex& wait_on) {
    std::shared_ptr<const record::DecodedEvents> events = std::move(request.events);
    request.events = nullptr;
    const std::size_t rows = events->raw.size();
    const std::string_view body = request.body;
    // As validated: by the definition of now or, where an ALTER came meanwhile, by the one before. Both know the
    // stream's keys alike, and the sender has not been told of the later one.
    state.version = std::min(state.version, request.stream->version);
    state.reader = events->reader;

    std::vector<std::vector<std::uint32_t>> chosen(state.partitions.size());  // rows by partition
    std::vector<std::int64_t> first_offset(state.partitions.size());
    for (std::size_t p = 0; p < state.partitions.size(); p++)
        first_offset[p] = state.partitions[p].next_offset;

    std::vector<Room> rooms;  // empty: it is not worth it
    if (body.size() >= reserve_bytes_min) rooms = rooms_for(state, *events);
    std::vector<dedup::Index::Found> found;
    bool batch_partition_used = false;
    Status looked;
    for (std::size_t begin = 0; begin < rows; begin += look_up_block) {
        if (begin > 0) os::let_others_run();
        const std::size_t end = std::min(rows, begin + look_up_block);
        if (state.index) {
            looked = look_up(state, *events, begin, end - begin, found);
            if (!looked) break;  // what came before is stored
        }
        for (std::size_t row = begin; row < end; row++) {
            const auto r = static_cast<std::uint32_t>(row);
            auto partition = events->partition[row];
            if (partition < 0) {
                partition = state.next_partition;
                batch_partition_used = true;
            }
            CHECK(static_cast<std::size_t>(partition) < state.partitions.size());
            auto& tail = state.partitions[static_cast<std::size_t>(partition)];
            const auto& id = events->fingerprint[row];
            if (state.index &&
                is_duplicate(state, id, dedup::Place::of(partition, tail.next_offset), found[row - begin])) {
                note_duplicate(found[row - begin], events->index[row], outcome, wait_on);
                continue;
            }
            open_pending();
            const std::int64_t time_ms = time_of(events->columns.event_time_ms[row], outcome);
            const auto raw = events->raw[row];
            const auto key = events->key[row];
            std::optional<std::string_view> key_text;
            if (key.size > 0) key_text = std::string_view(events->columns.bytes).substr(key.offset, key.size);
            auto& rows_chosen = chosen[static_cast<std::size_t>(partition)];
            const std::size_t bytes = std::size_t{raw.size} + key.size;
            close_if_full(state, tail, bytes);
            if (!rooms.empty()) {
                Room& room = rooms[static_cast<std::size_t>(partition)];
                if (rows_chosen.empty() || tail.builder.empty()) {
                    const std::size_t batch_bytes =
                        closes_batches(state.reader) ? std::min(room.bytes, record::batch_bytes_target) : room.bytes;
                    tail.builder.reserve(room.records * batch_bytes / std::max<std::size_t>(room.bytes, 1),
                                         batch_bytes);
                }
                room.records--;
                room.bytes -= bytes;
            }
            tail.builder.add(time_ms, key_text, body.substr(raw.offset, raw.size), {}, state.follows);
            if (state.partitions.size() > 1) state.follows = static_cast<std::uint8_t>(partition + 1);
            if (state.index) {
                tail.fingerprints.push_back(id);
                pending_ids_ += id.has_key() ? 1 : 0;
            }
            rows_chosen.push_back(r);
            tail.next_offset++;
        }
    }
    if (batch_partition_used) state.batch_partition_chosen = true;

    const std::size_t carried_bytes = events->memory_bytes();
    const bool is_carried = events->has_columns() && carried_bytes <= carried_bytes_max;
    for (std::size_t p = 0; p < chosen.size(); p++) {
        if (chosen[p].empty()) continue;
        const auto count = static_cast<std::uint32_t>(chosen[p].size());
        outcome.accepted += count;
        outcome.partitions.push_back({static_cast<PartitionNo>(p), first_offset[p], count});
        if (is_carried) state.partitions[p].carried.push_back({events, std::move(chosen[p])});
        state.partitions[p].is_read_again |= !is_carried;
    }
    if (outcome.accepted > 0) {
        if (is_carried) pending_->carried_bytes += carried_bytes;
        pending_->bytes += body.size() + std::size_t{outcome.accepted} * 40;
    }
    count_events(state, outcome);
    if (!looked) {
        outcome.status = without_ids(state, looked.error(), outcome.accepted > 0);
        return;
    }
    keep_rejected(state, request, *events, outcome);
}

// `hit` comes from look_up(). An id that is new is taken, at `place`.
bool Admission::is_duplicate(StreamState& state, const record::Fingerprint& id, dedup::Place place,
                             dedup::Index::Found& hit) {
    if (!id.has_key()) return false;
    if (hit.duplicate) return true;
    // If it is one after all, the first of it came after the look-up: the entry is open already.
    open_pending();
    begin_bucket(state);
    return !state.index->insert_if_new(id, place, next_index_, hit);
}

// The timestamp of an event's record.
std::int64_t Admission::time_of(std::int64_t event_time_ms, IngestOutcome& outcome) const {
    outcome.unreadable_times += event_time_ms == record::event_time_unreadable ? 1 : 0;
    outcome.future_times += event_time_ms == record::event_time_ahead ? 1 : 0;
    return record::is_stamped(event_time_ms) ? pending_->append_ms : event_time_ms;
}

void Admission::close_batch(const StreamState& state, PartitionTail& tail) const {
    record::BatchBuilder& builder = tail.builder;
    if (builder.empty()) return;
    ClosedBatch& batch = tail.closed.emplace_back();
    batch.count = static_cast<std::uint32_t>(builder.count());
    batch.base_offset = tail.next_offset - builder.count();
    batch.min_time_ms = builder.min_timestamp_ms();
    batch.max_time_ms = builder.max_timestamp_ms();
    builder.finish(batch.base_offset, epoch_of(term_), record::Codec::none, state.reader);
    batch.bytes = builder.take();
}

void Admission::close_if_full(const StreamState& state, PartitionTail& tail, std::size_t record_bytes) const {
    const bool is_full = tail.builder.bytes() + record_bytes + record_bytes_beside > record::batch_bytes_target;
    if (is_full && closes_batches(state.reader)) close_batch(state, tail);
}

void Admission::touch(StreamState& state) {
    if (!std::exchange(state.touched, true)) touched_.push_back(&state);
}

void Admission::count_events(StreamState& state, const IngestOutcome& outcome) {
    if (outcome.accepted > 0) touch(state);
    counters_.accepted.fetch_add(outcome.accepted, std::memory_order_relaxed);
    counters_.duplicates.fetch_add(outcome.duplicates, std::memory_order_relaxed);
    state.duplicate += outcome.duplicates;
    const std::uint64_t bad_times = std::uint64_t{outcome.unreadable_times} + outcome.future_times;
    counters_.bad_times.fetch_add(bad_times, std::memory_order_relaxed);
    state.bad_times += bad_times;
}

// Lists the rejected events in the outcome, and makes them dead letters if the stream has those.
void Admission::keep_rejected(StreamState& state, const IngestRequest& request, const record::DecodedEvents& events,
                              IngestOutcome& outcome) {
    const record::Schema& schema = request.stream->schema;
    list_rejected(events, outcome);
    if (outcome.rejected == 0) return;
    if (schema.on_error == record::OnError::reject) {
        if (request.batch) outcome.rejected = static_cast<std::uint32_t>(request.batch->count);  // all or nothing
        state.refused += outcome.rejected;
        counters_.refused.fetch_add(outcome.rejected, std::memory_order_relaxed);
        return;
    }
    open_pending();
    const std::size_t dead_bytes = dead_letter_bytes_of(schema, events, request.content_type);
    if (dead_bytes >= reserve_bytes_min) state.dead.builder.reserve(events.rejected.size(), dead_bytes);
    for (const auto& rejection : events.rejected) {
        const std::string_view column =
            rejection.column >= 0 ? std::string_view(schema.columns[static_cast<std::size_t>(rejection.column)].name)
                                  : std::string_view();
        record::Record sent;
        if (request.batch) {
            sent = request.batch->records[rejection.index];
        } else {
            sent.value = std::string_view(request.body).substr(rejection.raw.offset, rejection.raw.size);
        }
        const std::array<record::Header, 5> headers = {{
            {"reason", record::reject_name(rejection.reason)},
            {"column", column},
            {"message", rejection.message},
            {"content_type", request.content_type},
            {"headers", sent.headers},  // a Kafka record's own, as it has them
        }};
        state.dead.builder.add(pending_->append_ms, sent.has_key ? std::optional(sent.key) : std::nullopt, sent.value,
                               std::span(headers).first(request.batch ? 5 : 4));
        state.dead.next_offset++;
        pending_->bytes += sent.key.size() + sent.value.size() + sent.headers.size() + rejection.message.size() + 128;
    }
    counters_.dead_lettered.fetch_add(outcome.rejected, std::memory_order_relaxed);
    touch(state);
}

void Admission::admit_batch(StreamState& state, IngestRequest& request, IngestOutcome& outcome, LogIndex& wait_on) {
    const ClientBatch& batch = *request.batch;
    const bool is_idempotent = batch.producer >= 0;
    log::Produced produced{state.stream->id,     batch.partition,
                           batch.producer,       batch.epoch,
                           batch.first_sequence, log::sequence_after(batch.first_sequence, batch.count - 1)};
    // Before dedup: a retry would consist of duplicates, and must get the first answer.
    if (is_idempotent && !is_in_sequence(produced, outcome, wait_on)) return;
    if (request.stream->schema.on_error == record::OnError::reject && !request.events->rejected.empty()) {
        keep_rejected(state, request, *request.events, outcome);
        outcome.fault = BatchFault::invalid_record;
        outcome.status = Error{Errc::invalid_argument, "record " + std::to_string(outcome.errors[0].index) + ": " +
                                                           outcome.errors[0].message + "; the batch was not stored"};
        return;
    }
    outcome.status = store_batch(state, request, outcome, wait_on);
    if (!is_idempotent || !outcome.status) return;
    open_pending();
    produced.base_offset = outcome.base_offset;
    producers_.note(produced, next_index_);
    pending_->produced.push_back(produced);
    pending_->bytes += batch_bytes_beside;
    wait_on = next_index_;
}

// False: the batch is answered without being stored.
bool Admission::is_in_sequence(const log::Produced& produced, IngestOutcome& outcome, LogIndex& wait_on) {
    using Kind = log::Producers::Verdict::Kind;
    const log::Producers::Verdict verdict = producers_.check(produced);
    switch (verdict.kind) {
        case Kind::next:
            return true;
        case Kind::repeated:
            outcome.base_offset = verdict.first.base_offset;
            wait_on = verdict.first.index;
            counters_.answered_again.fetch_add(1, std::memory_order_relaxed);
            break;
        case Kind::out_of_order:
            outcome.fault = BatchFault::out_of_order;
            outcome.status = Error{Errc::conflict, "expected sequence " + std::to_string(verdict.expected) + ", got " +
                                                       std::to_string(produced.first_sequence)};
            break;
        case Kind::old_epoch:
            outcome.fault = BatchFault::old_epoch;
            outcome.status = Error{Errc::conflict, "this producer has already used a newer epoch"};
            break;
    }
    return false;
}

// All or nothing, so that a retry can take the same sequence numbers.
Status Admission::store_batch(StreamState& state, IngestRequest& request, IngestOutcome& outcome, LogIndex& wait_on) {
    const ClientBatch& batch = *request.batch;
    const std::shared_ptr<const record::DecodedEvents> events = std::move(request.events);
    const std::size_t rows = events->raw.size();
    std::vector<dedup::Index::Found> found, block;
    for (std::size_t begin = 0; state.index && begin < rows; begin += look_up_block) {
        if (begin > 0) os::let_others_run();
        const Status looked = look_up(state, *events, begin, std::min(rows - begin, look_up_block), block);
        if (!looked) return without_ids(state, looked.error(), false);
        found.insert(found.end(), block.begin(), block.end());
    }
    state.version = std::min(state.version, request.stream->version);
    state.reader = events->reader;
    PartitionTail& tail = state.partitions[static_cast<std::size_t>(batch.partition)];
    const std::int64_t base_offset = tail.next_offset;
    std::vector<std::uint32_t> chosen;
    bool keeps_times = true, is_stamped = rows > 0;
    for (std::uint32_t row = 0; row < rows; row++) {
        const record::Fingerprint& id = events->fingerprint[row];
        if (state.index) {
            const auto place = dedup::Place::of(batch.partition, base_offset + std::ssize(chosen));
            if (is_duplicate(state, id, place, found[row])) {
                note_duplicate(found[row], events->index[row], outcome, wait_on);
                continue;
            }
            tail.fingerprints.push_back(id);
            pending_ids_ += id.has_key() ? 1 : 0;
        }
        const std::int64_t time_ms = events->columns.event_time_ms[row];
        keeps_times &= !record::is_stamped(time_ms) && time_ms == batch.records[events->index[row]].timestamp_ms;
        is_stamped &= record::is_stamped(time_ms);
        chosen.push_back(row);
    }
    const auto count = static_cast<std::uint32_t>(batch.count);
    outcome.accepted = batch.records.empty() ? count : static_cast<std::uint32_t>(chosen.size());
    keep_rejected(state, request, *events, outcome);
    if (outcome.accepted > 0) open_pending();
    if (outcome.accepted == count && keeps_times) {
        close_batch(state, tail);
        record::place_batch(request.body, base_offset, epoch_of(term_));
        // Its columns stay in memory with the entry, however well it is compressed.
        pending_->bytes += std::max(request.body.size(), batch.reader.bytes().size()) + batch_bytes_beside;
        tail.closed.push_back({std::move(request.body), base_offset, count, batch.min_time_ms, batch.max_time_ms});
        tail.next_offset += count;
    } else {
        for (const std::uint32_t row : chosen) {
            const record::Record& sent = batch.records[events->index[row]];
            const std::size_t bytes = sent.key.size() + sent.value.size() + sent.headers.size();
            close_if_full(state, tail, bytes);
            tail.builder.add_record(sent, time_of(events->columns.event_time_ms[row], outcome));
            tail.next_offset++;
            pending_->bytes += bytes + record_bytes_beside;
        }
    }
    count_events(state, outcome);
    if (outcome.accepted == 0) return {};
    if (outcome.accepted == count) outcome.base_offset = base_offset;
    if (is_stamped) outcome.append_time_ms = pending_->append_ms;
    outcome.partitions.push_back({batch.partition, base_offset, outcome.accepted});
    if (rows > 0 && events->has_columns()) {
        pending_->carried_bytes += events->memory_bytes();
        tail.carried.push_back({events, std::move(chosen)});
    } else {
        tail.is_read_again = true;
    }
    return {};
}

// A request with a key is answered once. True: this one has been told where the answer of the first one is, or that
// nobody knows.
bool Admission::was_answered(IngestRequest& request) {
    auto* answers = find(log::answers_stream(options_.shard));
    CHECK(answers != nullptr && answers->index != nullptr);
    std::vector<dedup::Index::Found> found;
    const auto looked = answers->index->look_up({request.key->id}, found);
    if (!looked) {
        const Error refusal = without_ids(*answers, looked.error(), false);
        refuse(std::move(request), refusal.code, refusal.detail);
        return true;
    }
    if (!found[0].duplicate) return false;
    IngestOutcome outcome;
    outcome.shard = options_.shard;
    outcome.in_progress = found[0].in_flight > committed_;
    if (!outcome.in_progress) outcome.answered_at = found[0].place.offset();
    // An id in a run has no index, and the node that took the request may not have applied its entry yet.
    outcome.applied_index = request.relay ? std::max(found[0].in_flight, committed_) : found[0].in_flight;
    counters_.answered_again.fetch_add(1, std::memory_order_relaxed);
    request.done(std::move(outcome));
    return true;
}

void Admission::keep_answer(const RequestKey& key, const IngestOutcome& outcome) {
    StreamState& answers = *find(log::answers_stream(options_.shard));
    PartitionTail& tail = answers.partitions[0];
    begin_bucket(answers);
    dedup::Index::Found found;
    const bool is_new = answers.index->insert_if_new(key.id, dedup::Place::of(0, tail.next_offset), next_index_, found);
    CHECK(is_new);  // was_answered() has looked, and nothing came between
    const std::string answer = key.answer(outcome);
    tail.builder.add(pending_->append_ms, dedup::id_bytes(key.id), answer);  // the answer does not tell its key
    tail.fingerprints.push_back(key.id);
    tail.next_offset++;
    pending_ids_++;
    pending_->bytes += answer.size() + 64;
    pending_->bytes_max += answer.size() + record_bytes_beside + batch_bytes_beside;
    touch(answers);
}

void Admission::seal_and_propose() {
    CHECK(pending_ != nullptr);
    auto buffer = std::make_shared<log::EntryBuffer>();
    buffer->append_time_ms = pending_->append_ms;
    buffer->carried_bytes = pending_->carried_bytes;
    buffer->owned.emplace_back();  // the entry's head, when the sections are counted

    auto add_section = [&](std::string bytes) {
        log::EntryBuffer::Part part;
        part.head = static_cast<std::uint32_t>(buffer->owned.size());
        buffer->owned.push_back(std::move(bytes));
        buffer->parts.push_back(std::move(part));
    };
    auto add_batches = [&](StreamState& state, PartitionNo partition, PartitionTail& tail) {
        close_batch(state, tail);
        log::BatchSection section;
        section.stream = state.stream->id;
        section.version = std::min(state.version, state.stream->version);
        section.partition = partition;
        std::size_t next_carried = 0;
        for (ClosedBatch& batch : tail.closed) {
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
            log::EntryBuffer::Part part;
            part.is_batch = true;
            part.head = static_cast<std::uint32_t>(buffer->owned.size());
            buffer->owned.push_back(log::encode_batch_head(section));
            part.batch = static_cast<std::uint32_t>(buffer->owned.size());
            buffer->owned.push_back(std::move(batch.bytes));
            if (!tail.is_read_again && !tail.carried.empty())
                part.carried = take_rows(tail.carried, next_carried, batch.count);
            buffer->parts.push_back(std::move(part));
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
        if (state->batch_partition_chosen) {
            state->batch_partition_chosen = false;
            state->next_partition = (state->next_partition + 1) % state->stream->schema.partitions;
        }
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
    counters_.entry_bytes.fetch_add(buffer->bytes, std::memory_order_relaxed);
    unapplied_.add(next_index_, buffer->bytes);
    unfollowed_.add(next_index_, buffer->bytes);
    if (pending_ids_ > 0) unsealed_ids_.add(next_index_, std::exchange(pending_ids_, 0));

    Proposal proposal;
    proposal.index = next_index_;
    proposal.leadership_id = leadership_id_;
    proposal.buffer = std::move(buffer);
    proposal.waiters = std::move(pending_->waiters);
    proposal.controls = std::move(pending_->controls);
    pending_.reset();
    next_index_ = LogIndex(next_index_.value + 1);
    outputs_.propose(std::move(proposal));
}

void Admission::expire() {
    const std::int64_t clock_ms = clock_.now_ms();  // also what ends the pause on a quiet node
    // What expires joins the pending entry where there is one, so that entry's append time decides, which may be older:
    // else an event of the same entry could be stored again within WITHIN.
    const std::int64_t now_ms = pending_ ? pending_->append_ms : clock_ms;
    const bool paused = clock_.expiry_paused();
    if (paused != expiry_paused_) {
        expiry_paused_ = paused;
        obs::log(
            obs::Level::warning, paused ? "expiry_paused" : "expiry_resumed",
            {{"why", "the wall clock is an hour ahead of the log's, or the last append was more than 30 days ago"}});
    }
    if (paused) return;
    for (auto& [id, state] : streams_) {
        log::Retain retain;
        retain.stream = id;
        retain.version = state->stream->version;
        bool any = false;
        const std::int64_t before_ms = clock_.older_than(state->stream->retain_ms, now_ms);
        if (!state->keep_log && state->oldest_append_ms < before_ms &&
            state->asked_before_ms < state->oldest_append_ms) {
            retain.appended_before_ms = state->asked_before_ms = before_ms;
            any = true;
        }
        if (!state->keep_log && state->stream->retain_bytes >= 0 && state->bytes > state->stream->retain_bytes &&
            !state->bytes_asked) {
            retain.bytes_kept = state->stream->retain_bytes;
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
        if (any) controls_.push_back(control_of(retain));
    }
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
    const auto in_mib = [](std::size_t bytes) {
        return std::to_string((bytes + limits::mib - 1) / limits::mib) + "MiB";
    };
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
