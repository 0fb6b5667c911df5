// AlterPartitionReassignments and ListPartitionReassignments (KIP-455). Every node of a shard has all its partitions,
// so nothing can be moved. Both are offered because Terraform's provider otherwise deletes a topic and creates it again
// to change its replication factor.
#include "base/concat.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/topics.h"
#include "kafka/requests/readers.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

struct Reassignment {
    PartitionNo partition = 0;
    bool cancels = false;
    std::vector<std::int32_t> replicas;
};

Refusal check_reassignment(const Reassignment& asked, const std::vector<std::int32_t>& replicas) {
    if (asked.cancels) return {Code::no_reassignment_in_progress, "the partition is not being reassigned"};
    if (std::ranges::is_permutation(replicas, asked.replicas)) return {};
    return {Code::invalid_replica_assignment,
            concat("replicas cannot be chosen, because every node has every partition: set the replication factor to ",
                   replicas.size(), ", or change the number of nodes")};
}

void answer_reassignments(Call& call, const std::vector<Topic<Reassignment>>& topics) {
    const std::map<ShardId, Brokers> shards = call.brokers_by_shard();
    const Code allowed = call.check(Need::admin);
    Writer out = call.response();
    out.code(allowed);
    out.string_or_null("");
    if (allowed != Code::none) {
        out.count(0);
        return call.answer(std::move(out));
    }
    out.structs(topics, [&](const Topic<Reassignment>& topic) {
        const FoundTopic found = call.find_topic(topic.name, Need::admin);
        out.string(topic.name);
        out.structs(topic.partitions, [&](const Reassignment& asked) {
            const Code code = found.code_at(asked.partition);
            const Refusal refusal = code == Code::none
                                        ? check_reassignment(asked, shards.at(found.stream->id.shard).replicas)
                                        : refusal_of(code);
            out.i32(asked.partition);
            out.code(refusal.code);
            out.string_or_null(refusal.message);
        });
    });
    call.answer(std::move(out));
}

}  // namespace

Action read_alter_partition_reassignments(Reader& in) {
    in.i32();  // the timeout
    std::vector<Topic<Reassignment>> asked = in.topics([&in] {
        return Reassignment{in.i32(), in.is_null(), in.i32s()};
    });
    return [topics = std::move(asked)](const CallPtr& call) {
        call->broker.catch_up([call, topics](Freshness) { answer_reassignments(*call, topics); });
    };
}

// `kafka-topics --describe` also asks for this list.
Action read_list_partition_reassignments(Reader& /*in*/) {
    return [](const CallPtr& call) {
        Writer out = call->response();
        out.code(call->check(Need::read));
        out.string_or_null("");
        out.count(0);
        call->answer(std::move(out));
    };
}

}  // namespace weir::kafka
