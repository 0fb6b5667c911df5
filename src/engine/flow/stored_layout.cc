// The part of StoredRows that changes the layout of its SQL table (row_layout.h): at once for ADD and DROP COLUMN, and
// in slices to erase dropped values or to give it row ids.
#include "base/limits.h"
#include "definitions/tables.h"
#include "durable/change_notes.h"
#include "durable/view_database.h"
#include "flow/row_indexes.h"
#include "flow/stored_rows.h"
#include "flow/table_item.h"
#include "planner/flow_plan.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t layout_fields_max = 2 * limits::columns_max;  // each dropped one takes a byte of every row
constexpr std::uint64_t pass_slice_bytes = 2 * limits::mib, sampled_rows_max = 1000;

std::vector<std::uint32_t> key_column_numbers(const record::Stream& table) {
    std::vector<std::uint32_t> numbers(table.primary_key.size());
    std::ranges::transform(table.primary_key, numbers.begin(),
                           [&table](int c) { return table.schema.columns[static_cast<std::size_t>(c)].number; });
    return numbers;
}

// Returns the value as an SQL literal, or nothing if SQLite would not read that back as exactly the same value.
Result<std::optional<std::string>> exact_literal(store::Database& database, const store::Value& value) {
    const auto quoted = TRY(database.prepare("SELECT quote(?1)"));
    TRY(quoted->run(value));
    std::optional<std::string> literal(quoted->column(0).text);
    const Result<std::int64_t> is_same = database.integer("SELECT ?1 IS " + *literal, value);
    if (!is_same || is_same.value() == 0) literal.reset();
    return literal;
}

}  // namespace

// ---- In the entry

Result<std::optional<RowLayout>> StoredRows::altered_layout(const record::Stream& table, const Convert& convert) {
    using Altered = std::optional<RowLayout>;
    RowLayout next{layout_.fields, {}, layout_.extra_place, layout_.has_row_ids};
    for (const std::size_t place : layout_.places)
        next.fields[place].name = concat('d', place);
    for (const ViewColumn& column : table_columns(table.schema)) {
        const int old = table_->schema.numbered(table.schema.columns[column.slot].number);
        next.places.push_back(old < 0 ? next.fields.size() : layout_.places[static_cast<std::size_t>(old)]);
        if (old < 0) next.fields.push_back({"", column.type});
        RowLayout::Field& field = next.fields[next.places.back()];
        if (field.type != column.type) return Altered();
        field.name = concat('c', column.slot);
    }
    if (!std::ranges::is_sorted(next.places) || next.fields.size() > layout_fields_max ||
        key_column_numbers(table) != key_column_numbers(*table_))
        return Altered();
    // A row of NULLs gets only the defaults.
    TRY(convert(std::string(item_head_bytes, row_item).append(layout_.places.size(), '\0'), item_));
    TRY(row_.read_item(table, next, item_));
    if (row_.extra.size() > (goes_by_time(table) ? item_head_bytes - 1 : 0)) return Altered();
    for (std::size_t place = layout_.fields.size(); place < next.fields.size(); ++place) {
        std::optional<std::string> literal = TRY(exact_literal(options_.database->connection(), row_.values[place]));
        if (!literal) return Altered();
        next.fields[place].default_sql = std::move(*literal);
    }
    // Every query parses this text under its own limits, and it also has the defaults of dropped columns.
    if (next.table_ddl(name_).size() > limits::sql_bytes_max / 2) return Altered();
    return Altered(std::move(next));
}

// Estimates the table's size after the change from its first rows, which are the same on every node. The exact size
// would need a full scan.
Result<std::uint64_t> StoredRows::converted_bytes(const Convert& convert) {
    const auto first = TRY(options_.database->prepare(concat("SELECT * FROM ", name_, " ORDER BY _k")));
    std::uint64_t count = 0, before = 0, after = 0;
    for (; count < sampled_rows_max && before < pass_slice_bytes && TRY(first->step()); ++count) {
        TRY(read_item(*table_, layout_, *first, scratch_));
        TRY(convert(scratch_, item_));
        before += counted_bytes(first->column(0).text, scratch_);
        after += counted_bytes(first->column(0).text, item_);
    }
    if (count == 0 || count == rows_) return after;
    if (after >= before) return bytes_ + (after - before) * rows_ / count;
    return bytes_ / before * after + bytes_ % before * after / before;
}

Status StoredRows::set_layout(const RowLayout& layout) {
    ViewDatabase& database = *options_.database;
    statements_ = {};
    TRY(database.begin());
    layout_undo_end_ = TRY(database.undo().add_definitions(name_));
    ViewDatabase::SqlDefinitions definitions = TRY(renamed_row_indexes(database, name_, layout));
    definitions.emplace_back(name_, layout.table_ddl(name_));
    definitions.emplace_back(name_ + "_by_key", key_index_ddl(name_, table_->primary_key));
    TRY(database.redefine(definitions));
    return prepare();
}

Result<bool> StoredRows::alter_in_place(const record::StreamPtr& table, const Convert& convert) {
    if (rows_ == 0) return false;
    TRY(flush());
    while (is_migrating())  // its Timeline has items with the old columns
        TRY(migrate_slice());
    TRY(prepare());
    const std::optional<RowLayout> next = TRY(altered_layout(*table, convert));
    if (!next) return false;
    cancel_work();
    bytes_ = TRY(converted_bytes(convert));
    cache_.clear();
    table_ = table;
    TRY(set_layout(*next));
    // For tails and sinks every row has changed. Beyond this many, they read the whole table again.
    const auto keys =
        TRY(options_.database->prepare(concat("SELECT _k FROM ", name_, " LIMIT ", ChangeNotes::keys_max + 1)));
    while (TRY(keys->step()))
        options_.on_written(keys->column(0).text, false);
    return true;
}

// ---- Between entries

// Until a checkpoint has the new layout, a restart restores the earlier one, which needs the rows unchanged.
bool StoredRows::has_lasting_layout() const {
    return !is_migrating() && options_.database->undo().is_checkpointed(layout_undo_end_);
}

Result<StoredRows::Work> StoredRows::due_work(std::uint64_t spare_bytes) {
    if (!has_lasting_layout()) return Work::none;
    TRY(prepare());
    if (layout_.has_dropped_values()) return Work::erase_columns;
    return TRY(wide_rows_.is_due(*options_.database, name_, 3 * bytes_, spare_bytes)) ? Work::compact : Work::none;
}

Result<bool> StoredRows::work_slice(Work work, std::size_t rows_max) {
    if (work == Work::erase_columns) return erase_slice(rows_max);
    layout_.has_row_ids = TRY(wide_rows_.copy_slice(*options_.database, name_, rows_max));
    return layout_.has_row_ids;
}

Result<bool> StoredRows::erase_slice(std::size_t rows_max) {
    ViewDatabase& database = *options_.database;
    TRY(database.begin());
    if (!pass_) {
        const auto last = TRY(database.prepare(concat("SELECT max(_k) FROM ", name_)));
        TRY(last->step());
        pass_ = Pass{"", std::string(last->column(0).text)};
    }
    const std::string after = pass_->after;
    const auto next = TRY(database.prepare(concat("SELECT * FROM ", name_, " WHERE _k > ?1 AND _k <= ?2 ORDER BY _k")));
    next->bind(1, store::Value::of_blob(after));
    next->bind(2, store::Value::of_blob(pass_->last));
    std::vector<std::pair<std::string, std::string>> stale;  // keys and items
    bool has_more = true;
    for (std::size_t count = 0, bytes = 0; count < rows_max && bytes < pass_slice_bytes; ++count) {
        has_more = TRY(next->step());
        if (!has_more) break;
        pass_->after = next->column(0).text;
        bool has_values = false;
        for (std::size_t place = 0; place < layout_.fields.size(); ++place) {
            const store::Value value = next->column(static_cast<int>(place) + 1);
            bytes += sizeof(double) + value.text.size();
            has_values |= value.type != store::ValueType::null && !layout_.fields[place].is_column();
        }
        if (has_values) TRY(read_item(*table_, layout_, *next, stale.emplace_back(pass_->after, "").second));
    }
    next->reset();
    // A row that shrinks in place would leave the rest of its page unused.
    for (const auto& [key, item] : stale)
        TRY(write(key, {}));
    for (const auto& [key, item] : stale)
        TRY(write(key, item));
    if (has_more) return false;
    pass_.reset();
    RowLayout erased = layout_;
    for (std::size_t place = 0; place < erased.fields.size(); ++place)
        if (erased.fields[place].has_dropped_values()) erased.fields[place] = {concat('e', place), ""};
    TRY(set_layout(erased));  // with an undo record, because earlier records can bring values back
    return true;
}

void StoredRows::cancel_work() {
    pass_.reset();
    wide_rows_.reset(*options_.database, name_);
}

}  // namespace weir::apply
