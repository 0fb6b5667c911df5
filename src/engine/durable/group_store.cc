#include "durable/group_store.h"

#include "base/message.h"
#include "base/text.h"
#include "durable/checkpoint.h"
#include "log/read_starts.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::string_view group_prefix = "g";
constexpr std::uint32_t copied_commit_bit = 1U << 31;
constexpr std::int64_t misses_kept_ms = 86'400'000;

bool is_copied_commit(const log::GroupCommit& commit) {
    return commit.term == Term() && !commit.offsets.empty() &&
           commit.offsets[0].leader_epoch == log::copied_offset_epoch;
}

bool has_own_commit(const GroupRecord& group, const log::GroupCommit& copied) {
    std::set<ObjectId> streams;
    for (const log::GroupOffset& one : copied.offsets)
        streams.insert(one.at.stream);
    return std::ranges::any_of(group.offsets, [&streams](const auto& one) {
        return !one.second.is_copied && streams.contains(one.first.stream);
    });
}

// Leaves an empty classic group, with its offsets.
Status delete_members(store::Database& database, const std::string& group) {
    TRY(database.run("DELETE FROM _group_members WHERE name = ?1", group));
    TRY(database.run("DELETE FROM _group_owners WHERE name = ?1", group));
    TRY(database.run("DELETE FROM _consumer_members WHERE name = ?1", group));
    return database.run("DELETE FROM _consumer_groups WHERE name = ?1", group);
}

// Removes the members that have changed or are gone. It reads the group's owners only once.
Status delete_changed_members(store::Database& database, const log::GroupEpoch& now) {
    const auto remove = [&](const std::string& id) -> Status {
        TRY(database.run("DELETE FROM _group_members WHERE name = ?1 AND member = ?2", now.group, id));
        return database.run("DELETE FROM _consumer_members WHERE name = ?1 AND member = ?2", now.group, id);
    };
    for (const log::ConsumerMember& member : now.members)
        TRY(remove(member.id));
    for (const std::string& id : now.gone)
        TRY(remove(id));
    return database.run(
        "DELETE FROM _group_owners WHERE name = ?1 AND member NOT IN (SELECT member FROM _group_members WHERE name = "
        "?1)",
        now.group);
}

Status write_epoch(store::Database& database, const log::GroupEpoch& now, std::int64_t append_ms) {
    TRY(now.is_whole ? delete_members(database, now.group) : delete_changed_members(database, now));
    TRY(database.run("INSERT OR REPLACE INTO _groups VALUES (?, ?, ?, ?, '', ?, ?)", now.group, now.epoch,
                     std::string(log::consumer_protocol_type), now.assignor, now.all_members, append_ms));
    TRY(database.run("INSERT OR IGNORE INTO _consumer_groups VALUES (?)", now.group));
    const auto put_member =
        TRY(database.prepare("INSERT OR REPLACE INTO _group_members VALUES (?, ?, ?, ?, ?, ?, ?, NULL, NULL)"));
    const auto put_state = TRY(database.prepare("INSERT OR REPLACE INTO _consumer_members VALUES (?, ?, ?, ?)"));
    const auto put_owner = TRY(database.prepare("INSERT OR REPLACE INTO _group_owners VALUES (?, ?, ?, ?)"));
    for (const log::ConsumerMember& member : now.members) {
        TRY(put_member->run(now.group, member.id, member.instance_id, member.client_id, member.host,
                            member.session_timeout_ms, member.rebalance_timeout_ms));
        const std::string state = member.encode();
        TRY(put_state->run(now.group, member.id, member.epoch, store::Value::of_blob(state)));
        for (const log::Grant& grant : member.grants)
            TRY(put_owner->run(now.group, grant.at.stream.packed(), grant.at.partition, member.id));
    }
    return {};
}

Status write_generation(store::Database& database, const log::GroupGeneration& now, std::int64_t append_ms) {
    TRY(delete_members(database, now.group));
    TRY(database.run("INSERT OR REPLACE INTO _groups VALUES (?, ?, ?, ?, ?, ?, ?)", now.group, now.generation,
                     now.protocol_type, now.protocol, now.leader, now.members.size(), append_ms));
    const auto put_member =
        TRY(database.prepare("INSERT OR REPLACE INTO _group_members VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)"));
    const auto put_owner = TRY(database.prepare("INSERT OR REPLACE INTO _group_owners VALUES (?, ?, ?, ?)"));
    for (const log::GroupMember& member : now.members) {
        TRY(put_member->run(now.group, member.id, member.instance_id, member.client_id, member.host,
                            member.session_timeout_ms, member.rebalance_timeout_ms,
                            store::Value::of_blob(member.metadata), store::Value::of_blob(member.assignment)));
        for (const log::GroupPartition& at : member.partitions)
            TRY(put_owner->run(now.group, at.stream.packed(), at.partition, member.id));
    }
    return {};
}

// Turns the watch of each partition in `starts`, which gets its first commit, into a count of missed records. Call it
// before the commit is written.
Status end_watches(store::Database& database, const std::string& group,
                   const std::vector<std::pair<log::GroupPartition, std::int64_t>>& starts, std::int64_t append_ms) {
    for (const auto& [at, start] : starts)
        TRY(database.run(
            "UPDATE _group_misses SET records = max(records + ?4, 0), until = ?5 WHERE name = ?1 AND stream = ?2 AND "
            "partition = ?3",
            group, at.stream.packed(), at.partition, start, append_ms + misses_kept_ms));
    return {};
}

// Starts to watch the group's assigned partitions that have no commit, because librdkafka commits only the partitions
// from which it has read. The consumer may have begun at a partition's end, so only later records can count as missed.
// Call it after the commit is written.
Status begin_watches(store::Database& database, const std::string& group, ObjectId stream,
                     const std::vector<PartitionSpan>& spans) {
    const auto unwatched =
        TRY(database.prepare("SELECT partition FROM _group_owners WHERE name = ?1 AND stream = ?2 "
                             "EXCEPT SELECT partition FROM _group_offsets WHERE name = ?1 AND stream = ?2 "
                             "EXCEPT SELECT partition FROM _group_misses WHERE name = ?1 AND stream = ?2"));
    std::vector<std::int64_t> partitions;
    unwatched->bind(1, store::Value::of(std::string_view(group)));
    unwatched->bind(2, store::Value::of(static_cast<std::int64_t>(stream.packed())));
    while (TRY(unwatched->step()))
        partitions.push_back(unwatched->column(0).integer);
    for (const std::int64_t partition : partitions)
        if (partition >= 0 && partition < std::ssize(spans))
            TRY(database.run("INSERT INTO _group_misses VALUES (?1, ?2, ?3, ?4, ?5)", group, stream.packed(), partition,
                             -spans[static_cast<std::size_t>(partition)].end, std::int64_t{INT64_MAX}));
    return {};
}

// Updates the counts of missed records. Call it before the commit is written. `starts` has the `lost_below` for each
// offset of the commit. If `starts` is empty, the group is moved on purpose, and the counts are deleted. A commit below
// the start normally shows that the consumer read those records before they were removed. But if it is the partition's
// first commit, or goes backwards, Kafka's tools have moved the group there. A negative count then cancels the gap up
// to the start.
Status write_misses(store::Database& database, const log::GroupCommit& commit, const std::vector<std::int64_t>& starts,
                    std::int64_t append_ms) {
    std::unique_ptr<store::Statement> add;
    for (std::size_t i = 0; i < commit.offsets.size(); i++) {
        const log::GroupOffset& one = commit.offsets[i];
        if (starts.empty()) {
            for (const char* sql : {"DELETE FROM _group_misses WHERE name = ?1 AND stream = ?2 AND partition = ?3",
                                    "DELETE FROM _group_skips WHERE name = ?1 AND stream = ?2 AND partition = ?3"})
                TRY(database.run(sql, commit.group, one.at.stream.packed(), one.at.partition));
        } else if (one.offset >= 0 && one.offset < starts[i]) {
            TRY(database.run(
                "REPLACE INTO _group_misses SELECT ?1, ?2, ?3, ?4 - ?5, ?6 WHERE NOT EXISTS (SELECT 1 FROM "
                "_group_offsets WHERE name = ?1 AND stream = ?2 AND partition = ?3 AND committed BETWEEN 0 AND ?4)",
                commit.group, one.at.stream.packed(), one.at.partition, one.offset, starts[i],
                std::int64_t{INT64_MAX}));
        } else if (starts[i] > 0 && one.offset >= starts[i]) {
            if (!add)
                add = TRY(database.prepare(
                    "INSERT INTO _group_misses SELECT name, stream, partition, ?4 - committed, ?6 FROM _group_offsets "
                    "WHERE name = ?1 AND stream = ?2 AND partition = ?3 AND committed BETWEEN 0 AND ?4 - 1 ON CONFLICT "
                    "DO UPDATE SET records = max(excluded.records + iif(until > ?5, records, 0), 0), until = ?6"));
            TRY(add->run(commit.group, one.at.stream.packed(), one.at.partition, starts[i], append_ms,
                         append_ms + misses_kept_ms));
        }
    }
    return {};
}

// A commit in a partition that has lost its records below `start`. Its consumer has fetched those from `read_from` on.
struct CommitAfterLoss {
    log::GroupPartition at;
    std::int64_t start = 0, read_from = 0, offset = 0;
};

// Notes where a group goes on that was below the start. A commit that goes back before that offset ends the skip from
// there on. Call it before the commit is written.
Status write_skips(store::Database& database, const std::string& group, const std::vector<CommitAfterLoss>& commits) {
    if (commits.empty()) return {};
    const auto begin = TRY(database.prepare(
        "REPLACE INTO _group_skips SELECT ?1, ?2, ?3, ?4 WHERE NOT EXISTS (SELECT 1 FROM _group_offsets WHERE name = "
        "?1 AND stream = ?2 AND partition = ?3 AND committed >= ?5)"));
    const auto go_back = TRY(database.prepare(
        "UPDATE _group_skips SET below = ?4 WHERE name = ?1 AND stream = ?2 AND partition = ?3 AND below > ?4"));
    for (const CommitAfterLoss& one : commits) {
        TRY(begin->run(group, one.at.stream.packed(), one.at.partition, one.read_from, one.start));
        TRY(go_back->run(group, one.at.stream.packed(), one.at.partition, one.offset));
    }
    return {};
}

Status write_commit(store::Database& database, const log::GroupCommit& commit, bool is_new, std::int64_t append_ms) {
    if (is_new) TRY(write_generation(database, {commit.group}, append_ms));
    const auto put = TRY(database.prepare("INSERT OR REPLACE INTO _group_offsets VALUES (?, ?, ?, ?, ?, ?, ?)"));
    for (const log::GroupOffset& one : commit.offsets) {
        TRY(put->run(commit.group, one.at.stream.packed(), one.at.partition, one.offset, one.leader_epoch,
                     store::Value::of_blob(one.metadata), append_ms));
    }
    return {};
}

Status write_drop(store::Database& database, const log::GroupDrop& drop) {
    if (drop.partitions.empty()) {
        TRY(delete_members(database, drop.group));
        TRY(database.run("DELETE FROM _groups WHERE name = ?1", drop.group));
        TRY(database.run("DELETE FROM _group_misses WHERE name = ?1", drop.group));
        TRY(database.run("DELETE FROM _group_skips WHERE name = ?1", drop.group));
        return database.run("DELETE FROM _group_offsets WHERE name = ?1", drop.group);
    }
    for (const char* table : {"_group_offsets", "_group_misses", "_group_skips"}) {
        const auto remove =
            TRY(database.prepare(concat("DELETE FROM ", table, " WHERE name = ? AND stream = ? AND partition = ?")));
        for (const log::GroupPartition& at : drop.partitions)
            TRY(remove->run(drop.group, at.stream.packed(), at.partition));
    }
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
    MessageWriter out(bytes);
    out(changed_at_ms, members, members_bytes);
    for (const auto& [at, commit] : offsets)
        out(at.stream, at.partition, commit.at_ms, commit.metadata_bytes | (commit.is_copied ? copied_commit_bit : 0U));
    return bytes;
}

Result<GroupRecord> GroupRecord::decode(std::string_view bytes) {
    WireReader in(bytes);
    GroupRecord group{in.i64(), in.u32(), in.u64()};
    while (in.ok() && !in.at_end()) {
        const log::GroupPartition at{ObjectId::from_packed(in.u64()), in.i32()};
        const std::int64_t at_ms = in.i64();
        const std::uint32_t flagged = in.u32();
        group.offsets[at] = {at_ms, flagged & ~copied_commit_bit, (flagged & copied_commit_bit) != 0};
    }
    if (!in.ok()) return Error{Errc::corrupt, "a consumer group's record in the checkpoint is malformed"};
    return group;
}

Status GroupStore::recover(stream::StateReader& state) {
    return scan_state(state, group_prefix, [this](std::string_view key, std::string_view value) -> Status {
        GroupRecord group = TRY(GroupRecord::decode(value));
        members_bytes_ += group.members_bytes;
        offsets_ += group.offsets.size();
        for (const auto& [at, commit] : group.offsets)
            offsets_bytes_ += commit.metadata_bytes;
        groups_.emplace(key.substr(group_prefix.size()), std::move(group));
        return {};
    });
}

Status GroupStore::check_room_for(const std::string& name) const {
    if (groups_.size() < log::groups_max || groups_.contains(name)) return {};
    return make_error(Errc::too_large, "there are ", people_count(log::groups_max),
                      " consumer groups, which is the limit: remove some with `weir group rm`");
}

Status GroupStore::set_members(const std::string& name, std::size_t count, std::size_t bytes, std::int64_t append_ms) {
    TRY(check_room_for(name));
    const auto present = groups_.find(name);
    const std::size_t others = members_bytes_ - (present == groups_.end() ? 0 : present->second.members_bytes);
    if (bytes > log::group_members_bytes_max - others)
        return Error{Errc::too_large, "the members of all consumer groups together are limited to 32 MiB"};
    GroupRecord& group = groups_[name];
    group.changed_at_ms = append_ms;
    group.members = static_cast<std::uint32_t>(count);
    group.members_bytes = bytes;
    members_bytes_ = others + bytes;
    changed_.insert(name);
    return {};
}

Result<RowWrite> GroupStore::put(const log::GroupGeneration& section, std::int64_t append_ms) {
    std::size_t bytes = 0;
    for (const log::GroupMember& member : section.members)
        bytes += member.bytes();
    TRY(set_members(section.group, section.members.size(), bytes, append_ms));
    return RowWrite(
        [section, append_ms](store::Database& tables) { return write_generation(tables, section, append_ms); });
}

Result<RowWrite> GroupStore::put_epoch(const log::GroupEpoch& section, std::int64_t append_ms) {
    TRY(set_members(section.group, section.all_members, section.all_members_bytes, append_ms));
    return RowWrite([section, append_ms](store::Database& tables) { return write_epoch(tables, section, append_ms); });
}

Result<RowWrite> GroupStore::commit(log::GroupCommit section, std::int64_t append_ms, const SpansOf& spans_of) {
    const auto present = groups_.find(section.group);
    const bool is_copied_again = section.term == Term() && !section.offsets.empty() &&
                                 section.offsets[0].leader_epoch == log::copied_again_epoch;
    if (is_copied_again)
        for (log::GroupOffset& one : section.offsets)
            one.leader_epoch = log::copied_offset_epoch;
    if (section.term == Term() && present != groups_.end()) {
        const bool is_copied = is_copied_commit(section);
        if (!is_copied && present->second.members > 0) return group_has_members(section.group);
        if (is_copied && !is_copied_again && has_own_commit(present->second, section)) section.offsets.clear();
    }
    TRY(check_room_for(section));
    const bool is_moved = section.term == Term();  // by an operator or a source, and not through the coordinator
    return put_offsets(std::move(section), append_ms, is_moved ? SpansOf() : spans_of);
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
    return make_error(Errc::too_large, "all consumer groups together are limited to ",
                      people_count(log::group_offsets_max),
                      " offsets with 16 MiB of metadata: remove some with `weir group rm`");
}

RowWrite GroupStore::put_offsets(log::GroupCommit section, std::int64_t append_ms, const SpansOf& spans_of) {
    std::map<ObjectId, std::vector<PartitionSpan>> spans;
    std::vector<std::int64_t> starts;
    std::vector<std::pair<log::GroupPartition, std::int64_t>> first_starts;  // of partitions without an earlier commit
    std::vector<CommitAfterLoss> after_losses;
    std::map<log::GroupPartition, std::int64_t> read_from;
    for (const log::GroupOffset& one : section.offsets)
        if (one.leader_epoch == log::read_start_epoch) read_from[one.at] = one.offset;
    std::erase_if(section.offsets, [](const auto& one) { return one.leader_epoch == log::read_start_epoch; });
    const bool is_new = !groups_.contains(section.group);
    GroupRecord& group = groups_.try_emplace(section.group, GroupRecord{append_ms}).first->second;
    for (const log::GroupOffset& one : section.offsets) {
        if (spans_of) {
            const auto [at, is_next_stream] = spans.try_emplace(one.at.stream);
            if (is_next_stream) at->second = spans_of(one.at.stream);
            const auto partition = static_cast<std::size_t>(one.at.partition);
            starts.push_back(partition < at->second.size() ? at->second[partition].lost_below : 0);
            if (!group.offsets.contains(one.at)) first_starts.emplace_back(one.at, starts.back());
            if (starts.back() > 0 && one.offset >= 0 && at->second[partition].counts_skips)
                after_losses.push_back(
                    {one.at, starts.back(), read_from.try_emplace(one.at, one.offset).first->second, one.offset});
        }
        erase_offset(group, one.at);
        group.offsets[one.at] = {append_ms, static_cast<std::uint32_t>(one.metadata.size()), is_copied_commit(section)};
        offsets_++;
        offsets_bytes_ += one.metadata.size();
    }
    // Usually each partition has a commit, and none needs to be watched.
    std::erase_if(spans, [&offsets = group.offsets](const auto& one) {
        return std::distance(offsets.lower_bound({one.first, 0}), offsets.upper_bound({one.first, INT32_MAX})) >=
               std::ssize(one.second);
    });
    changed_.insert(section.group);
    return RowWrite([stored = std::move(section), starts, first_starts, after_losses, spans, is_new,
                     append_ms](store::Database& tables) -> Status {
        TRY(end_watches(tables, stored.group, first_starts, append_ms));
        TRY(write_misses(tables, stored, starts, append_ms));
        TRY(write_skips(tables, stored.group, after_losses));
        TRY(write_commit(tables, stored, is_new, append_ms));
        for (const auto& [stream, partitions] : spans)
            TRY(begin_watches(tables, stored.group, stream, partitions));
        return {};
    });
}

void GroupStore::erase_offset(GroupRecord& group, log::GroupPartition at) {
    const auto gone = group.offsets.extract(at);
    if (gone.empty()) return;
    offsets_--;
    offsets_bytes_ -= gone.mapped().metadata_bytes;
}

Result<RowWrite> GroupStore::drop(const log::GroupDrop& section, std::int64_t append_ms,
                                  const std::vector<log::Leap>& leaps) {
    const auto present = groups_.find(section.group);
    if (present == groups_.end()) return make_error(Errc::not_found, "there is no group named ", section.group);
    GroupRecord& group = present->second;
    if (group.members > 0 && (section.partitions.empty() || section.term == Term()))
        return group_has_members(section.group);
    if (section.if_expired && !has_expired(group, append_ms, leaps))
        return make_error(Errc::conflict, "group ", section.group, " has not expired");
    for (const log::GroupPartition& at : section.partitions)
        erase_offset(group, at);
    if (section.partitions.empty()) {
        while (!group.offsets.empty())
            erase_offset(group, group.offsets.begin()->first);
        groups_.erase(present);
    }
    changed_.insert(section.group);
    return RowWrite([section](store::Database& tables) { return write_drop(tables, section); });
}

bool GroupStore::has_offsets_in(ObjectId stream) const {
    return std::ranges::any_of(groups_, [stream](const auto& group) {
        const auto first = group.second.offsets.lower_bound({stream, 0});
        return first != group.second.offsets.end() && first->first.stream == stream;
    });
}

RowWrite GroupStore::forget_stream(ObjectId stream) {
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
        return tables.exec(concat("DELETE FROM _group_offsets WHERE stream = ", stream.packed(),
                                  "; DELETE FROM _group_misses WHERE stream = ", stream.packed(),
                                  "; DELETE FROM _group_skips WHERE stream = ", stream.packed()));
    };
}

Status GroupStore::collect(stream::StateChanges& changes) {
    for (const std::string& name : std::exchange(changed_, {})) {
        stream::StateChange change{concat(group_prefix, name)};
        if (const auto at = groups_.find(name); at != groups_.end()) change.value = at->second.encode();
        TRY(changes.add(std::move(change)));
    }
    return {};
}

}  // namespace weir::apply
