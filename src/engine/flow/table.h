// The latest row of each key of a table, made from its stream of changes. Owner: the apply thread.
//
// From format 6 on, its rows are only in view.db (stored_rows.h). Until then they are also items of a Timeline, and so
// are the rows of a view that a stream joins. If the key ends in a TIMESTAMP, that is the item's time, so that ASOF is
// one seek. table_item.h has the bytes.
// For ASOF on another type, the table gets an index of its keys when the first such flow joins it. It may list keys
// that are deleted, because a build may still see their rows.
// A table AS SELECT also remembers deleted keys, in a second Timeline with a queue to forget them by.
//
// An overlay is a Timeline that shows the table to a build as it was at the build's place in the log. Before the table
// first looks at a change of a key, it copies that key's item there. The build repeats the changes on those copies.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "flow/stored_rows.h"
#include "flow/table_item.h"
#include "record/columns.h"
#include "record/stream.h"
#include "store/value.h"
#include "stream/operator.h"
#include "stream/timeline.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

constexpr std::int64_t deleted_key_ms = 7LL * 86'400'000;  // of append time

class Table {
  public:
    // Null: there was no row, or there is none now.
    using OnChange = std::function<Status(std::string_view key, const std::vector<store::Value>* before,
                                          const std::vector<store::Value>* after)>;

    // `state` outlives it. Errors, here and below: corrupt, io.
    static Result<std::unique_ptr<Table>> open(record::StreamPtr changes, stream::Timeline::Options options,
                                               stream::StateReader& state);

    // From now on these are its rows.
    void use_stored_rows(std::unique_ptr<StoredRows> stored);
    StoredRows* stored_rows() const { return stored_.get(); }        // null before format 6
    stream::Timeline* rows_in_state() const { return rows_.get(); }  // null once stored_rows() has them all
    void forget_rows_in_state() { rows_.reset(); }
    // Whether other flows read its changes, and so need the old rows. It is false at first.
    void set_followed(bool is_followed) { is_followed_ = is_followed; }

    Status apply(const stream::PartitionRows& changes, std::span<stream::Timeline* const> overlays);
    Status apply_to_overlay(const stream::PartitionRows& changes, stream::Timeline& overlay);
    // Of one that holds the rows of a view, in the place of apply(). `row` null: there is none with this key.
    Status put(std::span<const store::Value> key, const std::vector<store::Value>* row);
    // After an entry with changes. Errors: also too_large (the table stops).
    // `keys_max`, here and below, is the limit before format 6.
    Status end_entry(std::int64_t append_ms, std::uint64_t keys_max);

    // For DELETE, by the keys of the SQL table. Unlike a change, erase() leaves nothing of the key.
    Status erase(std::string_view row_key);
    Status list_deleted_keys(const stream::OnKey& on_key);
    Status forget_deleted_keys(const stream::IsErased& is_erased);

    // Adds the value for the key's column number `part`, in that column's type. False: no row can have it.
    bool add_to_key(TableKey& key, std::size_t part, const store::Value& value) const;
    // The row's cells, valid until the next call; empty: there is none. `is_asof`: the latest up to the key's time.
    // `overlay` null: as the table is now.
    Result<std::string_view> find(const TableKey& key, bool is_asof, stream::Timeline* overlay);
    Result<std::string_view> cells_at(std::string_view row_key);  // the same by its `_k`
    // The event time of the change that made a row, if the table goes by time.
    Result<std::int64_t> event_time_of(const TableKey& key);
    // As find(), for ASOF: `key` lacks its last column, and the row is the one with the greatest value there that is
    // below `bound`, or equal to it unless `is_strict`. order_keys() must have been called.
    Result<std::string_view> find_up_to(TableKey& key, store::Value bound, bool is_strict, stream::Timeline* overlay);
    // From now on. Cost of the first call: all rows. `drafts`: what it was opened with.
    Status order_keys(stream::StateDrafts& drafts);
    // Appends what find() gave, or NULLs, to those of the batch's columns from `first` on that are `used`. They are the
    // columns that the table had as `planned`.
    Status append_cells(std::string_view cells, const record::Schema& planned, record::ColumnBatch& batch,
                        std::size_t first, const std::vector<bool>& used) const;

    // For ALTER. With rename_columns(), the rows fit the new definition as they are.
    void rename_columns(record::StreamPtr changes);
    Status check_room_for(const record::Schema& next) const;  // Errors: too_large
    // Gives each row the new columns. Before format 6, it also makes them dirty, and calls `on_some` with their bytes
    // after each few of them.
    // `topic`: the stream of a table FROM TOPIC, or null. From format 7 on, it changes no row if it can.
    Status rewrite_rows(record::StreamPtr changes, const record::StreamPtr& topic, Format in_force,
                        const std::function<Status(std::size_t bytes)>& on_some);

    // Dirty rows have changed since they were last taken. Stored rows become dirty only while the table is followed.
    bool has_dirty_rows() const { return !dirty_.empty(); }
    Status take_dirty_rows(const OnChange& on_change);  // each key once, in order
    // Returns the cells that a dirty row had, which are empty if there was no row. Nothing: it is as it was taken.
    std::optional<std::string_view> old_cells_of(std::string_view row_key);
    void discard_dirty_rows();
    void make_dirty(std::string_view row_key);  // at least 8 bytes. Its old row is the same as its new one
    Status flush() { return stored_ ? stored_->flush() : Status(); }
    std::uint64_t dirty_bytes() const;  // without those of its timelines

    const record::Stream& definition() const { return *changes_; }
    std::uint64_t rows() const { return stored_ ? stored_->rows() : rows_->items(); }
    stream::LimitUse limit_use(std::uint64_t keys_max) const;
    std::vector<stream::Timeline*> timelines() const;

  private:
    struct DirtyRow {
        std::uint64_t first_bytes = 0;  // of the key
        std::size_t at = 0;             // in dirty_texts_: the key, then the old cells
        std::uint32_t key_bytes = 0;
        std::optional<std::uint32_t> old_bytes;  // 0: there was no row. None: the cells are the same as now
    };

    explicit Table(record::StreamPtr changes) : changes_(std::move(changes)) {}
    std::size_t width() const { return changes_->schema.columns.size() - 1; }  // without _deleted
    // What the limits count. A deleted key has two items: its own, and one in the queue.
    std::uint64_t kept_keys() const { return rows() + deleted_->items() / 2; }
    std::uint64_t row_bytes() const { return stored_ ? stored_->bytes() : rows_->bytes(); }
    std::uint64_t kept_bytes() const { return row_bytes() + deleted_->bytes(); }
    std::uint64_t bytes_max() const;
    // These go to where the rows are. An empty item: there is no row.
    Result<std::string_view> row_at(const TableKey& key);
    Result<std::optional<stream::Timeline::Item>> row_at_or_before(const TableKey& key);
    Status set_row(const TableKey& key, std::string_view item);
    void expect_rows(const stream::PartitionRows& changes, std::size_t from);
    std::string_view whole(const TableKey& key);
    void add_dirty(std::string_view row_key, std::optional<std::string_view> old_cells);
    std::string_view key_of(const DirtyRow& row) const { return {dirty_texts_.data() + row.at, row.key_bytes}; }
    std::optional<std::string_view> old_cells_of(const DirtyRow& row) const;
    bool read_change(const stream::PartitionRows& changes, std::size_t i);
    Result<std::string_view> item_of_change();
    bool wins_over(std::string_view old, const stream::PartitionRows& changes) const;
    Status store_change(bool was_deleted, bool has_overlays);
    record::ColumnType last_key_type() const {
        return changes_->schema.columns[static_cast<std::size_t>(changes_->primary_key.back())].type;
    }
    void sort_dirty();
    std::string in_order(std::string_view key) const;
    Result<std::string_view> find_in_overlay(const TableKey& key, bool is_asof, stream::Timeline& overlay);

    record::StreamPtr changes_;
    std::unique_ptr<stream::Timeline> rows_, deleted_, order_;
    std::unique_ptr<StoredRows> stored_;
    bool is_followed_ = false;
    // The first `sorted_` are in order, and each key is there once.
    std::vector<DirtyRow> dirty_;
    std::size_t sorted_ = 0;
    std::string dirty_texts_;
    // The change that is being applied.
    TableKey key_;
    std::string item_, scratch_, whole_;
};

// Returns the key of a row that has a value for each column of the table. nullopt: no row can have it.
std::optional<TableKey> table_key_of(const Table& table, std::span<const store::Value> row);
// Returns the `_k` for these values of the key's columns. Empty: no row can have them.
std::string row_key_of(const record::Stream& table, std::span<const store::Value> parts);

}  // namespace weir::apply
