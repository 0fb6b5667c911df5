#include "apply/transaction_store.h"

#include "base/wire.h"

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::string_view staging_prefix = "x";

store::Value whole_number(std::int64_t value) {
    return store::Value::of(value);
}

Status run_once(store::Database& database, const char* sql, std::initializer_list<store::Value> parameters) {
    const auto statement = TRY(database.prepare(sql));
    int place = 0;
    for (const store::Value& value : parameters)
        statement->bind(++place, value);
    TRY(statement->step());
    return {};
}

Status forget_idle_ids(store::Database& database, std::int64_t append_ms) {
    TRY(run_once(database, "DELETE FROM _transactions WHERE is_unfinished = 0 AND changed_at < ?",
                 {whole_number(append_ms - log::transactional_id_kept_ms)}));
    return run_once(database,
                    "DELETE FROM _transactions WHERE rowid IN (SELECT rowid FROM _transactions WHERE is_unfinished = 0 "
                    "ORDER BY changed_at, rowid LIMIT max(0, (SELECT count(*) FROM _transactions) - ?))",
                    {whole_number(log::transactional_ids_max)});
}

}  // namespace

Status write_transaction(store::Database& database, log::Transaction now, std::int64_t append_ms) {
    if (!now.is_unfinished()) {
        now.partitions.clear();
        now.commits.clear();
    }
    const store::Value name = store::Value::of(std::string_view(now.name));
    TRY(run_once(database, "INSERT OR REPLACE INTO _transactions VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
                 {name, whole_number(now.is_unfinished() ? 1 : 0), whole_number(static_cast<std::int64_t>(now.state)),
                  whole_number(now.producer), whole_number(now.started_ms), whole_number(now.timeout_ms),
                  whole_number(append_ms), store::Value::of_blob(now.encode())}));
    if (now.state == log::Transaction::State::empty && now.epoch == 0) return forget_idle_ids(database, append_ms);
    if (!now.is_unfinished()) return run_once(database, "DELETE FROM _transaction_offsets WHERE name = ?", {name});
    for (const log::GroupCommit& commit : now.commits) {
        for (const log::GroupOffset& one : commit.offsets) {
            TRY(run_once(
                database, "INSERT OR IGNORE INTO _transaction_offsets VALUES (?, ?, ?, ?)",
                {name, store::Value::of(std::string_view(commit.group)),
                 whole_number(static_cast<std::int64_t>(one.at.stream.packed())), whole_number(one.at.partition)}));
        }
    }
    return {};
}

Status StagingStore::recover(stream::StateReader& state) {
    Status status;
    TRY(state.scan(staging_prefix, [&](std::string_view, std::string_view value) {
        Result<log::StagedTransaction> one = log::StagedTransaction::decode(value);
        if (one)
            table_.restore(std::move(one).value());
        else
            status = std::move(one).error();
        return status.has_value();
    }));
    return status;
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
            TRY(run_once(database, "DELETE FROM _staged WHERE producer = ?", {whole_number(producer)}));
            continue;
        }
        TRY(run_once(database, "INSERT OR REPLACE INTO _staged VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
                     {whole_number(producer), store::Value::of(std::string_view(one->name)), whole_number(shard.value),
                      whole_number(one->started_ms), whole_number(one->is_committing ? 1 : 0),
                      whole_number(one->has_offsets ? 1 : 0), whole_number(one->records), whole_number(one->bytes),
                      store::Value::of_blob(one->encode())}));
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
