// The rows of a table from format 6 on: they are in view.db, where queries read them too. Private to the room.
//
// Changed rows wait in the cache, and flush() writes them in the order of their keys, together with their earlier
// versions (detail/table_undo.h). A replay writes them too, because the start has taken them back to the checkpoint.
// The state store has only the totals: rows u64 | bytes u64.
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
    static Result<std::unique_ptr<StoredRows>> recover(const record::StreamPtr& table, const Options& options,
                                                       stream::StateReader& state);
    // Makes the SQL table, without rows.
    static Result<std::unique_ptr<StoredRows>> create(const record::StreamPtr& table, const Options& options);
    // Takes over the SQL table of an earlier format, and gives it what only `rows` has. Cost: all rows.
    static Result<std::unique_ptr<StoredRows>> migrate(const record::StreamPtr& table, const Options& options,
                                                       stream::Timeline& rows);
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

    Status make_table();
    Status prepare();
    Status make_room();
    Result<RowCache::Entry*> load(std::string_view key);
    Status keep_earlier(std::string_view key, std::string_view item);
    Status write(std::string_view key, std::string_view item);
    Status scan(const record::Stream& table, const std::string& name, const OnItem& on_item);
    Result<std::uint64_t> align_rows(stream::Timeline& rows);

    record::StreamPtr table_;
    const Options options_;
    const std::string name_;  // of the SQL table
    Statements statements_;
    RowCache cache_;
    std::uint64_t allowed_bytes_ = 0;  // taken from the shared cache
    std::uint64_t rows_ = 0, bytes_ = 0;
    // What flush() writes.
    std::vector<std::string_view> dirty_keys_;
    std::vector<EarlierRows> earlier_;
    std::uint64_t dirty_bytes_ = 0;
    SqlRow row_;
    std::string item_, scratch_;
};

}  // namespace weir::apply
