// InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn and EndTxn.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

void answer_producer_id(Call& call, Code code, std::int64_t id = -1, std::int16_t epoch = 0) {
    Writer out = call.response();
    out.code(fenced_as(code, out.since(4)));
    out.i64(code == Code::none ? id : -1);
    out.i16(code == Code::none ? epoch : std::int16_t{-1});
    call.answer(std::move(out));
}

void init_idempotent(const CallPtr& call) {
    // After the other codes that clients retry, they look for a transaction coordinator.
    constexpr Code try_again = Code::coordinator_load_in_progress;
    Broker& broker = call->broker;
    if (const Code code = call->check(Need::send); code != Code::none) return answer_producer_id(*call, code);
    if (!broker.home().ready()) return answer_producer_id(*call, try_again);
    broker.new_producer([call](std::int64_t id) { answer_producer_id(*call, id < 0 ? try_again : Code::none, id); });
}

ProducerClaim read_producer_claim(Reader& in) {
    return {std::string(in.string()), in.i64(), in.i16()};
}

ProducerClaim sent_by(const Call& call, ProducerClaim claim) {
    claim.connection = call.connection;
    claim.keeps_epoch = call.login->is_java;
    return claim;
}

// `code`: for the partitions that have none of their own.
void answer_added(Call& call, const CheckedPartitions& topics, Code code) {
    Writer out = call.response();
    out.topics(topics, [&](const CheckedPartition& one) {
        out.i32(one.partition);
        out.code(one.code == Code::none ? fenced_as(code, out.since(2)) : one.code);
    });
    call.answer(std::move(out));
}

Transactions::Done answer_with_code(const CallPtr& call) {
    return [call](Code code, const log::Transaction&) {
        if (code == Code::network_exception)
            return call->hang_up("an EndTxn came late: its producer has gone on with a newer connection");
        Writer out = call->response();
        out.code(fenced_as(code, out.since(2)));
        call->answer(std::move(out));
    };
}

}  // namespace

// Without a transactional id, any node can answer. A producer that asks again then gets a new id
// instead of a higher epoch, as in Kafka.
Action read_init_producer_id(Reader& in) {
    const std::optional<std::string_view> name = in.nullable_string();
    const std::int32_t timeout_ms = in.i32();
    const ProducerClaim claim{std::string(name.value_or("")), in.since(3) ? in.i64() : -1,
                              in.since(3) ? in.i16() : std::int16_t{-1}};
    if (!name) return init_idempotent;
    return [claim, timeout_ms](const CallPtr& call) {
        if (const Code code = call->check_transaction(claim.name, Need::send); code != Code::none)
            return answer_producer_id(*call, code);
        if (timeout_ms <= 0 || timeout_ms > transaction_timeout_ms_max)
            return answer_producer_id(*call, Code::invalid_transaction_timeout);
        call->broker.transactions.init(claim, timeout_ms, [call](Code code, const log::Transaction& now) {
            answer_producer_id(*call, code, now.producer, now.epoch);
        });
    };
}

// All of them are added, or none.
Action read_add_partitions_to_txn(Reader& in) {
    const ProducerClaim claim = read_producer_claim(in);
    const auto topics = std::make_shared<CheckedPartitions>(in.structs([&in] {
        return Topic<CheckedPartition>{in.string(), in.array([&in] { return CheckedPartition{in.i32()}; })};
    }));
    return [claim, topics](const CallPtr& call) {
        Code code = call->check_transaction(claim.name, Need::send);
        if (code != Code::none) return answer_added(*call, *topics, code);
        std::vector<log::GroupPartition> partitions;
        for (Topic<CheckedPartition>& topic : *topics) {
            const FoundTopic found = call->find_topic(topic.name, Need::send);
            for (CheckedPartition& one : topic.partitions) {
                one.code = found.code_at(one.partition);
                // Clients retry this code, and give up at most others.
                if (one.code == Code::leader_not_available) one.code = Code::coordinator_load_in_progress;
                if (one.code == Code::none)
                    partitions.push_back({found.stream->id, one.partition});
                else
                    code = Code::operation_not_attempted;
            }
        }
        if (code != Code::none) return answer_added(*call, *topics, code);
        call->broker.transactions.add(
            sent_by(*call, claim), std::move(partitions), "",
            [call, topics](Code added, const log::Transaction&) { answer_added(*call, *topics, added); });
    };
}

Action read_add_offsets_to_txn(Reader& in) {
    const ProducerClaim claim = read_producer_claim(in);
    return [claim, group = in.string()](const CallPtr& call) {
        Code code = call->check_transaction(claim.name, Need::send);
        if (code == Code::none) code = call->check_group(group);
        if (code != Code::none) return answer_with_code(call)(code, {});
        call->broker.transactions.add(sent_by(*call, claim), {}, std::string(group), answer_with_code(call));
    };
}

Action read_end_txn(Reader& in) {
    const ProducerClaim claim = read_producer_claim(in);
    return [claim, commits = in.boolean()](const CallPtr& call) {
        const Code code = call->check_transaction(claim.name, Need::send);
        if (code != Code::none) return answer_with_code(call)(code, {});
        call->broker.transactions.end(sent_by(*call, claim), commits, answer_with_code(call));
    };
}

}  // namespace weir::kafka
