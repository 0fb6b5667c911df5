// Group over libraft's raft_step (raft_core.h). Its functions are spread over
//
//   group.cc       start, local events, effects; the list of guards
//   receive.cc     messages from peers, and the bytes of those to peers
//   leadership.cc  who leads: since when, whether still, and who next
//   members.cc     changes of membership, and how far each member is
//
// Private to this room.
#pragma once

#include "consensus/group.h"
#include "consensus/message.h"
#include "consensus/raft_core.h"
#include "consensus/trail.h"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::consensus {

struct FreeCore {
    void operator()(raft_core* core) const { raft_core_free(core); }
};

class RaftGroup final : public Group {
  public:
    RaftGroup(const GroupOptions& options, std::unique_ptr<raft_core, FreeCore> core, const Restored& restored,
              const Membership& membership, bool is_new);

    Status begin(const Restored& restored, const std::vector<WireEntry>& entries, std::uint64_t now_ms,
                 Effects& effects);

    Result<LogIndex> propose(std::size_t bytes, std::uint64_t now_ms, Effects& effects) override;
    Effects persisted(LogIndex index, Term term, std::uint64_t now_ms) override;
    Effects persisted(LogIndex index, std::uint64_t now_ms) override {
        return persisted(index, term_at(index), now_ms);
    }
    Effects timeout(std::uint64_t now_ms) override;
    std::uint64_t deadline_ms() const override;
    Effects checkpointed(LogIndex index, Term term, std::uint64_t now_ms) override;
    Effects receive(NodeId from, std::string_view bytes, std::uint64_t now_ms) override;
    Result<std::string> complete(const Message& message) const override;
    Result<std::uint64_t> confirm(std::uint64_t now_ms, Effects& effects) override;
    Status transfer(NodeId to, std::uint64_t now_ms, Effects& effects) override;
    NodeId transferee() const override { return transferee_; }
    Effects abstain(Abstains from, std::uint64_t now_ms) override;
    Result<NodeId> add_learner(const std::string& address, std::uint64_t now_ms, Effects& effects) override;
    Status promote(NodeId learner, std::uint64_t now_ms, Effects& effects) override;
    Status remove(NodeId member, std::uint64_t now_ms, Effects& effects) override;
    Status set_roster(Roster roster, std::uint64_t now_ms, Effects& effects) override;

    bool is_leader() const override { return raft_core_is_leader(core_.get()); }
    bool serves() const override;
    NodeId leader() const override { return raft_core_leader(core_.get()); }
    Term term() const override { return Term(raft_core_term(core_.get())); }
    LogIndex commit_index() const override { return LogIndex(commit_); }
    LogIndex last_index() const override { return LogIndex(trail_.last()); }
    Term term_at(LogIndex index) const override { return Term(trail_.term_at(index.value)); }
    const Membership& membership() const override { return membership_; }
    const Membership& membership_at(LogIndex index) const override;
    std::vector<PeerProgress> progress(std::uint64_t now_ms) const override;

  private:
    // An entry that is not a command: what the engine's messages and steps need of it.
    struct Special {
        EntryType type;
        Membership membership;  // of a change
    };
    // What a leader knows of another member; forgotten when a term of leadership begins.
    struct Peer {
        std::uint64_t answered_round = 0;
        std::uint64_t last_contact_ms = 0;
        std::uint64_t last_index = 0;   // as its last answer said
        std::uint64_t told_commit = 0;  // the commit index that it was sent last
    };

    // group.cc
    void remember(std::uint64_t term, EntryType type, std::string_view payload);
    void take(const raft_core_update& update, std::vector<WireEntry>* incoming, Effects& effects);
    void send(const raft_core_message& message, Effects& effects);
    void report_changes(std::uint64_t now_ms, Effects& effects);
    void finish(std::uint64_t now_ms, Effects& effects);
    std::uint64_t engine_deadline_ms() const;

    // receive.cc
    void reanchor(WireMessage& m) const;
    bool contradicts_committed(const WireMessage& m) const;
    void receive_append(NodeId from, WireMessage m, std::uint64_t now_ms, Effects& effects);
    void deliver_append(NodeId from, const WireMessage& m, std::uint64_t commit_index, std::vector<WireEntry> entries,
                        std::uint64_t now_ms, Effects& effects);
    void receive_result(NodeId from, const WireMessage& m, std::uint64_t now_ms, Effects& effects);
    void deliver(const raft_core_message& message, std::uint64_t now_ms, Effects& effects);

    // leadership.cc
    const Membership& latest_membership() const;
    bool is_only_voter() const;
    bool is_alone() const;
    bool is_in_contact(NodeId id, std::uint64_t now_ms) const;
    void note_leader_heard(std::uint64_t now_ms);
    bool waits_for_busy_majority(std::uint64_t now_ms) const;
    void begin_leading(std::uint64_t now_ms, Effects& effects);
    void ask_to_confirm(std::uint64_t now_ms, Effects& effects);
    void answer_confirm(NodeId from, const WireMessage& m, Effects& effects) const;
    void count_confirmed();
    void continue_transfer(std::uint64_t now_ms, Effects& effects);
    void notify_commit(std::uint64_t now_ms, Effects& effects);
    bool abstains() const;
    bool is_before_lost_end(std::uint64_t last_term, std::uint64_t last_index) const;

    // members.cc
    bool is_caught_up(NodeId id, std::uint64_t now_ms) const;
    Status check_change(const Membership& next, std::uint64_t now_ms) const;
    Status change(const Membership& next, std::uint64_t now_ms, Effects& effects);
    void note_committed(std::uint64_t now_ms);

    GroupOptions options_;
    std::unique_ptr<raft_core, FreeCore> core_;
    Trail trail_;
    std::map<std::uint64_t, Special> specials_;  // above the checkpoint; a handful per term
    Membership membership_;                      // of the last committed change
    Membership checkpoint_membership_;           // of the last change up to the checkpoint
    std::uint64_t checkpoint_membership_index_;  // its index, or (after a restart) the checkpoint's
    std::uint64_t changes_done_up_to_;           // changes up to here were reported to the engine as committed
    std::uint64_t commit_;
    std::pair<std::uint64_t, std::uint64_t> lost_end_;  // term and index, see Restored; zeros once it is reached
    bool was_leader_ = false;
    bool is_founding_;  // entry 1 was made by us and is not durable yet

    std::uint64_t serving_term_ = 0;  // the last term in which serves() became true
    // As a leader: the commit index a heartbeat ago or a little earlier, and the sample that will replace it.
    std::uint64_t committed_before_ = 0, committed_sample_ = 0, sampled_ms_ = 0;
    std::map<NodeId, Peer> peers_;
    std::uint64_t round_ = 0;            // the last one that confirm() began
    std::uint64_t confirmed_round_ = 0;  // a majority has answered this one
    std::uint64_t ask_again_ms_ = 0;     // while round_ is not confirmed
    std::uint64_t notice_due_ms_ = 0;    // 0: all peers were sent the commit index
    NodeId transferee_ = 0;              // 0: no transfer is running
    std::uint64_t transfer_ends_ms_ = 0;
    std::uint64_t ask_transferee_ms_ = 0;  // not before
};

// The engine fails a step only if memory runs out or if it was driven wrongly.
void check_step(int rv);

}  // namespace weir::consensus
