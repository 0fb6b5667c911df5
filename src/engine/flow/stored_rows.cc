#include "flow/stored_rows.h"

#include "base/check.h"
#include "base/limits.h"
#include "definitions/tables.h"
#include "durable/view_database.h"
#include "flow/row_changes.h"
#include "flow/table_item.h"
#include "os/thread.h"
#include "planner/flow_plan.h"

#include <algorithm>

namespace weir::apply {
namespace {

constexpr std::uint64_t row_cache_bytes_min = 64 * limits::kib;  // however many share the cache
constexpr std::size_t undo_record_bytes = 256 * limits::kib;     // and one more row
constexpr std::uint64_t counted_row_bytes = 24;                  // beside its `_k` and its item
constexpr unsigned stored_rows_a_turn = 32;
constexpr std::size_t prefetched_rows = 4;
constexpr std::size_t migrated_rows_max = 256, migrated_bytes_max = limits::mib;  // in one slice

bool has_same_values(const store::Statement& row, const std::vector<store::Value>& values) {
    for (std::size_t c = 0; c < values.size(); ++c) {
        const store::Value has = row.column(static_cast<int>(c) + 1);
        if (has.type != values[c].type || has.integer != values[c].integer || has.real != values[c].real ||
            has.text != values[c].text)
            return false;
    }
    return true;
}

}  // namespace

std::uint64_t StoredRows::counted_bytes(std::string_view key, std::string_view item) {
    return item.empty() ? 0 : counted_row_bytes + key.size() + item.size();
}

StoredRows::StoredRows(record::StreamPtr table, Options options)
    : table_(std::move(table)), options_(std::move(options)), name_(view_table(table_->id)) {
    ++options_.shared_cache->holders;
}

StoredRows::~StoredRows() {
    CHECK(options_.shared_cache->holders > 0);
    --options_.shared_cache->holders;
    options_.shared_cache->bytes -= allowed_bytes_;
}

Result<std::unique_ptr<StoredRows>> StoredRows::recover(const record::StreamPtr& table, const Options& options,
                                                        stream::StateReader& state, stream::Timeline& old_rows) {
    const std::optional<std::string> totals = TRY(state.get(options.state_key));
    if (!totals) return std::unique_ptr<StoredRows>();
    auto stored = std::make_unique<StoredRows>(table, options);
    WireReader in(*totals);
    stored->rows_ = in.u64();
    stored->bytes_ = in.u64();
    if (!in.at_end()) {
        stored->old_rows_ = &old_rows;
        stored->migrated_rows_ = in.u64();
        stored->migrated_key_ = in.bytes();
    }
    if (!in.ok() || !in.at_end()) return Error{Errc::corrupt, "the totals of a table in the checkpoint are malformed"};
    return stored;
}

Status StoredRows::collect_checkpoint(stream::StateChanges& changes) const {
    CHECK(dirty_keys_.empty());
    CHECK(earlier_.empty());
    std::string totals;
    WireWriter out(totals);
    out.u64(rows_);
    out.u64(bytes_);
    if (is_migrating()) {
        out.u64(migrated_rows_);
        out.bytes(migrated_key_);
    }
    return changes.add({options_.state_key, std::move(totals)});
}

// ---- The SQL table

// In a replay, view.db may have the table from before the crash.
Status StoredRows::make_table() {
    const std::vector<std::size_t> key(table_->primary_key.begin(), table_->primary_key.end());
    TRY(options_.database->begin());
    return options_.database->exec(concat("DROP TABLE IF EXISTS ", name_, "; ",
                                          rows_table_ddl(table_->id, table_columns(table_->schema), key, ", _x BLOB")));
}

Result<std::unique_ptr<StoredRows>> StoredRows::create(const record::StreamPtr& table, const Options& options) {
    auto stored = std::make_unique<StoredRows>(table, options);
    TRY(stored->make_table());
    return stored;
}

// SQLite rewrites the index by key if a statement sets one of its columns. Only a key without a type can change under
// one `_k`, from 1 to '1'.
std::string StoredRows::upsert_sql() const {
    std::string values = "?", updates;
    int column = 0;
    for (const RowLayout::Field& field : layout_.fields) {
        values += ", ?";
        const bool is_key = field.is_column() && std::ranges::count(table_->primary_key, column++) > 0;
        if (!is_key || field.type.empty())
            append_all(updates, updates.empty() ? "" : ", ", field.name, " = excluded.", field.name);
    }
    return concat("INSERT INTO ", name_, " VALUES (", values, ") ON CONFLICT DO UPDATE SET ", updates);
}

Status StoredRows::prepare() {
    if (statements_.remove) return {};
    ViewDatabase& database = *options_.database;
    layout_ = TRY(RowLayout::read(database.connection(), name_));
    if (layout_.places.size() + 1 != table_->schema.columns.size() || layout_.extra_place == 0)
        return make_error(Errc::corrupt, "view.db has other columns for ", table_->name, " than its definition");
    statements_.find = TRY(database.prepare(concat("SELECT * FROM ", name_, " WHERE _k = ?1")));
    statements_.find_before =
        TRY(database.prepare(concat("SELECT * FROM ", name_, " WHERE _k BETWEEN ?1 AND ?2 ORDER BY _k DESC LIMIT 1")));
    statements_.put = TRY(database.prepare(upsert_sql()));
    statements_.remove = TRY(database.prepare(concat("DELETE FROM ", name_, " WHERE _k = ?1")));
    return {};
}

Status StoredRows::write(std::string_view key, std::string_view item) {
    CHECK(options_.database->in_transaction());  // a row is committed together with its undo record
    row_.values.clear();
    if (!item.empty()) TRY(row_.read_item(*table_, layout_, item));
    wide_rows_.count(key, row_.values);
    store::Statement& statement = item.empty() ? *statements_.remove : *statements_.put;
    for (std::size_t c = 0; c < row_.values.size(); ++c)
        statement.bind(static_cast<int>(c) + 2, row_.values[c]);
    return statement.run(store::Value::of_blob(key));
}

Status StoredRows::read_item(const record::Stream& table, const RowLayout& layout, const store::Statement& row,
                             std::string& item) {
    const std::string_view key = row.column(0).text;
    if (key.size() < sizeof(beu64)) return malformed_row();
    item = is_migrating() ? TRY(old_item(key)) : std::string_view();
    return item.empty() ? item_of_row(table, layout, row, item) : Status();
}

Status StoredRows::scan(const record::Stream& table, const RowLayout& layout, const std::string& name,
                        const OnItem& on_item) {
    const auto all = TRY(options_.database->prepare(concat("SELECT * FROM ", name, " ORDER BY _k")));
    os::Pauses pauses(stored_rows_a_turn);
    for (std::string item; TRY(all->step()); pauses.step()) {
        TRY(read_item(table, layout, *all, item));
        TRY(on_item(all->column(0).text, item));
    }
    return {};
}

Status StoredRows::for_each(const OnItem& on_item) {
    TRY(flush());
    TRY(prepare());
    return scan(*table_, layout_, name_, on_item);
}

// The new rows need no undo records, because a start puts the retired table back.
Status StoredRows::rewrite(record::StreamPtr table, const Convert& convert) {
    CHECK(table->id == table_->id);
    TRY(flush());
    cancel_work();
    TRY(prepare());
    const RowLayout old_layout = layout_;
    cache_.clear();
    statements_ = {};
    ViewDatabase& database = *options_.database;
    const std::string retired = database.undo().free_name();
    TRY(database.begin());
    TRY(database.exec(concat("DROP INDEX IF EXISTS ", name_, "_by_key; ALTER TABLE ", name_, " RENAME TO ", retired)));
    TRY(database.undo().add_retired(name_, retired));
    const record::StreamPtr old = std::exchange(table_, std::move(table));
    TRY(make_table());
    TRY(prepare());
    bytes_ = 0;
    TRY(scan(*old, old_layout, retired, [&](std::string_view key, std::string_view item) -> Status {
        TRY(convert(item, item_));
        bytes_ += counted_bytes(key, item_);
        options_.on_written(key, true);
        return write(key, item_);
    }));
    old_rows_ = nullptr;
    return {};
}

Status StoredRows::drop() {
    cancel_work();
    TRY(options_.database->begin());
    return options_.database->undo().add_retired(name_, name_);
}

// ---- From an earlier format

Result<std::unique_ptr<StoredRows>> StoredRows::begin_migration(const record::StreamPtr& table, const Options& options,
                                                                stream::Timeline& old_rows) {
    auto stored = std::make_unique<StoredRows>(table, options);
    stored->rows_ = old_rows.items();
    stored->bytes_ = old_rows.bytes();
    ViewDatabase& database = *options.database;
    TRY(database.begin());
    TRY(database.undo().add_rows(stored->name_, "", 0));  // so that each later checkpoint has a number
    if (!database.undo().has_gap()) {
        const int columns = TRY(database.prepare("SELECT * FROM " + stored->name_))->columns();
        if (std::cmp_less_equal(columns, table->schema.columns.size()))  // a replay finds the column
            TRY(database.exec(concat("ALTER TABLE ", stored->name_, " ADD COLUMN _x BLOB")));
        stored->old_rows_ = &old_rows;
        return stored;
    }
    // The SQL table has the rows of a later entry.
    TRY(stored->make_table());
    TRY(stored->prepare());
    TRY(old_rows.walk_keys("", [&](const std::string& key) {
        return old_rows.for_each(key, stream::first_moment, [&](const stream::Timeline::Item& item) -> Result<bool> {
            TRY(stored->write(whole_key({key, item.moment}), item.value));
            return true;
        });
    }));
    return stored;
}

// Empty: the row has changed since the format was raised, or there was none.
Result<std::string_view> StoredRows::old_item(std::string_view key) {
    CHECK(is_migrating());
    const TableKey parts = split_key(key);
    const auto found = TRY(old_rows_->at_or_before(parts.bytes, parts.moment));
    return found && found->moment == parts.moment ? found->value : std::string_view();
}

// It changes no item, so it needs no undo records.
Status StoredRows::migrate_slice() {
    CHECK(is_migrating());
    TRY(options_.database->begin());
    TRY(prepare());
    const std::string before = migrated_key_;
    const auto next = TRY(options_.database->prepare(
        concat("SELECT * FROM ", name_, before.empty() ? "" : " WHERE _k < ?1", " ORDER BY _k DESC")));
    if (!before.empty()) next->bind(1, store::Value::of_blob(before));
    std::vector<std::string> incomplete;
    bool has_more = true;
    for (std::size_t count = 0, bytes = 0; count < migrated_rows_max && bytes < migrated_bytes_max; ++count) {
        has_more = TRY(next->step());
        if (!has_more) break;
        migrated_key_ = next->column(0).text;
        if (migrated_key_.size() < sizeof(beu64)) return malformed_row();
        ++migrated_rows_;
        const std::string_view item = TRY(old_item(migrated_key_));
        if (item.empty()) continue;
        bytes += item.size();
        TRY(row_.read_item(*table_, layout_, item));
        if (!has_same_values(*next, row_.values)) incomplete.push_back(migrated_key_);
    }
    next->reset();
    for (const std::string& key : incomplete)
        TRY(write(key, TRY(old_item(key))));
    if (!has_more) old_rows_ = nullptr;
    return {};
}

// ---- Reading and changing

Status StoredRows::make_room() {
    const std::uint64_t used = cache_.memory_bytes();
    if (used > allowed_bytes_) allowed_bytes_ = options_.shared_cache->grow(allowed_bytes_, used);
    if (used <= std::max(allowed_bytes_, row_cache_bytes_min)) return {};
    TRY(flush());
    cache_.clear(allowed_bytes_ / 2);
    return {};
}

// Returns null if the row is known to be missing without a search, as it is while rows are loaded in key order.
// Otherwise a missing row is also cached, because it is usually written next, or looked for again.
Result<RowCache::Entry*> StoredRows::load(std::string_view key) {
    if (RowCache::Entry* cached = cache_.find(key)) return cached;
    TRY(make_room());
    if (cache_.rows() == rows_) return nullptr;
    TRY(prepare());
    TRY(options_.database->begin_reading());
    if (!last_key_) {
        const auto last = TRY(options_.database->prepare(concat("SELECT max(_k) FROM ", name_)));
        TRY(last->step());
        last_key_ = last->column(0).text;
    }
    if (key > *last_key_) return nullptr;
    store::Statement& row = *statements_.find;
    row.bind(1, store::Value::of_blob(key));
    if (!TRY(row.step())) return &cache_.add(key, {});
    const Status read = read_item(*table_, layout_, row, item_);
    row.reset();
    TRY(Status(read));
    return &cache_.add(key, item_);
}

Result<std::string_view> StoredRows::find(std::string_view key) {
    const RowCache::Entry* const entry = TRY(load(key));
    return entry != nullptr ? entry->item() : std::string_view();
}

Result<std::optional<stream::Timeline::Item>> StoredRows::at_or_before(std::string_view key) {
    CHECK(key.size() >= sizeof(beu64));
    TRY(flush());
    TRY(prepare());
    TRY(options_.database->begin_reading());
    scratch_.assign(key, 0, key.size() - sizeof(beu64));
    store::Statement& latest = *statements_.find_before;
    latest.bind(1, store::Value::of_blob(scratch_));
    latest.bind(2, store::Value::of_blob(key));
    if (!TRY(latest.step())) return std::optional<stream::Timeline::Item>();
    const std::string_view found = latest.column(0).text;
    const Status read = found.size() == key.size() ? read_item(*table_, layout_, latest, item_) : malformed_row();
    const stream::Moment moment = read ? split_key(found).moment : stream::Moment();
    latest.reset();
    TRY(Status(read));
    return std::optional(stream::Timeline::Item{moment, item_});
}

Status StoredRows::keep_earlier(std::string_view key, std::string_view item) {
    scratch_.clear();
    append_row_value(scratch_, store::Value::of_blob(key));
    TRY(prepare());
    // A start may undo DROP COLUMN too, and the item no longer has that value.
    if (!item.empty() && !options_.database->undo().is_checkpointed(layout_undo_end_) && layout_.has_dropped_values()) {
        store::Statement& row = *statements_.find;
        row.bind(1, store::Value::of_blob(key));
        if (!TRY(row.step())) return malformed_row();
        for (int c = 1; c < row.columns(); ++c)
            append_row_value(scratch_, row.column(c));
        row.reset();
    } else if (!item.empty()) {
        TRY(row_.read_item(*table_, layout_, item));
        for (const store::Value& value : row_.values)
            append_row_value(scratch_, value);
    }
    if (earlier_.empty() || earlier_.back().bytes.size() >= undo_record_bytes) earlier_.emplace_back();
    WireWriter(earlier_.back().bytes).bytes(scratch_);
    ++earlier_.back().count;
    dirty_bytes_ += scratch_.size();
    return {};
}

Status StoredRows::put(std::string_view key, std::string_view item) {
    CHECK(key.size() >= sizeof(beu64));
    RowCache::Entry* entry = TRY(load(key));
    if (entry == nullptr) entry = &cache_.add(key, {});
    if (!std::exchange(entry->is_dirty, true)) {
        TRY(keep_earlier(key, entry->item()));
        if (is_migrating()) {
            const TableKey parts = split_key(key);
            TRY(old_rows_->erase(parts.bytes, parts.moment));
        }
        dirty_keys_.push_back({first_bytes_of(key), entry->key()});
        dirty_bytes_ += counted_bytes(key, item);
    }
    rows_ = rows_ - (entry->item().empty() ? 0 : 1) + (item.empty() ? 0 : 1);
    // After DROP COLUMN, the total is an estimate.
    bytes_ = rows_ == 0 ? 0 : bytes_ - std::min(bytes_, counted_bytes(key, entry->item())) + counted_bytes(key, item);
    cache_.set(*entry, item);
    return make_room();
}

Status StoredRows::flush() {
    if (dirty_keys_.empty()) return {};
    CHECK(!earlier_.empty());  // no row changes without its earlier version
    TRY(options_.database->begin());
    TRY(prepare());
    for (const EarlierRows& earlier : std::exchange(earlier_, {}))
        TRY(options_.database->undo().add_rows(name_, earlier.bytes, earlier.count));
    std::vector<DirtyKey> keys = std::exchange(dirty_keys_, {});
    dirty_bytes_ = 0;
    std::ranges::sort(keys);
    if (last_key_ && keys.back().key > *last_key_) last_key_ = keys.back().key;
    os::Pauses pauses(stored_rows_a_turn);
    for (std::size_t i = 0; i < keys.size(); ++i) {
        pauses.step();
        // In the order of the keys, each row is elsewhere in memory.
        if (i + 2 * prefetched_rows < keys.size()) __builtin_prefetch(keys[i + 2 * prefetched_rows].key.data());
        if (i + prefetched_rows < keys.size()) cache_.prefetch_slot(keys[i + prefetched_rows].key);
        const std::string_view key = keys[i].key;
        RowCache::Entry* const entry = cache_.find(key);
        CHECK(entry != nullptr);  // the cache is only cleared after a flush
        CHECK(entry->is_dirty);   // each key is listed once
        entry->is_dirty = false;
        options_.on_written(key, !entry->item().empty());
        TRY(write(key, entry->item()));
    }
    return {};
}

}  // namespace weir::apply
