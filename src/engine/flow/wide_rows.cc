#include "flow/wide_rows.h"

#include "base/limits.h"
#include "definitions/tables.h"
#include "durable/view_database.h"
#include "flow/row_layout.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::uint64_t wide_slice_bytes = 2 * limits::mib, wide_sample_rows = 1000;
constexpr std::uint64_t sql_page_bytes = 4096, inline_row_bytes_max = 990;
constexpr std::uint64_t wasted_bytes_min = 256 * limits::kib, recently_written_bytes = 16 * limits::mib;

Status create_compact_copy(ViewDatabase& database, const std::string& table, const std::string& copy) {
    RowLayout layout = TRY(RowLayout::read(database.connection(), table));
    layout.has_row_ids = true;
    std::string sql = layout.table_ddl(copy);
    const auto index =
        TRY(database.prepare("SELECT replace(sql, ?1, ?2) FROM sqlite_schema WHERE name = ?1 || '_by_key'"));
    index->bind(1, store::Value::of(std::string_view(table)));
    index->bind(2, store::Value::of(std::string_view(copy)));
    while (TRY(index->step()))
        append_all(sql, "; ", index->column(0).text);
    const std::string remove = concat("DELETE FROM ", copy, " WHERE _k = old._k;");
    const std::string put = concat("INSERT INTO ", copy, " SELECT * FROM ", table, " WHERE _k = new._k;");
    for (const auto& [change, body] : {std::pair("INSERT", put), {"UPDATE", remove + put}, {"DELETE", remove}})
        append_all(sql, "; CREATE TEMP TRIGGER ", copy, change, " AFTER ", change, " ON main.", table, " BEGIN ", body,
                   " END");
    return database.exec(sql);
}

Status drop_copying_triggers(ViewDatabase& database, const std::string& copy) {
    for (const char* change : {"INSERT", "UPDATE", "DELETE"})
        TRY(database.exec(concat("DROP TRIGGER IF EXISTS temp.", copy, change)));
    return {};
}

// Both have the same fields, so a table's undo records fit either.
Status swap_in_compact_copy(ViewDatabase& database, const std::string& table, const std::string& copy) {
    TRY(drop_copying_triggers(database, copy));
    std::string moves;  // the triggers that count a view's rows would follow the old table
    const auto listed =
        TRY(database.prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ?1"));
    listed->bind(1, store::Value::of(std::string_view(table)));
    while (TRY(listed->step()))
        append_all(moves, "DROP TRIGGER ", listed->column(0).text, "; ", listed->column(1).text, ';');
    TRY(database.rename_table(table, "sparse_" + table));
    TRY(database.rename_table(copy, table));
    TRY(database.exec(moves));
    return database.drop_table("sparse_" + table);
}

}  // namespace

void WideRows::count(std::string_view key, std::span<const store::Value> fields) {
    std::uint64_t bytes = key.size();
    for (const store::Value& value : fields)
        bytes += value.is_number() ? 1 + sizeof(double) : 1 + value.text.size();
    written_bytes_ += bytes;
    // A wide key would overflow in the new index too.
    if (bytes > inline_row_bytes_max && bytes < sql_page_bytes && key.size() <= inline_row_bytes_max)
        wasted_bytes_ += sql_page_bytes - bytes;
    if (written_bytes_ < recently_written_bytes) return;
    written_bytes_ /= 2;
    wasted_bytes_ /= 2;
}

// Counts the table's last rows, because count() has not seen rows that were written in bulk or before a restart.
Status WideRows::sample(ViewDatabase& database, const std::string& table) {
    const auto last =
        TRY(database.prepare(concat("SELECT * FROM ", table, " ORDER BY _k DESC LIMIT ", wide_sample_rows)));
    std::vector<store::Value> fields(static_cast<std::size_t>(last->columns()) - 1);
    while (written_bytes_ < wide_slice_bytes && TRY(last->step())) {
        for (std::size_t place = 0; place < fields.size(); ++place)
            fields[place] = last->column(static_cast<int>(place) + 1);
        count(last->column(0).text, fields);
    }
    return {};
}

Result<bool> WideRows::is_due(ViewDatabase& database, const std::string& table, std::uint64_t needed_bytes,
                              std::uint64_t spare_bytes) {
    if (left_ && spare_bytes == 0) reset(database, table);
    if (left_) return true;
    // A waiting write may create the table again, or drop an earlier copy.
    if (has_row_ids_ || database.has_waiting_writes() || spare_bytes <= needed_bytes) return false;
    // A damaged page must not stop apply here. So errors are ignored, and the sample is taken outside of a transaction,
    // which SQLite would fail.
    if (!database.in_transaction() && !std::exchange(has_sampled_, true)) (void)sample(database, table);
    if (wasted_bytes_ <= std::max(wasted_bytes_min, written_bytes_ / 2)) return false;
    has_row_ids_ = TRY(RowLayout::read(database.connection(), table)).has_row_ids;
    return !has_row_ids_;
}

Result<bool> WideRows::copy_slice(ViewDatabase& database, const std::string& table, std::size_t rows_max) {
    const std::string copy = concat(compacted_prefix, table);
    TRY(database.begin());
    if (!left_) {
        TRY(create_compact_copy(database, table, copy));
        const auto last = TRY(database.prepare(concat("SELECT max(_k) FROM ", table)));
        TRY(last->step());
        left_ = Range{"", std::string(last->column(0).text)};
    }
    const std::string after = left_->after;
    const std::string range = concat("SELECT * FROM ", table, " WHERE _k > ?1 AND _k <= ?2 ORDER BY _k");
    const auto next = TRY(database.prepare(range));
    next->bind(1, store::Value::of_blob(after));
    next->bind(2, store::Value::of_blob(left_->last));
    bool has_more = true;
    for (std::size_t rows = 0, bytes = 0; rows < rows_max && bytes < wide_slice_bytes; ++rows) {
        has_more = TRY(next->step());
        if (!has_more) break;
        left_->after = next->column(0).text;
        for (int c = 0; c < next->columns(); ++c)
            bytes += sizeof(double) + next->column(c).text.size();
    }
    next->reset();
    TRY(database.run(concat("INSERT OR IGNORE INTO ", copy, ' ', range), store::Value::of_blob(after),
                     store::Value::of_blob(left_->after)));
    if (has_more) return false;
    left_.reset();
    TRY(swap_in_compact_copy(database, table, copy));
    return true;
}

void WideRows::reset(ViewDatabase& database, const std::string& table) {
    if (!std::exchange(*this, WideRows()).left_) return;
    database.write_later([&database, copy = concat(compacted_prefix, table)](store::Database&) -> Status {
        TRY(drop_copying_triggers(database, copy));
        return database.drop_table(copy);
    });
}

}  // namespace weir::apply
