#include "log/groups.h"

#include "base/text.h"
#include "record/json.h"

namespace weir::log {
namespace {

constexpr std::size_t group_name_bytes_max = 255;

void write_group_partition(WireWriter& out, const GroupPartition& at) {
    out.u64(at.stream.packed());
    out.i32(at.partition);
}

GroupPartition read_group_partition(WireReader& in) {
    return {ObjectId::from_packed(in.u64()), in.i32()};
}

void write_group_partitions(WireWriter& out, const std::vector<GroupPartition>& all) {
    out.u32(static_cast<std::uint32_t>(all.size()));
    for (const GroupPartition& at : all)
        write_group_partition(out, at);
}

std::vector<GroupPartition> read_group_partitions(WireReader& in) {
    std::vector<GroupPartition> all;
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--)
        all.push_back(read_group_partition(in));
    return all;
}

}  // namespace

Status check_group_name(std::string_view name) {
    if (!name.empty() && name.size() <= group_name_bytes_max && record::is_utf8(name) && printable(name) == name)
        return {};
    return Error{Errc::invalid_argument, "a group's name has 1 to 255 bytes of UTF-8, without control characters"};
}

// The numbers stand for a member's place in memory, and for a row in view.db.
std::size_t GroupMember::bytes() const {
    return 256 + id.size() + instance_id.size() + client_id.size() + host.size() + metadata.size() + assignment.size() +
           partitions.size() * (32 + id.size());
}

void write_group_section(WireWriter& out, const GroupGeneration& section) {
    out.bytes(section.group);
    out.u64(section.term.value);
    out.i32(section.generation);
    for (const std::string* text : {&section.protocol_type, &section.protocol, &section.leader})
        out.bytes(*text);
    out.u32(static_cast<std::uint32_t>(section.members.size()));
    for (const GroupMember& member : section.members) {
        for (const std::string* text : {&member.id, &member.instance_id, &member.client_id, &member.host})
            out.bytes(*text);
        out.i32(member.session_timeout_ms);
        out.i32(member.rebalance_timeout_ms);
        out.bytes(member.metadata);
        out.bytes(member.assignment);
        write_group_partitions(out, member.partitions);
    }
}

GroupGeneration read_group_generation(WireReader& in) {
    const auto text = [&in] { return std::string(in.bytes()); };
    GroupGeneration section{text(), Term(in.u64()), in.i32(), text(), text(), text()};
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--)
        section.members.push_back(
            {text(), text(), text(), text(), in.i32(), in.i32(), text(), text(), read_group_partitions(in)});
    return section;
}

void write_group_section(WireWriter& out, const GroupCommit& section) {
    out.bytes(section.group);
    out.u64(section.term.value);
    out.u32(static_cast<std::uint32_t>(section.offsets.size()));
    for (const GroupOffset& offset : section.offsets) {
        write_group_partition(out, offset.at);
        out.i64(offset.offset);
        out.i32(offset.leader_epoch);
        out.bytes(offset.metadata);
    }
}

GroupCommit read_group_commit(WireReader& in) {
    GroupCommit section{std::string(in.bytes()), Term(in.u64())};
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--)
        section.offsets.push_back({read_group_partition(in), in.i64(), in.i32(), std::string(in.bytes())});
    return section;
}

void write_group_section(WireWriter& out, const GroupDrop& section) {
    out.bytes(section.group);
    out.u64(section.term.value);
    out.u8(section.if_expired ? 1 : 0);
    write_group_partitions(out, section.partitions);
}

GroupDrop read_group_drop(WireReader& in) {
    return {std::string(in.bytes()), Term(in.u64()), in.u8() != 0, read_group_partitions(in)};
}

}  // namespace weir::log
