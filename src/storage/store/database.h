// SQLite, the writing side: one connection, one thread. WAL mode; NORMAL between checkpoints, FULL for the commit that
// a checkpoint rests on. Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "store/value.h"

#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace weir::store {

// A prepared statement. Parameters count from 1, columns from 0. Text handed to bind must live until step().
class Statement {
  public:
    virtual ~Statement() = default;
    virtual void bind(int parameter, const Value& value) = 0;
    // True: a row; false: done (and reset). Errors: io, disk_full, corrupt, invalid_argument.
    virtual Result<bool> step() = 0;
    virtual Value column(int index) const = 0;  // valid until the next step or reset
    virtual int columns() const = 0;
    virtual void reset() = 0;

    // Binds ?1, ?2, ... to integers, doubles, texts or Values, and steps once.
    Status run(const auto&... parameters) {
        int number = 0;
        (bind(++number, as_value(parameters)), ...);
        TRY(step());
        return {};
    }

  private:
    static Value as_value(const Value& value) { return value; }
    static Value as_value(std::string_view text) { return Value::of(text); }
    static Value as_value(double real) { return Value::of(real); }
    static Value as_value(std::integral auto integer) { return Value::of(static_cast<std::int64_t>(integer)); }
};

struct DatabaseOptions {
    std::string vfs;         // SQLite VFS name; empty: the operating system's. Simulation has its own
    bool exclusive = false;  // locking_mode=EXCLUSIVE: no shared memory file (simulation)
    int cache_kib = 8192;
    // Is called when a commit or a checkpoint finds no room on the disk, and returns once another try may be worth it.
    // False, or none: it fails.
    std::function<bool()> wait_for_disk_space = {};
};

class Database {
  public:
    // Opens or makes the file. Errors: corrupt (not a database), io, disk_full.
    static Result<std::unique_ptr<Database>> open(const std::string& path, const DatabaseOptions& options);
    virtual ~Database() = default;
    virtual Status exec(const std::string& sql) = 0;  // DDL and friends; several statements
    virtual Result<std::unique_ptr<Statement>> prepare(std::string_view sql) = 0;
    Status run(std::string_view sql, const auto&... parameters) { return TRY(prepare(sql))->run(parameters...); }
    // Returns the first value of the first row, or 0 without a row.
    Result<std::int64_t> integer(std::string_view sql, const auto&... parameters) {
        const std::unique_ptr<Statement> statement = TRY(prepare(sql));
        TRY(statement->run(parameters...));
        return statement->column(0).integer;
    }
    virtual Status begin() = 0;  // IMMEDIATE
    // `durable`: synchronous=FULL for this commit (syncs SQLite's log whatever readers do). After an error the
    // transaction is rolled back. Errors: disk_full, io.
    virtual Status commit(bool durable) = 0;
    virtual void rollback() = 0;
    // wal_checkpoint(PASSIVE): never waits for readers. Returns bytes of SQLite's log afterwards.
    virtual Result<std::uint64_t> checkpoint_passive() = 0;
    // wal_checkpoint(TRUNCATE) without waiting for anybody. True: all is in the database and the log is empty. False:
    // somebody reads or checkpoints; what could be copied was, and the log keeps its size. Outside of a transaction and
    // with no statement half stepped. Errors: conflict (inside of one), io, disk_full.
    virtual Result<bool> checkpoint_truncate() = 0;
    // By how much the database's file grows when all of SQLite's log is copied into it. 0 where nobody waits for room.
    virtual std::uint64_t growth_bytes() const = 0;
    // How many pages were not in SQLite's cache since the last call.
    virtual std::uint64_t take_cache_misses() = 0;
    // Pins the database as of its last commit. The function that is returned writes that state to the new file `path`,
    // without a sync. It may run on another thread, beside later commits; until it is destroyed, SQLite's log cannot be
    // reset. Errors of both: io, disk_full, corrupt.
    virtual Result<std::function<Status()>> pin_copy(const std::string& path) = 0;
    // Whether its pages have checksums (checked_vfs.cc). Reads check them if so.
    virtual bool has_checksums() const = 0;
    // Writes the whole database again through SQLite's log, with checksums and without the bytes of deleted rows.
    // Version 0.2 must not write to it afterwards. Outside of a transaction. Errors: io, corrupt; disk_full if it needs
    // more than `free_bytes`.
    virtual Status rewrite(std::uint64_t free_bytes) = 0;
    // As rewrite(). From then on the file can_shrink() and erases_in_place(), and version 0.5 must not write to it.
    virtual Status rewrite_for_erasure(std::uint64_t free_bytes) = 0;
    virtual bool can_shrink() const = 0;  // by PRAGMA incremental_vacuum
    // Whether the file has no bytes of deleted rows once SQLite's log is empty. That ends when it reaches 128 GiB.
    virtual bool erases_in_place() const = 0;
    static std::string engine_version();  // "3.40.1"
};

// "name" with double quotes doubled, and 'text' with single quotes doubled: for generated SQL.
std::string quote_name(std::string_view name);
std::string quote_text(std::string_view text);

}  // namespace weir::store
