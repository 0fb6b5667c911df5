// What the members of consumer groups send and are told, as far as both kinds of group share it.
#pragma once

#include "base/prng.h"
#include "kafka/codes.h"
#include "log/groups.h"
#include "sql/stream_scope.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::kafka {

inline constexpr std::size_t group_members_max = 1'000;
inline constexpr std::size_t member_bytes_max = limits::mib;  // of its protocols, and of its assignment
inline constexpr std::int32_t session_timeout_ms_min = 1'000, session_timeout_ms_max = 1'800'000;

enum class GroupState : std::uint8_t { empty, preparing, completing, stable, reconciling };
const char* state_name(GroupState state);  // Kafka's

struct MemberClaim {
    std::string group;
    std::int32_t generation = -1;
    std::string id = {}, instance_id = {};
};

struct MemberProtocol {
    std::string name, metadata;
    bool operator==(const MemberProtocol&) const = default;
};

struct Join {
    std::string group;
    log::GroupMember member;  // without an id if it is new; its metadata is in `protocols`
    std::string protocol_type;
    std::vector<MemberProtocol> protocols;  // the preferred one first
    bool gets_id_first = false;             // the client can join again after MEMBER_ID_REQUIRED
    bool can_skip_assignment = false;
    sql::StreamScope scope = {};  // of its key
};

struct Joined {
    Code code = Code::none;
    std::string member_id = {};
    log::GroupGeneration group = {};  // only the leader gets the members
    bool skips_assignment = false;
};

struct Sync {
    MemberClaim member;
    std::string protocol_type = {}, protocol = {};        // "": not said
    std::map<std::string, std::string> assignments = {};  // from the leader, by member
};

struct Synced {
    Code code = Code::none;
    std::string protocol_type = {}, protocol = {}, assignment = {};
};

struct GroupDescription {
    GroupState state = GroupState::empty;
    log::GroupGeneration group;
    bool uses_consumer_protocol = false;
};

// Makes up the id of a new member. Clients recognise a static member's id by its beginning.
std::string new_member_id(Prng& prng, std::string_view instance_id, std::string_view client_id);

}  // namespace weir::kafka
