// The members of groups of the consumer protocol (KIP-848). One object serves one term.
//
// A change of members, subscriptions or partitions raises the group's epoch, and an assignor computes a new target.
// Each member then moves towards its part of the target at its own heartbeats:
//
//   it is told to give partitions up --> it reports that it did --> it gets the group's epoch, and what is free
//
// - A partition is granted only while no member holds it or is giving it up.
// - A member releases partitions only in the step that raises its epoch, so its epoch fences its commits.
// - A member is told nothing that is not stored. If a write fails, the group goes back to what is stored.
//
// A group is here only while it has members or an unfinished write. A state machine without I/O: callbacks must not
// call back in. Owner: the loop.
#pragma once

#include "base/clock.h"
#include "base/prng.h"
#include "kafka/codes.h"
#include "kafka/detail/assignors.h"
#include "kafka/detail/consumer_bytes.h"
#include "kafka/detail/group_messages.h"
#include "log/groups.h"
#include "sql/stream_scope.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::kafka {

inline constexpr std::int32_t joining_epoch = 0, leaving_epoch = -1, away_epoch = -2;
inline constexpr std::size_t member_id_bytes_max = 512;
inline constexpr std::size_t subscribed_partitions_max = log::group_offsets_max;  // of one member
inline constexpr std::int32_t awaiting_interval_ms = 500;  // for a member whose partitions another one still holds
// A report can overtake the partitions that its sender is just taking, and it would look as if it had given them up. So
// a member must first report what it was told. It may never do that, for example if it cannot find a topic.
inline constexpr std::int32_t confirmation_wait_ms = 10'000;

// The topics that members can subscribe to.
class GroupTopics {
  public:
    virtual ~GroupTopics() = default;
    // Above 0. It changes whenever match() may give something else.
    virtual std::uint64_t version() = 0;
    // The streams of `scope` that the member names or its pattern matches, by id. Of a shard that is down, these are
    // the ones that it has matched before.
    virtual std::vector<log::GroupTopic> match(const log::ConsumerMember& member, const sql::StreamScope& scope) = 0;
    virtual bool knows_all() = 0;  // no shard is down
};

// What is absent has not changed since the member's last heartbeat.
struct ConsumerHeartbeat {
    MemberClaim member;  // its generation is the epoch
    std::optional<std::vector<std::string>> topics = std::nullopt;
    std::optional<PartitionSet> owned = std::nullopt;
    std::int32_t rebalance_timeout_ms = -1;
    std::optional<std::string> pattern = std::nullopt, assignor = std::nullopt;
    std::string client_id = {}, host = {};
    sql::StreamScope scope = {};  // of its key
};

struct AssignedTopic {
    log::GroupTopic topic;
    std::vector<std::int32_t> partitions = {};
};

struct HeartbeatAnswer {
    Code code = Code::none;
    std::string message = {};
    std::string member_id = {};
    std::int32_t epoch = 0;
    std::int32_t interval_ms = 0;
    std::optional<std::vector<AssignedTopic>> assignment = std::nullopt;  // nullopt: the member has it already
};

struct ConsumerDescription {
    struct Member {
        log::ConsumerMember stored;
        std::vector<AssignedTopic> assignment, target;
    };
    GroupState state = GroupState::empty;
    std::int32_t epoch = 0;
    std::string_view assignor = uniform_assignor;
    std::vector<Member> members = {};
};

class ConsumerGroups {
  public:
    struct Options {
        // Writes a change to the log. `done` comes later, and not after this object has ended.
        std::function<void(log::GroupEpoch change, bool raises_epoch, std::function<void(Code)> done)> store;
        std::int32_t session_timeout_ms = 0, heartbeat_interval_ms = 0;
    };
    // Gets a group that has become empty, or whose conversion has failed.
    using GiveBack = std::function<void(log::GroupGeneration group)>;

    // The members of `stored` get a whole session to find this coordinator. `topics` and `clock` outlive it.
    ConsumerGroups(std::vector<log::GroupEpoch> stored, Options options, GiveBack give_back, GroupTopics& topics,
                   Clock& clock, std::uint64_t seed);

    bool has(const std::string& name) const { return groups_.contains(name); }
    bool empty() const { return groups_.empty(); }
    // Takes over a classic group that is not rebalancing, or a new one. The joining heartbeat must come next.
    // Returns why it cannot be converted; nullopt: it is here now.
    std::optional<HeartbeatAnswer> convert(log::GroupGeneration classic);

    // From here to describe(), the group must be one that has() knows.
    void heartbeat(const ConsumerHeartbeat& request, std::function<void(const HeartbeatAnswer&)> done);
    Code check_commit(const MemberClaim& claim, const std::vector<log::GroupOffset>& offsets) const;
    // Returns the streams of `offsets` that may have replaced a dropped one, which the member has not given up yet.
    // A commit names its topics, so these offsets may be positions in the dropped stream, and must not be stored.
    std::set<ObjectId> replacing_streams(const MemberClaim& claim, const std::vector<log::GroupOffset>& offsets);
    Code check_fetch(const MemberClaim& claim) const;
    bool is_current(const MemberClaim& claim) const;
    // The requests of classic members. An operator can also remove any other member with leave().
    void join(const Join& request, std::function<void(const Joined&)> done);
    void sync(const Sync& request, std::function<void(const Synced&)> done);
    Code classic_heartbeat(const MemberClaim& claim, const sql::StreamScope& scope);
    Code leave(const MemberClaim& claim);
    GroupDescription describe_as_classic(const std::string& name, bool with_members);
    ConsumerDescription describe(const std::string& name);

    std::vector<std::string> names() const;
    void on_tick();
    void resign();  // answers all who wait; the object is of no more use

  private:
    static constexpr std::int64_t never_us = INT64_MAX;

    struct Member {
        log::ConsumerMember stored;
        PartitionSet target = {};
        std::optional<sql::StreamScope> scope = std::nullopt;  // nullopt: this coordinator has not heard from it
        std::uint64_t topics_version = 0;                      // that its streams are of; 0: they must be matched
        std::int64_t heard_us = 0;
        std::int64_t deadline_us = never_us;  // to give partitions up, or to join again
        bool is_confirmed = false;            // it has reported exactly the partitions that it was told
        std::int64_t confirmation_due_us = 0;
    };
    // The changes of one entry.
    struct Write {
        std::map<std::string, std::optional<Member>> before = {};  // nullopt: the member is new
        std::vector<std::function<void(Code)>> waiting = {};
    };
    enum class Target : std::uint8_t {
        current,
        outdated,  // the group's epoch was raised for the next one, and no member has that epoch yet
        lost,      // it is what the members hold; the epoch is raised if the assignor changes that
    };
    struct Group {
        std::string name;
        std::int32_t epoch = 0, stored_epoch = 0;
        Target target = Target::lost;
        std::map<std::string, Member> members = {};
        std::multiset<log::GroupPartition> held = {};  // a classic assignor may have given one to two members
        std::size_t bytes = 0;
        Write next = {};
        std::optional<Write> running = std::nullopt;
        bool writes_whole = false;                                   // the log may have other members than we think
        std::optional<log::GroupGeneration> classic = std::nullopt;  // what it was, until its first write is done
        std::int64_t expires_from_us = 0;                            // a pause after a failed write
    };
    struct Found {
        Code code = Code::none;
        Member* member = nullptr;  // null unless the code is none
    };

    // consumer_groups.cc
    Found admit(Group& group, const ConsumerHeartbeat& request);
    Found enter(Group& group, log::ConsumerMember next, const sql::StreamScope& scope);
    void depart(Group& group, const MemberClaim& claim, std::function<void(const HeartbeatAnswer&)> done);
    void note_heard(Member& member, const sql::StreamScope& scope);
    void follow_topics(Group& group);
    void update_target(Group& group);
    void reconcile(Group& group, Member& member, const std::optional<PartitionSet>& owned, std::int32_t known_epoch);
    void start_deadline(Member& member);
    void expire(Group& group, std::int64_t now_us);
    Member loaded(log::ConsumerMember stored);
    static Found find(Group& group, const MemberClaim& claim);
    static Member* with_instance(Group& group, const std::string& instance_id);
    static void raise_epoch(Group& group);
    static std::string_view vote(const Group& group);
    static GroupState state_of(const Group& group);
    static PartitionSet assigned(const log::ConsumerMember& member);  // without those that it must give up
    static std::vector<AssignedTopic> by_topic(const log::ConsumerMember& member, const PartitionSet& partitions);

    // consumer_writes.cc
    static Member& put(Group& group, log::ConsumerMember next);
    static void remove(Group& group, std::string id);
    static void count(Group& group, const log::ConsumerMember& member, bool is_added);
    void answer_when_stored(Group& group, const std::string& id, std::function<void(Code)> answer);
    void flush(Group& group);  // may end the group
    void on_stored(const std::string& name, std::int32_t epoch, Code code);
    void roll_back(Group& group, Code told);
    void give_back(Group& group);

    // classic_members.cc
    Found find_classic(Group& group, const MemberClaim& claim);
    PartitionSet find_partitions(const log::ConsumerMember& member, const NamedPartitions& topics);

    const Options options_;
    const GiveBack give_back_;
    GroupTopics& topics_;
    Clock& clock_;
    Prng prng_;
    std::map<std::string, Group> groups_;
};

// A subscription as a member stores it: ascending, and each name once.
std::vector<std::string> distinct_topics(std::vector<std::string> names);

}  // namespace weir::kafka
