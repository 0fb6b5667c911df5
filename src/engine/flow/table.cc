#include "flow/table.h"

#include "base/format_rules.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/wire.h"
#include "definitions/table_key.h"
#include "flow/event_json.h"
#include "flow/sql_row.h"
#include "flow/terms.h"
#include "record/json.h"
#include "record/now_default.h"
#include "sql/flow.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

namespace weir::apply {
namespace {

using record::ColumnType;
using stream::Timeline;

constexpr std::string_view no_item = "n";
constexpr std::string_view deletions_queue = "q";  // the other keys of that Timeline begin with deleted_item
constexpr std::uint64_t ordered_rows_bytes = 32 * limits::mib;  // of rows whose keys order_keys() sorts at once
constexpr std::size_t prefetched_keys = 32, unsorted_keys_max = 16'384, kept_dirty_bytes_max = 128 * limits::kib;
constexpr std::size_t rewritten_row_bytes = 512, rewritten_bytes_max = limits::mib;  // of memory: a row, and one step

struct ChangePlace {
    std::int64_t time_ms = 0;
    std::int32_t partition = 0;
    std::int64_t offset = 0, append_ms = 0;
};

ChangePlace place_of_item(std::string_view item) {
    WireReader in(item.substr(1));
    return {in.i64(), in.i32(), in.i64(), in.i64()};
}

std::string_view value_or_empty(const std::optional<Timeline::Item>& item) {
    return item ? item->value : std::string_view();
}

Result<std::optional<Timeline::Item>> item_at(Timeline& timeline, std::string_view key, stream::Moment moment) {
    auto found = timeline.at_or_before(key, moment);
    if (found && found.value() && found.value()->moment != moment) return std::optional<Timeline::Item>();
    return found;
}

// Makes the cells of a row for another definition. A new column, and one of another type, is read from the old row as
// from an event, so it gets what a sender of that row would get. In a table FROM TOPIC, a new column is read from
// the key and the value of the record that the row has.
class RowConverter {
  public:
    // All outlive it.
    RowConverter(const record::Schema& from, const record::Schema& to, const record::Schema* topic)
        : from_(from), to_(to) {
        if (topic != nullptr) {
            record_.on_error = topic->on_error;
            record_.registered = topic->registered;
        }
        for (std::size_t c = 0; c + 1 < to.columns.size(); ++c) {
            record::Column column = to.columns[c];
            const int old = from.numbered(column.number);
            const bool stays =
                old >= 0 && from.columns[static_cast<std::size_t>(old)].stored_type() == column.stored_type();
            origins_.push_back({old, stays});
            if (stays) continue;
            const int copied = old < 0 && topic != nullptr ? topic->column(column.name) : -1;
            // A row does not have the time of its record.
            if (copied >= 0 &&
                topic->columns[static_cast<std::size_t>(copied)].source != record::ColumnSource::timestamp) {
                origins_.back().is_of_record = true;
                record_.columns.push_back(topic->columns[static_cast<std::size_t>(copied)]);
                continue;
            }
            column.source = record::ColumnSource::value;
            column.path = {{concat('c', c)}};
            column.further_paths.clear();
            if (old >= 0) column.default_sql.clear();
            if (record::has_now_default(column) && !column.earlier_defaults.empty())
                column.default_sql = column.earlier_defaults.front().sql;  // the time of ADD COLUMN
            column.earlier_defaults.clear();
            read_.columns.push_back(std::move(column));
        }
    }

    // Whether all rows get the same new values.
    bool only_adds_defaults() const {
        return std::ranges::all_of(
            origins_, [](const Origin& from) { return from.stays || (from.column < 0 && !from.is_of_record); });
    }

    // Appends the new cells to `item`. False: the old ones are malformed.
    bool convert(std::string_view cells, std::string& item) {
        WireReader in(cells);
        cells_.clear();
        for (std::size_t c = 0; c + 1 < from_.columns.size(); ++c)
            cells_.push_back(read_table_cell(in, from_.columns[c]));
        if (!read_.columns.empty()) decode_others();
        if (!record_.columns.empty()) decode_record();
        WireWriter out(item);
        std::size_t next = 0, next_of_record = 0;
        for (std::size_t c = 0; c < origins_.size(); ++c)
            write_table_cell(out, to_.columns[c],
                             origins_[c].stays          ? cells_[static_cast<std::size_t>(origins_[c].column)]
                             : origins_[c].is_of_record ? decoded(record_, record_values_, next_of_record++)
                                                        : decoded(read_, values_, next++));
        return in.ok();
    }

  private:
    struct Origin {
        int column = -1;
        bool stays = false;  // it has the same type
        bool is_of_record = false;
    };

    void decode_others() {
        event_ = "{\"\":0";
        for (std::size_t c = 0; c < origins_.size(); ++c) {
            const auto old = static_cast<std::size_t>(origins_[c].column);
            if (origins_[c].stays || origins_[c].column < 0 || !cells_[old].is_present) continue;
            append_all(event_, ",\"c", c, "\":");
            append_json_value(event_, from_.columns[old],
                              cell_value(from_.columns[old], cells_[old].number, cells_[old].text, scratch_));
        }
        event_ += '}';
        event_.reserve(event_.size() + record::JsonDecoder::padding_bytes);
        values_.reset(read_);
        decoder_.decode_stored(read_, {event_}, values_);
    }

    void decode_record() {
        event_ = cells_[static_cast<std::size_t>(from_.column(sql::value_bytes_column))].text;
        event_.reserve(event_.size() + record::JsonDecoder::padding_bytes);
        record_values_.reset(record_);
        record_decoder_.decode_stored(record_, {.bytes = event_, .key = cells_[0].text}, record_values_);
    }

    static TableCell decoded(const record::Schema& schema, const record::ColumnBatch& values, std::size_t c) {
        if (values.columns[c].present[0] == 0) return {};
        return record::is_sliced(schema.columns[c].type) ? TableCell{true, 0, values.text(c, 0)}
                                                         : TableCell{true, values.columns[c].number[0]};
    }

    const record::Schema &from_, &to_;
    std::vector<Origin> origins_;  // by new column
    record::Schema read_;          // the new columns that do not stay
    record::Schema record_;        // the new columns of the topic
    record::JsonDecoder decoder_, record_decoder_;
    record::ColumnBatch values_, record_values_;
    std::vector<TableCell> cells_;
    std::string event_, scratch_;
};

}  // namespace

Result<std::unique_ptr<Table>> Table::open(record::StreamPtr changes, Timeline::Options options,
                                           stream::StateReader& state) {
    std::unique_ptr<Table> table(new Table(std::move(changes)));
    options.prefix += row_item;
    table->rows_ = TRY(Timeline::open(options, state));
    options.prefix.back() = deleted_item;
    table->deleted_ = TRY(Timeline::open(options, state));
    options.prefix.back() = 'x';
    table->order_ = TRY(Timeline::open(options, state));
    return table;
}

void Table::use_stored_rows(std::unique_ptr<StoredRows> stored) {
    stored_ = std::move(stored);
}

std::vector<Timeline*> Table::timelines() const {
    if (!rows_) return {deleted_.get(), order_.get()};
    return {rows_.get(), deleted_.get(), order_.get()};
}

// Valid until the next call.
std::string_view Table::whole(const TableKey& key) {
    whole_ = key.bytes;
    append_key_integer(whole_, key.moment.time_ms);
    return whole_;
}

Result<std::string_view> Table::row_at(const TableKey& key) {
    if (stored_) return stored_->find(whole(key));
    return value_or_empty(TRY(item_at(*rows_, key.bytes, key.moment)));
}

Result<std::string_view> Table::cells_at(std::string_view row_key) {
    return cells_of(TRY(stored_ ? stored_->find(row_key) : row_at(split_key(row_key))));
}

Result<std::optional<Timeline::Item>> Table::row_at_or_before(const TableKey& key) {
    return stored_ ? stored_->at_or_before(whole(key)) : rows_->at_or_before(key.bytes, key.moment);
}

Status Table::set_row(const TableKey& key, std::string_view item) {
    const std::string_view row_key = whole(key);
    if (is_followed_)
        add_dirty(row_key, TRY(cells_at(row_key)));
    else if (!stored_)
        make_dirty(row_key);
    if (stored_) return stored_->put(row_key, item);
    TRY(item.empty() ? rows_->erase(key.bytes, key.moment) : rows_->put(key.bytes, key.moment, item));
    return {};
}

void Table::expect_rows(const stream::PartitionRows& changes, std::size_t from) {
    for (std::size_t i = from; i < std::min(from + prefetched_keys, changes.rows.size()); ++i) {
        if (!read_table_key(*changes_, *changes.columns, changes.rows[i], key_, scratch_)) continue;
        stored_ ? stored_->expect(whole(key_)) : rows_->expect(key_.bytes);
    }
    stored_ ? stored_->prefetch() : rows_->prefetch();
}

bool Table::add_to_key(TableKey& key, std::size_t part, const store::Value& value) const {
    return add_to_table_key(*changes_, key, part, value);
}

// Into key_ and item_. False: its key is NULL.
bool Table::read_change(const stream::PartitionRows& changes, std::size_t i) {
    const record::ColumnBatch& batch = *changes.columns;
    const std::vector<record::Column>& columns = changes_->schema.columns;
    const std::uint32_t row = changes.rows[i];
    if (!read_table_key(*changes_, batch, row, key_, scratch_)) return false;
    const record::ColumnData& deleted = batch.columns[width()];
    const bool deletes = deleted.present[row] != 0 && deleted.number[row] != 0;
    item_.assign(1, deletes ? deleted_item : row_item);
    WireWriter out(item_);
    out.i64(goes_by_time(*changes_) ? batch.event_time_ms[row] : changes.append_time_ms);
    out.i32(changes.partition);
    out.i64(changes.base_offset + static_cast<std::int64_t>(i));
    out.i64(changes.append_time_ms);
    for (std::size_t c = 0; c < width() && !deletes; ++c) {
        out.u8(batch.columns[c].present[row]);
        if (batch.columns[c].present[row] == 0) continue;
        if (record::is_sliced(columns[c].type))
            out.bytes(batch.text(c, row));
        else
            out.i64(batch.columns[c].number[row]);
    }
    return true;
}

Result<std::string_view> Table::item_of_change() {
    if (const std::string_view row = TRY(row_at(key_)); !row.empty()) return row;
    if (deleted_->items() == 0) return no_item;
    const auto found = TRY(item_at(*deleted_, deleted_item + key_.bytes, key_.moment));
    return found ? found->value : no_item;
}

// It does not matter whether end_entry() has already forgotten a key that was deleted too long ago.
bool Table::wins_over(std::string_view old, const stream::PartitionRows& changes) const {
    if (!goes_by_time(*changes_) || old == no_item) return true;
    const ChangePlace now = place_of_item(item_), before = place_of_item(old);
    if (old[0] == deleted_item && now.append_ms - before.append_ms > deleted_key_ms) return true;
    // Changes come in the order of their ranks and offsets, so this one is the later one.
    if (changes.entry.value != 0) return now.time_ms >= before.time_ms;
    return std::tie(now.time_ms, now.partition, now.offset) >=
           std::tie(before.time_ms, before.partition, before.offset);
}

Status Table::store_change(bool was_deleted, bool has_overlays) {
    if (order_->items() > 0 && item_[0] == row_item) TRY(order_->put_name({}, in_order(key_.bytes), {}));
    if (order_->items() > 0 && item_[0] != row_item && !has_overlays) TRY(order_->erase_name({}, in_order(key_.bytes)));
    if (item_[0] == row_item) {
        if (was_deleted) TRY(deleted_->erase(deleted_item + key_.bytes, key_.moment));
        return set_row(key_, item_);
    }
    TRY(set_row(key_, {}));
    if (!goes_by_time(*changes_)) return {};  // its changes come in order
    TRY(deleted_->put(deleted_item + key_.bytes, key_.moment, item_));
    const ChangePlace place = place_of_item(item_);
    const std::uint64_t tie =
        static_cast<std::uint64_t>(place.partition) << 48 | static_cast<std::uint64_t>(place.offset);
    TRY(deleted_->put(deletions_queue, {place.append_ms, tie}, whole_key(key_)));
    return {};
}

Status Table::apply(const stream::PartitionRows& changes, std::span<Timeline* const> overlays) {
    for (std::size_t i = 0; i < changes.rows.size(); ++i) {
        if (i % prefetched_keys == 0) expect_rows(changes, i);
        if (!read_change(changes, i)) continue;
        const std::string_view old = TRY(item_of_change());
        for (Timeline* overlay : overlays)
            if (!TRY(item_at(*overlay, key_.bytes, key_.moment))) TRY(overlay->put(key_.bytes, key_.moment, old));
        if (wins_over(old, changes)) TRY(store_change(old[0] == deleted_item, !overlays.empty()));
    }
    return {};
}

Status Table::put(std::span<const store::Value> key, const std::vector<store::Value>* row) {
    for (std::size_t part = 0; part < key.size(); ++part)
        if (!add_to_key(key_, part, key[part])) return {};
    item_.assign(item_head_bytes, row != nullptr ? row_item : deleted_item);
    WireWriter out(item_);
    for (std::size_t c = 0; row != nullptr && c < width(); ++c) {
        const record::Column& column = changes_->schema.columns[c];
        store::Value value = record::is_sliced(column.type) ? row->at(c) : key_number(row->at(c), column.type);
        if (value.type == store::ValueType::real && column.type != ColumnType::real && !record::is_sliced(column.type))
            value = std::abs(value.real) < 0x1p63 ? store::Value::of(static_cast<std::int64_t>(value.real))
                                                  : store::Value();
        out.u8(value.type != store::ValueType::null ? 1 : 0);
        if (value.type == store::ValueType::null) continue;
        const bool is_real = value.type == store::ValueType::real;
        if (column.type == ColumnType::real) {
            out.i64(std::bit_cast<std::int64_t>(is_real ? value.real : static_cast<double>(value.integer)));
        } else if (!record::is_sliced(column.type)) {
            out.i64(value.integer);
        } else if (column.is_untyped || value.type < store::ValueType::text) {
            scratch_.clear();
            append_json_value(scratch_, column, value);
            out.bytes(scratch_);
        } else {
            out.bytes(value.text);
        }
    }
    TRY(store_change(false, false));
    discard_dirty_rows();
    return {};
}

Status Table::apply_to_overlay(const stream::PartitionRows& changes, Timeline& overlay) {
    for (std::size_t i = 0; i < changes.rows.size(); ++i) {
        if (!read_change(changes, i)) continue;
        const auto old = TRY(item_at(overlay, key_.bytes, key_.moment));
        if (old && wins_over(old->value, changes)) TRY(overlay.put(key_.bytes, key_.moment, item_));
    }
    return {};
}

Status Table::end_entry(std::int64_t append_ms, std::uint64_t keys_max) {
    // Ends: each turn takes one from the queue.
    while (deleted_->items() > 0) {
        const auto oldest = TRY(deleted_->at_or_after(deletions_queue, stream::first_moment));
        if (!oldest || append_ms - oldest->moment.time_ms <= deleted_key_ms) break;
        if (oldest->value.size() < sizeof(beu64)) return malformed_row();
        const TableKey key = split_key(oldest->value);
        TRY(deleted_->erase(deletions_queue, oldest->moment));
        const auto deletion = TRY(item_at(*deleted_, deleted_item + key.bytes, key.moment));
        if (deletion && append_ms - place_of_item(deletion->value).append_ms > deleted_key_ms)
            TRY(deleted_->erase(deleted_item + key.bytes, key.moment));
    }
    const std::string advice = ": DROP it, and CREATE it with fewer keys";
    if (stored_) keys_max = stored_->keys_max();
    if (kept_keys() > keys_max)
        return with_reason(Reason::has_advice,
                           make_error(Errc::too_large, "it has more than ", keys_max, " keys", advice));
    if (kept_bytes() > bytes_max())
        return with_reason(Reason::has_advice, make_error(Errc::too_large, "its rows have more than ",
                                                          bytes_max() / limits::gib, " GiB", advice));
    return {};
}

std::uint64_t Table::bytes_max() const {
    return stored_ ? limits::table_bytes_max : limits::view_state_bytes_max;
}

stream::LimitUse Table::limit_use(std::uint64_t keys_max) const {
    return stream::nearest_limit({{kept_keys(), stored_ ? stored_->keys_max() : keys_max, "keys", true},
                                  {kept_bytes(), bytes_max(), nullptr, true}});
}

Status Table::erase(std::string_view row_key) {
    const TableKey key = split_key(row_key);
    TRY(set_row(key, {}));
    if (order_->items() > 0) TRY(order_->erase_name({}, in_order(key.bytes)));
    return {};
}

Status Table::list_deleted_keys(const stream::OnKey& on_key) {
    std::vector<store::Value> parts, row(width());
    return deleted_->for_each(deletions_queue, stream::first_moment, [&](const Timeline::Item& item) -> Result<bool> {
        std::deque<std::string> texts;
        if (!table_key_values(*changes_, item.value, parts, texts)) return malformed_row();
        for (std::size_t part = 0; part < parts.size(); ++part)
            row[static_cast<std::size_t>(changes_->primary_key[part])] = parts[part];
        TRY(on_key(item.value, row));
        return true;
    });
}

Status Table::forget_deleted_keys(const stream::IsErased& is_erased) {
    const Timeline::Taken gone = TRY(deleted_->take_if(deletions_queue, [&is_erased](const Timeline::Item& item) {
        return item.value.size() >= sizeof(beu64) && is_erased(item.value);
    }));
    for (const auto& queued : gone) {
        const TableKey key = split_key(queued.second);
        TRY(deleted_->erase(deleted_item + key.bytes, key.moment));
        if (order_->items() > 0) TRY(order_->erase_name({}, in_order(key.bytes)));
    }
    return {};
}

Result<std::string_view> Table::find(const TableKey& key, bool is_asof, Timeline* overlay) {
    if (overlay != nullptr && overlay->items() > 0) return find_in_overlay(key, is_asof, *overlay);
    return cells_of(is_asof ? value_or_empty(TRY(row_at_or_before(key))) : TRY(row_at(key)));
}

std::optional<TableKey> table_key_of(const Table& table, std::span<const store::Value> row) {
    const std::vector<int>& columns = table.definition().primary_key;
    TableKey key;
    for (std::size_t part = 0; part < columns.size(); ++part)
        if (!table.add_to_key(key, part, row[static_cast<std::size_t>(columns[part])])) return std::nullopt;
    return key;
}

std::string row_key_of(const record::Stream& table, std::span<const store::Value> parts) {
    TableKey key;
    for (std::size_t part = 0; part < parts.size(); ++part)
        if (!add_to_table_key(table, key, part, parts[part])) return {};
    append_key_integer(key.bytes, key.moment.time_ms);
    return std::move(key.bytes);
}

Result<std::int64_t> Table::event_time_of(const TableKey& key) {
    const std::string_view item = TRY(row_at(key));
    if (item.empty()) return Error{Errc::corrupt, "a row of a table cannot be found by its key"};
    return place_of_item(item).time_ms;
}

// From a key to its name in the index, and back: the bits of negative REALs sort the wrong way round.
std::string Table::in_order(std::string_view key) const {
    std::string name(key);
    if (last_key_type() != ColumnType::real || name.size() < sizeof(beu64)) return name;
    const std::size_t at = name.size() - sizeof(beu64);
    for (std::size_t i = at; static_cast<std::uint8_t>(name[at]) < 0x80 && i < name.size(); ++i)
        name[i] = static_cast<char>(name[i] ^ (i == at ? 0x7f : 0xff));
    return name;
}

Status Table::order_keys(stream::StateDrafts& drafts) {
    if (last_key_type() == ColumnType::timestamp || order_->items() > 0) return {};
    TRY(order_->put_name("in use", "x", {}));
    if (stored_) {
        return stored_->for_each([&](std::string_view key, std::string_view) -> Status {
            TRY(order_->put_name({}, in_order(split_key(key).bytes), {}));
            return order_->dirty_bytes() > ordered_rows_bytes / 4 ? order_->spill(drafts) : Status();
        });
    }
    // The state cannot change while its keys are listed, so each pass takes a share of them that fits in memory.
    const std::uint64_t passes = rows_->bytes() / ordered_rows_bytes + 1;
    for (std::uint64_t pass = 0; pass < passes; ++pass) {
        std::set<std::string> names;
        TRY(rows_->for_each_key([&](std::string_view key) {
            if (std::hash<std::string_view>()(key) % passes == pass) names.insert(in_order(key));
        }));
        for (const std::string& name : names) {
            if (TRY(item_at(*rows_, in_order(name), {}))) TRY(order_->put_name({}, name, {}));
            if (order_->dirty_bytes() > ordered_rows_bytes / 4) TRY(order_->spill(drafts));
        }
    }
    return {};
}

Result<std::string_view> Table::find_up_to(TableKey& key, store::Value bound, bool is_strict, Timeline* overlay) {
    const ColumnType type = last_key_type();
    if (!record::is_sliced(type) && type != ColumnType::real && type != ColumnType::timestamp) {
        bound = key_number(bound, type);
        const bool is_between = bound.type == store::ValueType::real && bound.real != std::floor(bound.real);
        if (is_between) bound = store::Value::of(std::floor(bound.real));
        is_strict = is_strict && !is_between;
        if (bound.type == store::ValueType::real && bound.real >= 9.2e18) bound = store::Value::of(INT64_MAX);
    }
    if (!add_to_key(key, changes_->primary_key.size() - 1, bound)) return std::string_view();
    if (type == ColumnType::timestamp) {
        if (is_strict && __builtin_sub_overflow(key.moment.time_ms, 1, &key.moment.time_ms)) return std::string_view();
        return find(key, true, overlay);
    }
    std::string until = in_order(key.bytes);
    const std::string others = key.bytes.substr(0, key.last_at);
    // Ends: each turn goes back to an earlier name.
    for (;; is_strict = true) {
        const auto listed = TRY(order_->at_or_before_name({}, until, is_strict));
        if (!listed || !listed->name.starts_with(others)) return std::string_view();
        until = listed->name;
        key.bytes = in_order(until);
        if (const std::string_view cells = TRY(find(key, false, overlay)); !cells.empty()) return cells;
    }
}

Result<std::string_view> Table::find_in_overlay(const TableKey& key, bool is_asof, Timeline& overlay) {
    if (!is_asof) {
        const auto copied = TRY(item_at(overlay, key.bytes, key.moment));
        return cells_of(copied ? copied->value : TRY(row_at(key)));
    }
    // Ends: each turn goes back to an earlier item.
    for (TableKey until = key;;) {
        const auto copied = TRY(overlay.at_or_before(until.bytes, until.moment));
        const auto live = TRY(row_at_or_before(until));
        const auto& latest = copied && (!live || copied->moment >= live->moment) ? copied : live;
        if (!latest) return std::string_view();
        const std::string_view cells = cells_of(latest->value);
        if (!cells.empty() || latest->moment.time_ms == INT64_MIN) return cells;
        until.moment = {latest->moment.time_ms - 1, 0};
    }
}

Status Table::append_cells(std::string_view cells, const record::Schema& planned, record::ColumnBatch& batch,
                           std::size_t first, const std::vector<bool>& used) const {
    WireReader in(cells);
    const std::vector<record::Column>& now = changes_->schema.columns;
    // Numbers rise with the position. The planned ones do too, unless a view was replaced by one with another order.
    for (std::size_t c = 0, next = 0; c + 1 < planned.columns.size(); ++c) {
        if (!used[first + c]) continue;
        const std::uint32_t wanted = planned.columns[c].number;
        if (next > 0 && now[next - 1].number >= wanted) {
            if (!in.ok()) break;
            in = WireReader(cells);
            next = 0;
        }
        TableCell cell;
        for (; !cells.empty() && next < width() && now[next].number <= wanted; ++next)
            if (const TableCell read = read_table_cell(in, now[next]); now[next].number == wanted) cell = read;
        record::ColumnData& column = batch.columns[first + c];
        column.present.push_back(cell.is_present ? 1 : 0);
        if (!record::is_sliced(planned.columns[c].type)) {
            column.number.push_back(cell.number);
            continue;
        }
        column.slice.push_back(
            {static_cast<std::uint32_t>(batch.bytes.size()), static_cast<std::uint32_t>(cell.text.size())});
        batch.bytes += cell.text;
    }
    return in.ok() ? Status() : malformed_row();
}

Status Table::check_room_for(const record::Schema& next) const {
    constexpr std::uint64_t cell_bytes = 9;
    std::uint64_t more = 0;
    for (const record::Column& column : next.columns)
        if (changes_->schema.numbered(column.number) < 0) more += cell_bytes + column.default_sql.size();
    if (more == 0 || row_bytes() + more * rows() <= bytes_max()) return {};
    return make_error(Errc::too_large, "with the new columns, the rows of ", changes_->name, " would have more than ",
                      bytes_max() / limits::gib, " GiB: use a shorter DEFAULT, or drop a column first");
}

void Table::rename_columns(record::StreamPtr changes) {
    if (stored_) stored_->rename_columns(changes);
    changes_ = std::move(changes);
}

Status Table::rewrite_rows(record::StreamPtr changes, const record::StreamPtr& topic, Format in_force,
                           const std::function<Status(std::size_t bytes)>& on_some) {
    const record::StreamPtr old = std::exchange(changes_, std::move(changes));
    RowConverter converter(old->schema, changes_->schema, topic == nullptr ? nullptr : &topic->schema);
    const auto convert = [&converter](std::string_view item, std::string& converted) {
        converted = item.substr(0, item_head_bytes);
        return converter.convert(cells_of(item), converted) ? Status() : malformed_row();
    };
    if (stored_ && in_force >= since::tables_altered_in_place && converter.only_adds_defaults() &&
        TRY(stored_->alter_in_place(changes_, convert)))
        return {};
    if (stored_) return stored_->rewrite(changes_, convert);
    std::size_t bytes = 0;
    TRY(rows_->walk_keys("", [&](const std::string& key) -> Status {
        // Ends: each turn goes on to a later time.
        for (stream::Moment from = stream::first_moment;;) {
            const std::optional<Timeline::Item> row = TRY(rows_->at_or_after(key, from));
            if (!row) return {};
            const stream::Moment moment = row->moment;
            TRY(convert(row->value, item_));
            TRY(rows_->put(key, moment, item_));
            make_dirty(whole_key({key, moment}));
            bytes += rewritten_row_bytes + item_.size();
            if (bytes >= rewritten_bytes_max) TRY(on_some(std::exchange(bytes, 0)));
            from = {moment.time_ms, moment.tie + 1};
        }
    }));
    return on_some(bytes);
}

void Table::make_dirty(std::string_view row_key) {
    add_dirty(row_key, std::nullopt);
}

void Table::add_dirty(std::string_view row_key, std::optional<std::string_view> old_cells) {
    DirtyRow& row = dirty_.emplace_back(
        DirtyRow{first_bytes_of(row_key), dirty_texts_.size(), static_cast<std::uint32_t>(row_key.size()), {}});
    dirty_texts_ += row_key;
    if (old_cells) {
        row.old_bytes = static_cast<std::uint32_t>(old_cells->size());
        dirty_texts_ += *old_cells;
    }
    if (dirty_.size() > 2 * sorted_ + unsorted_keys_max) sort_dirty();
}

std::uint64_t Table::dirty_bytes() const {
    return dirty_.size() * sizeof(DirtyRow) + dirty_texts_.size() + (stored_ ? stored_->dirty_bytes() : 0);
}

// The first change of a key has the row that readers know, so that one stays.
void Table::sort_dirty() {
    if (sorted_ == dirty_.size()) return;
    const auto is_less = [this](const DirtyRow& a, const DirtyRow& b) {
        if (a.first_bytes != b.first_bytes) return a.first_bytes < b.first_bytes;
        return std::pair(key_of(a), a.at) < std::pair(key_of(b), b.at);
    };
    const auto unsorted = dirty_.begin() + static_cast<std::ptrdiff_t>(sorted_);
    std::sort(unsorted, dirty_.end(), is_less);
    std::inplace_merge(dirty_.begin(), unsorted, dirty_.end(), is_less);
    const auto has_same_key = [this](const DirtyRow& a, const DirtyRow& b) {
        return a.first_bytes == b.first_bytes && key_of(a) == key_of(b);
    };
    dirty_.erase(std::unique(dirty_.begin(), dirty_.end(), has_same_key), dirty_.end());
    sorted_ = dirty_.size();
}

std::optional<std::string_view> Table::old_cells_of(const DirtyRow& row) const {
    if (!row.old_bytes) return std::nullopt;
    return std::string_view(dirty_texts_).substr(row.at + row.key_bytes, *row.old_bytes);
}

std::optional<std::string_view> Table::old_cells_of(std::string_view row_key) {
    sort_dirty();
    const auto found =
        std::ranges::lower_bound(dirty_, row_key, {}, [this](const DirtyRow& row) { return key_of(row); });
    return found != dirty_.end() && key_of(*found) == row_key ? old_cells_of(*found) : std::nullopt;
}

void Table::discard_dirty_rows() {
    dirty_.clear();
    dirty_texts_.clear();
    if (dirty_.capacity() > unsorted_keys_max) dirty_.shrink_to_fit();
    if (dirty_texts_.capacity() > kept_dirty_bytes_max) dirty_texts_.shrink_to_fit();
    sorted_ = 0;
}

Status Table::take_dirty_rows(const OnChange& on_change) {
    SqlRow before, after;
    std::string cells;  // a copy, because readers may look up other rows
    sort_dirty();
    for (std::size_t i = 0; i < dirty_.size(); ++i) {
        if (!stored_ && i % prefetched_keys == 0) {
            for (const DirtyRow& next : std::span(dirty_).subspan(i, std::min(prefetched_keys, dirty_.size() - i)))
                rows_->expect(key_of(next).substr(0, next.key_bytes - sizeof(beu64)));
            rows_->prefetch();
        }
        const std::string_view key = key_of(dirty_[i]);
        cells = TRY(cells_at(key));
        const std::string_view old_cells = old_cells_of(dirty_[i]).value_or(cells);
        const bool has_before = is_followed_ && !old_cells.empty();
        if (has_before) TRY(before.read_cells(*changes_, old_cells));
        if (!cells.empty()) TRY(after.read_cells(*changes_, cells));
        TRY(on_change(key, has_before ? &before.values : nullptr, cells.empty() ? nullptr : &after.values));
    }
    discard_dirty_rows();
    return {};
}

}  // namespace weir::apply
