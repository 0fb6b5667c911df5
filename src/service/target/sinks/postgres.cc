// PostgreSQL. Each batch is one transaction, which first moves the sink's row in weir_sinks from the position that it
// expects. So every row arrives once, and a run that was replaced changes nothing.
//
// Events go straight into the table by COPY. Keyed rows are copied into a temporary table, and merged from there.
#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "record/time.h"
#include "target/detail/client_library.h"
#include "target/sinks/sinks.h"
#include "target/values.h"

#include <algorithm>
#include <array>
#include <libpq-fe.h>
#include <strings.h>
#include <utility>
#include <vector>

namespace weir::target {
namespace {

using Texts = std::vector<std::string>;

class Postgres {
  public:
    Postgres() = default;
    Postgres(const Postgres&) = delete;
    Postgres& operator=(const Postgres&) = delete;
    ~Postgres() {
        if (link_ != nullptr) CLIENT(PQfinish)(link_);
    }

    Status connect(const connection::Connection& to, const std::string& application) {
        TRY(load_client("libpq.so.5", "libpq5"));
        // What the URL says overrides what stands before it. Empty values are ignored.
        const std::vector<std::pair<const char*, const char*>> options{
            {"connect_timeout", "10"},
            {"keepalives_idle", "10"},
            {"keepalives_interval", "5"},
            {"tcp_user_timeout", "30000"},
            {"sslrootcert", to.ca_file.c_str()},
            {"sslmode", to.ca_file.empty() ? "" : "verify-full"},
            {"dbname", to.url.c_str()},
            {"password", to.secret.c_str()},
            {"application_name", application.c_str()},
            {"client_encoding", "UTF8"},
            {nullptr, nullptr}};
        std::vector<const char*> names, values;
        for (const auto& [name, value] : options) {
            names.push_back(name);
            values.push_back(value);
        }
        link_ = CLIENT(PQconnectdbParams)(names.data(), values.data(), 1);
        if (CLIENT(PQstatus)(link_) != CONNECTION_OK) return failure(nullptr);
        CLIENT(PQsetNoticeProcessor)
        (
            link_, [](void*, const char*) {}, nullptr);
        return {};
    }

    // Returns the first column of the result.
    Result<Texts> run(const std::string& text, const Texts& parameters = {}) {
        std::vector<const char*> values(parameters.size());
        std::ranges::transform(parameters, values.begin(), [](const std::string& value) { return value.c_str(); });
        return finish(CLIENT(PQexecParams)(link_, text.c_str(), static_cast<int>(values.size()), nullptr, values.data(),
                                           nullptr, nullptr, 0));
    }

    // COPY ... FROM STDIN: run() it, send() its text, then end_copy(), which also reports a failure to send.
    void send(std::string_view text) { CLIENT(PQputCopyData)(link_, text.data(), static_cast<int>(text.size())); }
    Status end_copy() {
        CLIENT(PQputCopyEnd)(link_, nullptr);
        const Result<Texts> ended = finish(CLIENT(PQgetResult)(link_));
        CLIENT(PQclear)(CLIENT(PQgetResult)(link_));
        return ended ? Status() : ended.error();
    }

  private:
    Result<Texts> finish(PGresult* result) {
        const ExecStatusType status = CLIENT(PQresultStatus)(result);
        Result<Texts> outcome = Texts();
        if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK && status != PGRES_COPY_IN)
            outcome = failure(result);
        for (int row = 0; status == PGRES_TUPLES_OK && row < CLIENT(PQntuples)(result); row++)
            outcome.value().emplace_back(CLIENT(PQgetvalue)(result, row, 0));
        CLIENT(PQclear)(result);
        return outcome;
    }

    Error failure(const PGresult* result) const {
        const char* const state = CLIENT(PQresultErrorField)(result, PG_DIAG_SQLSTATE);
        const char* const primary = CLIENT(PQresultErrorField)(result, PG_DIAG_MESSAGE_PRIMARY);
        const std::string message = primary != nullptr ? primary : CLIENT(PQerrorMessage)(link_);
        const std::string_view code = state != nullptr ? state : "";
        // Data and constraint errors; two rows for one key; a key that is too long for its index.
        const bool is_of_rows = code.starts_with("22") || code.starts_with("23") || code == "21000" || code == "54000";
        return {is_of_rows ? Errc::invalid_argument : Errc::io, "PostgreSQL: " + message.substr(0, message.find('\n'))};
    }

    PGconn* link_ = nullptr;
};

std::string sql_name(std::string_view name) {
    return in_sql_quotes(name, '"');
}

const char* postgres_type(Type type) {
    constexpr std::array names{"text",  "bigint", "double precision", "numeric", "boolean", "timestamptz",
                               "jsonb", "bytea"};
    return names.at(static_cast<std::size_t>(type));
}

// `pattern` once for each name, which takes the place of every %.
std::string for_each_name(const Texts& names, std::string_view pattern, std::string_view separator = ", ") {
    std::string out;
    for (const std::string& name : names) {
        if (!out.empty()) out += separator;
        for (const char c : pattern)
            out += c == '%' ? name : std::string(1, c);
    }
    return out;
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
    }

    Result<std::optional<Position>> begin() override {
        const Status begun = set_up();
        if (!begun)
            return Error{begun.error().code == Errc::unsupported ? Errc::unsupported : Errc::io, begun.error().detail};
        return stored_position(position_);
    }

    Status write(const Batch& batch) override {
        return transaction(batch.after.text(), [&]() -> Status {
            if (batch.rows.empty()) return {};
            TRY(copy(batch.rows));
            return is_keyed_ ? merge(batch) : Status();
        });
    }

    Status sweep(const std::string& /*pass*/, std::int64_t kept_before_ms) override {
        return transaction(position_, [&]() -> Status {
            std::string text = "DELETE FROM " + table_ + " t WHERE NOT EXISTS (SELECT FROM pg_temp.weir_seen r WHERE " +
                               same_key() + ")";
            Texts parameters;
            if (kept_before_ms != INT64_MIN) {
                text += " AND t." + name_in_table(sink_.relation.time_column.value_or(0)) + " >= $1";
                parameters.push_back(kept_before_ms == INT64_MAX ? "infinity" : record::format_rfc3339(kept_before_ms));
            }
            TRY(database_.run(text, parameters));
            TRY(database_.run("TRUNCATE pg_temp.weir_seen"));
            return {};
        });
    }

  private:
    Status set_up() {
        // An older run may hang in the middle of a transaction, with its locks. Its name sorts before this one.
        const std::string prefix = "weir " + sink_.id + ' ', run = std::to_string(sink_.run);
        const std::string application = prefix + std::string(20 - run.size(), '0') + run;
        TRY(database_.connect(sink_.connection, application));
        TRY(
            database_.run("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = current_user AND "
                          "application_name LIKE $1 AND application_name < $2 COLLATE \"C\"",
                          {prefix + '%', application}));
        TRY(database_.run("SET lock_timeout = '30s'"));
        TRY(database_.run("SET idle_in_transaction_session_timeout = '30s'"));
        TRY(database_.run("BEGIN"));
        TRY(database_.run("SELECT pg_advisory_xact_lock(hashtext('weir_sinks'))"));  // two sinks create one table
        TRY(claim());
        TRY(match_columns());
        if (is_keyed_) {
            TRY(database_.run("CREATE TEMP TABLE weir_rows ON COMMIT DELETE ROWS AS SELECT " +
                              for_each_name(names_, "%") + ", false AS _gone FROM " + table_ + " LIMIT 0"));
            TRY(database_.run("CREATE TEMP TABLE weir_seen AS SELECT " + for_each_name(key_, "%") + " FROM " + table_ +
                              " LIMIT 0"));
        }
        TRY(database_.run("COMMIT"));
        return {};
    }

    // None: there is no such table. CREATE IF NOT EXISTS would need the right to create, even if there is.
    Result<Texts> columns_of(const std::string& table) {
        return database_.run(
            "SELECT attname FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped AND "
            "attgenerated = ''",
            {table});
    }

    Status claim() {
        if (TRY(columns_of(positions_)).empty()) {
            TRY(database_.run("CREATE TABLE " + positions_ +
                              " (id text PRIMARY KEY, sink text, log bigint, run bigint, epoch text, position text)"));
        }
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

    std::string definition_of(std::size_t column) const {
        return sql_name(columns_[column].name) + ' ' + postgres_type(columns_[column].type);
    }

    Status match_columns() {
        constexpr std::size_t name_bytes_max = 63;  // PostgreSQL cuts longer ones
        Texts present = TRY(columns_of(table_));
        if (present.empty()) {
            Texts definitions(columns_.size());
            for (std::size_t c = 0; c < columns_.size(); c++)
                definitions[c] = definition_of(c);
            TRY(database_.run("CREATE TABLE " + table_ + " (" + for_each_name(definitions, "%") +
                              (is_keyed_ ? " PRIMARY KEY)" : ")")));
            present = TRY(columns_of(table_));
        }
        for (std::size_t c = 0; c < columns_.size(); c++) {
            const std::string name = columns_[c].name.substr(0, name_bytes_max);
            auto at = std::ranges::find(present, name);
            if (at == present.end())
                at = std::ranges::find_if(present,
                                          [&](auto& one) { return ::strcasecmp(one.c_str(), name.c_str()) == 0; });
            if (at == present.end()) {
                if (!columns_[c].is_new) continue;
                TRY(database_.run("ALTER TABLE " + table_ + " ADD COLUMN " + definition_of(c)));
            }
            used_.push_back(c);
            names_.push_back(sql_name(at == present.end() ? columns_[c].name : *at));
        }
        if (used_.empty()) return unusable("has no column of the same name as one of the sink's");
        if (!is_keyed_) return {};
        for (const std::size_t c : sink_.relation.key) {
            if (name_in_table(c).empty()) return unusable("lacks the key column " + columns_[c].name);
            key_.push_back(name_in_table(c));
        }
        if (used_.back() == columns_.size() - 1) key_ = {names_.back()};
        return key_.empty() ? unusable("needs the column _key text PRIMARY KEY") : Status();
    }

    Error unusable(const std::string& why) const {
        return {Errc::unsupported, "the table " + table_ + ' ' + why + "; change it, then use RESUME SINK"};
    }

    std::string name_in_table(std::size_t column) const {  // "": the table lacks it
        const auto at = std::ranges::find(used_, column);
        return at == used_.end() ? "" : names_[static_cast<std::size_t>(at - used_.begin())];
    }

    std::string same_key() const { return for_each_name(key_, "t.% = r.%", " AND "); }

    template <class Work>
    Status transaction(std::string after, const Work& work) {
        const auto attempt = [&]() -> Status {
            TRY(database_.run("BEGIN"));
            const Texts moved = TRY(database_.run(
                "UPDATE " + positions_ +
                    " SET position = $1 WHERE id = $2 AND log = $3 AND run = $4 AND position = $5 RETURNING 1",
                {after, sink_.id, std::to_string(sink_.log), std::to_string(sink_.run), position_}));
            if (moved.empty()) return superseded();
            TRY(work());
            TRY(database_.run("COMMIT"));
            return {};
        };
        Status done = attempt();
        if (done) position_ = std::move(after);
        if (!done && done.error().code == Errc::invalid_argument) TRY(database_.run("ROLLBACK"));
        return done;
    }

    Status copy(std::span<const Row> rows) {
        TRY(database_.run("COPY " + (is_keyed_ ? "pg_temp.weir_rows" : table_) + " (" + for_each_name(names_, "%") +
                          (is_keyed_ ? ", _gone" : "") + ") FROM STDIN"));
        std::string text;
        for (const Row& row : rows) {
            for (const std::size_t column : used_) {
                append_cell(text, row, column);
                text += '\t';
            }
            if (is_keyed_) text += row.is_deleted ? "t\t" : "f\t";
            text.back() = '\n';
            if (text.size() < 64 * limits::kib && &row != &rows.back()) continue;
            database_.send(text);  // the server works on it while the next piece is made
            text.clear();
        }
        return database_.end_copy();
    }

    void append_cell(std::string& out, const Row& row, std::size_t column) const {
        if (const std::size_t own = sink_.relation.columns.size(); column >= own) {
            if (is_keyed_) return append_copy_text(out, row.key.value_or(""));
            return append_integer(out, column == own ? row.partition : row.offset);
        }
        const store::Value& value = row.values[column];
        const Type type = columns_[column].type;
        if (value.type == store::ValueType::null) {
            out += "\\N";
        } else if (type == Type::json && (is_keyed_ || value.type != store::ValueType::text)) {
            std::string json;
            append_json(json, type, value);
            append_copy_text(out, json);
        } else if (value.type == store::ValueType::blob) {
            out += "\\\\x" + to_hex(value.text);
        } else if (value.type == store::ValueType::text) {
            append_copy_text(out, value.text);
        } else {
            append_plain(out, type, value);
        }
    }

    Status merge(const Batch& batch) {
        const std::string all = for_each_name(names_, "%"), key = for_each_name(key_, "%");
        const std::string rows = " FROM pg_temp.weir_rows WHERE NOT _gone";
        if (std::ranges::any_of(batch.rows, &Row::is_deleted))
            TRY(database_.run("DELETE FROM " + table_ + " t USING pg_temp.weir_rows r WHERE r._gone AND " +
                              same_key()));
        TRY(database_.run("INSERT INTO " + table_ + " (" + all + ") SELECT " + all + rows + " ON CONFLICT (" + key +
                          ") DO UPDATE SET " + for_each_name(names_, "% = excluded.%")));
        if (batch.is_snapshot) TRY(database_.run("INSERT INTO pg_temp.weir_seen SELECT " + key + rows));
        return {};
    }

    const Sink& sink_;
    const bool is_keyed_;
    std::vector<Column> columns_;  // the relation's, then those that this target adds
    std::string table_, positions_;
    Postgres database_;
    std::string position_;           // as the database has it
    std::vector<std::size_t> used_;  // the columns that the table has
    Texts names_;                    // their names there, quoted
    Texts key_;
};

}  // namespace

std::unique_ptr<Target> postgres_target(const Sink& sink) {
    return std::make_unique<PostgresTarget>(sink);
}

Result<std::string> test_postgres(const connection::Connection& connection) {
    Postgres database;
    TRY(database.connect(connection, "weir"));
    const Texts found = TRY(database.run(
        "SELECT 'PostgreSQL ' || current_setting('server_version') WHERE NOT pg_is_in_recovery() AND "
        "(to_regclass('weir_sinks') IS NOT NULL OR EXISTS (SELECT FROM pg_namespace WHERE nspname !~ '^pg_' AND "
        "has_schema_privilege(oid, 'CREATE')))"));
    if (!found.empty()) return found[0];
    return Error{Errc::forbidden, "PostgreSQL: the user cannot create tables: GRANT CREATE ON SCHEMA, on the primary"};
}

}  // namespace weir::target
