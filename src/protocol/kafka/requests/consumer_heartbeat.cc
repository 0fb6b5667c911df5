// ConsumerGroupHeartbeat (KIP-848), with which a member joins, stays and leaves.
#include "base/text.h"
#include "cluster/shard_calls.h"
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"
#include "store/whole_match.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

struct OwnedTopic {
    Uuid id{};
    std::vector<std::int32_t> partitions;
};

struct HeartbeatSent {
    ConsumerHeartbeat heartbeat;  // without `owned`, for which the broker must read the ids
    std::optional<std::vector<OwnedTopic>> owned;
};

std::optional<std::string> read_optional_text(Reader& in) {
    const std::optional<std::string_view> text = in.nullable_string();
    return text ? std::optional(std::string(*text)) : std::nullopt;
}

void answer_heartbeat(Call& call, const HeartbeatAnswer& answer) {
    Writer out = call.response();
    out.code(answer.code);
    out.string_or_null(answer.message);
    out.string_or_null(answer.member_id);
    out.i32(answer.epoch);
    out.i32(answer.interval_ms);
    out.i8(answer.assignment ? 1 : -1);
    if (answer.assignment) {
        out.structs(*answer.assignment, [&](const AssignedTopic& one) {
            out.uuid(call.broker.topic_id(one.topic.stream, one.topic.created_at_ms));
            out.i32s(one.partitions);
        });
        out.tags();
    }
    call.answer(std::move(out));
}

// The code of the result is none if the request is good.
HeartbeatAnswer check_heartbeat(const Call& call, const ConsumerHeartbeat& sent) {
    const MemberClaim& member = sent.member;
    const auto invalid = [](std::string why) { return HeartbeatAnswer{Code::invalid_request, std::move(why)}; };
    if (const Code code = call.check_group(member.group); code != Code::none) return {code};
    if (call.body.size() > member_bytes_max) return invalid("a heartbeat has at most 1 MiB");
    if (member.id.size() > member_id_bytes_max || member.instance_id.size() > limits::name_bytes_max)
        return invalid(concat("a member's id has at most ", member_id_bytes_max, " bytes, and its instance id ",
                              limits::name_bytes_max));
    if (member.generation < away_epoch) return invalid("a member's epoch is at least -2");
    if (member.generation == joining_epoch &&
        (sent.rebalance_timeout_ms < 0 || (!sent.topics && !sent.pattern) || (sent.owned && !sent.owned->empty())))
        return invalid("a member that joins gives its rebalance timeout and its subscription, and owns no partitions");
    if (member.generation < 0) return {};
    if (sent.assignor && *sent.assignor != uniform_assignor && *sent.assignor != range_assignor)
        return {Code::unsupported_assignor, "group.remote.assignor must be uniform or range"};
    if (sent.pattern && !sent.pattern->empty())
        if (const auto compiled = store::compile_whole_match(*sent.pattern); !compiled)
            return {Code::invalid_regular_expression, compiled.error().detail};
    const auto is_forbidden = [&call](const std::string& name) {
        return call.check_topic(name, Need::read) != Code::none;
    };
    if (sent.topics && std::ranges::any_of(*sent.topics, is_forbidden))
        return {Code::topic_authorization_failed, "the API key may not read all of these topics"};
    return {};
}

void coordinate_heartbeat(const CallPtr& call, const std::shared_ptr<HeartbeatSent>& sent) {
    call->broker.groups.coordinate([call, sent](Code code, Coordinator* coordinator) {
        if (coordinator == nullptr) return answer_heartbeat(*call, {code});
        coordinator->consumer_heartbeat(sent->heartbeat,
                                        [call](const HeartbeatAnswer& answer) { answer_heartbeat(*call, answer); });
    });
}

PartitionSet partitions_by_id(const Broker& broker, const std::vector<OwnedTopic>& topics) {
    PartitionSet all;
    for (const OwnedTopic& topic : topics)
        for (const std::int32_t partition : topic.partitions)
            all.push_back({broker.stream_of(topic.id), partition});
    std::ranges::sort(all);
    all.erase(std::unique(all.begin(), all.end()), all.end());
    return all;
}

}  // namespace

Action read_consumer_group_heartbeat(Reader& in) {
    const auto sent = std::make_shared<HeartbeatSent>();
    ConsumerHeartbeat& read = sent->heartbeat;
    read.member.group = in.string();
    read.member.id = in.string();
    read.member.generation = in.i32();
    read.member.instance_id = in.string();
    in.string();  // its rack
    read.rebalance_timeout_ms = in.i32();
    const bool has_topics = !in.is_null();
    const std::vector<std::string_view> topics = in.strings();
    if (has_topics) read.topics.emplace(topics.begin(), topics.end());
    if (in.since(1)) read.pattern = read_optional_text(in);
    read.assignor = read_optional_text(in);
    const bool has_owned = !in.is_null();
    sent->owned = in.structs([&in] { return OwnedTopic{in.uuid(), in.i32s()}; });
    if (!has_owned) sent->owned.reset();
    return [sent](const CallPtr& call) {
        ConsumerHeartbeat& heartbeat = sent->heartbeat;
        if (sent->owned) heartbeat.owned = partitions_by_id(call->broker, *sent->owned);
        heartbeat.client_id = call->header.client_id;
        heartbeat.host = call->client->host;
        heartbeat.scope = call->client->caller.streams;
        if (const HeartbeatAnswer refusal = check_heartbeat(*call, heartbeat); refusal.code != Code::none)
            return answer_heartbeat(*call, refusal);
        if (heartbeat.member.generation != joining_epoch || !cluster::is_sharded(call->broker.options.shards))
            return coordinate_heartbeat(call, sent);
        // A new member may convert its group, which must find every topic that the classic members own.
        call->broker.survey([call, sent](const SurveyPtr&) { coordinate_heartbeat(call, sent); });
    };
}

}  // namespace weir::kafka
