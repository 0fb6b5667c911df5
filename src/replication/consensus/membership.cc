// Payload of a change entry:
//
//   u8 version | u16 count | count x member      voters
//   version 2:   u16 count | count x member      learners
//                u64 removed id
//   version 3:   u16 count | count x {name | address | u32 number | u8 role} | u32 last number      roster
//                u32 count | count x {u32 number | u64 index}                                       logs
//   member: u64 id | u32 size, address
//
// The lowest version that can say everything is written, so that older programs read as much as they can.
#include "base/message.h"
#include "consensus/group.h"

#include <algorithm>

namespace weir::consensus {
namespace {

constexpr std::uint8_t voters_only_version = 1;
constexpr std::uint8_t learners_version = 2;
constexpr std::uint8_t roster_version = 3;
constexpr std::size_t members_max = 16;
constexpr std::size_t address_bytes_max = 255;

// As list() of base/message.h, with a count of 16 bits.
void short_list(MessageWriter& out, const auto& items, const auto& item_fields) {
    out.u16(static_cast<std::uint16_t>(items.size()));
    std::ranges::for_each(items, item_fields);
}
void short_list(MessageReader& in, auto& items, const auto& item_fields) {
    for (std::uint16_t left = in.u16(); left > 0 && in.ok(); left--)
        item_fields(items.emplace_back());
}

void membership_fields(auto& wire, auto& membership, std::uint8_t version) {
    const auto member_fields = [&](auto& member) { wire(member.id, member.address); };
    short_list(wire, membership.voters, member_fields);
    if (version < learners_version) return;
    short_list(wire, membership.learners, member_fields);
    wire(membership.removed_id);
    if (version < roster_version) return;
    short_list(wire, membership.roster.nodes,
               [&](auto& node) { wire(node.name, node.address, node.number, node.role); });
    wire(membership.roster.last_number);
    wire.list(membership.logs, [&](auto& start) { wire(start.number, start.after); });
}

}  // namespace

std::vector<Membership::Member> Membership::all() const {
    std::vector<Member> members = voters;
    members.insert(members.end(), learners.begin(), learners.end());
    return members;
}

std::string Membership::encode() const {
    std::string out;
    MessageWriter w(out);
    const std::uint8_t version = roster != Roster() || !logs.empty()    ? roster_version
                                 : !learners.empty() || removed_id != 0 ? learners_version
                                                                        : voters_only_version;
    w.u8(version);
    membership_fields(w, *this, version);
    return out;
}

Result<Membership> Membership::decode(std::string_view bytes) {
    MessageReader r(bytes);
    const std::uint8_t version = r.u8();
    if (version < voters_only_version || version > roster_version)
        return Error{Errc::corrupt, "membership: unknown version"};
    Membership membership;
    membership_fields(r, membership, version);
    if (!r.is_whole()) return Error{Errc::corrupt, "membership: wrong length"};
    const Status status = membership.check();
    if (!status) return Error{Errc::corrupt, status.error().detail};
    return membership;
}

Status Membership::check() const {
    if (voters.empty()) return Error{Errc::invalid_argument, "membership: no voter"};
    const std::vector<Member> members = all();
    if (members.size() > members_max)
        return make_error(Errc::invalid_argument, "membership: 1 to 16 members, not ", members.size());
    for (const Member& m : members) {
        if (m.id == 0) return Error{Errc::invalid_argument, "membership: a member's id is 0"};
        if (m.address.empty() || m.address.size() > address_bytes_max || m.address.find('\0') != std::string::npos)
            return Error{Errc::invalid_argument, "membership: an address is empty, too long or not text"};
        for (const Member& other : members)
            if (&other != &m && (other.id == m.id || other.address == m.address))
                return Error{Errc::invalid_argument, "membership: two members share an id or an address"};
    }
    if (contains(removed_id)) return Error{Errc::invalid_argument, "membership: a removed id is in use"};
    const auto has_bad_role = [](const RosterNode& node) { return node.role > RosterNode::Role::leaving; };
    if (roster.nodes.size() > members_max || std::ranges::any_of(roster.nodes, has_bad_role))
        return Error{Errc::invalid_argument, "membership: the roster is too long or has an unknown role"};
    return {};
}

bool Membership::is_voter(NodeId id) const {
    return std::ranges::count(voters, id, &Member::id) > 0;
}

bool Membership::contains(NodeId id) const {
    return is_voter(id) || std::ranges::count(learners, id, &Member::id) > 0;
}

NodeId Membership::next_id() const {
    NodeId highest = removed_id;
    for (const Member& m : all())
        highest = std::max(highest, m.id);
    return highest + 1;
}

}  // namespace weir::consensus
