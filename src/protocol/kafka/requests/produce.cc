// Produce. Every `acks` waits for the quorum's sync; with 0 the client is only told of a failure, by a closed
// connection.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"
#include "record/batch.h"
#include "statement/customers.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

struct SentBatch {
    PartitionNo partition = 0;
    std::string_view bytes;  // until the batch has been handed on
    Code code = Code::none;
    std::int64_t base_offset = -1, append_time_ms = -1;
    std::string message = {};
    std::vector<replica::IngestError> bad_records = {};
};

struct Producing {
    CallPtr call;
    std::int16_t acks = 0;
    std::vector<Topic<SentBatch>> topics;
    std::vector<std::string> names = {};  // of `topics`, once the request's bytes are gone
    std::size_t open = 1;                 // batches without an outcome, and one until all have been handed on
    std::shared_ptr<const log::TransactionPart> transaction = nullptr;
    std::uint16_t hold_ms = 0;
};

Code code_of_batch(const replica::IngestOutcome& outcome) {
    switch (outcome.fault) {
        case replica::BatchFault::none:
            break;
        case replica::BatchFault::bad_crc:
            return Code::corrupt_message;
        case replica::BatchFault::invalid_record:
            return Code::invalid_record;
        case replica::BatchFault::invalid_timestamp:
            return Code::invalid_timestamp;
        case replica::BatchFault::out_of_order:
            return Code::out_of_order_sequence_number;
        case replica::BatchFault::old_epoch:
            return Code::invalid_producer_epoch;
        case replica::BatchFault::outside_transaction:
            return Code::invalid_txn_state;
    }
    return code_of(outcome.status.error().code);
}

void note_outcome(SentBatch& batch, replica::IngestOutcome&& outcome) {
    if (outcome.status) {
        batch.base_offset = outcome.base_offset;
        batch.append_time_ms = outcome.append_time_ms;
        return;
    }
    batch.code = code_of_batch(outcome);
    batch.message = outcome.status.error().detail;
    if (batch.code == Code::invalid_record) batch.bad_records = std::move(outcome.errors);
}

// The count is the batch's own claim. If that is wrong, the batch is refused later.
void charge_batch(const Call& call, std::string_view batch) {
    constexpr std::int32_t records_max = limits::events_per_request_max;
    auth::Meter* meter = call.client->caller.meter;
    if (meter == nullptr) return;
    record::BatchHeader header{};
    if (batch.size() >= sizeof header) std::memcpy(&header, batch.data(), sizeof header);
    const std::int32_t count = std::clamp<std::int32_t>(header.count, 0, records_max);
    meter->charge(static_cast<std::uint64_t>(count), batch.size(), call.broker.parts.clock.monotonic_us());
}

// Answers when the last batch has its outcome.
void end_batch(Producing& producing) {
    if (--producing.open > 0) return;
    Call& call = *producing.call;
    if (auth::Meter* meter = call.client->caller.meter) {
        call.throttle_ms = static_cast<std::int32_t>(meter->wait_us(call.broker.parts.clock.monotonic_us()) / 1000);
        if (call.throttle_ms > 0) meter->count_throttled();
    }
    if (producing.acks == 0) {
        for (const Topic<SentBatch>& topic : producing.topics)
            for (const SentBatch& batch : topic.partitions)
                if (batch.code != Code::none)
                    return call.hang_up(concat("a Produce with acks=0 failed with error ", static_cast<int>(batch.code),
                                               ". ", batch.message));
        return call.answer_nothing();
    }
    Writer out = call.response(no_throttle);
    out.topics(producing.topics, [&out](const SentBatch& batch) {
        out.i32(batch.partition);
        out.code(batch.code);
        out.i64(batch.base_offset);
        if (out.since(2)) out.i64(batch.append_time_ms);
        if (out.since(5)) out.i64(-1);  // the log's start: clients need it only with UNKNOWN_PRODUCER_ID
        if (!out.since(8)) return;
        out.structs(batch.bad_records, [&out](const replica::IngestError& bad) {
            out.i32(static_cast<std::int32_t>(bad.index));
            out.string_or_null(bad.message);
        });
        out.string_or_null(batch.message);
    });
    if (out.since(1)) out.i32(call.throttle_ms);
    call.answer(std::move(out));
}

void store_batches(const std::shared_ptr<Producing>& producing, Code refusal) {
    Call& call = *producing->call;
    producing->names.reserve(producing->topics.size());
    for (Topic<SentBatch>& topic : producing->topics) {
        topic.name = producing->names.emplace_back(topic.name);
        const FoundTopic found = refusal == Code::none ? call.find_topic(topic.name, Need::send) : FoundTopic{refusal};
        const Status own = statement::check_replaces_own_rows(*call.names(), call.client->caller, topic.name);
        for (SentBatch& batch : topic.partitions) {
            const Pipelines::Sent sent =
                call.broker.pipelines.on_sent(call.client->caller.peer, topic.name, batch.partition, batch.bytes);
            batch.code = found.code_at(batch.partition);
            if (batch.code == Code::none && !own) {
                batch.code = Code::topic_authorization_failed;
                batch.message = own.error().detail;
            }
            if (batch.code != Code::none) continue;
            ++producing->open;
            charge_batch(call, batch.bytes);
            call.broker.batches.store(
                topic.name, batch.partition, batch.bytes, sent.follows_unstored,
                [producing, &batch, sent](replica::IngestOutcome&& outcome) {
                    if (outcome.status) producing->call->broker.pipelines.on_stored(sent);
                    note_outcome(batch, std::move(outcome));
                    end_batch(*producing);
                },
                producing->transaction, producing->hold_ms);
        }
    }
    call.drop_body();
    end_batch(*producing);
}

std::shared_ptr<const log::TransactionPart> transaction_part(const Listener& listener, std::string_view name) {
    const auto limit = [](std::uint64_t bytes) {
        return static_cast<std::int64_t>(std::min<std::uint64_t>(bytes, INT64_MAX));
    };
    return std::make_shared<log::TransactionPart>(
        log::TransactionPart{{.kind = log::StagingStep::Kind::staged, .name = std::string(name)},
                             limit(listener.transaction_bytes),
                             limit(listener.staged_bytes)});
}

}  // namespace

Action read_produce(Reader& in) {
    // Versions 0 to 2 have older record formats. They are offered because librdkafka would not compress otherwise.
    const bool is_old = !in.since(3);
    const std::optional<std::string_view> transaction = is_old ? std::nullopt : in.nullable_string();
    const std::int16_t acks = in.i16();
    // A record may first wait in the client for earlier requests, so it is held for only a part of its timeout.
    const auto hold_ms = static_cast<std::uint16_t>(std::clamp<std::int32_t>(in.i32() / 3, 1, replica::long_hold_ms));
    auto topics = in.topics([&in] { return SentBatch{in.i32(), in.bytes()}; });
    const Code refusal = is_old                  ? Code::unsupported_version
                         : acks < -1 || acks > 1 ? Code::invalid_required_acks
                                                 : Code::none;
    return [producing = std::make_shared<Producing>(Producing{nullptr, acks, std::move(topics)}), refusal, transaction,
            hold_ms](const CallPtr& call) {
        producing->call = call;
        // A transaction has a time limit of its own.
        if (producing->acks != 0 && !transaction) producing->hold_ms = hold_ms;
        Code code = refusal;
        if (code == Code::none && transaction) {
            code = call->check_transaction(*transaction, Need::send);
            producing->transaction = transaction_part(call->broker.options.listener, *transaction);
        }
        store_batches(producing, code == Code::none ? Broker::check_leader(call->broker.leadership(), -1) : code);
    };
}

}  // namespace weir::kafka
