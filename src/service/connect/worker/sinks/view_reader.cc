// Reads a view or table for a sink. The key of a view's row is the start of its window and its group. Terms of GROUP BY
// that the view does not select become columns too, because the target needs the whole key.
#include "adapters/values.h"
#include "base/crc32c.h"
#include "base/encodings.h"
#include "base/reason.h"
#include "binder/staging_columns.h"
#include "connect/detail/statements.h"
#include "connect/worker/mirrors/migration_plan.h"
#include "connect/worker/sinks/held_result.h"
#include "connect/worker/sinks/readers.h"
#include "connect/worker/sinks/sink_columns.h"
#include "definitions/stored_stream.h"
#include "definitions/table_key.h"
#include "definitions/tables.h"
#include "query/events.h"
#include "query/view_rows.h"
#include "record/exact_number.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "sql/alter_view.h"
#include "store/database.h"
#include "stream/aggregation.h"
#include "stream/row_key.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <utility>

namespace weir::connect {
namespace {

using store::Value;
using Values = std::vector<Value>;

constexpr std::size_t sampled_rows = 1000;
constexpr std::int64_t clock_change_ms = 3'600'000, longest_month_ms = 31 * 86'400'000LL;

// Keys above this one are those of the windows from `start_ms` on.
std::string key_before(std::int64_t start_ms) {
    return stream::row_key_from(start_ms - 1) + '\xff';
}

// The columns of a view have no numbers. Their first names identify them, also through a replacement.
record::Stream numbered_columns(const sql::CreateView& view) {
    record::Stream stream;
    for (const sql::ViewItem& item : view.items) {
        const std::string first_name = sql::history_of(view, item.name).first_name;
        record::Column& column = stream.schema.columns.emplace_back();
        column.name = item.name;
        column.number = 1 + crc32c(0, first_name.empty() ? item.name : first_name) % INT32_MAX;
    }
    return stream;
}

class ShardViewReader final : public ViewReader {
  public:
    ShardViewReader(Job& job, const adapters::Traits& traits)
        : job_(job),
          traits_(traits),
          is_keyed_(!traits.collects_files),
          reads_columns_(traits.reads_columns),
          replaces_files_(traits.replaces_files) {}

    Status open() {
        rows_ = TRY(query::ViewRows::open(*job_.disk, job_.shard_dir));
        shape_ = TRY(rows_->shape(job_.definition.said.relation));
        const std::vector<std::string> uuids = TRY(job_.in_snapshot([this] { return job_.uuid_columns(); }));
        relation_.kind = is_keyed_ ? adapters::Relation::Kind::keyed : adapters::Relation::Kind::windows;
        for (const query::QueryColumn& column : shape_.columns) {
            relation_.columns.push_back(column_of(job_, column.name, column.type));
            if (std::ranges::count(uuids, column.name) > 0) relation_.columns.back().subtype = record::Subtype::uuid;
        }
        TRY(find_key());
        all_columns_.resize(relation_.columns.size());
        std::iota(all_columns_.begin(), all_columns_.end(), 0);
        return sample_types();
    }

    const adapters::Relation& relation() const override { return relation_; }

    Result<adapters::Position> start() override {
        using From = sql::ChangeConnector::From;
        const sql::ChangeConnector& said = job_.definition.said;
        std::optional<std::int64_t> first_ms;
        if (has_windows_ && said.from == From::time) first_ms = said.from_ms;
        if (has_windows_ && said.from == From::now) {  // the windows that are not final yet
            first_ms =
                TRY(window_of("SELECT min(window_start) FROM main._windows WHERE view = ?1 AND window_end > "
                              "(SELECT min(coalesce(watermark, -1e30)) FROM main._watermarks WHERE view = ?1)"));
            const auto last_ms = TRY(window_of("SELECT max(_k) FROM " + table()));
            if (!first_ms && last_ms) first_ms = *last_ms + 1;
        }
        std::string first = first_ms ? key_before(*first_ms) : "";
        if (job_.progress.start)
            first = from_hex(job_.progress.start->cursor).value_or("");
        else
            job_.progress.held_entry = TRY(of_held_rows("lost_entry")).value_or(0);
        return adapters::Position{to_hex(std::max(first, TRY(last_removed_key())))};
    }

    Status seek(const adapters::Position& position) override {
        after_ = from_hex(position.cursor).value_or("");
        first_ = after_;
        return {};
    }

    void skip_to(const std::string& cursor) override { after_ = from_hex(cursor).value_or(""); }
    void end_at(const std::string& cursor) override { last_ = from_hex(cursor); }

    Status read(std::size_t rows_max, std::size_t bytes_max, Rows& out) override {
        const std::string from = after_;
        TRY(read_page(rows_max, bytes_max, out));
        // Asked afterwards, so that no removal can come between the answer and the page.
        return TRY(last_removed_key()) <= from ? Status() : missed_rows();
    }

    Result<std::int64_t> last_held_entry() override {
        if (TRY(of_held_rows("lost_entry")).value_or(0) > job_.progress.held_entry) return missed_rows();
        return TRY(of_held_rows("iif(rows > 0, last_entry, 0)")).value_or(0);
    }

    std::string cursor_after(std::size_t row) const override { return to_hex(keys_.at(row)); }

    Status read_changed(std::vector<std::string>& keys, std::size_t rows_max, std::size_t bytes_max,
                        Rows& out) override {
        begin_rows(out);
        // After a migration, the feed may still have keys of the earlier form. The new pass deletes their rows.
        std::erase_if(keys, [this](const std::string& key) { return key <= first_ || !read_key(key); });
        const std::size_t rest = keys.size() - std::min(keys.size(), rows_max);
        const std::vector<std::string_view> asked(keys.begin() + static_cast<std::ptrdiff_t>(rest), keys.end());
        const LogIndex index = TRY(source().rows(shape_, asked, [&](std::string_view key, const Values* values) {
            add_row(key, values, out);
            return out.bytes < bytes_max;
        }));
        const std::set<std::string_view> taken(keys_.begin(), keys_.end());
        keys.erase(std::remove_if(keys.begin() + static_cast<std::ptrdiff_t>(rest), keys.end(),
                                  [&taken](const std::string& key) { return taken.contains(key); }),
                   keys.end());
        TRY(end_rows(index, out));
        if (!has_keep_ || std::ranges::none_of(out.rows, &adapters::Row::is_deleted)) return {};
        const std::int64_t before_ms = TRY(kept_before_ms());
        std::erase_if(out.rows,
                      [before_ms](const adapters::Row& row) { return row.is_deleted && row.time_ms < before_ms; });
        return {};
    }

    Result<std::int64_t> kept_before_ms() override {
        const std::int64_t first_ms = first_.empty() ? INT64_MIN : stream::row_window_start(first_).value_or(0) + 1;
        if (!has_keep_) return first_ms;
        const std::int64_t removed_ms = TRY(removed_before_ms());
        return std::max(first_ms, std::min(removed_ms, TRY(of_held_rows("max(first, released)")).value_or(INT64_MAX)));
    }

    bool is_refreshed() const override { return is_refreshed_; }

    Result<std::vector<std::string>> hold_result() override {
        if (!is_refreshed_) return std::vector<std::string>();
        if (!held_) held_ = std::make_unique<HeldResult>(*rows_);
        TRY(check_has_result());
        std::vector<std::string> changed = TRY(held_->advance(shape_));
        TRY(check_has_result());
        return changed;
    }

  private:
    Error missed_rows() const {
        return with_reason(Reason::position_lost,
                           make_error(Errc::unsupported,
                                      "KEEP has removed windows that could not be held until the sink had written "
                                      "them. To go on with what the view still has: RESUME SINK ",
                                      job_.definition.said.name, " FROM BEGINNING"));
    }

    Result<std::optional<std::int64_t>> of_held_rows(const char* number) {
        if (!has_keep_) return std::optional<std::int64_t>();
        return window_of(concat("SELECT ", number, " FROM main._held_rows WHERE view = ?1"));
    }

    // What is older than every row and every open window was removed by KEEP, unless a DELETE has removed it.
    Result<std::int64_t> removed_before_ms() {
        if (bucket_part_)
            return TRY(window_of("SELECT kept_from FROM main._row_views WHERE view = ?1")).value_or(INT64_MIN);
        const auto of_rows = TRY(window_of("SELECT min(_k) FROM " + table()));
        const auto of_state = TRY(window_of("SELECT min(window_start) FROM main._windows WHERE view = ?1"));
        return std::min({of_rows.value_or(INT64_MAX), of_state.value_or(INT64_MAX), TRY(keep_reach_ms())});
    }

    // Returns the start of the first window that KEEP cannot have removed. INT64_MAX: no DELETE has reached the view.
    Result<std::int64_t> keep_reach_ms() {
        if (!TRY(window_of("SELECT 0 FROM main._erased_rows WHERE view = ?1"))) return INT64_MAX;
        const auto removed_ms = TRY(window_of("SELECT last_key FROM main._removed_rows WHERE view = ?1"));
        // A replacement does not know which rows the KEEP of the old view has removed.
        const auto due_ms =
            TRY(window_of(concat("SELECT min(watermark) - ", keep_span_ms_,
                                 " FROM main._watermarks WHERE view = ?1 HAVING count(*) = count(watermark)")));
        return std::max(removed_ms ? *removed_ms + 1 : INT64_MIN, due_ms.value_or(INT64_MIN));
    }

    // A view without a result is not an empty result, so the target keeps the last one.
    Status check_has_result() {
        bool has_result = true;
        TRY(select(concat("SELECT 1 FROM main._catalog_objects WHERE kind = '", apply::refresh_kind_name,
                          "' AND name = CAST(?1 AS TEXT) AND json_extract(m0, '$.ran_at') = 0"),
                   [&has_result](const Values&) { has_result = false; }));
        if (has_result) return {};
        return make_error(Errc::io, job_.definition.said.relation,
                          " has no result, so the target keeps its rows until a refresh succeeds: see SHOW HEALTH");
    }

    query::ViewRows& source() { return held_ ? *held_ : *rows_; }
    std::string table() const { return "main." + store::quote_name(apply::view_table(shape_.id)); }

    Status read_page(std::size_t rows_max, std::size_t bytes_max, Rows& out) {
        begin_rows(out);
        out.is_last = true;
        const LogIndex index =
            TRY(source().page(shape_, after_.empty(), after_, [&](std::string_view key, const Values* values) {
                if (last_ && key > *last_) return false;
                out.is_last = out.rows.size() < rows_max && out.bytes < bytes_max;
                if (out.is_last) add_row(key, values, out);
                return out.is_last;
            }));
        if (!keys_.empty()) after_ = keys_.back();
        return end_rows(index, out);
    }

    // "": there is none, or the sink only mirrors the view.
    Result<std::string> last_removed_key() {
        std::string key;
        if (is_keyed_ || !has_keep_) return key;
        TRY(select("SELECT last_key FROM main._removed_rows WHERE view = ?1",
                   [&key](const Values& row) { key = row[0].text; }));
        return key;
    }

    // `text` may use the view's id as ?1.
    Status select(const std::string& text, const std::function<void(const Values&)>& on_row) {
        Values parameters;
        if (text.find("?1") != std::string::npos)
            parameters.push_back(Value::of(static_cast<std::int64_t>(shape_.id.packed())));
        return job_.in_snapshot([&] { return job_.tables->query_internal(text, on_row, parameters); });
    }

    // Of a query whose one value is a time or a key.
    Result<std::optional<std::int64_t>> window_of(const std::string& text) {
        std::optional<std::int64_t> start_ms;
        TRY(select(text, [&start_ms](const Values& row) {
            start_ms =
                row[0].type == store::ValueType::integer ? row[0].integer : stream::row_window_start(row[0].text);
        }));
        return start_ms;
    }

    Status find_key() {
        table_ = TRY(job_.in_snapshot([this] { return job_.find_stream(); }));
        if (table_ && table_->id == shape_.id) {
            if (table_->version != shape_.version) return Error{Errc::recovering, "the table was altered"};
            while (sql::is_staging_name(relation_.columns.back().name) && relation_.columns.size() > 1)
                relation_.columns.pop_back();
            use_sink_names(job_, *table_, relation_.columns);
            mark_local_times(job_, *table_, TRY(apply::stored_stream(table_->name, table_->statement)).origin,
                             relation_.columns);
            if (reads_columns_ && !replaces_files_) TRY(check_column_types(job_, traits_, *table_, relation_.columns));
            relation_.key.assign(table_->primary_key.begin(), table_->primary_key.end());
            return is_keyed_ ? Status() : Error{Errc::unsupported, "a table cannot be written to files"};
        }
        table_ = nullptr;
        std::string statement;
        TRY(select("SELECT statement FROM main._objects WHERE id = ?1",
                   [&statement](const Values& row) { statement = row[0].text; }));
        const sql::CreateView view = TRY(sql::stored_view(statement));
        if (!std::ranges::equal(view.items, shape_.columns, {}, &sql::ViewItem::name, &query::QueryColumn::name))
            return Error{Errc::recovering, "the view was altered"};
        const record::Stream numbered = numbered_columns(view);
        use_sink_names(job_, numbered, relation_.columns);
        mark_local_times(job_, numbered, view.origin, relation_.columns);
        DeclaredTypes declared;
        for (const query::QueryColumn& column : shape_.columns)
            declared.emplace_back(column.name, column.type);
        if (reads_columns_ && !replaces_files_)
            TRY(check_column_types(job_, traits_, declared, true, relation_.columns));
        const bool has_files = !is_keyed_ || replaces_files_;
        if (const Status fits = has_files ? check_view_for_files(view, replaces_files_) : Status(); !fits)
            return Error{Errc::unsupported, fits.error().detail};
        shape_.has_held_rows = has_keep_ = view.keep_ms >= 0;
        keep_span_ms_ = view.keep_ms + view.window.size * (view.window.in_months ? longest_month_ms : 1) +
                        (view.window.zone.empty() ? 0 : clock_change_ms);
        is_refreshed_ = view.is_refreshed();
        const auto add_key = [&](std::ptrdiff_t term, const std::string& name, const char* type) {
            const auto item = std::ranges::find_if(view.items, [term](const sql::ViewItem& one) {
                return !one.is_aggregate && one.computed_sql.empty() && one.key == term;
            });
            relation_.key.push_back(item == view.items.end() ? relation_.columns.size()
                                                             : static_cast<std::size_t>(item - view.items.begin()));
            if (item == view.items.end()) relation_.columns.push_back(column_of(job_, name, type));
        };
        has_windows_ = view.window.kind != sql::WindowKind::none;
        if (has_keep_ && !has_windows_)
            TRY(select("SELECT bucket_part FROM main._row_views WHERE view = ?1",
                       [this](const Values& row) { bucket_part_ = static_cast<std::size_t>(row[0].integer); }));
        if (has_windows_) {
            add_key(
                std::ranges::find(view.keys, sql::ViewKey::Kind::window_start, &sql::ViewKey::kind) - view.keys.begin(),
                "window_start", "TIMESTAMP");
            relation_.time_column = relation_.key[0];
        }
        for (const sql::ViewKey& term : view.keys)
            if (term.kind == sql::ViewKey::Kind::expression)
                add_key(&term - view.keys.data(), term.name, bucket_part_ == relation_.key.size() ? "TIMESTAMP" : "");
        if (bucket_part_) relation_.time_column = relation_.key.at(*bucket_part_);
        return {};
    }

    // A column without a declared type is text, unless its expression or its first values show that it holds numbers.
    // The target's table is made from that, so a new sink may wait for the first row, and later runs keep its choice.
    Status sample_types() {
        std::vector<std::size_t> untyped;
        for (std::size_t c = 0; c < relation_.columns.size(); c++)
            if (c < shape_.columns.size() ? shape_.columns[c].type.empty() : c != relation_.time_column)
                untyped.push_back(c);
        std::map<std::string, bool>& are_numbers = job_.progress.are_numbers;
        for (std::size_t c = 0; c < shape_.columns.size(); c++)
            if (std::ranges::count(shape_.numbers, shape_.columns[c].name) > 0)
                are_numbers.try_emplace(relation_.columns[c].name, true);
        const auto is_known = [&](std::size_t c) { return are_numbers.contains(relation_.columns[c].name); };
        if (!std::ranges::all_of(untyped, is_known)) TRY(sample_numbers(untyped));
        for (const std::size_t c : untyped)
            if (are_numbers[relation_.columns[c].name]) relation_.columns[c].type = adapters::Type::number;
        return {};
    }

    Status sample_numbers(const std::vector<std::size_t>& columns) {
        Rows sample;
        TRY(read_page(sampled_rows, 1 << 20, sample));
        if (sample.rows.empty() && job_.progress.position.written == 0) {
            if (!job_.progress.start) job_.progress.start = job_.progress.position = TRY(start());
            job_.mark_healthy();
            TRY(job_.save_progress());
            while (sample.rows.empty()) {
                TRY(job_.wait(1000));
                TRY(read_page(sampled_rows, 1 << 20, sample));
            }
        }
        for (const std::size_t c : columns) {
            const auto has = [&](store::ValueType type) {
                return std::ranges::any_of(sample.rows,
                                           [&](const adapters::Row& row) { return row.values[c].type == type; });
            };
            using enum store::ValueType;
            job_.progress.are_numbers.try_emplace(relation_.columns[c].name,
                                                  (has(integer) || has(real)) && !has(text) && !has(blob));
        }
        return job_.save_progress();
    }

    void begin_rows(Rows& out) {
        out.clear();
        out.arrived_ms = job_.clock.wall_ms();
        keys_.clear();
    }

    Status end_rows(LogIndex index, Rows& out) {
        // A migration can change the key and keep the columns.
        bool is_altered = false;
        TRY(select("SELECT version FROM main._objects WHERE id = ?1",
                   [&](const Values& row) { is_altered = row[0].integer != shape_.version; }));
        if (is_altered) return Error{Errc::recovering, "the view or table was altered"};
        out.point_rows_at_cells();
        out.index = query::Cursor{shape_.id.shard, index, 0, job_.definition.log}.index_text();
        return has_bad_key_ ? Error{Errc::corrupt, "a key of the view cannot be read"} : Status();
    }

    // Puts the key's values into group_. False: it is no key of this relation.
    bool read_key(std::string_view key) {
        table_texts_.clear();
        const bool is_read = table_ ? apply::table_key_values(*table_, key, group_, table_texts_)
                                    : stream::row_key_values(key, group_, group_texts_);
        return is_read && group_.size() + (has_windows_ ? 1 : 0) == relation_.key.size();
    }

    void add_row(std::string_view key, const Values* values, Rows& out) {
        const std::size_t first = out.cells.size();
        out.cells.resize(first + relation_.columns.size());
        Value* const cells = out.cells.data() + first;
        if (values != nullptr) std::copy_n(values->begin(), std::min(values->size(), relation_.columns.size()), cells);
        adapters::Row& row = out.rows.emplace_back();
        row.arrived_ms = out.arrived_ms;
        has_bad_key_ |= !read_key(key);
        if (bucket_part_ && *bucket_part_ < group_.size()) {
            Value& bucket = group_[*bucket_part_];  // a TIMESTAMP or a DATE. One that is not selected is a TIMESTAMP
            row.time_ms = bucket.text.empty() ? bucket.integer : record::parse_time(bucket.text).value_or(0);
            if (!bucket.text.empty() && relation_.time_column >= shape_.columns.size()) bucket = Value::of(row.time_ms);
        }
        if (has_windows_) {
            row.time_ms = stream::row_window_start(key).value_or(0);
            group_.insert(group_.begin(), Value::of(row.time_ms));
        }
        for (std::size_t part = 0; part < relation_.key.size() && !has_bad_key_; part++)
            cells[relation_.key[part]] = shown_key(relation_.key[part], group_[part], out);
        for (std::size_t c = 0; c < relation_.columns.size(); c++)
            cells[c].text = out.keep(cells[c].text);
        row.is_deleted = values == nullptr;
        row.key = out.keep(object_of(relation_.key, cells));
        if (!row.is_deleted && !replaces_files_) row.json = out.keep(object_of(all_columns_, cells));
        for (std::size_t c = 0; replaces_files_ && c < relation_.columns.size(); c++)
            out.bytes += sizeof(Value) + cells[c].text.size();
        out.bytes += row.key->size() + row.json.size();
        keys_.push_back(out.keep(key));
    }

    // A key has its values as they are held. A part that the view does not select has no type, but the bytes of a
    // DECIMAL tell it.
    Value shown_key(std::size_t column, Value part, Rows& out) const {
        if (relation_.columns[column].subtype == record::Subtype::microseconds &&
            part.type == store::ValueType::integer)
            return Value::of(out.keep(record::format_microseconds(part.integer)));
        const auto type = column < shape_.columns.size() ? record::DecimalType::named(shape_.columns[column].type)
                                                         : record::DecimalType();
        if (type && part.type == store::ValueType::text) part.text = out.keep(record::shown_decimal(part.text, *type));
        return part;
    }

    const std::string& object_of(const std::vector<std::size_t>& columns, const Value* cells) {
        json_.clear();
        adapters::append_json_object(json_, relation_, columns, cells);
        return json_;
    }

    Job& job_;
    const adapters::Traits traits_;
    const bool is_keyed_, reads_columns_, replaces_files_;
    std::unique_ptr<query::ViewRows> rows_;
    std::unique_ptr<HeldResult> held_;
    query::ViewShape shape_;
    record::StreamPtr table_;  // null: it is a view
    adapters::Relation relation_;
    std::vector<std::size_t> all_columns_;
    bool has_windows_ = false, has_keep_ = false, has_bad_key_ = false, is_refreshed_ = false;
    std::int64_t keep_span_ms_ = 0;           // KEEP and the longest window
    std::optional<std::size_t> bucket_part_;  // of a rollup's key; it is to KEEP what a window's start is
    std::string first_;                       // the sink has only the keys above this one
    std::string after_;                       // read() goes on above this one; "": from the beginning
    std::optional<std::string> last_;         // and ends with this one
    std::vector<std::string_view> keys_;      // of the last read, in its Rows
    Values group_;
    std::vector<std::string> group_texts_;
    std::deque<std::string> table_texts_;
    std::string json_;
};

}  // namespace

Result<std::unique_ptr<ViewReader>> open_view_reader(Job& job, const adapters::Traits& traits) {
    auto reader = std::make_unique<ShardViewReader>(job, traits);
    TRY(reader->open());
    return std::unique_ptr<ViewReader>(std::move(reader));
}

}  // namespace weir::connect
