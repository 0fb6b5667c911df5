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
#include "base/wire.h"
#include "consensus/group.h"

#include <algorithm>

namespace weir::consensus {
namespace {

constexpr std::uint8_t voters_only_version = 1;
constexpr std::uint8_t learners_version = 2;
constexpr std::uint8_t roster_version = 3;
constexpr std::size_t members_max = 16;
constexpr std::size_t address_bytes_max = 255;

void write_members(WireWriter& w, const std::vector<Membership::Member>& members) {
    w.u16(static_cast<std::uint16_t>(members.size()));
    for (const Membership::Member& m : members) {
        w.u64(m.id);
        w.bytes(m.address);
    }
}

// Stops at the first count that cannot be: check() refuses what is left.
std::vector<Membership::Member> read_members(WireReader& r) {
    std::vector<Membership::Member> members;
    const std::uint16_t count = r.u16();
    for (std::uint16_t i = 0; i < count && r.ok(); i++) {
        const NodeId id = r.u64();
        members.push_back({id, std::string(r.bytes())});
    }
    return members;
}

void write_roster_and_logs(WireWriter& w, const Membership& membership) {
    w.u16(static_cast<std::uint16_t>(membership.roster.nodes.size()));
    for (const RosterNode& node : membership.roster.nodes) {
        w.bytes(node.name);
        w.bytes(node.address);
        w.u32(node.number);
        w.u8(static_cast<std::uint8_t>(node.role));
    }
    w.u32(membership.roster.last_number);
    w.u32(static_cast<std::uint32_t>(membership.logs.size()));
    for (const LogStart& start : membership.logs) {
        w.u32(start.number);
        w.u64(start.after.value);
    }
}

void read_roster_and_logs(WireReader& r, Membership& membership) {
    for (std::uint16_t left = r.u16(); left > 0 && r.ok(); left--) {
        membership.roster.nodes.push_back(
            {std::string(r.bytes()), std::string(r.bytes()), r.u32(), static_cast<RosterNode::Role>(r.u8())});
    }
    membership.roster.last_number = r.u32();
    for (std::uint32_t left = r.u32(); left > 0 && r.ok(); left--)
        membership.logs.push_back({r.u32(), LogIndex(r.u64())});
}

}  // namespace

std::string Membership::encode() const {
    std::string out;
    WireWriter w(out);
    const std::uint8_t version = roster != Roster() || !logs.empty()    ? roster_version
                                 : !learners.empty() || removed_id != 0 ? learners_version
                                                                        : voters_only_version;
    w.u8(version);
    write_members(w, voters);
    if (version == voters_only_version) return out;
    write_members(w, learners);
    w.u64(removed_id);
    if (version == roster_version) write_roster_and_logs(w, *this);
    return out;
}

Result<Membership> Membership::decode(std::string_view bytes) {
    WireReader r(bytes);
    const std::uint8_t version = r.u8();
    if (version < voters_only_version || version > roster_version)
        return Error{Errc::corrupt, "membership: unknown version"};
    Membership membership;
    membership.voters = read_members(r);
    if (version >= learners_version) {
        membership.learners = read_members(r);
        membership.removed_id = r.u64();
    }
    if (version >= roster_version) read_roster_and_logs(r, membership);
    if (!r.ok() || !r.at_end()) return Error{Errc::corrupt, "membership: wrong length"};
    const Status status = membership.check();
    if (!status) return Error{Errc::corrupt, status.error().detail};
    return membership;
}

Status Membership::check() const {
    if (voters.empty()) return Error{Errc::invalid_argument, "membership: no voter"};
    std::vector<Member> all = voters;
    all.insert(all.end(), learners.begin(), learners.end());
    if (all.size() > members_max)
        return Error{Errc::invalid_argument, "membership: 1 to 16 members, not " + std::to_string(all.size())};
    for (const Member& m : all) {
        if (m.id == 0) return Error{Errc::invalid_argument, "membership: a member's id is 0"};
        if (m.address.empty() || m.address.size() > address_bytes_max || m.address.find('\0') != std::string::npos)
            return Error{Errc::invalid_argument, "membership: an address is empty, too long or not text"};
        for (const Member& other : all)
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
    return std::any_of(voters.begin(), voters.end(), [id](const Member& m) { return m.id == id; });
}

bool Membership::contains(NodeId id) const {
    return is_voter(id) || std::any_of(learners.begin(), learners.end(), [id](const Member& m) { return m.id == id; });
}

NodeId Membership::next_id() const {
    NodeId highest = removed_id;
    for (const auto* members : {&voters, &learners})
        for (const Member& m : *members)
            highest = std::max(highest, m.id);
    return highest + 1;
}

}  // namespace weir::consensus
