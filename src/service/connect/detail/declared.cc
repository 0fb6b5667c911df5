// Sinks and sources as `weir definitions` prints them, and as a plan compares them.
#include "base/ascii.h"
#include "base/text.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "connect/connectors.h"
#include "connect/detail/calls.h"
#include "connect/detail/model.h"
#include "connect/detail/source_lists.h"
#include "connect/detail/source_readers.h"
#include "connect/detail/topic_mirrors.h"
#include "connect/worker/mirrors/migration_plan.h"
#include "record/time.h"
#include "sql/definition_text.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

namespace weir::connect {
namespace {

// Gives a sink's KEY, folders and requests the names that its stream's columns have now.
void rename_sink_columns(const catalog::CatalogSnapshot& present, Definition& sink) {
    const record::StreamPtr stream = present.stream(sink.said.relation);
    if (stream == nullptr || stream->id.packed() != sink.relation_id) return;
    std::vector<std::string*> names = request_columns(sink.said.call);
    for (std::string& name : sink.said.key)
        names.push_back(&name);
    for (record::FolderLevel& level : sink.said.folders)
        if (level.kind == record::FolderKind::column) names.push_back(&level.column);
    for (std::string* name : names) {
        const auto first = static_cast<std::size_t>(std::ranges::find(sink.columns, *name) - sink.columns.begin());
        const int now = first < sink.numbers.size() ? stream->schema.numbered(sink.numbers[first]) : -1;
        if (now >= 0) *name = stream->schema.columns[static_cast<std::size_t>(now)].name;
    }
}

// Whether a new source would create another table from the columns that the database had at the last inspection.
bool is_altered_mirror(const record::Stream& mirror, const SourceTable& table) {
    Result<sql::CreateStream> stored = sql::parse_as<sql::CreateStream>(mirror.statement);
    if (!stored || table.columns.empty()) return false;
    sql::CreateStream& own = stored.value();
    std::vector<std::string> columns, key;
    for (record::Column& column : std::span(own.schema.columns).first(row_columns(mirror).size())) {
        const auto theirs = std::ranges::find_if(table.columns, [&column](const MirroredColumn& one) {
            return !one.is_dropped && column.path.size() == 1 && one.path == column.path[0].name;
        });
        const bool is_filled = theirs != table.columns.end();
        if (!sql::is_staging_name(column.name) && (!is_filled || mirrored_name(theirs->name) != column.name))
            return true;
        columns.push_back(concat(sql::quoted_name(column.name), ' ',
                                 is_filled && !theirs->is_staged() ? theirs->type : column.declared_type()));
        // MirroredColumn::type lacks these two, which the source chooses.
        column.integer_bits = 0;
        column.is_local = false;
        // Migrations leave these behind.
        const record::Column plain = sql::member_column(column.name, column.type);
        column.path = plain.path;
        column.path_text = plain.path_text;
        column.further_paths.clear();
        if (std::exchange(column.default_keeps_null, false)) column.default_sql.clear();
    }
    for (const int place : own.primary_key)
        key.push_back(sql::quoted_name(own.schema.columns[static_cast<std::size_t>(place)].name));
    const auto fresh = sql::parse_as<sql::CreateStream>(concat("CREATE TABLE ", sql::quoted_name(own.name), " (",
                                                               join_with(columns, ", "), ", PRIMARY KEY (",
                                                               join_with(key, ", "), "))"));
    own.follows_migrations.reset();
    return !fresh || sql::written_text(fresh.value(), true) != sql::written_text(own, true);
}

// Returns the first column of the database that its mirror does not have, or null.
const MirroredColumn* lacking_column(const record::Stream& mirror, const SourceTable& table) {
    if (!mirror.is_table()) return nullptr;
    const auto found = std::ranges::find_if(table.columns, [&mirror](const MirroredColumn& one) {
        return !one.is_dropped && one.number != 0 && column_at(mirror, one.path) == nullptr;
    });
    return found == table.columns.end() ? nullptr : &*found;
}

// A table that somebody has dropped and created again is not the source's any more.
std::vector<statement::Declared::CreatedTable> created_tables_of(const catalog::CatalogSnapshot& present,
                                                                 const Definition& source) {
    std::vector<statement::Declared::CreatedTable> created;
    const auto add_created = [&](const SourceTable& table) {
        const record::StreamPtr mirror = present.stream(present.declared_name(table.relation));
        if (table.is_created && mirror != nullptr && mirror->id.packed() == table.relation_id &&
            follows_migrations(*mirror, true))
            created.push_back(
                {mirror->name, is_altered_mirror(*mirror, table), lacking_column(*mirror, table) != nullptr});
    };
    for (const MirroredTopic& topic : topics_of(*present.objects, source))
        if (const record::StreamPtr stream = present.stream(topic.name);
            stream && stream->id.packed() == topic.stream_id && topic.is_created)
            created.push_back({topic.name, is_altered_topic(*stream, topic, present.format)});
    for (const auto* found : {&source.tables, &source.added_tables})
        for (const FoundTable& table : *found)
            add_created(first_state_of(table));
    // These come last, because only they know the columns.
    if (source.has_tables()) std::ranges::for_each(tables_of(*present.objects, source), add_created);
    return created;
}

// Returns the CREATE without its defaults, and without the clauses that only concern its start or can be altered.
std::string comparable_statement(sql::ChangeConnector said) {
    said.from = sql::ChangeConnector::From::unsaid;
    said.overwrites = false;
    said.encoding.clear();
    said.every_ms = said.max_length = said.ttl_ms = said.held_bytes_max = 0;
    if (!said.is_source && said.format == "parquet") said.format.clear();
    if (said.is_source && said.tables.empty()) said.stops_on_error = false;
    if (!said.tables.empty()) said.continues_on_error = false;
    if (!said.tables.empty()) said.tables = {"*"};  // ALTER SOURCE changes these four
    said.excepted.clear();
    said.copies_replaced.reset();
    said.copies_migrated.reset();
    said.relation = lower_ascii(said.relation);
    for (std::string& name : said.key)
        name = lower_ascii(name);
    for (record::FolderLevel& level : said.folders)
        level.column = lower_ascii(level.column);
    if (said.folders.size() == 1 && said.folders[0].kind == record::FolderKind::day) said.folders.clear();
    said.call.stream = lower_ascii(said.call.stream);
    for (std::string* name : request_columns(said.call))
        *name = lower_ascii(*name);
    for (const auto limit : sql::call_limits)
        said.call.*limit = sql::CallClauses().*limit;
    Definition definition;
    definition.said = std::move(said);
    return definition.statement();
}

// Returns the ALTER that gives a sink the settings of `wanted`, "" if it has them, or nothing if ALTER cannot do that.
std::optional<std::string> sink_alteration(const sql::ChangeConnector& stored, sql::ChangeConnector wanted) {
    // A sink to ClickHouse has no FORMAT, and never an EVERY as long as the default of files.
    if (wanted.every_ms == 0 && stored.every_ms > 0 &&
        (!stored.format.empty() || stored.every_ms > clickhouse_every_ms_max))
        wanted.every_ms = wanted.is_lossless ? lossless_every_ms_default : every_ms_default;
    if ((stored.every_ms > 0 && wanted.every_ms == 0) || (stored.max_length > 0 && wanted.max_length == 0) ||
        (stored.ttl_ms > 0 && wanted.ttl_ms == 0))
        return std::nullopt;
    std::string settings = call_limits_settings(stored.call, wanted.call);
    if (wanted.every_ms != stored.every_ms) settings += " EVERY " + record::format_duration(wanted.every_ms);
    if (wanted.max_length != stored.max_length) settings += concat(" MAXLEN ", wanted.max_length);
    if (wanted.ttl_ms != stored.ttl_ms) settings += " TTL " + record::format_duration(wanted.ttl_ms);
    if (std::max<std::int64_t>(wanted.held_bytes_max, 0) != stored.held_bytes_max)
        settings += " MAX HELD " + (wanted.held_bytes_max > 0 ? sql::format_size(wanted.held_bytes_max) : "NONE");
    return settings.empty() ? "" : concat("ALTER SINK ", sql::quoted_if_needed(stored.name), " SET", settings);
}

// A new source finds a table's mirror by name. The warnings are for `weir definitions`, so each is paired with its
// mirror's key in a pipeline (relation_key()), which is the name of no CREATE.
void warn_of_renamed_masks(const catalog::CatalogSnapshot& present, const Definition& source,
                           statement::Declared& declared) {
    if (!source.has_tables() || source.has_into()) return;
    for (const SourceTable& table : tables_of(*present.objects, source)) {
        const std::string& target = table.current_target();
        const std::string name = source.said.prefix + target.substr(target.find('.') + 1);
        const record::StreamPtr mirror = present.stream(present.declared_name(table.relation));
        if (mirror == nullptr || mirror->schema.masks.empty() || same_text(mirror->name, name)) continue;
        declared.warnings.emplace_back(
            '/' + lower_ascii(mirror->name),
            concat(mirror->name, " mirrors a table that is now called ", target, ". On a new server, source ",
                   source.said.name, " would copy it without the MASK. In a file for such a server, rename ",
                   mirror->name, " to ", name));
    }
}

// A new source finds a column by its name or its path, and a migration may have left it with neither.
void warn_of_renamed_columns(const catalog::CatalogSnapshot& present, const Definition& source,
                             statement::Declared& declared) {
    if (!source.has_tables()) return;
    for (const SourceTable& table : tables_of(*present.objects, source)) {
        const record::StreamPtr mirror = present.stream(present.declared_name(table.relation));
        if (mirror == nullptr || !mirror->is_table()) continue;
        for (const MirroredColumn& column : table.columns) {
            const record::Column* const own = column.is_dropped ? nullptr : column_at(*mirror, column.path);
            const std::string name = mirrored_name(column.name);
            if (own == nullptr || own->name == name || column.path == name) continue;
            declared.warnings.emplace_back('/' + lower_ascii(mirror->name),
                                           concat("column ", own->name, " of ", mirror->name,
                                                  " would get no values on a new server. In a file for such a server, "
                                                  "change its FROM, and any MASK of it, to ",
                                                  sql::quote_string(sql::member_column(name, std::nullopt).path_text)));
        }
    }
}

// Says where a new server differs, although the file has the changed mirror.
void warn_of_changed_mirrors(const catalog::CatalogSnapshot& present, const Definition& source,
                             statement::Declared& declared) {
    for (const SourceTable& table : tables_of(*present.objects, source)) {
        const record::StreamPtr mirror = present.stream(present.declared_name(table.relation));
        if (mirror == nullptr || !table.is_created || !follows_migrations(*mirror, true)) continue;
        if (const MirroredColumn* column = lacking_column(*mirror, table))
            declared.warnings.emplace_back(
                '/' + lower_ascii(mirror->name),
                concat(mirror->name,
                       " is printed with FOLLOW MIGRATIONS OFF, so that a new server does not copy its "
                       "dropped column ",
                       column->name, ". There, it gets no new columns by itself"));
    }
    for (const MirroredTopic& topic : topics_of(*present.objects, source)) {
        const record::StreamPtr stream = present.stream(topic.name);
        if (stream == nullptr || stream->id.packed() != topic.stream_id) continue;
        if (const std::string alter = own_configs_statement(*stream, topic); !alter.empty())
            declared.warnings.emplace_back('/' + lower_ascii(stream->name),
                                           concat("on a new server, the source gives ", stream->name,
                                                  " the settings of its topic. Once it has, run there: ", alter));
    }
}

}  // namespace

std::string connection_of_object(const std::string& kind, const std::vector<std::string>& body) {
    return kind == definition_kind && body.size() > 2 ? decode_definition(body[2]).said.connection : "";
}

// Each request to a table asks, so a thread decodes the sources again only when the catalog's objects have changed.
bool is_mirror(const catalog::CatalogSnapshot& present, ObjectId table) {
    thread_local std::weak_ptr<const apply::ObjectMap> objects;
    thread_local std::set<std::uint64_t> mirrors;
    if (objects.lock() != present.objects) {
        objects = present.objects;
        mirrors.clear();
        for (const Definition& source : definitions_in(*present.objects))
            for (const SourceTable& one : tables_of(*present.objects, source))
                if (!one.target.empty() && one.state != MirrorState::skipped) mirrors.insert(one.relation_id);
    }
    return mirrors.contains(table.packed());
}

std::vector<statement::Declared> declared_connectors(const catalog::CatalogSnapshot& present) {
    std::vector<statement::Declared> all;
    for (Definition& definition : definitions_in(*present.objects)) {
        rename_sink_columns(present, definition);
        const auto alteration = [stored = definition.said,
                                 copies = definition.mirrors_mysql](sql::ChangeConnector other) {
            other.copies_replaced = other.copies_replaced.value_or(copies);
            if (comparable_statement(other) != comparable_statement(stored)) return std::optional<std::string>();
            return stored.is_source ? std::optional(list_alteration(stored, other)) : sink_alteration(stored, other);
        };
        all.push_back({definition.statement(), created_tables_of(present, definition), alteration,
                       warnings_of_repeated_rows(present, definition)});
        warn_of_renamed_masks(present, definition, all.back());
        warn_of_renamed_columns(present, definition, all.back());
        warn_of_changed_mirrors(present, definition, all.back());
    }
    return all;
}

}  // namespace weir::connect
