#include "store/database.h"

#include "base/check.h"
#include "base/encodings.h"
#include "base/reason.h"
#include "store/detail/sqlite.h"
#include "store/detail/vfs.h"
#include "store/functions.h"

#include <algorithm>
#include <optional>

namespace weir::store {

namespace {

using detail::Connection;
using detail::error_of;
using detail::Prepared;

constexpr int busy_timeout_ms = 5'000;                  // for recovery after a crash beside a reader that does the same
constexpr const char* journal_size_limit = "67108864";  // a log that once grew is cut to 64 MiB when it is reset

class SqliteStatement final : public Statement {
  public:
    SqliteStatement(sqlite3* db, Prepared statement) : db_(db), statement_(std::move(statement)) {}

    void bind(int parameter, const Value& value) override {
        // A statement that was stepped and not reset refuses to bind; that is the caller's mistake.
        CHECK(detail::bind_value(statement_.get(), parameter, value) == SQLITE_OK);
    }

    Result<bool> step() override {
        const int code = sqlite3_step(statement_.get());
        if (code == SQLITE_ROW) return true;
        Result<bool> has_row = false;
        if (code != SQLITE_DONE) has_row = error_of(db_, code, "step");
        sqlite3_reset(statement_.get());
        return has_row;
    }

    Value column(int index) const override { return detail::value_of(sqlite3_column_value(statement_.get(), index)); }
    int columns() const override { return sqlite3_column_count(statement_.get()); }
    void reset() override { sqlite3_reset(statement_.get()); }

  private:
    sqlite3* db_;
    Prepared statement_;
};

void write_checksums(sqlite3* db) {
    CHECK(sqlite3_file_control(db, "main", detail::control_write_checksums, nullptr) == SQLITE_OK);
}

void set_zeroes_unused(sqlite3* db, bool is_on) {
    CHECK(sqlite3_file_control(db, "main", detail::control_zero_unused, &is_on) == SQLITE_OK);
}

Status write_copy(sqlite3* source, const std::string& path, const std::string& vfs, bool has_checksums, bool erases) {
    const Connection target = TRY(detail::open_connection(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, vfs));
    TRY(detail::execute(target.get(),
                        "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF"));
    if (has_checksums) write_checksums(target.get());
    set_zeroes_unused(target.get(), erases);  // pages from the log still have their old bytes
    sqlite3_backup* backup = sqlite3_backup_init(target.get(), "main", source, "main");
    if (backup == nullptr) return error_of(target.get(), sqlite3_errcode(target.get()), "copy to " + path);
    const int code = sqlite3_backup_step(backup, -1);
    sqlite3_backup_finish(backup);
    if (code == SQLITE_CORRUPT || code == SQLITE_IOERR_SHORT_READ) {
        const char* const what = code == SQLITE_CORRUPT ? ": a page fails its checksum" : "-wal was deleted or cut";
        const char* const file = sqlite3_db_filename(source, "main");
        return with_reason(Reason::bad_file, make_error(Errc::corrupt, file, what), file);
    }
    return code == SQLITE_DONE ? Status() : Status(error_of(target.get(), code, "copy to " + path));
}

class SqliteDatabase final : public Database {
  public:
    Status set_up(const std::string& path, const DatabaseOptions& options) {
        plain_vfs_ = detail::checked_vfs(options.vfs);
        if (options.wait_for_disk_space) vfs_.emplace(plain_vfs_->name, options.wait_for_disk_space);
        db_ = TRY(detail::open_connection(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
                                          vfs_ ? vfs_->name : plain_vfs_->name));
        sqlite3* db = db_.get();
        is_exclusive_ = options.exclusive;
        sqlite3_busy_timeout(db, busy_timeout_ms);
        sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, nullptr);
        sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DDL, 0, nullptr);
        // Before the first access: only then does WAL do without shared memory.
        if (options.exclusive) TRY(detail::execute(db, "PRAGMA locking_mode=EXCLUSIVE"));
        Prepared mode = TRY(detail::prepare_own(db, "PRAGMA journal_mode=WAL"));
        const int code = sqlite3_step(mode.get());
        if (code != SQLITE_ROW) return error_of(db, code, "journal_mode=WAL");
        if (detail::value_of(sqlite3_column_value(mode.get(), 0)).text != "wal") {
            return Error{Errc::io, "SQLite cannot keep a write-ahead log here (journal_mode=WAL was refused)"};
        }
        mode.reset();
        TRY(detail::execute(db,
                            concat("PRAGMA synchronous=NORMAL; PRAGMA wal_autocheckpoint=0; PRAGMA secure_delete=OFF;"
                                   "PRAGMA mmap_size=0; PRAGMA temp_store=MEMORY; PRAGMA trusted_schema=OFF;"
                                   "PRAGMA cache_size=-",
                                   options.cache_kib, "; PRAGMA journal_size_limit=", journal_size_limit)));
        // The first page is read here, so that what is not a database says so now.
        TRY(detail::execute(db, "SELECT count(*) FROM sqlite_schema"));
        int reserve_bytes = -1;  // only asks
        sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserve_bytes);
        has_checksums_ = reserve_bytes > 0;
        if (has_checksums_) write_checksums(db);
        Prepared page_size = TRY(detail::prepare_own(db, "PRAGMA page_size"));
        if (sqlite3_step(page_size.get()) == SQLITE_ROW) {
            page_bytes_ = static_cast<std::uint64_t>(sqlite3_column_int64(page_size.get(), 0));
        }
        page_size.reset();  // while a statement runs, no function takes the place of SQLite's own
        look_at_file();
        TRY(follow_header());
        return register_functions(db, nullptr);
    }

    Status exec(const std::string& sql) override { return detail::execute(db_.get(), sql); }

    Result<std::unique_ptr<Statement>> prepare(std::string_view sql) override {
        Prepared statement = TRY(detail::prepare_own(db_.get(), sql));
        return std::unique_ptr<Statement>(std::make_unique<SqliteStatement>(db_.get(), std::move(statement)));
    }

    Status begin() override { return detail::execute(db_.get(), "BEGIN IMMEDIATE"); }

    Status commit(bool durable) override {
        Status done = follow_size();
        if (done) done = detail::execute(db_.get(), "COMMIT");
        if (!done) rollback();
        return done && durable ? sync_log() : done;
    }

    void rollback() override {
        // Some errors have rolled back already; a rollback that fails leaves nothing to do but to close.
        if (sqlite3_get_autocommit(db_.get()) == 0) (void)detail::execute(db_.get(), "ROLLBACK");
    }

    Result<std::uint64_t> checkpoint_passive() override {
        int frames = 0;
        int copied = 0;
        const int code = sqlite3_wal_checkpoint_v2(db_.get(), "main", SQLITE_CHECKPOINT_PASSIVE, &frames, &copied);
        // BUSY: somebody else is checkpointing. Passive means that this is no trouble.
        if (code != SQLITE_OK && (code & 0xff) != SQLITE_BUSY) return error_of(db_.get(), code, "checkpoint");
        look_at_file();
        constexpr std::uint64_t log_header_bytes = 32;
        constexpr std::uint64_t frame_header_bytes = 24;
        if (frames <= 0) return std::uint64_t{0};
        return log_header_bytes + static_cast<std::uint64_t>(frames) * (frame_header_bytes + page_bytes_);
    }

    Result<bool> checkpoint_truncate() override {
        sqlite3* db = db_.get();
        // The busy handler would have this connection's thread sleep until the readers are gone.
        sqlite3_busy_timeout(db, 0);
        const int code = sqlite3_wal_checkpoint_v2(db, "main", SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr);
        Result<bool> emptied = code == SQLITE_OK;
        if (code != SQLITE_OK && (code & 0xff) != SQLITE_BUSY) emptied = error_of(db, code, "checkpoint");
        sqlite3_busy_timeout(db, busy_timeout_ms);
        look_at_file();
        return emptied;
    }

    std::uint64_t take_cache_misses() override {
        int count = 0, highest = 0;
        sqlite3_db_status(db_.get(), SQLITE_DBSTATUS_CACHE_MISS, &count, &highest, /*resetFlg=*/1);
        return static_cast<std::uint32_t>(count);
    }

    std::uint64_t growth_bytes() const override {
        const std::uint64_t bytes = vfs_ ? vfs_->database_pages * page_bytes_ : 0;
        return bytes - std::min(bytes, file_bytes_);
    }

    Result<std::function<Status()>> pin_copy(const std::string& path) override {
        if (is_exclusive_) {  // there can be no second connection
            TRY(write_copy(db_.get(), path, plain_vfs_->name, has_checksums_, erases_));
            return std::function<Status()>([] { return Status(); });
        }
        // Through SQLite, because closing any other descriptor of the file would release this process's locks on it.
        Connection opened = TRY(
            detail::open_connection(sqlite3_db_filename(db_.get(), "main"), SQLITE_OPEN_READONLY, plain_vfs_->name));
        const std::shared_ptr<sqlite3> reader(opened.release(),
                                              [vfs = plain_vfs_](sqlite3* db) { sqlite3_close_v2(db); });
        sqlite3_busy_timeout(reader.get(), busy_timeout_ms);
        TRY(detail::execute(reader.get(), "BEGIN; SELECT count(*) FROM sqlite_schema"));
        return std::function<Status()>(
            [reader, path, vfs = plain_vfs_, has_checksums = has_checksums_, erases = erases_] {
                return write_copy(reader.get(), path, vfs->name, has_checksums, erases);
            });
    }

    bool has_checksums() const override { return has_checksums_; }

    Status rewrite(std::uint64_t free_bytes) override {
        sqlite3* db = db_.get();
        // A temporary file, the log, and growth.
        if (free_bytes / 3 < file_bytes_ + growth_bytes())
            return Error{Errc::disk_full, "the disk needs room for three times the database"};
        int reserve_bytes = detail::checksum_reserve_bytes;
        sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserve_bytes);
        Status done = detail::execute(db, "PRAGMA temp_store=FILE; VACUUM");
        // All frames that the log had before are superseded, so no checkpoint writes a page without the room.
        has_checksums_ = has_checksums_ || done.has_value();
        if (has_checksums_) write_checksums(db);
        TRY(detail::execute(db, "PRAGMA temp_store=MEMORY"));
        return done;
    }

    Status rewrite_for_erasure(std::uint64_t free_bytes) override {
        TRY(exec("PRAGMA secure_delete=ON; PRAGMA auto_vacuum=INCREMENTAL"));
        Status done = rewrite(free_bytes);
        if (!done && !can_shrink_) TRY(exec("PRAGMA auto_vacuum=NONE"));  // or a later rewrite() would switch it on
        TRY(follow_header());
        return done;
    }

    bool can_shrink() const override { return can_shrink_; }
    bool erases_in_place() const override { return erases_; }

  private:
    // Reads from the file's header what it supports. auto_vacuum is on once rewrite_for_erasure() has committed. An
    // application_id other than 0 means that the file has since been too large to erase in place.
    Status follow_header() {
        can_shrink_ = has_checksums_ && TRY(integer("PRAGMA auto_vacuum")) != 0;
        erases_ = can_shrink_ && TRY(integer("PRAGMA application_id")) == 0;
        TRY(exec(erases_ ? "PRAGMA secure_delete=ON" : "PRAGMA secure_delete=OFF"));
        set_zeroes_unused(db_.get(), erases_);
        return follow_size();
    }

    // Tells the VFS the page count, and stops erasing in place at zeroed_pages_max. It runs before each commit, because
    // in a larger file checked_vfs.cc could mistake an overflow page for a B-tree page.
    Status follow_size() {
        if (!can_shrink_) return {};
        std::int64_t pages = TRY(integer("PRAGMA page_count"));
        CHECK(sqlite3_file_control(db_.get(), "main", detail::control_committed_pages, &pages) == SQLITE_OK);
        if (!erases_ || pages < detail::zeroed_pages_max) return {};
        erases_ = false;
        set_zeroes_unused(db_.get(), false);
        return exec("PRAGMA application_id=1");
    }

    // Only checkpoints change its size.
    void look_at_file() {
        sqlite3_file* file = nullptr;
        sqlite3_int64 bytes = 0;
        const bool is_open = sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK;
        if (is_open && file->pMethods->xFileSize(file, &bytes) == SQLITE_OK)
            file_bytes_ = static_cast<std::uint64_t>(bytes);
    }

    // What synchronous=FULL adds to a commit in WAL mode is one sync of the log. The pragma may not change inside a
    // transaction, and callers know only at its end what they want: so the log's file is synced after the COMMIT.
    // Until that returns, readers may see what a power cut could still take away; they re-read after a restart.
    Status sync_log() {
        sqlite3_file* log = nullptr;
        const int found = sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_JOURNAL_POINTER, &log);
        if (found != SQLITE_OK) return error_of(db_.get(), found, "find the log");
        if (log == nullptr || log->pMethods == nullptr) return {};  // nothing was ever written
        const int code = log->pMethods->xSync(log, SQLITE_SYNC_NORMAL);
        if (code == SQLITE_OK) return {};
        Error error = error_of(db_.get(), code, "sync the log");
        error.code = (code & 0xff) == SQLITE_FULL ? Errc::disk_full : Errc::io;
        return error;
    }

    std::shared_ptr<const detail::WrappingVfs> plain_vfs_;  // does not wait for room
    std::optional<detail::PatientVfs> vfs_;                 // none: nobody waits for room
    Connection db_;
    bool is_exclusive_ = false, has_checksums_ = false, can_shrink_ = false, erases_ = false;
    std::uint64_t page_bytes_ = 4096;
    std::uint64_t file_bytes_ = 0;
};

}  // namespace

Result<std::unique_ptr<Database>> Database::open(const std::string& path, const DatabaseOptions& options) {
    auto database = std::make_unique<SqliteDatabase>();
    TRY(database->set_up(path, options));
    return std::unique_ptr<Database>(std::move(database));
}

std::string Database::engine_version() {
    return sqlite3_libversion();
}

std::string quote_name(std::string_view name) {
    return in_sql_quotes(name, '"');
}
std::string quote_text(std::string_view text) {
    return in_sql_quotes(text, '\'');
}

}  // namespace weir::store
