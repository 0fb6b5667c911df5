#include "adapters/postgres_reader.h"

#include "adapters/detail/postgres_client.h"
#include "adapters/sinks/sinks.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/wire.h"

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <utility>

namespace weir::adapters {
namespace {

// The server, the database and the role can each have other defaults.
// - With row_security off, a policy makes the copy fail. Otherwise it would hide rows whose changes still arrive.
// - A commit must not wait for a standby, because with synchronous_standby_names = '*' that may be this source.
// - Older versions lack some of the timeouts.
constexpr const char* reader_settings = R"sql(
SET statement_timeout = 0; SET DateStyle = ISO; SET TimeZone = UTC; SET IntervalStyle = iso_8601; SET bytea_output = hex;
SET extra_float_digits = 3; SET standard_conforming_strings = on; SET array_nulls = on; SET row_security = off;
SET default_transaction_isolation = 'read committed'; SET default_transaction_read_only = off;
SET synchronous_commit = local; SET exit_on_error = off; SET jit = off;
SELECT set_config(name, CASE name WHEN 'wal_sender_timeout' THEN '60s' ELSE '0' END, false) FROM pg_settings
WHERE CASE WHEN name = 'wal_sender_timeout' THEN setting::int BETWEEN 1 AND 60000
      ELSE name IN ('idle_in_transaction_session_timeout', 'idle_session_timeout', 'transaction_timeout') END;
SET application_name = )sql";

constexpr int failover_slots_since = 170'000;
constexpr int polls_max = 100;  // for something that takes a moment
constexpr int pooler_probes = 8;

// Older versions lack some of these columns and settings.
constexpr const char* select_slot = R"sql(
SELECT to_jsonb(s) ->> 'wal_status' IS DISTINCT FROM 'lost' AND to_jsonb(s) ->> 'invalidation_reason' IS NULL,
  confirmed_flush_lsn, pg_current_wal_lsn() - restart_lsn,
  (SELECT min(setting::bigint * CASE name WHEN 'max_wal_size' THEN 1048576 ELSE 524288 END) FROM pg_settings
   WHERE name IN ('max_wal_size', 'max_slot_wal_keep_size') AND setting <> '-1')
FROM pg_replication_slots s WHERE slot_name = $1)sql";

// With synchronous_commit off, a commit is visible before it is flushed. An id gives this statement a commit of its
// own, so that PostgreSQL soon flushes all before it.
constexpr const char* select_wal_mark = R"sql(
SELECT lsn, CASE WHEN lsn > pg_current_wal_flush_lsn() THEN txid_current() END FROM pg_current_wal_insert_lsn() lsn)sql";

constexpr const char* end_blocking_backend = R"sql(
SELECT pg_terminate_backend($1) WHERE EXISTS (
  SELECT FROM pg_locks WHERE NOT granted AND locktype = 'relation' AND $1 = ANY (pg_blocking_pids(pid))))sql";

std::string column_list(const PostgresTable& table, const std::vector<std::size_t>& columns) {
    std::string names;
    for (const std::size_t c : columns)
        names += (names.empty() ? "" : ", ") + in_sql_quotes(table.columns[c].name, '"');
    return names;
}

std::string select_columns(const PostgresTable& table, const std::vector<std::size_t>& columns) {
    return concat("SELECT ", column_list(table, columns), table.is_partitioned ? " FROM " : " FROM ONLY ", table.name);
}

std::string key_condition(const PostgresTable& table, const char* comparison, const std::vector<std::string>& key) {
    std::string values;
    for (const std::string& value : key)
        values += (values.empty() ? "" : ", ") + in_sql_quotes(value, '\'');
    return concat('(', column_list(table, table.key), ") ", comparison, " (", values, ')');
}

// If the role's search path lacks the schema of citext, key_condition() compares such a column as text. USING finds its
// operator in the same way, so that no row falls between two pieces.
std::string key_order(const PostgresTable& table) {
    std::vector<std::string> items;
    for (const std::size_t c : table.key)
        items.push_back(column_list(table, {c}) + (std::ranges::count(table.citext_columns, c) > 0 ? " USING <" : ""));
    return join_with(items, ", ");
}

Result<std::unique_ptr<PostgresClient>> connect_client(const connection::Connection& to, bool replicates) {
    auto client = std::make_unique<PostgresClient>();
    TRY(client->connect(to, replicates));
    return client;
}

Result<int> backend_of(PostgresClient& client) {
    return leading_number<int>(TRY(client.run("SELECT pg_backend_pid()")).at(0));
}

// A pooler in transaction mode would hand the reader's settings to the application, and run the reader's statements
// without them. It may well pass replication connections on, as PgBouncer does from version 1.23.
//
// No pooler tells its mode, and harmless proxies also make up process ids. So two clients take turns. In transaction
// mode they get the same process if the pool is idle, and changing ones if it is busy or rotates.
Status check_own_session(const connection::Connection& to, PostgresClient& client) {
    const int own = TRY(backend_of(client));
    if (own == client.announced_backend()) return {};
    const std::unique_ptr<PostgresClient> other = TRY(connect_client(to, false));
    for (int probe = 0; probe < pooler_probes; probe++) {
        if (TRY(backend_of(*other)) == own || TRY(backend_of(client)) != own || TRY(backend_of(client)) != own)
            return Error{Errc::forbidden,
                         "the connection leads to a pooler in transaction mode, and a source needs sessions of its "
                         "own. Give it a connection to PostgreSQL's own host and port"};
    }
    return {};
}

// Makes a replication connection. `sql` only reads why there can be none.
Result<std::unique_ptr<PostgresClient>> connect_replicating_client(const connection::Connection& to,
                                                                   PostgresClient& sql) {
    const std::string level = TRY(sql.run("SHOW wal_level"))[0];
    if (level != "logical")
        return make_error(Errc::forbidden, "PostgreSQL's wal_level is ", level,
                          ": set it to logical, and restart PostgreSQL");
    if (TRY(sql.run("SELECT pg_is_in_recovery()"))[0] == "t")
        return Error{Errc::forbidden, "this PostgreSQL is a standby: connect to its primary"};
    auto client = connect_client(to, true);
    if (client) return client;
    if (TRY(sql.run("SELECT rolsuper OR rolreplication FROM pg_roles WHERE rolname = user"))[0] != "t")
        return Error{Errc::forbidden, "the user may not replicate: ALTER ROLE ... REPLICATION"};
    if (TRY(backend_of(sql)) == sql.announced_backend()) return client;
    return make_error(client.error().code, client.error().detail,
                      ". If the connection leads to a pooler, use PostgreSQL's own host and port");
}

}  // namespace

PostgresReader::PostgresReader(connection::Connection connection, std::string slot, const std::string& publication,
                               std::uint64_t run)
    : connection_(std::move(connection)),
      slot_(std::move(slot)),
      publication_(publication.empty() ? slot_ : publication),
      application_(concat("weir ", slot_.substr(slot_.rfind('_') + 1), ' ', to_hex(bytes_of(beu64(run))))) {}

PostgresReader::~PostgresReader() = default;

Result<std::unique_ptr<PostgresReader>> PostgresReader::open(const connection::Connection& connection, std::string slot,
                                                             const std::string& publication, std::uint64_t run) {
    std::unique_ptr<PostgresReader> reader(new PostgresReader(connection, std::move(slot), publication, run));
    reader->sql_ = TRY(connect_client(connection, false));
    TRY(check_own_session(connection, *reader->sql_));
    const Texts money = TRY(reader->sql_->run("SELECT current_setting('lc_monetary'), scale(0::money::numeric)"));
    reader->money_locale_ = money.at(0);
    reader->money_places_ = leading_number<int>(money.at(1));
    TRY(reader->apply_settings(*reader->sql_, false));
    reader->version_ = leading_number<int>(TRY(reader->sql_->run("SHOW server_version_num"))[0]);
    return reader;
}

Status PostgresReader::apply_settings(PostgresClient& client, bool replicates) const {
    // Other sessions queue behind one that waits for a lock. A new slot only waits for transactions to end, and must.
    // lc_monetary decides how many places an amount has, so a reload of the server's settings must not change it.
    TRY(client.run_script(concat(reader_settings, in_sql_quotes(application_, '\''),
                                 "; SET lc_monetary = ", in_sql_quotes(money_locale_, '\''),
                                 "; SET lock_timeout = ", replicates ? "0" : "'100ms'")));
    return {};
}

// Ends the transaction. If that works, only the statement has failed.
Error PostgresReader::statement_error(Error failure) {
    failure.code = sql_->run_script("ROLLBACK") ? Errc::overloaded : Errc::io;
    return failure;
}

Result<PostgresReader::Texts> PostgresReader::try_script(const std::string& statements) {
    Result<Texts> cells = sql_->run_script(statements);
    if (!cells) return statement_error(cells.error());
    return cells;
}

Result<PostgresSlot> PostgresReader::slot() {
    const auto found = TRY(sql_->run(select_slot, {slot_}));
    if (found.empty()) return PostgresSlot();
    return PostgresSlot{true, found[0] == "t", lsn_of_text(found[1]), leading_number<std::int64_t>(found[2]),
                        leading_number<std::int64_t>(found[3])};
}

Status PostgresReader::end_earlier_runs() {
    // A name ends with 5 hex digits for the log, and 11 for the run's index.
    const auto others = TRY(sql_->run(
        "SELECT pid FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid WHERE slot_name = $2 AND "
        "left(application_name, -16) = left($1, -16) AND left(application_name, -11) <> left($1, -11)",
        {application_, slot_}));
    if (!others.empty())
        return make_error(Errc::conflict,
                          "the server that this one was restored from, or another copy of it, is reading "
                          "the replication slot ",
                          slot_, " (PostgreSQL's process ", others[0], "). Stop it first");
    const std::string earlier =
        " FROM pg_stat_activity WHERE left(application_name, -11) = left($1, -11) AND "
        "application_name COLLATE \"C\" < $1";
    // Their slot is free only when they have ended.
    for (int tries = 0; tries < polls_max; tries++) {
        if (TRY(sql_->run("SELECT pg_terminate_backend(pid), pg_sleep(0.05)" + earlier, {application_})).empty())
            return {};
    }
    return Error{Errc::conflict, "PostgreSQL has not closed an earlier connection of this source yet"};
}

Status PostgresReader::drop_slot() {
    return sql_->execute("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1",
                         {slot_});
}

Status PostgresReader::drop_publication() {
    return sql_->execute("DROP PUBLICATION IF EXISTS " + slot_);
}

Result<int> PostgresReader::backend() {
    return backend_of(*sql_);
}

Status PostgresReader::end_if_blocking(int backend) {
    return sql_->execute(end_blocking_backend, {std::to_string(backend)});
}

Result<std::uint64_t> PostgresReader::wal_mark() {
    return lsn_of_text(TRY(sql_->run(select_wal_mark))[0]);
}

Result<bool> PostgresReader::have_ended(const std::string& writers) {
    if (writers.empty()) return true;
    return TRY(sql_->run("SELECT 1 FROM pg_locks WHERE mode = 'ExclusiveLock' AND transactionid = ANY ($1::xid[])",
                         {'{' + writers + '}'}))
        .empty();
}

// Leaves out the rows beyond `bytes_max`, and commits. `is_last` says that it has left out none.
Result<TablePiece> PostgresReader::copy_lines(const std::string& query, std::size_t bytes_max) {
    TRY(sql_->execute(concat("COPY (", query, ") TO STDOUT")));
    TablePiece piece;
    piece.is_last = true;
    while (const auto line = TRY(sql_->receive(-1))) {
        piece.is_last = piece.lines.size() < bytes_max;
        if (!piece.is_last) continue;
        piece.lines += *line;
        piece.rows++;
    }
    piece.lsn = lsn_of_text(TRY(sql_->run_script("COMMIT; SELECT pg_current_wal_flush_lsn()"))[0]);
    return piece;
}

Result<TablePiece> PostgresReader::read_piece(const PostgresTable& table, const PieceRequest& request) {
    const auto read = [&]() -> Result<TablePiece> {
        TRY(lock_version(table));
        // A partition's own rights may not allow reading it by its name.
        Texts bounds;
        for (const std::string& partition : request.partitions)
            bounds.push_back(TRY(sql_->run("SELECT coalesce(pg_get_partition_constraintdef($1::oid), 'true')",
                                           {partition.substr(0, partition.find(' '))}))[0]);
        return copy_lines(concat(select_columns(table, request.columns), " WHERE (",
                                 bounds.empty() ? "true" : join_with(bounds, " OR "), ") AND ",
                                 request.after.empty() ? "true" : key_condition(table, ">", request.after),
                                 " ORDER BY ", key_order(table), " LIMIT ", request.rows_max),
                          request.bytes_max);
    };
    Result<TablePiece> piece = read();
    if (!piece) return statement_error(piece.error());
    piece.value().is_last &= piece.value().rows < request.rows_max;
    return piece;
}

Result<std::string> PostgresReader::read_row(const PostgresTable& table, const std::vector<std::size_t>& columns,
                                             const std::vector<std::string>& key, std::uint32_t transaction) {
    // A commit is sent a moment before other sessions see it, and much earlier if it waits for a standby.
    for (int tries = 0; !TRY(have_ended(std::to_string(transaction))); tries++) {
        if (tries == polls_max) return Error{Errc::overloaded, "a commit waits for a standby"};
        TRY(sql_->execute("SELECT pg_sleep(0.002)"));
    }
    const Status locked = lock_version(table);
    const Result<TablePiece> row =
        locked ? copy_lines(select_columns(table, columns) + " WHERE " + key_condition(table, "=", key), 1)
               : locked.error();
    if (!row) return statement_error(row.error());
    return row.value().lines;
}

Result<PostgresReader::Server> PostgresReader::connect_replication() {
    replication_ = TRY(connect_replicating_client(connection_, *sql_));
    TRY(apply_settings(*replication_, true));
    const auto found = TRY(replication_->run_script("IDENTIFY_SYSTEM"));
    if (found.size() < 3) return Error{Errc::io, "PostgreSQL has not identified itself"};
    const Texts ids = TRY(sql_->run("SELECT oid FROM pg_database WHERE datname = current_database()"));
    database_ = concat(found[0], ' ', ids[0]);
    return Server{found[0], leading_number<std::uint32_t>(found[1]), lsn_of_text(found[2])};
}

Result<std::uint64_t> PostgresReader::end_of_timeline(const Server& server, std::uint32_t timeline) {
    if (server.timeline < timeline) return std::uint64_t{0};
    const auto file = TRY(replication_->run_script(concat("TIMELINE_HISTORY ", server.timeline)));
    if (file.size() < 2) return Error{Errc::io, "PostgreSQL has not sent the history of its timeline"};
    return timeline_end(file[1], timeline);
}

// `temporary` empty: it creates the source's slot.
Result<PostgresReader::Texts> PostgresReader::run_create_slot(const std::string& temporary, bool exports) {
    const bool fails_over = version_ >= failover_slots_since && temporary.empty();
    const char* const options = fails_over
                                    ? (exports ? "(SNAPSHOT 'export', FAILOVER)" : "(SNAPSHOT 'nothing', FAILOVER)")
                                : exports ? "EXPORT_SNAPSHOT"
                                          : "NOEXPORT_SNAPSHOT";
    return replication_->run_script(concat("CREATE_REPLICATION_SLOT ",
                                           temporary.empty() ? slot_ : temporary + " TEMPORARY", " LOGICAL pgoutput ",
                                           options));
}

Status PostgresReader::create_slot() {
    TRY(run_create_slot("", false));
    return {};
}

Result<PostgresReader::Snapshot> PostgresReader::take_snapshot(const PostgresTable& table, bool keeps_slot) {
    const auto before = TRY(sql_->run("SELECT floor(extract(epoch FROM now()) * 1000)::bigint - 1"));
    std::string temporary = keeps_slot ? application_ : "";
    std::ranges::replace(temporary, ' ', '_');
    const Texts made = TRY(run_create_slot(temporary, true));
    if (made.size() < 3) return Error{Errc::io, "PostgreSQL has not exported a snapshot"};
    TRY(sql_->run_script(concat("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT ",
                                in_sql_quotes(made[2], '\''), "; SELECT FROM ", table.name, " LIMIT 0")));
    if (keeps_slot) TRY(replication_->run_script("DROP_REPLICATION_SLOT " + temporary));
    TRY(check_files(table));  // that SELECT keeps later migrations out
    return Snapshot{lsn_of_text(made[1]), leading_number<std::int64_t>(before[0])};
}

Status PostgresReader::begin_copy(const PostgresTable& table) {
    std::vector<std::size_t> all(table.columns.size());
    std::iota(all.begin(), all.end(), 0);
    return sql_->execute(concat("COPY (", select_columns(table, all), ") TO STDOUT"));
}

Result<bool> PostgresReader::next_row(DatabaseRow& row) {
    const auto line = TRY(sql_->receive(-1));
    if (line) parse_copy_line(*line, row, scratch_);
    return line.has_value();
}

Status PostgresReader::begin_changes(std::uint64_t lsn) {
    const char* const wait = "SELECT pg_sleep(0.02) FROM pg_replication_slots WHERE slot_name = $1 AND active";
    for (int tries = 0; tries < polls_max; tries++)
        if (TRY(sql_->run(wait, {slot_})).empty()) break;
    if (!replication_) {
        replication_ = TRY(connect_client(connection_, true));
        TRY(apply_settings(*replication_, true));
    }
    TRY(replication_->run_script(concat("START_REPLICATION SLOT ", slot_, " LOGICAL ", lsn_text(lsn),
                                        " (proto_version '1', publication_names ",
                                        in_sql_quotes(in_sql_quotes(publication_, '"'), '\''), ')')));
    return {};
}

Result<bool> PostgresReader::next_message(int timeout_ms, LogMessage& message) {
    const auto bytes = TRY(replication_->receive(timeout_ms));
    if (!bytes) return Error{Errc::io, "PostgreSQL has ended the replication"};
    if (!bytes->empty()) TRY(parse_wal_message(*bytes, message));
    return !bytes->empty();
}

std::int64_t PostgresReader::silent_ms() const {
    return replication_->silent_ms();
}

Status PostgresReader::confirm(std::uint64_t lsn, bool wants_reply) {
    replication_->send(wal_confirmation(lsn, wants_reply));
    return replication_->flush();
}

void PostgresReader::end_changes() {
    replication_.reset();
}

Status check_postgres_for_sources(const connection::Connection& connection) {
    const std::unique_ptr<PostgresClient> sql = TRY(connect_client(connection, false));
    TRY(check_own_session(connection, *sql));
    TRY(TRY(connect_replicating_client(connection, *sql))->run_script("IDENTIFY_SYSTEM"));
    return {};
}

Result<std::string> test_postgres_uses(const connection::Connection& connection) {
    const Result<std::string> of_sinks = test_postgres(connection);
    if (!of_sinks && of_sinks.error().code != Errc::forbidden) return of_sinks.error();
    const Status of_sources = check_postgres_for_sources(connection);
    const std::string more = of_sources ? "" : "; sources cannot use it: " + of_sources.error().detail;
    if (of_sinks) return of_sinks.value() + more;
    if (of_sources) return "only for sources; sinks cannot use it: " + of_sinks.error().detail;
    return Error{Errc::forbidden, of_sinks.error().detail + more};
}

}  // namespace weir::adapters
