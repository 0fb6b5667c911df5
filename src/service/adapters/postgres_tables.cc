// What a source reads from PostgreSQL's catalog, and how it changes its publication.
#include "adapters/detail/postgres_client.h"
#include "adapters/postgres_reader.h"
#include "base/encodings.h"
#include "base/number_text.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace weir::adapters {
namespace {

constexpr int published_schemas_since = 150'000, generated_columns_since = 180'000;
// From version 18 on, the UPDATEs of a table with REPLICA IDENTITY FULL fail unless these columns are published.
constexpr const char* publish_generated = "publish_generated_columns = stored";

// The table $1, or its partitions. pg_partition_tree() would wait for their locks.
constexpr const char* with_leaves = R"sql(
WITH RECURSIVE tree(id) AS (
  SELECT $1::oid UNION ALL
  SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = id JOIN pg_class c ON c.oid = inhrelid WHERE relispartition),
leaves AS (SELECT c.* FROM tree JOIN pg_class c ON c.oid = id WHERE relkind <> 'p') )sql";

// Keeps the tables l whose UPDATEs PostgreSQL refuses while they are published. attname is then the virtual column, if
// that is the reason.
constexpr const char* where_harmed = R"sql(
LEFT JOIN pg_attribute ON relreplident = 'f' AND attrelid = l.oid AND attgenerated = 'v' AND NOT attisdropped
WHERE attname IS NOT NULL OR relreplident <> 'f' AND NOT EXISTS (
  SELECT FROM pg_index WHERE indrelid = l.oid AND indimmediate AND indisvalid AND
    CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END))sql";

// The tables of the publication $1. VACUUM and CREATE INDEX CONCURRENTLY hold the lock that this looks for: it keeps
// ALTER PUBLICATION out, and lets the application in.
constexpr const char* select_published_leaves = R"sql(
WITH RECURSIVE tree(root, id) AS (
  SELECT prrelid, prrelid FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid WHERE pubname = $1 UNION ALL
  SELECT root, inhrelid FROM tree JOIN pg_inherits ON inhparent = id JOIN pg_class c ON c.oid = inhrelid WHERE relispartition)
SELECT DISTINCT root::regclass, EXISTS (
  SELECT FROM pg_locks WHERE relation = root AND granted AND mode = 'ShareUpdateExclusiveLock'
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))
FROM tree JOIN pg_class l ON l.oid = id AND relkind <> 'p')sql";

// ListedTable::version of the table c. Each migration writes a row of the catalog, which gives that another xmin.
constexpr const char* table_version_sql = R"sql(
concat_ws(' ', c.xmin, c.relfilenode, c.relnamespace::regnamespace, has_table_privilege(c.oid, 'SELECT'),
  has_schema_privilege(c.relnamespace, 'USAGE'), pg_has_role(c.relowner, 'USAGE'),
  (SELECT sum(xmin::text::bigint) FROM pg_attribute WHERE attrelid = c.oid),
  (SELECT sum(xmin::text::bigint) FROM pg_index WHERE indrelid = c.oid),
  (SELECT concat(count(*), ' ', sum(xmin::text::bigint)) FROM pg_enum),
  (SELECT sum(a.xmin::text::bigint) FROM pg_class t JOIN pg_attribute a ON attrelid = t.oid WHERE t.relkind = 'c'),
  CASE WHEN c.relhassubclass THEN (
    WITH RECURSIVE below(id, attached) AS (
      SELECT c.oid, 0::bigint UNION ALL
      SELECT inhrelid, i.xmin::text::bigint FROM below JOIN pg_inherits i ON inhparent = id)
    SELECT sum(attached + l.xmin::text::bigint + l.relfilenode::bigint +
               (SELECT coalesce(sum(xmin::text::bigint), 0) FROM pg_index WHERE indrelid = l.oid))
    FROM below JOIN pg_class l ON l.oid = id) END))sql";

// The tables of the publication $3. pg_publication_tables would wait for their locks.
constexpr const char* with_members = R"sql(
WITH pub AS (SELECT * FROM pg_publication WHERE pubname = $3),
members(id, entry, is_partial, column_list) AS (
  SELECT prrelid, r.oid, to_jsonb(r) ->> 'prqual' IS NOT NULL, translate(to_jsonb(r) ->> 'prattrs', '[]" ', '{}')
  FROM pg_publication_rel r JOIN pub ON prpubid = pub.oid UNION ALL
  SELECT c.oid, pub.oid, false, NULL FROM pub, pg_class c WHERE puballtables AND relkind IN ('r', 'p') )sql";
constexpr const char* members_by_schema = R"sql(UNION ALL
  SELECT c.oid, n.oid, false, NULL FROM pub JOIN pg_publication_namespace n ON pnpubid = pub.oid
  JOIN pg_class c ON relnamespace = pnnspid AND relkind IN ('r', 'p'))sql";
constexpr const char* listed_columns = R"sql(,
  c.oid, nspname, relname, pg_table_is_visible(c.oid), relkind IN ('r', 'p') AND NOT relispartition,
  CASE WHEN pubinsert AND pubupdate AND pubdelete AND pubtruncate THEN entry END,
  CASE WHEN is_partial THEN 'has a row filter for it'
       WHEN entry IS NOT NULL AND relkind = 'p' AND NOT pubviaroot THEN 'needs publish_via_partition_root for it'
       WHEN relispartition AND pubviaroot AND EXISTS (
         SELECT FROM pg_partition_ancestors(c.oid) JOIN members ON members.id = relid WHERE relid <> c.oid)
       THEN 'has its changes only as those of its partitioned table' END,
  greatest(reltuples, 0)::bigint, relpages::bigint * current_setting('block_size')::bigint, column_list
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN pub ON true
LEFT JOIN (SELECT id, min(entry::bigint) AS entry, bool_or(is_partial) AS is_partial, min(column_list) AS column_list
           FROM members GROUP BY id) m ON m.id = c.oid
WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND (relname = ANY ($1::name[]) OR nspname = ANY ($2::name[]) OR c.oid = ANY ($4::oid[]))
ORDER BY nspname, relname)sql";

constexpr const char* select_table = R"sql(,
  relkind, relreplident, relpersistence, relfilenode,
  CASE $2 WHEN '' THEN has_table_privilege(c.oid, 'SELECT') ELSE (
    SELECT bool_and(has_column_privilege(c.oid, number, 'SELECT')) FROM unnest(nullif($2, '')::int2[]) number) END
    AND has_schema_privilege(relnamespace, 'USAGE') AND NOT row_security_active(c.oid),
  pg_has_role(relowner, 'USAGE'), (SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND attisdropped)
FROM pg_class c WHERE oid = $1)sql";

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

// A composite value is sent as the text of all its attributes, so a new or dropped one changes it, as a renamed label
// does.
constexpr const char* select_enum_labels = R"sql(
WITH RECURSIVE types(id) AS (
  SELECT atttypid FROM pg_attribute WHERE attrelid = $1 UNION
  SELECT CASE typtype WHEN 'd' THEN typbasetype WHEN 'c' THEN atttypid ELSE typelem END
  FROM types JOIN pg_type t ON t.oid = id LEFT JOIN pg_attribute ON attrelid = typrelid AND attnum > 0)
SELECT part FROM (
  SELECT e.oid AS place, concat(e.oid, ' ', enumlabel) AS part FROM types JOIN pg_enum e ON enumtypid = id UNION ALL
  SELECT 0, concat(id, ' ', ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0 ORDER BY attnum))
  FROM types JOIN pg_type t ON t.oid = id WHERE typtype = 'c') parts ORDER BY place DESC)sql";

// Older versions lack pubgencols.
constexpr const char* select_publication = R"sql(
SELECT pubinsert AND pubupdate AND pubdelete AND pubtruncate, p.xmin,
  to_jsonb(p) ->> 'pubgencols' = 'n'
FROM pg_publication p WHERE pubname = $1)sql";

// A partition must log the key of its table $1, whose REPLICA IDENTITY is $2.
constexpr const char* select_unsafe_leaves = R"sql(
SELECT l.oid::regclass FROM leaves l WHERE relreplident <> 'f' AND NOT EXISTS (
  SELECT FROM pg_index WHERE indrelid = l.oid AND indimmediate AND indisvalid AND
    CASE relreplident WHEN 'd' THEN indisprimary AND $2 <> 'i' WHEN 'i' THEN indisreplident AND $2 = 'i' END) LIMIT 1)sql";

// Columns after INCLUDE are no part of a key. Rows may swap a deferrable key, so that one identifies nothing.
// The labels of an enum count as a part of the column's definition, because renaming one changes values.
constexpr const char* select_source_columns = R"sql(
SELECT attname, atttypid, atttypmod, attnum, attgenerated <> '', (
  SELECT min(place) FROM pg_index, unnest(indkey::int2[]) WITH ORDINALITY k(number, place)
  WHERE indrelid = attrelid AND indimmediate AND number = attnum AND place <= indnkeyatts
    AND CASE $2 WHEN 'i' THEN indisreplident ELSE indisprimary END), (
  WITH RECURSIVE types(id) AS (
    SELECT atttypid UNION SELECT CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END FROM types JOIN pg_type ON oid = id)
  SELECT (a.xmin::text::bigint + coalesce(sum(e.xmin::text::bigint), 0)) % 4294967296
  FROM types JOIN pg_enum e ON enumtypid = id),
  EXISTS (SELECT FROM leaves JOIN pg_attribute m ON m.attrelid = leaves.oid WHERE m.attname = a.attname AND m.atthasmissing),
  $3 = '' OR attnum = ANY (nullif($3, '')::int2[]), (
  WITH RECURSIVE types(id) AS (SELECT atttypid UNION SELECT typbasetype FROM types JOIN pg_type ON oid = id)
  SELECT min(CASE WHEN typtype = 'e' THEN 'enum' WHEN typname = 'citext' THEN 'citext' END) FROM types JOIN pg_type ON oid = id), (
  SELECT '=' || min(array_to_string(m.attmissingval, '')) FROM leaves JOIN pg_attribute m ON m.attrelid = leaves.oid
  WHERE m.attname = a.attname HAVING bool_and(m.atthasmissing) AND count(DISTINCT m.attmissingval::text) = 1)
FROM pg_attribute a WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attnum)sql";

// The type below domains; of an array, "_" and that of its elements. An array of boxes has no commas, and stays text.
constexpr const char* select_base_type = R"sql(
WITH RECURSIVE t(id, prefix, depth) AS (
  SELECT $1::oid, '', 0 UNION ALL
  SELECT CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, CASE typtype WHEN 'd' THEN prefix ELSE prefix || '_' END, depth + 1
  FROM t JOIN pg_type p ON p.oid = id WHERE typtype = 'd' OR (typoutput = 'array_out'::regproc AND typdelim = ','))
SELECT prefix || CASE WHEN typnamespace = 'pg_catalog'::regnamespace AND typelem = 0 THEN typname::text ELSE 'text' END
FROM t JOIN pg_type p ON p.oid = id ORDER BY depth DESC LIMIT 1)sql";

// A transaction holds the lock of its own id until other sessions see its changes.
constexpr const char* select_writers = R"sql(,
locks AS (SELECT * FROM pg_locks WHERE granted)
SELECT string_agg(transactionid::text, ',') FROM locks
WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' AND virtualtransaction IN (
  SELECT virtualtransaction FROM locks JOIN tree ON relation = id
  WHERE mode NOT IN ('AccessShareLock', 'RowShareLock', 'ShareUpdateExclusiveLock')
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())))sql";

// An index that the table $1 could use as its REPLICA IDENTITY. The name is compared as text, because looking it up
// would need a right on its schema.
constexpr const char* select_identity_index = R"sql(
SELECT quote_ident(i.relname) FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN pg_class c ON c.oid = indrelid
JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE $1 IN (c.oid::regclass::text, concat('"', replace(nspname, '"', '""'), '"."', replace(c.relname, '"', '""'), '"'))
  AND indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL AND NOT EXISTS (
    SELECT FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]) AND NOT attnotnull)
ORDER BY indnkeyatts, 1 LIMIT 1)sql";

std::string name_array(const std::vector<TablePattern>& patterns, bool of_schemas) {
    std::string text;
    for (const TablePattern& pattern : patterns) {
        if (pattern.has_all != of_schemas) continue;
        text += text.empty() ? "\"" : ",\"";
        for (const char c : of_schemas ? pattern.schema : pattern.name)
            (text += c == '"' || c == '\\' ? "\\" : "") += c;
        text += '"';
    }
    return '{' + text + '}';
}

}  // namespace

Result<PostgresPublication> PostgresReader::publication() {
    const Texts found = TRY(sql_->run(select_publication, {publication_}));
    return found.empty() ? PostgresPublication() : PostgresPublication{true, found[0] == "t", found[1]};
}

Result<std::vector<ListedTable>> PostgresReader::list(const std::vector<TablePattern>& patterns,
                                                      const std::vector<std::uint32_t>& ids) {
    std::string id_list;
    for (const std::uint32_t id : ids)
        append_all(id_list, id_list.empty() ? "" : ",", id);
    const Texts cells =
        TRY(sql_->run(concat(with_members, version_ >= published_schemas_since ? members_by_schema : "", ") SELECT ",
                             table_version_sql, listed_columns),
                      {name_array(patterns, false), name_array(patterns, true), publication_, '{' + id_list + '}'}));
    std::vector<ListedTable> tables;
    for (std::size_t at = 0; at + 11 <= cells.size(); at += 11) {
        const std::string* const row = &cells[at];
        tables.push_back({leading_number<std::uint32_t>(row[1]), row[2], row[3], row[4] == "t", row[5] == "t", row[0],
                          row[6], row[7].empty() ? "" : concat("publication ", publication_, ' ', row[7]),
                          leading_number<std::int64_t>(row[8]), leading_number<std::int64_t>(row[9]), row[10]});
    }
    return tables;
}

// It reads one snapshot, because half of a migration would look like a change that needs no copy.
Result<PostgresTable> PostgresReader::describe(const ListedTable& listed) {
    PostgresTable table;
    table.id = listed.id;
    table.database = database_;
    table.name = in_sql_quotes(listed.schema, '"') + '.' + in_sql_quotes(listed.name, '"');
    TRY(sql_->execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"));
    if (const Status described = describe_in_snapshot(table, listed.column_list); !described)
        return statement_error(described.error());
    TRY(sql_->execute("ROLLBACK"));
    if (table.fault.empty()) table.fault = listed.publication_fault;
    return table;
}

Status PostgresReader::describe_in_snapshot(PostgresTable& table, const std::string& column_list) {
    const std::string id = std::to_string(table.id);
    const Texts found = TRY(sql_->run(concat("SELECT ", table_version_sql, select_table), {id, column_list}));
    if (found.empty()) return make_error(Errc::not_found, "PostgreSQL has no table ", table.name);
    const std::string& identity = found[2];
    table.version = found[0];
    table.has_column_list = !column_list.empty();
    table.is_partitioned = found[1] == "p";
    table.file = leading_number<std::uint32_t>(found[4]);
    table.may_read = found[5] == "t";
    table.may_publish = found[6] == "t";
    table.dropped_columns = leading_number<std::int32_t>(found[7]);
    if ((found[1] != "r" && !table.is_partitioned) || found[3] != "p") {
        table.fault = concat("PostgreSQL cannot replicate ", table.name, ", because it is ",
                             found[3] == "u" ? "unlogged" : "not an ordinary table");
        return {};
    }
    const Texts cells = TRY(sql_->run(concat(with_leaves, select_source_columns), {id, identity, column_list}));
    std::map<int, std::size_t> key;  // by place
    for (std::size_t at = 0; at + 11 <= cells.size(); at += 11) {
        const std::string* const row = &cells[at];
        const auto type_id = leading_number<std::uint32_t>(row[1]);
        const bool is_generated = row[4] == "t", is_key = !row[5].empty();
        if (row[8] != "t" && (is_key || identity == "f"))
            table.fault = concat("the publication's column list for ", table.name, " lacks ", row[0],
                                 ", which is part of its REPLICA IDENTITY, so its UPDATEs fail. Add that column");
        if (row[8] != "t") continue;
        if (!row[9].empty() && !is_generated) table.compared_as_text.push_back(row[0]);
        if (row[9] == "citext" && !is_generated) table.citext_columns.push_back(table.columns.size());
        if (is_generated && is_key)
            table.fault = concat("PostgreSQL does not replicate the generated key column ", row[0],
                                 ": choose another key with REPLICA IDENTITY USING INDEX");
        if (is_generated) {
            table.generated.push_back(row[0]);
            continue;
        }
        if (is_key) key[leading_number<int>(row[5])] = table.columns.size();
        table.columns.push_back({row[0], type_id, leading_number<std::int32_t>(row[2]), TRY(type_name(type_id)), is_key,
                                 leading_number<std::int32_t>(row[3]), leading_number<std::uint32_t>(row[6]),
                                 row[7] == "t"});
        table.columns.back().mirrored = mirror_form_of(table.columns.back(), money_places_);
        if (!row[10].empty()) table.columns.back().missing = row[10].substr(1);
    }
    if (!table.fault.empty()) return {};
    for (const auto& [place, column] : key)
        table.key.push_back(column);
    Texts unsafe = TRY(sql_->run(concat(with_leaves, select_unsafe_leaves), {id, identity}));
    if (identity != "f" && key.empty()) unsafe = {table.name};
    const Texts harmed =
        TRY(sql_->run(concat(with_leaves, "SELECT l.oid::regclass, attname FROM leaves l", where_harmed), {id}));
    if (!unsafe.empty() || (!harmed.empty() && harmed[1].empty()))
        table.fault = TRY(lacks_replicated_key(unsafe.empty() ? harmed[0] : unsafe[0]));
    else if (!harmed.empty())
        table.fault = concat(harmed[0], " has REPLICA IDENTITY FULL and the virtual column ", harmed[1],
                             ", so publishing it would make its UPDATEs fail. Set its REPLICA IDENTITY to a key");
    table.enum_labels = TRY(sql_->run(select_enum_labels, {id}));
    if (!table.is_partitioned) {
        table.children =
            TRY(sql_->run("SELECT inhrelid::regclass FROM pg_inherits WHERE inhparent = $1 ORDER BY 1 LIMIT 10", {id}));
        return {};
    }
    table.partitions = TRY(sql_->run(select_partitions, {id}));
    table.partition_files =
        TRY(sql_->run(concat(with_leaves, "SELECT array_agg(relfilenode ORDER BY oid) FROM leaves"), {id}))[0];
    return {};
}

Result<std::string> PostgresReader::lacks_replicated_key(const std::string& table) {
    const Texts index = TRY(sql_->run(select_identity_index, {table}));
    return concat(table, " has no key that PostgreSQL replicates, so publishing it would make its UPDATEs fail. ",
                  index.empty()
                      ? "Add a primary key that is not DEFERRABLE, or set its REPLICA IDENTITY to an index or to FULL"
                      : concat("Run there: ALTER TABLE ", table, " REPLICA IDENTITY USING INDEX ", index[0]));
}

Result<bool> PostgresReader::was_attached_empty(const PostgresTable& table, const std::string& partition) {
    const std::string id = partition.substr(0, partition.find(' '));
    const Result<Texts> found = sql_->run(select_attached_empty, {id, std::to_string(table.id)});
    if (found) return !found.value().empty();
    Error failure = statement_error(found.error());  // measuring its size needs its lock
    return failure.code == Errc::overloaded ? Result<bool>(false) : std::move(failure);
}

Result<std::string> PostgresReader::type_name(std::uint32_t type_id) {
    if (const auto known = type_names_.find(type_id); known != type_names_.end()) return known->second;
    const auto found = TRY(sql_->run(select_base_type, {std::to_string(type_id)}));
    return type_names_[type_id] = found.empty() ? "text" : found[0];  // it may have been dropped since
}

Result<bool> PostgresReader::may_create_publication() {
    return TRY(sql_->run("SELECT has_database_privilege(current_database(), 'CREATE')"))[0] == "t";
}

Status PostgresReader::create_publication() {
    return sql_->execute(concat("CREATE PUBLICATION ", slot_, " WITH (publish_via_partition_root = true",
                                version_ >= generated_columns_since ? concat(", ", publish_generated) : "", ')'));
}

Status PostgresReader::publish(const PostgresTable& table) {
    // Version 0.3 set the option only if its one table was partitioned.
    const std::string option = concat("ALTER PUBLICATION ", slot_, " SET (publish_via_partition_root = true); ");
    // Autovacuum gives up its lock only for a session that has waited for deadlock_timeout. Such a wait holds up
    // neither readers nor writers. Autovacuum's workers are the sessions without a user.
    const std::string outwait_autovacuum = concat(
        "SELECT set_config('lock_timeout', least(setting::int + 1000, 10000)::text, true) FROM pg_settings "
        "WHERE name = 'deadlock_timeout' AND EXISTS (SELECT FROM pg_locks JOIN pg_stat_activity USING (pid) "
        "WHERE granted AND usesysid IS NULL AND datname = current_database() AND relation = ",
        table.id, "); ");
    TRY(try_script(concat(outwait_autovacuum, table.is_partitioned ? option : "", "ALTER PUBLICATION ", slot_,
                          " ADD TABLE ONLY ", table.name)));
    return {};
}

Status PostgresReader::unpublish_others(const std::vector<std::uint32_t>& wanted) {
    const Texts cells = TRY(
        sql_->run("SELECT prrelid, prrelid::regclass FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid "
                  "WHERE pubname = $1",
                  {slot_}));
    for (std::size_t at = 0; at + 2 <= cells.size(); at += 2) {
        if (std::ranges::count(wanted, leading_number<std::uint32_t>(cells[at])) > 0) continue;
        const auto dropped = try_script(concat("ALTER PUBLICATION ", slot_, " DROP TABLE ONLY ", cells[at + 1]));
        if (!dropped) return dropped.error().code == Errc::overloaded ? Status() : dropped.error();
    }
    return {};
}

// Returns two cells for each: its name, and whether a lock keeps ALTER PUBLICATION out but not the application.
Result<PostgresReader::Texts> PostgresReader::harmed_tables() {
    return sql_->run(concat(select_published_leaves, where_harmed), {slot_});
}

Status PostgresReader::make_publication_harmless() {
    const Texts options = TRY(sql_->run(select_publication, {slot_}));
    if (options.empty()) return {};
    if (options[2] == "t") TRY(sql_->execute(concat("ALTER PUBLICATION ", slot_, " SET (", publish_generated, ')')));
    const Texts harmed = TRY(harmed_tables());
    for (std::size_t at = 0; at + 2 <= harmed.size(); at += 2) {
        const auto dropped = try_script(concat("ALTER PUBLICATION ", slot_, " DROP TABLE ONLY ", harmed[at]));
        if (dropped) continue;
        if (dropped.error().code != Errc::overloaded) return dropped.error();
        if (harmed[at + 1] == "t" && options[0] == "t" && !TRY(harmed_tables()).empty())
            TRY(sql_->execute(concat("ALTER PUBLICATION ", slot_, " SET (publish = 'insert')")));
    }
    return {};
}

Status PostgresReader::restore_publication() {
    if (!TRY(harmed_tables()).empty()) return {};
    TRY(try_script(concat("ALTER PUBLICATION ", slot_, " SET (publish = 'insert, update, delete, truncate')")));
    return {};
}

Status PostgresReader::refresh_publication() {
    if (publication_ != slot_) return {};
    TRY(try_script(concat("ALTER PUBLICATION ", slot_, " SET (publish_via_partition_root = true)")));
    return {};
}

Result<std::string> PostgresReader::writers_of(const PostgresTable& table) {
    return TRY(sql_->run(concat(with_leaves, select_writers), {std::to_string(table.id)}))[0];
}

Result<std::string> PostgresReader::open_transactions() {
    return TRY(
        sql_->run("SELECT string_agg(transactionid::text, ',') FROM pg_locks WHERE locktype = 'transactionid' AND "
                  "mode = 'ExclusiveLock' AND granted"))[0];
}

// The lock comes first, because an earlier snapshot would see a rewritten table as empty.
Status PostgresReader::lock_version(const PostgresTable& table) {
    const std::string name = concat(table.is_partitioned ? "" : "ONLY ", table.name);
    // LOCK needs the right to read all columns.
    const std::string lock = table.has_column_list ? concat("SELECT FROM ", name, " LIMIT 0")
                                                   : concat("LOCK ", name, " IN ACCESS SHARE MODE");
    const Texts version =
        TRY(sql_->run_script(concat("BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY; ", lock, "; SELECT ",
                                    table_version_sql, " FROM pg_class c WHERE oid = ", table.id)));
    if (version.empty() || version[0] != table.version) return Error{Errc::conflict, table.name + " is being altered"};
    return {};
}

// Fails if the table was rewritten after the snapshot was taken, in which it may then look empty.
Status PostgresReader::check_files(const PostgresTable& table) {
    const Texts rewritten = TRY(sql_->run(
        concat(with_leaves, "SELECT 1 FROM leaves WHERE relfilenode IS DISTINCT FROM pg_relation_filenode(oid) UNION ",
               "SELECT 1 FROM pg_class c WHERE oid = $1 AND ", table_version_sql, " <> $2"),
        {std::to_string(table.id), table.version}));
    return rewritten.empty() ? Status() : make_error(Errc::conflict, table.name, " was altered while its copy began");
}

}  // namespace weir::adapters
