#include "connect/detail/model.h"

#include "adapters/partition_folders.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/ids.h"
#include "base/json.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "record/time.h"
#include "sql/statement.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::connect {
namespace {

// Each struct lists its members once, for both directions.
void members_of_definition(auto& d, const auto& visit) {
    visit("name", d.said.name), visit("is_source", d.said.is_source), visit("relation", d.said.relation);
    visit("connection", d.said.connection), visit("target", d.said.target), visit("format", d.said.format);
    visit("every_ms", d.said.every_ms), visit("from", d.said.from), visit("from_ms", d.said.from_ms);
    visit("id", d.id), visit("revision", d.revision), visit("is_paused", d.is_paused), visit("is_keyed", d.is_keyed);
    visit("columns", d.columns), visit("epoch", d.epoch), visit("relation_id", d.relation_id), visit("log", d.log);
    visit("index", d.index), visit("follows", d.said.follows), visit("kept_columns", d.kept_columns);
    visit("overwrites", d.said.overwrites), visit("stops_on_error", d.said.stops_on_error);
    visit("checks_target", d.checks_target), visit("skip_revision", d.skip_revision);
    visit("resend_until", d.resend_until), visit("discard_until", d.discard_until);
    visit("missing_revision", d.missing_revision), visit("resends_missing", d.resends_missing);
    visit("created_in", d.created_in), visit("slot", d.slot), visit("numbers", d.numbers);
    visit("key", d.said.key), visit("max_length", d.said.max_length), visit("ttl_ms", d.said.ttl_ms);
    visit("patterns", d.said.tables), visit("excepted", d.said.excepted), visit("prefix", d.said.prefix);
    visit("publication", d.said.publication), visit("continues_on_error", d.said.continues_on_error);
    visit("shares_slot", d.shares_slot), visit("log_ends", d.log_ends), visit("run_base", d.run_base);
    visit("deletes_on_tombstone", d.said.deletes_on_tombstone), visit("replaces_files", d.replaces_files);
    visit("mirrors_topics", d.mirrors_topics), visit("with_groups", d.said.with_groups);
    visit("resumed_at", d.resumed_at), visit("former_ids", d.former_ids);
}

// `answers_id` and `relation_id` are also read by definitions/answering_sinks.h, and by SQL in query/.
void members_of_calls(auto& d, const auto& visit) {
    auto& c = d.said.call;
    visit("answers", c.stream), visit("answers_id", d.answers_id), visit("uses_get", c.uses_get), visit("path", c.path);
    visit("query", c.query), visit("members", c.members), visit("body", c.body);
}

void members_of_call_limits(auto& c, const auto& visit) {
    visit("concurrency", c.concurrency), visit("attempts", c.attempts), visit("timeout_ms", c.timeout_ms);
    visit("rate", c.rate), visit("rate_per_ms", c.rate_per_ms), visit("cache_ms", c.cache_ms);
}

// definitions/sink_holds.cc reads these, with `relation_id`, `epoch` and the progress's `offsets` and
// `held_entry`.
void members_of_lossless(auto& d, const auto& visit) {
    visit("is_lossless", d.said.is_lossless), visit("held_bytes_max", d.said.held_bytes_max);
    visit("is_detached", d.is_detached);
}

void members_of_text_files(auto& said, const auto& visit) {
    visit("encoding", said.encoding), visit("each", said.each);
}

void members_of_first_table(auto& t, const auto& visit) {
    visit("target", t.target), visit("relation", t.relation), visit("relation_id", t.relation_id);
    visit("is_created", t.is_created), visit("error", t.error), visit("id", t.id);
    visit("first_numbers", t.first_numbers), visit("database", t.database);
}

void members_of_found_table(auto& t, const auto& visit) {
    members_of_first_table(t, visit);
    visit("is_named", t.is_named), visit("columns", t.columns), visit("warning", t.warning);
}

void members_of_source_table(auto& t, const auto& visit) {
    members_of_first_table(t, visit);
    visit("is_dropped", t.is_dropped), visit("epoch", t.epoch), visit("revision", t.revision), visit("state", t.state);
    visit("warning", t.warning), visit("is_filled", t.is_filled), visit("copies", t.copies);
    visit("copied_rows", t.copied_rows), visit("estimated_rows", t.estimated_rows), visit("refused", t.refused);
    visit("published", t.published), visit("dropped_columns", t.dropped_columns);
    visit("generated_columns", t.generated_columns), visit("fault_ms", t.fault_ms);
    visit("dropped_lsn", t.dropped_lsn), visit("file", t.file), visit("altered", t.altered);
    visit("partitions", t.partitions), visit("enum_labels", t.enum_labels);
    visit("waits_for", t.waits_for), visit("stopped_version", t.stopped_version),
        visit("later_targets", t.later_targets);
}

void members_of_mirrored_column(auto& c, const auto& visit) {
    visit("number", c.number), visit("name", c.name), visit("type_id", c.type_id), visit("type", c.type);
    visit("path", c.path), visit("own_number", c.own_number), visit("is_dropped", c.is_dropped);
    visit("dropped_ms", c.dropped_ms), visit("former_names", c.former_names);
}

void members_of_mask_history(auto& m, const auto& visit) {
    visit("masked_names", m.names), visit("added_since_mask", m.added), visit("knows_added", m.knows_added);
    visit("dropped_masked", m.dropped), visit("masked_late", m.masked_late);
}

void members_of_topic(auto& t, const auto& visit) {
    visit("name", t.name), visit("partitions", t.partitions), visit("configs", t.configs);
    visit("stream_id", t.stream_id), visit("is_created", t.is_created), visit("state", t.state);
    visit("since_ms", t.since_ms), visit("error", t.error), visit("warning", t.warning), visit("copied", t.copied);
    visit("lag", t.lag), visit("lost", t.lost), visit("promoted_at", t.promoted_at);
    visit("diverged_revision", t.diverged_revision), visit("firsts", t.firsts), visit("gone_groups", t.gone_groups);
}

void members_of_group(auto& g, const auto& visit) {
    visit("name", g.name), visit("state", g.state), visit("reason", g.reason), visit("partitions", g.partitions);
    visit("checksums", g.checksums);
}

void members_of_progress(auto& p, const auto& visit) {
    visit("state", p.state), visit("error", p.error), visit("node", p.node), visit("revision", p.revision);
    visit("epoch", p.epoch), visit("until", p.until), visit("lag", p.lag), visit("offsets", p.offsets);
    visit("are_numbers", p.are_numbers), visit("followed", p.followed);
    visit("warning", p.warning), visit("refused_in_a_row", p.refused_in_a_row), visit("skip_revision", p.skip_revision);
    visit("has_begun", p.has_begun), visit("types", p.types), visit("types_revision", p.types_revision);
    visit("retries", p.retries), visit("added_columns", p.added_columns), visit("fault_ms", p.fault_ms);
    visit("column_names", p.column_names), visit("named_in", p.named_in);
    visit("stalled_since_ms", p.stalled_since_ms), visit("later_bounds", p.later_bounds);
    visit("batch_ends", p.batch_ends), visit("other_rows", p.other_rows), visit("has_missing", p.has_missing);
    visit("missing_revision", p.missing_revision), visit("waiting_since_ms", p.waiting_since_ms);
    visit("unreadable", p.unreadable), visit("forgotten_before_ms", p.forgotten_before_ms);
    visit("range_token", p.range_token), visit("unfiled", p.unfiled), visit("misfits", p.misfits);
    visit("repeated", p.repeated), visit("brokers", p.brokers), visit("began_at", p.began_at);
    visit("own_sinks", p.own_sinks), visit("held_entry", p.held_entry);
}

void members_of_slot(auto& s, const auto& visit) {
    visit("system", s.system), visit("lsn", s.lsn), visit("commit", s.commit), visit("changes", s.changes);
    visit("copied", s.copied), visit("slot_bytes", s.bytes), visit("slot_limit", s.bytes_limit);
    visit("lag_ms", s.lag_ms), visit("timeline", s.timeline), visit("gap", s.gap);
}

void members_of_binlog(auto& b, const auto& visit) {
    visit("gtids", b.gtids), visit("earlier_gtids", b.earlier_gtids), visit("last_checksum", b.last_checksum);
    visit("prepared", b.prepared), visit("read_until_ms", b.read_until_ms), visit("retention_ms", b.retention_ms);
}

void members_of_refusal(auto& r, const auto& visit) {
    visit("time_ms", r.time_ms), visit("partition", r.partition), visit("offset", r.offset), visit("key", r.key);
    visit("error", r.error), visit("number", r.number);
}

void members_of_verification(auto& v, const auto& visit) {
    visit("number", v.number), visit("state", v.state), visit("error", v.error), visit("time_ms", v.time_ms);
    visit("rows", v.rows), visit("target_rows", v.target_rows), visit("missing", v.missing), visit("extra", v.extra);
    visit("changed", v.changed), visit("unchecked", v.unchecked), visit("differences", v.differences);
    visit("notes", v.notes);
}

struct PutMember {
    Json& object;
    template <class T>
    void operator()(const char* name, const T& value) const {
        if constexpr (NamedEnum<T>)
            object[name] = enum_name(value);
        else
            object[name] = value;
    }
};

// A member that is missing keeps its default.
struct GetMember {
    const Json& object;
    template <class T>
    void operator()(const char* name, T& value) const {
        try {
            if (!object.contains(name)) return;
            if constexpr (NamedEnum<T>)
                value = parse_enum<T>(object.at(name).get<std::string>()).value_or(value);
            else
                object.at(name).get_to(value);
        } catch (const Json::exception&) {
            value = T();
        }
    }
};

const Json& list_member(const Json& object, const char* name) {
    static const Json empty = Json::array();
    return object.contains(name) && object.at(name).is_array() ? object.at(name) : empty;
}

std::string quoted_targets(const std::vector<std::string>& targets) {
    std::string text;
    for (const std::string& target : targets)
        text += (text.empty() ? "(" : ", ") + sql::quote_string(target);
    return text + ')';
}

std::string request_columns_text(std::string_view clause, const sql::CallClauses::Named& columns) {
    std::string text;
    for (const auto& [column, name] : columns)
        append_all(text, text.empty() ? concat(' ', clause, " (") : ", ", sql::quoted_if_needed(column),
                   name == column ? "" : " AS " + sql::quoted_if_needed(name));
    return text.empty() ? text : text + ')';
}

std::string folder_levels_text(const std::vector<record::FolderLevel>& levels) {
    std::string text;
    for (const record::FolderLevel& level : levels) {
        const bool looks_like_time = same_text(level.column, "day") || same_text(level.column, "hour");
        text += text.empty() ? " PARTITION BY (" : ", ";
        text += level.kind != record::FolderKind::column ? upper_ascii(enum_name(level.kind))
                : looks_like_time                        ? in_sql_quotes(level.column, '"')
                                                         : sql::quoted_if_needed(level.column);
    }
    return text.empty() ? text : text + ')';
}

void members_of_folder_level(auto& f, const auto& visit) {
    visit("kind", f.kind), visit("column", f.column);
}

// Leaves the defaults out.
std::string call_clauses_text(const sql::CallClauses& call) {
    sql::CallClauses unsaid;
    if (!call.stream.empty()) {
        unsaid.concurrency = sql::CallClauses::returning_concurrency;
        unsaid.attempts = sql::CallClauses::returning_attempts;
    }
    sql::CallClauses::Named path;
    for (const std::string& column : call.path)
        path.emplace_back(column, column);
    std::string text = concat(call.stream.empty() ? "" : " RETURNING INTO " + sql::quoted_if_needed(call.stream),
                              call.uses_get ? " METHOD GET" : "", request_columns_text("PATH", path),
                              request_columns_text("QUERY", call.query), request_columns_text("BODY", call.members));
    if (!call.body.empty()) text += " BODY " + sql::quoted_if_needed(call.body);
    if (call.concurrency != unsaid.concurrency) text += concat(" CONCURRENCY ", call.concurrency);
    if (call.rate > 0) text += concat(" RATE ", call.rate, " PER ", record::format_duration(call.rate_per_ms));
    if (call.attempts != unsaid.attempts) text += concat(" ATTEMPTS ", call.attempts);
    if (call.timeout_ms != unsaid.timeout_ms) text += " TIMEOUT " + record::format_duration(call.timeout_ms);
    if (call.cache_ms > 0) text += " CACHE " + record::format_duration(call.cache_ms);
    return text;
}

void put_mirrored_columns(Json& table, const char* member, const std::vector<MirroredColumn>& columns) {
    for (const MirroredColumn& column : columns) {
        Json& object = table[member].emplace_back();
        members_of_mirrored_column(column, PutMember{object});
        if (!column.logged_name.empty()) object["logged_name"] = column.logged_name;
    }
}

std::vector<MirroredColumn> get_mirrored_columns(const Json& table, const char* member) {
    std::vector<MirroredColumn> columns;
    for (const Json& object : list_member(table, member)) {
        members_of_mirrored_column(columns.emplace_back(), GetMember{object});
        GetMember{object}("logged_name", columns.back().logged_name);
    }
    return columns;
}

}  // namespace

std::string state_name(const std::string& id, std::string_view part) {
    return concat('c', id, '.', part);
}

Revised find_state(const apply::ObjectMap& objects, const std::string& id, std::string_view part) {
    return find_object(objects, state_kind, state_name(id, part));
}

std::string Definition::statement() const {
    using From = sql::ChangeConnector::From;
    const std::string here = sql::quoted_if_needed(said.relation);
    const std::string there =
        sql::quoted_if_needed(said.connection) + (!has_into()           ? quoted_targets(said.tables)
                                                  : said.target.empty() ? ""
                                                                        : '(' + sql::quote_string(said.target) + ')');
    std::string text =
        concat(said.is_source ? "CREATE SOURCE " : "CREATE SINK ", sql::quoted_if_needed(said.name), " FROM ",
               !has_into()      ? there
               : said.is_source ? there + " INTO " + here
                                : here + " INTO " + there);
    text += call_clauses_text(said.call);
    if (!said.excepted.empty()) text += " EXCEPT " + quoted_targets(said.excepted);
    if (said.with_groups) text += " WITH GROUPS";
    if (!said.prefix.empty()) text += " PREFIX " + sql::quoted_if_needed(said.prefix);
    if (!said.format.empty()) text += " FORMAT " + said.format;
    if (!said.encoding.empty()) text += " ENCODING " + sql::quote_string(said.encoding);
    if (!said.each.empty()) text += " EACH " + sql::quote_string(said.each);
    text += folder_levels_text(said.folders);
    if (said.is_lossless) text += " LOSSLESS";
    if (said.held_bytes_max > 0) text += " MAX HELD " + sql::format_size(said.held_bytes_max);
    if (said.follows) text += " FOLLOW";
    if (said.every_ms > 0) text += " EVERY " + record::format_duration(said.every_ms);
    if (said.from == From::now) text += " FROM NOW";
    if (said.from == From::time) text += " FROM '" + record::format_rfc3339(said.from_ms) + '\'';
    for (const std::string& column : said.key)
        text += (&column == said.key.data() ? " KEY (" : ", ") + sql::quoted_if_needed(column);
    if (!said.key.empty()) text += ')';
    if (said.deletes_on_tombstone) text += " DELETE ON TOMBSTONE";
    if (said.writes_in_parts) text += " IN PARTS";
    if (said.max_length > 0) text += concat(" MAXLEN ", said.max_length);
    if (said.ttl_ms > 0) text += (said.is_source ? " REMEMBER " : " TTL ") + record::format_duration(said.ttl_ms);
    if (said.overwrites) text += " OVERWRITE";
    if (!said.publication.empty()) text += " PUBLICATION " + sql::quote_string(said.publication);
    if (said.stops_on_error) text += " ON ERROR STOP";
    if (said.continues_on_error) text += " ON ERROR CONTINUE";
    if (said.copies_replaced.value_or(false)) text += " ON REPLACE COPY";
    if (mirrors_mysql && !said.copies_replaced.value_or(false)) text += " ON REPLACE STOP";
    if (!said.copies_migrated.value_or(true)) text += " ON MIGRATION CONTINUE";
    return text;
}

std::string Definition::origin() const {
    return concat(ObjectId::from_packed(relation_id).file_text(), '-', log);
}

adapters::FileFormat Definition::file_format() const {
    using enum adapters::FileFormat;
    if (said.format == "records") return records;
    return said.format == "iceberg" ? iceberg : said.format == "ndjson" ? ndjson : parquet;
}

adapters::Traits Definition::traits(connection::Kind kind) const {
    adapters::Traits all = adapters::traits_of(kind, file_format(), replaces_files);
    // Each row of a batch can open a folder, and the limit is checked only between batches.
    if (!said.folders.empty()) all.rows_max = adapters::open_folders_max;
    return all;
}

Status Definition::check_whole_results(connection::Kind kind) const {
    if (said.writes_in_parts || replaces_files || traits(kind).has_transactions) return {};
    return make_error(Errc::unsupported, said.relation, " is a refreshed view, and sinks write to ", said.connection,
                      " without transactions, so readers there could see a mix of two results. To accept that, create "
                      "the sink with IN PARTS");
}

std::string encode_definition(const Definition& definition) {
    Json json;
    members_of_definition(definition, PutMember{json});
    if (definition.makes_calls()) members_of_calls(definition, PutMember{json});
    if (definition.said.is_lossless || definition.is_detached) members_of_lossless(definition, PutMember{json});
    if (!call_clauses_text(definition.said.call).empty()) members_of_call_limits(definition.said.call, PutMember{json});
    for (const FoundTable& table : definition.tables)
        members_of_first_table(table, PutMember{json["tables"].emplace_back()});
    for (const FoundTable& table : definition.added_tables)
        members_of_first_table(table, PutMember{json["added_tables"].emplace_back()});
    if (definition.said.copies_replaced.value_or(false)) json["copies_replaced"] = true;
    if (!definition.said.copies_migrated.value_or(true)) json["copies_once"] = true;
    if (definition.said.writes_in_parts) json["in_parts"] = true;
    for (const record::FolderLevel& level : definition.said.folders)
        members_of_folder_level(level, PutMember{json["folders"].emplace_back()});
    if (!definition.said.encoding.empty() || !definition.said.each.empty())
        members_of_text_files(definition.said, PutMember{json});
    if (definition.has_session()) json["client_id"] = definition.client_id;
    if (definition.mirrors_mysql) json["mirrors_mysql"] = true;
    return json_text(json);
}

Definition decode_definition(std::string_view text) {
    Definition definition;
    const Json json = Json::parse(text, nullptr, false);
    members_of_definition(definition, GetMember{json});
    members_of_calls(definition, GetMember{json});
    members_of_lossless(definition, GetMember{json});
    members_of_text_files(definition.said, GetMember{json});
    members_of_call_limits(definition.said.call, GetMember{json});
    for (const Json& table : list_member(json, "tables"))
        members_of_first_table(definition.tables.emplace_back(), GetMember{table});
    for (const Json& table : list_member(json, "added_tables"))
        members_of_first_table(definition.added_tables.emplace_back(), GetMember{table});
    if (json.contains("copies_replaced")) definition.said.copies_replaced = true;
    if (json.contains("copies_once")) definition.said.copies_migrated = false;
    definition.said.writes_in_parts = json.contains("in_parts");
    for (const Json& level : list_member(json, "folders"))
        members_of_folder_level(definition.said.folders.emplace_back(), GetMember{level});
    GetMember{json}("client_id", definition.client_id);
    definition.mirrors_mysql = json.contains("mirrors_mysql");
    return definition;
}

std::string encode_found_tables(const std::vector<FoundTable>& tables) {
    Json json;
    for (const FoundTable& table : tables)
        members_of_found_table(table, PutMember{json["tables"].emplace_back()});
    return json_text(json);
}

std::vector<FoundTable> decode_found_tables(std::string_view text) {
    std::vector<FoundTable> tables;
    const Json json = Json::parse(text, nullptr, false);
    for (const Json& table : list_member(json, "tables"))
        members_of_found_table(tables.emplace_back(), GetMember{table});
    return tables;
}

SourceTable first_state_of(const FoundTable& table) {
    SourceTable state{table.target, table.relation, table.relation_id, table.is_created};
    state.error = table.error;
    state.id = table.id;
    state.database = table.database;
    state.first_numbers = table.first_numbers;
    if (!state.error.empty()) state.state = MirrorState::skipped;
    return state;
}

bool follows_migrations(const record::Stream& mirror, bool is_created) {
    const Result<sql::Statement> parsed = sql::parse(mirror.statement);
    const auto* const create = parsed ? std::get_if<sql::CreateStream>(&parsed.value()) : nullptr;
    return create != nullptr && create->follows_migrations.value_or(is_created);
}

std::string encode_source_table(const SourceTable& table) {
    Json json;
    members_of_source_table(table, PutMember{json});
    if (!table.logged_target.empty()) json["logged_target"] = table.logged_target;
    if (!table.refused_ms.empty()) json["refused_ms"] = table.refused_ms;
    if (table.is_rewritten) json["is_rewritten"] = true;
    if (!table.mixed_ms.empty()) json["mixed_ms"] = table.mixed_ms;
    if (table.has_unread_rows) json["has_unread_rows"] = true;
    if (table.created_s != 0) json["created_s"] = table.created_s;
    if (table.rebuilt_s != 0) json["rebuilt_s"] = table.rebuilt_s;
    if (!table.planned_columns.empty()) json["planned_version"] = table.planned_version;
    if (table.masks != MaskHistory()) members_of_mask_history(table.masks, PutMember{json});
    if (!table.known_names.empty()) PutMember{json}("known_names", table.known_names);
    put_mirrored_columns(json, "columns", table.columns);
    put_mirrored_columns(json, "planned_columns", table.planned_columns);
    return json_text(json);
}

SourceTable decode_source_table(std::string_view text) {
    SourceTable table;
    const Json json = Json::parse(text, nullptr, false);
    members_of_source_table(table, GetMember{json});
    GetMember{json}("logged_target", table.logged_target);
    GetMember{json}("refused_ms", table.refused_ms);
    if (table.refused > 0 && table.refused_ms.empty()) table.refused_ms[0] = 1;  // version 0.9 only counted them
    table.is_rewritten = json.contains("is_rewritten");
    GetMember{json}("mixed_ms", table.mixed_ms);
    table.has_unread_rows = json.contains("has_unread_rows");
    GetMember{json}("created_s", table.created_s);
    GetMember{json}("rebuilt_s", table.rebuilt_s);
    GetMember{json}("planned_version", table.planned_version);
    members_of_mask_history(table.masks, GetMember{json});
    GetMember{json}("known_names", table.known_names);
    table.columns = get_mirrored_columns(json, "columns");
    table.planned_columns = get_mirrored_columns(json, "planned_columns");
    return table;
}

void resolve_planned_columns(SourceTable& table, std::uint64_t mirror_version) {
    std::vector<MirroredColumn> planned = std::exchange(table.planned_columns, {});
    const std::uint64_t version_before = std::exchange(table.planned_version, 0);
    if (planned.empty() || version_before == mirror_version) return;
    table.columns = std::move(planned);
    table.first_numbers.clear();
    // The run that made the ALTER may have found that rows lack values.
    if (table.state == MirrorState::running) table.state = MirrorState::copying;
}

std::string table_part(std::size_t index) {
    return concat(table_part_prefix, index);
}

std::optional<SourceTable> table_at(const apply::ObjectMap& objects, const Definition& source, std::size_t index) {
    const bool has_only_into = source.has_into() && source.tables.empty();
    const Revised stored = find_state(objects, source.id, table_part(index));
    if (stored.revision == 0 && index >= (has_only_into ? 1 : source.tables.size())) return std::nullopt;
    SourceTable table = decode_source_table(stored.text);
    if (stored.revision == 0 || (source.has_into() && table.relation_id != source.relation_id)) {
        return first_state_of(has_only_into ? FoundTable{source.said.target, source.said.relation, source.relation_id}
                                            : source.tables[index]);
    }
    if (table.epoch != source.epoch) table.is_dropped = false;
    const bool is_resumed =
        table.state == MirrorState::stopped && table.revision != source.revision && !source.is_paused;
    if (table.state == MirrorState::skipped || (!is_resumed && table.epoch == source.epoch)) return table;
    table.state = MirrorState::copying;
    table.error.clear();
    return table;
}

std::vector<SourceTable> tables_of(const apply::ObjectMap& objects, const Definition& source) {
    std::vector<SourceTable> tables;
    if (!source.has_tables()) return tables;
    while (std::optional<SourceTable> table = table_at(objects, source, tables.size()))
        tables.push_back(std::move(*table));
    return tables;
}

std::string encode_topic(const MirroredTopic& topic) {
    Json json;
    members_of_topic(topic, PutMember{json});
    return json_text(json);
}

MirroredTopic decode_topic(std::string_view text) {
    MirroredTopic topic;
    members_of_topic(topic, GetMember{Json::parse(text, nullptr, false)});
    return topic;
}

std::string encode_topics(const std::vector<MirroredTopic>& topics) {
    Json json;
    for (const MirroredTopic& topic : topics)
        members_of_topic(topic, PutMember{json["topics"].emplace_back()});
    return json_text(json);
}

std::vector<MirroredTopic> decode_topics(std::string_view text) {
    std::vector<MirroredTopic> topics;
    const Json json = Json::parse(text, nullptr, false);
    for (const Json& topic : list_member(json, "topics"))
        members_of_topic(topics.emplace_back(), GetMember{topic});
    return topics;
}

std::string topic_part(std::string_view topic) {
    return concat("topic.", topic);
}

std::vector<MirroredTopic> topics_of(const apply::ObjectMap& objects, const Definition& source) {
    std::vector<MirroredTopic> topics;
    for (const auto& [name, object] : catalog::states_with_prefix(objects, state_name(source.id, topic_part(""))))
        topics.push_back(decode_topic(object->body[2]));
    return topics;
}

std::string encode_groups(const std::vector<MovingGroup>& groups) {
    Json json;
    for (const MovingGroup& group : groups)
        members_of_group(group, PutMember{json["groups"].emplace_back()});
    return json_text(json);
}

std::vector<MovingGroup> decode_groups(std::string_view text) {
    std::vector<MovingGroup> groups;
    const Json json = Json::parse(text, nullptr, false);
    for (const Json& group : list_member(json, "groups"))
        members_of_group(groups.emplace_back(), GetMember{group});
    return groups;
}

bool was_copied_before_tables(const Definition& source, const Progress& progress, const SourceTable& table) {
    const bool is_from_now = source.said.from == sql::ChangeConnector::From::now;
    return table.epoch.empty() && (is_from_now ? progress.slot.lsn : progress.slot.copied) != 0;
}

std::vector<Definition> definitions_in(const apply::ObjectMap& objects) {
    std::vector<Definition> all;
    for (const auto& [name, object] : apply::objects_of(objects, *apply::find_catalog_kind(definition_kind)))
        all.push_back(decode_definition(object->body[2]));
    return all;
}

std::int64_t Progress::stuck_since_ms() const {
    if (stalled_since_ms == 0 || waiting_since_ms == 0) return std::max(stalled_since_ms, waiting_since_ms);
    return std::min(stalled_since_ms, waiting_since_ms);
}

std::string encode_progress(const Progress& progress) {
    Json json;
    members_of_progress(progress, PutMember{json});
    if (progress.slot != SlotPosition()) members_of_slot(progress.slot, PutMember{json});
    if (progress.slot.binlog != BinlogPosition()) members_of_binlog(progress.slot.binlog, PutMember{json});
    if (progress.slot.log != 0) json["restored_log"] = progress.slot.log;
    if (progress.slot.is_restored) json["is_restored"] = true;
    json["position"] = progress.position.text();
    if (progress.start) json["start"] = progress.start->text();
    json["file"] = percent_encoded(progress.file, "/");  // a file's name need not be UTF-8
    json["version"] = percent_encoded(progress.version);
    return json_text(json);
}

Progress decode_progress(std::string_view text) {
    const Json json = Json::parse(text, nullptr, false);
    const auto member = [&json](const char* name) {
        std::string value;
        GetMember{json}(name, value);
        return value;
    };
    Progress progress;
    members_of_progress(progress, GetMember{json});
    members_of_slot(progress.slot, GetMember{json});
    members_of_binlog(progress.slot.binlog, GetMember{json});
    GetMember{json}("restored_log", progress.slot.log);
    progress.slot.is_restored = json.contains("is_restored");
    progress.position = adapters::Position::parse(member("position")).value_or(adapters::Position());
    progress.start = adapters::Position::parse(member("start"));
    progress.file = percent_decoded(member("file"));
    progress.version = percent_decoded(member("version"));
    return progress;
}

std::int64_t last_error_number(const std::vector<Refusal>& refusals) {
    return refusals.empty() ? 0 : std::ranges::max(refusals, {}, &Refusal::number).number;
}

std::string encode_refusals(const std::vector<Refusal>& refusals) {
    Json list = Json::array();
    for (const Refusal& refusal : refusals)
        members_of_refusal(refusal, PutMember{list.emplace_back()});
    return json_text(list);
}

std::vector<Refusal> decode_refusals(std::string_view text) {
    std::vector<Refusal> refusals;
    const Json list = Json::parse(text, nullptr, false);
    for (std::size_t i = 0; list.is_array() && i < list.size(); i++)
        members_of_refusal(refusals.emplace_back(), GetMember{list[i]});
    return refusals;
}

std::string encode_verification(const Verification& verification) {
    Json json;
    members_of_verification(verification, PutMember{json});
    return json_text(json);
}

Verification decode_verification(std::string_view text) {
    Verification verification;
    members_of_verification(verification, GetMember{Json::parse(text, nullptr, false)});
    return verification;
}

}  // namespace weir::connect
