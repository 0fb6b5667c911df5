#include "apply/group_store.h"

#include "base/text.h"
#include "base/wire.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::string_view group_prefix = "g";

store::Value group_text(const std::string& text) {
    return store::Value::of(std::string_view(text));
}

store::Value group_number(std::int64_t number) {
    return store::Value::of(number);
}

store::Value group_stream(ObjectId id) {
    return store::Value::of(static_cast<std::int64_t>(id.packed()));
}

Status run_with(store::Statement& statement, std::initializer_list<store::Value> parameters) {
    int number = 0;
    for (const store::Value& value : parameters)
        statement.bind(++number, value);
    TRY(statement.step());
    return {};
}

Status delete_group_rows(store::Database& database, const std::string& name,
                         std::initializer_list<const char*> tables) {
    for (const char* table : tables) {
        const auto remove = TRY(database.prepare(std::string("DELETE FROM ") + table + " WHERE name = ?1"));
        TRY(run_with(*remove, {group_text(name)}));
    }
    return {};
}

Status write_generation(store::Database& database, const log::GroupGeneration& now, std::int64_t append_ms) {
    TRY(delete_group_rows(database, now.group, {"_group_members", "_group_owners"}));
    const auto put_group = TRY(database.prepare("INSERT OR REPLACE INTO _groups VALUES (?, ?, ?, ?, ?, ?, ?)"));
    const auto put_member =
        TRY(database.prepare("INSERT OR REPLACE INTO _group_members VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)"));
    const auto put_owner = TRY(database.prepare("INSERT OR REPLACE INTO _group_owners VALUES (?, ?, ?, ?)"));
    const store::Value name = group_text(now.group);
    TRY(run_with(*put_group,
                 {name, group_number(now.generation), group_text(now.protocol_type), group_text(now.protocol),
                  group_text(now.leader), group_number(std::ssize(now.members)), group_number(append_ms)}));
    for (const log::GroupMember& member : now.members) {
        TRY(run_with(*put_member, {name, group_text(member.id), group_text(member.instance_id),
                                   group_text(member.client_id), group_text(member.host),
                                   group_number(member.session_timeout_ms), group_number(member.rebalance_timeout_ms),
                                   store::Value::of_blob(member.metadata), store::Value::of_blob(member.assignment)}));
        for (const log::GroupPartition& at : member.partitions)
            TRY(run_with(*put_owner,
                         {name, group_stream(at.stream), group_number(at.partition), group_text(member.id)}));
    }
    return {};
}

Status write_commit(store::Database& database, const log::GroupCommit& commit, bool is_new, std::int64_t append_ms) {
    if (is_new) TRY(write_generation(database, {commit.group}, append_ms));
    const auto put = TRY(database.prepare("INSERT OR REPLACE INTO _group_offsets VALUES (?, ?, ?, ?, ?, ?, ?)"));
    for (const log::GroupOffset& one : commit.offsets) {
        TRY(run_with(*put, {group_text(commit.group), group_stream(one.at.stream), group_number(one.at.partition),
                            group_number(one.offset), group_number(one.leader_epoch),
                            store::Value::of_blob(one.metadata), group_number(append_ms)}));
    }
    return {};
}

Status write_drop(store::Database& database, const log::GroupDrop& drop) {
    if (drop.partitions.empty()) return delete_group_rows(database, drop.group, {"_groups", "_group_offsets"});
    const auto remove =
        TRY(database.prepare("DELETE FROM _group_offsets WHERE name = ? AND stream = ? AND partition = ?"));
    for (const log::GroupPartition& at : drop.partitions)
        TRY(run_with(*remove, {group_text(drop.group), group_stream(at.stream), group_number(at.partition)}));
    return {};
}

// Time that the clock has jumped over does not count.
bool has_expired(const GroupRecord& group, std::int64_t append_ms, const std::vector<log::Leap>& leaps) {
    std::int64_t used_ms = group.changed_at_ms;
    for (const auto& [at, commit] : group.offsets)
        used_ms = std::max(used_ms, commit.at_ms);
    std::int64_t idle_ms = append_ms - used_ms;
    for (const log::Leap& leap : leaps)
        if (used_ms < leap.to_ms && leap.to_ms <= append_ms) idle_ms -= leap.by_ms;
    return idle_ms >= (group.offsets.empty() ? log::group_without_offsets_kept_ms : log::group_kept_ms);
}

Error group_has_members(const std::string& name) {
    return {Errc::conflict, "group " + name + " has members: stop its consumers first"};
}

}  // namespace

std::string GroupRecord::encode() const {
    std::string bytes;
    WireWriter out(bytes);
    out.i64(changed_at_ms);
    out.u32(members);
    out.u64(members_bytes);
    for (const auto& [at, commit] : offsets) {
        out.u64(at.stream.packed());
        out.i32(at.partition);
        out.i64(commit.at_ms);
        out.u32(commit.metadata_bytes);
    }
    return bytes;
}

Result<GroupRecord> GroupRecord::decode(std::string_view bytes) {
    WireReader in(bytes);
    GroupRecord group{in.i64(), in.u32(), in.u64()};
    while (in.ok() && !in.at_end()) {
        const log::GroupPartition at{ObjectId::from_packed(in.u64()), in.i32()};
        group.offsets[at] = {in.i64(), in.u32()};
    }
    if (!in.ok()) return Error{Errc::corrupt, "a consumer group's record in the checkpoint is malformed"};
    return group;
}

Status GroupStore::recover(stream::StateReader& state) {
    Status status;
    TRY(state.scan(group_prefix, [&](std::string_view key, std::string_view value) {
        Result<GroupRecord> group = GroupRecord::decode(value);
        if (group)
            groups_.emplace(key.substr(group_prefix.size()), std::move(group).value());
        else
            status = std::move(group).error();
        return status.has_value();
    }));
    for (const auto& [name, group] : groups_) {
        members_bytes_ += group.members_bytes;
        offsets_ += group.offsets.size();
        for (const auto& [at, commit] : group.offsets)
            offsets_bytes_ += commit.metadata_bytes;
    }
    return status;
}

Status GroupStore::check_room_for(const std::string& name) const {
    if (groups_.size() < log::groups_max || groups_.contains(name)) return {};
    return Error{Errc::too_large, "there are " + people_count(log::groups_max) +
                                      " consumer groups, which is the limit: remove some with `weir group rm`"};
}

Result<GroupStore::RowChange> GroupStore::put(const log::GroupGeneration& section, std::int64_t append_ms) {
    TRY(check_room_for(section.group));
    const auto present = groups_.find(section.group);
    const std::size_t others = members_bytes_ - (present == groups_.end() ? 0 : present->second.members_bytes);
    std::size_t bytes = 0;
    for (const log::GroupMember& member : section.members)
        bytes += member.bytes();
    if (others + bytes > log::group_members_bytes_max)
        return Error{Errc::too_large, "the members of all consumer groups together are limited to 32 MiB"};
    GroupRecord& group = groups_[section.group];
    group.changed_at_ms = append_ms;
    group.members = static_cast<std::uint32_t>(section.members.size());
    group.members_bytes = bytes;
    members_bytes_ = others + bytes;
    changed_.insert(section.group);
    return RowChange(
        [section, append_ms](store::Database& tables) { return write_generation(tables, section, append_ms); });
}

Result<GroupStore::RowChange> GroupStore::commit(log::GroupCommit section, std::int64_t append_ms) {
    const auto present = groups_.find(section.group);
    if (section.term == Term() && present != groups_.end() && present->second.members > 0)
        return group_has_members(section.group);
    TRY(check_room_for(section));
    return put_offsets(std::move(section), append_ms);
}

Status GroupStore::check_room_for(const log::GroupCommit& section) const {
    TRY(check_room_for(section.group));
    const auto present = groups_.find(section.group);
    std::map<log::GroupPartition, std::size_t> sizes;  // the last one of a partition counts
    for (const log::GroupOffset& one : section.offsets)
        sizes[one.at] = one.metadata.size();
    std::size_t count = offsets_, bytes = offsets_bytes_;
    for (const auto& [at, size] : sizes) {
        const bool is_known = present != groups_.end() && present->second.offsets.contains(at);
        count += is_known ? 0 : 1;
        bytes = bytes + size - (is_known ? present->second.offsets.at(at).metadata_bytes : 0);
    }
    // Transactions that commit together may have gone beyond the limit. What adds nothing still passes then.
    if (count <= std::max(log::group_offsets_max, offsets_) &&
        bytes <= std::max(log::group_offsets_bytes_max, offsets_bytes_))
        return {};
    return Error{Errc::too_large, "all consumer groups together are limited to " +
                                      people_count(log::group_offsets_max) +
                                      " offsets with 16 MiB of metadata: remove some with `weir group rm`"};
}

GroupStore::RowChange GroupStore::put_offsets(log::GroupCommit section, std::int64_t append_ms) {
    const bool is_new = !groups_.contains(section.group);
    GroupRecord& group = groups_.try_emplace(section.group, GroupRecord{append_ms}).first->second;
    for (const log::GroupOffset& one : section.offsets) {
        erase_offset(group, one.at);
        group.offsets[one.at] = {append_ms, static_cast<std::uint32_t>(one.metadata.size())};
        offsets_++;
        offsets_bytes_ += one.metadata.size();
    }
    changed_.insert(section.group);
    return RowChange([stored = std::move(section), is_new, append_ms](store::Database& tables) {
        return write_commit(tables, stored, is_new, append_ms);
    });
}

bool GroupStore::erase_offset(GroupRecord& group, log::GroupPartition at) {
    const auto gone = group.offsets.extract(at);
    if (gone.empty()) return false;
    offsets_--;
    offsets_bytes_ -= gone.mapped().metadata_bytes;
    return true;
}

Result<GroupStore::RowChange> GroupStore::drop(const log::GroupDrop& section, std::int64_t append_ms,
                                               const std::vector<log::Leap>& leaps) {
    const auto present = groups_.find(section.group);
    if (present == groups_.end()) return Error{Errc::not_found, "there is no group named " + section.group};
    GroupRecord& group = present->second;
    if (group.members > 0 && (section.partitions.empty() || section.term == Term()))
        return group_has_members(section.group);
    if (section.if_expired && !has_expired(group, append_ms, leaps))
        return Error{Errc::conflict, "group " + section.group + " has not expired"};
    for (const log::GroupPartition& at : section.partitions)
        erase_offset(group, at);
    if (section.partitions.empty()) {
        while (!group.offsets.empty())
            erase_offset(group, group.offsets.begin()->first);
        groups_.erase(present);
    }
    changed_.insert(section.group);
    return RowChange([section](store::Database& tables) { return write_drop(tables, section); });
}

GroupStore::RowChange GroupStore::forget_stream(ObjectId stream) {
    const std::size_t before = offsets_;
    for (auto& [name, group] : groups_) {
        auto at = group.offsets.lower_bound({stream, INT32_MIN});
        while (at != group.offsets.end() && at->first.stream == stream) {
            erase_offset(group, (at++)->first);
            changed_.insert(name);
        }
    }
    if (offsets_ == before) return nullptr;
    return [stream](store::Database& tables) {
        return tables.exec("DELETE FROM _group_offsets WHERE stream = " + std::to_string(stream.packed()));
    };
}

Status GroupStore::collect(stream::StateChanges& changes) {
    for (const std::string& name : std::exchange(changed_, {})) {
        stream::StateChange change{std::string(group_prefix) + name};
        if (const auto at = groups_.find(name); at != groups_.end()) change.value = at->second.encode();
        TRY(changes.add(std::move(change)));
    }
    return {};
}

}  // namespace weir::apply
