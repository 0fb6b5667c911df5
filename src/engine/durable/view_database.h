// The writing side of view.db: its connection, the open transaction, the statements that each row commit runs, and the
// size of SQLite's log.
//
// A transaction may stay open across entries, and only commit() ends it. That also writes the applied index, so a
// reader's snapshot is always that of one entry, and the index never goes back.
//
// Owner: the apply thread.
#pragma once

#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "durable/object_store.h"
#include "durable/table_undo.h"
#include "os/disk.h"
#include "store/database.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

class ViewDatabase {
  public:
    struct Options {
        std::string dir;  // of the shard
        store::DatabaseOptions database;
        std::uint64_t disk_min_bytes = 0;        // what a copy of SQLite's log must leave free; 0: no limit
        std::uint64_t log_bytes_max = 0;         // above this, new readers wait until SQLite's log is empty
        std::function<void(bool)> hold_readers;  // is called when that wait begins or ends
    };
    // Each writes one row of a table of tables.h.
    struct Statements {
        std::unique_ptr<store::Statement> put_ends, put_rewrites, put_lost_offsets, put_journal, put_known_ids,
            put_last_event, put_bad_times, put_counters, put_view, put_unmatched, put_watermark, put_window,
            delete_window, put_undo;
    };

    ViewDatabase(Options options, os::Disk& disk) : options_(std::move(options)), disk_(disk) {}
    // Opens or creates the file and its tables. Only write_later() may come before. Errors: corrupt, io, disk_full.
    Status open();
    LogIndex index_at_start() const { return index_at_start_; }  // the last entry that the file had then
    LogIndex index() const { return index_; }                    // of the last commit

    // These work inside and outside of a transaction. Their errors are those of store::Database.
    Status exec(const std::string& sql) { return connection_->exec(sql); }
    Status run(std::string_view sql, const auto&... parameters) { return connection_->run(sql, parameters...); }
    Result<std::unique_ptr<store::Statement>> prepare(std::string_view sql) { return connection_->prepare(sql); }
    store::Database& connection() { return *connection_; }  // not for beginning or ending a transaction
    const Statements& statements() const { return statements_; }
    TableUndo& undo() { return undo_; }
    // Before many small reads: outside of a transaction, each would lock and unlock the file. Nothing has to end it.
    Status begin_reading();
    Status end_reading();

    // Keeps a change for the next begin().
    void write_later(RowWrite change) { waiting_writes_.push_back(std::move(change)); }
    bool has_waiting_writes() const { return !waiting_writes_.empty(); }
    // Opens a transaction unless one is open. It then runs the waiting changes, because they create the tables of rows.
    Status begin();
    bool in_transaction() const { return in_transaction_; }
    // Ends the transaction as of this entry. `durable` syncs it. An error rolls it back.
    Status commit(LogIndex applied, std::int64_t append_ms, bool durable);
    void rollback();  // does nothing outside of a transaction

    // These need an open transaction, and their cost does not depend on the number of rows.
    using SqlDefinitions = std::vector<std::pair<std::string, std::string>>;  // names, and their CREATE statements
    Status redefine(const SqlDefinitions& definitions);                       // the stored rows must fit them
    Status rename_table(const std::string& from, const std::string& to);      // with its index by key
    // Drops the table if it exists. A table with more than a few pages is only listed in _dropped, and keeps its name
    // until Upkeep has emptied it.
    Status drop_table(const std::string& name);
    bool take_has_dropped() { return std::exchange(has_dropped_, false); }  // since the last call

    // These need the transaction to be closed. See store::Database.
    Result<std::function<Status()>> pin_copy(const std::string& path);
    Status rewrite(std::uint64_t free_bytes, Format in_force);
    Result<bool> truncate_log();  // false: a reader is in the way
    // Rewrites the file if it lacks what the format allows: checksums from 4 on, and erasure in place from 7 on. It
    // tries once per start and format, and only corruption is an error.
    Status upgrade_file(Format in_force);

    std::uint64_t log_bytes() const { return log_bytes_; }  // of the file of SQLite's log, as of the last commit
    // No transaction is open, and the disk has room to copy SQLite's log. A slow reader may have let it grow for long.
    bool may_copy_log() const;
    Status truncate_log_at_start();  // before the first write, if the disk has room for the copy
    // Copies as much of the log as readers allow. If that is not possible now, resume_log_copy() does it later.
    void copy_log();
    void resume_log_copy();
    void hold_readers(bool hold);
    bool holds_readers() const { return holds_readers_; }
    Status let_readers_in();  // if SQLite's log can be emptied now

  private:
    Status create_tables();
    Status prepare_statements();
    bool has_room_to_grow(std::uint64_t bytes) const;
    std::uint64_t size_of(const char* name) const;  // 0: unknown, or disk space does not matter

    const Options options_;
    os::Disk& disk_;
    std::unique_ptr<store::Database> connection_;
    Statements statements_;  // after the connection, which must outlive them
    std::unique_ptr<store::Statement> put_applied_;
    std::vector<RowWrite> waiting_writes_;
    LogIndex index_at_start_, index_;
    std::uint64_t file_bytes_at_start_ = 0, log_bytes_ = 0;
    TableUndo undo_{*this};
    bool in_transaction_ = false, is_reading_ = false;
    Format tried_format_ = format_oldest;  // by upgrade_file()
    bool has_dropped_ = false;
    bool log_copy_waits_ = false;
    bool holds_readers_ = false;
};

}  // namespace weir::apply
