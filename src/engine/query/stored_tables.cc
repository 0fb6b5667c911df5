#include "query/stored_tables.h"

#include "binder/tokens.h"
#include "definitions/catalog_kind.h"
#include "definitions/indexes.h"
#include "definitions/stored_sql.h"
#include "definitions/stored_stream.h"
#include "definitions/tables.h"
#include "definitions/undo_step.h"
#include "query/groups.h"
#include "query/row_source.h"
#include "query/transactions.h"
#include "query/view_db.h"
#include "types/functions.h"

#include <utility>

namespace weir::query {
namespace {

static_assert(apply::right_partitions_from == 1'000'000, "sys.watermarks has this number");

Result<OwnedRows> function_list_rows(const StoredTable::Source&) {
    const auto text = [](std::string_view value) { return text_or_null(std::string(value)); };
    OwnedRows rows;
    for (const types::Listed& one : types::list_functions())
        rows.push_back({text(one.name), text(one.call), text(one.kind), text(one.returns),
                        number_or_null(one.in_flows ? 1 : 0), text(one.help)});
    return rows;
}

Result<OwnedRows> schema_rows(const StoredTable::Source& from) {
    constexpr const char* subjects = "SELECT name FROM main._catalog_objects WHERE kind = ?1 ORDER BY name";
    const apply::FindObject find = find_by_reader(from.reader);
    const auto text = [](std::string_view value) { return own(store::Value::of(value)); };
    const auto number = number_or_null;
    OwnedRows rows;
    for (const OwnedRow& listed :
         TRY(select_rows(from.reader, subjects, {store::Value::of(apply::subject_kind_name)}))) {
        const std::string& name = listed[0].text;
        if (!apply::has_subject(from.scope, name)) continue;
        const apply::Subject subject = apply::Subject::of(TRY(find({apply::subject_kind_name, name})).get());
        for (const apply::SubjectVersion& one : subject.versions) {
            const apply::StoredSchema stored = TRY(apply::StoredSchema::load(find, one.id));
            rows.push_back({text(name), number(one.version), number(one.id), text(schemas::name_of(stored.type)),
                            number(one.is_deleted ? 1 : 0), number(one.created_at_ms), text(*stored.text)});
        }
    }
    return rows;
}

// A limited key gets no rows of flows, because it may not see their sources.
Result<OwnedRows> retention_rows(const StoredTable::Source& from) {
    constexpr const char* streams = "SELECT name, statement FROM main._objects WHERE kind = 'stream' ORDER BY name";
    const auto limit = [](std::int64_t value) {
        return value < 0 || value == record::retain_forever_ms ? OwnedValue() : number_or_null(value);
    };
    OwnedRows rows;
    for (const OwnedRow& listed : TRY(select_rows(from.reader, streams))) {
        const sql::CreateStream stream = TRY(apply::stored_stream(listed[0].text, listed[1].text));
        if (from.scope.is_limited() && (stream.query || !from.scope.has(listed[0].text))) continue;
        const char* const kind = stream.is_table              ? "table"
                                 : stream.query               ? "derived stream"
                                 : stream.schema.needs_keys() ? "compacted stream"
                                                              : "stream";
        rows.push_back({listed[0], text_or_null(kind), limit(stream.retain_ms), limit(stream.retain_bytes),
                        limit(stream.retain_min_ms)});
    }
    return rows;
}

Result<OwnedRows> group_offset_rows(const StoredTable::Source& from) {
    std::vector<GroupPosition> positions = TRY(read_positions(from.reader, std::nullopt, from.scope));
    TRY(add_lag_times(from.reader, from.disk, from.shard_dir, {from.now_ms}, positions));
    return group_offset_table(std::move(positions)).rows;
}

// A stream's or view's name comes by join: rows of what was dropped a moment ago are not shown.
std::vector<StoredTable> make_stored_tables() {
    using Access = StoredTable::Access;
    using Source = StoredTable::Source;
    std::vector<StoredTable> all{
        {"sys.streams", RowsFrom::every_shard, Access::by_object,
         typed_columns("name TEXT, id TEXT, shard INTEGER, leader TEXT, partitions INTEGER, events INTEGER, bytes "
                       "INTEGER, created_at TIMESTAMP, stored_bytes INTEGER"),
         // CatalogReader turns the last column into the stored bytes. A stream has a row in _ends for each
         // partition from its definition on.
         "SELECT o.name AS name, (o.id >> 48) || ':' || (o.id & 281474976710655) AS id, o.id >> 48 AS shard, ?leader "
         "AS leader, coalesce(e.partitions, 0) AS partitions, coalesce(e.events, 0) AS events, coalesce(e.bytes, 0) + "
         "coalesce((SELECT z.bytes FROM main._sizes z WHERE z.view = o.id), 0) AS "
         "bytes, o.created_at AS created_at, o.id AS stored_bytes "
         "FROM main._objects o LEFT JOIN (SELECT stream, sum(partition >= 0) AS "
         "partitions, sum(CASE WHEN partition >= 0 THEN end_offset - start_offset - coalesce(removed, 0) ELSE 0 END) "
         "AS events, sum(bytes) AS bytes FROM main._ends LEFT JOIN main._rewrites USING (stream, partition) "
         "GROUP BY stream) e ON e.stream = o.id WHERE o.kind = 'stream'"},
        // The members are those of definitions/kinds/customer_access.cc.
        {"sys.customer_access", RowsFrom::every_shard, Access::by_object,
         typed_columns("name TEXT, access TEXT, customer_column TEXT, allows_mixing BOOLEAN, reason TEXT"),
         "SELECT o.name AS name, coalesce(c.m0, 'closed') AS access, nullif(c.m1, '') AS customer_column, "
         "coalesce(c.m3 & 1, 0) AS allows_mixing, nullif(c.m2, '') AS reason FROM main._objects o "
         "LEFT JOIN main._catalog_objects c ON c.kind = 'customer_access' AND c.name = CAST(o.id AS TEXT) "
         "WHERE o.kind <> 'replacement'"},
        {"sys.retention", RowsFrom::every_shard, Access::by_reader,
         typed_columns("stream TEXT, kind TEXT, retain_ms INTEGER, max_bytes INTEGER, min_ms INTEGER"), "",
         retention_rows},
        {"sys.disk_cuts", RowsFrom::every_shard, Access::by_object,
         typed_columns("stream TEXT, kept_since TIMESTAMP, last_cut_at TIMESTAMP, events INTEGER"),
         "SELECT o.name AS stream, c.kept_since AS kept_since, c.time AS last_cut_at, c.events AS events "
         "FROM main._disk_cuts c JOIN main._objects o ON o.id = c.stream"},
        {"sys.counters", RowsFrom::every_shard, Access::by_object,
         typed_columns("stream TEXT, received INTEGER, stored INTEGER, duplicate INTEGER, dead_lettered INTEGER, "
                       "refused INTEGER"),
         "SELECT o.name AS stream, coalesce(c.stored + c.duplicate + c.dead_lettered + c.refused, 0) AS received, "
         "coalesce(c.stored, 0) AS stored, coalesce(c.duplicate, 0) AS duplicate, coalesce(c.dead_lettered, 0) AS "
         "dead_lettered, coalesce(c.refused, 0) AS refused "
         "FROM main._objects o LEFT JOIN main._counters c ON c.stream = o.id WHERE o.kind = 'stream'"},
        {"sys.views", RowsFrom::every_shard, Access::by_object,
         typed_columns(
             "name TEXT, stream TEXT, state TEXT, progress REAL, rows INTEGER, seen INTEGER, filtered INTEGER, "
             "windowed INTEGER, late INTEGER, kind TEXT, windows TEXT, replacement_progress REAL, unmatched INTEGER, "
             "overflows INTEGER, clock TIMESTAMP, expensive_changes INTEGER, expensive_rows INTEGER, "
             "limit_used REAL, nearest_limit TEXT, bytes INTEGER, refreshed_at TIMESTAMP, refresh_ms INTEGER, "
             "doubts TEXT, apply_share REAL"),
         "SELECT o.name AS name, s.name AS stream, o.state AS state, o.progress AS progress, coalesce(v.row_count, 0) "
         "AS rows, coalesce(v.seen, 0) AS seen, coalesce(v.filtered, 0) AS filtered, "
         "coalesce(v.windowed, 0) AS windowed, coalesce(v.late, 0) AS late, coalesce(f.kind, o.kind) AS kind, "
         "iif(w.view IS NULL AND o.kind = 'view', 'tumble', w.kind) AS windows, r.progress AS replacement_progress, "
         "coalesce(f.unmatched, 0) AS unmatched, coalesce(x.results, 0) AS overflows, t.clock AS clock, "
         "coalesce(e.changes, 0) AS expensive_changes, coalesce(e.rows, 0) AS expensive_rows, "
         "u.share AS limit_used, u.name AS nearest_limit, coalesce(z.bytes, 0) AS bytes, "
         "nullif(json_extract(q.m0, '$.ran_at'), 0) AS refreshed_at, json_extract(q.m0, '$.duration_ms') AS "
         "refresh_ms, NULL AS doubts, iif(a.until > ?now, a.share, 0.0) AS apply_share "
         "FROM main._objects o LEFT JOIN main._overflows x ON x.view = o.id LEFT JOIN main._sizes z ON z.view = o.id "
         "LEFT JOIN main._row_views t ON t.view = o.id LEFT JOIN main._costs e ON e.view = o.id "
         "LEFT JOIN main._flows f ON f.id = o.id LEFT JOIN main._limits u ON u.view = o.id "
         "LEFT JOIN main._objects s ON s.id = coalesce(nullif(o.stream, o.id), f.stream) "
         "LEFT JOIN main._objects r ON r.name = lower(o.name) || ' (replacement)' "
         "LEFT JOIN main._catalog_objects q ON q.kind = 'refresh' AND q.name = CAST(o.id AS TEXT) "
         "LEFT JOIN main._view_windows w ON w.view = o.id LEFT JOIN main._shares a ON a.view = o.id "
         "LEFT JOIN main._views v ON v.view = o.id WHERE o.kind = 'view' OR f.kind <> 'view'"},
        {"sys.omissions", RowsFrom::every_shard, Access::by_object,
         typed_columns("view TEXT, reason TEXT, count INTEGER, time TIMESTAMP, stream TEXT, partition INTEGER, "
                       "offset INTEGER, waits_until TIMESTAMP"),
         "SELECT o.name AS view, e.reason AS reason, e.count AS count, e.time AS time, s.name AS stream, "
         "e.partition AS partition, e.\"offset\" AS \"offset\", e.waits_until AS waits_until FROM (SELECT view, "
         "reason, "
         "1 AS count, time, stream, partition, \"offset\", waits_until FROM main._omitted_events UNION ALL "
         "SELECT view, reason, unlisted, time, NULL, NULL, NULL, NULL FROM main._omissions WHERE unlisted > 0) e JOIN "
         "main._objects o ON o.id = e.view "
         "LEFT JOIN main._objects s ON s.id = e.stream WHERE o.kind <> 'replacement'"},
        {"sys.watermarks", RowsFrom::every_shard, Access::by_object,
         typed_columns(
             "view TEXT, partition INTEGER, watermark TIMESTAMP, max_event_time TIMESTAMP, idle BOOLEAN, stream TEXT"),
         // A join's right stream is the source that is not its first, unless it joins a stream with itself.
         "SELECT o.name AS view, w.partition % 1000000 AS partition, w.watermark AS watermark, w.max_event_time AS "
         "max_event_time, w.idle > 0 AND w.idle <= weir_append_time() AS idle, s.name AS stream "
         "FROM main._watermarks w JOIN main._objects o ON o.id = w.view LEFT JOIN main._flows f ON f.id = o.id "
         "LEFT JOIN main._sources r ON w.partition >= 1000000 AND r.flow = o.id AND r.source <> f.stream "
         "LEFT JOIN main._objects s ON s.id = coalesce(r.source, o.stream, f.stream) WHERE o.kind <> 'replacement'"},
        // Final: the least watermark has passed its end; what LATENESS still lets in corrects it.
        {"sys.open_windows", RowsFrom::every_shard, Access::by_object,
         typed_columns("view TEXT, window_start TIMESTAMP, window_end TIMESTAMP, groups INTEGER, state TEXT"),
         "SELECT o.name AS view, n.window_start AS window_start, n.window_end AS window_end, n.groups AS groups, "
         "CASE WHEN n.window_end <= l.least THEN 'final' ELSE 'open' END AS state FROM main._windows n JOIN "
         "main._objects o ON o.id = n.view LEFT JOIN (SELECT view, CASE WHEN count(*) = count(watermark) THEN "
         "min(watermark) END AS least FROM main._watermarks GROUP BY view) l ON l.view = n.view WHERE o.state NOT LIKE "
         "'stopped%' AND o.kind = 'view'"},
        {"sys.compactions", RowsFrom::every_shard, Access::by_object,
         typed_columns("stream TEXT, partition INTEGER, compacted_below INTEGER, tombstones_below INTEGER, removed "
                       "INTEGER, waiting INTEGER"),
         "SELECT o.name AS stream, r.partition AS partition, r.compacted_below AS compacted_below, r.tombstones_below "
         "AS tombstones_below, r.removed AS removed, r.waiting AS waiting FROM main._objects o JOIN main._rewrites r "
         "ON r.stream = o.id WHERE r.compacted_below > 0"},
        {"sys.resent", RowsFrom::every_shard, Access::by_object,
         typed_columns("stream TEXT, id INTEGER, resent_at TIMESTAMP"),
         "SELECT o.name AS stream, r.id AS id, r.time AS resent_at FROM main._objects o JOIN main._resent r ON "
         "r.stream = o.id"},
        {"sys.changes", RowsFrom::every_shard, Access::by_object,
         typed_columns("stream TEXT, time TIMESTAMP, key TEXT, object TEXT, statement TEXT"),
         "SELECT o.name AS stream, c.time AS time, c.key AS key, c.object AS object, c.statement AS statement FROM "
         "main._changes c JOIN main._objects o ON o.id = c.stream ORDER BY c.stream, c.number"},
        {"sys.fields", RowsFrom::every_shard, Access::by_object,
         typed_columns("stream TEXT, field TEXT, type TEXT, share REAL, first_seen TIMESTAMP, last_seen TIMESTAMP, "
                       "previous_type TEXT"),
         "SELECT o.name AS stream, f.field AS field, f.type AS type, min(f.weight / a.weight, 1.0) AS share, "
         "f.first_seen AS first_seen, f.last_seen AS last_seen, (SELECT p.type FROM main._fields p WHERE p.stream = "
         "f.stream AND p.field = f.field AND p.first_seen < f.first_seen AND 'null' NOT IN (p.type, f.type) ORDER BY "
         "p.first_seen DESC LIMIT 1) AS previous_type FROM main._objects o JOIN main._fields a ON a.stream = o.id AND "
         "a.field = '$' JOIN main._fields f ON f.stream = o.id AND f.field GLOB '$?*'"},
        // A stream that producers send to has no source. One with the answers of a sink has that sink's stream.
        {"sys.lineage", RowsFrom::every_shard, Access::by_object, typed_columns("source TEXT, target TEXT, kind TEXT"),
         "SELECT s.name AS source, o.name AS target, iif(f.kind = 'table', f.kind, o.kind) AS kind FROM main._objects "
         "o LEFT JOIN main._flows f ON f.id = o.id LEFT JOIN main._sources i ON i.flow = o.id "
         "LEFT JOIN (SELECT DISTINCT json_extract(m2, '$.answers_id') AS answers, json_extract(m2, '$.relation_id') "
         "AS input FROM main._catalog_objects WHERE kind = 'connector') c ON c.answers = o.id "
         "LEFT JOIN main._objects s ON s.id = coalesce(i.source, nullif(o.stream, o.id), c.input) "
         "UNION ALL SELECT DISTINCT json_extract(r.value, '$.name'), b.name, b.kind FROM (" +
             apply::select_stored_sql() + ") b, json_each(b.binding, '$.tables') r",
         nullptr, 1},
        {"sys.indexes", RowsFrom::every_shard, Access::by_object,
         typed_columns("name TEXT, relation TEXT, columns JSON, is_unique BOOLEAN, state TEXT, statement TEXT, "
                       "created_at TIMESTAMP, oid INTEGER"),
         concat("SELECT c.name AS name, m1 AS relation, m2 AS columns, m5 = '1' AS is_unique, coalesce(state, '",
                apply::index_building,
                "') AS state, m7 AS statement, created_at AS created_at, CAST(m6 AS INTEGER) AS oid "
                "FROM main._catalog_objects c LEFT JOIN main._indexes i ON view = CAST(m0 AS INTEGER) AND i.name = "
                "c.name WHERE kind = '",
                apply::index_kind_name, '\''),
         nullptr, 1},
        {"sys.stored_sql", RowsFrom::every_shard, Access::unlimited,
         typed_columns("kind TEXT, name TEXT, part TEXT, sql TEXT, binding JSON"), apply::select_stored_sql()},
        // These show the last completed generation: only the coordinator knows of a rebalance that is under way.
        {"sys.groups", RowsFrom::first_shard, Access::unlimited,
         typed_columns("group_name TEXT, state TEXT, generation INTEGER, members INTEGER, type TEXT"),
         "SELECT name AS group_name, CASE WHEN members = 0 THEN 'Empty' WHEN EXISTS (SELECT 1 FROM "
         "main._consumer_members m WHERE m.name = g.name AND m.epoch < g.generation) THEN 'Reconciling' ELSE 'Stable' "
         "END AS state, generation AS generation, members AS members, iif(name IN (SELECT name FROM "
         "main._consumer_groups), 'consumer', 'classic') AS type FROM main._groups g"},
        {"sys.group_members", RowsFrom::first_shard, Access::unlimited,
         typed_columns("group_name TEXT, member TEXT, instance_id TEXT, client_id TEXT, host TEXT, epoch INTEGER"),
         "SELECT name AS group_name, member AS member, nullif(instance_id, '') AS instance_id, client_id AS client_id, "
         "host AS host, epoch AS epoch FROM main._group_members LEFT JOIN main._consumer_members USING (name, member)"},
        {"sys.group_offsets", RowsFrom::group_positions, Access::by_reader, group_offset_table({}).columns, "",
         group_offset_rows},
        {"sys.transactions", RowsFrom::every_shard, Access::by_reader,
         typed_columns("transactional_id TEXT, shard INTEGER, state TEXT, producer_id INTEGER, started_at TIMESTAMP, "
                       "age_ms INTEGER, records INTEGER, bytes INTEGER"),
         "",
         [](const Source& from) -> Result<OwnedRows> {
             return from.scope.is_limited() ? OwnedRows() : transaction_rows(from.reader, from.now_ms);
         }},
        {"sys.audit", RowsFrom::every_shard, Access::admin,
         typed_columns(
             "time TIMESTAMP, node TEXT, action TEXT, key TEXT, address TEXT, object TEXT, detail TEXT, count INTEGER"),
         "SELECT time, node, action, key, address, object, detail, count FROM main._audit"},
        {"sys.usage", RowsFrom::every_shard, Access::unlimited,
         typed_columns("day TIMESTAMP, key TEXT, events INTEGER, bytes INTEGER, queries INTEGER, query_ms REAL, "
                       "throttled INTEGER"),
         "SELECT day, key, events, bytes, queries, query_us / 1000.0 AS query_ms, throttled FROM main._usage"},
        {"sys.schemas", RowsFrom::first_shard, Access::by_reader,
         typed_columns("subject TEXT, version INTEGER, id INTEGER, type TEXT, deleted BOOLEAN, created_at TIMESTAMP, "
                       "schema TEXT"),
         "", schema_rows},
        {"sys.columns", RowsFrom::every_shard, Access::by_reader,
         typed_columns(
             "table TEXT, column TEXT, position INTEGER, type TEXT, not_null BOOLEAN, kind TEXT, oid INTEGER, "
             "since TIMESTAMP, key_position INTEGER, is_uuid BOOLEAN, definition TEXT, default_value TEXT"),
         ""},  // CatalogReader::column_rows()
        {"sys.functions", RowsFrom::this_node, Access::by_reader,
         typed_columns("name TEXT, call TEXT, kind TEXT, returns TEXT, in_flows BOOLEAN, help TEXT"), "",
         function_list_rows},
    };
    for (const apply::CatalogKind& kind : apply::catalog_kinds()) {
        if (kind.plural.empty()) continue;
        StoredTable table{"sys." + kind.plural,
                          kind.name == apply::undo_kind_name ? RowsFrom::every_shard : RowsFrom::first_shard,
                          Access::unlimited, typed_columns("name TEXT"), apply::select_objects(kind)};
        for (const apply::CatalogKind::Member& member : kind.members)
            if (!apply::is_binding(member)) table.columns.emplace_back(member.name, member.is_json ? "JSON" : "TEXT");
        table.columns.insert(table.columns.end(), {{"created_at", "TIMESTAMP"}, {"updated_at", "TIMESTAMP"}});
        all.push_back(std::move(table));
    }
    return all;
}

}  // namespace

const std::vector<StoredTable>& stored_tables() {
    static const std::vector<StoredTable> tables = make_stored_tables();
    return tables;
}

const StoredTable* find_stored_table(std::string_view name) {
    for (const StoredTable& table : stored_tables())
        if (sql::same_word(table.name, name)) return &table;
    return nullptr;
}

apply::FindObject find_by_reader(store::Reader& reader) {
    return [&reader](const apply::ObjectName& name) -> Result<std::shared_ptr<const apply::CatalogObject>> {
        std::shared_ptr<const apply::CatalogObject> found;
        TRY(reader.query_internal(apply::select_object_members,
                                  [&found](const auto& row) { found = apply::object_of_members(row); },
                                  {store::Value::of(name.first), store::Value::of(name.second)}));
        return found;
    };
}

}  // namespace weir::query
