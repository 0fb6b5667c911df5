// Kafka's transactions (log/transactions.h), as the entries so far have them.
//
// The coordinator decides everything about a transactional id, so those are only rows of view.db. What a shard has
// staged is also in the checkpoint:
//
//   "x" producer(8, big):  log::StagedTransaction
//
// Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "log/staging.h"
#include "store/database.h"
#include "stream/state_drafts.h"
#include "stream/state_store.h"

#include <cstdint>
#include <set>

namespace weir::apply {

// `state`: log::Transaction::State. `record`: log::Transaction, or log::StagedTransaction. _transaction_offsets: the
// offsets that unfinished transactions will commit.
constexpr const char* transaction_tables_ddl = R"sql(
CREATE TABLE IF NOT EXISTS _transactions(name TEXT PRIMARY KEY, is_unfinished INTEGER NOT NULL, state INTEGER NOT NULL,
  producer INTEGER NOT NULL, started_at INTEGER NOT NULL, timeout INTEGER NOT NULL, changed_at INTEGER NOT NULL,
  record BLOB NOT NULL);
CREATE INDEX IF NOT EXISTS _transactions_by_age ON _transactions(is_unfinished, changed_at);
CREATE TABLE IF NOT EXISTS _transaction_offsets(name TEXT NOT NULL, group_name TEXT NOT NULL, stream INTEGER NOT NULL,
  partition INTEGER NOT NULL, PRIMARY KEY (name, group_name, stream, partition)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _staged(producer INTEGER PRIMARY KEY, name TEXT NOT NULL, shard INTEGER NOT NULL,
  started_at INTEGER NOT NULL, is_committing INTEGER NOT NULL, has_offsets INTEGER NOT NULL, records INTEGER NOT NULL,
  bytes INTEGER NOT NULL, record BLOB NOT NULL);
)sql";

// log::staging_stream, made by the first entry that stages a batch.
constexpr const char* staging_statement = "CREATE STREAM staged_transactions (id TEXT) PARTITIONS 64 RETAIN FOREVER";
static_assert(log::staging_lanes == 64);

// A new id also makes old ones go.
Status write_transaction(store::Database& database, log::Transaction now, std::int64_t append_ms);

class StagingStore {
  public:
    Status recover(stream::StateReader& state);  // errors: corrupt, io
    const log::Staging& table() const { return table_; }
    // As log::Staging::take(). `writes_rows`: view.db does not have this entry yet.
    Status take(const log::StagingStep& step, bool writes_rows);
    Status write_rows(store::Database& database, ShardId shard);
    Status collect(stream::StateChanges& changes);  // for a checkpoint: what changed since the last one

  private:
    log::Staging table_;
    std::set<std::int64_t> unwritten_, changed_;  // producers: since the last row commit, and the last checkpoint
};

}  // namespace weir::apply
