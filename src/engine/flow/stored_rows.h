// The rows of a table from format 6 on: they are in view.db, where queries read them too.
//
// Changed rows wait in the cache, and flush() writes them in the order of their keys, together with their earlier
// versions (durable/table_undo.h). A replay writes them too, because the start has taken them back to the checkpoint.
// The state store has only the totals: rows u64 | bytes u64.
//
// Sorted runs would write far fewer bytes, but each query's process would first have to read all recent changes.
//
// A table of an earlier format has its SQL rows already, but not their `_x`. Until the migration has added those, its
// Timeline has the items of the rows that have not changed since the format was raised. The migration goes from the
// last key to the first, so that new rows at the end cannot prolong it. Its position follows the totals: rows visited
// u64 | length u32 | the last `_k` visited.
//
// stored_layout.cc changes the layout of the SQL table (row_layout.h). Its slices change no item, so they need no undo
// records, and each node takes them at its own pace. After a start they begin at the first row again.
//
// Keys are `_k` and values are items (table_item.h). An empty item means that there is no row.
// Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "flow/row_cache.h"
#include "flow/sql_row.h"
#include "flow/wide_rows.h"
#include "record/stream.h"
#include "store/database.h"
#include "stream/operator.h"
#include "stream/timeline.h"

#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

class ViewDatabase;

// Errors of all functions: corrupt, io, disk_full.
class StoredRows {
  public:
    struct Options {
        ViewDatabase* database = nullptr;  // outlives it
        std::string state_key;             // of the totals
        std::shared_ptr<stream::SharedCache> shared_cache;
        std::uint64_t keys_max = 0;
        std::function<void(std::string_view key, bool has_row)> on_written;
    };
    using OnItem = std::function<Status(std::string_view key, std::string_view item)>;
    using Convert = std::function<Status(std::string_view old, std::string& item)>;

    // Null: the checkpoint has no such table. It does not use view.db yet.
    // `old_rows`, here and below, is the table's Timeline. It must live while is_migrating().
    static Result<std::unique_ptr<StoredRows>> recover(const record::StreamPtr& table, const Options& options,
                                                       stream::StateReader& state, stream::Timeline& old_rows);
    // Makes the SQL table, without rows.
    static Result<std::unique_ptr<StoredRows>> create(const record::StreamPtr& table, const Options& options);
    // Takes over the SQL table of an earlier format, which must have the same rows as `old_rows`.
    static Result<std::unique_ptr<StoredRows>> begin_migration(const record::StreamPtr& table, const Options& options,
                                                               stream::Timeline& old_rows);
    StoredRows(record::StreamPtr table, Options options);
    ~StoredRows();
    StoredRows(const StoredRows&) = delete;
    StoredRows& operator=(const StoredRows&) = delete;

    // What these two return is valid until the next call, and cannot be an argument of that call.
    Result<std::string_view> find(std::string_view key);
    // Among the rows whose keys differ only in their time.
    Result<std::optional<stream::Timeline::Item>> at_or_before(std::string_view key);
    Status put(std::string_view key, std::string_view item);
    void expect(std::string_view key) { cache_.expect(key); }
    void prefetch() { cache_.prefetch(); }
    Status for_each(const OnItem& on_item);  // in order; on_item must not change the table

    Status flush();  // into the open transaction
    // Makes the SQL table anew for another definition. `convert` gives the item for that.
    Status rewrite(record::StreamPtr table, const Convert& convert);
    // Adds and drops columns without changing a row. `convert` must give all rows the same new values. Returns false if
    // the change needs rewrite(). Needs format 7.
    Result<bool> alter_in_place(const record::StreamPtr& table, const Convert& convert);
    void rename_columns(record::StreamPtr table) { table_ = std::move(table); }
    Status drop();  // the SQL table goes after the next checkpoint

    bool is_migrating() const { return old_rows_ != nullptr; }
    Status migrate_slice();  // into the open transaction; it takes about a millisecond
    std::uint64_t migrated_rows() const { return migrated_rows_; }

    bool has_lasting_layout() const;  // no start would restore an earlier one
    enum class Work : std::uint8_t { none, erase_columns, compact };
    // Returns what is to be done between entries, if this much of the disk may be used. Format 7.
    Result<Work> due_work(std::uint64_t spare_bytes);
    Result<bool> work_slice(Work work, std::size_t rows_max);  // into the open transaction. True: it is finished

    std::uint64_t rows() const { return rows_; }
    std::uint64_t bytes() const { return bytes_; }  // as a Timeline counts them
    std::uint64_t keys_max() const { return options_.keys_max; }
    std::uint64_t dirty_bytes() const { return dirty_bytes_; }
    Status collect_checkpoint(stream::StateChanges& changes) const;  // after flush()

  private:
    struct Statements {
        std::unique_ptr<store::Statement> find, find_before, put, remove;
    };
    // A walk over the keys that the table had at its beginning.
    struct Pass {
        std::string after, last;
    };
    struct EarlierRows {
        std::string bytes;
        std::uint64_t count = 0;
    };

    struct DirtyKey {
        std::uint64_t first_bytes = 0;
        std::string_view key;
        auto operator<=>(const DirtyKey&) const = default;
    };

    Status make_table();
    Status prepare();
    Status make_room();
    Result<RowCache::Entry*> load(std::string_view key);
    Status keep_earlier(std::string_view key, std::string_view item);
    Status write(std::string_view key, std::string_view item);
    Status scan(const record::Stream& table, const RowLayout& layout, const std::string& name, const OnItem& on_item);
    Result<std::string_view> old_item(std::string_view key);
    Status read_item(const record::Stream& table, const RowLayout& layout, const store::Statement& row,
                     std::string& item);
    std::string upsert_sql() const;
    static std::uint64_t counted_bytes(std::string_view key, std::string_view item);

    // stored_layout.cc
    Result<std::optional<RowLayout>> altered_layout(const record::Stream& table, const Convert& convert);
    Result<std::uint64_t> converted_bytes(const Convert& convert);
    Status set_layout(const RowLayout& layout);
    Result<bool> erase_slice(std::size_t rows_max);
    void cancel_work();  // before the next begin() of the database

    record::StreamPtr table_;
    const Options options_;
    const std::string name_;  // of the SQL table
    Statements statements_;
    RowLayout layout_;                   // prepare() reads it
    std::uint64_t layout_undo_end_ = 0;  // the undo record after the last change of layout_
    std::optional<Pass> pass_;
    WideRows wide_rows_;
    RowCache cache_;
    std::uint64_t allowed_bytes_ = 0;  // taken from the shared cache
    std::uint64_t rows_ = 0, bytes_ = 0;
    std::optional<std::string> last_key_;  // no row of the SQL table has a greater one; none: not known yet
    stream::Timeline* old_rows_ = nullptr;
    std::string migrated_key_;  // empty: no row was visited yet
    std::uint64_t migrated_rows_ = 0;
    // What flush() writes.
    std::vector<DirtyKey> dirty_keys_;
    std::vector<EarlierRows> earlier_;
    std::uint64_t dirty_bytes_ = 0;
    SqlRow row_;
    std::string item_, scratch_;
};

}  // namespace weir::apply
