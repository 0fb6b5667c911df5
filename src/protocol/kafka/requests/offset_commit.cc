// OffsetCommit and TxnOffsetCommit.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::size_t offset_metadata_bytes_max = 4 * limits::kib;

struct Committing {
    PartitionNo partition = 0;
    std::int64_t offset = 0;
    std::int32_t leader_epoch = -1;
    std::string_view metadata;
    Code code = Code::none;
};
using Committings = std::vector<Topic<Committing>>;

// `code`: for the partitions that have none of their own.
void answer_commit(Call& call, const Committings& topics, Code code) {
    const bool is_transaction = call.header.api->key == Key::txn_offset_commit;
    Writer out = call.response(is_transaction ? ThrottleSince{0} : ThrottleSince{3});
    if (code == Code::stale_member_epoch && (is_transaction || !out.since(9))) code = Code::illegal_generation;
    out.topics(topics, [&](const Committing& one) {
        out.i32(one.partition);
        out.code(one.code == Code::none ? code : one.code);
    });
    call.answer(std::move(out));
}

std::vector<log::GroupOffset> offsets_to_store(const Call& call, Committings& topics) {
    std::vector<log::GroupOffset> offsets;
    for (Topic<Committing>& topic : topics) {
        const FoundTopic found = call.find_topic(topic.name, Need::read);
        for (Committing& one : topic.partitions) {
            one.code = found.code_at(one.partition);
            if (one.code == Code::none && one.metadata.size() > offset_metadata_bytes_max)
                one.code = Code::offset_metadata_too_large;
            if (one.code == Code::none)
                offsets.push_back({{found.stream->id, one.partition},
                                   one.offset,
                                   std::max(one.leader_epoch, -1),
                                   std::string(one.metadata)});
        }
    }
    return offsets;
}

// Refuses the offsets in `streams` as if their topics had not been created again. The other offsets still count.
void refuse_streams(const Call& call, const std::set<ObjectId>& streams, Committings& topics,
                    std::vector<log::GroupOffset>& offsets) {
    if (streams.empty()) return;
    std::erase_if(offsets, [&streams](const log::GroupOffset& one) { return streams.contains(one.at.stream); });
    for (Topic<Committing>& topic : topics) {
        const FoundTopic found = call.find_topic(topic.name, Need::read);
        if (!found.stream || !streams.contains(found.stream->id)) continue;
        for (Committing& one : topic.partitions)
            one.code = Code::unknown_topic_or_partition;
    }
}

}  // namespace

Action read_offset_commit(Reader& in) {
    const MemberClaim claim = read_claim(in, 7);
    if (!in.since(5)) in.i64();  // how long to keep them, which clients no longer choose (KIP-211)
    const auto topics = std::make_shared<Committings>(in.topics([&in] {
        return Committing{in.i32(), in.i64(), in.since(6) ? in.i32() : -1, in.string()};
    }));
    return [claim, topics](const CallPtr& call) {
        call->broker.groups.coordinate(*call, claim.group, [=](Code code, Coordinator* coordinator) {
            if (code == Code::none && call->body.size() > log::group_offsets_bytes_max)
                code = Code::invalid_commit_offset_size;
            if (code != Code::none) return answer_commit(*call, *topics, code);
            log::GroupCommit section{claim.group, {}, offsets_to_store(*call, *topics)};
            refuse_streams(*call, coordinator->replacing_streams(claim, section.offsets), *topics, section.offsets);
            code = coordinator->check_commit(claim, section.offsets);
            if (code != Code::none || section.offsets.empty()) return answer_commit(*call, *topics, code);
            const std::vector<log::GroupOffset> starts = call->broker.fetches.read_starts(*call, section.offsets);
            section.offsets.insert(section.offsets.begin(), starts.begin(), starts.end());
            call->broker.groups.commit(std::move(section),
                                       [call, topics](Code stored) { answer_commit(*call, *topics, stored); });
        });
    };
}

Action read_txn_offset_commit(Reader& in) {
    ProducerClaim producer{std::string(in.string())};
    MemberClaim member{std::string(in.string())};
    producer = {producer.name, in.i64(), in.i16()};
    if (in.since(3)) member = {member.group, in.i32(), std::string(in.string()), std::string(in.string())};
    const auto topics = std::make_shared<Committings>(in.topics([&in] {
        return Committing{in.i32(), in.i64(), in.since(2) ? in.i32() : -1, in.string()};
    }));
    return [producer, member, topics](const CallPtr& call) {
        Code code = call->check_transaction(producer.name, Need::send);
        if (code == Code::none) code = call->check_group(member.group);
        if (code != Code::none) return answer_commit(*call, *topics, code);
        std::vector<log::GroupOffset> offsets = offsets_to_store(*call, *topics);
        for (Topic<Committing>& topic : *topics)
            for (Committing& one : topic.partitions)  // clients retry this code here, and not the other
                if (one.code == Code::leader_not_available) one.code = Code::coordinator_load_in_progress;
        call->broker.transactions.stage_offsets(
            producer, member, std::move(offsets), [call, topics](Code staged, const log::Transaction&) {
                const bool is_busy = staged == Code::concurrent_transactions;
                answer_commit(*call, *topics, is_busy ? Code::coordinator_load_in_progress : fenced_as(staged, false));
            });
    };
}

}  // namespace weir::kafka
