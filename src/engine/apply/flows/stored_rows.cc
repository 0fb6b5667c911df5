#include "apply/flows/stored_rows.h"

#include "apply/detail/state.h"
#include "apply/detail/view_database.h"
#include "apply/flow_plan.h"
#include "apply/flows/row_values.h"
#include "apply/flows/table_item.h"
#include "apply/tables.h"
#include "base/check.h"
#include "base/limits.h"
#include "os/thread.h"

#include <algorithm>

namespace weir::apply {
namespace {

constexpr std::uint64_t row_cache_bytes_min = 64 * limits::kib;  // however many share the cache
constexpr std::size_t undo_record_bytes = 256 * limits::kib;     // and one more row
constexpr std::uint64_t counted_row_bytes = 24;                  // beside its `_k` and its item
constexpr unsigned stored_rows_a_turn = 32;

std::uint64_t counted_bytes(std::string_view key, std::string_view item) {
    return item.empty() ? 0 : counted_row_bytes + key.size() + item.size();
}

// SQLite rewrites the index by key if a statement sets one of its columns. Only a key without a type can change under
// one `_k`, from 1 to '1'.
std::string upsert_row_sql(const record::Stream& table, const std::string& name) {
    std::string values = "?, ?", updates;
    for (std::size_t c = 0; c + 1 < table.schema.columns.size(); ++c) {
        values += ", ?";
        if (table.schema.columns[c].is_untyped || std::ranges::count(table.primary_key, static_cast<int>(c)) == 0)
            append_all(updates, 'c', c, " = excluded.c", c, ", ");
    }
    return concat("INSERT INTO ", name, " VALUES (", values, ") ON CONFLICT DO UPDATE SET ", updates,
                  "_x = excluded._x");
}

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

StoredRows::StoredRows(record::StreamPtr table, Options options)
    : table_(std::move(table)), options_(std::move(options)), name_(view_table(table_->id)) {
    ++options_.shared_cache->holders;
}

StoredRows::~StoredRows() {
    --options_.shared_cache->holders;
    options_.shared_cache->bytes -= allowed_bytes_;
}

Result<std::unique_ptr<StoredRows>> StoredRows::recover(const record::StreamPtr& table, const Options& options,
                                                        stream::StateReader& state) {
    const std::optional<std::string> totals = TRY(state.get(options.state_key));
    if (!totals) return std::unique_ptr<StoredRows>();
    auto stored = std::make_unique<StoredRows>(table, options);
    WireReader in(*totals);
    stored->rows_ = in.u64();
    stored->bytes_ = in.u64();
    if (!in.ok() || !in.at_end()) return Error{Errc::corrupt, "the totals of a table in the checkpoint are malformed"};
    return stored;
}

Status StoredRows::collect_checkpoint(stream::StateChanges& changes) const {
    CHECK(dirty_keys_.empty());
    return changes.add({options_.state_key, concat(bytes_of(le64(rows_)), bytes_of(le64(bytes_)))});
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

Status StoredRows::prepare() {
    if (statements_.remove) return {};
    ViewDatabase& database = *options_.database;
    statements_.find = TRY(database.prepare(concat("SELECT * FROM ", name_, " WHERE _k = ?1")));
    statements_.find_before =
        TRY(database.prepare(concat("SELECT * FROM ", name_, " WHERE _k BETWEEN ?1 AND ?2 ORDER BY _k DESC LIMIT 1")));
    statements_.put = TRY(database.prepare(upsert_row_sql(*table_, name_)));
    statements_.remove = TRY(database.prepare(concat("DELETE FROM ", name_, " WHERE _k = ?1")));
    return {};
}

Status StoredRows::write(std::string_view key, std::string_view item) {
    if (item.empty()) return statements_.remove->run(store::Value::of_blob(key));
    TRY(row_.read_item(*table_, item));
    for (std::size_t c = 0; c < row_.values.size(); ++c)
        statements_.put->bind(static_cast<int>(c) + 2, row_.values[c]);
    return statements_.put->run(store::Value::of_blob(key));
}

Status StoredRows::scan(const record::Stream& table, const std::string& name, const OnItem& on_item) {
    const auto all = TRY(options_.database->prepare(concat("SELECT * FROM ", name, " ORDER BY _k")));
    os::Pauses pauses(stored_rows_a_turn);
    for (std::string item; TRY(all->step()); pauses.step()) {
        const std::string_view key = all->column(0).text;
        if (key.size() < sizeof(beu64)) return malformed_row();
        TRY(item_of_row(table, *all, item));
        TRY(on_item(key, item));
    }
    return {};
}

Status StoredRows::for_each(const OnItem& on_item) {
    TRY(flush());
    return scan(*table_, name_, on_item);
}

// The new rows need no undo records, because a start puts the retired table back.
Status StoredRows::rewrite(record::StreamPtr table,
                           const std::function<Status(std::string_view old, std::string& item)>& convert) {
    TRY(flush());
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
    return scan(*old, retired, [&](std::string_view key, std::string_view item) -> Status {
        TRY(convert(item, item_));
        bytes_ += counted_bytes(key, item_);
        options_.on_written(key, true);
        return write(key, item_);
    });
}

Status StoredRows::drop() {
    TRY(options_.database->begin());
    return options_.database->undo().add_retired(name_, name_);
}

// ---- From an earlier format

// Makes each row of the SQL table what `rows` has under its key. Returns how many are left.
Result<std::uint64_t> StoredRows::align_rows(stream::Timeline& rows) {
    const auto all = TRY(options_.database->prepare(concat("SELECT * FROM ", name_, " ORDER BY _k")));
    os::Pauses pauses(stored_rows_a_turn);
    std::uint64_t count = 0;
    for (std::string key; TRY(all->step()); pauses.step()) {
        if (all->column(0).text == key) continue;  // SQLite may return a row again that was just changed
        key = all->column(0).text;
        if (key.size() < sizeof(beu64)) return malformed_row();
        const TableKey parts = split_key(key);
        const auto found = TRY(rows.at_or_before(parts.bytes, parts.moment));
        const std::string_view item = found && found->moment == parts.moment ? found->value : std::string_view();
        if (!item.empty()) {
            ++count;
            TRY(row_.read_item(*table_, item));
        }
        if (item.empty() || !has_same_values(*all, row_.values)) TRY(write(key, item));
    }
    return count;
}

// `rows` stays in the state store until a checkpoint has the totals. So this needs no undo records: after a crash the
// replay comes here again, and finds less to do.
Result<std::unique_ptr<StoredRows>> StoredRows::migrate(const record::StreamPtr& table, const Options& options,
                                                        stream::Timeline& rows) {
    auto stored = std::make_unique<StoredRows>(table, options);
    ViewDatabase& database = *options.database;
    TRY(database.begin());
    auto any = TRY(database.prepare("SELECT * FROM " + stored->name_));
    const bool has_extra = static_cast<std::size_t>(any->columns()) > table->schema.columns.size();
    if (!has_extra) TRY(database.exec(concat("ALTER TABLE ", stored->name_, " ADD COLUMN _x BLOB")));
    TRY(stored->prepare());
    stored->rows_ = rows.items();
    stored->bytes_ = rows.bytes();
    if (TRY(stored->align_rows(rows)) == rows.items()) return stored;
    // A table that is being built may have other rows after a restart than view.db has.
    TRY(rows.walk_keys("", [&](const std::string& key) {
        return rows.for_each(key, stream::first_moment, [&](const stream::Timeline::Item& item) -> Result<bool> {
            TRY(stored->write(whole_key({key, item.moment}), item.value));
            return true;
        });
    }));
    return stored;
}

// ---- Reading and changing

Status StoredRows::make_room() {
    const std::uint64_t used = cache_.memory_bytes();
    if (used > allowed_bytes_) allowed_bytes_ = options_.shared_cache->grow(allowed_bytes_, used);
    if (used <= std::max(allowed_bytes_, row_cache_bytes_min)) return {};
    TRY(flush());
    cache_.clear();
    return {};
}

// Returns null if the cache has all rows and this key is not among them. Otherwise a missing row is also cached,
// because it is usually written next, or looked for again.
Result<RowCache::Entry*> StoredRows::load(std::string_view key) {
    if (RowCache::Entry* cached = cache_.find(key)) return cached;
    TRY(make_room());
    if (cache_.rows() == rows_) return nullptr;
    TRY(prepare());
    TRY(options_.database->begin_reading());
    store::Statement& row = *statements_.find;
    row.bind(1, store::Value::of_blob(key));
    if (!TRY(row.step())) return &cache_.add(key, {});
    const Status read = item_of_row(*table_, row, item_);
    row.reset();
    TRY(Status(read));
    return &cache_.add(key, item_);
}

Result<std::string_view> StoredRows::find(std::string_view key) {
    const RowCache::Entry* const entry = TRY(load(key));
    return entry != nullptr ? entry->item() : std::string_view();
}

Result<std::optional<stream::Timeline::Item>> StoredRows::at_or_before(std::string_view key) {
    TRY(flush());
    TRY(prepare());
    TRY(options_.database->begin_reading());
    scratch_.assign(key, 0, key.size() - sizeof(beu64));
    store::Statement& latest = *statements_.find_before;
    latest.bind(1, store::Value::of_blob(scratch_));
    latest.bind(2, store::Value::of_blob(key));
    if (!TRY(latest.step())) return std::optional<stream::Timeline::Item>();
    const std::string_view found = latest.column(0).text;
    const Status read = found.size() == key.size() ? item_of_row(*table_, latest, item_) : malformed_row();
    const stream::Moment moment = read ? split_key(found).moment : stream::Moment();
    latest.reset();
    TRY(Status(read));
    return std::optional(stream::Timeline::Item{moment, item_});
}

Status StoredRows::keep_earlier(std::string_view key, std::string_view item) {
    scratch_.clear();
    append_row_value(scratch_, store::Value::of_blob(key));
    if (!item.empty()) {
        TRY(row_.read_item(*table_, item));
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
    RowCache::Entry* entry = TRY(load(key));
    if (entry == nullptr) entry = &cache_.add(key, {});
    if (!std::exchange(entry->is_dirty, true)) {
        TRY(keep_earlier(key, entry->item()));
        dirty_keys_.push_back(entry->key());
        dirty_bytes_ += counted_bytes(key, item);
    }
    rows_ = rows_ - (entry->item().empty() ? 0 : 1) + (item.empty() ? 0 : 1);
    bytes_ = bytes_ - counted_bytes(key, entry->item()) + counted_bytes(key, item);
    cache_.set(*entry, item);
    return make_room();
}

Status StoredRows::flush() {
    if (dirty_keys_.empty()) return {};
    TRY(options_.database->begin());
    TRY(prepare());
    for (const EarlierRows& earlier : std::exchange(earlier_, {}))
        TRY(options_.database->undo().add_rows(name_, earlier.bytes, earlier.count));
    std::vector<std::string_view> keys = std::exchange(dirty_keys_, {});
    dirty_bytes_ = 0;
    std::ranges::sort(keys);
    os::Pauses pauses(stored_rows_a_turn);
    for (const std::string_view key : keys) {
        pauses.step();
        RowCache::Entry& entry = *cache_.find(key);
        entry.is_dirty = false;
        options_.on_written(key, !entry.item().empty());
        TRY(write(key, entry.item()));
    }
    return {};
}

}  // namespace weir::apply
