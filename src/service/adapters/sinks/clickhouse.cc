// ClickHouse. Each batch is one INSERT of one block in the format Native.
//
// The runner repeats a stream's batch with the same id, which is its insert_deduplication_token. Rows of a view or
// table replace each other by their _version, a UInt256 of four words, from the highest to the lowest:
//
//   era      rises when another sink, or this one after a restore, takes the table
//   run      rises within a log, so a run that was replaced cannot overwrite its successor's rows
//   step     the number of the pass within the run, times 2^40, plus the number of the INSERT
//   owner    a hash of the sink's id and its log, by which a run knows whether the newest era is its own
#include "adapters/clickhouse/client.h"
#include "adapters/clickhouse/table.h"
#include "adapters/sinks/sinks.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/varint.h"
#include "base/wire.h"
#include "os/clock.h"
#include "record/fingerprint.h"

#include <algorithm>
#include <utility>

namespace weir::adapters {
namespace {

constexpr int insert_number_bits = 40;
constexpr std::int64_t quick_check_us = 250'000, rest_per_slow_check = 20, check_every_us_max = 60'000'000;
constexpr std::int64_t repeat_wait_us_min = 10'000'000;
constexpr char row_mark = 1;  // begins each row of a scan, unlike the text of an exception

struct RowVersion {
    std::uint64_t era = 0, run = 0, step = 0, owner = 0;

    std::string bytes() const {
        std::string out;
        for (const std::uint64_t word : {owner, step, run, era})
            WireWriter(out).u64(word);
        return out;
    }
    std::string literal() const { return concat("reinterpretAsUInt256(unhex('", to_hex(bytes()), "'))"); }
};

class ClickHouseTarget final : public Target {
  public:
    explicit ClickHouseTarget(const Sink& sink) : sink_(sink), client_(sink.connection, sink.on_retry) {}

    Result<std::optional<Position>> begin() override {
        table_ = TRY(ClickHouseTable::open(sink_, client_));
        choose_compared_fields();
        if (is_keyed()) TRY(take_table());
        return std::optional<Position>();
    }

    Status write(const Batch& batch) override {
        if (batch.rows.empty()) return {};
        TRY(check_unaltered());  // ClickHouse would convert the values to a new type, and wrap those that do not fit
        if (is_keyed()) TRY(check_newest_row(client_));
        if (is_keyed()) begin_step(batch.pass);
        std::string body = concat("INSERT INTO ", table_.name, " (", names_of(all_fields()), ") FORMAT Native\n");
        append_varint(body, table_.fields.size());
        append_varint(body, batch.rows.size());
        for (const ClickHouseField& field : table_.fields)
            TRY(append_column(body, field, batch.rows));
        TRY(client_.insert(std::move(body), batch.id));
        newest_ = {version_.run, version_.step};
        return {};
    }

    Status check_unaltered() override { return table_.check_unaltered(client_); }

    Status check_not_restored() override {
        ClickHouseClient without_retries(sink_.connection, {});
        return is_keyed() ? check_newest_row(without_retries) : Status();
    }

    Status sweep(const std::string& pass, std::int64_t kept_before_ms) override {
        if (kept_before_ms == INT64_MAX) return {};
        TRY(delete_rows_before(pass, {}, kept_before_ms));
        if (sink_.has_begun)
            repeat_ = {pass, kept_before_ms, repeat_wait_us_min, os::RealClock().monotonic_us() + repeat_wait_us_min};
        return {};
    }

    // An earlier run's INSERT can arrive at any time after the sweep, with a row that was deleted in between.
    // ClickHouse cannot refuse it, so the sweep is repeated for those runs' rows, ever more rarely.
    Status maintain() override {
        if (!repeat_ || os::RealClock().monotonic_us() < repeat_->due_us) return {};
        TRY(delete_rows_before(repeat_->pass, {version_.era}, repeat_->kept_before_ms));
        repeat_->wait_us *= 3;
        repeat_->due_us = os::RealClock().monotonic_us() + repeat_->wait_us;
        return {};
    }

    std::string identity() const override {
        return concat(table_.uuid, ' ', version_.era, ' ', names_of(all_fields()));
    }
    WriteNumber newest_write() const override { return newest_; }
    bool follows_names() const override { return true; }
    bool owns_columns() const override { return table_.is_own; }
    std::string warning() const override { return join_with(table_.warnings, "; "); }

    bool has_places() const override {
        return table_.field_of(Source::partition) != nullptr && table_.field_of(Source::offset) != nullptr;
    }

    Result<bool> lacks_any(std::span<const EventPlace> written) override {
        if (!table_.keeps_rows || written.empty()) return false;
        const std::int64_t found =
            TRY(count(from_places(table_.name, clickhouse_name(table_.field_of(Source::partition)->name),
                                  clickhouse_name(table_.field_of(Source::offset)->name), written)));
        return found < std::ssize(written);
    }

    Result<std::optional<std::int64_t>> count_rows() override {
        if (!table_.keeps_rows || table_.has_ttl) return std::optional<std::int64_t>();
        return std::optional(TRY(count(" FROM " + table_.name)));
    }

    // A table that merges rows would take the events that it has merged a second time.
    Status scan_places(const OnContent& on_row) override {
        if (table_.keeps_rows) return scan(INT64_MIN, on_row);
        return make_error(Errc::unsupported, "the engine of ", table_.name, " does not keep a row for each event");
    }

    // Encodes the rows as scan() gets them.
    Status describe(std::span<const Row> rows, MeaningCheck& check, const OnContent& on_row) override {
        const std::vector<Column>& columns = sink_.relation.columns;
        for (std::size_t c = 0; c < columns.size(); c++)
            if (const char* const why = why_uncompared(table_.field_of(Source::column, c)))
                check.note_uncompared(columns[c], why);
        std::vector<TargetType> meanings;
        meanings.reserve(compared_.size());
        for (const ClickHouseField* field : compared_) {
            meanings.push_back(field->type.meaning());
            // A date begins at midnight in the column's zone.
            if (field->type.zone && columns[field->column].subtype == record::Subtype::date)
                meanings.back().domain = Domain::other;
        }
        std::string encoded;
        std::vector<bool> agrees(rows.size(), true);
        for (std::size_t r = 0; r < rows.size(); r++) {
            const Row& row = rows[r];
            append_clickhouse_string(encoded += row_mark, has_places() ? place_of(row.partition, row.offset)
                                                          : has_keys() ? std::string(row.key.value_or(""))
                                                                       : "");
            for (std::size_t f = 0; f < compared_.size(); f++) {
                const ClickHouseField& field = *compared_[f];
                const store::Value value = value_of(field, row);
                const bool is_null = value.type == store::ValueType::null;
                const std::size_t value_at = (encoded += static_cast<char>(is_null && field.type.is_nullable)).size();
                if (!is_null || !field.type.is_nullable) TRY(append_value(encoded, field, value));
                if (is_null) continue;
                WireReader in(std::string_view(encoded).substr(value_at));
                if (!check.agrees(columns[field.column], value, meanings[f], field.type.read(take_value(in, field))))
                    agrees[r] = false;
            }
        }
        std::size_t shown = 0;
        return show_rows(encoded, [&](std::string_view key, std::string_view content) {
            return agrees[shown++] ? on_row(key, content) : on_row(key, concat(content, wrong_meaning_mark));
        });
    }

    Status scan(std::int64_t from_ms, const OnContent& on_row) override {
        if (from_ms == INT64_MAX) return {};
        std::string query =
            concat("SELECT toUInt8(", int{row_mark}, "), CAST(ifNull(", key_expression(), ", '') AS String)");
        for (const ClickHouseField* field : compared_)
            append_all(query, ", CAST(", clickhouse_name(field->name), " AS Nullable(", field->type.sent_name, "))");
        append_all(query, " FROM ", table_.name, is_keyed() ? " FINAL" : "", " WHERE 1", from_window(from_ms));
        std::string rest;
        TRY(client_.run_long(query + " FORMAT RowBinary",
                             [&](std::string_view bytes) { return show_rows(rest.append(bytes), on_row); }));
        return rest.empty() ? Status() : Error{Errc::io, "ClickHouse's answer is incomplete"};
    }

  private:
    using Source = ClickHouseField::Source;
    using Fields = std::vector<const ClickHouseField*>;
    struct RepeatedSweep {
        std::string pass;
        std::int64_t kept_before_ms = 0, wait_us = 0, due_us = 0;
    };

    bool is_keyed() const { return sink_.relation.kind == Relation::Kind::keyed; }
    bool has_keys() const { return table_.field_of(Source::key) != nullptr; }

    // This query is not retried, because the next batch waits for it.
    Result<std::int64_t> count(const std::string& from) const {
        const std::string query = concat("SELECT toString(count())", from, " SETTINGS max_execution_time = 5");
        return leading_number<std::int64_t>(join_with(TRY(ClickHouseClient(sink_.connection, {}).texts(query)), ""));
    }

    Fields all_fields() const {
        Fields all;
        all.reserve(table_.fields.size());
        for (const ClickHouseField& field : table_.fields)
            all.push_back(&field);
        return all;
    }

    static std::string names_of(const Fields& fields) {
        std::string names;
        for (const ClickHouseField* field : fields)
            append_all(names, names.empty() ? "" : ", ", clickhouse_name(field->name));
        return names;
    }

    // Only ClickHouse knows what a conversion or a default gives. Null: a verification compares the field.
    static const char* why_uncompared(const ClickHouseField* field) {
        if (field == nullptr) return "the table lacks it, or computes it";
        if (field->type.is_converted() || field->type.is_collection()) return "the sink cannot read its type back";
        return field->has_default && !field->type.is_nullable ? "a default may have filled it" : nullptr;
    }

    void choose_compared_fields() {
        compared_ = all_fields();
        std::erase_if(compared_, [](const ClickHouseField* field) {
            return field->source != Source::column || why_uncompared(field) != nullptr;
        });
    }

    static std::string_view take_value(WireReader& in, const ClickHouseField& field) {
        return in.take(field.type.bytes > 0 ? field.type.bytes : read_varint(in));
    }

    Result<RowVersion> read_newest_version(ClickHouseClient& client) const {
        const std::vector<std::string> newest =
            TRY(client.texts("SELECT toString(reinterpretAsFixedString(max(_version))) FROM " + table_.name));
        std::string bytes = newest.empty() ? "" : newest[0];
        bytes.resize(32);
        WireReader in(bytes);
        const std::uint64_t owner = in.u64(), step = in.u64(), run = in.u64();
        return RowVersion{in.u64(), run, step, owner};
    }

    // Checks before an INSERT, which would hide a restore. After this error, the next run writes all rows again. A
    // table with a TTL is not checked, because it loses rows all the time.
    Status check_newest_row(ClickHouseClient& client) {
        const std::int64_t began_us = os::RealClock().monotonic_us();
        if (table_.has_ttl || began_us < next_check_us_) return {};
        const RowVersion found = TRY(read_newest_version(client));
        const std::int64_t took_us = os::RealClock().monotonic_us() - began_us;
        if (took_us > quick_check_us)
            next_check_us_ = began_us + std::min(took_us * rest_per_slow_check, check_every_us_max);
        if (found.era > version_.era ||
            (found.era == version_.era ? WriteNumber(found.run, found.step) : WriteNumber()) >= newest_)
            return {};
        return Error{Errc::recovering, "the table has lost its newest rows"};
    }

    Status take_table() {
        const RowVersion found = TRY(read_newest_version(client_));
        version_ = {found.era, sink_.run, 0, record::fingerprint({sink_.log}, sink_.id).hi};
        if (found.owner == version_.owner) {
            newest_ = {found.run, found.step};
            return found.run > sink_.run ? superseded() : Status();
        }
        version_.era++;
        if (sink_.overwrites || sink_.has_begun) return {};
        const std::string foreign =
            concat("SELECT '' FROM ", table_.name, " FINAL WHERE _version < ", RowVersion{1}.literal(), " LIMIT 1");
        return TRY(client_.texts(foreign)).empty() ? Status() : has_foreign_rows(sink_, "delete them");
    }

    // A pass is named after the run that began it, and its number there.
    static std::uint64_t first_step_of(std::string_view pass) {
        return leading_number<std::uint64_t>(pass.substr(pass.find('-') + 1)) << insert_number_bits;
    }

    void begin_step(const std::string& pass) {
        const bool is_own = leading_number<std::uint64_t>(pass) == sink_.run;
        version_.step = std::max(version_.step, is_own ? first_step_of(pass) : 0) + 1;
        version_bytes_ = version_.bytes();
    }

    // Deletes the rows from version `oldest` on that the pass has not written. That needs only the columns that place
    // them.
    Status delete_rows_before(const std::string& pass, const RowVersion& oldest, std::int64_t kept_before_ms) {
        begin_step(pass);
        Fields placing = all_fields();
        std::erase_if(placing, [](const ClickHouseField* field) { return !field->is_in_key; });
        const std::string names = names_of(placing);
        const RowVersion first{version_.era, leading_number<std::uint64_t>(pass), first_step_of(pass), 0};
        return client_.run_long(concat("INSERT INTO ", table_.name, " (", names, ", _version, _deleted) SELECT ", names,
                                       ", ", version_.literal(), ", 1 FROM ", table_.name,
                                       " FINAL WHERE _version >= ", oldest.literal(), " AND _version < ",
                                       first.literal(), from_window(kept_before_ms)));
    }

    std::string from_window(std::int64_t from_ms) const {
        const std::optional<std::size_t> column = sink_.relation.time_column;
        const ClickHouseField* const window = column ? table_.field_of(Source::column, *column) : nullptr;
        if (window == nullptr || from_ms == INT64_MIN) return {};
        const std::string name = clickhouse_name(window->name);
        if (window->type.kind == ClickHouseType::Kind::integer) return concat(" AND ", name, " >= ", from_ms);
        return concat(" AND toDateTime64(", name, ", 3, 'UTC') >= fromUnixTimestamp64Milli(toInt64(", from_ms, "))");
    }

    store::Value value_of(const ClickHouseField& field, const Row& row) const {
        switch (field.source) {
            case Source::column:
                return row.values[field.column];
            case Source::time:
                return store::Value::of(row.time_ms);
            case Source::partition:
                return store::Value::of(std::int64_t{row.partition});
            case Source::offset:
                return store::Value::of(row.offset);
            case Source::key:
                return store::Value::of(row.key.value_or(""));
            case Source::deleted:
                return store::Value::of(std::int64_t{row.is_deleted ? 1 : 0});
            case Source::version:
                break;
        }
        return store::Value::of_blob(version_bytes_);
    }

    Status append_value(std::string& out, const ClickHouseField& field, const store::Value& value) const {
        if (value.type == store::ValueType::null || field.source == Source::version) {
            out += field.source == Source::version ? value.text : field.blank;
            return {};
        }
        const Type from = field.source == Source::column ? sink_.relation.columns[field.column].type
                          : field.source == Source::time ? Type::timestamp
                                                         : Type::integer;
        return append_clickhouse_value(out, from, value, field.type) ? Status() : misfit(field);
    }

    static Error misfit(const ClickHouseField& field) {
        return make_error(Errc::invalid_argument, "the value of ", field.name, " does not fit the column's type, ",
                          field.type.sent_name);
    }

    // Its name and type, a byte for each row that says whether it is NULL, and the values.
    Status append_column(std::string& out, const ClickHouseField& field, std::span<const Row> rows) const {
        // ClickHouse would convert an empty String in place of a NULL, which most types refuse.
        const bool may_be_null = field.source == Source::column && !field.type.is_collection() &&
                                 (field.type.is_nullable || !field.type.is_converted());
        append_clickhouse_string(out, field.name);
        append_clickhouse_string(out,
                                 may_be_null ? concat("Nullable(", field.type.sent_name, ')') : field.type.sent_name);
        const std::size_t nulls_at = out.size();
        if (may_be_null) out.append(rows.size(), '\0');
        std::vector<std::string_view> collections;
        for (std::size_t r = 0; r < rows.size(); r++) {
            const store::Value value = value_of(field, rows[r]);
            if (value.type == store::ValueType::null && may_be_null) out[nulls_at + r] = 1;
            if (value.type == store::ValueType::null && !field.null_refusal.empty())
                return Error{Errc::invalid_argument, field.null_refusal};
            // Two keys would become one row.
            if (value.type == store::ValueType::null && is_keyed() && field.is_in_key && !field.type.is_nullable)
                return make_error(Errc::invalid_argument, "the key column ", field.name, " cannot hold NULL");
            if (field.type.is_collection())
                collections.push_back(value.type == store::ValueType::null ? std::string_view(field.blank)
                                                                           : value.text);
            else
                TRY(append_value(out, field, value));
        }
        return collections.empty() || append_clickhouse_json(out, collections, field.type) ? Status() : misfit(field);
    }

    std::string key_expression() const {
        if (has_keys()) return clickhouse_name(table_.field_of(Source::key)->name);
        if (!has_places()) return "''";
        return concat("concat(toString(", clickhouse_name(table_.field_of(Source::partition)->name),
                      "), ':', toString(", clickhouse_name(table_.field_of(Source::offset)->name), "))");
    }

    // Without a key in the table, a row is named after its key's columns, or else after all that it has always had.
    bool names_row(const ClickHouseField& field) const {
        const Relation& relation = sink_.relation;
        return is_keyed() ? std::ranges::count(relation.key, field.column) > 0 : !relation.columns[field.column].is_new;
    }

    // Takes the whole rows off `encoded`, which is in the format RowBinary.
    Status show_rows(std::string& encoded, const OnContent& on_row) const {
        const bool is_named = has_keys() || has_places();
        WireReader in(encoded);
        std::size_t shown = 0;
        while (!in.at_end()) {
            if (in.u8() != row_mark) return make_error(Errc::io, "ClickHouse: ", printable(encoded.substr(shown, 600)));
            std::string key(in.take(read_varint(in)));
            const std::size_t content_at = encoded.size() - in.left();
            for (const ClickHouseField* field : compared_) {
                const bool is_null = in.u8() != 0;
                const std::string_view value = is_null ? "" : take_value(in, *field);
                if (!is_named && names_row(*field))
                    append_all(key, key.empty() ? "" : ", ", is_null ? "NULL" : readable(field->type, value));
            }
            if (!in.ok()) break;
            shown = encoded.size() - in.left();
            TRY(on_row(key, std::string_view(encoded).substr(content_at, shown - content_at)));
        }
        encoded.erase(0, shown);
        return {};
    }

    static std::string readable(const ClickHouseType& type, std::string_view value) {
        if (type.bytes == 0) return clickhouse_text(value);
        if (type.kind != ClickHouseType::Kind::integer || value.size() > 8) return "0x" + to_hex(value);
        std::string wide(value);
        wide.resize(8, type.is_signed && !value.empty() && (value.back() & 0x80) != 0 ? '\xff' : '\0');
        return type.is_signed ? std::to_string(WireReader(wide).i64()) : std::to_string(WireReader(wide).u64());
    }

    const Sink& sink_;
    ClickHouseClient client_;
    ClickHouseTable table_;
    Fields compared_;  // by a verification
    RowVersion version_;
    WriteNumber newest_;
    std::int64_t next_check_us_ = 0;
    std::string version_bytes_;
    std::optional<RepeatedSweep> repeat_;
};

}  // namespace

std::unique_ptr<Target> clickhouse_target(const Sink& sink) {
    return std::make_unique<ClickHouseTarget>(sink);
}

Result<std::string> test_clickhouse(const connection::Connection& connection) {
    ClickHouseClient client(connection, {});
    return join_with(TRY(client.texts("SELECT concat('ClickHouse ', version(), ', database ', currentDatabase())")),
                     "");
}

}  // namespace weir::adapters
