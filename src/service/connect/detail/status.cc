// What operators see of connectors: `sys` tables and metrics. Every node computes them from its copy of the catalog.
#include "base/json_text.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "catalog/unwritten_events.h"
#include "connect/connectors.h"
#include "connect/detail/dead_letter.h"
#include "connect/detail/left_out.h"
#include "connect/detail/lossless.h"
#include "connect/detail/model.h"
#include "connect/detail/topic_mirrors.h"
#include "connect/worker/mirrors/mirror_masks.h"
#include "definitions/archive_objects.h"
#include "definitions/customer_rows.h"
#include "definitions/sink_holds.h"
#include "definitions/tables.h"
#include "query/events.h"
#include "statement/sink_state.h"
#include "store/reader.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace weir::connect {
namespace {

using query::number_or_null;
using query::text_or_null;

struct ConnectorStatus {
    Definition definition;
    Progress progress;
    std::optional<std::int64_t> lag = {}, lag_ms = {}, missed = {};
    std::optional<double> retain_used = {};
    std::int64_t dead_letters = 0;
    std::int64_t errors = 0;  // that nobody has accepted yet
    std::optional<std::int64_t> stopped_tables = {};
    std::optional<std::int64_t> held_bytes = {}, held_limit = {};  // of a lossless sink
    std::optional<std::int64_t> held_ms = {};                      // how far its backlog reaches back beyond RETAIN
    std::optional<std::int64_t> held_rows = {};                    // of the sink of a view

    std::int64_t misfits() const {
        std::int64_t count = 0;
        for (const auto& [column, values] : progress.misfits)
            count += values;
        return count;
    }
    std::optional<std::int64_t> of_slot(std::int64_t bytes) const {
        return progress.slot.bytes_limit > 0 ? std::optional(bytes) : std::nullopt;
    }
};

// Counts the events that were removed before a sink that is not lossless had written them. `next` is planned from its
// cursor. The count is too low only if a partition that has lost none of them has no batch in that plan.
// It is too high if PAUSE has ended the run between a write and the next Job::report().
Result<std::int64_t> count_missed(store::Reader& reader, const ConnectorStatus& sink, const query::EventPlan& next) {
    Progress progress = sink.progress;
    progress.offsets = {0};
    for (auto batch = next.batches.rbegin(); batch != next.batches.rend(); ++batch) {
        const auto partition = static_cast<std::size_t>(batch->partition);
        progress.offsets.resize(std::max(progress.offsets.size(), partition + 1));
        progress.offsets[partition] = batch->from_offset;
    }
    return count_removed(reader, sink.definition, progress);
}

// Of a sink that reads a stream. `reader` is opened by the first sink that needs it.
Status measure_lag(const Parts& parts, std::unique_ptr<store::Reader>& reader, const record::Stream& stream,
                   ConnectorStatus& status) {
    const std::string shard_dir = parts.catalog.home().data_dir();
    if (!reader) reader = TRY(store::Reader::open(shard_dir + "/view.db", [] { return std::int64_t{0}; }));
    std::int64_t events = 0, kept = 0, bytes = 0;
    TRY(reader->begin_snapshot());
    TRY(
        reader->query_internal("SELECT sum(end_offset), sum(end_offset - start_offset), sum(bytes) FROM main._ends "
                               "WHERE stream = ?1 AND partition >= 0",
                               [&](const std::vector<store::Value>& row) {
                                   events = row[0].integer;
                                   kept = row[1].integer;
                                   bytes = row[2].integer;
                               },
                               {store::Value::of(static_cast<std::int64_t>(stream.id.packed()))}));
    // A running sink may be ahead of its logged progress, so the count could be wrong. It stops if it has missed
    // events.
    bool counts_missed = status.progress.state != ConnectorState::running && !status.progress.position.cursor.empty();
    TRY(reader->query_internal(apply::nothing_expired_query, [&](const auto&) { counts_missed = false; },
                               {store::Value::of(static_cast<std::int64_t>(stream.id.packed()))}));
    reader->end_snapshot();
    status.missed = 0;
    const std::int64_t lag = std::max<std::int64_t>(events - status.progress.position.passed, 0);
    std::int64_t lag_ms = 0;
    if (lag > 0) {
        query::EventQuery next;
        next.shard_dir = shard_dir;
        next.stream = stream.id;
        next.from = query::EventQuery::From::cursor;
        next.cursor = TRY(query::Cursor::parse(status.progress.position.cursor));
        next.limit = counts_missed ? 10'000 : 1;
        const query::EventPlan plan = TRY(TRY(query::EventReader::open(parts.disk, shard_dir))->plan(next));
        if (!plan.batches.empty())
            lag_ms = std::max<std::int64_t>(parts.catalog.home().append_clock_ms() - plan.batches[0].append_time_ms, 0);
        if (counts_missed)
            status.missed =
                TRY(status.definition.holds_events() ? count_removed(*reader, status.definition, status.progress)
                                                     : count_missed(*reader, status, plan));
    }
    const auto share = [](std::int64_t part, std::int64_t whole) {
        return whole <= 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
    };
    status.lag = lag;
    status.lag_ms = lag_ms;
    std::string& warning = status.progress.warning;
    if (status.missed > 0 && status.progress.state != ConnectorState::stopped)  // its error has the count
        append_all(warning, warning.empty() ? "" : "; ", "the stream has lost ",
                   people_count_of(*status.missed, "event"), " that the sink had not recorded as written");
    const bool holds_backlog = status.definition.holds_backlog();
    if (holds_backlog) status.held_ms = std::max<std::int64_t>(lag_ms - stream.retain_ms, 0);
    if (status.definition.holds_events()) return {};
    const double used = std::max(holds_backlog ? 0 : share(lag_ms, stream.retain_ms),
                                 share(lag, kept) * share(bytes, stream.retain_bytes));
    status.retain_used = lag > kept ? 1 : std::min(used, 1.0);
    return {};
}

// The rows that a view holds count for each sink that has not written them all (flow/held_rows.h).
Status count_held_rows(const Parts& parts, std::unique_ptr<store::Reader>& reader, ObjectId view,
                       ConnectorStatus& status) {
    constexpr std::int64_t unremarkable_rows_max = 100'000;  // of a running sink
    if (!reader)
        reader = TRY(store::Reader::open(parts.catalog.home().data_dir() + "/view.db", [] { return std::int64_t{0}; }));
    std::int64_t rows = 0;
    TRY(reader->begin_snapshot());
    TRY(reader->query_internal(
        "SELECT rows FROM main._held_rows WHERE view = ?1 AND last_entry > ?2",
        [&rows](const std::vector<store::Value>& row) { rows = row[0].integer; },
        {store::Value::of(static_cast<std::int64_t>(view.packed())), store::Value::of(status.progress.held_entry)}));
    reader->end_snapshot();
    status.held_rows = rows;
    std::string& warning = status.progress.warning;
    if (rows > (status.progress.state == ConnectorState::running ? unremarkable_rows_max : 0))
        append_all(warning, warning.empty() ? "" : "; ", "the server holds ", people_count_of(rows, "row"),
                   " that KEEP has removed from the view, until its sinks have caught up");
    return {};
}

// A stream's held bytes count for the sink that is furthest behind.
void add_held_bytes(const Parts& parts, const apply::StreamHolds& holds, ConnectorStatus& status) {
    const Definition& sink = status.definition;
    const auto hold = holds.find(ObjectId::from_packed(sink.relation_id));
    if (!sink.holds_events() || hold == holds.end()) return;
    const bool is_last = hold->second.sink == sink.said.name && parts.spared_bytes;
    status.held_bytes = is_last ? static_cast<std::int64_t>(parts.spared_bytes(hold->first)) : 0;
    if (parts.catalog.home().disk_hangs()) return;
    const apply::StreamHold own{.held_bytes_max = sink.said.held_bytes_max};
    if (const auto free_bytes = parts.disk.free_bytes(parts.catalog.home().data_dir()))
        status.held_limit = static_cast<std::int64_t>(own.limit_bytes(free_bytes.value()));
}

std::vector<SourceTable> shown_tables(const apply::ObjectMap& objects, const Definition& source) {
    if (!source.has_tables()) return {};
    std::vector<SourceTable> tables = tables_of(objects, source);
    std::erase_if(tables, [](const SourceTable& table) { return table.target.empty(); });
    Progress progress = decode_progress(find_state(objects, source.id, progress_part).text);
    if (progress.epoch != source.epoch) progress = {};
    const auto accepted_ms = leading_number<std::int64_t>(find_state(objects, source.id, accepted_part).text);
    for (SourceTable& table : tables) {
        table.target = table.current_target();
        if (const std::string masks = warning_of_masks(source, table, accepted_ms); !masks.empty())
            append_all(table.warning, table.warning.empty() ? "" : "; ", masks);
        if (was_copied_before_tables(source, progress, table)) table.state = MirrorState::running;
        if (table.state == MirrorState::copying && !table.waits_for.empty())
            append_all(table.warning, table.warning.empty() ? "" : "; ", table.waits_for);
        if (progress.state != ConnectorState::stopped || progress.revision != source.revision ||
            table.state == MirrorState::skipped || table.state == MirrorState::retired)
            continue;
        table.state = MirrorState::stopped;
        table.error = progress.error;
    }
    return tables;
}

// Gives a source the state and the warnings of its tables.
void add_table_states(const Definition& source, const std::vector<SourceTable>& tables, Progress& progress) {
    constexpr std::size_t warning_bytes_max = 2000;
    const SourceTable *stopped = nullptr, *waiting = nullptr;
    bool is_copying = progress.slot.lsn == 0, has_work = false;
    const auto named = [&source](const SourceTable& table, const std::string& text) {
        return source.has_into() ? text : concat(table.target, ": ", text);
    };
    for (const SourceTable& table : tables) {
        if (table.state == MirrorState::retired) continue;
        const bool is_stopped =
            table.state == MirrorState::stopped || (table.state == MirrorState::skipped && source.has_into());
        const bool is_idle = is_stopped || table.state == MirrorState::skipped;
        if (is_stopped && stopped == nullptr && (!source.is_paused || table.revision == source.revision))
            stopped = &table;
        if (table.state == MirrorState::copying && !table.error.empty()) waiting = &table;
        is_copying |= table.state == MirrorState::copying;
        has_work |= !is_idle;
        const std::string warning =
            is_idle && !source.has_into() ? concat(enum_name(table.state), ": ", table.error) : table.warning;
        const bool repeats_error = is_stopped && !source.has_into() && table.error == progress.error;
        if (!warning.empty() && !repeats_error && progress.warning.size() < warning_bytes_max)
            append_all(progress.warning, progress.warning.empty() ? "" : "; ", named(table, warning));
    }
    if (progress.state == ConnectorState::stopped) return;
    if (stopped != nullptr && !has_work) {
        progress.state = ConnectorState::stopped;
        progress.error = named(*stopped, stopped->error);
    } else if (progress.state == ConnectorState::running && waiting != nullptr) {
        progress.state = ConnectorState::retrying;
        progress.error = named(*waiting, waiting->error);
    } else if (progress.state == ConnectorState::running && is_copying) {
        progress.state = ConnectorState::copying;
    }
}

// The same for the topics of a Kafka cluster.
void add_topic_states(const std::vector<MirroredTopic>& topics, const std::vector<std::string>& of_groups,
                      Progress& progress) {
    constexpr std::size_t warning_bytes_max = 2000;
    for (const std::string& warning : of_groups)
        if (progress.warning.size() < warning_bytes_max)
            append_all(progress.warning, progress.warning.empty() ? "" : "; ", warning);
    for (const MirroredTopic& topic : topics) {
        const std::string warning =
            topic.error.empty() ? topic.warning : concat(enum_name(topic.state), ": ", topic.error);
        if (!warning.empty() && progress.warning.size() < warning_bytes_max)
            append_all(progress.warning, progress.warning.empty() ? "" : "; ", topic.name, ": ", warning);
    }
    const bool is_copying =
        !progress.has_begun || std::ranges::count(topics, TopicState::copying, &MirroredTopic::state) > 0;
    if (progress.state == ConnectorState::running && is_copying) progress.state = ConnectorState::copying;
}

// A connector falls behind for as long as it makes no progress. A stream's sink has its exact lag already.
void add_stall(ConnectorStatus& status, std::int64_t now_ms) {
    const Progress& progress = status.progress;
    const bool is_measured = !status.definition.said.is_source && !status.definition.is_keyed;
    const bool is_active = progress.state == ConnectorState::running || progress.state == ConnectorState::copying ||
                           progress.state == ConnectorState::retrying;
    if (progress.stuck_since_ms() == 0 || is_measured || !is_active) return;
    status.lag_ms = progress.slot.lag_ms + std::max<std::int64_t>(now_ms - progress.stuck_since_ms(), 0);
}

// What a source has not read: the files that it still tries, and the files and records that it has given up on.
void add_source_errors(const apply::ObjectMap& objects, ConnectorStatus& status) {
    const Definition& source = status.definition;
    const std::int64_t last = last_error_number(decode_refusals(find_state(objects, source.id, errors_part).text));
    const auto accepted = leading_number<std::int64_t>(find_state(objects, source.id, accepted_part).text);
    status.errors = std::max<std::int64_t>(last - accepted, 0);
    std::string& warning = status.progress.warning;
    if (status.progress.unreadable > 0)
        append_all(warning, warning.empty() ? "" : "; ", people_count_of(status.progress.unreadable, "file"),
                   " cannot be opened or decoded: see sys.source_errors");
    if (status.errors > 0)
        append_all(warning, warning.empty() ? "" : "; ", "it has skipped data after ",
                   people_count_of(status.errors, "error"), ": see sys.source_errors, then run ALTER SOURCE ",
                   sql::quoted_if_needed(source.said.name), " ACCEPT ERRORS");
}

// A source of files knows its lag only after its first listing. Version 0.7 did not set `has_begun` for that listing,
// so stored events also count. A view's sink counts no changes while it retries, so its lag of 0 may be outdated.
bool has_lag(const Parts& parts, const ConnectorStatus& status) {
    const Progress& progress = status.progress;
    if (!status.definition.said.is_source) return progress.lag > 0 || progress.state != ConnectorState::retrying;
    const auto connections = parts.connections();
    const connection::Connection* const from = connections->find(status.definition.said.connection);
    const bool reads_files =
        from != nullptr && (from->kind == connection::Kind::s3 || from->kind == connection::Kind::folder);
    return !reads_files || progress.has_begun || progress.position.written > 0;
}

void add_dropped_backlog(const apply::ObjectMap& objects, ConnectorStatus& sink) {
    const std::string lost = catalog::reported_unwritten_events(objects, sink.definition.id, sink.definition.epoch);
    std::string& warning = sink.progress.warning;
    if (!lost.empty())
        append_all(warning, warning.empty() ? "" : "; ", "the stream was dropped with ", lost,
                   " that the sink had not written");
}

std::vector<ConnectorStatus> statuses(const Parts& parts, bool of_sources, bool with_lag) {
    const auto present = parts.catalog.snapshot();
    std::vector<ConnectorStatus> all;
    std::unique_ptr<store::Reader> reader;
    const apply::StreamHolds holds = of_sources ? apply::StreamHolds() : apply::stream_holds(*present->objects);
    for (Definition& definition : definitions_in(*present->objects)) {
        if (definition.said.is_source != of_sources) continue;
        Progress progress = decode_progress(find_state(*present->objects, definition.id, progress_part).text);
        if (progress.epoch != definition.epoch) progress = {};
        // A PostgreSQL source can also stop while it is paused.
        if (progress.state == ConnectorState::stopped ? progress.revision != definition.revision
                                                      : definition.is_paused) {
            progress.state = definition.is_paused ? ConnectorState::paused : ConnectorState::running;
            progress.error = progress.node = "";
        }
        const bool has_tables = definition.has_tables();
        const std::vector<SourceTable> tables = shown_tables(*present->objects, definition);
        if (has_tables) add_table_states(definition, tables, progress);
        const std::vector<MirroredTopic> topics = topics_of(*present->objects, definition);
        if (definition.has_topics())
            add_topic_states(topics, warnings_of_groups(*present->objects, definition), progress);
        if (apply::is_held(*present->objects) && !definition.is_paused && progress.state != ConnectorState::stopped) {
            progress.state = ConnectorState::held;
            progress.error = progress.node = "";
        }
        const record::StreamPtr stream = present->stream(definition.said.relation);
        const bool reads_stream = stream && stream->id.packed() == definition.relation_id && progress.start;
        ConnectorStatus status{std::move(definition), std::move(progress)};
        status.dead_letters = std::ssize(dead_letters_of(*present->objects, status.definition));
        if (of_sources) add_source_errors(*present->objects, status);
        if (status.definition.said.is_lossless) add_dropped_backlog(*present->objects, status);
        if (status.definition.has_topics())
            status.stopped_tables = std::ranges::count(topics, TopicState::stopped, &MirroredTopic::state);
        if (has_tables) status.stopped_tables = std::ranges::count(tables, MirrorState::stopped, &SourceTable::state);
        if (has_tables)
            status.lag_ms = status.progress.state == ConnectorState::running
                                ? std::optional(status.progress.slot.lag_ms)
                                : std::nullopt;
        else if (status.definition.has_session())
            status.lag = std::nullopt;
        else if (of_sources || status.definition.is_keyed)
            status.lag = has_lag(parts, status) ? std::optional(status.progress.lag) : std::nullopt;
        else if (with_lag && reads_stream && !parts.catalog.home().disk_hangs() &&
                 !measure_lag(parts, reader, *stream, status))
            reader.reset();  // the lag stays unknown
        if (stream && stream->id.packed() == status.definition.relation_id) add_held_bytes(parts, holds, status);
        if (const apply::ViewPtr view = of_sources ? nullptr : present->view(status.definition.said.relation);
            with_lag && view && status.definition.is_keyed && !parts.catalog.home().disk_hangs() &&
            !count_held_rows(parts, reader, view->id, status))
            reader.reset();
        add_stall(status, parts.clock.wall_ms());
        if (const BinlogPosition& binlog = status.progress.slot.binlog;
            binlog.retention_ms > 0 && binlog.read_until_ms > 0)
            status.retain_used = std::clamp(static_cast<double>(parts.clock.wall_ms() - binlog.read_until_ms) /
                                                static_cast<double>(binlog.retention_ms),
                                            0.0, 1.0);
        all.push_back(std::move(status));
    }
    return all;
}

// By id, because the relation's name may be somebody else's by now.
bool sees_relation(const catalog::CatalogSnapshot& visible, const Definition& sink) {
    const record::StreamPtr stream = visible.stream(sink.said.relation);
    const apply::ViewPtr view = visible.view(sink.said.relation);
    return (stream && stream->id.packed() == sink.relation_id) || (view && view->id.packed() == sink.relation_id);
}

// The health of the rows that a sink reads. Its own is in `state`.
void add_health(const catalog::Fault& fault, const sql::StreamScope& scope, std::vector<query::OwnedValue>& row) {
    const bool has_message = fault.health != catalog::Health::current && !scope.is_limited();
    row.insert(row.end(), {text_or_null(enum_name(fault.health)),
                           number_or_null(fault.since_ms != 0 ? std::optional(fault.since_ms) : std::nullopt),
                           text_or_null(has_message ? fault.message() : "")});
}

// Returns the types that a sink has written as a JSON object. A column that still exists has its present name there.
std::string column_types_json(const catalog::CatalogSnapshot& present, const ConnectorStatus& sink) {
    const record::StreamPtr stream = present.stream(sink.definition.said.relation);
    if (stream == nullptr || sink.progress.types.empty()) return {};
    std::map<std::string, std::string> dropped = sink.progress.types, types;
    for (const auto& [number, name] : sink.progress.column_names) {
        const int c = stream->schema.numbered(number);
        if (c < 0 || !dropped.contains(name)) continue;
        types[stream->schema.columns[static_cast<std::size_t>(c)].name] = dropped.extract(name).mapped();
    }
    types.merge(dropped);
    std::string json;
    for (const auto& [name, type] : types) {
        json += json.empty() ? '{' : ',';
        append_json_string(json, name);
        json += ':';
        append_json_string(json, type);
    }
    return json + '}';
}

query::ServerTable status_table(const Parts& parts, bool of_sources) {
    const std::string columns = concat(
        "name TEXT, relation TEXT, connection TEXT, target TEXT, state TEXT, node TEXT, written INTEGER, refused "
        "INTEGER, lag INTEGER, lag_ms INTEGER, ",
        of_sources ? "error TEXT, statement TEXT, warning TEXT, slot TEXT, slot_bytes INTEGER, slot_limit INTEGER, "
                     "errors INTEGER, repeated INTEGER, retain_used REAL"
                   : "retain_used REAL, error TEXT, statement TEXT, dead_letters INTEGER, warning TEXT, health TEXT, "
                     "health_since TIMESTAMP, health_message TEXT, column_types JSON, left_out TEXT, held_bytes "
                     "INTEGER, held_limit INTEGER, nulled INTEGER, missed INTEGER, held_ms INTEGER, held_rows INTEGER");
    const auto rows_within = [parts, of_sources](const sql::StreamScope& scope) {
        const auto visible = catalog::within(parts.catalog.snapshot(), scope);
        const catalog::HealthReport::Ptr health = parts.catalog.health();
        query::OwnedRows rows;
        for (const ConnectorStatus& one : statuses(parts, of_sources, true)) {
            if (scope.is_limited() && (of_sources || !sees_relation(*visible, one.definition))) continue;
            const sql::ChangeConnector& said = one.definition.said;
            const Progress& progress = one.progress;
            auto& row = rows.emplace_back();
            const std::string target = said.tables.empty() ? said.target : join_with(said.tables, ", ");
            for (const std::string& text : {said.name, said.relation, said.connection, target,
                                            std::string(enum_name(progress.state)), progress.node})
                row.push_back(text_or_null(text));
            row.insert(row.end(), {number_or_null(progress.position.written), number_or_null(progress.position.refused),
                                   number_or_null(one.lag), number_or_null(one.lag_ms)});
            const store::ValueType used_type = one.retain_used ? store::ValueType::real : store::ValueType::null;
            if (!of_sources) row.push_back({used_type, 0, one.retain_used.value_or(0), {}});
            row.insert(row.end(), {text_or_null(progress.error), text_or_null(one.definition.statement())});
            if (!of_sources) row.insert(row.end(), {number_or_null(one.dead_letters), text_or_null(progress.warning)});
            if (!of_sources) add_health(health->shown_to(scope, health->worst_of(said.relation)), scope, row);
            if (!of_sources)
                row.insert(row.end(), {text_or_null(column_types_json(*visible, one)),
                                       text_or_null(join_with(left_out_fields(parts, one.definition), ", ")),
                                       number_or_null(one.held_bytes), number_or_null(one.held_limit),
                                       number_or_null(one.misfits()), number_or_null(one.missed),
                                       number_or_null(one.held_ms), number_or_null(one.held_rows)});
            if (of_sources)
                row.insert(row.end(), {text_or_null(progress.warning), text_or_null(one.definition.slot),
                                       number_or_null(one.of_slot(progress.slot.bytes)),
                                       number_or_null(one.of_slot(progress.slot.bytes_limit)),
                                       number_or_null(one.errors), number_or_null(progress.repeated)});
            if (of_sources) row.push_back({used_type, 0, one.retain_used.value_or(0), {}});
        }
        return rows;
    };
    return {of_sources ? "sys.sources" : "sys.sinks", query::RowsFrom::every_shard, query::typed_columns(columns),
            [rows_within] { return rows_within({}); }, rows_within};
}

query::ServerTable source_tables_table(const Parts& parts) {
    const auto rows_now = [parts] {
        const auto present = parts.catalog.snapshot();
        const auto follows = [&present](const SourceTable& table) {
            const record::StreamPtr mirror = present->stream(table.relation);
            return mirror != nullptr && mirror->id.packed() == table.relation_id &&
                   follows_migrations(*mirror, table.is_created);
        };
        query::OwnedRows rows;
        for (const Definition& source : definitions_in(*present->objects)) {
            for (const SourceTable& table : shown_tables(*present->objects, source))
                rows.push_back({text_or_null(source.said.name), text_or_null(table.target),
                                text_or_null(table.relation), text_or_null(enum_name(table.state)),
                                text_or_null(table.error), text_or_null(table.warning),
                                number_or_null(table.is_created ? 1 : 0), number_or_null(table.copies),
                                number_or_null(table.copied_rows), number_or_null(table.estimated_rows),
                                number_or_null(table.refused), number_or_null(follows(table) ? 1 : 0)});
        }
        return rows;
    };
    return {
        "sys.source_tables", query::RowsFrom::every_shard,
        query::typed_columns("source TEXT, target TEXT, relation TEXT, state TEXT, error TEXT, warning TEXT, created "
                             "BOOLEAN, copies INTEGER, copied_rows INTEGER, estimated_rows INTEGER, refused INTEGER, "
                             "follows_migrations BOOLEAN"),
        rows_now};
}

query::ServerTable source_topics_table(const Parts& parts) {
    const auto rows_now = [parts] {
        const auto objects = parts.catalog.snapshot()->objects;
        query::OwnedRows rows;
        for (const Definition& source : definitions_in(*objects)) {
            for (const MirroredTopic& topic : topics_of(*objects, source))
                rows.push_back({text_or_null(source.said.name), text_or_null(topic.name),
                                text_or_null(enum_name(topic.state)), number_or_null(topic.since_ms),
                                number_or_null(topic.partitions), number_or_null(topic.copied),
                                number_or_null(topic.lag), text_or_null(topic.error), text_or_null(topic.warning)});
        }
        return rows;
    };
    return {"sys.source_topics", query::RowsFrom::every_shard,
            query::typed_columns("source TEXT, topic TEXT, state TEXT, since TIMESTAMP, partitions INTEGER, copied "
                                 "INTEGER, lag INTEGER, error TEXT, warning TEXT"),
            rows_now};
}

query::ServerTable source_groups_table(const Parts& parts) {
    const auto rows_now = [parts] {
        const auto objects = parts.catalog.snapshot()->objects;
        query::OwnedRows rows;
        for (const Definition& source : definitions_in(*objects)) {
            for (const MovingGroup& group : decode_groups(find_state(*objects, source.id, groups_part).text))
                rows.push_back({text_or_null(source.said.name), text_or_null(group.name),
                                text_or_null(enum_name(group.state)), number_or_null(group.partitions),
                                text_or_null(group.reason)});
        }
        return rows;
    };
    return {"sys.source_groups", query::RowsFrom::every_shard,
            query::typed_columns("source TEXT, name TEXT, state TEXT, partitions INTEGER, reason TEXT"), rows_now};
}

query::ServerTable refusals_table(const Parts& parts, bool of_sources) {
    const auto rows_now = [parts, of_sources] {
        const auto objects = parts.catalog.snapshot()->objects;
        query::OwnedRows rows;
        for (const Definition& definition : definitions_in(*objects)) {
            if (definition.said.is_source != of_sources) continue;
            for (const Refusal& one : decode_refusals(find_state(*objects, definition.id, errors_part).text)) {
                const auto of_event = [&one](std::int64_t number) {
                    return one.partition < 0 ? query::OwnedValue() : number_or_null(number);
                };
                rows.push_back({text_or_null(definition.said.name), number_or_null(one.time_ms),
                                of_event(one.partition), of_event(one.offset), text_or_null(one.key),
                                text_or_null(one.error)});
            }
        }
        return rows;
    };
    return {
        of_sources ? "sys.source_errors" : "sys.sink_errors", query::RowsFrom::every_shard,
        query::typed_columns(concat(of_sources ? "source" : "sink",
                                    " TEXT, time TIMESTAMP, partition INTEGER, offset INTEGER, key TEXT, error TEXT")),
        rows_now};
}

// A query gets at most 16 MiB of system tables, so the longest texts are cut until these have half of that.
void cut_longest_texts(query::OwnedRows& rows) {
    constexpr std::size_t bytes_max = 8 << 20;
    const auto bytes_within = [&rows](std::size_t limit) {
        std::size_t bytes = 0;
        for (const auto& row : rows)
            for (const query::OwnedValue& value : row)
                bytes += std::min(value.text.size(), limit);
        return bytes;
    };
    std::size_t limit = bytes_max;
    while (bytes_within(limit) > bytes_max)
        limit /= 2;
    for (auto& row : rows)
        for (query::OwnedValue& value : row)
            value.text.resize(cut_utf8(value.text, limit).size());
}

// A limited key sees a letter only while it can read the very relation that the row came from.
query::OwnedRows dead_letter_rows(const Parts& parts, const sql::StreamScope& scope) {
    const auto all = parts.catalog.snapshot(), visible = catalog::within(all, scope);
    query::OwnedRows rows;
    for (const Definition& sink : definitions_in(*all->objects)) {
        const bool is_visible = sees_relation(*visible, sink);
        for (const StoredLetter& stored : dead_letters_of(*all->objects, sink)) {
            const Result<DeadLetter> decoded = decode_dead_letter(stored.text);
            const DeadLetter& letter = decoded ? decoded.value() : DeadLetter();
            if (scope.is_limited() && (!is_visible || letter.origin != sink.origin())) continue;
            const auto of_event = [&sink](std::int64_t number) {
                return sink.is_keyed ? query::OwnedValue() : number_or_null(number);
            };
            rows.push_back({text_or_null(sink.said.name), text_or_null(sink.said.relation),
                            number_or_null(letter.time_ms), of_event(letter.partition), of_event(letter.offset),
                            text_or_null(printable(letter.key.value_or(""))),
                            text_or_null(letter.is_deleted ? "" : letter.json), number_or_null(std::ssize(letter.json)),
                            text_or_null(decoded ? letter.error : decoded.error().detail),
                            number_or_null(stored.number <= sink.resend_until ? 1 : 0)});
        }
    }
    cut_longest_texts(rows);
    return rows;
}

query::ServerTable dead_letters_table(const Parts& parts) {
    return {"sys.sink_dead_letters", query::RowsFrom::every_shard,
            query::typed_columns("sink TEXT, relation TEXT, time TIMESTAMP, partition INTEGER, offset INTEGER, key "
                                 "TEXT, data TEXT, bytes INTEGER, error TEXT, resending BOOLEAN"),
            [parts] { return dead_letter_rows(parts, {}); },
            [parts](const sql::StreamScope& scope) { return dead_letter_rows(parts, scope); }};
}

query::OwnedRows verification_rows(const Parts& parts, bool of_sources) {
    const auto objects = parts.catalog.snapshot()->objects;
    query::OwnedRows rows;
    for (const Definition& one : definitions_in(*objects)) {
        const std::int64_t asked = find_state(*objects, one.id, request_part).revision;
        if (asked == 0 || one.said.is_source != of_sources) continue;
        Verification last = decode_verification(find_state(*objects, one.id, verification_part).text);
        if (last.number != asked) (last = {}).state = VerificationState::waiting;
        if (last.state == VerificationState::equal && last.unchecked > 0) last.state = VerificationState::unchecked;
        auto& row = rows.emplace_back();
        row = {text_or_null(one.said.name), text_or_null(one.said.relation), number_or_null(asked),
               text_or_null(enum_name(last.state)),
               number_or_null(last.time_ms > 0 ? std::optional(last.time_ms) : std::nullopt)};
        for (const std::int64_t count :
             {last.rows, last.target_rows, last.missing, last.extra, last.changed, last.unchecked})
            row.push_back(number_or_null(count));
        row.insert(row.end(), {text_or_null(join_with(last.differences, "\n")), text_or_null(last.error)});
        row.push_back(text_or_null(join_with(last.notes, "\n")));
    }
    return rows;
}

query::ServerTable verifications_table(const Parts& parts, bool of_sources) {
    const char* const noun = of_sources ? "source" : "sink";
    return {
        concat("sys.", noun, "_verifications"), query::RowsFrom::every_shard,
        query::typed_columns(concat(noun,
                                    " TEXT, relation TEXT, number INTEGER, state TEXT, time TIMESTAMP, rows INTEGER, "
                                    "target_rows INTEGER, missing INTEGER, extra INTEGER, changed INTEGER, unchecked "
                                    "INTEGER, differences TEXT, error TEXT, notes TEXT")),
        [parts, of_sources] { return verification_rows(parts, of_sources); }};
}

// Returns the table without what it could quote of customers' rows, for a scope that is for no customer. Its first
// column must name a sink or source.
query::ServerTable without_customers_values(const Parts& parts, query::ServerTable table) {
    constexpr std::array<std::string_view, 7> quoting{"error",       "warning", "key",     "data",
                                                      "differences", "notes",   "left_out"};
    table.rows_within = [parts, quoting, whole = table](const sql::StreamScope& scope) {
        query::OwnedRows rows = !scope.is_limited() ? whole.rows()
                                : whole.rows_within ? whole.rows_within(scope)
                                                    : query::OwnedRows();
        const auto present = parts.catalog.snapshot();
        if (!scope.is_for_no_customer() || !apply::has_any_customer_rows(*present->objects)) return rows;
        std::set<std::string> harmless;
        for (const Definition& one : definitions_in(*present->objects))  // a source of many tables has no relation
            if (present->source(one.said.relation) != nullptr &&
                !apply::hides_quotes(*present, scope, one.said.relation))
                harmless.insert(one.said.name);
        for (std::size_t c = 0; c < whole.columns.size(); ++c) {
            if (std::ranges::count(quoting, whole.columns[c].first) == 0) continue;
            for (std::vector<query::OwnedValue>& row : rows)
                if (!row[c].text.empty() && !harmless.contains(row[0].text)) row[c].text = apply::hidden_quote;
        }
        return rows;
    };
    return table;
}

}  // namespace

std::vector<statement::SinkState> sink_states(const Parts& parts, const std::string& relation) {
    const auto present = parts.catalog.snapshot();
    std::vector<statement::SinkState> all;
    for (const auto& one : statuses(parts, false, false)) {
        const Definition& sink = one.definition;
        const Progress& progress = one.progress;
        if (sink.said.relation != relation || !sees_relation(*present, sink)) continue;
        statement::SinkState state{sink.said.name, enum_name(progress.state), progress.error, sink.is_keyed,
                                   progress.lag};
        if (progress.start) state.start = progress.start->cursor;
        state.next = progress.position.cursor;
        state.lacks_events = progress.has_missing;
        for (const StoredLetter& stored : dead_letters_of(*present->objects, sink)) {
            const Result<DeadLetter> letter = decode_dead_letter(stored.text);
            if (!letter || letter.value().origin != sink.origin()) continue;
            const DeadLetter& own = letter.value();
            state.dead_letters.push_back({own.partition, own.offset, own.key.value_or(""), own.error});
        }
        // An old sink only counted its refused rows. With KEY, a later event removes the dead letter of an earlier one.
        const bool loses_letters =
            sink.discard_until > 0 || sink.created_in < since::sink_dead_letters || !sink.said.key.empty();
        if (loses_letters && progress.position.refused > std::ssize(state.dead_letters)) {
            for (const Refusal& refusal : decode_refusals(find_state(*present->objects, sink.id, errors_part).text))
                state.maybe_discarded.push_back({refusal.partition, refusal.offset, {}, {}});
            state.has_unlisted_discards = progress.position.refused > std::ssize(state.maybe_discarded);
        }
        all.push_back(std::move(state));
    }
    return all;
}

namespace {

query::ServerTable connections_table(const Parts& parts) {
    const auto rows_now = [read = parts.connections] {
        using State = connection::ConnectionState;
        const auto connections = read();
        query::OwnedRows rows;
        const auto add = [&rows](const auto& one, std::string kind, std::string address, const char* origin,
                                 State state, std::string problem) {
            rows.push_back({text_or_null(one.name), text_or_null(std::move(kind)), text_or_null(std::move(address)),
                            text_or_null(origin), text_or_null(std::string(enum_name(state))),
                            text_or_null(std::move(problem)), text_or_null(one.author)});
        };
        for (const connection::Connection& one : connections->all) {
            const auto hidden = std::ranges::find(connections->unusable, one.name, &connection::Unusable::name);
            const bool clashes = hidden != connections->unusable.end();
            const char* const origin = one.is_requested() ? "request" : one.is_added ? "added" : "settings";
            add(one, kind_name(one.kind), one.address(), origin, clashes ? State::clash : State::ready,
                clashes ? hidden->why : "");
        }
        for (const connection::Unusable& one : connections->unusable)
            if (one.state != State::clash) add(one, one.kind, one.address, "request", one.state, one.why);
        return rows;
    };
    return {
        "sys.connections", query::RowsFrom::this_node,
        query::typed_columns("name TEXT, kind TEXT, address TEXT, origin TEXT, state TEXT, problem TEXT, author TEXT"),
        rows_now};
}

}  // namespace

std::vector<query::ServerTable> connector_tables(const Parts& parts) {
    std::vector<query::ServerTable> tables{status_table(parts, false),       status_table(parts, true),
                                           source_tables_table(parts),       source_topics_table(parts),
                                           source_groups_table(parts),       verifications_table(parts, false),
                                           verifications_table(parts, true), dead_letters_table(parts),
                                           refusals_table(parts, false),     refusals_table(parts, true)};
    for (query::ServerTable& table : tables)
        table = without_customers_values(parts, std::move(table));
    tables.push_back(connections_table(parts));
    return tables;
}

void register_connector_metrics(const Parts& parts) {
    using Read = std::optional<double> (*)(const ConnectorStatus&);
    using Sampled = std::optional<double>;
    const auto add = [&parts](bool of_sources, const std::string& name, const char* help, Read read) {
        const std::string noun = of_sources ? "source" : "sink";
        const bool is_counter = name.ends_with("_total");
        parts.metrics.on_scrape(concat("weir_", noun, '_', name), help, is_counter,
                                [=, with_lag = !is_counter && name != "up" && name != "dead_letters"] {
                                    std::vector<obs::Metrics::Sample> samples;
                                    for (const ConnectorStatus& one : statuses(parts, of_sources, with_lag))
                                        if (const Sampled value = read(one))
                                            samples.push_back({{{noun, one.definition.said.name}}, *value});
                                    return samples;
                                });
    };
    for (const bool of_sources : {false, true}) {
        add(of_sources, "up", "1 while the connector is running, paused or held; 0 while it is retrying or stopped.",
            [](const ConnectorStatus& s) { return Sampled(!apply::is_failing(s.progress.state)); });
        add(of_sources, "written_total", "Rows that the connector has written.",
            [](const ConnectorStatus& s) { return Sampled(s.progress.position.written); });
        add(of_sources, "refused_total", "Rows that were refused, and that the connector has skipped.",
            [](const ConnectorStatus& s) { return Sampled(s.progress.position.refused); });
        add(of_sources, "retries_total", "HTTP requests that met a passing error, such as a timeout, 429 or 503.",
            [](const ConnectorStatus& s) { return Sampled(s.progress.retries); });
        add(of_sources, "lag", "Events, changed rows or files that are waiting.",
            [](const ConnectorStatus& s) { return Sampled(s.lag); });
        add(of_sources, "lag_seconds", "Age of the oldest event that is waiting, or the time without progress.",
            [](const ConnectorStatus& s) {
                return s.lag_ms ? Sampled(static_cast<double>(*s.lag_ms) / 1000) : Sampled();
            });
    }
    parts.metrics.on_scrape(
        "weir_sinks_memory_bytes", "Memory in which sinks hold rows that are not written yet.", false,
        [memory = parts.memory] {
            return std::vector<obs::Metrics::Sample>{{{}, static_cast<double>(memory->held_bytes())}};
        });
    add(true, "retain_used_ratio",
        "How far the source is behind, as a share of the time for which MySQL keeps its binlog.",
        [](const ConnectorStatus& s) { return s.retain_used; });
    add(true, "slot_bytes", "WAL that PostgreSQL keeps for the source's replication slot.",
        [](const ConnectorStatus& s) { return Sampled(s.of_slot(s.progress.slot.bytes)); });
    add(true, "slot_limit_bytes", "PostgreSQL's max_wal_size, or half of its max_slot_wal_keep_size if that is less.",
        [](const ConnectorStatus& s) { return Sampled(s.of_slot(s.progress.slot.bytes_limit)); });
    add(true, "stopped_tables", "Tables or topics of a source that have stopped.",
        [](const ConnectorStatus& s) { return Sampled(s.stopped_tables); });
    add(true, "errors", "Errors after which the source has skipped data, and that nobody has accepted.",
        [](const ConnectorStatus& s) { return Sampled(s.errors); });
    add(true, "repeated_total", "Records that a source of RECORDS has skipped, because it had loaded them before.",
        [](const ConnectorStatus& s) { return Sampled(s.progress.repeated); });
    add(false, "nulled_total",
        "Values that a lossless sink has written as NULL, because they did not fit their columns.",
        [](const ConnectorStatus& s) { return Sampled(s.misfits()); });
    add(false, "dead_letters", "Rows that the target has refused, and that the sink keeps.",
        [](const ConnectorStatus& s) { return Sampled(s.dead_letters); });
    add(false, "held_bytes", "Expired events that stay on disk until a lossless sink has written them.",
        [](const ConnectorStatus& s) { return Sampled(s.held_bytes); });
    add(false, "held_limit_bytes", "The held bytes at which a lossless sink's stream refuses events.",
        [](const ConnectorStatus& s) { return Sampled(s.held_limit); });
    add(false, "held_rows", "Rows that KEEP has removed from the sink's view, and that wait for its sinks.",
        [](const ConnectorStatus& s) { return Sampled(s.held_rows); });
    add(false, "held_seconds", "How far the sink's backlog reaches back beyond the stream's RETAIN.",
        [](const ConnectorStatus& s) {
            return s.held_ms ? Sampled(static_cast<double>(*s.held_ms) / 1000) : Sampled();
        });
    add(false, "retain_used_ratio", "Share of the stream's MAX that the backlog has used; at 1, events are lost.",
        [](const ConnectorStatus& s) { return s.retain_used; });
}

}  // namespace weir::connect
