#include "durable/view_database.h"

#include "base/check.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "base/wire.h"
#include "definitions/erased_keys.h"
#include "definitions/indexes.h"
#include "definitions/resent.h"
#include "definitions/tables.h"
#include "durable/activity_tables.h"
#include "durable/field_sampler.h"
#include "durable/group_store.h"
#include "durable/lost_offsets.h"
#include "durable/transaction_store.h"
#include "obs/log.h"

#include <algorithm>
#include <array>
#include <cstring>

namespace weir::apply {
namespace {

// SQLite reads a page that the end of its file cuts in two as if zeros stood behind the cut, and answers with them. A
// page that is not there at all it takes from its log, or says that it is gone.
Status cut_to_whole_pages(os::Disk& disk, const std::string& path) {
    constexpr std::uint64_t page_bytes_at = 16;
    auto file = disk.open(path, os::OpenMode::write);
    if (!file) return file.error().code == Errc::not_found ? Status() : Status(file.error());
    be16 stored;
    std::array<char, sizeof stored> bytes{};
    if (TRY(file.value()->read_at(page_bytes_at, bytes)) < bytes.size()) return {};
    std::memcpy(&stored, bytes.data(), sizeof stored);
    const std::uint64_t page_bytes = stored == 1 ? 65'536 : static_cast<std::uint16_t>(std::int16_t{stored});
    const std::uint64_t size = TRY(file.value()->size());
    if (page_bytes == 0 || size % page_bytes == 0) return {};
    obs::log(obs::Level::error, "database_cut_short", {{"file", path}, {"bytes", std::to_string(size)}});
    return file.value()->truncate(size - size % page_bytes);
}

}  // namespace

Status ViewDatabase::open() {
    CHECK(connection_ == nullptr);
    const std::string path = options_.dir + "/view.db";
    TRY(cut_to_whole_pages(disk_, path));
    file_bytes_at_start_ = size_of("/view.db");  // later, closing the file would release SQLite's locks on it
    store::DatabaseOptions database = options_.database;
    if (database.wait_for_disk_space) {
        database.wait_for_disk_space = [this] {
            hold_readers(false);  // the log cannot be emptied before there is room
            return options_.database.wait_for_disk_space();
        };
    }
    connection_ = TRY(store::Database::open(path, database));
    TRY(create_tables());
    log_bytes_ = size_of("/view.db-wal");
    auto read = TRY(prepare("SELECT idx FROM _applied"));
    if (TRY(read->step())) index_ = index_at_start_ = LogIndex(static_cast<std::uint64_t>(read->column(0).integer));
    read.reset();
    return prepare_statements();
}

Status ViewDatabase::create_tables() {
    for (const char* ddl : {tables_ddl, group_tables_ddl, transaction_tables_ddl, resent_ddl, activity_ddl, fields_ddl,
                            lost_offsets_ddl, indexes_ddl, erased_keys_ddl})
        TRY(exec(ddl));
    auto read = TRY(prepare("PRAGMA user_version"));
    const bool has_version = TRY(read->step()) && read->column(0).integer == tables_version;
    read.reset();
    // Setting the version always writes, which would fail on a full disk.
    return has_version ? Status() : exec(concat("PRAGMA user_version = ", tables_version));
}

Status ViewDatabase::prepare_statements() {
    put_applied_ =
        TRY(prepare("INSERT INTO _applied VALUES (1, ?1, ?2) ON CONFLICT DO UPDATE SET idx = excluded.idx, "
                    "append_time = excluded.append_time"));
    statements_.put_ends = TRY(prepare("INSERT OR REPLACE INTO _ends VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)"));
    statements_.put_rewrites = TRY(prepare("INSERT OR REPLACE INTO _rewrites VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)"));
    statements_.put_lost_offsets =
        TRY(prepare("INSERT INTO _lost_offsets VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET has_expired = ?2, "
                    "has_deletions = ?3 WHERE has_expired <> ?2 OR has_deletions <> ?3"));
    statements_.put_journal = TRY(prepare("INSERT OR REPLACE INTO _journals VALUES (?1, ?2)"));
    statements_.put_known_ids = TRY(prepare("INSERT OR REPLACE INTO _known_ids VALUES (?1, ?2)"));
    statements_.put_last_event = TRY(prepare("INSERT OR REPLACE INTO _last_events VALUES (?1, ?2)"));
    statements_.put_bad_times = TRY(prepare("INSERT OR REPLACE INTO _bad_times VALUES (?1, ?2)"));
    statements_.put_counters = TRY(prepare("INSERT OR REPLACE INTO _counters VALUES (?1, ?2, ?3, ?4, ?5)"));
    // No number of rows: triggers of the view's table count them (tables.h).
    statements_.put_view = TRY(
        prepare("INSERT INTO _views VALUES (?1, coalesce(?2, 0), ?3, ?4, ?5, ?6, ?7) ON CONFLICT DO UPDATE SET "
                "row_count = coalesce(?2 - coalesce((SELECT rows FROM _erased_rows WHERE view = ?1), 0), row_count), "
                "seen = excluded.seen, filtered = excluded.filtered, "
                "windowed = excluded.windowed, late = excluded.late, open_groups = excluded.open_groups"));
    statements_.put_unmatched = TRY(prepare("UPDATE _flows SET unmatched = ?2 WHERE id = ?1"));
    statements_.put_watermark = TRY(prepare("INSERT OR REPLACE INTO _watermarks VALUES (?1, ?2, ?3, ?4, ?5)"));
    statements_.put_window = TRY(prepare("INSERT OR REPLACE INTO _windows VALUES (?1, ?2, ?3, ?4)"));
    statements_.put_undo = TRY(prepare("INSERT INTO _undo VALUES (?1, ?2, ?3, ?4)"));
    statements_.delete_window = TRY(prepare("DELETE FROM _windows WHERE view = ?1 AND window_start = ?2"));
    return {};
}

Status ViewDatabase::begin_reading() {
    return in_transaction_ || std::exchange(is_reading_, true) ? Status() : exec("BEGIN");
}

Status ViewDatabase::end_reading() {
    return std::exchange(is_reading_, false) ? connection_->commit(false) : Status();
}

Status ViewDatabase::begin() {
    TRY(end_reading());
    if (!in_transaction_) TRY(connection_->begin());
    in_transaction_ = true;
    for (const RowWrite& change : waiting_writes_)
        TRY(change(*connection_));
    waiting_writes_.clear();
    return {};
}

Status ViewDatabase::commit(LogIndex applied, std::int64_t append_ms, bool durable) {
    CHECK(in_transaction_);
    CHECK(applied >= index_);  // a replay would otherwise write rows twice
    if (Status written = put_applied_->run(applied.value, append_ms); !written) {
        rollback();
        return written;
    }
    in_transaction_ = false;
    TRY(connection_->commit(durable));
    index_ = applied;
    log_bytes_ = size_of("/view.db-wal");
    return {};
}

void ViewDatabase::rollback() {
    if (std::exchange(in_transaction_, false)) connection_->rollback();
}

// https://www.sqlite.org/lang_altertable.html#otheralter. ALTER TABLE would parse all definitions for each column.
Status ViewDatabase::redefine(const SqlDefinitions& definitions) {
    CHECK(in_transaction_);
    const std::int64_t version = TRY(connection_->integer("PRAGMA schema_version"));
    TRY(exec("PRAGMA writable_schema=ON"));
    for (const auto& [name, text] : definitions)
        TRY(run("UPDATE sqlite_schema SET sql = ?2 WHERE name = ?1", name, text));
    return exec(concat("PRAGMA schema_version=", version + 1, "; PRAGMA writable_schema=RESET"));
}

// SQLite has no statement that renames an index.
Status ViewDatabase::rename_table(const std::string& from, const std::string& to) {
    CHECK(in_transaction_);
    TRY(exec("PRAGMA writable_schema=ON"));
    TRY(run("UPDATE sqlite_schema SET name = ?2, sql = replace(sql, ?1, ?2) WHERE name = ?1", from + "_by_key",
            to + "_by_key"));
    return exec(concat("PRAGMA writable_schema=RESET; ALTER TABLE ", from, " RENAME TO ", to));
}

Status ViewDatabase::drop_table(const std::string& name) {
    CHECK(in_transaction_);
    // In a file that cannot shrink, SQLite only lists the pages as free.
    if (!connection_->can_shrink() ||
        TRY(connection_->integer("SELECT 1 FROM dbstat WHERE name = ?1 LIMIT 1 OFFSET 4", name)) == 0)
        return exec("DROP TABLE IF EXISTS " + store::quote_name(name));
    has_dropped_ = true;
    return run("INSERT OR IGNORE INTO _dropped VALUES (?1)", name);
}

Result<std::function<Status()>> ViewDatabase::pin_copy(const std::string& path) {
    CHECK(!in_transaction_);
    TRY(end_reading());
    return connection_->pin_copy(path);
}

Status ViewDatabase::rewrite(std::uint64_t free_bytes, Format in_force) {
    CHECK(!in_transaction_);
    TRY(end_reading());
    std::string triggers;  // a rewrite loses the temporary ones (flow/wide_rows.h)
    auto listed = TRY(prepare("SELECT replace(sql, 'TRIGGER', 'TEMP TRIGGER IF NOT EXISTS') FROM sqlite_temp_schema"));
    while (TRY(listed->step()))
        append_all(triggers, listed->column(0).text, ';');
    listed.reset();
    Status done = in_force >= since::shrinking_views ? connection_->rewrite_for_erasure(free_bytes)
                                                     : connection_->rewrite(free_bytes);
    // Only `corrupt` stops the callers. Without its triggers, a copy of wide rows would miss changes.
    if (const Status restored = exec(triggers); !restored) return Error{Errc::corrupt, restored.error().detail};
    return done;
}

Result<bool> ViewDatabase::truncate_log() {
    CHECK(!in_transaction_);
    TRY(end_reading());
    const bool is_empty = TRY(connection_->checkpoint_truncate());
    if (is_empty) log_bytes_ = 0;
    return is_empty;
}

// Database::growth_bytes() knows only of this process's commits.
Status ViewDatabase::truncate_log_at_start() {
    const auto bytes = static_cast<std::uint64_t>(TRY(connection_->integer("PRAGMA page_count")) *
                                                  TRY(connection_->integer("PRAGMA page_size")));
    if (has_room_to_grow(bytes - std::min(bytes, file_bytes_at_start_))) (void)TRY(truncate_log());
    return {};
}

Status ViewDatabase::upgrade_file(Format in_force) {
    if (in_force < since::page_checksums || in_force <= tried_format_) return {};
    tried_format_ = in_force;
    if (in_force >= since::shrinking_views ? connection_->can_shrink() : connection_->has_checksums()) return {};
    const std::uint64_t free_bytes = TRY(disk_.free_bytes(options_.dir));
    Status added = rewrite(free_bytes - std::min(free_bytes, limits::disk_reserve_bytes), in_force);
    if (added || added.error().code == Errc::corrupt) return added;
    obs::log(obs::Level::warning, connection_->has_checksums() ? "views_cannot_shrink" : "views_without_checksums",
             {{"error", added.error().detail}});
    return {};
}

std::uint64_t ViewDatabase::size_of(const char* name) const {
    if (options_.disk_min_bytes == 0) return 0;
    const auto file = disk_.open(options_.dir + name, os::OpenMode::read);
    const auto size = file ? file.value()->size() : file.error();
    return size ? size.value() : 0;
}

bool ViewDatabase::has_room_to_grow(std::uint64_t bytes) const {
    const auto free_bytes = disk_.free_bytes(options_.dir);
    return options_.disk_min_bytes == 0 || !free_bytes || free_bytes.value() >= options_.disk_min_bytes + bytes;
}

bool ViewDatabase::may_copy_log() const {
    return !in_transaction_ && has_room_to_grow(connection_->growth_bytes());
}

void ViewDatabase::copy_log() {
    log_copy_waits_ = !may_copy_log();
    if (log_copy_waits_) return;
    const Status ended = end_reading();
    const Result<std::uint64_t> log_bytes = ended ? connection_->checkpoint_passive() : ended.error();
    if (!log_bytes) obs::log(obs::Level::warning, "sqlite_checkpoint", {{"error", log_bytes.error().detail}});
    // Readers that always overlap keep SQLite's log from being reset, so new ones wait for the present ones.
    if (log_bytes && log_bytes.value() > options_.log_bytes_max) hold_readers(true);
}

void ViewDatabase::resume_log_copy() {
    if (log_copy_waits_) copy_log();
}

void ViewDatabase::hold_readers(bool hold) {
    if (std::exchange(holds_readers_, hold) != hold) options_.hold_readers(hold);
}

Status ViewDatabase::let_readers_in() {
    if (holds_readers_ && !in_transaction_ && TRY(truncate_log())) hold_readers(false);
    return {};
}

}  // namespace weir::apply
