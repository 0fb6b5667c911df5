// The keys that DELETE has taken out of a table, while their changes are still in its files.
//
// A DELETE by whole keys is one entry. It removes the rows, and lists each key in _erased_keys with the ends
// that the partitions have then. So a row that is inserted again stays. Readers hide the listed changes. A *round*
// later seals the partitions, and each node rewrites its segments for all these keys at once. The purge then removes
// the keys from the list. _erased_from has the definition by which a key was made, because an ALTER may come between.
//
// A DELETE in a transaction or with RETURNING writes tombstones. Their entry lists each key with the offset of its
// tombstone, so readers still get that. The round takes it too, unless a consumer group reads the table. A COMMIT
// cannot wait for a build, so a table that a build needs stays in the open round until that is live.
//
//   ends   offset i64, for each partition
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "log/hidden_records.h"
#include "log/objects.h"
#include "log/offset_range.h"
#include "record/stream.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace weir::apply {

// Tables of view.db. `key` is a `_k`. `idx` is the entry of the DELETE, or for a tombstone that of its round.
constexpr const char* erased_keys_ddl = R"sql(
CREATE TABLE IF NOT EXISTS _erased_keys(stream INTEGER NOT NULL, idx INTEGER NOT NULL, key BLOB NOT NULL,
  version INTEGER NOT NULL, ends BLOB NOT NULL, PRIMARY KEY (stream, idx, key)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _erased_from(stream INTEGER NOT NULL, version INTEGER NOT NULL, statement TEXT NOT NULL,
  PRIMARY KEY (stream, version)) WITHOUT ROWID;
)sql";

constexpr const char* erasure_round_kind_name = "erasure_round";
// The leader closes a round after this time, and apply closes it at this many keys, which each reader has to load.
constexpr std::int64_t erasure_round_ms = 15'000;
constexpr std::size_t round_keys_max = 10'000;
constexpr std::size_t waiting_keys_max = 1'000'000;  // of a round that waits for a build
constexpr std::int64_t open_round_idx = INT64_MAX;   // of a tombstone whose round has no entry yet

// The one catalog object of its kind in a shard.
struct ErasureRound {
    LogIndex last_deletion = {};  // that shares a round
    LogIndex closed_at = {};      // the entry that closed the last round
    // Of the open round:
    std::set<ObjectId> tables = {};
    std::size_t keys = 0;
    std::int64_t since_ms = 0;
    LogIndex erased_before = {};  // the last entry that the purge could already work on when this round was opened

    bool is_open() const { return !tables.empty(); }
    static ErasureRound of(const ObjectMap& objects);
    log::ObjectPut put() const;
};

// Runs a query over view.db.
using SelectRows =
    std::function<Status(const std::string& sql, const std::function<void(const std::vector<store::Value>&)>& on_row)>;
using HiddenChanges = std::map<PartitionNo, std::shared_ptr<const log::HiddenRecords>>;
// Returns the changes that the DELETEs up to the entry `through` have hidden. Errors: corrupt, and those of `select`.
Result<HiddenChanges> read_hidden_changes(const SelectRows& select, ObjectId table,
                                          LogIndex through = LogIndex(INT64_MAX));

// Gives the `_k` and the offset of each tombstone among these offsets of a table's batch. Errors: corrupt, and those
// of `on_tombstone`.
Status find_tombstones(const record::Stream& table, std::string_view batch, log::OffsetRange offsets,
                       const std::function<Status(std::string_view key, std::int64_t offset)>& on_tombstone);

}  // namespace weir::apply
