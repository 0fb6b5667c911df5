#include "durable/transaction_store.h"

#include "base/wire.h"
#include "durable/checkpoint.h"

#include <string>
#include <string_view>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::string_view staging_prefix = "x";

Status forget_idle_ids(store::Database& database, std::int64_t append_ms) {
    TRY(database.run("DELETE FROM _transactions WHERE is_unfinished = 0 AND changed_at < ?",
                     append_ms - log::transactional_id_kept_ms));
    return database.run(
        "DELETE FROM _transactions WHERE rowid IN (SELECT rowid FROM _transactions WHERE is_unfinished = 0 "
        "ORDER BY changed_at, rowid LIMIT max(0, (SELECT count(*) FROM _transactions) - ?))",
        log::transactional_ids_max);
}

}  // namespace

Status write_transaction(store::Database& database, log::Transaction now, std::int64_t append_ms) {
    if (!now.is_unfinished()) {
        now.partitions.clear();
        now.commits.clear();
    }
    TRY(database.run("INSERT OR REPLACE INTO _transactions VALUES (?, ?, ?, ?, ?, ?, ?, ?)", now.name,
                     now.is_unfinished(), static_cast<int>(now.state), now.producer, now.started_ms, now.timeout_ms,
                     append_ms, store::Value::of_blob(now.encode())));
    if (now.state == log::Transaction::State::empty && now.epoch == 0) return forget_idle_ids(database, append_ms);
    if (!now.is_unfinished()) return database.run("DELETE FROM _transaction_offsets WHERE name = ?", now.name);
    for (const log::GroupCommit& commit : now.commits) {
        for (const log::GroupOffset& one : commit.offsets) {
            TRY(database.run("INSERT OR IGNORE INTO _transaction_offsets VALUES (?, ?, ?, ?)", now.name, commit.group,
                             one.at.stream.packed(), one.at.partition));
        }
    }
    return {};
}

Status StagingStore::recover(stream::StateReader& state) {
    return scan_state(state, staging_prefix, [this](std::string_view, std::string_view value) -> Status {
        table_.restore(TRY(log::StagedTransaction::decode(value)));
        return {};
    });
}

Status StagingStore::take(const log::StagingStep& step, bool writes_rows) {
    TRY(table_.take(step));
    changed_.insert(step.producer);
    if (writes_rows) unwritten_.insert(step.producer);
    return {};
}

Status StagingStore::write_rows(store::Database& database, ShardId shard) {
    for (const std::int64_t producer : std::exchange(unwritten_, {})) {
        const log::StagedTransaction* one = table_.find(producer);
        if (one == nullptr) {
            TRY(database.run("DELETE FROM _staged WHERE producer = ?", producer));
            continue;
        }
        TRY(database.run("INSERT OR REPLACE INTO _staged VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", producer, one->name,
                         shard.value, one->started_ms, one->is_committing, one->has_offsets, one->records, one->bytes,
                         store::Value::of_blob(one->encode())));
    }
    return {};
}

Status StagingStore::collect(stream::StateChanges& changes) {
    for (const std::int64_t producer : std::exchange(changed_, {})) {
        stream::StateChange change{std::string(staging_prefix).append(bytes_of(be64(producer)))};
        if (const log::StagedTransaction* one = table_.find(producer)) change.value = one->encode();
        TRY(changes.add(std::move(change)));
    }
    return {};
}

}  // namespace weir::apply
