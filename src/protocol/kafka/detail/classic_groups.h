// The members of consumer groups, by Kafka's classic protocol (KIP-62, KIP-345, KIP-394). One object serves one term.
//
//   Empty --join--> PreparingRebalance --all have joined--> CompletingRebalance --the leader's sync is stored--> Stable
//     ^                  |      ^                                   |                                              |
//     `--nobody is left--'      `----------------a member joins, changes, leaves or is silent---------------------'
//
// Metadata and assignments are the clients' own bytes. A state machine without I/O: callbacks must not call back in.
// Owner: the loop.
#pragma once

#include "base/clock.h"
#include "base/prng.h"
#include "kafka/codes.h"
#include "kafka/detail/group_messages.h"
#include "log/groups.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::kafka {

// An empty group waits so long after each new member before it rebalances (KIP-134). Consumers that start together then
// rebalance once, and their leader has had time to learn the topics' partitions.
inline constexpr std::int32_t first_rebalance_delay_ms = 500;

class ClassicGroups {
  public:
    // Writes a generation to the log. `done` comes later, and not after this object has ended.
    using Store = std::function<void(log::GroupGeneration generation, std::function<void(Code)> done)>;

    // The members of `stored` get a whole session to find this coordinator.
    ClassicGroups(std::vector<log::GroupGeneration> stored, Store store, Clock& clock, std::uint64_t seed,
                  std::int32_t first_delay_ms);

    void join(Join request, std::function<void(const Joined&)> done);
    void sync(Sync request, std::function<void(const Synced&)> done);
    Code heartbeat(const MemberClaim& claim);
    Code leave(const MemberClaim& claim);  // by its id, its instance id, or both
    Code check_commit(const MemberClaim& claim);
    bool is_current(const MemberClaim& claim) const;
    void on_tick();
    void resign();  // answers all who wait; the object is of no more use

    // `with_members`: their metadata and assignments are there once the group has chosen them.
    std::optional<GroupDescription> describe(const std::string& name, bool with_members) const;
    std::vector<std::string> names() const;
    void forget_if_empty(const std::string& name);
    // A group that changes its protocol leaves this object, or comes back to it.
    void forget(const std::string& name);
    void restore(log::GroupGeneration last);

  private:
    struct Member {
        log::GroupMember stored;  // without metadata
        std::vector<MemberProtocol> protocols;
        std::int64_t heard_us = 0;
        bool has_synced = true;  // in this generation
        std::function<void(const Joined&)> joining = nullptr;
        std::function<void(const Synced&)> syncing = nullptr;
        std::size_t bytes() const;
    };
    struct Group {
        std::string name;
        GroupState state = GroupState::empty;
        std::int32_t generation = 0;
        std::string protocol_type = {}, protocol = {}, leader = {};
        std::map<std::string, Member> members = {};
        std::map<std::string, std::int64_t> invited = {};  // ids that were handed out, and until when they can join
        std::int64_t deadline_us = INT64_MAX;              // for all to join, or to sync
        std::int64_t gathers_until_us = 0;                 // the end of its first delay; 0: that is over
        bool is_storing = false;                           // the leader's sync
        bool is_stored = false;                            // the log has the group, so it tells when that ends
        std::size_t bytes = 0;
        // The last generation that got its assignments, and those of its members that no static one has replaced.
        std::int32_t assigned_generation = -1;
        std::set<std::string> assignees = {};
    };

    struct Found {
        Code code = Code::none;
        Group* group = nullptr;  // both are null unless the code is none
        Member* member = nullptr;
    };

    Found find(const MemberClaim& claim);
    Code check_join(const Group& group, const Join& request, const Member* known) const;
    void add_member(Group& group, Join request, std::function<void(const Joined&)> done);
    void replace_member(Group& group, const std::string& old_id, Join request, std::function<void(const Joined&)> done);
    void rejoin(Group& group, Member& member, Join request, std::function<void(const Joined&)> done);
    void remove_member(Group& group, const std::string& id, Code told);
    void begin_rebalance(Group& group);
    void try_completing(Group& group);
    void on_assignments_stored(const std::string& name, std::int32_t generation, Code code);
    void expire(Group& group, std::int64_t now_us);
    void set_deadline(Group& group);
    void store(Group& group, std::function<void(Code)> done);
    void count_bytes(Group& group);
    static Member* with_instance(Group& group, const std::string& instance_id);
    static std::string vote(const Group& group);
    static log::GroupGeneration generation_of(const Group& group, bool with_members);
    static Joined joined(const Group& group, const std::string& id);

    Store store_;
    Clock& clock_;
    Prng prng_;
    const std::int64_t first_delay_us_;
    std::map<std::string, Group> groups_;
    std::size_t bytes_ = 0;  // of all groups
};

}  // namespace weir::kafka
