// The sections of an entry that keep Kafka's consumer groups. They need format 3, and belong to shard 0.
//
//   generation:  group | term u64 | generation i32 | protocol type | protocol | leader | count u32, {member}
//   member:      id | instance id | client id | host | session timeout i32 | rebalance timeout i32 | metadata |
//                assignment | count u32, {stream u64 | partition i32}
//   commit:      group | term u64 | count u32, {stream u64 | partition i32 | offset i64 | leader epoch i32 | metadata}
//   drop:        group | term u64 | if expired u8 | count u32, {stream u64 | partition i32}
//
// Groups of the consumer protocol (KIP-848) need format 5. They have epochs in place of generations:
//
//   epoch:       group | term u64 | epoch i32 | assignor | is whole u8 | all members u32 | their bytes u64 |
//                count u32, {consumer} | count u32, {id of a member that is gone}
//   consumer:    id | instance id | client id | host | session timeout i32 | rebalance timeout i32 | epoch i32 |
//                previous epoch i32 | is away u8 | classic protocol | assignor | count u32, {topic} | pattern |
//                count u32, {stream u64 | created at i64 | name | partitions i32} |
//                count u32, {stream u64 | partition i32 | epoch i32 | is revoked u8}
//
// `term` is that of the coordinator that decided. In an entry of another term the section does nothing, because a new
// coordinator may have read the group already. Term 0 is an operator on any node, who may only change an empty group.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::log {

// Beyond these, a section is refused.
inline constexpr std::size_t groups_max = 10'000;
inline constexpr std::size_t group_members_bytes_max = 32 * limits::mib;  // of all groups
inline constexpr std::size_t group_offsets_max = 200'000;
inline constexpr std::size_t group_offsets_bytes_max = 16 * limits::mib;  // of their metadata

// How long a group without members stays after its last generation or commit.
inline constexpr std::int64_t group_kept_ms = 30LL * 86'400'000;
inline constexpr std::int64_t group_without_offsets_kept_ms = 600'000;

// 1 to 255 bytes of UTF-8 without control characters. Errors: invalid_argument.
Status check_group_name(std::string_view name);

struct GroupPartition {
    ObjectId stream;
    PartitionNo partition = 0;
    auto operator<=>(const GroupPartition&) const = default;
};

struct GroupMember {
    std::string id;
    std::string instance_id = {};  // of a static member
    std::string client_id = {}, host = {};
    std::int32_t session_timeout_ms = 0, rebalance_timeout_ms = 0;
    std::string metadata = {}, assignment = {};   // the clients' own bytes
    std::vector<GroupPartition> partitions = {};  // what the assignment says, if it is a consumer's
    std::size_t bytes() const;                    // as the limit counts it
};

// A completed rebalance. Without members, the group has become empty.
struct GroupGeneration {
    std::string group;
    Term term = {};
    std::int32_t generation = 0;
    std::string protocol_type = {}, protocol = {}, leader = {};
    std::vector<GroupMember> members = {};
};

// A stream that a member's subscription matches. With this, a group needs nothing from a shard that is down.
struct GroupTopic {
    ObjectId stream;
    std::int64_t created_at_ms = 0;
    std::string name = {};
    PartitionNo partitions = 0;
    bool operator==(const GroupTopic&) const = default;
};

// A partition that a member holds.
struct Grant {
    GroupPartition at;
    std::int32_t epoch = 0;   // in which the member got it
    bool is_revoked = false;  // the member must give it up, and has not said yet that it did
    bool operator==(const Grant&) const = default;
};

// A member of a group of the consumer protocol.
struct ConsumerMember {
    std::string id;
    std::string instance_id = {};  // of a static member
    std::string client_id = {}, host = {};
    std::int32_t session_timeout_ms = 0;  // only a classic member chooses it
    std::int32_t rebalance_timeout_ms = 0;
    std::int32_t epoch = 0, previous_epoch = 0;
    bool is_away = false;                  // a static member that has left, and keeps its partitions
    std::string classic_protocol = {};     // not empty: it uses JoinGroup, and prefers this protocol
    std::string assignor = {};             // "": it has no wish
    std::vector<std::string> topics = {};  // ascending
    std::string pattern = {};              // "": none
    std::vector<GroupTopic> streams = {};  // what `topics` and `pattern` match, by id
    std::vector<Grant> grants = {};        // by partition

    bool operator==(const ConsumerMember&) const = default;
    bool is_classic() const { return !classic_protocol.empty(); }
    std::size_t bytes() const;  // as the limit counts it
    std::string encode() const;
    static Result<ConsumerMember> decode(std::string_view encoded);  // errors: corrupt
};

// The protocol type of groups whose members read topics. Every group of the consumer protocol has it.
inline constexpr std::string_view consumer_protocol_type = "consumer";

// What has changed in a group of the consumer protocol. It creates the group, or converts a classic one.
struct GroupEpoch {
    std::string group;
    Term term = {};
    std::int32_t epoch = 0;
    std::string assignor = {};
    bool is_whole = false;          // the group has no other members than those in `members`
    std::uint32_t all_members = 0;  // after this change
    std::uint64_t all_members_bytes = 0;
    std::vector<ConsumerMember> members = {};  // new and changed ones
    std::vector<std::string> gone = {};
};

// This leader epoch marks an offset that a source has copied from another cluster. Such a commit has term 0, and needs
// format 7. It may change a group that has members, and does nothing once the group has committed in one of its
// streams.
inline constexpr std::int32_t copied_offset_epoch = -0x434f5059;
// The same for a group that has gone back to that cluster, so it also replaces the group's own commits. It is stored as
// copied_offset_epoch, and needs format 8.
inline constexpr std::int32_t copied_again_epoch = copied_offset_epoch - 1;

struct GroupOffset {
    GroupPartition at;
    std::int64_t offset = 0;
    std::int32_t leader_epoch = -1;
    std::string metadata = {};
};

// Creates the group if there is none.
struct GroupCommit {
    std::string group;
    Term term = {};
    std::vector<GroupOffset> offsets = {};
};

struct GroupDrop {
    std::string group;
    Term term = {};
    bool if_expired = false;
    std::vector<GroupPartition> partitions = {};  // only their offsets go. Empty: the group, if it has no members
};

// As base/message.h lists them, here and in transactions.
void group_partition_fields(auto& wire, auto& partitions) {
    wire.list(partitions, [&](auto& at) { wire(at.stream, at.partition); });
}
void group_offset_fields(auto& wire, auto& offsets) {
    wire.list(offsets,
              [&](auto& one) { wire(one.at.stream, one.at.partition, one.offset, one.leader_epoch, one.metadata); });
}
void consumer_member_fields(auto& wire, auto& member) {
    wire(member.id, member.instance_id, member.client_id, member.host, member.session_timeout_ms,
         member.rebalance_timeout_ms, member.epoch, member.previous_epoch, member.is_away, member.classic_protocol,
         member.assignor, member.topics, member.pattern);
    wire.list(member.streams, [&](auto& one) { wire(one.stream, one.created_at_ms, one.name, one.partitions); });
    wire.list(member.grants, [&](auto& one) { wire(one.at.stream, one.at.partition, one.epoch, one.is_revoked); });
}

}  // namespace weir::log
