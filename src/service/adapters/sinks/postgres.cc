// PostgreSQL. Each batch is one transaction, which first moves the sink's row in weir_sinks from the position that it
// expects. So every row arrives once, and a run that was replaced changes nothing.
//
// Events go into the table by COPY where it can do the job, and otherwise by INSERT, as rows with a key always do.
// Nothing outlives a transaction, neither a setting nor a temporary table, because a pooler gives the session to
// others.
#include "adapters/column_names.h"
#include "adapters/detail/postgres_client.h"
#include "adapters/files/descriptor.h"
#include "adapters/known_columns.h"
#include "adapters/meaning.h"
#include "adapters/postgres_values.h"
#include "adapters/sinks/sinks.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <functional>
#include <optional>
#include <strings.h>
#include <unistd.h>
#include <utility>
#include <vector>

namespace weir::adapters {
namespace {

using Texts = PostgresClient::Texts;

constexpr std::size_t postgres_name_bytes_max = 63;  // it cuts longer ones
constexpr std::size_t postgres_parameters_max = 65'535;
constexpr std::size_t listed_keys_max = 500;  // in one statement, which becomes a chain of ORs
constexpr std::size_t copy_piece_bytes = 64 * limits::kib;

// Name, type below its domains (of the elements, for an array), whether it needs its default for a missing value, and
// how it is generated: 'c' is computed, 'a' is an identity that is GENERATED ALWAYS. Then the type's modifier and its
// full name.
constexpr const char* postgres_columns = R"sql(
WITH RECURSIVE c(name, type, prefix, fills, generation, modifier) AS (
  SELECT attname, atttypid, '', (attnotnull OR typnotnull) AND (atthasdef OR attidentity <> '' OR typdefault IS NOT NULL),
    CASE attgenerated WHEN '' THEN attidentity::text ELSE 'c' END, atttypmod
  FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
  WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped
  UNION ALL
  SELECT name, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, CASE typtype WHEN 'd' THEN prefix ELSE '_' END, fills,
    generation, greatest(modifier, typtypmod)
  FROM c JOIN pg_type t ON t.oid = type WHERE typtype = 'd' OR (typcategory = 'A' AND typelem <> 0))
SELECT name, prefix || CASE typtype WHEN 'e' THEN 'anyenum' ELSE ltrim(typname, '_') END, fills, generation, modifier,
  format_type(type, modifier) || replace(prefix, '_', '[]') FROM c JOIN pg_type t ON t.oid = type
WHERE typtype <> 'd' AND (typcategory <> 'A' OR typelem = 0))sql";

// Each column's name, type and number, the table's oid, and the other properties that begin() depends on. Among those
// is the relfilenode, which TRUNCATE changes.
constexpr std::size_t postgres_definition_cells = 5;
constexpr const char* postgres_definition = R"sql(
SELECT attname, format_type(atttypid, atttypmod), attnum, attrelid,
  ROW(attnotnull, atthasdef, attidentity, attgenerated, relfilenode, relrowsecurity)
FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped ORDER BY attnum)sql";

// The columns that need a value from each INSERT. A rule or a BEFORE INSERT trigger may supply any of them.
constexpr const char* postgres_required_columns = R"sql(
SELECT attname FROM pg_attribute JOIN pg_type t ON t.oid = atttypid JOIN pg_class c ON c.oid = attrelid
WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped AND relkind IN ('r', 'p') AND NOT relhasrules
  AND (attnotnull OR typnotnull) AND NOT atthasdef AND attidentity = '' AND typdefault IS NULL
  AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgtype & 7 = 7
    AND (tgrelid = c.oid OR tgrelid IN (SELECT relid FROM pg_partition_tree(c.oid))))
ORDER BY attnum)sql";

std::string sql_name(std::string_view name) {
    return in_sql_quotes(name, '"');
}

const char* postgres_type(const Column& column) {
    if (column.subtype == record::Subtype::decimal) return "numeric";  // without a scale, which would round
    if (column.subtype == record::Subtype::date) return "date";
    if (column.subtype == record::Subtype::time) return "time";
    if (column.is_local) return "timestamp";
    constexpr std::array names{"text",  "bigint", "double precision", "numeric", "boolean", "timestamptz",
                               "jsonb", "bytea"};
    return names.at(static_cast<std::size_t>(column.type));
}

void append_copy_text(std::string& out, std::string_view text) {
    std::size_t from = 0;
    for (std::size_t at = 0; at < text.size(); at++) {
        const char c = text[at];
        if (c != '\\' && c != '\t' && c != '\n' && c != '\r' && c != '\0') [[likely]]
            continue;
        out.append(text.substr(from, at - from));
        out += c == '\\' ? "\\\\" : c == '\t' ? "\\t" : c == '\n' ? "\\n" : c == '\r' ? "\\r" : "\\000";
        from = at + 1;
    }
    out.append(text.substr(from));
}

Status check_name_length(std::string_view name) {
    if (name.size() <= postgres_name_bytes_max) return {};
    return make_error(Errc::invalid_argument, "PostgreSQL would cut the name ", name,
                      " to 63 bytes; use a shorter one, with AS for a column");
}

// The keys that a sweep must keep, as COPY's text. There may be more than fit in memory.
class SeenKeys {
  public:
    Status add(const std::string& folder, std::string_view text) {
        if (!file_) {
            std::string name = folder + "/keys-XXXXXX";
            file_.emplace(::mkostemp(name.data(), O_CLOEXEC));
            if (file_->get() < 0) return failure();
            ::unlink(name.c_str());
        }
        return file_->write(text) ? Status() : failure();
    }

    Status send_and_clear(PostgresClient& database) {
        std::string piece(copy_piece_bytes, '\0');
        for (off_t at = 0; file_;) {
            const ssize_t size = TEMP_FAILURE_RETRY(::pread(file_->get(), piece.data(), piece.size(), at));
            if (size < 0) return failure();
            if (size == 0) file_.reset();
            database.send({piece.data(), static_cast<std::size_t>(size)});
            at += size;
        }
        return database.end_copy();
    }

  private:
    static Error failure() {
        return {Errc::io, concat("cannot use a temporary file in the data directory: ", std::strerror(errno))};
    }

    std::optional<Descriptor> file_;
};

class PostgresTarget final : public Target {
  public:
    explicit PostgresTarget(const Sink& sink)
        : sink_(sink), is_keyed_(sink.relation.kind == Relation::Kind::keyed), columns_(sink.relation.columns) {
        const std::size_t dot = sink.target.find('.');
        const std::string schema = dot == std::string::npos ? "" : sql_name(sink.target.substr(0, dot)) + '.';
        table_ = schema + sql_name(sink.target.substr(dot + 1));
        positions_ = schema + "weir_sinks";
        // A group can be NULL, which a primary key cannot.
        if (is_keyed_) columns_.push_back({"_key", Type::text});
        if (!is_keyed_) columns_.insert(columns_.end(), {{"_partition", Type::integer}, {"_offset", Type::integer}});
        const std::string run = std::to_string(sink.run);
        application_ = concat("weir ", sink.id, ' ', std::string(20 - run.size(), '0'), run);
    }

    Result<std::optional<Position>> begin() override {
        const Status begun = set_up();
        if (!begun)
            return Error{begun.error().code == Errc::unsupported ? Errc::unsupported : Errc::io, begun.error().detail};
        return stored_position(position_);
    }

    Status write(const Batch& batch) override {
        database_.forget_error();
        Status written = transaction(batch.after.text(), [&]() -> Status {
            if (batch.rows.empty()) return {};
            TRY(check_not_cut(batch.rows));
            if (is_keyed_) TRY(remove(batch.rows));
            if (is_upsert()) {
                const std::vector<Row> last = last_of_each_key(batch.rows);  // a statement changes a row only once
                TRY(remove(last));
                return insert(last);
            }
            return can_copy(batch.rows) ? copy(table_, batch.rows) : insert(batch.rows);
        });
        if (written || written.error().code != Errc::invalid_argument || batch.rows.size() != 1) return written;
        return Error{Errc::invalid_argument, written.error().detail + nul_advice(batch.rows.front()) + unique_advice()};
    }

    Status check_unaltered() override {
        const Result<Texts> now = database_.run(postgres_definition, {table_});
        if (!now) return Error{Errc::io, now.error().detail};
        return now.value() == definition_ ? Status() : Error{Errc::recovering, "the table was altered"};
    }

    void reconnect_if_lost() override {
        if (!database_.run("SELECT 1")) database_.reconnect();
    }

    // A missing table is left alone, because a restore that is under way would collide with a new one.
    Status check_not_restored() override {
        const Result<Texts> found = database_.run(
            concat("SELECT (SELECT count(*) FROM ", positions_,
                   " WHERE id = $1 AND log = $2 AND run = $3 AND position = $4), oid || ' ' || relfilenode "
                   "FROM pg_class WHERE oid = to_regclass($5)"),
            {sink_.id, std::to_string(sink_.log), std::to_string(sink_.run), position_, table_});
        if (!found || found.value().empty()) return Error{Errc::io, "the sink's tables cannot be read"};
        if (found.value()[0] == "0") return superseded();
        if (identity_ == found.value()[1] + listed(fields_)) return {};
        return Error{Errc::recovering, "the table was emptied or replaced"};
    }

    Status atomically(const std::function<Status()>& work) override {
        TRY(begin_transaction());
        is_nested_ = true;
        TRY(work());
        is_nested_ = false;
        // COMMIT alone reports no error in a transaction that has failed.
        const Result<Texts> committed = database_.run_script("SELECT 1; COMMIT");
        return committed ? Status() : Error{Errc::io, committed.error().detail};  // no single row is at fault
    }

    Status sweep(const std::string& /*pass*/, std::int64_t kept_before_ms) override {
        Status swept = transaction(position_, [&]() -> Status {
            TRY(begin_copy_of_keys());
            TRY(seen_.send_and_clear(database_));
            const std::string text =
                concat("DELETE FROM ", table_, " t WHERE NOT EXISTS (SELECT FROM pg_temp.weir_seen r WHERE ",
                       listed(key_, "t.% = r.%", " AND "), ")");
            return run_from_window(text, " AND t.", kept_before_ms);
        });
        if (swept || swept.error().code == Errc::conflict) return swept;
        return make_error(swept.error().code, swept.error().detail,
                          ", while the sink deleted rows that the view or table does not have");
    }

    bool follows_names() const override { return true; }
    bool owns_columns() const override { return is_own_; }
    std::string identity() const override { return identity_; }

    // A key that its column cannot hold is not in the table, and would fail the sweep. Such keys are found by halving.
    Status keep(std::span<const Row> rows) override {
        for (std::vector parts{rows}; !parts.empty();) {
            const std::span<const Row> part = parts.back();
            parts.pop_back();
            std::string lines;
            for (const Row& row : part)
                append_copy_line(lines, row, key_);
            const Status fits = read_only([&]() -> Status {
                TRY(begin_copy_of_keys());
                database_.send(lines);
                return database_.end_copy();
            });
            if (fits)
                TRY(seen_.add(sink_.scratch_dir, lines));
            else if (fits.error().code != Errc::invalid_argument)
                return Error{Errc::io, fits.error().detail};
            else if (part.size() > 1)
                parts.insert(parts.end(), {part.subspan(part.size() / 2), part.first(part.size() / 2)});
        }
        return {};
    }

    // PostgreSQL converts the rows itself, in a temporary table with the same types.
    Status describe(std::span<const Row> rows, MeaningCheck& check, const OnContent& on_row) override {
        Fields checked;
        std::string readings;
        for (std::size_t c = 0; c < sink_.relation.columns.size(); c++) {
            const Field* const field = field_of(c);
            if (field == nullptr) {
                check.note_uncompared(sink_.relation.columns[c], "the table lacks it, or computes it");
            } else if (field->fills_missing) {
                check.note_uncompared(sink_.relation.columns[c], "a default may have filled it");
            } else {
                checked.push_back(*field);
                // The client shows NULL as empty text.
                append_all(readings, ", '=' || (", postgres_reading(field->name, columns_[c], field->meaning),
                           ")::text");
            }
        }
        Texts cells;
        TRY(read_only([&]() -> Status {
            TRY(database_.run_script(
                concat("SET LOCAL extra_float_digits = 3; CREATE TEMP TABLE weir_rows ON COMMIT DROP AS SELECT ",
                       listed(fields_), " FROM ", table_,
                       " LIMIT 0; ALTER TABLE pg_temp.weir_rows ADD \"weir row\" int GENERATED ALWAYS AS IDENTITY")));
            TRY(copy("pg_temp.weir_rows", rows));
            cells = TRY(database_.run(
                concat("SELECT ", key_and_checksum(), readings, " FROM pg_temp.weir_rows ORDER BY \"weir row\"")));
            return {};
        }));
        const std::size_t width = 2 + checked.size();
        if (cells.size() != rows.size() * width) return Error{Errc::io, "PostgreSQL's answer is incomplete"};
        for (std::size_t r = 0; r < rows.size(); r++) {
            std::string* const row = &cells[r * width];
            for (std::size_t f = 0; f < checked.size(); f++) {
                const Field& field = checked[f];
                std::optional<std::string> read;
                if (!row[2 + f].empty()) read = row[2 + f].substr(1);
                if (read && field.meaning.domain == Domain::bytes) read = from_hex(*read);
                if (!check.agrees(sink_.relation.columns[field.column], rows[r].values[field.column], field.meaning,
                                  read))
                    row[1] += wrong_meaning_mark;
            }
            TRY(on_row(row[0], row[1]));
        }
        return {};
    }

    Status scan(std::int64_t from_ms, const OnContent& on_row) override {
        if (from_ms == INT64_MAX) return {};
        return read_only([&]() -> Status {
            const std::string text =
                concat("DECLARE weir_scan NO SCROLL CURSOR FOR SELECT ", key_and_checksum(), " FROM ", table_);
            TRY(database_.run("SET LOCAL extra_float_digits = 3"));
            TRY(run_from_window(text, " WHERE ", from_ms));
            while (true) {
                const Texts cells = TRY(database_.run("FETCH 10000 FROM weir_scan"));
                if (cells.empty()) return {};
                for (std::size_t at = 0; at + 1 < cells.size(); at += 2)
                    TRY(on_row(cells[at], cells[at + 1]));
            }
        });
    }

    bool has_places() const override {
        return key_.empty() && field_of(columns_.size() - 2) != nullptr && field_of(columns_.size() - 1) != nullptr;
    }

    // A large table has no index for this, and the user may lack SELECT. If the search fails, it returns false.
    Result<bool> lacks_any(std::span<const EventPlace> written) override {
        if (!may_copy_ || written.empty()) return false;
        Texts found;
        const Status searched = transaction(position_, [&]() -> Status {
            TRY(database_.run("SET LOCAL statement_timeout = '1s'"));
            found = TRY(database_.run("SELECT count(*)" + from_places(table_, "_partition", "_offset", written)));
            return {};
        });
        return searched && leading_number<std::size_t>(found.at(0)) < written.size();
    }

    std::string warning() const override { return join_with(warnings_, "; "); }

  private:
    // A column of the table.
    struct Field {
        std::string name;  // quoted
        PostgresType type;
        bool fills_missing = false;  // it is NOT NULL, and has a default
        bool is_computed = false;    // from other columns, so it takes no values
        bool is_fixed = false;       // an identity that is GENERATED ALWAYS, so only an INSERT can set it
        TargetType meaning = {};
        std::size_t column = 0;  // whose values it gets
        bool operator==(const Field& other) const { return name == other.name; }
    };
    using Fields = std::vector<Field>;

    // `pattern` once for each field, whose name takes the place of every %.
    static std::string listed(const Fields& fields, std::string_view pattern = "%", std::string_view separator = ", ") {
        std::string out;
        for (const Field& field : fields) {
            if (!out.empty()) out += separator;
            for (const char c : pattern)
                out += c == '%' ? field.name : std::string(1, c);
        }
        return out;
    }

    // Runs `text` for the rows whose window starts at `from_ms` or later. `lead` comes before that condition.
    Status run_from_window(const std::string& text, const char* lead, std::int64_t from_ms) {
        const Field* const window = field_of(sink_.relation.time_column.value_or(0));
        if (window == nullptr || from_ms == INT64_MIN) return database_.execute(text);
        if (from_ms == INT64_MAX) return {};
        std::string from;
        // A column of dates cuts off the time, which would turn the moment after a window's start into that window.
        append_postgres_value(from, Type::timestamp, store::Value::of(from_ms - 1), window->type);
        return database_.execute(concat(text, lead, window->name, " > $1"), {from});
    }

    bool is_upsert() const { return !is_keyed_ && !sink_.relation.key.empty(); }

    Status read_only(const std::function<Status()>& work) {
        TRY(begin_transaction());
        Status done = work();
        TRY(roll_back());
        return done;
    }

    // The SQL for a row's key and checksum. It leaves out the columns that a default may have
    // filled. A row without a key is named by its columns, except those that the table got after some of its events.
    std::string key_and_checksum() const {
        Fields compared = fields_;
        std::erase_if(compared, [](const Field& field) { return field.fills_missing; });
        // 1.5 and 1.50 mean the same, and so do 24 hours and one day.
        Fields plain = compared;
        for (Field& field : plain) {
            if (field.meaning.domain == Domain::duration)
                field.name = concat("extract(epoch FROM ", field.name, ')');
            else if (field.meaning.name == "numeric")
                field.name = concat(field.name, " < 0, hash_numeric_extended(", field.name, ", 0)");
        }
        const std::string checksum = "hashtextextended(ROW(" + listed(plain) + ")::text, 0)";
        std::erase_if(compared, [this](const Field& field) { return columns_[field.column].is_new; });
        const std::string row = "ROW(" + listed(compared) + ")::text";
        std::string key = listed(key_, key_.size() == 1 ? "%::text" : "ROW(%)::text", " || ':' || ");
        if (has_places()) key = "_partition::text || ':' || _offset::text";
        if (key.empty()) key = concat("left(", row, ", 80) || ' #' || hashtextextended(", row, ", 0)");
        return concat(key, ", ", checksum);
    }

    const Field* field_of(std::size_t column) const {  // null: the table lacks it
        const auto at = std::ranges::find(fields_, column, &Field::column);
        return at == fields_.end() ? nullptr : &*at;
    }

    Status roll_back() {
        TRY(database_.run_script(is_nested_ ? "ROLLBACK TO weir_batch; RELEASE weir_batch" : "ROLLBACK"));
        return {};
    }

    Status begin_transaction() {
        if (is_nested_) return database_.execute("SAVEPOINT weir_batch");
        TRY(database_.run_script(
            "BEGIN; SET LOCAL lock_timeout = '30s'; SET LOCAL idle_in_transaction_session_timeout = "
            "'30s'; SET LOCAL application_name = " +
            in_sql_quotes(application_, '\'')));
        return {};
    }

    Status set_up() {
        TRY(database_.connect(sink_.connection));
        // An older run may hang in the middle of a transaction, with its locks. Its name sorts before this one.
        TRY(
            database_.run("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = current_user AND "
                          "application_name LIKE $1 AND application_name < $2 COLLATE \"C\"",
                          {"weir " + sink_.id + " %", application_}));
        TRY(begin_transaction());
        TRY(check_search_path());
        TRY(database_.run("SELECT pg_advisory_xact_lock(hashtext('weir_sinks'))"));  // two sinks create one table
        if (TRY(fields_in(positions_)).empty()) TRY(create_positions());
        const Texts last_run = TRY(database_.run("SELECT run FROM " + positions_ + " WHERE id = $1", {sink_.id}));
        const bool is_first_run = last_run.empty();
        TRY(claim());
        definition_ = TRY(database_.run(postgres_definition, {table_}));
        Texts added;
        for (std::size_t c = sink_.relation.columns.size(); c < columns_.size(); c++)
            added.push_back(columns_[c].name);
        KnownColumns known(sink_, choices(), added);
        // A restored database lacks the columns that later runs added. Those must not count as removed by the owner.
        if (definition_.empty() || (!is_first_run && leading_number<std::uint64_t>(last_run[0]) < known.run()))
            known.forget();
        Result<std::vector<FoundColumn>> found = known.find_by_name(table_columns());
        if (!found) return of_table(found.error());
        found_ = std::move(found).value();
        TRY(match_columns());
        // Read it again only after our own change, whose lock keeps others out. Otherwise this could hide a change by
        // the owner, which the first transaction must notice.
        if (has_altered_) definition_ = TRY(database_.run(postgres_definition, {table_}));
        if (is_keyed_ || is_upsert()) TRY(find_key());
        TRY(check_required_columns());
        if (is_keyed_) TRY(take_table(is_first_run && !sink_.overwrites));
        const char* const storage = "SELECT oid, relfilenode FROM pg_class WHERE oid = to_regclass($1)";
        identity_ = join_with(TRY(database_.run(storage, {table_})), " ") + listed(fields_);
        // COPY knows no policies, and cannot write through a view.
        if (!is_keyed_) {
            const char* const query =
                "SELECT 1 FROM pg_class WHERE oid = to_regclass($1) AND relkind <> 'v' AND NOT "
                "row_security_active(oid)";
            may_copy_ = !TRY(database_.run(query, {table_})).empty();
        }
        TRY(database_.execute("COMMIT"));
        Texts names;
        for (const Column& column : columns_)
            names.push_back(column.name);
        known.remember(table_columns(), names);
        return {};
    }

    // A pooler hands on a session with the search_path of its last client. Neither that path nor the user's own is
    // safe to take if they disagree, because the pooler itself may have been told to set it.
    Status check_search_path() {
        const char* const schemas =
            "SELECT coalesce((SELECT nspname FROM pg_namespace n JOIN pg_class c ON n.oid = relnamespace WHERE c.oid = "
            "to_regclass(name)), current_schema()) FROM unnest(ARRAY[$1, $2]::text[]) name";
        if (sink_.target.find('.') != std::string::npos) return {};
        const Texts found = TRY(database_.run(schemas, {table_, positions_}));
        TRY(database_.execute("SET LOCAL search_path TO DEFAULT"));
        const Texts own = TRY(database_.run(schemas, {table_, positions_}));
        if (found == own) return {};
        TRY(roll_back());
        const std::size_t at = found.at(0) == own.at(0) ? 1 : 0;
        return make_error(Errc::io, "a pooler or one of its clients has changed the session's search_path, so ",
                          at == 0 ? table_ : positions_, " would be in the schema ", sql_name(found.at(at)),
                          " instead of ", sql_name(own.at(at)),
                          ". Give the sink a user of its own, with ALTER ROLE ... SET search_path, or a target that "
                          "names its schema");
    }

    Status create_positions() {
        const std::string statement =
            concat("CREATE TABLE ", positions_,
                   " (id text PRIMARY KEY, sink text, log bigint, run bigint, epoch text, position text)");
        Status created = database_.execute(statement);
        if (created || created.error().code != Errc::forbidden) return created;
        return make_error(Errc::forbidden, created.error().detail, ", while the sink created ", positions_,
                          ", where it records how far it has written. Grant CREATE on the schema. Or run this, and "
                          "grant SELECT, INSERT and UPDATE on that table: ",
                          statement);
    }

    TableColumns table_columns() const {
        TableColumns table;
        for (std::size_t at = 0; at < definition_.size(); at += postgres_definition_cells) {
            table.columns.push_back(
                {definition_[at], definition_[at + 1], leading_number<std::int64_t>(definition_[at + 2])});
            table.identity = definition_[at + 3];
        }
        return table;
    }

    std::vector<NameChoice> choices() const {
        std::vector<NameChoice> all = name_choices(sink_.relation);
        for (NameChoice& choice : all)
            if (!check_name_length(choice.wanted)) choice.wanted = choice.first;
        return all;
    }

    Status alter(const std::string& change) {
        TRY(database_.execute(concat("ALTER TABLE ", table_, ' ', change)));
        has_altered_ = true;
        return {};
    }

    // None: there is no such table. CREATE IF NOT EXISTS would need the right to create, even if there is.
    Result<Fields> fields_in(const std::string& table) {
        const Texts cells = TRY(database_.run(postgres_columns, {table}));
        Fields fields;
        for (std::size_t at = 0; at + 5 < cells.size(); at += 6) {
            fields.push_back({sql_name(cells[at]), PostgresType::named(cells[at + 1]), cells[at + 2] == "t",
                              cells[at + 3] == "c", cells[at + 3] == "a",
                              postgres_target_type(cells[at + 1], leading_number<std::int32_t>(cells[at + 4]))});
            fields.back().meaning.name = cells[at + 5];
        }
        return fields;
    }

    Status claim() {
        const Texts claimed = TRY(database_.run(
            "INSERT INTO " + positions_ +
                " AS w VALUES ($1, $2, $3, $4, $5, '') ON CONFLICT (id) DO UPDATE SET log = $3, run = $4, epoch = $5, "
                "position = CASE WHEN w.epoch = $5 THEN w.position ELSE '' END WHERE w.log <> $3 OR w.run < $4 "
                "RETURNING w.position",
            {sink_.id, sink_.name, std::to_string(sink_.log), std::to_string(sink_.run), sink_.epoch}));
        if (claimed.empty()) return superseded();
        position_ = claimed[0];
        return {};
    }

    // `_key` shows who wrote a row. A table without it is noted in weir_sinks.
    Status take_table(bool checks) {
        const bool has_key_column = key_.front().column == columns_.size() - 1;
        const std::string take =
            concat("INSERT INTO ", positions_,
                   " (id) VALUES ('table ' || to_regclass($1)::oid) ON CONFLICT DO NOTHING RETURNING 1");
        const bool is_taken = !has_key_column && TRY(database_.run(take, {table_})).empty();
        if (!checks || is_taken) return {};
        const std::string foreign =
            has_key_column ? " WHERE (" + key_.front().name + "::text LIKE '{%}') IS NOT TRUE" : "";
        if (TRY(database_.run(concat("SELECT 1 FROM ", table_, foreign, " LIMIT 1"))).empty()) return {};
        return has_foreign_rows(sink_, "delete them");
    }

    Result<std::string> definition_of(const Column& column) const {
        if (const Status fits = check_name_length(column.name); !fits)
            return Error{Errc::unsupported, fits.error().detail};
        return sql_name(column.name) + ' ' + postgres_type(column);
    }

    static const Field* find_field(const Fields& fields, const Column& column) {
        const std::string name = sql_name(column.name.substr(0, postgres_name_bytes_max));  // version 0.2 let it be cut
        auto at = std::ranges::find(fields, name, &Field::name);
        if (at == fields.end())
            at = std::ranges::find_if(
                fields, [&](const Field& one) { return ::strcasecmp(one.name.c_str(), name.c_str()) == 0; });
        return at == fields.end() ? nullptr : &*at;
    }

    // Gives columns_ their names in the table, after renaming them there if the table is the sink's own. A row of
    // weir_sinks has the oid of the table that the sink has created, and the note of column_names.h.
    Status follow_renames(bool is_new_table) {
        const std::string id = "columns " + sink_.id;
        const std::string oid = TRY(database_.run("SELECT to_regclass($1)::oid", {table_})).at(0);
        const Texts noted = TRY(database_.run("SELECT epoch, position FROM " + positions_ + " WHERE id = $1", {id}));
        const bool is_own =
            is_new_table ? sink_.created_in >= since::sinks_own_tables : !noted.empty() && noted[0] == oid;
        is_own_ = is_own;
        const std::string note = is_new_table || noted.empty() ? "" : noted[1];
        const std::vector<NameChoice> choices = this->choices();
        Texts present = TRY(database_.run(
            "SELECT attname FROM pg_attribute WHERE attrelid = to_regclass($1) AND NOT attisdropped", {table_}));
        FollowedNames followed = follow_names(sink_, choices, present, note, is_own, found_);
        // A column that takes the name of a dropped one replaces it. The relation has all rows, so nothing is lost.
        for (std::size_t c = 0; follows_columns() && c < choices.size(); c++) {
            const std::string& wanted = choices[c].wanted;
            if (wanted == columns_.back().name || std::ranges::count(followed.names, wanted) > 0 ||
                std::erase(present, wanted) == 0)
                continue;
            TRY(alter("DROP COLUMN " + sql_name(wanted)));
            followed = follow_names(sink_, choices, present, note, is_own, found_);
        }
        for (const bool is_second_half : {false, true}) {  // two columns may swap their names
            for (std::size_t r = 0; r < followed.renames.size(); r++) {
                const auto& [from, to] = followed.renames[r];
                const std::string between = sql_name(concat("weir renaming ", r));
                TRY(alter(concat("RENAME COLUMN ", is_second_half ? between : sql_name(from), " TO ",
                                 is_second_half ? sql_name(to) : between)));
            }
        }
        for (std::size_t c = 0; c < followed.names.size(); c++)
            columns_[c].name = followed.names[c];
        // A view's new column has the number of a dropped one with its name, so only the note tells them apart.
        for (const std::size_t c : followed.added) {
            columns_[c].is_new = columns_[c].is_new || (is_own && is_keyed_);
            // It may fill a column that the sink knows under an earlier name.
            if (follows_columns() && columns_[c].new_type.empty()) columns_[c].new_type = postgres_type(columns_[c]);
        }
        if (std::string text = old_names_warning(name_choices(sink_.relation), followed.names); !text.empty())
            warnings_.push_back(std::move(text));
        if (followed.note == note && !(is_new_table && is_own)) return {};
        return database_.execute(
            concat("INSERT INTO ", positions_, " (id, epoch, position) VALUES ($1, $2, $3) ON CONFLICT (id) ",
                   "DO UPDATE SET epoch = $2, position = $3"),
            {id, is_own ? oid : "", followed.note});
    }

    bool follows_columns() const { return is_own_ && is_keyed_; }

    // The pass that follows writes all rows again. Until then they have their old values, as far as those convert.
    Status retype(const Field& field, const Column& column) {
        const std::string type = postgres_type(column);
        const char* const has_type =
            "SELECT 1 FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = $2 AND atttypid = $3::regtype";
        if (!TRY(database_.run(has_type, {table_, column.name, type})).empty()) return {};
        TRY(database_.run("SAVEPOINT weir_type"));
        Status altered;
        for (const std::string& value : {field.name, field.name + "::text", std::string("NULL")}) {
            altered = alter(concat("ALTER COLUMN ", field.name, " TYPE ", type, " USING ", value, "::", type));
            if (altered) return {};
            TRY(database_.run("ROLLBACK TO weir_type"));
        }
        return column.is_widened ? altered : Status();
    }

    // The sink's own numeric columns have no limit, so only a bigint must change.
    Status widen(const Field& field, const Column& column) {
        if (!is_own_)
            return unusable(concat("was not created by this sink, and its column ", field.name,
                                   " may not hold a new or wider type"));
        const char* const is_bigint =
            "SELECT 1 FROM pg_attribute WHERE attrelid = to_regclass($1) AND '\"' || replace(attname, '\"', '\"\"') || "
            "'\"' = $2 "
            "AND atttypid = 'bigint'::regtype";
        if (TRY(database_.run(is_bigint, {table_, field.name})).empty()) return {};
        return alter(concat("ALTER COLUMN ", field.name, " TYPE ", postgres_type(column)));
    }

    Status match_columns() {
        Fields present = TRY(fields_in(table_));
        const bool is_new_table = present.empty();
        if (is_new_table) {
            Texts definitions;
            for (const Column& column : columns_)
                definitions.push_back(TRY(definition_of(column)));
            Texts key;
            for (const std::size_t c : sink_.relation.key)
                key.push_back(sql_name(columns_[c].name));
            if (is_upsert()) definitions.push_back("PRIMARY KEY (" + join_with(key, ", ") + ')');
            TRY(database_.run(concat("CREATE TABLE ", table_, " (", join_with(definitions, ", "),
                                     is_keyed_ ? " PRIMARY KEY)" : ")")));
            has_altered_ = true;
        }
        TRY(follow_renames(is_new_table));
        present = TRY(fields_in(table_));
        Texts left_out;
        std::vector<std::size_t> lacked;
        for (std::size_t c = 0; c < columns_.size(); c++) {
            if (found_[c].is_removed) {
                left_out.push_back(columns_[c].name);
                continue;
            }
            if (columns_[c].is_new && find_field(present, columns_[c]) == nullptr) {
                TRY(alter("ADD COLUMN " + TRY(definition_of(columns_[c]))));
                present = TRY(fields_in(table_));
            }
            if (const Field* found = find_field(present, columns_[c]); found != nullptr && found->is_computed) continue;
            const bool retypes = follows_columns() && !columns_[c].new_type.empty();
            if (const Field* old = retypes || columns_[c].is_widened ? find_field(present, columns_[c]) : nullptr) {
                TRY(retypes ? retype(*old, columns_[c]) : widen(*old, columns_[c]));
                present = TRY(fields_in(table_));
            }
            if (const Field* found = find_field(present, columns_[c]))
                fields_.emplace_back(*found).column = c;
            else if (c < sink_.relation.columns.size())
                left_out.push_back(columns_[lacked.emplace_back(c)].name);
        }
        const char* const without_default =
            "SELECT attname FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped "
            "AND NOT atthasdef AND attidentity = '' ORDER BY attnum";
        Texts unfilled = lacked.empty() ? Texts() : TRY(database_.run(without_default, {table_}));
        std::erase_if(unfilled, [this](const std::string& name) {
            return std::ranges::count(fields_, sql_name(name), &Field::name) > 0;
        });
        if (const Status met = check_columns_meet(sink_, lacked, unfilled); !met) return of_table(met.error());
        if (!left_out.empty())
            warnings_.push_back(concat("the table ", table_, " has no column for ", join_with(left_out, ", "),
                                       ", so these values are left out. Add the columns and use RESUME SINK, or "
                                       "rename them in a derived stream"));
        return fields_.empty() ? unusable("has no column of the same name as one of the sink's") : check_pairs();
    }

    Status check_pairs() {
        for (const Field& field : fields_) {
            if (field.column >= sink_.relation.columns.size()) continue;
            Result<std::string> doubt =
                check_pair(sink_, sink_.relation.columns[field.column], field.name, field.meaning);
            if (!doubt) return of_table(doubt.error());
            if (!doubt.value().empty()) warnings_.push_back(std::move(doubt).value());
        }
        return {};
    }

    Status check_required_columns() {
        for (const std::string& name : TRY(database_.run(postgres_required_columns, {table_}))) {
            if (std::ranges::count(fields_, sql_name(name), &Field::name) > 0) continue;
            return make_error(Errc::unsupported, "the table ", table_, ' ',
                              lacks_required_column(sink_, name, "Give it a default or drop its NOT NULL").detail);
        }
        return {};
    }

    Status find_key() {
        for (const std::size_t c : sink_.relation.key) {
            if (field_of(c) == nullptr) return unusable("lacks the key column " + columns_[c].name);
            key_.push_back(*field_of(c));
        }
        if (is_upsert()) return check_unique_index();
        if (const Field* whole = field_of(columns_.size() - 1)) key_ = {*whole};
        return key_.empty() ? unusable("needs the column _key text PRIMARY KEY") : Status();
    }

    // Planning an upsert finds the index, and writes nothing.
    Status check_unique_index() {
        const std::string key = listed(key_);
        const Result<Texts> planned =
            database_.run(concat("EXPLAIN INSERT INTO ", table_, " DEFAULT VALUES ON CONFLICT (", key, ") DO NOTHING"));
        if (planned) return {};
        return make_error(Errc::io, planned.error().detail, ". With KEY, ", table_, " needs a unique index on ", key);
    }

    Error of_table(const Error& why) const { return make_error(why.code, "the table ", table_, ' ', why.detail); }

    Error unusable(const std::string& why) const {
        return {Errc::unsupported, concat("the table ", table_, ' ', why, "; change it, then use RESUME SINK")};
    }

    template <class Work>
    Status transaction(std::string after, const Work& work) {
        const auto move_position = [&]() -> Result<Texts> {
            TRY(begin_transaction());
            return database_.run(
                "UPDATE " + positions_ +
                    " SET position = $1 WHERE id = $2 AND log = $3 AND run = $4 AND position = $5 RETURNING 1",
                {after, sink_.id, std::to_string(sink_.log), std::to_string(sink_.run), position_});
        };
        const auto attempt = [&]() -> Status {
            const Result<Texts> moved = move_position();
            if (!moved) return Error{Errc::io, moved.error().detail};  // no row is at fault
            if (moved.value().empty()) return superseded();
            TRY(work());
            TRY(check_unaltered());  // after the work, whose lock keeps ALTER TABLE out until the commit
            return database_.execute(is_nested_ ? "RELEASE weir_batch" : "COMMIT");
        };
        Status done = attempt();
        if (done) {
            position_ = std::move(after);
            return done;
        }
        // If the table was altered, report that instead, so that no row is blamed. A lost connection is in `done`.
        const Status unaltered = roll_back() ? check_unaltered() : Status();
        return !unaltered && unaltered.error().code == Errc::recovering ? unaltered : done;
    }

    // False for NULL.
    bool append_cell(std::string& out, const Row& row, const Field& field) const {
        const std::size_t own = sink_.relation.columns.size();
        const store::Value value =
            field.column < own ? row.values[field.column]
            : is_keyed_        ? store::Value::of(row.key.value_or(""))
                               : store::Value::of(field.column == own ? std::int64_t{row.partition} : row.offset);
        const Column& column = columns_[field.column];
        const bool is_duration = field.meaning.domain == Domain::duration && value.is_number();
        if (!is_duration || column.subtype != record::Subtype::interval)
            return append_postgres_value(out, column.type, value, field.type);
        append_postgres_interval(out, value);
        return true;
    }

    Status check_not_cut(std::span<const Row> rows) {
        for (const Field& field : fields_) {
            for (std::size_t r = 0; field.type.cut_after_bytes > 0 && r < rows.size(); r++) {
                cell_.clear();
                if (rows[r].is_deleted || !append_cell(cell_, rows[r], field) ||
                    cell_.size() <= field.type.cut_after_bytes)
                    continue;
                return make_error(Errc::invalid_argument, "the value of ", field.name, " is too long for the type ",
                                  field.meaning.name);
            }
        }
        return {};
    }

    // A unique value may be moving from one row to another. The sink cannot free it by deleting the first row, because
    // that would fire the owner's cascades.
    std::string unique_advice() const {
        if (key_.empty() || !database_.has_broken_unique_index()) return "";
        return ". If rows swap this value or pass it on, make the constraint DEFERRABLE INITIALLY DEFERRED. Then use "
               "RESUME SINK, and resend the row";
    }

    // The end of a refused row's message. PostgreSQL's own names neither the character nor the column.
    std::string nul_advice(const Row& row) const {
        for (const Field& field : row.is_deleted ? key_ : fields_) {
            std::string cell;
            if (field.column >= sink_.relation.columns.size() || !append_cell(cell, row, field)) continue;
            const bool is_escaped = field.type.kind == PostgresType::Kind::json && has_nul_escape(cell);
            if (!is_escaped && cell.find('\0') == std::string::npos) continue;
            const Column& column = sink_.relation.columns[field.column];
            const std::string name = sql_name(column.new_name.empty() ? column.name : column.new_name);
            return concat(". Column ", name, " has a NUL character. Remove it in a derived stream or a view, with ",
                          column.type == Type::json
                              ? concat("json(regexp_replace(", name, R"(, '(\\\\)|\\u0000', '\1', 'g')))")
                              : concat("replace(", name, ", chr(0), '')"));
        }
        return "";
    }

    void append_copy_line(std::string& out, const Row& row, const Fields& fields) {
        for (const Field& field : fields) {
            cell_.clear();
            if (append_cell(cell_, row, field))
                append_copy_text(out, cell_);
            else
                out += "\\N";
            out += '\t';
        }
        out.back() = '\n';
    }

    // COPY cannot ask for a default.
    bool can_copy(std::span<const Row> rows) {
        return may_copy_ && std::ranges::none_of(fields_, [&](const Field& field) {
                   return field.fills_missing && std::ranges::any_of(rows, [&](const Row& row) {
                              cell_.clear();
                              return !append_cell(cell_, row, field);
                          });
               });
    }

    Status copy(const std::string& table, std::span<const Row> rows) {
        TRY(database_.run(concat("COPY ", table, " (", listed(fields_), ") FROM STDIN")));
        std::string text;
        for (const Row& row : rows) {
            append_copy_line(text, row, fields_);
            if (text.size() < copy_piece_bytes && &row != &rows.back()) continue;
            database_.send(text);  // the server works on it while the next piece is made
            text.clear();
        }
        return database_.end_copy();
    }

    // Appends "($1, NULL, $2)".
    Status append_tuple(std::string& out, Texts& parameters, const Row& row, const Fields& fields) const {
        for (const Field& field : fields) {
            out += &field == &fields.front() ? '(' : ',';
            std::string cell;
            if (append_cell(cell, row, field)) {
                if (cell.find('\0') != std::string::npos)
                    return make_error(Errc::invalid_argument, "PostgreSQL cannot store the value of ", field.name);
                parameters.push_back(std::move(cell));
                append_integer(out += '$', std::ssize(parameters));
            } else if (!row.is_deleted && std::ranges::count(key_, field) > 0) {
                return make_error(Errc::invalid_argument, "the key column ", field.name, " is NULL",
                                  is_keyed_ ? "; for such rows the table needs the column _key text PRIMARY KEY" : "");
            } else {
                out += field.fills_missing && &fields == &fields_ ? "DEFAULT" : "NULL";
            }
        }
        out += ')';
        return {};
    }

    // Runs `head` TUPLE, TUPLE... `tail` for the rows that are deleted, or for the others.
    Status run_for_rows(std::span<const Row> rows, bool of_deleted, const std::string& head, const std::string& tail) {
        const Fields& fields = of_deleted ? key_ : fields_;
        const std::size_t rows_max =
            std::min(postgres_parameters_max / fields.size(), of_deleted ? listed_keys_max : rows.size());
        for (auto row = rows.begin(); row != rows.end();) {
            std::string text = head;
            Texts parameters;
            std::size_t count = 0;
            for (; row != rows.end() && count < rows_max; ++row) {
                if (row->is_deleted != of_deleted) continue;
                if (count++ > 0) text += ',';
                TRY(append_tuple(text, parameters, *row, fields));
            }
            if (count > 0) TRY(database_.run(text + tail, parameters));
        }
        return {};
    }

    // Refuses rows that the table has with another value in `identity`, because an UPDATE cannot set that.
    Status check_unchanged(std::span<const Row> rows, const Field& identity) {
        Fields compared = key_;
        compared.push_back(identity);
        for (auto row = rows.begin(); row != rows.end();) {
            std::string keys, values;
            Texts parameters;
            for (std::size_t count = 0; row != rows.end() && count < listed_keys_max; ++row) {
                if (row->is_deleted) continue;
                const char* const comma = count++ > 0 ? "," : "";
                TRY(append_tuple(keys += comma, parameters, *row, key_));
                TRY(append_tuple(values += comma, parameters, *row, compared));
            }
            const std::string query =
                concat("SELECT 1", where_key_in(), keys, ") AND (", listed(compared), ") NOT IN (", values, ')');
            if (keys.empty() || TRY(database_.run(query, parameters)).empty()) continue;
            return make_error(Errc::invalid_argument, "the row has a new value in ", identity.name,
                              ", which is GENERATED ALWAYS. In PostgreSQL, run ALTER TABLE ", table_, " ALTER ",
                              identity.name, " SET GENERATED BY DEFAULT. Then use RESUME SINK, and resend the row");
        }
        return {};
    }

    Status insert(std::span<const Row> rows) {
        Fields changed = fields_;
        std::erase_if(changed, [this](const Field& field) { return std::ranges::count(key_, field) > 0; });
        for (const Field& field : changed)
            if (field.is_fixed && !key_.empty()) TRY(check_unchanged(rows, field));
        std::erase_if(changed, [](const Field& field) { return field.is_fixed; });
        const std::string action = changed.empty() ? "NOTHING" : "UPDATE SET " + listed(changed, "% = excluded.%");
        return run_for_rows(rows, false,
                            concat("INSERT INTO ", table_, " (", listed(fields_), ") OVERRIDING SYSTEM VALUE VALUES "),
                            !key_.empty() ? concat(" ON CONFLICT (", listed(key_), ") DO ", action) : "");
    }

    std::string where_key_in() const { return concat(" FROM ", table_, " WHERE (", listed(key_), ") IN ("); }

    // A key that its column cannot hold is not in the table, so there is nothing to delete.
    Status remove(std::span<const Row> rows) {
        if (rows.size() == 1 && rows.front().is_deleted) {
            TRY(database_.run("SAVEPOINT weir_key"));
            if (!TRY(has_key_of(rows.front()))) return database_.execute("ROLLBACK TO weir_key");
        }
        return run_for_rows(rows, true, "DELETE" + where_key_in(), ")");
    }

    Result<bool> has_key_of(const Row& row) {
        std::string text = "SELECT 1" + where_key_in();
        Texts parameters;
        if (!append_tuple(text, parameters, row, key_)) return false;
        const Result<Texts> found = database_.run(text + ')', parameters);
        if (found || found.error().code == Errc::invalid_argument) return found && !found.value().empty();
        return Error{Errc::io, found.error().detail};
    }

    Status begin_copy_of_keys() {
        TRY(database_.run(concat("CREATE TEMP TABLE weir_seen ON COMMIT DROP AS SELECT ", listed(key_), " FROM ",
                                 table_, " LIMIT 0")));
        return database_.execute("COPY pg_temp.weir_seen FROM STDIN");
    }

    const Sink& sink_;
    const bool is_keyed_;
    std::vector<Column> columns_;  // the relation's, then those that this target adds
    std::string table_, positions_;
    std::string identity_;     // changes with DROP TABLE, TRUNCATE and the columns that get values
    std::string application_;  // the name of this run's transactions
    PostgresClient database_;
    std::string position_;            // as the database has it
    Fields fields_, key_;             // those that get values
    Texts definition_;                // of the table, as this run knows it
    std::vector<FoundColumn> found_;  // one for each of columns_
    Texts warnings_;
    bool is_own_ = false;     // the sink has created its table
    bool is_nested_ = false;  // within atomically(), where savepoints stand in for transactions
    bool may_copy_ = false;
    bool has_altered_ = false;  // this run has created or altered the table
    SeenKeys seen_;
    std::string cell_;
};

}  // namespace

std::unique_ptr<Target> postgres_target(const Sink& sink) {
    return std::make_unique<PostgresTarget>(sink);
}

Status check_postgres_names(const std::string& target, const std::vector<std::string>& columns) {
    const std::size_t dot = target.find('.');
    TRY(check_name_length(target.substr(0, dot)));
    TRY(check_name_length(target.substr(dot + 1)));
    for (const std::string& name : columns)
        TRY(check_name_length(name));
    return {};
}

Result<std::string> test_postgres(const connection::Connection& connection) {
    PostgresClient database;
    TRY(database.connect(connection));
    const Texts found = TRY(database.run(
        "SELECT 'PostgreSQL ' || current_setting('server_version') WHERE NOT pg_is_in_recovery() AND "
        "(to_regclass('weir_sinks') IS NOT NULL OR EXISTS (SELECT FROM pg_namespace WHERE nspname !~ '^pg_' AND "
        "has_schema_privilege(oid, 'CREATE')))"));
    if (!found.empty()) return found[0];
    return Error{Errc::forbidden, "PostgreSQL: the user cannot create tables: GRANT CREATE ON SCHEMA, on the primary"};
}

}  // namespace weir::adapters
