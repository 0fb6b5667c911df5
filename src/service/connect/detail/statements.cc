#include "connect/detail/statements.h"

#include "adapters/file_store.h"
#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "catalog/pasts.h"
#include "connect/detail/calls.h"
#include "connect/detail/circles.h"
#include "connect/detail/dead_letter.h"
#include "connect/detail/folder_levels.h"
#include "connect/detail/left_out.h"
#include "connect/detail/lossless.h"
#include "connect/detail/mirrors.h"
#include "connect/detail/model.h"
#include "connect/detail/mqtt_statements.h"
#include "connect/detail/renamed_columns.h"
#include "connect/detail/restored.h"
#include "connect/detail/runner.h"
#include "connect/detail/sink_keys.h"
#include "connect/detail/source_lists.h"
#include "connect/detail/topic_mirrors.h"
#include "connect/follow/file_names.h"
#include "connect/worker/mirrors/mirror_masks.h"
#include "definitions/archive_objects.h"
#include "os/bell.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "record/text_encoding.h"
#include "record/time.h"

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <iterator>
#include <utility>

namespace weir::connect {
namespace {

using connection::Kind;
using Change = sql::ChangeConnector;

constexpr std::chrono::seconds leader_patience{5};
constexpr std::chrono::milliseconds position_look_every{20};
constexpr std::int64_t position_wait_us_max = 25'000'000, failing_wait_us_max = 5'000'000;
constexpr std::int64_t target_wait_us_max = 3'000'000;
constexpr std::size_t former_ids_max = 100;

Error invalid_connector(std::string why) {
    return {Errc::invalid_argument, std::move(why)};
}

bool has_files(Kind kind) {
    return kind == Kind::s3 || kind == Kind::folder || kind == Kind::iceberg;
}

Status check_catalog_target(const Change& said) {
    if (said.format != "iceberg")
        return invalid_connector(concat("a sink into the catalog ", said.connection, " needs FORMAT ICEBERG"));
    if (said.target.find('.') != std::string::npos && concat('.', said.target, '.').find("..") == std::string::npos)
        return {};
    return invalid_connector(
        concat("a table of a catalog needs its namespace, such as ", said.connection, "('shop.orders')"));
}

// ENCODING and EACH.
Status check_text_clauses(const Change& said, bool reads_files) {
    if (!said.each.empty() && (!reads_files || (!said.format.empty() && said.format != "ndjson")))
        return invalid_connector("EACH is only for a source of JSON files");
    if (said.encoding.empty()) return {};
    if (!reads_files || said.format == "parquet" || said.format == "xlsx" || said.format == "records")
        return invalid_connector("ENCODING is only for a source of text files, and not for PARQUET, XLSX or RECORDS");
    const auto encoding = record::parse_text_encoding(said.encoding);
    if (said.follows && encoding && record::is_utf16(*encoding))
        return invalid_connector("files in UTF-16 cannot be followed. Have them written in UTF-8, or omit FOLLOW");
    return {};
}

Status check_endpoint(const Change& said, Kind kind) {
    const std::string of_kind = concat("the connection ", said.connection, " (", connection::kind_name(kind), ")");
    const auto is_format = [&said](std::initializer_list<std::string_view> formats) {
        return said.format.empty() || std::ranges::count(formats, said.format) > 0;
    };
    if (kind == Kind::smtp) return invalid_connector(of_kind + " is a mail server, which only alerts can use");
    if (kind == Kind::mqtt && !said.is_source)
        return invalid_connector(of_kind + " is an MQTT broker, which only sources can use");
    const std::optional<SourceKind> source = said.is_source ? source_kind_of(said, kind) : std::nullopt;
    const SourceTraits traits = source ? traits_of(*source) : SourceTraits();
    if (said.is_source && !source)
        return invalid_connector(of_kind + " cannot be a source: sources read files, Kafka, MQTT, PostgreSQL or MySQL");
    if (!said.is_source && kind == Kind::mysql) return invalid_connector(of_kind + " can only be read by a source");
    if (!said.publication.empty() && !traits.has_slot && traits.has_tables)
        return invalid_connector("only a source of PostgreSQL has PUBLICATION");
    if (said.with_groups && (kind != Kind::kafka || said.tables.empty()))
        return invalid_connector("WITH GROUPS is only for a source of Kafka without INTO, which keeps the offsets");
    if (traits.needs_into && !said.tables.empty())
        return invalid_connector("a source of " + of_kind + " reads one target, and needs INTO and a stream");
    if (said.is_source && !traits.has_tables &&
        (!said.publication.empty() || said.stops_on_error || said.continues_on_error || said.copies_replaced))
        return invalid_connector(
            "only a source of PostgreSQL has PUBLICATION, and only one of a database has ON ERROR or ON REPLACE");
    if (said.is_source && said.ttl_ms != 0 && !traits.remembers_files)
        return invalid_connector("REMEMBER is only for a source of files, without FOLLOW");
    TRY(check_text_clauses(said, has_files(kind)));
    if (said.follows && kind != Kind::folder)
        return invalid_connector("FOLLOW is only for files in a folder, and " + of_kind + " has none");
    if (kind == Kind::webhook && !said.target.empty())
        return invalid_connector("a webhook has no target, because its whole URL is in the settings: write INTO " +
                                 said.connection);
    const auto is_no_target = [](const std::string& text) {
        return text.empty() || text.find('\0') != std::string::npos || !record::is_utf8(text);
    };
    if (!said.publication.empty() && is_no_target(said.publication))
        return invalid_connector("the name of the publication must be UTF-8");
    if (kind != Kind::webhook && (said.tables.empty() ? is_no_target(said.target)
                                                      : std::ranges::any_of(said.tables, is_no_target) ||
                                                            std::ranges::any_of(said.excepted, is_no_target)))
        return invalid_connector(concat(of_kind, " needs a target, such as ", said.connection, "('orders')"));
    if (kind == Kind::mqtt) TRY(check_mqtt_clauses(said));
    if (kind == Kind::iceberg) return check_catalog_target(said);
    if (kind == Kind::clickhouse)
        return said.format.empty() && said.every_ms <= clickhouse_every_ms_max
                   ? Status()
                   : invalid_connector("a sink to ClickHouse has no FORMAT, and its EVERY is at most 30s");
    if (kind == Kind::kafka && !said.is_source && said.format == "records" && said.every_ms == 0) return {};
    if (!has_files(kind))
        return said.format.empty() && said.every_ms == 0 ? Status()
                                                         : invalid_connector("FORMAT and EVERY are only for files");
    if (said.is_source && !is_format({"ndjson", "csv", "combined", "raw", "parquet", "xlsx", "records"}))
        return invalid_connector("a source reads the formats NDJSON, CSV, COMBINED, RAW, PARQUET, XLSX and RECORDS");
    if (said.follows && (said.format == "parquet" || said.format == "xlsx" || said.format == "records"))
        return invalid_connector("FOLLOW is for text that grows, and not for PARQUET or XLSX files, or for RECORDS");
    if (!said.is_source && !is_format({"parquet", "ndjson", "iceberg", "records"}))
        return invalid_connector("a sink writes the formats PARQUET, NDJSON, ICEBERG and RECORDS");
    if (said.follows && said.from != Change::From::unsaid)
        return invalid_connector("a source with FOLLOW has no FROM: it reads every line that it has not read before");
    return adapters::check_path(said.target);
}

Status check_redis_clauses(Kind kind, const Definition& sink) {
    if (kind != Kind::redis && !sink.said.is_source && (sink.said.max_length > 0 || sink.said.ttl_ms > 0))
        return invalid_connector("MAXLEN and TTL are only for Redis");
    if (!sink.is_keyed || sink.said.max_length == 0) return {};
    return invalid_connector("KEY and MAXLEN are only for streams, and " + sink.said.relation +
                             " is written as one row for each of its own keys");
}

// KEY, MAXLEN and TTL. The key gets the names that the stream has for its columns.
Status bind_sink_clauses(Kind kind, const std::vector<std::string>& columns, Definition& definition) {
    Change& said = definition.said;
    TRY(check_redis_clauses(kind, definition));
    if (!said.key.empty() && kind != Kind::postgresql && kind != Kind::mongodb)
        return invalid_connector(
            definition.is_keyed
                ? concat("KEY is only for streams. Leave it out, because ", said.relation, " has its own key")
                : concat("KEY is only for PostgreSQL and MongoDB. For one row for each key, write a table instead. "
                         "CREATE TABLE name FROM TOPIC ",
                         said.relation,
                         " makes one that has the last record of each record key, and follows tombstones"));
    if (said.deletes_on_tombstone && said.key.empty())
        return invalid_connector("DELETE ON TOMBSTONE needs KEY, which names the row that a tombstone deletes");
    if (definition.is_keyed && !said.key.empty())
        return invalid_connector("KEY and MAXLEN are only for streams, and " + said.relation +
                                 " is written as one row for each of its own keys");
    for (std::string& name : said.key) {
        const auto column = std::ranges::find(columns, lower_ascii(name), lower_ascii);
        if (column == columns.end()) return invalid_connector(concat("KEY: ", said.relation, " has no column ", name));
        name = *column;
        if (std::ranges::count(said.key, name) > 1) return invalid_connector("KEY names " + name + " twice");
    }
    return {};
}

// For a sink that writes changing rows to files.
Status bind_replaced_files(Definition& definition) {
    if (definition.said.from == Change::From::now || definition.said.from == Change::From::time)
        return invalid_connector(concat("the Iceberg table gets all rows of ", definition.said.relation,
                                        ", so this sink can only start FROM BEGINNING"));
    definition.replaces_files = true;
    return {};
}

// A source of files stores FROM NOW as a time just before now, because a bucket rounds its times to seconds.
void bind_first_file(const Parts& parts, Change& said) {
    if (said.from != Change::From::now) return;
    said.from = Change::From::time;
    said.from_ms = (parts.clock.wall_ms() / 1000 - 1) * 1000;
}

Status check_files(const Change& source, std::vector<std::string>& warnings) {
    if (source.format == "records")
        warnings.emplace_back(
            "DELETE does not reach these files, so they can bring back a person who was erased. Repeat such "
            "deletions when the source has no lag");
    const std::optional<DayRange> days = day_range_in(source.target);
    if (!days) return {};
    if (days->last < days->first)
        return invalid_connector(
            concat("the range of days ends before it begins: write {", days->last, "..", days->first, '}'));
    return {};
}

// RESUME SOURCE ... FROM for a source of files. It stays in its epoch, because its position says which files it has
// read.
Status move_first_file(const Parts& parts, std::int64_t before_ms, Definition& source,
                       std::vector<std::string>& warnings) {
    bind_first_file(parts, source.said);
    const std::int64_t forgotten_ms =
        decode_progress(find_state(*parts.catalog.snapshot()->objects, source.id, progress_part).text)
            .forgotten_before_ms;
    if (source.said.from_ms < std::min(before_ms, forgotten_ms))
        warnings.push_back(concat("source ", source.said.name, " still leaves out the files from before ",
                                  record::format_rfc3339(forgotten_ms),
                                  ", because after REMEMBER it cannot tell which of them it has read. Load those that "
                                  "you need with `weir produce`, or with a second source"));
    return {};
}

Status check_view_sink(apply::FlowType type, Kind kind, const Definition& sink) {
    switch (type) {
        case apply::FlowType::refreshed_view:
            return sink.check_whole_results(kind);
        case apply::FlowType::aggregation:
        case apply::FlowType::row_view:  // the sink follows their changed rows
        case apply::FlowType::derived_stream:
        case apply::FlowType::waiting_stream:
        case apply::FlowType::change_stream:
        case apply::FlowType::declared_table:
        case apply::FlowType::derived_table:
            break;  // the sink reads these as streams
    }
    return {};
}

// Asks the other system what the source will read, and creates what it fills.
Status prepare_source(const Parts& parts, const AskWorker& ask, Kind kind, Definition& source,
                      std::vector<std::string>& warnings) {
    if (source.mirrors_mysql != (kind == Kind::mysql))
        return invalid_connector(concat("the connection ", source.said.connection,
                                        " now leads to another kind of system. Drop the source and create it again"));
    switch (source_kind_of(source.said, kind).value()) {
        case SourceKind::postgres:
        case SourceKind::mysql:
            warnings = TRY(prepare_table_source(parts, ask, source));
            break;
        case SourceKind::kafka_topics:
            warnings = TRY(prepare_topic_mirror(parts, ask, source));
            break;
        case SourceKind::mqtt:
            warnings = TRY(prepare_mqtt_source(parts, source));
            break;
        case SourceKind::files:
        case SourceKind::followed_files:
        case SourceKind::kafka_records:
            break;
    }
    return {};
}

// Begins an epoch, with the relation as it is now.
Status bind_relation(const Parts& parts, const AskWorker& ask, Kind kind, Definition& definition,
                     std::vector<std::string>& warnings) {
    Change& said = definition.said;
    if (said.is_source) TRY(prepare_source(parts, ask, kind, definition, warnings));
    shard::Handle& home = parts.catalog.home();
    definition.index = TRY(home.read_index(leader_patience)).value;
    definition.log = current_log(home.logs());
    definition.log_ends.clear();
    definition.resumed_at.clear();
    definition.epoch = catalog::random_id();
    if (undone_until(*parts.catalog.snapshot(), definition) && definition.former_ids.size() < former_ids_max)
        definition.former_ids.push_back(definition.relation_id);
    if (!definition.has_into()) return {};
    std::vector<std::string> columns;
    std::vector<std::uint32_t> numbers;
    const std::uint64_t relation_before = definition.relation_id;
    const bool is_iceberg = definition.file_format() == adapters::FileFormat::iceberg;
    const bool has_replaced_files = std::exchange(definition.replaces_files, false);
    const auto present = parts.catalog.snapshot();
    if (const auto* stream = present->streams.find(said.relation)) {
        said.relation = stream->name;
        TRY(check_lossless_stream(definition, stream->value.get()));
        definition.relation_id = stream->value->id.packed();
        definition.is_keyed = stream->value->is_table() && !said.is_source;
        if (said.is_source && stream->value->is_derived) return apply::takes_no_events(*stream->value);
        if (said.is_source && !definition.has_tables()) TRY(catalog::check_not_mirror(parts.catalog, *stream->value));
        if (definition.is_keyed && has_files(kind) && !is_iceberg)
            return invalid_connector("rows in files cannot change, so the table " + stream->name +
                                     " needs FORMAT ICEBERG");
        if (definition.is_keyed && said.format == "records")
            return invalid_connector("FORMAT RECORDS is for streams, and " + stream->name + " is a table");
        if (definition.is_keyed && is_iceberg) TRY(bind_replaced_files(definition));
        for (const record::Column& column : stream->value->schema.columns) {
            columns.push_back(column.name);
            numbers.push_back(column.number);
        }
    } else if (const auto* view = present->views.find(said.relation); view != nullptr && !said.is_source) {
        TRY(check_lossless_stream(definition, nullptr));
        if (definition.file_format() == adapters::FileFormat::records)
            return invalid_connector("FORMAT RECORDS is for streams, and " + view->name +
                                     (has_files(kind) ? " is a view: use NDJSON" : " is a view"));
        const sql::CreateView create = TRY(sql::stored_view(view->value->statement));
        const bool replaces_files = is_iceberg && (has_replaced_files || !check_view_for_files(create, false));
        if (has_files(kind)) TRY(check_view_for_files(create, replaces_files));
        if (replaces_files) TRY(bind_replaced_files(definition));
        said.relation = view->name;
        TRY(check_view_sink(view->value->type, kind, definition));
        definition.relation_id = view->value->id.packed();
        definition.is_keyed = true;
        for (const sql::ViewItem& item : create.items)
            columns.push_back(item.name);
    } else {
        return catalog::no_stream(*present, said.relation);
    }
    // The KEY of a sink that goes on with its stream has the names that the columns had at first.
    if (definition.relation_id != relation_before) {
        TRY(bind_sink_clauses(kind, columns, definition));
        TRY(check_sink_key(*present, definition));
        TRY(bind_folder_levels(*present, kind, columns, definition));
    }
    if (definition.columns.empty()) {
        definition.columns = std::move(columns);
        definition.numbers = std::move(numbers);
    } else if (definition.relation_id != relation_before) {
        definition.numbers.assign(definition.columns.size(), 0);
    }
    return {};
}

Result<Kind> kind_of_endpoint(const Parts& parts, const Change& said) {
    const Kind kind = TRY(parts.connections()->named(said.connection)).kind;
    TRY(check_not_archive(parts, said.connection));
    TRY(check_endpoint(said, kind));
    return kind;
}

Status check_on_migration(const Parts& parts, bool has_tables, const Change& said) {
    const auto present = parts.catalog.snapshot();
    const record::StreamPtr filled = present->stream(present->declared_name(said.relation));
    if (!said.copies_migrated || (has_tables && filled != nullptr && !filled->is_table())) return {};
    return invalid_connector(
        "ON MIGRATION is for a source of PostgreSQL with INTO a stream. A mirror is always copied when it needs that");
}

// A stream may have years of events, and a request cannot be taken back.
Status check_first_request(const Parts& parts, const Definition& sink) {
    if (sink.is_keyed || sink.said.from != Change::From::unsaid) return {};
    const catalog::Pasts pasts =
        TRY(catalog::read_pasts(parts.is_trial ? *parts.running : parts.catalog.home(), parts.clock));
    const apply::Past past = catalog::find_in(pasts)(ObjectId::from_packed(sink.relation_id));
    if (past.start_offsets == past.end_offsets) return {};
    return invalid_connector(concat(sink.said.relation, " already has events, so say which of them sink ",
                                    sink.said.name,
                                    " sends: add FROM NOW for none, FROM BEGINNING for all, or FROM 'time' for those "
                                    "that have arrived since then"));
}

Result<Definition> new_definition(const Parts& parts, const AskWorker& ask, const Change& said,
                                  std::vector<std::string>& warnings) {
    const Kind kind = TRY(kind_of_endpoint(parts, said));
    TRY(check_on_migration(parts, said.is_source && traits_of(source_kind_of(said, kind).value()).has_tables, said));
    if (said.is_source && has_files(kind)) TRY(check_files(said, warnings));
    Definition definition;
    definition.said = said;
    definition.mirrors_mysql = kind == Kind::mysql;
    // Tools for online schema changes swap tables, so a MySQL source copies a replaced table by default.
    if (definition.mirrors_mysql) definition.said.copies_replaced = said.copies_replaced.value_or(true);
    definition.said.held_bytes_max = std::max<std::int64_t>(said.held_bytes_max, 0);
    TRY(check_lossless_clauses(definition, has_files(kind)));
    if (said.is_source && has_files(kind) && said.from != Change::From::unsaid) bind_first_file(parts, definition.said);
    definition.id = catalog::random_id();
    definition.created_in = parts.catalog.snapshot()->format;
    if (has_files(kind) && !said.is_source && said.every_ms == 0)
        definition.said.every_ms = said.is_lossless ? lossless_every_ms_default : every_ms_default;
    TRY(bind_relation(parts, ask, kind, definition, warnings));
    if (definition.makes_calls()) TRY(bind_call_clauses(parts, kind, definition));
    TRY(check_call_limits(definition, kind));
    if (!said.is_source && kind == Kind::webhook) TRY(check_first_request(parts, definition));
    if (said.is_source || kind == Kind::webhook) return definition;
    if (kind == Kind::postgresql) TRY(adapters::check_postgres_names(said.target, definition.columns));
    definition.checks_target = !said.overwrites;
    for (const Definition& other : definitions_in(*parts.catalog.snapshot()->objects)) {
        if (other.said.is_source || other.said.connection != said.connection || other.said.target != said.target)
            continue;
        if (other.is_keyed || definition.is_keyed || !other.said.key.empty() || !said.key.empty())
            return make_error(
                Errc::conflict, "sink ", other.said.name,
                " writes to that target already, and a sink of a view or table, or one with KEY, needs one of its own");
        TRY(check_same_folders(definition, other));
    }
    return definition;
}

// Returns the warning for a new sink that would keep the rows of deleted keys, if it is one.
std::vector<std::string> warnings_of_tombstones(const Parts& parts, const Change& said) {
    const record::StreamPtr stream = parts.catalog.snapshot()->stream(said.relation);
    const Result<Kind> kind = kind_of_endpoint(parts, said);
    if (said.is_source || !said.key.empty() || stream == nullptr || !stream->schema.needs_keys() || !kind ||
        (kind.value() != Kind::postgresql && kind.value() != Kind::mongodb))
        return {};
    return {concat(stream->name, " is compacted, and a tombstone will become a row of NULLs in ", said.target,
                   ". To delete the row of its key instead, create the sink with KEY (...)")};
}

// Returns a warning for each DECIMAL without a scale, if the new sink's target must give it one. Errors:
// invalid_argument, for files, which have few places, unless they also keep the whole event.
Result<std::vector<std::string>> check_rounding(const Parts& parts, const Definition& definition) {
    const record::StreamPtr relation = parts.catalog.snapshot()->source(definition.said.relation);
    const Result<Kind> kind = kind_of_endpoint(parts, definition.said);
    if (definition.said.is_source || relation == nullptr || !kind) return std::vector<std::string>();
    const bool is_clickhouse = kind.value() == Kind::clickhouse;
    if (!is_clickhouse && (!has_files(kind.value()) || !definition.traits(kind.value()).reads_columns))
        return std::vector<std::string>();
    constexpr int clickhouse_digits_max = 76;
    std::vector<std::string> warnings, selected;
    for (const record::Column& column : relation->schema.columns) {
        const record::DecimalType type{column.precision, column.scale};
        std::string& item = selected.emplace_back(sql::quoted_if_needed(column.name));
        if (!column.is_exact() || type.scale != record::DecimalType::no_scale) continue;
        const int places = is_clickhouse ? adapters::clickhouse_places_max : int{type.in_files().scale};
        const int digits = is_clickhouse ? clickhouse_digits_max : int{type.in_files().precision};
        item = concat("CAST(", item, " AS DECIMAL(", digits, ", ", places, ")) AS ", item);
        warnings.push_back(concat("column ", column.name, " is a DECIMAL without a scale in ", relation->name, ", and ",
                                  is_clickhouse ? "ClickHouse needs" : "files need", " one, so its ",
                                  "values are rounded to ", places, " places there. A row with more than ",
                                  digits - places, " digits before the point ",
                                  definition.said.is_lossless ? "gets NULL there" : "is refused",
                                  ". To keep more, give it a scale or make it TEXT"));
    }
    if (warnings.empty() || is_clickhouse || definition.said.is_lossless ||
        definition.created_in < since::sinks_refuse_losses)
        return warnings;
    std::erase(selected, "_deleted");
    return make_error(Errc::invalid_argument, relation->name,
                      " has a DECIMAL without a scale, which files would round. Give it a scale, or make it TEXT. Or "
                      "let the sink read a derived stream or materialized view of SELECT ",
                      join_with(selected, ", "), " FROM ", sql::quoted_if_needed(relation->name));
}

// Returns a warning if a new connector would lose a part of a record: one that its stream's columns read and its files
// have no place for, or the partition of a topic that has come from Kafka.
std::vector<std::string> warnings_of_record_parts(const Parts& parts, const Definition& definition) {
    const Change& said = definition.said;
    const record::StreamPtr stream = parts.catalog.snapshot()->stream(said.relation);
    const Result<Kind> kind = kind_of_endpoint(parts, said);
    const adapters::FileFormat format = definition.file_format();
    if (stream != nullptr && kind && kind.value() == Kind::kafka && !said.is_source && said.format.empty() &&
        stream->schema.partitions > 1 && catalog::find_topic_mark(*parts.catalog.snapshot(), stream->name))
        return {concat("this sink partitions by key as Java's producer does, so a key of ", stream->name,
                       " may get another partition than it had in Kafka, where its tombstone deletes nothing. FORMAT "
                       "RECORDS keeps each record's partition")};
    if (stream == nullptr || !kind || !has_files(kind.value()) ||
        (said.is_source ? format == adapters::FileFormat::records : format != adapters::FileFormat::ndjson))
        return {};
    std::string names;
    for (const record::Column& column : stream->schema.columns)
        if (column.source == record::ColumnSource::key || column.source == record::ColumnSource::header)
            append_all(names, names.empty() ? "" : ", ", column.name);
    if (names.empty()) return {};
    return {concat("these files have no keys, headers or timestamps of records, so ",
                   said.is_source ? "the stream gets no value for " : "they will lack ", names,
                   ". FORMAT RECORDS writes whole records, and reads them back")};
}

// Returns a warning if a sink that takes the place of this one would write its rows a second time.
std::vector<std::string> warnings_of_drop(const apply::ObjectMap& objects, const Definition& sink) {
    if (sink.has_topics()) return warnings_of_unfinished_move(objects, sink);
    if (sink.said.is_source || sink.is_keyed || !sink.said.key.empty() || sink.makes_calls()) return {};
    if (decode_progress(find_state(objects, sink.id, progress_part).text).position.written == 0) return {};
    return {concat("the target keeps what sink ", sink.said.name,
                   " has written. A new sink writes all stored events of ", sink.said.relation,
                   " again, unless it has FROM NOW or FROM 'time'")};
}

// ALTER SINK ... SET.
Status alter_sink(const Parts& parts, const Change& statement, Definition& sink) {
    alter_call_limits(statement.call, sink);
    for (const auto setting : {&Change::every_ms, &Change::max_length, &Change::ttl_ms})
        if (statement.*setting > 0) sink.said.*setting = statement.*setting;
    if (statement.held_bytes_max != 0) sink.said.held_bytes_max = std::max<std::int64_t>(statement.held_bytes_max, 0);
    const Kind kind = TRY(kind_of_endpoint(parts, sink.said));
    TRY(check_lossless_clauses(sink, has_files(kind)));
    TRY(check_call_limits(sink, kind));
    return check_redis_clauses(kind, sink);
}

bool can_verify_source(const Parts& parts, const Definition& source, Kind kind) {
    const record::StreamPtr filled = parts.catalog.snapshot()->stream(source.said.relation);
    switch (source.source_kind(kind)) {
        case SourceKind::postgres:
        case SourceKind::mysql:
            return filled == nullptr || filled->is_table();
        case SourceKind::kafka_topics:
            return true;
        case SourceKind::files:
        case SourceKind::followed_files:
        case SourceKind::kafka_records:
        case SourceKind::mqtt:
            break;
    }
    return false;
}

// The definition stays as it is, because a new run of a view's sink would write over the differences.
Result<catalog::Changed> request_verification(const Parts& parts, const Definition& definition) {
    const Kind kind = TRY(kind_of_endpoint(parts, definition.said));
    if (definition.said.is_source && !can_verify_source(parts, definition, kind))
        return invalid_connector("only a source that mirrors tables of a database or topics of Kafka can be verified");
    if (!definition.said.is_source && !adapters::traits_of(kind, definition.file_format()).can_verify() &&
        !definition.said.is_lossless)
        return invalid_connector(
            "only sinks to PostgreSQL, MongoDB, Redis, ClickHouse and Iceberg can be verified, and those with "
            "LOSSLESS");
    if (definition.is_paused)
        return make_error(Errc::conflict, definition.noun(), ' ', definition.said.name, " is paused; resume it first");
    const std::string name = state_name(definition.id, request_part);
    const std::int64_t number = find_object(*parts.catalog.snapshot()->objects, state_kind, name).revision + 1;
    return put_revised(parts.catalog, state_kind, name, {number, definition.id, std::to_string(number)});
}

// The definition stays as it is, so the run goes on, and a source that has stopped is not resumed.
Result<catalog::Changed> accept_errors(const Parts& parts, const Definition& source) {
    const auto objects = parts.catalog.snapshot()->objects;
    std::int64_t last = last_error_number(decode_refusals(find_state(*objects, source.id, errors_part).text));
    for (const SourceTable& table : tables_of(*objects, source)) {  // such a source does not number its refusals
        last = std::max(last, last_mask_warning_ms(table.masks));
        for (const auto& [column, ms] : table.refused_ms)
            last = std::max(last, ms);
    }
    return put_revised(parts.catalog, state_kind, state_name(source.id, accepted_part),
                       {find_state(*objects, source.id, accepted_part).revision + 1, source.id, std::to_string(last)});
}

// ALTER SOURCE ... REMEMBER or ENCODING.
Status alter_file_source(const Parts& parts, const Change& statement, Definition& source) {
    if (!statement.tables.empty() || !statement.excepted.empty() || !statement.dropped_tables.empty() ||
        !statement.dropped_exceptions.empty() || !statement.kept_columns.empty() || statement.copies_replaced ||
        statement.copies_migrated)
        return invalid_connector("REMEMBER and ENCODING are for a source of files, and the other actions are not");
    if (statement.ttl_ms != 0) source.said.ttl_ms = statement.ttl_ms;
    if (!statement.encoding.empty()) source.said.encoding = statement.encoding;
    TRY(kind_of_endpoint(parts, source.said));
    source.said.ttl_ms = std::max<std::int64_t>(source.said.ttl_ms, 0);
    return {};
}

// RESEND or DISCARD MISSING EVENTS.
Status request_missing(const Parts& parts, const Change& statement, Definition& sink) {
    const bool finds_missing = sink.traits(TRY(kind_of_endpoint(parts, sink.said))).finds_missing;
    if (sink.has_lossless_parquet())
        TRY(require_format(parts.catalog.snapshot()->format, since::repaired_files, "MISSING EVENTS for files"));
    else if (sink.is_keyed || !sink.said.key.empty() || !finds_missing)
        return invalid_connector(
            concat("MISSING EVENTS is for a stream's sink without KEY, into PostgreSQL, ClickHouse or "
                   "Iceberg, and for a lossless sink of Parquet. To write all rows again: RESUME SINK ",
                   sql::quoted_if_needed(sink.said.name), " FROM BEGINNING"));
    sink.missing_revision = sink.revision + 1;
    sink.resends_missing = statement.verb == Change::Verb::resend;
    return {};
}

// Returns warnings.
Result<std::vector<std::string>> alter_source(const Parts& parts, const AskWorker& ask, const Change& statement,
                                              Definition& source) {
    const bool changes_lists = !statement.tables.empty() || !statement.excepted.empty() ||
                               !statement.dropped_tables.empty() || !statement.dropped_exceptions.empty();
    if (!source.has_tables() || (changes_lists && source.has_into()))
        return invalid_connector(
            "only a source of PostgreSQL or MySQL without INTO has a list of tables: create another source");
    if (statement.copies_replaced) source.said.copies_replaced = statement.copies_replaced;
    if (statement.copies_migrated) source.said.copies_migrated = statement.copies_migrated;
    TRY(check_on_migration(parts, source.has_tables(), source.said));
    for (const auto& [mirror, column] : statement.kept_columns)
        TRY(keep_renamed_column(*parts.catalog.snapshot(), mirror, column, source));
    if (!changes_lists) return std::vector<std::string>();
    std::vector<std::string> gained = TRY(alter_lists(source.said, statement));
    TRY(kind_of_endpoint(parts, source.said));
    std::erase_if(source.added_tables, [&source](const FoundTable& table) {
        return !covers_table(source.said.tables, table.target) || covers_table(source.said.excepted, table.target);
    });
    if (gained.empty()) return std::vector<std::string>();
    Definition probe = source;
    probe.said.tables = std::move(gained);
    probe.said.overwrites = statement.overwrites;
    return prepare_added_tables(parts, ask, probe, source);
}

// RESUME SINK without FROM, for a stream that an undo has brought back.
Status resume_after_undo(const Parts& parts, const AskWorker& ask, LogIndex restored, Definition& sink,
                         std::vector<std::string>& warnings) {
    const Definition before = sink;
    if (waits_after_restore(parts, sink)) sink.run_base = run_base_after_restore(parts);
    sink.missing_revision = 0;
    TRY(bind_relation(parts, ask, TRY(kind_of_endpoint(parts, sink.said)), sink, warnings));
    continue_after_undo(*parts.catalog.snapshot()->objects, before, restored, sink);
    return {};
}

// Opens the stream of answers for a sink that is to run. One that starts in the past may repeat the calls of another.
Status prepare_calls(const Parts& parts, const Change& statement, Definition& sink,
                     std::vector<std::string>& warnings) {
    const bool is_new = statement.verb == Change::Verb::create;
    if (!is_new && statement.verb != Change::Verb::resume) return {};
    const bool had_stream = parts.catalog.snapshot()->streams.find(sink.said.call.stream) != nullptr;
    TRY(open_answer_stream(parts, sink));
    if (had_stream && statement.from != Change::From::now && (is_new || statement.from != Change::From::unsaid))
        warnings.push_back(concat("if an event already has an answer in ", sink.said.call.stream,
                                  ", it is called again and gets a second one. FROM NOW leaves earlier events out"));
    return {};
}

// Two first sources that are created at once both name a slot of their own, so the later one moves to the other's.
Status join_earlier_slot(const Parts& parts, const AskWorker& ask, Definition& source) {
    const auto present = parts.catalog.snapshot();
    const std::string slot = source.shares_slot ? slot_of_earlier_source(*present->objects, source) : "";
    if (slot.empty() || parts.is_trial) return {};
    const Definition first = source;
    source.slot = slot;
    source.epoch = catalog::random_id();
    source.revision++;
    TRY(put_revised(parts.catalog, definition_kind, source.said.name,
                    {source.revision, source.id, encode_definition(source)}));
    return release_slot(parts, ask, first);
}

// FROM NOW means the moment of the answer, so that waits until the source's first run has stored its position.
// Errors: conflict, if a PostgreSQL source has none in time. A Kafka source can be created while its brokers are down.
Status await_position(const Parts& parts, const Definition& definition) {
    const std::int64_t began_us = parts.clock.monotonic_us();
    for (os::Bell nobody;; nobody.wait_for(position_look_every)) {
        const auto objects = parts.catalog.snapshot()->objects;
        if (find_object(*objects, definition_kind, definition.said.name).revision != definition.revision) return {};
        Progress progress = decode_progress(find_state(*objects, definition.id, progress_part).text);
        if (progress.epoch != definition.epoch) progress = {};
        if (progress.slot.lsn != 0 || !progress.offsets.empty()) return {};
        const std::int64_t wait_us = progress.error.empty() ? position_wait_us_max : failing_wait_us_max;
        if (progress.state != ConnectorState::stopped && parts.clock.monotonic_us() - began_us < wait_us) continue;
        if (!definition.has_tables()) return {};
        return make_error(Errc::conflict, "source ", definition.said.name, " exists, but has not started yet: ",
                          progress.error.empty() ? "PostgreSQL waits for its open transactions to end" : progress.error,
                          ". It gets only the changes that are made once sys.sources shows it as running");
    }
}

// A sink fixes its start in its first run, and can count missed events only from then on. So PAUSE waits for that run.
std::vector<std::string> await_start(const Parts& parts, const Definition& sink) {
    constexpr std::int64_t start_wait_us_max = 10'000'000;
    const record::StreamPtr stream = parts.catalog.snapshot()->stream(sink.said.relation);
    if (sink.is_keyed || stream == nullptr || stream->id.packed() != sink.relation_id) return {};
    const std::int64_t until_us = parts.clock.monotonic_us() + start_wait_us_max;
    for (os::Bell nobody; parts.clock.monotonic_us() < until_us; nobody.wait_for(position_look_every)) {
        const Progress progress =
            decode_progress(find_state(*parts.catalog.snapshot()->objects, sink.id, progress_part).text);
        if (progress.epoch != sink.epoch) continue;
        if (progress.start) return {};
        if (!progress.error.empty()) break;
    }
    return {concat("sink ", sink.said.name, " has not started yet, so it will not report events that ", stream->name,
                   " loses during the pause. To have them reported, resume it, and pause it when SHOW SINKS has a lag "
                   "for it")};
}

// Waits briefly until a new sink has read its target, and returns what it has to say. A target that is down says
// nothing.
std::vector<std::string> warnings_of_target(const Parts& parts, const Definition& sink) {
    if (sink.has_topics()) return await_topics(parts, sink);
    if (sink.has_session()) return await_subscription(parts, sink);
    const Result<Kind> kind = kind_of_endpoint(parts, sink.said);
    if (sink.said.is_source || !kind || !sink.traits(kind.value()).can_verify()) return {};
    const std::int64_t until_us = parts.clock.monotonic_us() + target_wait_us_max;
    for (os::Bell nobody; parts.clock.monotonic_us() < until_us; nobody.wait_for(position_look_every)) {
        const Progress progress =
            decode_progress(find_state(*parts.catalog.snapshot()->objects, sink.id, progress_part).text);
        if (progress.state == ConnectorState::stopped)
            return {concat("sink ", sink.said.name, " was created, but has stopped: ", progress.error)};
        if (!progress.warning.empty()) return {progress.warning};
        if (progress.has_begun || !progress.error.empty()) break;
    }
    return {};
}

}  // namespace

Status check_view_for_files(const sql::CreateView& view, bool replaces_files) {
    if (replaces_files && view.keep_ms < 0) return {};
    if (replaces_files)
        return invalid_connector(concat("the Iceberg table would lose the rows that KEEP removes from ", view.name,
                                        ". Use a view without KEEP, or append final windows: TUMBLE or HOP with EMIT "
                                        "FINAL, and without LATENESS"));
    const bool has_order = view.window.kind == sql::WindowKind::tumble || view.window.kind == sql::WindowKind::hop;
    if (has_order && view.emit == sql::EmitMode::final_only && view.lateness_ms == 0) return {};
    return invalid_connector("rows in files cannot change, so " + view.name +
                             " must be a view over TUMBLE or HOP with EMIT FINAL, and without LATENESS. FORMAT ICEBERG "
                             "also takes rows that change");
}

Result<catalog::Changed> change_connector(const Parts& parts, const AskWorker& ask, const Change& statement) {
    TRY(parts.catalog.home().catch_up(leader_patience));
    const auto catalog = parts.catalog.snapshot();
    if (!statement.encoding.empty() || !statement.each.empty())
        TRY(require_format(catalog->format, since::source_encoding_and_each, "a source's ENCODING or EACH"));
    const bool is_held = apply::is_held(*catalog->objects);
    if (is_held &&
        ((statement.is_source && statement.from == Change::From::now) || statement.verb == Change::Verb::verify))
        return Error{Errc::conflict,
                     "this needs a running sink or source, and the shard is on hold after a restore: run `weir archive "
                     "resume` first"};
    const Revised present = find_object(*catalog->objects, definition_kind, statement.name);
    Definition definition = decode_definition(present.text);
    const bool exists = present.revision > 0 && definition.said.is_source == statement.is_source;
    std::vector<std::string> warnings;
    const std::vector<std::string> given_up =
        exists ? warnings_of_given_up(parts, statement, definition) : std::vector<std::string>();
    if (statement.verb == Change::Verb::create) {
        if (exists && statement.is_optional) return catalog::Changed{};
        if (present.revision > 0)
            return make_error(Errc::already_exists, definition.noun(), ' ', statement.name, " already exists");
        definition = TRY(new_definition(parts, ask, statement, warnings));
        for (std::string& warning : TRY(check_rounding(parts, definition)))
            warnings.push_back(std::move(warning));
    } else if (!exists) {
        if (statement.is_optional) return catalog::Changed{};
        return make_error(Errc::not_found, "there is no ", statement.is_source ? "source" : "sink", " named ",
                          statement.name);
    } else if (statement.verb == Change::Verb::alter && !statement.is_source) {
        TRY(alter_sink(parts, statement, definition));
    } else if (statement.verb == Change::Verb::promote) {
        return promote_topics(parts, definition, statement.promoted, statement.skips);
    } else if (statement.verb == Change::Verb::accept) {
        return accept_errors(parts, definition);
    } else if (statement.verb == Change::Verb::alter && (statement.ttl_ms != 0 || !statement.encoding.empty())) {
        TRY(alter_file_source(parts, statement, definition));
    } else if (statement.verb == Change::Verb::alter && definition.has_topics()) {
        TRY(alter_topic_lists(definition.said, statement));
        TRY(kind_of_endpoint(parts, definition.said));
        warnings = warnings_of_unfinished_move(*catalog->objects, definition, definition.said);
    } else if (statement.verb == Change::Verb::alter) {
        const Definition before = definition;
        warnings = TRY(alter_source(parts, ask, statement, definition));
        if (!before.has_into()) mark_created_mirrors(parts, before, &definition.said);
    } else if (statement.verb == Change::Verb::drop) {
        if (!statement.skips) TRY(check_drop_loses_nothing(parts, definition));
        mark_created_mirrors(parts, definition, nullptr);
        catalog::Changed dropped =
            TRY(parts.catalog.drop_object(*apply::find_catalog_kind(definition_kind), statement.name));
        // In a restored copy, the source's slot or session may still belong to the production server.
        if (definition.has_slot() && !is_held && !parts.is_trial) TRY(release_slot(parts, ask, definition));
        if (definition.has_session() && !is_held)
            add_all(dropped.warnings, WarningCode::affects_connector,
                    release_mqtt_session(parts, ask, *catalog->objects, definition));
        add_all(dropped.warnings, WarningCode::lost_rows, given_up);
        add_all(dropped.warnings, WarningCode::affects_connector, warnings_of_drop(*catalog->objects, definition));
        return dropped;
    } else if (statement.verb == Change::Verb::verify) {
        return request_verification(parts, definition);
    } else if (statement.is_of_missing) {
        TRY(request_missing(parts, statement, definition));
    } else if (statement.verb == Change::Verb::resend || statement.verb == Change::Verb::discard) {
        const std::vector<StoredLetter> letters = dead_letters_of(*catalog->objects, definition);
        if (letters.empty()) return catalog::Changed{};
        (statement.verb == Change::Verb::resend ? definition.resend_until : definition.discard_until) =
            letters.back().number;
    } else if (definition.has_session() && statement.verb == Change::Verb::pause) {
        warnings = warnings_of_mqtt_pause(definition);
    } else if (statement.verb == Change::Verb::pause && !statement.is_source) {
        if (!definition.is_paused && !is_held && !parts.is_trial) warnings = await_start(parts, definition);
    } else if (definition.has_session()) {
        warnings = TRY(resume_mqtt_source(parts, statement, definition));
    } else if (statement.from != Change::From::unsaid) {
        if (waits_after_restore(parts, definition)) definition.run_base = run_base_after_restore(parts);
        definition.said.from = statement.from;
        const std::int64_t before_ms = std::exchange(definition.said.from_ms, statement.from_ms);
        definition.missing_revision = 0;
        const Kind kind = TRY(kind_of_endpoint(parts, definition.said));
        TRY(statement.is_source && has_files(kind) ? move_first_file(parts, before_ms, definition, warnings)
                                                   : bind_relation(parts, ask, kind, definition, warnings));
    } else if (const auto restored = undone_until(*catalog, definition);
               restored && statement.verb == Change::Verb::resume) {
        TRY(resume_after_undo(parts, ask, *restored, definition, warnings));
    } else if (statement.verb == Change::Verb::resume && waits_after_restore(parts, definition)) {
        warnings = TRY(continue_after_restore(parts, TRY(kind_of_endpoint(parts, definition.said)), definition));
    }
    if (definition.makes_calls()) TRY(prepare_calls(parts, statement, definition, warnings));
    if (statement.verb == Change::Verb::pause) definition.is_paused = true;
    if (statement.verb == Change::Verb::resume) definition.is_paused = definition.is_detached = false;
    definition.revision = present.revision + 1;
    if (statement.is_source && (statement.stops_on_error || statement.continues_on_error)) {
        if (!definition.has_tables()) return invalid_connector("only a source of PostgreSQL or MySQL has ON ERROR");
        definition.said.stops_on_error = statement.stops_on_error;
        definition.said.continues_on_error = statement.continues_on_error;
    }
    if (statement.skips) definition.skip_revision = definition.revision;
    if (statement.overwrites && statement.verb != Change::Verb::alter) {
        definition.said.overwrites = true;
        definition.checks_target = false;
    }
    catalog::Changed changed = TRY(put_revised(parts.catalog, definition_kind, statement.name,
                                               {definition.revision, definition.id, encode_definition(definition)}));
    const auto warn = [&changed](const std::vector<std::string>& texts) {
        add_all(changed.warnings, WarningCode::affects_connector, texts);
    };
    add_all(changed.warnings, WarningCode::lost_rows, given_up);
    warn(warnings);
    if (statement.verb == Change::Verb::create) {
        TRY(join_earlier_slot(parts, ask, definition));
        if (!is_held && !parts.is_trial) warn(warnings_of_target(parts, definition));
        warn(warnings_of_tombstones(parts, statement));
        warn(warnings_of_record_parts(parts, definition));
        warn(warnings_of_left_out(parts, definition));
        warn(warnings_of_placeholders(parts, definition));
        warn(warnings_of_lossless_format(definition));
    }
    if (statement.verb == Change::Verb::create || statement.from != Change::From::unsaid || !statement.tables.empty()) {
        warn(warnings_of_circles(*parts.catalog.snapshot(), *parts.connections(), definition, parts.clock.wall_ms()));
        warn(warnings_of_copy_end(*parts.catalog.snapshot(), *parts.connections(), definition));
    }
    if (statement.is_source && statement.from == Change::From::now && definition.said.from == Change::From::now &&
        !parts.is_trial)
        TRY(await_position(parts, definition));
    return changed;
}

}  // namespace weir::connect
