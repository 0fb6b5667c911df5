// The tables of a shard's view.db: what apply writes in one transaction with the applied index, and query reads in one
// snapshot. Object ids are ObjectId::packed(). Times are epoch milliseconds.
//
// A view's rows have a BLOB key, because a PRIMARY KEY cannot hold the NULL that a group may have.
#pragma once

#include "base/ascii.h"
#include "base/ids.h"
#include "binder/tokens.h"

#include <string>
#include <string_view>

namespace weir::apply {

// Made at the first start. A change of meaning is a new number in PRAGMA user_version.
constexpr int tables_version = 2;
constexpr const char* tables_ddl = R"sql(
CREATE TABLE IF NOT EXISTS _applied(one INTEGER PRIMARY KEY CHECK (one = 1), idx INTEGER NOT NULL, append_time INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _objects(id INTEGER PRIMARY KEY, kind TEXT NOT NULL, name TEXT NOT NULL UNIQUE, stream INTEGER,
  version INTEGER NOT NULL, statement TEXT NOT NULL, created_at INTEGER NOT NULL, state TEXT NOT NULL, progress REAL NOT NULL);
CREATE TABLE IF NOT EXISTS _ends(stream INTEGER NOT NULL, partition INTEGER NOT NULL, start_offset INTEGER NOT NULL,
  end_offset INTEGER NOT NULL, last_segment INTEGER NOT NULL, last_bytes INTEGER NOT NULL, bytes INTEGER NOT NULL,
  PRIMARY KEY (stream, partition)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _rewrites(stream INTEGER NOT NULL, partition INTEGER NOT NULL, gaps_below INTEGER NOT NULL,
  removed INTEGER NOT NULL, waiting INTEGER NOT NULL, compacted_below INTEGER NOT NULL, tombstones_below INTEGER NOT NULL,
  tombstones_index INTEGER NOT NULL, PRIMARY KEY (stream, partition)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _journals(stream INTEGER PRIMARY KEY, state BLOB NOT NULL);
CREATE TABLE IF NOT EXISTS _known_ids(stream INTEGER PRIMARY KEY, state BLOB NOT NULL);
CREATE TABLE IF NOT EXISTS _counters(stream INTEGER PRIMARY KEY, stored INTEGER NOT NULL, duplicate INTEGER NOT NULL,
  dead_lettered INTEGER NOT NULL, refused INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _last_events(stream INTEGER PRIMARY KEY, append_time INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _bad_times(stream INTEGER PRIMARY KEY, events INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _disk_cuts(stream INTEGER PRIMARY KEY, kept_since INTEGER NOT NULL, time INTEGER NOT NULL,
  events INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _cut_times(stream INTEGER PRIMARY KEY, least INTEGER NOT NULL, greatest INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _views(view INTEGER PRIMARY KEY, row_count INTEGER NOT NULL, seen INTEGER NOT NULL,
  filtered INTEGER NOT NULL, windowed INTEGER NOT NULL, late INTEGER NOT NULL, open_groups INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _view_windows(view INTEGER PRIMARY KEY, kind TEXT);
CREATE TABLE IF NOT EXISTS _removed_rows(view INTEGER PRIMARY KEY, last_key BLOB NOT NULL);
CREATE TABLE IF NOT EXISTS _held_rows(view INTEGER PRIMARY KEY, first INTEGER NOT NULL, released INTEGER NOT NULL,
  whole INTEGER NOT NULL, rows INTEGER NOT NULL, bytes INTEGER NOT NULL, first_entry INTEGER NOT NULL,
  last_entry INTEGER NOT NULL, lost_entry INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _erased_rows(view INTEGER PRIMARY KEY, rows INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _overflows(view INTEGER PRIMARY KEY, results INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _row_views(view INTEGER PRIMARY KEY, clock INTEGER, bucket_part INTEGER, kept_from INTEGER,
  has_expired INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _overlong_texts(view INTEGER PRIMARY KEY, since INTEGER NOT NULL, until INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _unknown_zones(view INTEGER PRIMARY KEY, hour INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _omissions(view INTEGER NOT NULL, reason TEXT NOT NULL, listed INTEGER NOT NULL,
  unlisted INTEGER NOT NULL, time INTEGER NOT NULL, PRIMARY KEY (view, reason)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _omitted_events(view INTEGER NOT NULL, reason TEXT NOT NULL, stream INTEGER NOT NULL,
  partition INTEGER NOT NULL, "offset" INTEGER NOT NULL, time INTEGER NOT NULL, waits_until INTEGER,
  PRIMARY KEY (view, reason, stream, partition, "offset")) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _costs(view INTEGER PRIMARY KEY, changes INTEGER NOT NULL, rows INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _shares(view INTEGER PRIMARY KEY, share REAL NOT NULL, until INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _limits(view INTEGER PRIMARY KEY, share REAL NOT NULL, name TEXT NOT NULL, stops INTEGER NOT NULL,
  is_bounded INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _waits(view INTEGER PRIMARY KEY, stream INTEGER NOT NULL, partition INTEGER NOT NULL,
  waited INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _flows(id INTEGER PRIMARY KEY, kind TEXT NOT NULL, stream INTEGER, unmatched INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _sources(flow INTEGER NOT NULL, source INTEGER NOT NULL, PRIMARY KEY (flow, source)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _watermarks(view INTEGER NOT NULL, partition INTEGER NOT NULL, watermark INTEGER,
  max_event_time INTEGER, idle INTEGER NOT NULL, PRIMARY KEY (view, partition)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _windows(view INTEGER NOT NULL, window_start INTEGER NOT NULL, window_end INTEGER NOT NULL,
  groups INTEGER NOT NULL, PRIMARY KEY (view, window_start)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _undo(number INTEGER PRIMARY KEY, name TEXT NOT NULL, retired TEXT NOT NULL, rows BLOB);
CREATE TABLE IF NOT EXISTS _dropped(name TEXT PRIMARY KEY) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _sizes(view INTEGER PRIMARY KEY, bytes INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _queries(name TEXT PRIMARY KEY, sql TEXT NOT NULL, description TEXT NOT NULL,
  created_at INTEGER NOT NULL, updated_at INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _catalog_objects(kind TEXT NOT NULL, name TEXT NOT NULL, created_at INTEGER NOT NULL,
  updated_at INTEGER NOT NULL, m0 TEXT, m1 TEXT, m2 TEXT, m3 TEXT, m4 TEXT, m5 TEXT, m6 TEXT, m7 TEXT, PRIMARY KEY (kind, name));
CREATE TABLE IF NOT EXISTS _changes(stream INTEGER NOT NULL, number INTEGER NOT NULL, time INTEGER NOT NULL, key TEXT,
  object TEXT NOT NULL, statement TEXT NOT NULL, PRIMARY KEY (stream, number));
)sql";
// _catalog_objects: m0, m1 ... are the members of the kind. In format 2 it is empty, and _queries has the saved
// queries. _changes: who changed a stream or one of its views; `number` counts from 1 in each stream, and the last
// changes_kept rows stay. Like the rows of views they are not in the state store.
constexpr int changes_kept = 100;
// _flows: derived streams and tables, which are of the kind 'stream' in _objects, and views that join. `stream` is the
// first that it reads; _sources has all its streams and tables. A table's rows are stored as a view's are,
// from format 6 on with one more column (flow/row_layout.h). _undo: see durable/table_undo.h.
// _dropped: the SQL tables that are emptied in slices. _sizes: what the rows of a table or view take in this file. Both
// are this node's own (upkeep.h).
// _overflows: how often a flow has computed a DECIMAL with too many digits. It is this node's own, because a sum counts
// each time that its row is written.
// _row_views: the views that read the clock, and the rollups. `bucket_part` is the part of a rollup's key that has its
// bucket, and KEEP has removed the buckets before `kept_from`. `has_expired`: it counts rows that its source has lost.
// _overlong_texts: the views that have taken a text as NULL, in windows that start up to `until`. This node's own.
// _omissions, _omitted_events: see flow/omissions.h. This node's own.
// _unknown_zones: the last hour in which a flow has computed NULL for an unknown time zone. This node's own.
//
// _costs: the expensive changes of a row view, and the rows that they visited. It is this node's own, like _overflows.
// _shares: the flows that have recently taken a share of apply's time, valid until the wall time `until`. The table is
// local to this node.
// _limits: the limit that a flow is nearest to (stream::LimitUse). `is_bounded`: time removes its state, so its growth
// says nothing about next week. It is this node's own, because small changes are not written.
// _waits: the flows that withhold a result for one partition (flows/waits.cc). It is this node's own, like _limits.
// _disk_cuts: the streams that MIN has cut, last at `time`. It has removed nothing that arrived since `kept_since`.
// _cut_times: bounds of the event times that those cuts have removed, in milliseconds.
// _removed_rows: the greatest _k that KEEP has removed from a view, and that is not held. _held_rows: flow/held_rows.h.
// _erased_rows: the flows that DELETE has changed. `rows` counts only in a view with a row for each group.
// _watermarks.partition, of the right stream of a join: its number plus right_partitions_from.
constexpr int right_partitions_from = 1'000'000;
// _view_windows.kind: 'hop', 'session', or NULL without a window. Tumbling views have no row.
// _objects.kind: 'stream', 'view' or 'replacement' (see replacement_name()); state: 'live', 'building', 'stopped:
// <why>'. _watermarks.idle: the append time from which on the partition is idle, unless a record comes; 0: it never is.
// _windows: those that a view has state of.
// _rewrites: log::RewriteState, of the partitions that have had a Remove or Compact. `removed` and `waiting` are this
// node's own, like _ends.bytes there. The last two are RewriteState::expired.
// _ends.partition -1: dead letters. last_segment, last_bytes: log::ReadBound. bytes: log::plain_bytes_of() all
// segments. _journals.state: log::JournalState::encode(). _known_ids.state: dedup::KnownIds::encode(), as of the last
// checkpoint; no row: nothing is known yet. A view's rows: table view_table(id), columns _k BLOB
// (identity, sorts by window) and c0, c1 ... in the SELECT list's order. A view's late rows: table
// late_table(id)(partition, offset, window_start, event_time, raw).
inline std::string view_table(ObjectId id) {
    return "v" + id.file_text();
}
inline std::string late_table(ObjectId id) {
    return "l" + id.file_text();
}
inline std::string held_table(ObjectId id) {
    return "held_" + id.file_text();
}
// Before view_table(): a copy that is being filled, and will replace it (flow/wide_rows.h).
constexpr std::string_view compacted_prefix = "compacted_";
// While a DELETE runs: the keys that a flow has state of, in the columns of its rows (apply/erasing/erase.cc).
inline std::string keys_table(ObjectId id) {
    return "keys_" + id.file_text();
}
// What DELETE takes for the key of a late row.
inline std::string late_key_sql(bool is_of_view) {
    return concat("partition || ' ' || \"offset\" || ' ' || ", is_of_view ? "window_start" : "input");
}

// A join of two streams has `input` where a view has `window_start`: 0 for the left stream, 1 for the right one.
inline std::string late_table_ddl(ObjectId id, bool is_of_view) {
    return concat("CREATE TABLE IF NOT EXISTS \"", late_table(id),
                  "\"(partition INTEGER NOT NULL, \"offset\" INTEGER NOT NULL, ",
                  is_of_view ? "window_start TIMESTAMP" : "input INTEGER",
                  " NOT NULL, event_time TIMESTAMP NOT NULL, raw TEXT, PRIMARY KEY (partition, \"offset\", ",
                  is_of_view ? "window_start" : "input", ")) WITHOUT ROWID");
}

// What _objects calls a view that CREATE OR REPLACE is building, while the old view has the name.
inline std::string replacement_name(std::string_view name) {
    return lower_ascii(name) + " (replacement)";
}

// What the checkpoint calls a stream that an undo is filling. The catalog and _objects do not have it.
constexpr std::string_view restoring_suffix = " (restoring)";
inline std::string restoring_name(std::string_view name) {
    return concat(name, restoring_suffix);
}
inline bool is_restoring(std::string_view name) {
    return name.ends_with(restoring_suffix);
}
// The rows that an undo has brought, until their table or view takes them. Its columns are those of view_table().
inline std::string saved_rows_table(ObjectId id) {
    return "saved_" + id.file_text();
}

// After the name of a table: in SQL, its stream of changes. No object can have such a name.
constexpr std::string_view changes_suffix = " (changes)";
// After the name of a flow or of its late rows: those rows and the flow's keys_table(), with two more columns. _row_key
// is the key, and _is_state is 1 where there is state but no row.
constexpr std::string_view keys_suffix = " (keys)";

// Gives a row if the offsets before the start of stream ?1 are no loss (durable/lost_offsets.h).
constexpr const char* nothing_expired_query = "SELECT 1 FROM main._lost_offsets WHERE stream = ?1 AND NOT has_expired";

// The catalog objects that record the last DELETE statements (purge.cc).
constexpr const char* deletion_kind_name = "deletion";
// Those with the state of each refreshed view (planner/refresh.h).
constexpr const char* refresh_kind_name = "refresh";

// The shard's answers (log::answers_stream), made by the first entry that brings one. WITHIN and RETAIN as there.
constexpr const char* answers_statement =
    "CREATE STREAM answers (id TEXT, DEDUP KEY (id) WITHIN 24h) PARTITIONS 1 RETAIN 30h";

// Where not every group has a row at once (HAVING, EMIT FINAL, EVERY), the view's table counts its rows itself.
inline std::string row_count_triggers(ObjectId id) {
    const std::string count = "UPDATE _views SET row_count = row_count ";
    const std::string where = concat(" WHERE view = ", id.packed(), "; END; ");
    return concat("INSERT OR IGNORE INTO _views VALUES (", id.packed(), ", 0, 0, 0, 0, 0, 0); ",
                  "CREATE TRIGGER IF NOT EXISTS \"", view_table(id), "_put\" AFTER INSERT ON \"", view_table(id),
                  "\" BEGIN ", count, "+ 1", where, "CREATE TRIGGER IF NOT EXISTS \"", view_table(id),
                  "_gone\" AFTER DELETE ON \"", view_table(id), "\" BEGIN ", count, "- 1", where);
}

// Folders of a stream below the shard's: streams/<id>/p<partition>, streams/<id>/dead, streams/<id>/journal, .../dedup.
inline std::string stream_dir(const std::string& shard_dir, ObjectId id) {
    return shard_dir + "/streams/" + id.file_text();
}
inline std::string partition_dir(const std::string& shard_dir, ObjectId id, PartitionNo p) {
    return stream_dir(shard_dir, id) + (p == dead_letter_partition ? "/dead" : concat("/p", p));
}

// Column files (query/scan/column_file.h).
inline std::string columns_dir(const std::string& shard_dir) {
    return shard_dir + "/columns";
}
inline std::string columns_dir(const std::string& shard_dir, ObjectId stream, PartitionNo partition) {
    return concat(columns_dir(shard_dir), "/", stream.file_text(), "/p", partition);
}

// A dead letter is a record of partition -1: value = the bytes as sent, timestamp = when received, headers:
constexpr const char* dead_header_reason = "reason";
constexpr const char* dead_header_column = "column";
constexpr const char* dead_header_message = "message";
constexpr const char* dead_header_content_type = "content_type";

}  // namespace weir::apply
