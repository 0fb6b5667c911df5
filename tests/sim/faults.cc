// What can happen to a simulated cluster.
#include "sim/three_nodes.h"

namespace weir::sim {

void ThreeNodes::make_fault() {
    const auto leads = leader();
    const std::size_t number = leads && prng_.chance(0.4) ? *leads : prng_.below(machines_.size());
    const std::uint64_t until = now_ + prng_.below(prng_.chance(0.5) ? 1'000 : 6'000);
    Machine& one = machine(number);
    const std::uint64_t dice = prng_.below(100);
    if (dice < 20) {  // of a machine that is down, the next start is cut
        one.cut_power_after(1 + prng_.below(30));
        down_until_[number] = until;
    } else if (dice < 28) {
        keep_down(number, until - now_);
    } else if (dice < 33) {
        for (const auto& each : machines_)
            each->cut_power_after(0);
    } else if (dice < 54) {
        disturb_links(number, until);
    } else if (dice < 64) {
        stalls_[leads.value_or(number)] = {until + 2'000, std::nullopt};  // it wakes up, and believes that it leads
    } else if (dice < 78) {
        stalls_[number] = {until, prng_.chance(0.5) ? Node::Part::flusher : Node::part_of(prng_.next())};
        if (prng_.chance(0.5)) stalls_[(number + 1) % machines_.size()] = stalls_[number];
    } else if (dice < 92) {
        hand_over();
    } else if (dice < 94) {
        if (Node* node = one.node()) node->to_raft.push_back(replica::message::GiveUp{});
    } else if (is_whole_) {  // a cluster survives the loss of one disk at a time
        keep_down(number, until - now_);
        to_wipe_ = number;
        is_whole_ = false;
    }
}

void ThreeNodes::allow_damage() {
    for (const auto& one : machines_)
        one->may_be_damaged = true;
}

// One disk at a time, right before its machine starts.
void ThreeNodes::watch_damage(std::size_t number) {
    if (!is_whole_ || fault_chance == 0) return;
    const std::string what = machine(number).damage(prng_);
    if (what.empty()) return;
    tally_[what]++;
    damaged_ = number;
    damaged_at_ = LogIndex(machine(number).world.log->end().value + 10);
    is_whole_ = false;
}

void ThreeNodes::end_faults() {
    fault_chance = 0;
    network_.heal();
    down_until_ = {};
    stalls_ = {};
    for (const auto& one : machines_)
        if (!one->world.power_is_cut()) one->world.cut_at = 0;
}

void ThreeNodes::disturb_links(std::size_t number, std::uint64_t until) {
    const std::array<Network::Trouble, 4> troubles = {
        {{until, 1}, {until, 1}, {until, 0.3}, {until, 0, prng_.below(1'500)}}};
    const Network::Trouble trouble = troubles[prng_.below(troubles.size())];
    const bool is_isolated = prng_.chance(0.4);
    for (std::size_t other = 0; other < machines_.size(); other++) {
        if (is_isolated || prng_.chance(0.5)) network_.disturb(number, other, trouble);
        if (is_isolated || prng_.chance(0.5)) network_.disturb(other, number, trouble);
    }
}

void ThreeNodes::hand_over() {
    const auto leads = leader();
    if (!leads) return;
    Node& node = *machine(*leads).node();
    const auto voters = node.raft->view()->latest.voters;
    const consensus::NodeId to = prng_.chance(0.3) ? 0 : voters[prng_.below(voters.size())].id;
    const auto begun = [this, raft = node.raft.get()](const Status& status) {
        if (status) handing_over_ = raft->term();
    };
    for (std::size_t other = 0; other < machines_.size(); other++)  // the successor may never hear of it
        if (other != *leads && prng_.chance(0.3)) network_.disturb(*leads, other, {now_ + 1'500, 1});
    node.to_raft.push_back(replica::message::HandOver{to, begun});
}

// `weir node add` or `weir node rm`; once the faults have ended, only add. A removed node is emptied to be added again.
void ThreeNodes::give_command() {
    using Kind = cluster::Command::Kind;
    const auto leads = leader();
    if (!leads || to_wipe_) return;
    Node& node = *machine(*leads).node();
    const cluster::ClusterView view = machine(*leads).view();
    if (node.raft->committed() != node.world.log->end() ||
        node.raft->members_at(node.raft->committed()) != view.members)
        return;
    const std::size_t number = prng_.below(machines_.size());
    const std::string name = cluster::member_name(machine(number).address());
    if (view.member(name) == nullptr && machine(number).is_up() && !machine(number).is_new()) {
        keep_down(number, 0);
        to_wipe_ = number;
        tally_["removed nodes"]++;
        return;
    }
    const Kind kind = fault_chance > 0 && prng_.chance(0.5) ? Kind::remove
                      : prng_.chance(0.6)                   ? Kind::add_voter
                                                            : Kind::add_replica;
    Result<cluster::Roster> roster = view.roster_after({kind, name});
    if (!roster || roster.value() == view.roster) return;
    tally_[kind == Kind::remove && number == *leads ? "leaders asked to leave" : "commands"]++;
    node.to_raft.push_back(replica::message::Change{
        replica::message::Change::Kind::roster, {}, nullptr, std::move(roster).value(), view.members});
}

void ThreeNodes::disturb_copy(std::size_t sender, std::size_t receiver) {
    if (fault_chance == 0) return;
    if (prng_.chance(0.1)) machine(sender).cut_power_after(1 + prng_.below(150));
    if (prng_.chance(0.15)) machine(receiver).cut_power_after(1 + prng_.below(200));
}

}  // namespace weir::sim
