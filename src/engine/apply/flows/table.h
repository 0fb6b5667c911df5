// The latest row of each key of a table, made from its stream of changes. Owner: the apply thread.
//
// Rows are items of a Timeline. If the key ends in a TIMESTAMP, that is the item's time, so that ASOF is one seek.
// For ASOF on another type, the table gets an index of its keys when the first such flow joins it. It may list keys
// that are deleted, because a build may still see their rows.
// A table AS SELECT also remembers deleted keys, in a second Timeline with a queue to forget them by.
//
//   item   kind u8: 'r' row, 'd' deleted, 'n' none | event time i64 | partition i32 | offset i64 | append time i64 |
//   cells cell   present u8 | if so: i64, or length u32 and bytes, as a ColumnBatch has them
//
// An overlay is a Timeline that shows the table to a build as it was at the build's place in the log. Before the table
// first looks at a change of a key, it copies that key's item there. The build repeats the changes on those copies.
#pragma once

#include "base/result.h"
#include "record/columns.h"
#include "record/stream.h"
#include "store/value.h"
#include "stream/operator.h"
#include "stream/timeline.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

constexpr std::int64_t deleted_key_ms = 7LL * 86'400'000;  // of append time

struct TableKey {
    std::string bytes;
    stream::Moment moment;
    std::size_t last_at = 0;  // where its last column begins in `bytes`
};

class Table {
  public:
    // `state` outlives it. Errors, here and below: corrupt, io.
    static Result<std::unique_ptr<Table>> open(record::StreamPtr changes, stream::Timeline::Options options,
                                               stream::StateReader& state);

    Status apply(const stream::PartitionRows& changes, std::span<stream::Timeline* const> overlays);
    Status apply_to_overlay(const stream::PartitionRows& changes, stream::Timeline& overlay);
    // Of one that holds the rows of a view, in the place of apply(). `row` null: there is none with this key.
    Status put(std::span<const store::Value> key, const std::vector<store::Value>* row);
    // After an entry with changes. Errors: also too_large (the table stops).
    Status end_entry(std::int64_t append_ms, std::uint64_t keys_max);

    // For DELETE, by the keys of the SQL table. Unlike a change, erase() leaves nothing of the key, and no dirty row.
    Status erase(std::string_view row_key);
    Status list_deleted_keys(const stream::OnKey& on_key);
    Status forget_deleted_keys(const stream::IsErased& is_erased);

    // Adds the value for the key's column number `part`, in that column's type. False: no row can have it.
    bool add_to_key(TableKey& key, std::size_t part, const store::Value& value) const;
    // The row's cells, valid until the next call; empty: there is none. `is_asof`: the latest up to the key's time.
    // `overlay` null: as the table is now.
    Result<std::string_view> find(const TableKey& key, bool is_asof, stream::Timeline* overlay);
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
    void rename_columns(record::StreamPtr changes) { changes_ = std::move(changes); }
    Status check_room_for(const record::Schema& next) const;  // Errors: too_large
    // Gives each row the new columns, and makes it dirty. Calls `on_some` with their bytes after each few of them.
    // `topic`: the stream of a table FROM TOPIC, or null.
    Status rewrite_rows(record::StreamPtr changes, const record::StreamPtr& topic,
                        const std::function<Status(std::size_t bytes)>& on_some);

    // As those of stream::Operator.
    bool has_dirty_rows() const { return !dirty_.empty(); }
    Status take_dirty_rows(const stream::OnRow& on_row, const stream::OnGone& on_gone);
    void discard_dirty_rows();
    void make_dirty(std::string_view row_key);  // at least 8 bytes

    const record::Stream& definition() const { return *changes_; }
    std::uint64_t rows() const { return rows_->items(); }
    stream::LimitUse limit_use(std::uint64_t keys_max) const;
    std::vector<stream::Timeline*> timelines() const { return {rows_.get(), deleted_.get(), order_.get()}; }

  private:
    using DirtyKey = std::pair<std::uint64_t, std::string>;  // its first bytes, which mostly decide the order; all

    explicit Table(record::StreamPtr changes) : changes_(std::move(changes)) {}
    std::size_t width() const { return changes_->schema.columns.size() - 1; }  // without _deleted
    // Whether the change with the latest event time wins. Otherwise the last one does.
    bool goes_by_time() const { return changes_->is_derived && !changes_->is_from_topic; }
    // What the limits count. A deleted key has two items: its own, and one in the queue.
    std::uint64_t kept_keys() const { return rows_->items() + deleted_->items() / 2; }
    std::uint64_t kept_bytes() const { return rows_->bytes() + deleted_->bytes(); }
    bool read_change(const stream::PartitionRows& changes, std::size_t i);
    Result<std::string_view> item_of_change();
    bool wins_over(std::string_view old) const;
    Status store_change(bool was_deleted, bool has_overlays);
    record::ColumnType last_key_type() const {
        return changes_->schema.columns[static_cast<std::size_t>(changes_->primary_key.back())].type;
    }
    void sort_dirty();
    std::string in_order(std::string_view key) const;
    Result<std::string_view> find_in_overlay(const TableKey& key, bool is_asof, stream::Timeline& overlay);

    record::StreamPtr changes_;
    std::unique_ptr<stream::Timeline> rows_, deleted_, order_;
    // Keys of the SQL table: TableKey::bytes, then the time. The first `sorted_` are in order, and each is there once.
    std::vector<DirtyKey> dirty_;
    std::size_t sorted_ = 0;
    // The change that is being applied.
    TableKey key_;
    std::string item_, scratch_;
};

}  // namespace weir::apply
