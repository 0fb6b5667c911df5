#include "kafka/detail/classic_groups.h"

#include <algorithm>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::size_t invitation_bytes = 256;

std::size_t protocols_bytes(const std::vector<MemberProtocol>& protocols) {
    std::size_t bytes = 0;
    for (const MemberProtocol& protocol : protocols)
        bytes += sizeof protocol + protocol.name.size() + protocol.metadata.size();
    return bytes;
}

const MemberProtocol* protocol_named(const std::vector<MemberProtocol>& protocols, const std::string& name) {
    const auto at = std::ranges::find(protocols, name, &MemberProtocol::name);
    return at == protocols.end() ? nullptr : &*at;
}

// Calls a waiting callback, if there is one, and forgets it.
template <class Answer>
void tell_waiting(std::function<void(const Answer&)>& waiting, const Answer& answer) {
    if (waiting) std::exchange(waiting, nullptr)(answer);
}

}  // namespace

std::size_t ClassicGroups::Member::bytes() const {
    return stored.bytes() + protocols_bytes(protocols);
}

ClassicGroups::ClassicGroups(std::vector<log::GroupGeneration> stored, Store store, Clock& clock, std::uint64_t seed,
                             std::int32_t first_delay_ms)
    : store_(std::move(store)), clock_(clock), prng_(seed), first_delay_us_(std::int64_t{first_delay_ms} * 1000) {
    for (log::GroupGeneration& last : stored)
        restore(std::move(last));
}

void ClassicGroups::restore(log::GroupGeneration last) {
    Group& group = groups_[last.group];
    group = {last.group,      last.members.empty() ? GroupState::empty : GroupState::stable,
             last.generation, last.protocol_type,
             last.protocol,   last.leader};
    group.is_stored = true;
    group.assigned_generation = last.generation;
    for (log::GroupMember& one : last.members) {
        group.assignees.insert(one.id);
        Member& member = group.members[one.id];
        member.protocols = {{last.protocol, std::exchange(one.metadata, {})}};
        member.stored = std::move(one);
        member.heard_us = clock_.monotonic_us();
    }
    count_bytes(group);
}

// ---- joining

void ClassicGroups::join(Join request, std::function<void(const Joined&)> done) {
    const std::string id = request.member.id, instance_id = request.member.instance_id;
    const auto refuse = [&](Code code) { done({code, id}); };
    if (!groups_.contains(request.group)) {
        if (!id.empty()) return refuse(Code::unknown_member_id);
        if (groups_.size() >= log::groups_max) return refuse(Code::group_max_size_reached);
    }
    Group& group = groups_.try_emplace(request.group, Group{request.group}).first->second;
    Member* known = with_instance(group, instance_id);
    if (known != nullptr && !id.empty() && known->stored.id != id) return refuse(Code::fenced_instance_id);
    if (const auto at = group.members.find(id); at != group.members.end()) known = &at->second;
    if (known == nullptr && !id.empty() && !group.invited.contains(id)) return refuse(Code::unknown_member_id);
    if (const Code code = check_join(group, request, known); code != Code::none) return refuse(code);

    if (known != nullptr && id.empty()) {
        replace_member(group, std::string(known->stored.id), std::move(request), std::move(done));
    } else if (known != nullptr) {
        rejoin(group, *known, std::move(request), std::move(done));
    } else if (id.empty() && instance_id.empty() && request.gets_id_first) {
        // A client that gives up waiting then joins again as the same member, and leaves no second one behind.
        const std::string given = new_member_id(prng_, request.member.instance_id, request.member.client_id);
        group.invited[given] = clock_.monotonic_us() + std::int64_t{request.member.session_timeout_ms} * 1000;
        done({Code::member_id_required, given});
    } else {
        add_member(group, std::move(request), std::move(done));
    }
    count_bytes(group);
}

Code ClassicGroups::check_join(const Group& group, const Join& request, const Member* known) const {
    const std::int32_t session_ms = request.member.session_timeout_ms;
    if (session_ms < session_timeout_ms_min || session_ms > session_timeout_ms_max)
        return Code::invalid_session_timeout;
    const std::size_t bytes = request.member.bytes() + protocols_bytes(request.protocols);
    if (bytes > member_bytes_max) return Code::message_too_large;
    const bool is_new = known == nullptr && request.member.id.empty();
    if ((is_new && group.members.size() + group.invited.size() >= group_members_max) ||
        bytes_ + bytes > log::group_members_bytes_max + (known == nullptr ? 0 : known->bytes()))
        return Code::group_max_size_reached;
    const auto suits_all = [&](const MemberProtocol& protocol) {
        return std::ranges::all_of(group.members, [&](const auto& other) {
            return &other.second == known || protocol_named(other.second.protocols, protocol.name) != nullptr;
        });
    };
    const bool has_type = group.members.empty() || request.protocol_type == group.protocol_type;
    return !request.protocol_type.empty() && has_type && std::ranges::any_of(request.protocols, suits_all)
               ? Code::none
               : Code::inconsistent_group_protocol;
}

void ClassicGroups::add_member(Group& group, Join request, std::function<void(const Joined&)> done) {
    if (group.invited.erase(request.member.id) == 0)
        request.member.id = new_member_id(prng_, request.member.instance_id, request.member.client_id);
    if (group.state == GroupState::empty || group.gathers_until_us != 0)
        group.gathers_until_us = clock_.monotonic_us() + first_delay_us_;
    group.protocol_type = request.protocol_type;
    if (group.leader.empty()) group.leader = request.member.id;
    Member& member = group.members[request.member.id];
    member = {std::move(request.member), std::move(request.protocols)};
    member.joining = std::move(done);
    begin_rebalance(group);
}

// A static member has restarted. It gets a new id, which fences the old process, and keeps its partitions.
void ClassicGroups::replace_member(Group& group, const std::string& old_id, Join request,
                                   std::function<void(const Joined&)> done) {
    const std::string id = request.member.id =
        new_member_id(prng_, request.member.instance_id, request.member.client_id);
    const std::string old_leader = group.leader;
    request.member.assignment = group.members.at(old_id).stored.assignment;
    remove_member(group, old_id, Code::fenced_instance_id);
    group.assignees.erase(old_id);
    if (old_leader == old_id) group.leader = id;
    Member& member = group.members[id];
    member = {std::move(request.member), std::move(request.protocols), clock_.monotonic_us()};
    if (group.state != GroupState::stable || protocol_named(member.protocols, group.protocol) == nullptr) {
        member.joining = std::move(done);
        return begin_rebalance(group);
    }
    Joined answer = joined(group, id);
    answer.skips_assignment = group.leader == id && request.can_skip_assignment;
    // An older client that is told that it leads would assign partitions anew, and nobody would hear of that.
    if (group.leader == id && !request.can_skip_assignment) {
        answer.group.leader = old_id;
        answer.group.members.clear();
    }
    member.joining = std::move(done);
    store(group, [this, name = group.name, answer](Code code) {
        const auto present = groups_.find(name);
        if (present == groups_.end() || present->second.state != GroupState::stable) return;
        if (const auto at = present->second.members.find(answer.member_id); at != present->second.members.end())
            tell_waiting(at->second.joining, code == Code::none ? answer : Joined{code});
    });
}

void ClassicGroups::rejoin(Group& group, Member& member, Join request, std::function<void(const Joined&)> done) {
    member.heard_us = clock_.monotonic_us();
    // The leader of a stable group joins again to ask for a new assignment. Others have only missed the response.
    const bool is_same = member.protocols == request.protocols;
    if (is_same && (group.state == GroupState::completing ||
                    (group.state == GroupState::stable && group.leader != member.stored.id)))
        return done(joined(group, member.stored.id));
    tell_waiting(member.joining, Joined{Code::rebalance_in_progress, member.stored.id});
    member.protocols = std::move(request.protocols);
    member.stored.session_timeout_ms = request.member.session_timeout_ms;
    member.stored.rebalance_timeout_ms = request.member.rebalance_timeout_ms;
    member.joining = std::move(done);
    begin_rebalance(group);
}

void ClassicGroups::begin_rebalance(Group& group) {
    if (std::exchange(group.state, GroupState::preparing) != GroupState::preparing) {
        set_deadline(group);
        for (auto& [id, member] : group.members) {
            if (member.syncing) member.heard_us = clock_.monotonic_us();
            tell_waiting(member.syncing, Synced{Code::rebalance_in_progress});
        }
    }
    try_completing(group);
}

void ClassicGroups::try_completing(Group& group) {
    const auto is_joining = [](const auto& member) { return member.second.joining != nullptr; };
    const std::int64_t now_us = clock_.monotonic_us();
    if (now_us >= std::min(group.gathers_until_us, group.deadline_us) || group.members.empty())
        group.gathers_until_us = 0;
    const bool has_all =
        group.gathers_until_us == 0 && group.invited.empty() && std::ranges::all_of(group.members, is_joining);
    if (group.state != GroupState::preparing || (!has_all && now_us < group.deadline_us)) return;
    // Static members stay until their session ends, and get partitions meanwhile.
    std::erase_if(group.members, [](const auto& member) {
        return !member.second.joining && member.second.stored.instance_id.empty();
    });
    const auto first_joining = std::ranges::find_if(group.members, is_joining);
    if (!group.members.empty() && first_joining == group.members.end()) return set_deadline(group);
    group.generation++;
    group.is_storing = false;
    if (group.members.empty()) {
        group.state = GroupState::empty;
        group.protocol = group.leader = "";
        group.deadline_us = INT64_MAX;
        return store(group, [](Code) {});
    }
    const auto leader = group.members.find(group.leader);
    if (leader == group.members.end() || !is_joining(*leader)) group.leader = first_joining->first;
    group.state = GroupState::completing;
    group.protocol = vote(group);
    set_deadline(group);
    for (auto& [id, member] : group.members) {
        if (!member.joining) continue;
        member.heard_us = clock_.monotonic_us();
        member.has_synced = false;
        tell_waiting(member.joining, joined(group, id));
    }
}

// Each member votes for the first of its protocols that all members have.
std::string ClassicGroups::vote(const Group& group) {
    std::map<std::string_view, std::size_t> supporters, votes;
    for (const auto& [id, member] : group.members)
        for (const MemberProtocol& protocol : member.protocols)
            supporters[protocol.name]++;
    for (const auto& [id, member] : group.members) {
        const auto choice = std::ranges::find_if(member.protocols, [&](const MemberProtocol& protocol) {
            return supporters[protocol.name] == group.members.size();
        });
        if (choice != member.protocols.end()) votes[choice->name]++;
    }
    const auto most = std::ranges::max_element(votes, {}, [](const auto& one) { return one.second; });
    return most == votes.end() ? std::string() : std::string(most->first);
}

// ---- syncing

void ClassicGroups::sync(Sync request, std::function<void(const Synced&)> done) {
    const auto [refusal, group, member] = find(request.member);
    if (refusal != Code::none) return done({refusal});
    if ((!request.protocol_type.empty() && request.protocol_type != group->protocol_type) ||
        (!request.protocol.empty() && request.protocol != group->protocol))
        return done({Code::inconsistent_group_protocol});
    if (group->state == GroupState::preparing) return done({Code::rebalance_in_progress});
    member->has_synced = true;
    if (group->state == GroupState::stable)
        return done({Code::none, group->protocol_type, group->protocol, member->stored.assignment});
    tell_waiting(member->syncing, Synced{Code::rebalance_in_progress});
    member->syncing = std::move(done);
    if (member->stored.id != group->leader || group->is_storing) return;

    std::size_t more = 0, less = 0;
    for (const auto& [id, one] : group->members) {
        const std::size_t bytes = request.assignments[id].size();
        if (bytes > member_bytes_max)
            return on_assignments_stored(group->name, group->generation, Code::message_too_large);
        more += bytes;
        less += one.stored.assignment.size();
    }
    if (bytes_ + more > log::group_members_bytes_max + less)
        return on_assignments_stored(group->name, group->generation, Code::group_max_size_reached);
    for (auto& [id, one] : group->members)
        one.stored.assignment = std::move(request.assignments[id]);
    count_bytes(*group);
    group->is_storing = true;
    store(*group, [this, name = group->name, generation = group->generation](Code code) {
        on_assignments_stored(name, generation, code);
    });
}

void ClassicGroups::on_assignments_stored(const std::string& name, std::int32_t generation, Code code) {
    const auto present = groups_.find(name);
    if (present == groups_.end()) return;
    Group& group = present->second;
    if (group.state != GroupState::completing || group.generation != generation) return;
    for (auto& [id, member] : group.members) {
        if (member.syncing) member.heard_us = clock_.monotonic_us();
        tell_waiting(member.syncing, code != Code::none
                                         ? Synced{code}
                                         : Synced{code, group.protocol_type, group.protocol, member.stored.assignment});
    }
    if (code != Code::none) return begin_rebalance(group);
    group.state = GroupState::stable;
    group.assigned_generation = group.generation;
    group.assignees.clear();
    for (const auto& [id, member] : group.members)
        group.assignees.insert(id);
}

// ---- staying and leaving

// A member that is found has been heard.
ClassicGroups::Found ClassicGroups::find(const MemberClaim& claim) {
    const auto present = groups_.find(claim.group);
    if (present == groups_.end()) return {Code::unknown_member_id};
    Group& group = present->second;
    const auto at = group.members.find(claim.id);
    if (at == group.members.end() || (!claim.instance_id.empty() && at->second.stored.instance_id != claim.instance_id))
        return {with_instance(group, claim.instance_id) == nullptr ? Code::unknown_member_id
                                                                   : Code::fenced_instance_id};
    if (claim.generation != group.generation) return {Code::illegal_generation};
    at->second.heard_us = clock_.monotonic_us();
    return {Code::none, &group, &at->second};
}

Code ClassicGroups::heartbeat(const MemberClaim& claim) {
    const auto [code, group, member] = find(claim);
    return code == Code::none && group->state == GroupState::preparing ? Code::rebalance_in_progress : code;
}

Code ClassicGroups::check_commit(const MemberClaim& claim) {
    const auto present = groups_.find(claim.group);
    // A client that assigns partitions itself is no member, and may use a group that has none.
    if (claim.generation < 0 && (present == groups_.end() || present->second.members.empty())) return Code::none;
    if (present == groups_.end()) return Code::illegal_generation;
    const auto [code, group, member] = find(claim);
    return code == Code::none && group->state == GroupState::completing ? Code::rebalance_in_progress : code;
}

bool ClassicGroups::is_current(const MemberClaim& claim) const {
    const auto present = groups_.find(claim.group);
    if (present == groups_.end()) return false;
    const Group& group = present->second;
    if (group.generation == claim.generation && group.members.contains(claim.id)) return true;
    // The assignor of Kafka Streams asks for the ends of changelogs, and the whole group would wait with it.
    return group.state == GroupState::completing && group.assigned_generation == claim.generation &&
           group.assignees.contains(claim.id);
}

Code ClassicGroups::leave(const MemberClaim& claim) {
    const auto present = groups_.find(claim.group);
    if (present == groups_.end()) return Code::unknown_member_id;
    Group& group = present->second;
    const Member* fixed = with_instance(group, claim.instance_id);
    if (fixed != nullptr && !claim.id.empty() && claim.id != fixed->stored.id) return Code::fenced_instance_id;
    const std::string id = fixed != nullptr ? fixed->stored.id : claim.id;
    if (group.invited.erase(id) > 0) {
        try_completing(group);
    } else if (group.members.contains(id) && (fixed != nullptr || claim.instance_id.empty())) {
        remove_member(group, id, Code::unknown_member_id);
        begin_rebalance(group);
    } else {
        return Code::unknown_member_id;
    }
    count_bytes(group);
    return Code::none;
}

void ClassicGroups::remove_member(Group& group, const std::string& id, Code told) {
    auto gone = group.members.extract(id);
    tell_waiting(gone.mapped().joining, Joined{told, id});
    tell_waiting(gone.mapped().syncing, Synced{told});
}

void ClassicGroups::on_tick() {
    const std::int64_t now_us = clock_.monotonic_us();
    for (auto at = groups_.begin(); at != groups_.end();) {
        Group& group = at->second;
        if (!group.members.empty() || !group.invited.empty() || group.state != GroupState::empty) expire(group, now_us);
        const bool is_unused = !group.is_stored && group.state == GroupState::empty && group.invited.empty();
        at = is_unused ? groups_.erase(at) : std::next(at);
    }
}

void ClassicGroups::expire(Group& group, std::int64_t now_us) {
    const bool is_due = now_us >= group.deadline_us;
    const bool sync_is_over = is_due && group.state != GroupState::preparing;
    const std::size_t uninvited =
        std::erase_if(group.invited, [now_us](const auto& one) { return one.second <= now_us; });
    // A member that waits for us cannot send heartbeats.
    const std::size_t removed = std::erase_if(group.members, [=](const auto& one) {
        const Member& member = one.second;
        const bool is_silent = now_us - member.heard_us > std::int64_t{member.stored.session_timeout_ms} * 1000;
        return !member.joining && !member.syncing && (is_silent || (sync_is_over && !member.has_synced));
    });
    if (sync_is_over) group.deadline_us = INT64_MAX;
    if (removed == 0 && uninvited == 0 && !is_due && group.gathers_until_us == 0) return;
    removed > 0 ? begin_rebalance(group) : try_completing(group);
    count_bytes(group);
}

void ClassicGroups::resign() {
    for (auto& [name, group] : groups_)
        while (!group.members.empty())
            remove_member(group, std::string(group.members.begin()->first), Code::not_coordinator);
}

// ---- looking

std::optional<GroupDescription> ClassicGroups::describe(const std::string& name, bool with_members) const {
    const auto present = groups_.find(name);
    if (present == groups_.end()) return std::nullopt;
    return GroupDescription{present->second.state, generation_of(present->second, with_members)};
}

std::vector<std::string> ClassicGroups::names() const {
    std::vector<std::string> all;
    all.reserve(groups_.size());
    for (const auto& [name, group] : groups_)
        all.push_back(name);
    return all;
}

void ClassicGroups::forget_if_empty(const std::string& name) {
    const auto present = groups_.find(name);
    if (present != groups_.end() && present->second.state == GroupState::empty) forget(name);
}

void ClassicGroups::forget(const std::string& name) {
    const auto present = groups_.find(name);
    if (present == groups_.end()) return;
    Group& group = present->second;
    while (!group.members.empty())
        remove_member(group, std::string(group.members.begin()->first), Code::coordinator_load_in_progress);
    bytes_ -= group.bytes;
    groups_.erase(present);
}

log::GroupGeneration ClassicGroups::generation_of(const Group& group, bool with_members) {
    log::GroupGeneration now{group.name, Term(), group.generation, group.protocol_type, group.protocol, group.leader};
    if (!with_members) return now;
    for (const auto& [id, member] : group.members) {
        now.members.push_back(member.stored);
        if (const MemberProtocol* chosen = protocol_named(member.protocols, group.protocol))
            now.members.back().metadata = chosen->metadata;
    }
    return now;
}

Joined ClassicGroups::joined(const Group& group, const std::string& id) {
    return {Code::none, id, generation_of(group, id == group.leader)};
}

ClassicGroups::Member* ClassicGroups::with_instance(Group& group, const std::string& instance_id) {
    if (instance_id.empty()) return nullptr;
    for (auto& [id, member] : group.members)
        if (member.stored.instance_id == instance_id) return &member;
    return nullptr;
}

void ClassicGroups::set_deadline(Group& group) {
    std::int64_t longest_ms = 0;
    for (const auto& [id, member] : group.members)
        longest_ms = std::max<std::int64_t>(longest_ms, member.stored.rebalance_timeout_ms);
    group.deadline_us = clock_.monotonic_us() + longest_ms * 1000;
}

void ClassicGroups::store(Group& group, std::function<void(Code)> done) {
    group.is_stored = true;
    store_(generation_of(group, true), std::move(done));
}

void ClassicGroups::count_bytes(Group& group) {
    bytes_ -= group.bytes;
    group.bytes = group.invited.size() * invitation_bytes;
    for (const auto& [id, member] : group.members)
        group.bytes += member.bytes();
    bytes_ += group.bytes;
}

}  // namespace weir::kafka
