// The coordinator of all consumer groups in one term. It passes each request to the state machine of its group.
//
//   classic_groups   --the first heartbeat of the consumer protocol-->   consumer_groups
//                    <--the last member has left, and that is stored--
//
// So every empty group is among the classic ones, and either kind of member can be its first. Owner: the loop.
#pragma once

#include "base/clock.h"
#include "kafka/detail/classic_groups.h"
#include "kafka/detail/consumer_groups.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::kafka {

struct StoredGroupStates {
    std::vector<log::GroupGeneration> generations;  // of groups of both kinds
    std::vector<log::GroupEpoch> epochs;
};

class Coordinator {
  public:
    // `topics` and `clock` outlive it.
    Coordinator(StoredGroupStates stored, ClassicGroups::Store store, ConsumerGroups::Options options,
                GroupTopics& topics, Clock& clock, std::uint64_t seed);
    Coordinator(const Coordinator&) = delete;
    Coordinator& operator=(const Coordinator&) = delete;

    void join(Join request, std::function<void(const Joined&)> done);
    void sync(Sync request, std::function<void(const Synced&)> done);
    Code heartbeat(const MemberClaim& claim, const sql::StreamScope& scope);
    Code leave(const MemberClaim& claim);  // by its id, its instance id, or both
    void consumer_heartbeat(const ConsumerHeartbeat& request, std::function<void(const HeartbeatAnswer&)> done);

    Code check_commit(const MemberClaim& claim, const std::vector<log::GroupOffset>& offsets);
    // Returns the streams whose offsets must not be stored, because the member may mean a dropped one of the same name.
    std::set<ObjectId> replacing_streams(const MemberClaim& claim, const std::vector<log::GroupOffset>& offsets);
    Code check_fetch(const MemberClaim& claim) const;
    // Whether no other member can have taken this one's partitions: it is still in its group with this generation or
    // epoch, or the leader is only computing the next assignment. Asking does not keep the member alive.
    bool is_current(const MemberClaim& claim) const;

    void on_tick();
    void resign();  // answers all who wait; the object is of no more use

    // `with_members`: their metadata and assignments are there once the group has chosen them.
    std::optional<GroupDescription> describe(const std::string& name, bool with_members);
    std::optional<ConsumerDescription> describe_consumers(const std::string& name);  // nullopt: classic, or empty
    std::vector<std::string> names() const;
    bool has_consumer_groups() const { return !consumer_.empty(); }
    void forget_if_empty(const std::string& name) { classic_.forget_if_empty(name); }

  private:
    ClassicGroups classic_;
    ConsumerGroups consumer_;
};

}  // namespace weir::kafka
