#include "kafka/detail/coordinator.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::kafka {

Coordinator::Coordinator(StoredGroupStates stored, ClassicGroups::Store store, ConsumerGroups::Options options,
                         GroupTopics& topics, Clock& clock, std::uint64_t seed)
    : classic_({}, std::move(store), clock, seed, first_rebalance_delay_ms),
      consumer_(std::move(stored.epochs), std::move(options), std::bind_front(&ClassicGroups::restore, &classic_),
                topics, clock, mix64(seed)) {
    for (log::GroupGeneration& last : stored.generations)
        if (!consumer_.has(last.group)) classic_.restore(std::move(last));
}

void Coordinator::join(Join request, std::function<void(const Joined&)> done) {
    if (consumer_.has(request.group)) return consumer_.join(request, std::move(done));
    classic_.join(std::move(request), std::move(done));
}

void Coordinator::sync(Sync request, std::function<void(const Synced&)> done) {
    if (consumer_.has(request.member.group)) return consumer_.sync(request, std::move(done));
    classic_.sync(std::move(request), std::move(done));
}

Code Coordinator::heartbeat(const MemberClaim& claim, const sql::StreamScope& scope) {
    return consumer_.has(claim.group) ? consumer_.classic_heartbeat(claim, scope) : classic_.heartbeat(claim);
}

Code Coordinator::leave(const MemberClaim& claim) {
    return consumer_.has(claim.group) ? consumer_.leave(claim) : classic_.leave(claim);
}

void Coordinator::consumer_heartbeat(const ConsumerHeartbeat& request,
                                     std::function<void(const HeartbeatAnswer&)> done) {
    const std::string& name = request.member.group;
    if (!consumer_.has(name)) {
        if (request.member.generation != joining_epoch) return done({Code::unknown_member_id});
        GroupDescription now = classic_.describe(name, true).value_or(GroupDescription{GroupState::empty, {name}});
        if (now.state != GroupState::empty && now.state != GroupState::stable)
            return done({Code::coordinator_load_in_progress, "the group is in a classic rebalance"});
        if (const auto refusal = consumer_.convert(std::move(now.group))) return done(*refusal);
        classic_.forget(name);
    }
    consumer_.heartbeat(request, std::move(done));
}

Code Coordinator::check_commit(const MemberClaim& claim, const std::vector<log::GroupOffset>& offsets) {
    return consumer_.has(claim.group) ? consumer_.check_commit(claim, offsets) : classic_.check_commit(claim);
}

std::set<ObjectId> Coordinator::replacing_streams(const MemberClaim& claim,
                                                  const std::vector<log::GroupOffset>& offsets) {
    return consumer_.has(claim.group) ? consumer_.replacing_streams(claim, offsets) : std::set<ObjectId>();
}

Code Coordinator::check_fetch(const MemberClaim& claim) const {
    return consumer_.has(claim.group) ? consumer_.check_fetch(claim) : Code::none;
}

bool Coordinator::is_current(const MemberClaim& claim) const {
    return consumer_.has(claim.group) ? consumer_.is_current(claim) : classic_.is_current(claim);
}

void Coordinator::on_tick() {
    classic_.on_tick();
    consumer_.on_tick();
}

void Coordinator::resign() {
    classic_.resign();
    consumer_.resign();
}

std::optional<GroupDescription> Coordinator::describe(const std::string& name, bool with_members) {
    if (consumer_.has(name)) return consumer_.describe_as_classic(name, with_members);
    return classic_.describe(name, with_members);
}

std::optional<ConsumerDescription> Coordinator::describe_consumers(const std::string& name) {
    if (!consumer_.has(name)) return std::nullopt;
    return consumer_.describe(name);
}

std::vector<std::string> Coordinator::names() const {
    std::vector<std::string> all = classic_.names();
    std::ranges::copy(consumer_.names(), std::back_inserter(all));
    return all;
}

}  // namespace weir::kafka
