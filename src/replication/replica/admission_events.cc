// Admission of one request: its events or its Kafka batch are deduplicated, get offsets and join the pending entry.
#include "base/check.h"
#include "base/limits.h"
#include "os/thread.h"
#include "record/identity.h"
#include "record/registered_schemas.h"
#include "replica/admission.h"
#include "replica/detail/admission_state.h"
#include "replica/dry_run.h"
#include "replica/line_times.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <span>
#include <utility>

namespace weir::replica {
namespace {

constexpr std::size_t reserve_bytes_min = 64 * limits::kib;
constexpr std::size_t look_up_block = 256;

void note_duplicate(const dedup::Index::Found& first, std::uint32_t index, IngestOutcome& outcome, LogIndex& wait_on) {
    outcome.duplicates++;
    wait_on = std::max(wait_on, first.in_flight);
    if (outcome.duplicate_of.size() < limits::answer_list_max) {
        outcome.duplicate_of.push_back({index, first.place.partition(), first.place.offset()});
    } else {
        outcome.duplicate_of_truncated = true;
    }
}

// A producer learns only whether its whole batch was stored. A source counts the records that were not.
bool is_all_or_nothing(const IngestRequest& request) {
    return request.batch && !request.source && refuses_bad_events(request);
}

// Kafka's LogAppendTime.
bool stamps_arrival(const record::Schema& schema) {
    return schema.event_time < 0 || schema.topic_config("message.timestamp.type") == "LogAppendTime";
}

// Looks up the other ids of a hook's events (record/identity.h). This must come before any of them is stored, because
// equal events of one delivery are no duplicates. `found` stays empty for other streams.
Status look_up_other_ids(dedup::Index& index, const IngestRequest& request, const record::DecodedEvents& events,
                         std::vector<dedup::Index::Found>& found) {
    const record::Schema& schema = request.stream->schema;
    if (!record::has_request_key(schema) || record::guesses_id(schema)) return {};
    const std::string_view body = request.body;
    std::vector<record::Fingerprint> ids(events.raw.size());
    for (std::size_t row = 0; row < ids.size(); row++)
        ids[row] = record::other_batch_id(schema, events.fingerprint[row],
                                          body.substr(events.raw[row].offset, events.raw[row].size));
    return index.look_up(ids, found);
}

std::int32_t epoch_of(Term term) {
    return static_cast<std::int32_t>(term.value & 0x7fffffff);
}

}  // namespace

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
    IngestOutcome outcome = outcome_of(options_.shard);
    outcome.applied_index = committed_;
    DryRunJudge judge(events, *request.dry_run, outcome);
    const std::size_t rows = events.raw.size();
    std::vector<dedup::Index::Found> found;
    std::vector<DryRunJudge::First> known;
    for (std::size_t begin = 0; begin < rows; begin += look_up_block) {
        if (begin > 0) os::let_others_run();
        const std::size_t count = std::min(rows - begin, look_up_block);
        if (const Status looked = state.index ? look_up(state, events, begin, count, found) : Status(); !looked) {
            outcome.status = without_ids(state, looked.error(), false);
            break;
        }
        known.clear();
        for (const auto& hit : found)
            known.push_back({hit.duplicate, hit.place.partition(), hit.place.offset()});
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

    const std::vector<std::int64_t> line_times =
        filled_line_times(request.stream->schema, events->columns.event_time_ms);
    std::vector<Room> rooms;  // empty: it is not worth it
    if (body.size() >= reserve_bytes_min) rooms = rooms_for(state, *events);
    std::vector<dedup::Index::Found> found, found_otherwise;
    Status looked = state.index ? look_up_other_ids(*state.index, request, *events, found_otherwise) : Status();
    for (std::size_t begin = 0; looked && begin < rows; begin += look_up_block) {
        if (begin > 0) os::let_others_run();
        const std::size_t end = std::min(rows, begin + look_up_block);
        if (state.index) {
            looked = look_up(state, *events, begin, end - begin, found);
            if (!looked) break;  // what came before is stored
        }
        for (std::size_t row = begin; row < end; row++) {
            auto partition = events->partition[row];
            if (partition < 0) {
                partition = state.next_partition;
                state.batch_partition_chosen = true;
            }
            CHECK(static_cast<std::size_t>(partition) < state.partitions.size());
            auto& tail = state.partitions[static_cast<std::size_t>(partition)];
            if (!found_otherwise.empty() && found_otherwise[row].duplicate) found[row - begin] = found_otherwise[row];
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
                    const std::size_t batch_bytes = std::min(room.bytes, record::batch_bytes_target);
                    tail.builder.reserve(room.records * batch_bytes / std::max<std::size_t>(room.bytes, 1),
                                         batch_bytes);
                }
                room.records--;
                room.bytes -= bytes;
            }
            tail.builder.add(line_times.empty() ? time_ms : line_times[row], key_text,
                             body.substr(raw.offset, raw.size), {}, state.follows);
            if (state.partitions.size() > 1) state.follows = static_cast<std::uint8_t>(partition + 1);
            if (state.index) {
                tail.fingerprints.push_back(id);
                pending_ids_ += id.has_key() ? 1 : 0;
            }
            rows_chosen.push_back(static_cast<std::uint32_t>(row));
            tail.next_offset++;
        }
    }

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
    if (looked) return keep_rejected(state, request, *events, outcome);
    outcome.status = without_ids(state, looked.error(), outcome.accepted > 0);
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
    // Consumers give all records of such a batch its latest time.
    const bool has_arrival = batch.min_time_ms == pending_->append_ms && batch.max_time_ms == pending_->append_ms;
    if (has_arrival && stamps_arrival(state.stream->schema)) record::mark_append_time(batch.bytes);
    compress_last_batch(state, tail);
}

// Hidden streams stay as they are: their records are read again soon, one at a time.
void Admission::compress_last_batch(const StreamState& state, PartitionTail& tail) const {
    ClosedBatch& batch = tail.closed.back();
    const bool is_lz4 = std::exchange(tail.has_produced, false) && state.uses_lz4;
    if (state.stream->id.is_null() || !record::may_compress_batch(batch.bytes)) return;
    if (tail.compression_pause.skips_next()) return;
    batch.compression =
        std::make_shared<BatchCompression>(std::move(batch.bytes), is_lz4 ? record::Codec::lz4 : record::Codec::zstd);
    if (options_.offer_work) options_.offer_work([compression = batch.compression] { compression->run(); });
}

// Other threads compress from the first batch on, so this one helps from the last.
void Admission::close_pending_batches() {
    std::vector<BatchCompression*> compressions;
    const auto close = [&](const StreamState& state, PartitionTail& tail) {
        close_batch(state, tail);
        for (const ClosedBatch& batch : tail.closed)
            if (batch.compression) compressions.push_back(batch.compression.get());
    };
    for (StreamState* state : touched_) {
        for (PartitionTail& tail : state->partitions)
            close(*state, tail);
        close(*state, state->dead);
    }
    for (; !compressions.empty(); compressions.pop_back())
        compressions.back()->run();
}

void Admission::close_if_full(const StreamState& state, PartitionTail& tail, std::size_t record_bytes) const {
    const bool is_full = tail.builder.bytes() + record_bytes + record_bytes_beside > record::batch_bytes_target;
    if (is_full) close_batch(state, tail);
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
    const std::size_t dead_bytes = dead_letter_bytes_of(request, events);
    const bool has_no_room = request.is_public && state.dead_bytes + dead_bytes > public_dead_bytes_max(*state.stream);
    if (refuses_bad_events(request) || has_no_room) {
        if (is_all_or_nothing(request)) outcome.rejected = static_cast<std::uint32_t>(request.batch->count);
        state.refused += outcome.rejected;
        counters_.refused.fetch_add(outcome.rejected, std::memory_order_relaxed);
        return;
    }
    open_pending();
    state.dead_bytes += dead_bytes;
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
    if (batch.transaction && !is_in_transaction(request, outcome)) return;
    if (is_released(request)) {  // its sequence was checked when it was staged
        outcome.status = store_batch(state, request, outcome, wait_on);
        if (!outcome.status) return;
        add_step(batch.transaction->step);
        wait_on = next_index_;
        return;
    }
    const bool is_idempotent = batch.producer >= 0;
    log::Produced produced{state.stream->id,     batch.partition,
                           batch.producer,       batch.epoch,
                           batch.first_sequence, log::sequence_after(batch.first_sequence, batch.count - 1)};
    // Before dedup: a retry would consist of duplicates, and must get the first answer.
    if (is_idempotent && !is_in_sequence(produced, batch.follows_unstored, outcome, wait_on)) return;
    if (is_all_or_nothing(request) && !request.events->rejected.empty()) {
        keep_rejected(state, request, *request.events, outcome);
        outcome.fault = BatchFault::invalid_record;
        outcome.status = make_error(Errc::invalid_argument, "record ", outcome.errors[0].index, ": ",
                                    outcome.errors[0].message, "; the batch was not stored");
        return;
    }
    outcome.status =
        batch.transaction ? stage_batch(state, request, outcome) : store_batch(state, request, outcome, wait_on);
    if (!is_idempotent || !outcome.status) return;
    open_pending();
    produced.base_offset = outcome.base_offset;
    producers_.note(produced, next_index_);
    pending_->produced.push_back(produced);
    pending_->bytes += batch_bytes_beside;
    wait_on = next_index_;
}

// False: the batch is answered without being stored.
bool Admission::is_in_sequence(const log::Produced& produced, bool follows_unstored, IngestOutcome& outcome,
                               LogIndex& wait_on) {
    using Kind = log::Producers::Verdict::Kind;
    log::Producers::Verdict verdict = producers_.check(produced);
    if (verdict.kind == Kind::out_of_order && producers_.follows_lost(produced, restored_through_))
        verdict.kind = Kind::unknown;
    switch (verdict.kind) {
        case Kind::next:
            return true;
        case Kind::unknown:
            // To refuse it for good is fatal for some clients. To store it after a refused batch would leave that one
            // out of order for ever (KAFKA-15591).
            if (!follows_unstored) return true;
            outcome.status = Error{Errc::overloaded, "the batch before this one was not stored; send both again"};
            break;
        case Kind::repeated:
            outcome.base_offset = verdict.first.base_offset;
            wait_on = verdict.first.index;
            counters_.answered_again.fetch_add(1, std::memory_order_relaxed);
            break;
        case Kind::out_of_order:
            outcome.fault = BatchFault::out_of_order;
            outcome.status =
                make_error(Errc::conflict, "expected sequence ", verdict.expected, ", got ", produced.first_sequence);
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
    const auto [base_offset, end_offset] =
        batch.offsets.value_or(log::OffsetRange{tail.next_offset, tail.next_offset + batch.count});
    if (tail.next_offset != (end_offset == base_offset ? 0 : base_offset))
        return make_error(Errc::conflict, "partition ", batch.partition, " of ", state.stream->name, " ends at offset ",
                          tail.next_offset, ", but its copy goes on at ", base_offset);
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
    if (outcome.accepted > 0 || batch.offsets) open_pending();
    if (batch.offsets) touch(state);                             // it may have no record
    const bool is_produced = !request.source && !batch.offsets;  // and not copied by a source or a mirror
    if (outcome.accepted == count && keeps_times) {
        close_batch(state, tail);
        record::place_batch(request.body, base_offset, epoch_of(term_));
        // Its columns stay in memory with the entry, however well it is compressed.
        pending_->bytes += std::max(request.body.size(), batch.reader.bytes().size()) + batch_bytes_beside;
        tail.closed.push_back({std::move(request.body), base_offset,
                               static_cast<std::uint32_t>(end_offset - base_offset), batch.min_time_ms,
                               batch.max_time_ms});
        tail.has_produced = is_produced;
        compress_last_batch(state, tail);
        tail.next_offset = end_offset;
    } else {
        const std::vector<std::int64_t> line_times =
            filled_line_times(request.stream->schema, events->columns.event_time_ms);
        for (const std::uint32_t row : chosen) {
            const record::Record& sent = batch.records[events->index[row]];
            const std::size_t bytes = sent.key.size() + sent.value.size() + sent.headers.size();
            close_if_full(state, tail, bytes);
            const std::int64_t time_ms = time_of(events->columns.event_time_ms[row], outcome);
            if (batch.has_schema_ids && record::has_schema_id(sent.value)) tail.builder.mark_undecoded();
            tail.builder.add_record(sent, line_times.empty() ? time_ms : line_times[row]);
            tail.has_produced |= is_produced;
            tail.next_offset++;
            pending_->bytes += bytes + record_bytes_beside;
        }
    }
    count_events(state, outcome);
    if (outcome.accepted == 0 && !batch.offsets) return {};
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
        refuse(std::move(request), without_ids(*answers, looked.error(), false));
        return true;
    }
    if (!found[0].duplicate) return false;
    IngestOutcome outcome = outcome_of(options_.shard);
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

}  // namespace weir::replica
