#include "apply/erasing/upkeep.h"

#include "apply/detail/state.h"
#include "apply/disk_space.h"
#include "apply/erasing/purge.h"
#include "base/format_rules.h"
#include "definitions/tables.h"
#include "flow/row_indexes.h"
#include "obs/log.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::int64_t shrunk_pages_max = 512;  // in one slice, whose writes must fit into the disk's reserve
constexpr std::int64_t emptied_rows_max = 64;   // in one statement
constexpr std::uint64_t compacted_view_bytes_min = limits::mib;
constexpr std::int64_t upkeep_pause_us_min = 1000, upkeep_pause_us_max = 100'000;
constexpr std::int64_t measure_every_us = 1'000'000, measure_for_us = 5000, measured_pages_max = 256;

// Estimates the bytes of a table or an index from its first pages.
Result<std::int64_t> tree_bytes(store::Database& database, const std::string& name, std::int64_t rows) {
    return database.integer(
        "SELECT iif(count(*) < ?2, sum(pgsize), max(sum(pgsize), sum(pgsize) * ?3 / sum(cells))) FROM "
        "(SELECT pgsize, iif(pagetype = 'leaf', ncell, 0) AS cells FROM dbstat WHERE name = ?1 LIMIT ?2)",
        name, measured_pages_max, rows);
}

// Estimates the size of a b-tree whose number of rows is unknown. The fan-out of the pages above its first leaf gives
// the number of leaves.
Result<std::int64_t> uncounted_tree_bytes(store::Database& database, const std::string& name) {
    const auto pages = TRY(database.prepare("SELECT pagetype, ncell, pgsize FROM dbstat WHERE name = ?1 LIMIT ?2"));
    pages->bind(1, store::Value::of(std::string_view(name)));
    pages->bind(2, store::Value::of(measured_pages_max));
    std::int64_t count = 0, bytes = 0, leaves = 0, all_leaves = 1, cells = 0;
    for (; TRY(pages->step()); ++count) {
        const std::string_view type = pages->column(0).text;
        if (type == "internal" && leaves == 0) all_leaves *= pages->column(1).integer + 1;
        leaves += type == "leaf" ? 1 : 0;
        cells += pages->column(1).integer;
        bytes += pages->column(2).integer;
    }
    if (cells == 0) return 0;
    return count < measured_pages_max ? bytes : std::max(bytes, bytes * all_leaves / std::max<std::int64_t>(leaves, 1));
}

}  // namespace

std::optional<std::int64_t> Applier::Upkeep::due_in_us() const {
    if (!is_busy_ && !is_shrinking_) return std::nullopt;
    return std::max(upkeep_pause_us_min, next_us_ - self_.clock_.monotonic_us());
}

Status Applier::Upkeep::step(bool has_room) {
    const std::int64_t began_us = self_.clock_.monotonic_us();
    if (self_.format() < since::storage_upkeep || began_us < next_us_) return {};
    TRY(find_dropped());
    const std::uint64_t free_bytes = self_.disk_space_->free_bytes();
    if (is_shrinking_ && !TRY(make_log_room(free_bytes))) {
        next_us_ = began_us + upkeep_pause_us_max;
        return {};
    }
    // A table may need a name that is in _dropped, so those go first.
    is_busy_ = is_shrinking_ || (has_room && TRY(work_on_tables(free_bytes)));
    if (!is_busy_) return {};
    if (is_shrinking_) TRY(shrink());
    if (!self_.database_->in_transaction()) return {};
    TRY(self_.commit_rows(false));
    self_.counters_.upkeep_slices++;
    (void)TRY(make_log_room(free_bytes));
    self_.database_->copy_log();
    const std::int64_t now_us = self_.clock_.monotonic_us();
    next_us_ = now_us + std::min(now_us - began_us, upkeep_pause_us_max);  // entries get half of the time
    return {};
}

Status Applier::Upkeep::find_dropped() {
    ViewDatabase& database = *self_.database_;
    if (!checkpoints_) {
        std::vector<std::string> copies;  // they have missed what the start has undone and replayed
        const auto listed = TRY(database.prepare(
            concat("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '", compacted_prefix, "*'")));
        while (TRY(listed->step()))
            copies.emplace_back(listed->column(0).text);
        for (const std::string& name : copies)
            database.write_later([&database, name](store::Database&) { return database.drop_table(name); });
        is_shrinking_ =
            !copies.empty() ||
            TRY(database.connection().integer(
                "SELECT 1 FROM _dropped UNION ALL SELECT 1 FROM pragma_freelist_count WHERE freelist_count > ?1",
                shrunk_pages_max)) > 0;
    }
    if (const std::uint64_t count = self_.counters_.checkpoints; std::exchange(checkpoints_, count) != count)
        is_shrinking_ |= TRY(database.undo().release_retired());
    is_shrinking_ |= database.take_has_dropped();
    return {};
}

// On a disk that is nearly full, SQLite's log is emptied after each slice. False: there is no room for another.
Result<bool> Applier::Upkeep::make_log_room(std::uint64_t free_bytes) {
    ViewDatabase& database = *self_.database_;
    const ApplyOptions& options = self_.options_;
    if (free_bytes > options.disk_reserve_bytes + 2 * options.sqlite_log_bytes_max) return true;
    if (database.connection().growth_bytes() > free_bytes + options.disk_min_bytes) return false;
    if (database.in_transaction()) TRY(self_.commit_rows(false));
    return TRY(database.truncate_log()) || free_bytes > options.disk_reserve_bytes + options.disk_min_bytes;
}

// Empties dropped tables and shrinks the file. Pages are released in the slice that frees them, because SQLite searches
// its whole free list for each page.
Status Applier::Upkeep::shrink() {
    store::Database& database = self_.database_->connection();
    if (self_.database_->has_waiting_writes()) TRY(self_.database_->begin());
    bool has_more = false;
    for (auto rows_left = static_cast<std::int64_t>(self_.options_.slice_rows);;) {  // each turn lowers rows_left
        const auto first = TRY(database.prepare("SELECT name FROM _dropped"));
        has_more = TRY(first->step());
        if (!has_more) break;
        const std::string name(first->column(0).text);
        first->reset();
        TRY(self_.database_->begin());
        if (!TRY(empty_table(name, rows_left))) break;
        TRY(database.exec("DROP TABLE IF EXISTS " + store::quote_name(name)));
        TRY(database.run("DELETE FROM _dropped WHERE name = ?1", name));
        rows_left -= emptied_rows_max;
    }
    const std::int64_t free_pages = database.can_shrink() ? TRY(database.integer("PRAGMA freelist_count")) : 0;
    if (free_pages > 0) {
        TRY(self_.database_->begin());
        TRY(database.exec(concat("PRAGMA incremental_vacuum(", shrunk_pages_max, ')')));
    }
    is_shrinking_ = has_more || free_pages > shrunk_pages_max;
    return {};
}

// Returns false if the slice ends before the table is empty. The last rows are deleted first: they are mostly at the
// end of the file, so fewer pages have to move when it shrinks.
Result<bool> Applier::Upkeep::empty_table(const std::string& name, std::int64_t& rows_left) {
    store::Database& database = self_.database_->connection();
    const auto listed = TRY(database.prepare("SELECT name, pk FROM pragma_table_info(?1) ORDER BY pk"));
    listed->bind(1, store::Value::of(std::string_view(name)));
    std::string key, order;
    bool exists = false;
    for (; TRY(listed->step()); exists = true) {
        if (listed->column(1).integer == 0) continue;
        const std::string column = concat(key.empty() ? "" : ", ", store::quote_name(listed->column(0).text));
        key += column;
        order += column + " DESC";
    }
    if (!exists) return true;
    if (key.empty()) key = "rowid", order = "rowid DESC";
    const std::string table = store::quote_name(name);
    const auto remove = TRY(database.prepare(concat("DELETE FROM ", table, " WHERE (", key, ") IN (SELECT ", key,
                                                    " FROM ", table, " ORDER BY ", order, " LIMIT ?1)")));
    // One row can have megabytes.
    for (std::int64_t rows = 1; rows_left > 0; rows = std::min(2 * rows, emptied_rows_max)) {
        if (TRY(database.integer("PRAGMA freelist_count")) >= shrunk_pages_max) break;
        TRY(remove->run(rows));
        if (TRY(database.integer("SELECT changes()")) < rows) return true;
        rows_left -= rows;
    }
    return false;
}

// Copies one slice of a view's wide rows. Returns false if no copy is due.
Result<bool> Applier::Upkeep::compact_view(View& view, std::uint64_t spare_bytes) {
    if (view.stored_bytes < compacted_view_bytes_min && !view.wide_rows.is_copying()) return false;
    const std::string table = view_table(view.id);
    if (!TRY(view.wide_rows.is_due(*self_.database_, table, view.stored_bytes, spare_bytes))) return false;
    if (TRY(view.wide_rows.copy_slice(*self_.database_, table, self_.options_.slice_rows))) {
        obs::log(obs::Level::info, "view_compacted", {{"view", view.name}});
        note_written(view.id);
    }
    return true;
}

// Takes one slice for the first table or view that has work. Returns false if none has.
Result<bool> Applier::Upkeep::work_on_tables(std::uint64_t free_bytes) {
    using Work = StoredRows::Work;
    const std::uint64_t spare_bytes = free_bytes - std::min(free_bytes, 2 * self_.options_.disk_reserve_bytes);
    for (const auto& [id, view] : self_.views_) {
        if (view->kind == FlowKind::view && TRY(compact_view(*view, spare_bytes))) return true;
        StoredRows* const stored = view->table ? view->table->stored_rows() : nullptr;
        const Work work = stored != nullptr ? TRY(stored->due_work(spare_bytes)) : Work::none;
        if (work == Work::none) continue;
        const bool is_done = TRY(stored->work_slice(work, self_.options_.slice_rows));
        if (work == Work::erase_columns) want_shrink();
        if (!is_done) return true;
        obs::log(obs::Level::info, work == Work::compact ? "table_compacted" : "dropped_columns_erased",
                 {{"table", view->name}});
        if (self_.options_.measures_sizes) note_written(id);
        if (work == Work::erase_columns) {
            self_.purge_->note_removed_rows();
            self_.checkpoints_.want();
            self_.checkpoints_.note_change();
        }
        return true;
    }
    return work_on_indexes(spare_bytes > 0);  // last, because a compaction's copy has no indexes
}

// Measures only outside of transactions, because SQLite fails one that has read a damaged page.
Status Applier::Upkeep::measure() {
    if (self_.database_->in_transaction()) return {};
    const std::int64_t began_us = self_.clock_.monotonic_us();
    if (next_measure_us_ == 0) {  // the last process may have ended before it measured them
        for (const auto& [id, view] : self_.views_) {
            note_written(id);
            note_storing(id);  // the state store of an older version has no sizes until its next commit
        }
    }
    if (unmeasured_.empty()) unmeasured_.swap(written_);
    if (began_us < next_measure_us_ || unmeasured_.empty()) return {};
    next_measure_us_ = began_us + measure_every_us;
    TRY(self_.database_->end_reading());
    store::Database& database = self_.database_->connection();
    while (!unmeasured_.empty() && self_.clock_.monotonic_us() - began_us < measure_for_us) {
        const ObjectId id = unmeasured_.extract(unmeasured_.begin()).value();
        if (!self_.views_.contains(id)) continue;
        const std::string table = view_table(id);
        const std::int64_t rows = TRY(database.integer("SELECT row_count FROM _views WHERE view = ?1", id.packed()));
        std::int64_t bytes = 0;
        for (const std::string& tree : {table, table + "_by_key", concat("sqlite_autoindex_", table, "_1")}) {
            // An error is ignored here. The queries and flows that read the rows report the damage.
            if (const auto measured = tree_bytes(database, tree, rows); measured && rows > 0) bytes += measured.value();
        }
        self_.views_.at(id)->stored_bytes = static_cast<std::uint64_t>(bytes);
        for (const RowIndex& index :
             sampled_rows_.contains(id) ? TRY(read_row_indexes(*self_.database_, table)) : std::vector<RowIndex>())
            if (const auto measured = tree_bytes(database, index.name, rows); measured) bytes += measured.value();
        bytes += static_cast<std::int64_t>(TRY(self_.state_.live_bytes(object_key(stream::state_owner_letter, id))));
        if (const auto late = uncounted_tree_bytes(database, late_table(id)); late) bytes += late.value();
        if (bytes == TRY(database.integer("SELECT bytes FROM _sizes WHERE view = ?1", id.packed()))) continue;
        self_.exec_later(concat("REPLACE INTO _sizes VALUES (", id.packed(), ", ", bytes, ')'));
        self_.unsettled_ = true;
    }
    return {};
}

}  // namespace weir::apply
