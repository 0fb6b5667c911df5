// Classic members in a group of the consumer protocol, so that an application can move over one member at a time.
//
// JoinGroup reports what the member owns, and names no leader. SyncGroup returns the server's assignment. A heartbeat
// that gets REBALANCE_IN_PROGRESS calls the member back for its next step.
#include "kafka/detail/consumer_groups.h"

#include <algorithm>
#include <utility>

namespace weir::kafka {
namespace {

// librdkafka's leader returns each member's own user data with this assignor, and the member does not read it.
constexpr std::string_view echoing_assignor = "cooperative-sticky";

NamedPartitions named_partitions(const std::vector<AssignedTopic>& topics) {
    NamedPartitions named;
    for (const AssignedTopic& one : topics)
        named.push_back({one.topic.name, one.partitions});
    return named;
}

// The epochs, streams and grants are still missing. nullopt: `subscription` is something else.
std::optional<log::ConsumerMember> as_consumer(const log::GroupMember& member, const std::string& protocol,
                                               std::string_view subscription) {
    const auto names = subscribed_topics(subscription);
    if (!names || protocol.empty()) return std::nullopt;
    log::ConsumerMember made{member.id,   member.instance_id,        member.client_id,
                             member.host, member.session_timeout_ms, member.rebalance_timeout_ms};
    made.classic_protocol = protocol;
    made.topics = distinct_topics(std::vector<std::string>(names->begin(), names->end()));
    return made;
}

}  // namespace

std::optional<HeartbeatAnswer> ConsumerGroups::convert(log::GroupGeneration classic) {
    const auto refuse = [](std::string_view why) {
        return HeartbeatAnswer{Code::group_id_not_found,
                               concat("this classic group cannot move to group.protocol=consumer while it has members, "
                                      "because ",
                                      why, ": stop them first, or use another group")};
    };
    if (!classic.members.empty() && classic.protocol_type != log::consumer_protocol_type)
        return refuse("they are not consumers");
    if (!classic.members.empty() && !topics_.knows_all())
        return HeartbeatAnswer{Code::coordinator_load_in_progress, "a group is converted only while all shards answer"};
    Group group{classic.group, classic.generation, classic.generation};
    for (const log::GroupMember& one : classic.members) {
        std::optional<log::ConsumerMember> member = as_consumer(one, classic.protocol, one.metadata);
        const auto given = one.assignment.empty() ? NamedPartitions() : assigned_partitions(one.assignment);
        if (!member || !given) return refuse("the server cannot read their subscriptions or assignments");
        if (has_user_data(one.assignment) && classic.protocol != echoing_assignor)
            return refuse("their assignor sends them data of its own");
        member->epoch = member->previous_epoch = classic.generation;
        member->streams = topics_.match(*member, {});
        // Between the two rounds of a cooperative rebalance, a member still owns partitions that nobody is assigned.
        std::map<log::GroupPartition, bool> is_revoked;
        for (const log::GroupPartition& at : find_partitions(*member, owned_partitions(one.metadata)))
            is_revoked[at] = true;
        for (const log::GroupPartition& at : find_partitions(*member, *given))
            is_revoked[at] = find_stream(member->streams, at.stream) == nullptr;
        for (const auto& [at, revoked] : is_revoked)
            member->grants.push_back({at, classic.generation, revoked});
        count(group, *member, true);
        group.members.emplace(one.id, loaded(std::move(*member)));
    }
    raise_epoch(group);
    group.writes_whole = true;
    const std::string name = classic.group;
    group.classic = std::move(classic);
    groups_.emplace(name, std::move(group));
    return std::nullopt;
}

PartitionSet ConsumerGroups::find_partitions(const log::ConsumerMember& member, const NamedPartitions& topics) {
    log::ConsumerMember asked;
    asked.streams = member.streams;
    for (const Topic<std::int32_t>& topic : topics)
        asked.topics.emplace_back(topic.name);
    asked.topics = distinct_topics(std::move(asked.topics));
    // The names that the member was told come last, and win over those of streams that were renamed since.
    std::map<std::string, log::GroupTopic, std::less<>> by_name;
    for (const auto& streams : {topics_.match(asked, {}), member.streams})
        for (const log::GroupTopic& stream : streams)
            by_name.insert_or_assign(stream.name, stream);
    std::set<log::GroupPartition> all;
    for (const Topic<std::int32_t>& topic : topics) {
        const auto known = by_name.find(topic.name);
        for (const std::int32_t partition : topic.partitions)
            if (known != by_name.end() && partition >= 0 && partition < known->second.partitions)
                all.insert({known->second.stream, partition});
    }
    return {all.begin(), all.end()};
}

void ConsumerGroups::join(const Join& request, std::function<void(const Joined&)> done) {
    Group& group = groups_.at(request.group);
    const log::GroupMember& sent = request.member;
    const auto refuse = [&](Code code) { done({code, sent.id}); };
    if (group.members.empty()) return refuse(Code::coordinator_load_in_progress);  // it is about to be classic again
    if (sent.session_timeout_ms < session_timeout_ms_min || sent.session_timeout_ms > session_timeout_ms_max)
        return refuse(Code::invalid_session_timeout);
    if (request.protocol_type != log::consumer_protocol_type || request.protocols.empty())
        return refuse(Code::inconsistent_group_protocol);
    const MemberProtocol& protocol = request.protocols.front();
    std::optional<log::ConsumerMember> next = as_consumer(sent, protocol.name, protocol.metadata);
    if (!next) return refuse(Code::inconsistent_group_protocol);
    if (sent.id.empty()) {
        next->id = new_member_id(prng_, sent.instance_id, sent.client_id);
        if (sent.instance_id.empty() && request.gets_id_first) return done({Code::member_id_required, next->id});
    } else if (const Found known = find(group, {request.group, -1, sent.id, sent.instance_id});
               known.member == nullptr) {
        // Ids that were handed out are not remembered, so a dynamic member may come with any.
        if (!sent.instance_id.empty() || sent.id.size() > member_id_bytes_max) return refuse(known.code);
    } else if (!known.member->stored.is_classic()) {
        return refuse(Code::unknown_member_id);
    }
    const Found found = enter(group, std::move(*next), request.scope);
    if (found.member == nullptr)
        return refuse(found.code == Code::unreleased_instance_id ? Code::fenced_instance_id : found.code);
    Member& member = *found.member;
    const PartitionSet owned = find_partitions(member.stored, owned_partitions(protocol.metadata));
    follow_topics(group);
    update_target(group);
    reconcile(group, member, owned, member.stored.epoch);

    const Joined answer{
        Code::none, member.stored.id, {group.name, Term(), member.stored.epoch, request.protocol_type, protocol.name}};
    answer_when_stored(group, answer.member_id, [answer, id = sent.id, told = std::move(done)](Code code) {
        told(code == Code::none ? answer : Joined{code, id});
    });
}

// A member that is found has been heard.
ConsumerGroups::Found ConsumerGroups::find_classic(Group& group, const MemberClaim& claim) {
    const Found found = find(group, claim);
    if (found.member == nullptr) return found;
    if (!found.member->stored.is_classic()) return {Code::unknown_member_id};
    if (claim.generation != found.member->stored.epoch) return {Code::illegal_generation};
    found.member->heard_us = clock_.monotonic_us();
    return found;
}

void ConsumerGroups::sync(const Sync& request, std::function<void(const Synced&)> done) {
    Group& group = groups_.at(request.member.group);
    const Found found = find_classic(group, request.member);
    if (found.member == nullptr) return done({found.code});
    const log::ConsumerMember& member = found.member->stored;
    if ((!request.protocol_type.empty() && request.protocol_type != log::consumer_protocol_type) ||
        (!request.protocol.empty() && request.protocol != member.classic_protocol))
        return done({Code::inconsistent_group_protocol});
    const Synced answer{Code::none, std::string(log::consumer_protocol_type), member.classic_protocol,
                        assignment_bytes(named_partitions(by_topic(member, assigned(member))))};
    answer_when_stored(group, request.member.id, [answer, told = std::move(done)](Code code) {
        told(code == Code::none ? answer : Synced{Code::rebalance_in_progress});
    });
}

Code ConsumerGroups::classic_heartbeat(const MemberClaim& claim, const sql::StreamScope& scope) {
    Group& group = groups_.at(claim.group);
    const Found found = find_classic(group, claim);
    if (found.member == nullptr) return found.code;
    Member& member = *found.member;
    note_heard(member, scope);
    follow_topics(group);
    update_target(group);
    const auto is_free = [&group](const log::GroupPartition& at) { return !group.held.contains(at); };
    const bool has_next_step = member.stored.epoch != group.epoch || std::ranges::any_of(member.target, is_free);
    if (has_next_step)
        start_deadline(member);
    else
        member.deadline_us = never_us;
    flush(group);
    return has_next_step ? Code::rebalance_in_progress : Code::none;
}

Code ConsumerGroups::leave(const MemberClaim& claim) {
    Group& group = groups_.at(claim.group);
    const Member* fixed = claim.id.empty() ? with_instance(group, claim.instance_id) : nullptr;
    const Found found =
        find(group, {claim.group, -1, fixed == nullptr ? claim.id : fixed->stored.id, claim.instance_id});
    if (found.member == nullptr) return found.code;
    remove(group, found.member->stored.id);
    raise_epoch(group);
    flush(group);
    return Code::none;
}

GroupDescription ConsumerGroups::describe_as_classic(const std::string& name, bool with_members) {
    const Group& group = groups_.at(name);
    GroupDescription now{
        state_of(group),
        {name, Term(), group.epoch, std::string(log::consumer_protocol_type), std::string(vote(group))},
        true};
    if (!with_members) return now;
    for (const auto& [id, one] : group.members) {
        const log::ConsumerMember& member = one.stored;
        std::set<std::string_view> topics(member.topics.begin(), member.topics.end());
        for (const log::GroupTopic& stream : member.streams)
            topics.insert(stream.name);
        now.group.members.push_back({id, member.instance_id, member.client_id, member.host, member.session_timeout_ms,
                                     member.rebalance_timeout_ms, subscription_bytes({topics.begin(), topics.end()}),
                                     assignment_bytes(named_partitions(by_topic(member, assigned(member))))});
    }
    return now;
}

}  // namespace weir::kafka
