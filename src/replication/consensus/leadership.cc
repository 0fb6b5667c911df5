// Who leads: since when, whether still, and who next.
#include "consensus/message.h"
#include "consensus/raft_core.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace weir::consensus {

// As of the log's last change entry, committed or not: the one that counts for elections and majorities.
const Membership& Group::latest_membership() const {
    return membership_at(last_index());
}

bool Group::is_only_voter() const {
    const Membership& latest = latest_membership();
    return latest.voters.size() == 1 && latest.voters[0].id == options_.self;
}

bool Group::is_alone() const {
    return is_only_voter() && latest_membership().learners.empty();
}

// Whether a peer has answered this leader within the last election timeout.
bool Group::is_in_contact(NodeId id, std::uint64_t now_ms) const {
    const auto peer = peers_.find(id);
    return peer != peers_.end() && peer->second.last_contact_ms != 0 &&
           now_ms - peer->second.last_contact_ms < options_.election_timeout_ms;
}

// G14, for a follower.
void Group::note_leader_heard(std::uint64_t now_ms) {
    if (!options_.silent_ms || is_leader() || leader() == 0) return;
    const std::uint64_t silent_ms = options_.silent_ms(leader(), true);
    if (silent_ms <= now_ms) raft_core_leader_heard(core_.get(), now_ms - silent_ms);
}

// G14, for a leader: a majority is alive, but some member that is has not answered for an election timeout.
bool Group::waits_for_busy_majority(std::uint64_t now_ms) const {
    if (!options_.silent_ms || !is_leader()) return false;
    const Membership& latest = latest_membership();
    std::size_t alive_voters = 0;
    bool is_anyone_busy = false;
    for (const auto* members : {&latest.voters, &latest.learners}) {
        for (const Membership::Member& member : *members) {
            const bool has_answered = member.id == options_.self || is_in_contact(member.id, now_ms);
            const bool is_busy = !has_answered && options_.silent_ms(member.id, false) != UINT64_MAX;
            is_anyone_busy = is_anyone_busy || is_busy;
            alive_voters += members == &latest.voters && (has_answered || is_busy) ? 1 : 0;
        }
    }
    return is_anyone_busy && alive_voters > latest.voters.size() / 2;
}

// G11. An elected leader has made its barrier already. The only voter makes one here if there are learners, because
// they learn from an entry of the new term what became of the former one.
void Group::begin_leading(std::uint64_t now_ms, Effects& effects) {
    peers_.clear();
    committed_before_ = committed_sample_ = trail_.last();  // whatever is committed is in this log
    if (is_alone() || trail_.last_term() == raft_core_term(core_.get())) return;
    std::vector<WireEntry> barrier{{raft_core_term(core_.get()), EntryType::barrier, {}}};
    take(raft_core_submit(core_.get(), now_ms, RAFT_CORE_BARRIER, nullptr), effects, &barrier);
}

bool Group::serves() const {
    return is_leader() && serving_term_ == raft_core_term(core_.get());
}

// Reads and tails on a follower wait for this. Under load the next append comes first, and nothing is sent here.
void Group::notify_commit(std::uint64_t now_ms, Effects& effects) {
    const std::uint64_t due_ms = std::exchange(notice_due_ms_, 0);
    if (!is_leader() || options_.commit_notice_ms == 0) return;
    for (auto& [id, peer] : peers_) {
        const std::uint64_t index = std::min(commit_, raft_core_match_index(core_.get(), id));
        if (id == options_.self || index <= peer.told_commit || index < trail_.base_index()) continue;
        if (due_ms == 0 || now_ms < due_ms) {
            notice_due_ms_ = due_ms == 0 ? now_ms + options_.commit_notice_ms : due_ms;
            return;
        }
        peer.told_commit = index;
        const WireMessage m{.type = MessageType::append,
                            .term = term().value,
                            .prev_index = index,
                            .prev_term = trail_.term_at(index),
                            .commit_index = index};
        effects.messages.push_back({id, encode_message(m), {}, 0});
    }
}

// ---------------------------------------------------------------------------------------------------------- confirm

// Why a majority's answers are enough: who answers has not voted in a later term yet, and a later leader needs the vote
// of one of them. So it was elected after that answer, and what it commits was acknowledged after the question.
Result<std::uint64_t> Group::confirm(std::uint64_t now_ms, Effects& effects) {
    if (!is_leader()) return Error{Errc::not_leader, "this node does not lead the group"};
    effects = Effects{};
    round_++;
    ask_to_confirm(now_ms, effects);
    finish(now_ms, effects);
    return round_;
}

void Group::ask_to_confirm(std::uint64_t now_ms, Effects& effects) {
    const WireMessage m{.type = MessageType::confirm, .term = term().value, .round = round_};
    for (const Membership::Member& voter : latest_membership().voters) {
        if (voter.id == options_.self || peers_[voter.id].answered_round >= round_) continue;
        effects.messages.push_back({voter.id, encode_message(m), {}, 0});
    }
    ask_again_ms_ = now_ms + options_.heartbeat_ms;
}

// A node of another term stays silent: of a later one, because the asker leads no more; of an earlier one, because the
// next append will bring it here, and the question comes again.
void Group::answer_confirm(NodeId from, const WireMessage& m, Effects& effects) const {
    if (m.term != raft_core_term(core_.get()) || is_leader()) return;
    const WireMessage answer{.type = MessageType::confirm_result, .term = m.term, .round = m.round};
    effects.messages.push_back({from, encode_message(answer), {}, 0});
}

void Group::count_confirmed() {
    if (!serves() || round_ == confirmed_round_) return;
    std::vector<std::uint64_t> answered;
    for (const Membership::Member& voter : latest_membership().voters)
        answered.push_back(voter.id == options_.self ? round_ : peers_[voter.id].answered_round);
    std::sort(answered.begin(), answered.end(), std::greater<>());
    confirmed_round_ = std::max(confirmed_round_, answered[answered.size() / 2]);
}

// ---------------------------------------------------------------------------------------------------------- transfer

// The engine has a transfer of its own. It asks the follower to take over at the first sign of progress, when it may
// lack entries still, and never again; under load most of its transfers fail.
Status Group::transfer(NodeId to, std::uint64_t now_ms, Effects& effects) {
    if (!serves()) return Error{Errc::not_leader, "this node does not lead the group"};
    if (transferee_ != 0) return Error{Errc::conflict, "leadership is being handed over already"};
    if (to == 0) {
        std::uint64_t best = 0;
        for (const Membership::Member& voter : latest_membership().voters) {
            if (voter.id == options_.self || !is_in_contact(voter.id, now_ms)) continue;
            const std::uint64_t match = raft_core_match_index(core_.get(), voter.id);
            if (to == 0 || match > best) to = voter.id;
            best = std::max(best, match);
        }
        if (to == 0) return Error{Errc::not_found, "no other voter is reachable"};
    }
    if (to == options_.self || !latest_membership().is_voter(to))
        return make_error(Errc::invalid_argument, "node ", to, " is not another voter");
    effects = Effects{};
    transferee_ = to;
    transfer_ends_ms_ = now_ms + options_.election_timeout_ms;
    ask_transferee_ms_ = now_ms;
    finish(now_ms, effects);
    return {};
}

// Asks the transferee as soon as it has the whole log, and again with each heartbeat until it leads.
void Group::continue_transfer(std::uint64_t now_ms, Effects& effects) {
    if (!is_leader() || now_ms >= transfer_ends_ms_) transferee_ = 0;
    if (transferee_ == 0 || now_ms < ask_transferee_ms_) return;
    if (raft_core_match_index(core_.get(), transferee_) < trail_.last()) return;
    const WireMessage m{.type = MessageType::take_over,
                        .term = term().value,
                        .last_index = trail_.last(),
                        .last_term = trail_.last_term()};
    effects.messages.push_back({transferee_, encode_message(m), {}, 0});
    ask_transferee_ms_ = now_ms + options_.heartbeat_ms;
}

// ---------------------------------------------------------------------------------------------------------- abstain

bool Group::abstains() const {
    const bool lacks_entries = is_before_lost_end(trail_.last_term(), trail_.last());
    return (options_.abstains != Abstains::from_nothing || lacks_entries) && !is_only_voter();
}

bool Group::is_before_lost_end(std::uint64_t last_term, std::uint64_t last_index) const {
    return std::pair(last_term, last_index) < lost_end_;
}

Effects Group::abstain(Abstains from, std::uint64_t now_ms) {
    Effects effects;
    options_.abstains = from;
    finish(now_ms, effects);  // steps down where that is needed
    return effects;
}

}  // namespace weir::consensus
