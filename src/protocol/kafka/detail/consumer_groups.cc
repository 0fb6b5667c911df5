// Heartbeats, the target, and the handover of partitions.
#include "kafka/detail/consumer_groups.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace weir::kafka {
namespace {

const log::Grant* find_grant(const log::ConsumerMember& member, log::GroupPartition at) {
    const auto grant = std::ranges::lower_bound(member.grants, at, {}, &log::Grant::at);
    return grant != member.grants.end() && grant->at == at ? &*grant : nullptr;
}

bool holds_stream(const log::ConsumerMember& member, ObjectId stream) {
    const auto first = std::ranges::lower_bound(member.grants, log::GroupPartition{stream, 0}, {}, &log::Grant::at);
    return first != member.grants.end() && first->at.stream == stream;
}

bool is_revoking(const log::ConsumerMember& member) {
    return std::ranges::any_of(member.grants, &log::Grant::is_revoked);
}

bool has_same_subscription(const log::ConsumerMember& a, const log::ConsumerMember& b) {
    return a.topics == b.topics && a.pattern == b.pattern;
}

// Clients remember a topic's name with its partitions. So a member gives up a renamed stream, even if it subscribes to
// the new name too, and gets it again afterwards.
bool must_give_up_first(const log::ConsumerMember& member, const log::GroupTopic& now) {
    const log::GroupTopic* before = find_stream(member.streams, now.stream);
    const bool is_same = before != nullptr && before->name == now.name && before->created_at_ms == now.created_at_ms;
    return !is_same && holds_stream(member, now.stream);
}

// A member that joins says everything, so what it leaves out is empty.
void take_heartbeat(log::ConsumerMember& member, const ConsumerHeartbeat& request) {
    const bool joins = request.member.generation == joining_epoch;
    if (joins || request.topics) member.topics = distinct_topics(request.topics.value_or(std::vector<std::string>()));
    if (joins || request.pattern) member.pattern = request.pattern.value_or("");
    if (joins || request.assignor) member.assignor = request.assignor.value_or("");
    if (request.rebalance_timeout_ms >= 0) member.rebalance_timeout_ms = request.rebalance_timeout_ms;
    if (!joins) return;
    member.client_id = request.client_id;
    member.host = request.host;
}

// The previous epoch means that the member has missed an answer.
bool has_valid_epoch(const log::ConsumerMember& member, const ConsumerHeartbeat& request) {
    if (member.is_away) return false;
    if (request.member.generation == member.epoch) return true;
    const auto is_its_own = [&member](log::GroupPartition at) { return find_grant(member, at) != nullptr; };
    return request.member.generation == member.previous_epoch &&
           (!request.owned || std::ranges::all_of(*request.owned, is_its_own));
}

HeartbeatAnswer refused_heartbeat(Code code) {
    if (code == Code::unreleased_instance_id)
        return {code, "a living member has this group.instance.id: stop it, or wait until its session has ended"};
    if (code != Code::group_max_size_reached) return {code};
    return {code, concat("a group has at most ", group_members_max, " members, and each subscribes to at most ",
                         subscribed_partitions_max, " partitions. There are at most ", log::groups_max,
                         " groups, with 32 MiB of members together")};
}

}  // namespace

std::vector<std::string> distinct_topics(std::vector<std::string> names) {
    std::ranges::sort(names);
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return names;
}

ConsumerGroups::ConsumerGroups(std::vector<log::GroupEpoch> stored, Options options, GiveBack give_back,
                               GroupTopics& topics, Clock& clock, std::uint64_t seed)
    : options_(std::move(options)), give_back_(std::move(give_back)), topics_(topics), clock_(clock), prng_(seed) {
    for (log::GroupEpoch& last : stored) {
        if (last.members.empty()) continue;
        Group& group = groups_.emplace(last.group, Group{last.group, last.epoch, last.epoch}).first->second;
        for (log::ConsumerMember& one : last.members) {
            count(group, one, true);
            const std::string id = one.id;
            group.members.emplace(id, loaded(std::move(one)));
        }
    }
}

ConsumerGroups::Member ConsumerGroups::loaded(log::ConsumerMember stored) {
    Member member{std::move(stored)};
    member.target = assigned(member.stored);
    member.heard_us = clock_.monotonic_us();
    member.confirmation_due_us = member.heard_us + std::int64_t{confirmation_wait_ms} * 1000;
    return member;
}

// ---- joining, staying and leaving

void ConsumerGroups::heartbeat(const ConsumerHeartbeat& request, std::function<void(const HeartbeatAnswer&)> done) {
    Group& group = groups_.at(request.member.group);
    const std::int32_t known_epoch = request.member.generation;
    if (known_epoch < 0) return depart(group, request.member, std::move(done));
    const Found found = admit(group, request);
    if (found.member == nullptr) {
        if (group.classic && !group.running) give_back(group);
        return done(refused_heartbeat(found.code));
    }
    Member& member = *found.member;
    const bool joins = known_epoch == joining_epoch;
    follow_topics(group);
    update_target(group);
    reconcile(group, member, joins ? std::optional(PartitionSet()) : request.owned, known_epoch);

    HeartbeatAnswer answer{Code::none, "", member.stored.id, member.stored.epoch, options_.heartbeat_interval_ms};
    const PartitionSet now = assigned(member.stored);
    if (now != member.target) answer.interval_ms = std::min(answer.interval_ms, awaiting_interval_ms);
    // A client that has had an error says everything, and expects the same.
    if (joins || !member.is_confirmed || (request.owned && request.rebalance_timeout_ms >= 0))
        answer.assignment = by_topic(member.stored, now);
    answer_when_stored(group, member.stored.id, [answer, joins, told = std::move(done)](Code code) {
        // Clients give up after this code, and only the one that joins should.
        if (code == Code::group_max_size_reached && !joins) code = Code::coordinator_not_available;
        told(code == Code::none ? answer : refused_heartbeat(code));
    });
}

ConsumerGroups::Found ConsumerGroups::admit(Group& group, const ConsumerHeartbeat& request) {
    const MemberClaim& claim = request.member;
    log::ConsumerMember next{claim.id, claim.instance_id};
    if (claim.generation != joining_epoch) {
        const Found found = find(group, claim);
        if (found.member == nullptr) return found;
        if (found.member->stored.is_classic()) return {Code::unknown_member_id};
        if (!has_valid_epoch(found.member->stored, request)) return {Code::fenced_member_epoch};
        next = found.member->stored;
    } else if (claim.id.empty()) {
        next.id = new_member_id(prng_, claim.instance_id, request.client_id);
    }
    take_heartbeat(next, request);
    return enter(group, std::move(next), request.scope);
}

// Adds a member, or changes the one with this id. A static member takes the place of the one with its instance id. The
// epochs, streams and grants of `next` are ignored.
ConsumerGroups::Found ConsumerGroups::enter(Group& group, log::ConsumerMember next, const sql::StreamScope& scope) {
    const auto same_id = group.members.find(next.id);
    const bool is_known = same_id != group.members.end();
    if (is_known && same_id->second.stored.instance_id != next.instance_id) return {Code::fenced_instance_id};
    Member* before = is_known ? &same_id->second : with_instance(group, next.instance_id);
    // A classic member does not say that it leaves, so its successor fences it.
    if (!is_known && before != nullptr && !before->stored.is_away && !before->stored.is_classic())
        return {Code::unreleased_instance_id};
    if (before == nullptr && group.members.size() >= group_members_max) return {Code::group_max_size_reached};

    const bool subscribes = before == nullptr || !has_same_subscription(before->stored, next);
    if (subscribes) {
        std::size_t partitions = 0;
        for (const log::GroupTopic& topic : topics_.match(next, scope))
            partitions += static_cast<std::size_t>(topic.partitions);
        if (partitions > subscribed_partitions_max) return {Code::group_max_size_reached};
    }
    if (subscribes || before->stored.assignor != next.assignor) raise_epoch(group);
    PartitionSet target;
    if (before != nullptr) {
        next.epoch = before->stored.epoch;
        next.previous_epoch = before->stored.previous_epoch;
        next.streams = before->stored.streams;
        next.grants = before->stored.grants;
        target = before->target;
        if (!is_known) remove(group, before->stored.id);
    }
    Member& member = put(group, std::move(next));
    member.target = std::move(target);
    if (subscribes) member.topics_version = 0;
    note_heard(member, scope);
    return {Code::none, &member};
}

void ConsumerGroups::note_heard(Member& member, const sql::StreamScope& scope) {
    member.heard_us = clock_.monotonic_us();
    if (member.scope && *member.scope == scope) return;
    member.scope = scope;
    member.topics_version = 0;
}

void ConsumerGroups::depart(Group& group, const MemberClaim& claim, std::function<void(const HeartbeatAnswer&)> done) {
    const Found found = find(group, claim);
    if (found.member == nullptr) return done({found.code});
    Member& member = *found.member;
    if (claim.generation == away_epoch && !member.stored.instance_id.empty()) {
        log::ConsumerMember next = member.stored;
        next.is_away = true;
        std::erase_if(next.grants, [](const log::Grant& grant) { return grant.is_revoked; });
        put(group, std::move(next));
        member.heard_us = clock_.monotonic_us();
        member.deadline_us = never_us;
    } else {
        remove(group, claim.id);
        raise_epoch(group);
    }
    answer_when_stored(group, claim.id, [claim, told = std::move(done)](Code code) {
        told(code == Code::none ? HeartbeatAnswer{code, "", claim.id, claim.generation} : HeartbeatAnswer{code});
    });
}

ConsumerGroups::Found ConsumerGroups::find(Group& group, const MemberClaim& claim) {
    const auto at = group.members.find(claim.id);
    if (at != group.members.end() && (claim.instance_id.empty() || at->second.stored.instance_id == claim.instance_id))
        return {Code::none, &at->second};
    return {with_instance(group, claim.instance_id) == nullptr ? Code::unknown_member_id : Code::fenced_instance_id};
}

ConsumerGroups::Member* ConsumerGroups::with_instance(Group& group, const std::string& instance_id) {
    if (instance_id.empty()) return nullptr;
    for (auto& [id, member] : group.members)
        if (member.stored.instance_id == instance_id) return &member;
    return nullptr;
}

void ConsumerGroups::on_tick() {
    const std::int64_t now_us = clock_.monotonic_us();
    for (auto at = groups_.begin(); at != groups_.end();)
        expire((at++)->second, now_us);
}

void ConsumerGroups::expire(Group& group, std::int64_t now_us) {
    if (now_us < group.expires_from_us) return;
    std::vector<std::string> late;
    for (const auto& [id, member] : group.members) {
        const std::int64_t session_ms =
            member.stored.is_classic() ? member.stored.session_timeout_ms : options_.session_timeout_ms;
        if (now_us - member.heard_us > session_ms * 1000 || now_us > member.deadline_us) late.push_back(id);
    }
    if (late.empty()) return;
    for (const std::string& id : late)
        remove(group, id);
    raise_epoch(group);
    flush(group);
}

// ---- the target

void ConsumerGroups::raise_epoch(Group& group) {
    if (std::exchange(group.target, Target::outdated) != Target::outdated) group.epoch++;
}

// Matches the subscriptions of all members at once, so that a new topic is shared from the start.
void ConsumerGroups::follow_topics(Group& group) {
    const std::uint64_t version = topics_.version();
    log::ConsumerMember asked;  // most members subscribe alike, and need no match of their own
    std::optional<sql::StreamScope> asked_scope;
    std::vector<log::GroupTopic> matched;
    for (auto& [id, member] : group.members) {
        if (!member.scope || member.topics_version == version) continue;
        const log::ConsumerMember& before = member.stored;
        if (asked_scope != member.scope || !has_same_subscription(asked, before) || asked.streams != before.streams) {
            asked = before;
            asked_scope = member.scope;
            matched = topics_.match(before, *member.scope);
        }
        log::ConsumerMember next = before;
        next.streams = matched;
        const auto is_postponed = [&before](const log::GroupTopic& now) { return must_give_up_first(before, now); };
        member.topics_version = std::erase_if(next.streams, is_postponed) == 0 ? version : 0;
        if (next.streams == before.streams) continue;
        for (log::Grant& grant : next.grants)
            if (find_stream(next.streams, grant.at.stream) == nullptr) grant.is_revoked = true;
        if (next.grants != before.grants) member.is_confirmed = false;
        put(group, std::move(next));
        raise_epoch(group);
    }
}

std::string_view ConsumerGroups::vote(const Group& group) {
    const auto votes = [&group](std::string_view assignor) {
        return std::ranges::count_if(group.members,
                                     [assignor](const auto& one) { return one.second.stored.assignor == assignor; });
    };
    return votes(range_assignor) > votes(uniform_assignor) ? range_assignor : uniform_assignor;
}

void ConsumerGroups::update_target(Group& group) {
    if (group.target == Target::current) return;
    std::vector<Member*> members;
    for (auto& [id, member] : group.members)
        members.push_back(&member);
    // A static member keeps its place in this order when it restarts with another id.
    std::ranges::sort(members, {}, [](const Member* one) { return std::tie(one->stored.instance_id, one->stored.id); });
    std::vector<Subscriber> subscribers;
    subscribers.reserve(members.size());
    for (const Member* member : members)
        subscribers.push_back({member->stored.streams, member->target});
    std::vector<PartitionSet> shares = assign_partitions(vote(group), subscribers);
    for (std::size_t i = 0; i < members.size(); ++i) {
        if (shares[i] != members[i]->target) raise_epoch(group);
        members[i]->target = std::move(shares[i]);
    }
    group.target = Target::current;
}

// ---- the handover

// Takes the member one step towards its target. `owned`: what it has just reported. `known_epoch`: the one it knows.
void ConsumerGroups::reconcile(Group& group, Member& member, const std::optional<PartitionSet>& owned,
                               std::int32_t known_epoch) {
    const std::int64_t now_us = clock_.monotonic_us();
    log::ConsumerMember next = member.stored;
    const PartitionSet told = assigned(next);
    if (owned) member.is_confirmed = *owned == told;
    if (member.is_confirmed) member.deadline_us = never_us;

    const bool joins = known_epoch == joining_epoch || next.is_classic();  // so it is not taking any partitions
    const bool may_revoke = joins || member.is_confirmed || now_us >= member.confirmation_due_us;
    bool must_wait = false;
    for (log::Grant& grant : next.grants) {
        if (!grant.is_revoked && std::ranges::binary_search(member.target, grant.at)) continue;
        grant.is_revoked = grant.is_revoked || may_revoke;
        must_wait = must_wait || !grant.is_revoked || !owned || std::ranges::binary_search(*owned, grant.at);
    }
    if (!must_wait) {
        std::erase_if(next.grants, [](const log::Grant& grant) { return grant.is_revoked; });
        if (next.epoch != group.epoch) next.previous_epoch = known_epoch;
        next.epoch = group.epoch;
        for (const log::GroupPartition& at : member.target) {
            const log::Grant* before = find_grant(member.stored, at);
            const bool is_free = group.held.count(at) == (before == nullptr ? 0U : 1U);
            if (is_free && (before == nullptr || before->is_revoked)) next.grants.push_back({at, next.epoch});
        }
        std::ranges::sort(next.grants, {}, &log::Grant::at);
        member.deadline_us = never_us;
    }
    if (const PartitionSet now = assigned(next); joins || now != told) {
        member.is_confirmed = owned == now;
        member.confirmation_due_us = now_us + std::int64_t{confirmation_wait_ms} * 1000;
    }
    if (is_revoking(next)) start_deadline(member);
    put(group, std::move(next));
}

void ConsumerGroups::start_deadline(Member& member) {
    if (member.deadline_us == never_us)
        member.deadline_us = clock_.monotonic_us() + std::int64_t{member.stored.rebalance_timeout_ms} * 1000;
}

PartitionSet ConsumerGroups::assigned(const log::ConsumerMember& member) {
    PartitionSet all;
    for (const log::Grant& grant : member.grants)
        if (!grant.is_revoked) all.push_back(grant.at);
    return all;
}

std::vector<AssignedTopic> ConsumerGroups::by_topic(const log::ConsumerMember& member, const PartitionSet& partitions) {
    std::vector<AssignedTopic> topics;
    for (const log::GroupPartition& at : partitions) {
        const log::GroupTopic* topic = find_stream(member.streams, at.stream);
        if (topic == nullptr) continue;
        if (topics.empty() || topics.back().topic.stream != at.stream) topics.push_back({*topic});
        topics.back().partitions.push_back(at.partition);
    }
    return topics;
}

// ---- offsets

Code ConsumerGroups::check_commit(const MemberClaim& claim, const std::vector<log::GroupOffset>& offsets) const {
    const Group& group = groups_.at(claim.group);
    if (claim.generation < 0 && group.members.empty()) return Code::none;
    const auto at = group.members.find(claim.id);
    if (at == group.members.end()) return Code::unknown_member_id;
    const log::ConsumerMember& member = at->second.stored;
    // A commit can cross the answer that raises the member's epoch. It is good for partitions that it has held since.
    const auto is_held_since = [&](const log::GroupOffset& offset) {
        const log::Grant* grant = find_grant(member, offset.at);
        return grant != nullptr && grant->epoch <= claim.generation;
    };
    const bool is_valid = claim.generation == member.epoch ||
                          (claim.generation < member.epoch && std::ranges::all_of(offsets, is_held_since));
    if (is_valid && !member.is_away) return Code::none;
    return member.is_classic() ? Code::illegal_generation : Code::stale_member_epoch;
}

std::set<ObjectId> ConsumerGroups::replacing_streams(const MemberClaim& claim,
                                                     const std::vector<log::GroupOffset>& offsets) {
    const Member* member = find(groups_.at(claim.group), claim).member;
    if (member == nullptr) return {};
    std::set<ObjectId> streams;
    for (const log::GroupOffset& offset : offsets)
        if (!holds_stream(member->stored, offset.at.stream)) streams.insert(offset.at.stream);
    if (streams.empty()) return {};
    // The member's stored streams do not show what was dropped since the group's last heartbeat.
    const std::vector<log::GroupTopic> now = topics_.match(member->stored, member->scope.value_or(sql::StreamScope()));
    const auto is_matched = [&now](ObjectId stream) { return find_stream(now, stream) != nullptr; };
    const auto is_current_grant = [&is_matched](const log::Grant& grant) { return is_matched(grant.at.stream); };
    if (std::ranges::all_of(member->stored.grants, is_current_grant)) return {};
    std::erase_if(streams, std::not_fn(is_matched));
    return streams;
}

Code ConsumerGroups::check_fetch(const MemberClaim& claim) const {
    if (claim.generation < 0 || is_current(claim)) return Code::none;
    return groups_.at(claim.group).members.contains(claim.id) ? Code::stale_member_epoch : Code::unknown_member_id;
}

bool ConsumerGroups::is_current(const MemberClaim& claim) const {
    const Group& group = groups_.at(claim.group);
    const auto at = group.members.find(claim.id);
    return at != group.members.end() && at->second.stored.epoch == claim.generation && !at->second.stored.is_away;
}

// ---- looking

GroupState ConsumerGroups::state_of(const Group& group) {
    const auto has_arrived = [&group](const auto& one) {
        return one.second.stored.epoch == group.epoch && assigned(one.second.stored) == one.second.target;
    };
    if (group.members.empty()) return GroupState::empty;
    return std::ranges::all_of(group.members, has_arrived) ? GroupState::stable : GroupState::reconciling;
}

ConsumerDescription ConsumerGroups::describe(const std::string& name) {
    Group& group = groups_.at(name);
    if (group.target == Target::outdated) update_target(group);
    ConsumerDescription now{state_of(group), group.epoch, vote(group)};
    for (const auto& [id, one] : group.members)
        now.members.push_back(
            {one.stored, by_topic(one.stored, assigned(one.stored)), by_topic(one.stored, one.target)});
    return now;
}

std::vector<std::string> ConsumerGroups::names() const {
    std::vector<std::string> all;
    all.reserve(groups_.size());
    for (const auto& [name, group] : groups_)
        all.push_back(name);
    return all;
}

}  // namespace weir::kafka
