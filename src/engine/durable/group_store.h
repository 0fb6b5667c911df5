// The consumer groups of a shard (log/groups.h), as the entries so far have them. view.db has their members and
// offsets, and everybody reads them there. The checkpoint has what apply needs to decide: sizes and times.
//
//   "g" name:  changed_at i64 | members u32 | their bytes u64 | {stream u64 | partition i32 | committed_at i64 |
//              bytes of metadata u32}...
//
// Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "durable/object_store.h"
#include "log/entry.h"
#include "store/database.h"
#include "stream/state_drafts.h"
#include "stream/state_store.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// _groups.changed_at: append time of the last generation. _group_owners: which member was assigned which partition.
// A group of the consumer protocol has its rows in these tables too, and also in _consumer_groups and
// _consumer_members, whose `state` is an encoded log::ConsumerMember.
// _group_misses: counts the records that were removed before a group read them, and that its commits have since
// skipped. A count expires at the append time `until`. An assigned partition without a commit is "watched" once the
// group commits in another partition of the stream: `records` is then the negated end offset of the partition at that
// time, and `until` is INT64_MAX.
// _group_skips: where the group went on when its commits last passed the start of a partition. The stored records below
// that offset were skipped.
constexpr const char* group_tables_ddl = R"sql(
CREATE TABLE IF NOT EXISTS _groups(name TEXT PRIMARY KEY, generation INTEGER NOT NULL, protocol_type TEXT NOT NULL,
  protocol TEXT NOT NULL, leader TEXT NOT NULL, members INTEGER NOT NULL, changed_at INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _group_members(name TEXT NOT NULL, member TEXT NOT NULL, instance_id TEXT NOT NULL,
  client_id TEXT NOT NULL, host TEXT NOT NULL, session_timeout INTEGER NOT NULL, rebalance_timeout INTEGER NOT NULL,
  metadata BLOB, assignment BLOB, PRIMARY KEY (name, member));
CREATE TABLE IF NOT EXISTS _group_owners(name TEXT NOT NULL, stream INTEGER NOT NULL, partition INTEGER NOT NULL,
  member TEXT NOT NULL, PRIMARY KEY (name, stream, partition)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _group_offsets(name TEXT NOT NULL, stream INTEGER NOT NULL, partition INTEGER NOT NULL,
  committed INTEGER NOT NULL, leader_epoch INTEGER NOT NULL, metadata BLOB, committed_at INTEGER NOT NULL,
  PRIMARY KEY (name, stream, partition)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _group_misses(name TEXT NOT NULL, stream INTEGER NOT NULL, partition INTEGER NOT NULL,
  records INTEGER NOT NULL, until INTEGER NOT NULL, PRIMARY KEY (name, stream, partition)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _group_skips(name TEXT NOT NULL, stream INTEGER NOT NULL, partition INTEGER NOT NULL,
  below INTEGER NOT NULL, PRIMARY KEY (name, stream, partition)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _consumer_groups(name TEXT PRIMARY KEY) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _consumer_members(name TEXT NOT NULL, member TEXT NOT NULL, epoch INTEGER NOT NULL,
  state BLOB NOT NULL, PRIMARY KEY (name, member));
)sql";

struct GroupRecord {
    struct Commit {
        std::int64_t at_ms = 0;
        std::uint32_t metadata_bytes = 0;
        bool is_copied = false;  // see log::copied_offset_epoch; stored as the highest bit of metadata_bytes
    };
    std::int64_t changed_at_ms = 0;
    std::uint32_t members = 0;
    std::uint64_t members_bytes = 0;
    std::map<log::GroupPartition, Commit> offsets = {};
    std::string encode() const;
    static Result<GroupRecord> decode(std::string_view bytes);  // errors: corrupt
};

struct PartitionSpan {
    std::int64_t lost_below = 0;  // the first stored offset if older ones were lost, and otherwise 0
    std::int64_t end = 0;
    bool counts_skips = false;  // from format 10 on
};
// Returns the span of each partition of a stream, or no spans if the stream is on another shard. A null function means
// that the group's offsets are moved on purpose, so no records count as missed.
using SpansOf = std::function<std::vector<PartitionSpan>(ObjectId stream)>;

class GroupStore {
  public:
    Status recover(stream::StateReader& state);  // errors: corrupt, io
    // Their errors are answers: too_large, conflict (the group has members, or has not expired), not_found.
    Result<RowWrite> put(const log::GroupGeneration& section, std::int64_t append_ms);
    Result<RowWrite> put_epoch(const log::GroupEpoch& section, std::int64_t append_ms);
    Result<RowWrite> commit(log::GroupCommit section, std::int64_t append_ms, const SpansOf& spans_of = {});
    // The two halves of commit(), for a transaction.
    Status check_room_for(const log::GroupCommit& section) const;
    RowWrite put_offsets(log::GroupCommit section, std::int64_t append_ms, const SpansOf& spans_of = {});
    Result<RowWrite> drop(const log::GroupDrop& section, std::int64_t append_ms, const std::vector<log::Leap>& leaps);
    RowWrite forget_stream(ObjectId stream);        // empty: no group had offsets in it
    Status collect(stream::StateChanges& changes);  // for a checkpoint: what changed since the last one
    bool has_offsets_in(ObjectId stream) const;

  private:
    Status check_room_for(const std::string& name) const;
    Status set_members(const std::string& name, std::size_t count, std::size_t bytes, std::int64_t append_ms);
    void erase_offset(GroupRecord& group, log::GroupPartition at);

    std::map<std::string, GroupRecord> groups_;
    std::size_t members_bytes_ = 0, offsets_ = 0, offsets_bytes_ = 0;  // of all groups
    std::set<std::string> changed_;                                    // since the last checkpoint
};

}  // namespace weir::apply
