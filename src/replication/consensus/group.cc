// Group over libraft's raft_step (raft_core.h). The engine keeps terms and indices only. Some of its defects, and some
// rules that it leaves to its driver, need guards:
//
//   G1  a peer's messages are FIFO with an epoch per connection           the caller's
//   G2  an append that begins below the checkpoint starts at it           reanchor()
//   G3  a vote's result is for candidates only                            receive()
//   G4  a refused pre-vote tells the voter's term, not the asker's        send()
//   G5  a change entry travels alone                                      receive_append()
//   G6  one change of membership at a time, a majority caught up          change()
//   G7  only what is still in the log counts as persisted                 persisted()
//   G8  a failed write or fsync ends the process                          the caller's
//   G9  a node that is no voter votes, and forgets a dead leader          raft_core.c
//   G10 the only voter leads in a new term                                raft_core.c
//   G11 a leader's term begins with an entry of its own                   raft_core.c, begin_leading()
//   G12 a follower that answers gets new entries at once                  raft_core.c
//   G13 a truncated change of membership gives way to the last committed  raft_core.c
//   G14 bytes from a peer are contact, not only whole messages            note_leader_heard(), raft_core.c
//
// The name of a test for one guard begins with its number. simulation_test.cc needs all of them together.
//
// Nothing else is passed on that a correct peer cannot send: the engine is built without assertions, and its
// bookkeeping would wrap.
#include "consensus/group.h"

#include "base/check.h"
#include "base/limits.h"
#include "consensus/core_values.h"
#include "consensus/message.h"
#include "consensus/raft_core.h"

#include <algorithm>
#include <utility>

namespace weir::consensus {
namespace {

constexpr std::uint32_t inflight_entries_max = 1024;
static_assert(inflight_entries_max <= message_entries_max);
constexpr std::uint64_t never_ms = UINT64_MAX;

// What the log says, as one list. Errors: corrupt.
Result<std::vector<WireEntry>> checked_entries(const Restored& restored) {
    const auto corrupt = [](const std::string& what) { return make_error(Errc::corrupt, "restored raft log: ", what); };
    std::vector<WireEntry> entries;
    entries.reserve(restored.entries.size());
    std::uint64_t index = restored.checkpoint_index.value;
    std::uint64_t term = restored.checkpoint_term.value;
    if ((index == 0) != (term == 0)) return corrupt("a checkpoint without index or term");
    for (const Restored::Entry& e : restored.entries) {
        if (e.index.value != ++index) return corrupt(concat("entry ", index, " is missing, found ", e.index.value));
        if (e.term.value == 0 || e.term.value < term) return corrupt(concat("terms go back at ", index));
        term = e.term.value;
        if (e.type == EntryType::change && !Membership::decode(e.payload))
            return corrupt(concat("the membership at ", index, " is not readable"));
        entries.push_back({e.term.value, e.type, e.type == EntryType::change ? e.payload : std::string()});
    }
    if (term > restored.term.value) return corrupt("an entry's term is above the hard state's");
    if (restored.checkpoint_index.value == 0 && !entries.empty() && entries[0].type != EntryType::change)
        return corrupt("entry 1 is no membership");
    return entries;
}

}  // namespace

// ---------------------------------------------------------------------------------------------------------- start

Group::Group(const GroupOptions& options, raft_core* core, const Restored& restored, const Membership& membership,
             bool is_new)
    : options_(options),
      core_(core, raft_core_free),
      trail_(restored.checkpoint_index.value, restored.checkpoint_term.value),
      membership_(membership),
      checkpoint_membership_(membership),
      checkpoint_membership_index_(restored.checkpoint_index.value),
      changes_done_up_to_(restored.checkpoint_index.value),
      commit_(restored.checkpoint_index.value),
      lost_end_(restored.lost_term.value, restored.lost_index.value),
      is_founding_(is_new) {}

Status Group::begin(const Restored& restored, const std::vector<WireEntry>& entries, std::uint64_t now_ms,
                    Effects& effects) {
    const CoreEntries raw(entries);
    const CoreMembership at_checkpoint(membership_);
    const raft_core_snapshot snapshot{restored.checkpoint_index.value, restored.checkpoint_term.value,
                                      restored.checkpoint_index.value, at_checkpoint.get()};
    for (const WireEntry& e : entries)
        remember(e.term, e.type, e.payload);
    if (is_founding_) effects.append.push_back({LogIndex(1), Term(1), EntryType::change, entries[0].payload});

    const std::uint64_t first_term = std::max<std::uint64_t>(restored.term.value, 1);
    if (first_term != restored.term.value) effects.hard_state_changed = true;
    const int rv = raft_core_start(core_.get(), now_ms, first_term, restored.vote, &snapshot, snapshot.index + 1,
                                   raw.data(), raw.size());
    if (rv != RAFT_CORE_OK)
        return make_error(Errc::corrupt, "raft refuses what was restored: ", raft_core_last_error(core_.get()));
    take(rv, effects);
    finish(now_ms, effects);
    return {};
}

Restored Restored::from_copy(Term own_term, NodeId own_vote, LogIndex index, Term term, Membership membership) {
    return {std::max(own_term, term), own_term >= term ? own_vote : 0, index, term, std::move(membership), {}};
}

Result<std::unique_ptr<Group>> Group::start(const GroupOptions& options, const Restored& restored, std::uint64_t now_ms,
                                            Effects& effects) {
    effects = Effects{};
    if (options.heartbeat_ms == 0 || options.heartbeat_ms >= options.election_timeout_ms)
        return Error{Errc::invalid_argument, "heartbeat_ms must be above 0 and below election_timeout_ms"};
    std::vector<WireEntry> entries = TRY(checked_entries(restored));
    const bool is_new = restored.checkpoint_index.value == 0 && entries.empty() && !restored.joins;
    Membership membership = restored.membership;
    if (is_new) {
        if (membership.voters.empty()) membership.voters.push_back({options.self, options.address});
        TRY(membership.check());
        if (!membership.contains(options.self))
            return Error{Errc::invalid_argument, "this node is not among the founders"};
        entries.push_back({1, EntryType::change, membership.encode()});
    } else if (restored.checkpoint_index.value > 0) {
        const Status status = membership.check();
        if (!status) return make_error(Errc::corrupt, "checkpoint: ", status.error().detail);
    }
    const raft_core_options core_options{options.self,
                                         options.address.c_str(),
                                         static_cast<std::uint32_t>(options.seed ^ options.seed >> 32),
                                         options.election_timeout_ms,
                                         options.heartbeat_ms,
                                         inflight_entries_max};
    if (options.self == 0) return Error{Errc::invalid_argument, "node ids begin with 1"};
    raft_core* const core = raft_core_new(&core_options);
    if (core == nullptr) return Error{Errc::overloaded, "no memory for a raft group"};
    std::unique_ptr<Group> group(new Group(options, core, restored, membership, is_new));
    TRY(group->begin(restored, entries, now_ms, effects));
    return group;
}

bool Group::is_leader() const {
    return raft_core_is_leader(core_.get());
}
NodeId Group::leader() const {
    return raft_core_leader(core_.get());
}
Term Group::term() const {
    return Term(raft_core_term(core_.get()));
}

// ---------------------------------------------------------------------------------------------------------- effects

void Group::remember(std::uint64_t term, EntryType type, std::string_view payload) {
    trail_.append(term);
    if (type == EntryType::command) return;
    Special special{type, {}};
    if (type == EntryType::change) {
        Result<Membership> membership = Membership::decode(payload);
        CHECK(membership.has_value());  // whoever accepts entries has decoded it before
        special.membership = std::move(membership).value();
    }
    specials_.emplace(trail_.last(), std::move(special));
}

// Takes what a step of the engine has returned. `given`: the entries that the step passed to the engine; their payloads
// are moved out. nullptr: the engine made the entry, or it is a command, whose payload the caller has.
void Group::take(int result, Effects& effects, std::vector<WireEntry>* given) {
    CHECK(result == RAFT_CORE_OK);  // the engine fails a step only if memory runs out or if it was driven wrongly
    const raft_core_update& update = *raft_core_last_update(core_.get());
    effects.hard_state_changed |= update.hard_state_changed;
    if (update.n_entries > 0) {
        const std::uint64_t first = update.first_index;
        CHECK(first > trail_.base_index() && first <= trail_.last() + 1);
        if (first <= trail_.last()) {
            CHECK(first > commit_);  // what is committed is never truncated
            trail_.truncate_from(first);
            specials_.erase(specials_.lower_bound(first), specials_.end());
        }
        CHECK(effects.append.empty() || effects.append.back().index.value + 1 == first);
        CHECK(given == nullptr || given->size() >= update.n_entries);
        for (unsigned i = 0; i < update.n_entries; i++) {
            WireEntry e;
            if (given != nullptr)
                e = std::move((*given)[given->size() - update.n_entries + i]);
            else
                e = {raft_core_term(core_.get()), update.is_barrier ? EntryType::barrier : EntryType::command, {}};
            remember(e.term, e.type, e.payload);
            effects.append.push_back({LogIndex(first + i), Term(e.term), e.type, std::move(e.payload)});
        }
    }
    for (unsigned i = 0; i < update.n_messages; i++)
        send(update.messages[i], effects);
}

void Group::send(const raft_core_message& from, Effects& effects) {
    if (from.type == RAFT_CORE_TAKE_OVER) return;  // continue_transfer() makes it
    if (from.type == RAFT_CORE_INSTALL)
        return effects.behind.push_back({from.peer, LogIndex(peers_[from.peer].last_index)});
    WireMessage m{.type = static_cast<MessageType>(from.type),
                  .term = from.term,
                  .prev_index = from.prev_index,
                  .prev_term = from.prev_term,
                  .commit_index = from.commit_index,
                  .rejected = from.rejected,
                  .last_index = from.last_index,
                  .last_term = from.last_term,
                  .pre_vote = from.pre_vote,
                  .disrupt_leader = from.disrupt_leader,
                  .granted = from.granted};
    Message to{from.peer, {}, {}, from.n};
    if (m.type == MessageType::append) {
        m.commit_index = std::min(m.commit_index, commit_);
        to.first_entry = LogIndex(m.prev_index + 1);
        peers_[from.peer].told_commit = std::min(m.commit_index, m.prev_index + from.n);
    }
    // G4. Otherwise, with a bare majority alive, (low term, long log) and (high term, short log) wait for ever.
    if (m.type == MessageType::vote_result && m.pre_vote && !m.granted) m.term = std::max(m.term, term().value);
    if (options_.abstains == Abstains::from_all && abstains()) return;  // an acknowledgement
    to.bytes = encode_message(m);
    effects.messages.push_back(std::move(to));
}

// Tells the engine which changes of membership are committed, which may have effects of its own. A commit is not shown
// before our own entry 1 is durable: the engine takes that for granted.
void Group::report_changes(std::uint64_t now_ms, Effects& effects) {
    for (;;) {
        const std::uint64_t commit = is_founding_ ? 0 : std::min(raft_core_commit_index(core_.get()), trail_.last());
        if (commit > commit_) commit_ = commit;
        auto it = specials_.upper_bound(changes_done_up_to_);
        while (it != specials_.end() && it->second.type != EntryType::change)
            ++it;
        if (it == specials_.end() || it->first > commit_) return;
        changes_done_up_to_ = it->first;
        membership_ = it->second.membership;
        const CoreMembership borrowed(membership_);
        const raft_core_membership membership = borrowed.get();
        take(raft_core_membership_committed(core_.get(), now_ms, changes_done_up_to_, &membership), effects);
    }
}

// Ends every call: fills in what callers see.
void Group::finish(std::uint64_t now_ms, Effects& effects) {
    if (abstains() && (is_leader() || raft_core_is_candidate(core_.get())))
        take(raft_core_step_down(core_.get(), now_ms), effects);
    report_changes(now_ms, effects);
    if (is_leader() && !was_leader_) begin_leading(now_ms, effects);
    // Kept for the rest of the term: who is alone stops being so while it serves.
    if (is_leader() && (is_alone() || term_at(LogIndex(commit_)) == term())) serving_term_ = term().value;
    count_confirmed();
    continue_transfer(now_ms, effects);
    notify_commit(now_ms, effects);
    note_committed(now_ms);
    CHECK(trail_.last() == raft_core_last_index(core_.get()));
    effects.term = term();
    effects.vote = raft_core_vote(core_.get());
    effects.commit_index = LogIndex(commit_);
    effects.apply_index = LogIndex(std::min(commit_, raft_core_stored(core_.get())));
    effects.is_leader = is_leader();
    effects.serves = serves();
    effects.role_changed = effects.is_leader != was_leader_;
    effects.confirmed_round = confirmed_round_;
    was_leader_ = effects.is_leader;
}

// ---------------------------------------------------------------------------------------------------------- local
// events

Result<LogIndex> Group::propose(std::size_t bytes, std::uint64_t now_ms, Effects& effects) {
    if (bytes > limits::entry_bytes_max) return Error{Errc::too_large, "one entry beyond entry_bytes_max"};
    if (!is_leader()) return Error{Errc::not_leader, "this node does not lead the group"};
    if (!serves()) return Error{Errc::not_leader, "this node's term of leadership has only begun"};
    if (transferee_ != 0) return Error{Errc::not_leader, "leadership is being handed over"};
    effects = Effects{};
    take(raft_core_submit(core_.get(), now_ms, RAFT_CORE_COMMAND, nullptr), effects);
    const LogIndex index = last_index();
    CHECK(effects.append.size() == 1 && effects.append[0].index == index);
    finish(now_ms, effects);
    return index;
}

Effects Group::persisted(LogIndex index, Term written, std::uint64_t now_ms) {
    Effects effects;
    // G7. Equal index and term mean the same entry, and the same entries before it (the log matching property).
    const bool is_in_log = index.value > trail_.base_index() && index.value <= trail_.last() &&
                           trail_.term_at(index.value) == written.value;
    if (is_in_log) {
        is_founding_ = false;
        if (!is_before_lost_end(written.value, index.value)) lost_end_ = {};
        if (index.value > raft_core_stored(core_.get()))
            take(raft_core_persisted(core_.get(), now_ms, index.value), effects);
    }
    finish(now_ms, effects);
    return effects;
}

Effects Group::timeout(std::uint64_t now_ms) {
    Effects effects;
    note_leader_heard(now_ms);
    // Not earlier: the engine would take every follower that has not answered since its last look for unreachable.
    if (now_ms >= engine_deadline_ms())
        take(raft_core_timeout(core_.get(), now_ms, !abstains(), waits_for_busy_majority(now_ms)), effects);
    if (is_leader() && round_ > confirmed_round_ && now_ms >= ask_again_ms_) ask_to_confirm(now_ms, effects);
    finish(now_ms, effects);
    return effects;
}

// never_ms while the engine has nothing to do, because it leads alone.
std::uint64_t Group::engine_deadline_ms() const {
    if (is_leader() && is_alone()) return never_ms;
    return raft_core_deadline_ms(core_.get());
}

std::uint64_t Group::deadline_ms() const {
    std::uint64_t deadline = engine_deadline_ms();
    if (is_leader() && round_ > confirmed_round_) deadline = std::min(deadline, ask_again_ms_);
    if (notice_due_ms_ != 0) deadline = std::min(deadline, notice_due_ms_);
    if (transferee_ != 0) deadline = std::min({deadline, transfer_ends_ms_, ask_transferee_ms_});
    return deadline;
}

Effects Group::checkpointed(LogIndex index, Term term, std::uint64_t now_ms) {
    Effects effects;
    if (index.value > trail_.base_index()) {
        CHECK(index.value <= commit_);
        CHECK(index.value <= raft_core_stored(core_.get()));
        CHECK(trail_.term_at(index.value) == term.value);
        for (const auto& [at, special] : specials_) {
            if (at > index.value) break;
            if (special.type != EntryType::change) continue;
            checkpoint_membership_ = special.membership;
            checkpoint_membership_index_ = at;
        }
        const CoreMembership borrowed(checkpoint_membership_);
        const raft_core_snapshot snapshot{index.value, term.value, checkpoint_membership_index_, borrowed.get()};
        const int result = raft_core_snapshot_taken(core_.get(), now_ms, &snapshot);
        trail_.cut_up_to(index.value);
        specials_.erase(specials_.begin(), specials_.upper_bound(index.value));
        take(result, effects);
    }
    finish(now_ms, effects);
    return effects;
}

}  // namespace weir::consensus
