#include "target/postgres_reader.h"

#include "base/encodings.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "target/detail/postgres_client.h"
#include "target/sinks/sinks.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace weir::target {
namespace {

// With row_security off, a policy makes the copy fail. Otherwise it would hide rows whose changes still arrive.
constexpr const char* reader_settings =
    "SET DateStyle = ISO; SET TimeZone = UTC; SET IntervalStyle = iso_8601; SET bytea_output = hex; "
    "SET extra_float_digits = 3; SET row_security = off; SET statement_timeout = 0; SET jit = off; "
    "SET idle_in_transaction_session_timeout = 0; SET application_name = ";

constexpr int failover_slots_since = 170'000, generated_columns_since = 180'000;
// From version 18 on, the UPDATEs of a table with REPLICA IDENTITY FULL fail unless these columns are published.
constexpr const char* publish_generated = "publish_generated_columns = stored";

// The table $1, or its partitions. pg_partition_tree() would wait for their locks.
constexpr const char* with_leaves = R"sql(
WITH RECURSIVE tree(id) AS (
  SELECT $1::oid UNION ALL
  SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = id JOIN pg_class c ON c.oid = inhrelid WHERE relispartition),
leaves AS (SELECT c.* FROM tree JOIN pg_class c ON c.oid = id WHERE relkind <> 'p') )sql";

// Finds one whose UPDATEs PostgreSQL refuses while it is published, and the virtual column if that is the reason.
constexpr const char* select_harmed_leaf = R"sql(
SELECT l.oid::regclass, attname FROM leaves l
LEFT JOIN pg_attribute ON relreplident = 'f' AND attrelid = l.oid AND attgenerated = 'v' AND NOT attisdropped
WHERE attname IS NOT NULL OR relreplident <> 'f' AND NOT EXISTS (
  SELECT FROM pg_index WHERE indrelid = l.oid AND indimmediate AND indisvalid AND
    CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END) LIMIT 1)sql";

// The row of pg_inherits is written again when a partition is detached and attached. age() is negative for old ones.
constexpr const char* select_partitions = R"sql(
WITH RECURSIVE tree(id, attachments, age) AS (
  SELECT $1::oid, '', 0 UNION ALL
  SELECT inhrelid, concat(attachments, ' ', i.xmin), age(i.xmin) FROM tree JOIN pg_inherits i ON inhparent = id)
SELECT concat(id, ' ', relfilenode, attachments) FROM tree JOIN pg_class ON oid = id WHERE relkind <> 'p'
ORDER BY age < 0, age)sql";

// Finds the partition $1 of the table $2 if it was never truncated, and is still empty or was created as a partition.
// ATTACH PARTITION updates the catalog's row of each column, so none then has the xmin and cmin of a system column's.
constexpr const char* select_attached_empty = R"sql(
SELECT 1 FROM pg_class WHERE oid = $1::oid AND relfilenode = oid AND (NOT EXISTS (
  SELECT FROM pg_partition_ancestors($1::oid) WHERE relid <> $2::oid AND NOT EXISTS (
    SELECT FROM pg_attribute a JOIN pg_attribute s USING (attrelid) WHERE attrelid = relid AND s.attname = 'ctid'
      AND a.attnum > 0 AND NOT a.attisdropped AND a.xmin = s.xmin AND a.cmin = s.cmin)) OR pg_relation_size(oid) = 0))sql";

constexpr const char* select_enum_labels = R"sql(
WITH RECURSIVE types(id) AS (
  SELECT atttypid FROM pg_attribute WHERE attrelid = $1 UNION
  SELECT CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END FROM types JOIN pg_type ON oid = id)
SELECT concat(e.oid, ' ', enumlabel) FROM types JOIN pg_enum e ON enumtypid = id ORDER BY e.oid DESC)sql";

// Older versions lack pubgencols.
constexpr const char* select_publication = R"sql(
SELECT prrelid, to_jsonb(p) ->> 'pubgencols' = 'n'
FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid WHERE pubname = $1)sql";

// A partition must log the key of its table $1, whose REPLICA IDENTITY is $2.
constexpr const char* select_unsafe_leaves = R"sql(
SELECT l.oid::regclass FROM leaves l WHERE relreplident <> 'f' AND NOT EXISTS (
  SELECT FROM pg_index WHERE indrelid = l.oid AND indimmediate AND indisvalid AND
    CASE relreplident WHEN 'd' THEN indisprimary AND $2 <> 'i' WHEN 'i' THEN indisreplident AND $2 = 'i' END) LIMIT 1)sql";

// Columns after INCLUDE are no part of a key. Rows may swap a deferrable key, so that one identifies nothing.
// The labels of an enum count as a part of the column's definition, because renaming one changes values.
constexpr const char* select_source_columns = R"sql(
SELECT attname, atttypid, atttypmod, attnum, attgenerated <> '', EXISTS (
  SELECT FROM pg_index WHERE indrelid = attrelid AND indimmediate AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1])
    AND CASE $2 WHEN 'i' THEN indisreplident ELSE indisprimary END), (
  WITH RECURSIVE types(id) AS (
    SELECT atttypid UNION SELECT CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END FROM types JOIN pg_type ON oid = id)
  SELECT (a.xmin::text::bigint + coalesce(sum(e.xmin::text::bigint), 0)) % 4294967296
  FROM types JOIN pg_enum e ON enumtypid = id)
FROM pg_attribute a WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attnum)sql";

// The type below domains; of an array, "_" and that of its elements. An array of boxes has no commas, and stays text.
constexpr const char* select_base_type = R"sql(
WITH RECURSIVE t(id, prefix, depth) AS (
  SELECT $1::oid, '', 0 UNION ALL
  SELECT CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, CASE typtype WHEN 'd' THEN prefix ELSE prefix || '_' END, depth + 1
  FROM t JOIN pg_type p ON p.oid = id WHERE typtype = 'd' OR (typoutput = 'array_out'::regproc AND typdelim = ','))
SELECT prefix || CASE WHEN typnamespace = 'pg_catalog'::regnamespace AND typelem = 0 THEN typname::text ELSE 'text' END
FROM t JOIN pg_type p ON p.oid = id ORDER BY depth DESC LIMIT 1)sql";

// Older versions lack some of these columns and settings.
constexpr const char* select_slot = R"sql(
SELECT to_jsonb(s) ->> 'wal_status' IS DISTINCT FROM 'lost' AND to_jsonb(s) ->> 'invalidation_reason' IS NULL,
  confirmed_flush_lsn, pg_current_wal_lsn() - restart_lsn,
  (SELECT min(setting::bigint * CASE name WHEN 'max_wal_size' THEN 1048576 ELSE 524288 END) FROM pg_settings
   WHERE name IN ('max_wal_size', 'max_slot_wal_keep_size') AND setting <> '-1'),
  (SELECT min(prrelid::bigint) FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid WHERE pubname = $1)
FROM pg_replication_slots s WHERE slot_name = $1)sql";

std::string lacks_replicated_key(const std::string& table) {
    return table +
           " has no key that PostgreSQL replicates, so publishing it would make its UPDATEs fail. Add a primary key, "
           "or set its REPLICA IDENTITY to an index or to FULL";
}

// For SQL. Each part of `target` keeps its letter case, with or without double quotes.
std::string source_table_name(std::string_view target) {
    std::string schema, part;
    bool is_quoted = false;
    for (std::size_t at = 0; at < target.size(); at++) {
        if (is_quoted && target.substr(at, 2) == "\"\"")
            part += target[++at];
        else if (target[at] == '"')
            is_quoted = !is_quoted;
        else if (target[at] == '.' && !is_quoted && schema.empty())
            schema = in_sql_quotes(std::exchange(part, {}), '"') + '.';
        else
            part += target[at];
    }
    return schema + in_sql_quotes(part, '"');
}

}  // namespace

PostgresReader::PostgresReader(connection::Connection connection, std::string slot, std::uint64_t run)
    : connection_(std::move(connection)),
      slot_(std::move(slot)),
      application_(concat("weir ", slot_.substr(slot_.rfind('_') + 1), ' ', to_hex(bytes_of(beu64(run))))) {}

PostgresReader::~PostgresReader() = default;

Result<std::unique_ptr<PostgresReader>> PostgresReader::open(const connection::Connection& connection, std::string slot,
                                                             std::uint64_t run) {
    std::unique_ptr<PostgresReader> reader(new PostgresReader(connection, std::move(slot), run));
    reader->sql_ = TRY(reader->connect(false));
    return reader;
}

Result<std::unique_ptr<PostgresClient>> PostgresReader::connect(bool replicates) const {
    auto client = std::make_unique<PostgresClient>();
    TRY(client->connect(connection_, replicates));
    // Other sessions queue behind one that waits for a lock. A new slot only waits for transactions to end, and must.
    TRY(client->run_script(concat(reader_settings, in_sql_quotes(application_, '\''),
                                  "; SET lock_timeout = ", replicates ? "0" : "'100ms'")));
    return client;
}

Result<int> PostgresReader::server_version() {
    return leading_number<int>(TRY(sql_->run("SHOW server_version_num"))[0]);
}

// It reads one snapshot, because half of a migration would look like a change that needs no copy.
Result<PostgresTable> PostgresReader::describe(const std::string& target) {
    if (has_snapshot_) return describe_in_snapshot(target);
    TRY(sql_->execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"));
    Result<PostgresTable> table = describe_in_snapshot(target);
    if (const Status ended = sql_->execute("ROLLBACK"); table && !ended) return ended.error();
    return table;
}

Result<PostgresTable> PostgresReader::describe_in_snapshot(const std::string& target) {
    PostgresTable table;
    table.name = source_table_name(target);
    const auto found = TRY(sql_->run(
        "SELECT oid, relkind, relreplident, relpersistence, relfilenode FROM pg_class WHERE oid = to_regclass($1)",
        {table.name}));
    if (found.empty()) return make_error(Errc::not_found, "PostgreSQL has no table ", table.name);
    table.id = leading_number<std::uint32_t>(found[0]);
    table.file = leading_number<std::uint32_t>(found[4]);
    table.is_partitioned = found[1] == "p";
    if ((found[1] != "r" && !table.is_partitioned) || found[3] != "p")
        return make_error(Errc::unsupported, "PostgreSQL cannot replicate ", table.name, ": it is no logged table");
    const auto cells = TRY(sql_->run(select_source_columns, {found[0], found[2]}));
    for (std::size_t at = 0; at + 7 <= cells.size(); at += 7) {
        const auto type_id = leading_number<std::uint32_t>(cells[at + 1]);
        const bool is_generated = cells[at + 4] == "t", is_key = cells[at + 5] == "t";
        if (is_generated && is_key)
            return make_error(Errc::unsupported, "PostgreSQL does not replicate the generated key column ", cells[at],
                              ": choose another key with REPLICA IDENTITY USING INDEX");
        if (is_generated)
            table.generated.push_back(cells[at]);
        else
            table.columns.push_back({cells[at], type_id, leading_number<std::int32_t>(cells[at + 2]),
                                     TRY(type_name(type_id)), is_key, leading_number<std::int32_t>(cells[at + 3]),
                                     leading_number<std::uint32_t>(cells[at + 6])});
    }
    auto unsafe = TRY(sql_->run(concat(with_leaves, select_unsafe_leaves), {found[0], found[2]}));
    if (found[2] != "f" && std::ranges::none_of(table.columns, &PostgresColumn::is_key)) unsafe = {table.name};
    std::string harm = unsafe.empty() ? TRY(harm_of_publishing(found[0])) : lacks_replicated_key(unsafe[0]);
    if (!harm.empty()) return Error{Errc::unsupported, std::move(harm)};
    table.enum_labels = TRY(sql_->run(select_enum_labels, {found[0]}));
    if (!table.is_partitioned) return table;
    table.partitions = TRY(sql_->run(select_partitions, {found[0]}));
    table.partition_files =
        TRY(sql_->run(concat(with_leaves, "SELECT array_agg(relfilenode ORDER BY oid) FROM leaves"), {found[0]}))[0];
    return table;
}

// Returns "" if there is none.
Result<std::string> PostgresReader::harm_of_publishing(const std::string& table_id) {
    const auto harmed = TRY(sql_->run(concat(with_leaves, select_harmed_leaf), {table_id}));
    if (harmed.empty()) return std::string();
    if (harmed[1].empty()) return lacks_replicated_key(harmed[0]);
    return concat(harmed[0], " has REPLICA IDENTITY FULL and the virtual column ", harmed[1],
                  ", so publishing it would make its UPDATEs fail. Set its REPLICA IDENTITY to a key");
}

Result<bool> PostgresReader::was_attached_empty(const PostgresTable& table, const std::string& partition) {
    const std::string id = partition.substr(0, partition.find(' '));
    return !TRY(sql_->run(select_attached_empty, {id, std::to_string(table.id)})).empty();
}

Result<std::string> PostgresReader::make_publication_harmless() {
    const auto published = TRY(sql_->run(select_publication, {slot_}));
    if (published.empty()) return std::string();
    std::string harm = TRY(harm_of_publishing(published[0]));
    // ALTER PUBLICATION ... DROP TABLE would wait for the table's lock, which the rest of the migration may hold.
    if (!harm.empty())
        TRY(sql_->execute("DROP PUBLICATION IF EXISTS " + slot_));
    else if (published[1] == "t")
        TRY(sql_->execute(concat("ALTER PUBLICATION ", slot_, " SET (", publish_generated, ')')));
    return harm;
}

Result<std::string> PostgresReader::type_name(std::uint32_t type_id) {
    if (const auto known = type_names_.find(type_id); known != type_names_.end()) return known->second;
    const auto found = TRY(sql_->run(select_base_type, {std::to_string(type_id)}));
    return type_names_[type_id] = found.empty() ? "text" : found[0];  // it may have been dropped since
}

Result<PostgresSlot> PostgresReader::slot() {
    const auto found = TRY(sql_->run(select_slot, {slot_}));
    if (found.empty()) return PostgresSlot();
    return PostgresSlot{true,
                        found[0] == "t",
                        lsn_of_text(found[1]),
                        leading_number<std::int64_t>(found[2]),
                        leading_number<std::int64_t>(found[3]),
                        leading_number<std::uint32_t>(found[4])};
}

Status PostgresReader::end_earlier_runs() {
    const std::string earlier =
        " FROM pg_stat_activity WHERE left(application_name, -16) = left($1, -16) AND "
        "application_name COLLATE \"C\" < $1";
    // Their slot is free only when they have ended.
    for (int tries = 0; tries < 100; tries++) {
        if (TRY(sql_->run("SELECT pg_terminate_backend(pid), pg_sleep(0.05)" + earlier, {application_})).empty())
            return {};
    }
    return Error{Errc::conflict, "PostgreSQL has not closed an earlier connection of this source yet"};
}

Status PostgresReader::drop_slot() {
    TRY(sql_->run("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1",
                  {slot_}));
    return sql_->execute("DROP PUBLICATION IF EXISTS " + slot_);
}

Result<PostgresReader::Server> PostgresReader::connect_replication() {
    const std::string level = TRY(sql_->run("SHOW wal_level"))[0];
    if (level != "logical")
        return make_error(Errc::forbidden, "PostgreSQL's wal_level is ", level,
                          ": set it to logical, and restart PostgreSQL");
    auto client = connect(true);
    if (!client && TRY(sql_->run("SELECT rolsuper OR rolreplication FROM pg_roles WHERE rolname = user"))[0] != "t")
        return Error{Errc::forbidden, "the user may not replicate: ALTER ROLE ... REPLICATION"};
    replication_ = TRY(std::move(client));
    const auto found = TRY(replication_->run_script("IDENTIFY_SYSTEM"));
    if (found.size() < 3) return Error{Errc::io, "PostgreSQL has not identified itself"};
    return Server{found[0], leading_number<std::uint32_t>(found[1]), lsn_of_text(found[2])};
}

Result<std::uint64_t> PostgresReader::end_of_timeline(const Server& server, std::uint32_t timeline) {
    if (server.timeline < timeline) return std::uint64_t{0};
    const auto file = TRY(replication_->run_script(concat("TIMELINE_HISTORY ", server.timeline)));
    if (file.size() < 2) return Error{Errc::io, "PostgreSQL has not sent the history of its timeline"};
    return timeline_end(file[1], timeline);
}

Status PostgresReader::publish(const PostgresTable& table) {
    std::string options = concat("publish_via_partition_root = ", table.is_partitioned ? "true" : "false");
    if (TRY(server_version()) >= generated_columns_since) options += concat(", ", publish_generated);
    return sql_->execute(concat("CREATE PUBLICATION ", slot_, " FOR TABLE ONLY ", table.name, " WITH (", options, ')'));
}

Result<PostgresReader::Snapshot> PostgresReader::take_snapshot(const PostgresTable& table, bool keeps_slot) {
    const bool fails_over = TRY(server_version()) >= failover_slots_since;
    const auto before = TRY(sql_->run("SELECT floor(extract(epoch FROM now()) * 1000)::bigint - 1"));
    std::string temporary = application_;
    std::ranges::replace(temporary, ' ', '_');
    const auto made = TRY(replication_->run_script(
        concat("CREATE_REPLICATION_SLOT ", keeps_slot ? temporary + " TEMPORARY" : slot_, " LOGICAL pgoutput ",
               fails_over && !keeps_slot ? "(SNAPSHOT 'export', FAILOVER)" : "EXPORT_SNAPSHOT")));
    if (made.size() < 3) return Error{Errc::io, "PostgreSQL has not exported a snapshot"};
    TRY(sql_->run_script(concat("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT ",
                                in_sql_quotes(made[2], '\''), "; SELECT FROM ", table.name, " LIMIT 0")));
    has_snapshot_ = true;
    if (keeps_slot) TRY(replication_->run_script("DROP_REPLICATION_SLOT " + temporary));
    // That SELECT keeps ALTER TABLE out. If one came before it, the table may look empty in the snapshot.
    const auto rewritten = TRY(sql_->run(
        concat(with_leaves, "SELECT 1 FROM leaves WHERE relfilenode IS DISTINCT FROM pg_relation_filenode(oid)"),
        {std::to_string(table.id)}));
    if (!rewritten.empty()) return make_error(Errc::conflict, table.name, " was rewritten while its copy began");
    return Snapshot{lsn_of_text(made[1]), leading_number<std::int64_t>(before[0])};
}

Status PostgresReader::begin_copy(const PostgresTable& table) {
    std::string names;
    for (const PostgresColumn& column : table.columns)
        names += (names.empty() ? "" : ", ") + in_sql_quotes(column.name, '"');
    return sql_->execute(
        concat("COPY (SELECT ", names, table.is_partitioned ? " FROM " : " FROM ONLY ", table.name, ") TO STDOUT"));
}

Result<bool> PostgresReader::next_row(PostgresRow& row) {
    const auto line = TRY(sql_->receive(-1));
    if (line) parse_copy_line(*line, row, scratch_);
    return line.has_value();
}

Status PostgresReader::end_snapshot() {
    has_snapshot_ = false;
    return sql_->execute("COMMIT");
}

Status PostgresReader::begin_changes(std::uint64_t lsn) {
    TRY(replication_->run_script(concat("START_REPLICATION SLOT ", slot_, " LOGICAL ", lsn_text(lsn),
                                        " (proto_version '1', publication_names '", slot_, "')")));
    return {};
}

Result<bool> PostgresReader::next_message(int timeout_ms, WalMessage& message) {
    const auto bytes = TRY(replication_->receive(timeout_ms));
    if (!bytes) return Error{Errc::io, "PostgreSQL has ended the replication"};
    if (!bytes->empty()) TRY(parse_wal_message(*bytes, message));
    return !bytes->empty();
}

Status PostgresReader::confirm(std::uint64_t lsn, bool wants_reply) {
    replication_->send(wal_confirmation(lsn, wants_reply));
    return replication_->flush();
}

void PostgresReader::end_changes() {
    replication_.reset();
}

Result<std::string> test_postgres_uses(const connection::Connection& connection) {
    const Result<std::string> of_sinks = test_postgres(connection);
    if (!of_sinks && of_sinks.error().code != Errc::forbidden) return of_sinks.error();
    const auto reader = PostgresReader::open(connection, "test", 0);
    const auto of_sources = reader ? reader.value()->connect_replication() : reader.error();
    const std::string more = of_sources ? "" : "; sources cannot use it: " + of_sources.error().detail;
    if (of_sinks) return of_sinks.value() + more;
    if (of_sources) return "only for sources; sinks cannot use it: " + of_sinks.error().detail;
    return Error{Errc::forbidden, of_sinks.error().detail + more};
}

}  // namespace weir::target
