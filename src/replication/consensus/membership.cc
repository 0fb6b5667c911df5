// Payload of a change entry:
//
//   u8 version | u16 count | count x member      voters
//   version 2:   u16 count | count x member      learners
//                u64 removed id
//   member: u64 id | u32 size, address
//
// Version 1 is written as long as it can say everything, so the data of a single node stays as it was.
#include "base/wire.h"
#include "consensus/group.h"

#include <algorithm>
#include <utility>

namespace weir::consensus {
namespace {

constexpr std::uint8_t voters_only_version = 1;
constexpr std::uint8_t membership_version = 2;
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

}  // namespace

std::string Membership::encode() const {
    std::string out;
    WireWriter w(out);
    const bool has_only_voters = learners.empty() && removed_id == 0;
    w.u8(has_only_voters ? voters_only_version : membership_version);
    write_members(w, voters);
    if (has_only_voters) return out;
    write_members(w, learners);
    w.u64(removed_id);
    return out;
}

Result<Membership> Membership::decode(std::string_view bytes) {
    WireReader r(bytes);
    const std::uint8_t version = r.u8();
    if (version != voters_only_version && version != membership_version)
        return Error{Errc::corrupt, "membership: unknown version"};
    Membership membership;
    membership.voters = read_members(r);
    if (version == membership_version) {
        membership.learners = read_members(r);
        membership.removed_id = r.u64();
    }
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
