// The rows of a table from format 6 on: they are in view.db, where queries read them too. Private to the room.
//
// Changed rows wait in the cache, and flush() writes them in the order of their keys, together with their earlier
// versions (detail/table_undo.h). A replay writes them too, because the start has taken them back to the checkpoint.
// The state store has only the totals: rows u64 | bytes u64.
//
// A table of an earlier format has its SQL rows already, but not their `_x`. Until the migration has added those, its
// Timeline has the items of the rows that have not changed since the format was raised. The migration goes from the
// last key to the first, so that new rows at the end cannot prolong it. Its position follows the totals: rows visited
// u64 | length u32 | the last `_k` visited.
//
// Keys are `_k` and values are items (table_item.h). An empty item means that there is no row.
// Owner: the apply thread.
#pragma once

#include "apply/flows/row_cache.h"
#include "apply/flows/sql_row.h"
#include "base/ids.h"
#include "base/result.h"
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
    Status rewrite(record::StreamPtr table,
                   const std::function<Status(std::string_view old, std::string& item)>& convert);
    void rename_columns(record::StreamPtr table) { table_ = std::move(table); }
    Status drop();  // the SQL table goes after the next checkpoint

    bool is_migrating() const { return old_rows_ != nullptr; }
    Status migrate_slice();  // into the open transaction; it takes about a millisecond
    std::uint64_t migrated_rows() const { return migrated_rows_; }

    std::uint64_t rows() const { return rows_; }
    std::uint64_t bytes() const { return bytes_; }  // as a Timeline counts them
    std::uint64_t keys_max() const { return options_.keys_max; }
    std::uint64_t dirty_bytes() const { return dirty_bytes_; }
    Status collect_checkpoint(stream::StateChanges& changes) const;  // after flush()

  private:
    struct Statements {
        std::unique_ptr<store::Statement> find, find_before, put, remove;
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
    Status scan(const record::Stream& table, const std::string& name, const OnItem& on_item);
    Result<std::string_view> old_item(std::string_view key);
    Status read_item(const record::Stream& table, const store::Statement& row, std::string& item);

    record::StreamPtr table_;
    const Options options_;
    const std::string name_;  // of the SQL table
    Statements statements_;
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
