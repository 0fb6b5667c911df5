// AddPartitionsToTxn, AddOffsetsToTxn and EndTxn.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

struct AddedPartition {
    PartitionNo partition = 0;
    Code code = Code::none;
};
using AddedPartitions = std::vector<Topic<AddedPartition>>;

ProducerClaim read_producer_claim(Reader& in) {
    return {std::string(in.string()), in.i64(), in.i16()};
}

// `code`: for the partitions that have none of their own.
void answer_added(Call& call, const AddedPartitions& topics, Code code) {
    Writer out = call.response();
    out.i32(call.throttle_ms);
    out.topics(topics, [&](const AddedPartition& one) {
        out.i32(one.partition);
        out.code(one.code == Code::none ? fenced_as(code, out.since(2)) : one.code);
    });
    call.answer(std::move(out));
}

Transactions::Done answer_with_code(const CallPtr& call) {
    return [call](Code code, const log::Transaction&) {
        Writer out = call->response();
        out.i32(call->throttle_ms);
        out.code(fenced_as(code, out.since(2)));
        call->answer(std::move(out));
    };
}

}  // namespace

// All of them are added, or none.
Action read_add_partitions_to_txn(Reader& in) {
    const ProducerClaim claim = read_producer_claim(in);
    const auto topics = std::make_shared<AddedPartitions>(in.structs([&in] {
        return Topic<AddedPartition>{in.string(), in.array([&in] { return AddedPartition{in.i32()}; })};
    }));
    return [claim, topics](const CallPtr& call) {
        Code code = call->check_transaction(claim.name, Need::send);
        if (code != Code::none) return answer_added(*call, *topics, code);
        std::vector<log::GroupPartition> partitions;
        for (Topic<AddedPartition>& topic : *topics) {
            const FoundTopic found = call->find_topic(topic.name, Need::send);
            for (AddedPartition& one : topic.partitions) {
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
            claim, std::move(partitions), "",
            [call, topics](Code added, const log::Transaction&) { answer_added(*call, *topics, added); });
    };
}

Action read_add_offsets_to_txn(Reader& in) {
    const ProducerClaim claim = read_producer_claim(in);
    return [claim, group = in.string()](const CallPtr& call) {
        Code code = call->check_transaction(claim.name, Need::send);
        if (code == Code::none) code = call->check_group(group);
        if (code != Code::none) return answer_with_code(call)(code, {});
        call->broker.transactions.add(claim, {}, std::string(group), answer_with_code(call));
    };
}

Action read_end_txn(Reader& in) {
    const ProducerClaim claim = read_producer_claim(in);
    return [claim, commits = in.boolean()](const CallPtr& call) {
        const Code code = call->check_transaction(claim.name, Need::send);
        if (code != Code::none) return answer_with_code(call)(code, {});
        call->broker.transactions.end(claim, commits, answer_with_code(call));
    };
}

}  // namespace weir::kafka
