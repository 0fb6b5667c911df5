// Changes of membership, and how far each member is.
#include "base/check.h"
#include "consensus/core_values.h"

#include <algorithm>
#include <utility>

namespace weir::consensus {

// ---------------------------------------------------------------------------------------------------------- progress

// Under load a follower is always an entry or two behind, so it is compared with the recent past.
void Group::note_committed(std::uint64_t now_ms) {
    if (now_ms - sampled_ms_ < options_.heartbeat_ms) return;
    committed_before_ = committed_sample_;
    committed_sample_ = std::max(committed_sample_, commit_);
    sampled_ms_ = now_ms;
}

bool Group::is_caught_up(NodeId id, std::uint64_t now_ms) const {
    if (id == options_.self) return true;
    return is_in_contact(id, now_ms) && raft_core_match_index(core_.get(), id) >= committed_before_;
}

std::vector<PeerProgress> Group::progress(std::uint64_t now_ms) const {
    std::vector<PeerProgress> all;
    if (!is_leader()) return all;
    const Membership& latest = latest_membership();
    for (const auto* members : {&latest.voters, &latest.learners})
        for (const Membership::Member& m : *members) {
            if (m.id == options_.self) continue;
            const auto peer = peers_.find(m.id);
            all.push_back({m.id, members == &latest.voters, LogIndex(raft_core_match_index(core_.get(), m.id)),
                           peer == peers_.end() ? 0 : peer->second.last_contact_ms, is_caught_up(m.id, now_ms)});
        }
    std::ranges::sort(all, {}, &PeerProgress::id);
    return all;
}

// ---------------------------------------------------------------------------------------------------------- changes

const Membership& Group::membership_at(LogIndex index) const {
    CHECK(index.value >= trail_.base_index() && index.value <= trail_.last());
    for (auto it = specials_.upper_bound(index.value); it != specials_.begin();)
        if ((--it)->second.type == EntryType::change) return it->second.membership;
    return checkpoint_membership_;
}

// G6. Two changes that are under way at once may have majorities without a common member. So may this one and one that
// a former leader began, unless an entry of this term is committed (serves()). And a change after which no majority can
// commit anything cannot be taken back.
Status Group::change(const Membership& next, std::uint64_t now_ms, Effects& effects) {
    if (!serves() || transferee_ != 0) return Error{Errc::not_leader, "this node does not lead the group"};
    TRY(next.check());
    if (latest_membership() != membership_)
        return Error{Errc::conflict, "the last change of membership is not committed yet"};
    std::size_t ready = 0;
    for (const Membership::Member& voter : next.voters)
        ready += is_caught_up(voter.id, now_ms) ? 1 : 0;
    if (ready <= next.voters.size() / 2)
        return make_error(Errc::conflict, "only ", ready, " of ", next.voters.size(),
                          " voters would be reachable and caught up");
    effects = Effects{};
    std::vector<WireEntry> entries{{raft_core_term(core_.get()), EntryType::change, next.encode()}};
    const CoreMembership borrowed(next);
    const raft_core_membership membership = borrowed.get();
    take(raft_core_submit(core_.get(), now_ms, RAFT_CORE_CHANGE, &membership), effects, &entries);
    finish(now_ms, effects);
    return {};
}

Result<NodeId> Group::add_learner(const std::string& address, std::uint64_t now_ms, Effects& effects) {
    Membership next = latest_membership();
    if (std::ranges::count(next.all(), address, &Membership::Member::address) > 0)
        return make_error(Errc::already_exists, address, " is a member already");
    for (Membership::Member& voter : next.voters)
        if (voter.id == options_.self) voter.address = options_.address;
    const NodeId id = next.next_id();
    next.learners.push_back({id, address});
    TRY(change(next, now_ms, effects));
    return id;
}

Status Group::promote(NodeId learner, std::uint64_t now_ms, Effects& effects) {
    Membership next = latest_membership();
    const auto it = std::ranges::find(next.learners, learner, &Membership::Member::id);
    if (it == next.learners.end()) return make_error(Errc::not_found, "no learner ", learner);
    if (is_leader() && !is_caught_up(learner, now_ms))
        return make_error(Errc::conflict, it->address, " has not caught up yet");
    next.voters.push_back(std::move(*it));
    next.learners.erase(it);
    return change(next, now_ms, effects);
}

Status Group::remove(NodeId member, std::uint64_t now_ms, Effects& effects) {
    if (member == options_.self) return Error{Errc::invalid_argument, "a node cannot remove itself from its group"};
    Membership next = latest_membership();
    if (!next.contains(member)) return make_error(Errc::not_found, "no member ", member);
    const auto is_it = [member](const Membership::Member& m) { return m.id == member; };
    std::erase_if(next.voters, is_it);
    std::erase_if(next.learners, is_it);
    next.removed_id = std::max(next.removed_id, member);
    return change(next, now_ms, effects);
}

Status Group::set_roster(Roster roster, std::uint64_t now_ms, Effects& effects) {
    Membership next = latest_membership();
    next.roster = std::move(roster);
    return change(next, now_ms, effects);
}

}  // namespace weir::consensus
