// Messages from peers, and the bytes of those to peers. See group.cc for the guards.
#include "base/check.h"
#include "base/limits.h"
#include "consensus/core_values.h"
#include "consensus/message.h"
#include "consensus/raft_group.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::consensus {
namespace {

constexpr std::size_t message_bytes_target = 2 * limits::entry_bytes_target;

}  // namespace

void RaftGroup::deliver(const raft_core_message& message, std::uint64_t now_ms, Effects& effects) {
    raft_core_update update;
    check_step(raft_core_receive(core_.get(), now_ms, &message, &update));
    take(update, nullptr, effects);
}

// ---------------------------------------------------------------------------------------------------------- append

// G2. The engine rejects an append that begins below the log's start, and the leader then goes back too far; with prev
// 0 it even appends at the wrong index. All entries up to the checkpoint are committed, so this leader's log has them.
void RaftGroup::reanchor(WireMessage& m) const {
    const std::uint64_t base = trail_.base_index();
    if (m.prev_index >= base) return;
    const std::uint64_t covered = std::min<std::uint64_t>(base - m.prev_index, m.entries.size());
    m.entries.erase(m.entries.begin(), m.entries.begin() + static_cast<std::ptrdiff_t>(covered));
    m.prev_index = base;
    m.prev_term = trail_.term_at(base);
}

// A leader has every committed entry, unless a node that elected it was put back to an older state.
bool RaftGroup::contradicts_committed(const WireMessage& m) const {
    const std::uint64_t committed = std::min(std::max(commit_, options_.applied.value), trail_.last());
    const auto differs = [&](std::uint64_t index, std::uint64_t entry_term) {
        return index > 0 && index >= trail_.base_index() && index <= committed && trail_.term_at(index) != entry_term;
    };
    std::uint64_t index = m.prev_index;
    return differs(index, m.prev_term) ||
           std::ranges::any_of(m.entries, [&](const WireEntry& e) { return differs(++index, e.term); });
}

void RaftGroup::deliver_append(NodeId from, const WireMessage& m, std::uint64_t commit_index,
                               std::vector<WireEntry> entries, std::uint64_t now_ms, Effects& effects) {
    const CoreEntries raw(entries);
    raft_core_message message{};
    message.type = RAFT_CORE_APPEND;
    message.peer = from;
    message.term = m.term;
    message.append.prev_index = m.prev_index;
    message.append.prev_term = m.prev_term;
    message.append.commit_index = commit_index;
    message.append.entries = raw.data();
    message.append.n = raw.size();
    raft_core_update update;
    check_step(raft_core_receive(core_.get(), now_ms, &message, &update));
    take(update, &entries, effects);
}

void RaftGroup::receive_append(NodeId from, WireMessage m, std::uint64_t now_ms, Effects& effects) {
    if (m.term >= raft_core_term(core_.get())) {
        if (is_leader() && m.term == raft_core_term(core_.get())) return;  // two leaders in a term: one is false
        const auto is_unreadable = [](const WireEntry& e) {
            return e.type == EntryType::change && !Membership::decode(e.payload);
        };
        effects.is_contradicted = contradicts_committed(m);  // the engine would give up
        if (effects.is_contradicted || std::ranges::any_of(m.entries, is_unreadable)) return;
        reanchor(m);
    } else {
        m.entries.clear();  // it is refused for its term; what it carries does not matter
    }
    // G5. For a change anywhere in a batch, the engine notes the index of the batch's first entry.
    const auto is_change = [](const WireEntry& e) { return e.type == EntryType::change; };
    std::vector<WireEntry> rest = std::move(m.entries);
    while (true) {
        auto end = rest.begin();
        if (end != rest.end() && is_change(*end))
            ++end;
        else
            end = std::find_if(rest.begin(), rest.end(), is_change);
        std::vector<WireEntry> part(std::make_move_iterator(rest.begin()), std::make_move_iterator(end));
        rest.erase(rest.begin(), end);
        const std::uint64_t last = m.prev_index + part.size();
        const std::uint64_t last_term = part.empty() ? m.prev_term : part.back().term;
        deliver_append(from, m, std::min(m.commit_index, last), std::move(part), now_ms, effects);
        if (rest.empty()) return;
        m.prev_index = last;
        m.prev_term = last_term;
    }
}

void RaftGroup::receive_result(NodeId from, const WireMessage& m, std::uint64_t now_ms, Effects& effects) {
    if (m.term == raft_core_term(core_.get()) && is_leader() && latest_membership().contains(from)) {
        peers_[from].last_contact_ms = now_ms;
        peers_[from].last_index = m.last_index;
        // Below what the peer has acknowledged, or above what we have: stale, or false.
        const std::uint64_t match = raft_core_match_index(core_.get(), from);
        if (m.rejected > 0 && m.last_index < match)
            effects.behind.push_back({from, LogIndex(m.last_index), LogIndex(match)});
        const bool is_wanted = m.rejected > 0
                                   ? m.rejected > match && m.last_index >= match && m.rejected <= trail_.last() + 1
                                   : m.last_index <= trail_.last();
        if (!is_wanted) return;
    }
    raft_core_message message{};
    message.type = RAFT_CORE_APPEND_RESULT;
    message.peer = from;
    message.term = m.term;
    message.append_result.rejected = m.rejected;
    message.append_result.last_index = m.last_index;
    deliver(message, now_ms, effects);
}

// ---------------------------------------------------------------------------------------------------------- all

Effects RaftGroup::receive(NodeId from, std::string_view bytes, std::uint64_t now_ms) {
    Effects effects;
    Result<WireMessage> decoded = decode_message(bytes);
    const bool is_peer = from != 0 && from != options_.self;
    if (decoded && is_peer && !(options_.abstains == Abstains::from_all && abstains())) {
        WireMessage m = std::move(decoded).value();
        raft_core_message message{};
        message.peer = from;
        message.term = m.term;
        switch (m.type) {
            case MessageType::append:
                receive_append(from, std::move(m), now_ms, effects);
                break;
            case MessageType::append_result:
                receive_result(from, m, now_ms, effects);
                break;
            case MessageType::vote:
                if (is_before_lost_end(m.last_term, m.last_index)) break;
                message.type = RAFT_CORE_VOTE;
                message.vote.last_index = m.last_index;
                message.vote.last_term = m.last_term;
                message.vote.disrupt_leader = m.disrupt_leader;
                message.vote.pre_vote = m.pre_vote;
                deliver(message, now_ms, effects);
                break;
            case MessageType::vote_result:
                if (!raft_core_is_candidate(core_.get())) break;  // G3: the engine would read another state's fields
                message.type = RAFT_CORE_VOTE_RESULT;
                message.vote_result.granted = m.granted;
                message.vote_result.pre_vote = m.pre_vote;
                deliver(message, now_ms, effects);
                break;
            case MessageType::confirm:
                answer_confirm(from, m, effects);
                break;
            case MessageType::confirm_result:
                if (is_leader() && m.term == raft_core_term(core_.get()) && m.round <= round_ &&
                    latest_membership().is_voter(from))
                    peers_[from].answered_round = std::max(peers_[from].answered_round, m.round);
                break;
            case MessageType::take_over:
                if (abstains()) break;
                message.type = RAFT_CORE_TAKE_OVER;
                message.take_over.last_index = m.last_index;
                message.take_over.last_term = m.last_term;
                deliver(message, now_ms, effects);
                break;
        }
    }
    finish(now_ms, effects);
    return effects;
}

Result<std::string> RaftGroup::complete(const Message& message) const {
    if (message.entry_count == 0) return message.bytes;
    const WireMessage m = TRY(decode_message(message.bytes));
    // Entries are read from the log as it is now. A message of a former term would claim that its leader had sent them.
    if (!is_leader() || m.term != raft_core_term(core_.get()))
        return Error{Errc::not_leader, "the message is of a former term"};
    std::string out = message.bytes;
    std::uint32_t count = 0;
    for (; count < message.entry_count && (count == 0 || out.size() < message_bytes_target); count++) {
        const LogIndex index(message.first_entry.value + count);
        if (index.value <= trail_.base_index() || index.value > trail_.last())
            return Error{Errc::not_found, "entry " + std::to_string(index.value) + " is not in the log"};
        const auto special = specials_.find(index.value);
        std::string payload;
        if (special == specials_.end()) {
            if (!options_.payload) return Error{Errc::unsupported, "no payload callback"};
            payload = TRY(options_.payload(index));
        } else if (special->second.type == EntryType::change) {
            payload = special->second.membership.encode();
        }
        append_entry(out, trail_.term_at(index.value),
                     special == specials_.end() ? EntryType::command : special->second.type, payload);
    }
    set_entry_count(out, count);
    return out;
}

}  // namespace weir::consensus
