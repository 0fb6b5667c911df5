// GET below /v1 that are not SQL: streams, one stream, views.
#include "base/json_text.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "definitions/tables.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "query/compactor.h"
#include "record/time.h"
#include "record/time_rule.h"
#include "statement/execute.h"
#include "statement/other_shards.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

namespace weir::http {
namespace {

constexpr std::int64_t page_default = 100;
constexpr std::int64_t page_max = 10'000;  // as many as the page lists with one request

struct StreamState {
    std::vector<std::array<std::int64_t, 3>> offsets;  // a partition: start, end, gaps
    std::array<std::int64_t, 4> counters{};            // stored, duplicate, dead_lettered, refused
    std::int64_t bad_times = 0;                        // of the stored
    std::string changes;                               // JSON objects with commas between them, oldest first
    std::optional<std::int64_t> kept_since_ms;         // if a full disk has shortened its RETAIN
    LogIndex applied;
};

// `row`: time, key, object, statement.
void append_change(std::string& out, const std::vector<store::Value>& row) {
    std::string key;
    append_json_value(key, "TEXT", row[1]);
    append_object(out, {{"time", record::format_rfc3339(row[0].integer)},
                        {"key", RawJson{key}},
                        {"object", row[2].text},
                        {"statement", row[3].text}});
}

// Ends, counters and changes of one stream, in one snapshot.
Result<StreamState> read_stream_state(const RouteContext& context, const record::Stream& stream,
                                      const sql::StreamScope& scope, const catalog::CatalogSnapshot& visible) {
    StreamState state;
    state.offsets.resize(static_cast<std::size_t>(std::max(stream.schema.partitions, 0)));
    auto reader = TRY(open_tables(context, context.parts.catalog.shard_of(stream)));
    TRY(reader->begin_snapshot());
    const std::string id = std::to_string(static_cast<std::int64_t>(stream.id.packed()));
    TRY(reader->query_internal(
        "SELECT partition, start_offset, end_offset, coalesce(removed, 0) FROM _ends LEFT JOIN _rewrites "
        "USING (stream, partition) WHERE partition >= 0 AND stream = " +
            id,
        [&](const std::vector<store::Value>& row) {
            const auto p = static_cast<std::size_t>(row[0].integer);
            if (p < state.offsets.size()) state.offsets[p] = {row[1].integer, row[2].integer, row[3].integer};
        }));
    TRY(reader->query_internal("SELECT stored, duplicate, dead_lettered, refused FROM _counters WHERE stream = " + id,
                               [&](const std::vector<store::Value>& row) {
                                   for (std::size_t i = 0; i < 4; ++i)
                                       state.counters[i] = row[i].integer;
                               }));
    TRY(reader->query_internal("SELECT events FROM _bad_times WHERE stream = " + id,
                               [&](const std::vector<store::Value>& row) { state.bad_times = row[0].integer; }));
    TRY(reader->query_internal("SELECT kept_since FROM _disk_cuts WHERE stream = " + id,
                               [&](const std::vector<store::Value>& row) { state.kept_since_ms = row[0].integer; }));
    TRY(reader->query_internal(
        "SELECT time, key, object, statement FROM _changes WHERE stream = " + id + " ORDER BY number",
        [&](const std::vector<store::Value>& row) {
            const auto sees = [&visible](std::string_view name) { return visible.stream(name) || visible.view(name); };
            if (const auto shown = scope.shown_change(stream.name, row[2].text, row[3].text, sees))
                append_change(state.changes, {row[0], row[1], row[2], store::Value::of(std::string_view(*shown))});
        }));
    TRY(reader->query_internal("SELECT idx FROM _applied", [&](const std::vector<store::Value>& row) {
        state.applied = LogIndex(static_cast<std::uint64_t>(row[0].integer));
    }));
    reader->end_snapshot();
    return state;
}

void append_settings(std::string& out, const record::Stream& stream) {
    const record::Schema& schema = stream.schema;
    auto column = [&](int c) { return schema.columns[static_cast<std::size_t>(c)].name; };
    out += ",\"settings\":{";
    append_member(out, "partitions", schema.partitions);
    if (schema.partition_by >= 0) append_member(out, "partition_by", column(schema.partition_by));
    append_member(out, "retain", record::format_duration(stream.retain_ms));
    if (stream.retain_bytes >= 0) append_member(out, "retain_bytes", stream.retain_bytes);
    if (stream.retain_min_ms >= 0) append_member(out, "retain_min", record::format_duration(stream.retain_min_ms));
    if (schema.event_time >= 0) {
        append_member(out, "event_time", column(schema.event_time));
        if (schema.event_clock >= 0) append_member(out, "event_clock", column(schema.event_clock));
        if (schema.event_zone != nullptr) append_member(out, "event_zone", schema.event_zone->zone());
        append_member(out, "delay", record::format_duration(schema.delay_ms));
        if (schema.idle_after_ms >= 0) append_member(out, "idle_after", record::format_duration(schema.idle_after_ms));
        append_member(out, "max_future", record::format_duration(schema.max_future_ms));
        if (!schema.trusts_clocks) append_member(out, "clocks", "untrusted");
    }
    if (!schema.dedup_key.empty()) {
        std::vector<std::string> names(schema.dedup_key.size());
        std::ranges::transform(schema.dedup_key, names.begin(), column);
        out += ",\"dedup_key\":" + json_strings(names);
        append_member(out, "dedup_within", record::format_duration(schema.dedup_within_ms));
        if (schema.dedup_if_identical) append_flag(out, "dedup_if_identical", true);
    }
    append_member(out, "on_error", record::on_error_name(schema.on_error));
    if (schema.needs_keys()) append_member(out, "cleanup_policy", schema.topic_config("cleanup.policy"));
    if (!schema.subject.empty()) append_member(out, "schema", schema.subject);
    append_flag(out, "undeclared", schema.lenient);
    if (stream.is_derived) append_flag(out, "derived", true);
    if (stream.is_table()) append_flag(out, "table", true);
    append_member(out, "statement", stream.statement);
    out += '}';
}

void append_columns(std::string& out, const record::Schema& schema) {
    out += ",\"columns\":[";
    for (const record::Column& c : schema.columns) {
        append_comma(out);
        out += '{';
        append_members(out, {{"name", c.name}, {"type", c.is_untyped ? "ANY" : record::type_name(c.written_type())}});
        if (c.is_held() || c.subtype == record::Subtype::date || c.subtype == record::Subtype::time)
            append_member(out, "declared", c.declared_type());
        if (c.time_rule != nullptr && !c.time_rule->format().empty())
            append_member(out, "format", c.time_rule->format());
        if (c.number_format != record::NumberFormat::plain)
            append_member(out, "format", record::number_format_name(c.number_format));
        if (c.time_rule != nullptr && !c.time_rule->zone().empty()) append_member(out, "zone", c.time_rule->zone());
        append_members(out, {{"path", c.path_text}, {"not_null", c.not_null}});
        for (const record::ColumnPath& path : c.further_paths) {
            out += &path == c.further_paths.data() ? ",\"further_paths\":[" : ",";
            append_json_string(out, path.text);
        }
        if (!c.further_paths.empty()) out += ']';
        if (!c.check_sql.empty()) append_member(out, "check", c.stated_check());
        if (!c.default_sql.empty()) append_member(out, "default", c.default_sql);
        out += '}';
    }
    out += ']';
}

// Where a stream stands in a page's order, and what `next` says of the last one: a name, or number:name.
struct Position {
    std::int64_t number = 0;  // 0 where names decide
    std::string_view name;
};

// A stream of a page, with what the tables have of it.
struct Listed {
    record::StreamPtr stream;
    std::int64_t events = 0, bytes = 0, stored_bytes = 0;
    std::int64_t stored = 0, duplicate = 0, dead_lettered = 0, refused = 0;
    std::optional<std::int64_t> last_event_ms = {};  // append time
    Position position = {};
    std::string leader = {};  // of another shard
};

// Every stream, in no order. On this thread: through a worker, 10,000 of them took five times as long.
Result<std::vector<Listed>> read_streams(const RouteContext& context, const sql::StreamScope& scope) {
    std::vector<Listed> all;
    std::unordered_map<std::int64_t, std::size_t> places;  // by packed id
    const auto snapshot = catalog::within(context.parts.catalog.snapshot(), scope);
    all.reserve(snapshot->streams.size());
    for (const auto& entry : snapshot->streams) {
        places.emplace(static_cast<std::int64_t>(entry.value->id.packed()), all.size());
        all.push_back({entry.value});
    }
    const auto each = [&](auto&& take) {
        return [&, take](const std::vector<store::Value>& row) {
            if (const auto at = places.find(row[0].integer); at != places.end()) take(all[at->second], row);
        };
    };
    const auto reader = TRY(open_tables(context, context.parts.catalog.home()));
    TRY(reader->begin_snapshot());
    TRY(
        reader->query_internal("SELECT stream, partition, end_offset - start_offset - coalesce(removed, 0), bytes "
                               "FROM _ends LEFT JOIN _rewrites USING (stream, partition)",
                               each([](Listed& listed, const std::vector<store::Value>& row) {
                                   if (row[1].integer >= 0) listed.events += row[2].integer;
                                   listed.bytes += row[3].integer;
                               })));
    TRY(reader->query_internal("SELECT stream, stored, duplicate, dead_lettered, refused FROM _counters",
                               each([](Listed& listed, const std::vector<store::Value>& row) {
                                   listed.stored = row[1].integer;
                                   listed.duplicate = row[2].integer;
                                   listed.dead_lettered = row[3].integer;
                                   listed.refused = row[4].integer;
                               })));
    TRY(reader->query_internal(
        "SELECT stream, append_time FROM _last_events",
        each([](Listed& listed, const std::vector<store::Value>& row) { listed.last_event_ms = row[1].integer; })));
    reader->end_snapshot();
    auto differences = query::read_stored_differences(context.parts.disk, context.parts.catalog.home().data_dir());
    for (Listed& listed : all)
        listed.stored_bytes = std::max<std::int64_t>(listed.bytes + differences[listed.stream->id], 0);
    return all;
}

// Between shards: the leader, then what the list shows of each stream.
constexpr std::array listed_numbers{&Listed::events,    &Listed::bytes,         &Listed::stored_bytes, &Listed::stored,
                                    &Listed::duplicate, &Listed::dead_lettered, &Listed::refused};

// Returns the shards that are down, which is an error unless the list `may_be_partial`.
Result<std::vector<ShardId>> add_other_shards(cluster::Shards& shards, const sql::StreamScope& scope,
                                              bool may_be_partial, std::vector<Listed>& all) {
    std::string call;
    WireWriter out(call);
    statement::write_scope(out, scope);
    std::vector<std::pair<ShardId, std::string>> asked;
    for (const ShardId shard : cluster::other_shards(shards))
        asked.emplace_back(shard, call);
    const auto answers = cluster::ask_each(shards, cluster::ShardCall::streams, asked, std::chrono::seconds(10));
    std::vector<ShardId> missing;
    for (std::size_t i = 0; i < answers.size(); ++i) {
        if (!answers[i]) {
            Error error = cluster::failed_in(asked[i].first, answers[i].error());
            if (!may_be_partial || error.code != Errc::not_leader) return error;
            missing.push_back(asked[i].first);
            continue;
        }
        WireReader in(answers[i].value());
        const std::string_view leader = in.bytes();
        while (!in.at_end()) {
            const auto stream = std::make_shared<record::Stream>();
            stream->name = in.bytes();
            stream->id = ObjectId::from_packed(in.u64());
            stream->schema.partitions = in.i32();
            for (std::int64_t* number : {&stream->created_at_ms, &stream->retain_ms, &stream->retain_bytes})
                *number = in.i64();
            Listed& listed = all.emplace_back(Listed{stream});
            for (const auto number : listed_numbers)
                listed.*number = in.i64();
            if (const std::int64_t last_ms = in.i64(); last_ms >= 0) listed.last_event_ms = last_ms;
            listed.leader = leader;
        }
        if (!in.ok()) return statement::malformed_call();
    }
    return missing;
}

// By a number or by name; names break ties.
struct Sort {
    std::string_view column = "name";
    bool descending = false;

    Position position_of(const Listed& listed) const {
        const std::int64_t number = column == "events"       ? listed.events
                                    : column == "bytes"      ? listed.bytes
                                    : column == "created_at" ? listed.stream->created_at_ms
                                                             : 0;
        return {number, listed.stream->name};
    }
    bool before(const Position& a, const Position& b) const {
        if (a.number != b.number) return (a.number < b.number) != descending;
        return column == "name" && descending ? b.name < a.name : a.name < b.name;
    }
    std::string text_of(const Position& place) const {
        return concat(column == "name" ? "" : concat(place.number, ':'), place.name);
    }
    std::optional<Position> parse_position(std::string_view text) const {
        if (column == "name") return Position{0, text};
        const std::size_t colon = text.find(':');
        if (colon == std::string_view::npos) return std::nullopt;
        const auto number = parse_unsigned(text.substr(0, colon), INT64_MAX);
        return number ? std::optional(Position{*number, text.substr(colon + 1)}) : std::nullopt;
    }
};

std::optional<Sort> parse_sort(std::string_view text) {
    const bool descending = text.starts_with('-');
    if (descending) text.remove_prefix(1);
    for (const std::string_view known : {"name", "events", "bytes", "created_at"})
        if (text == known) return Sort{known, descending};
    return std::nullopt;
}

// The members of a stream in the list, and how the value of each is written.
struct Field {
    std::string_view name;
    void (*append)(std::string& out, const Listed& listed, const std::string& node);
};

template <std::int64_t Listed::*number>
void append_number(std::string& out, const Listed& listed, const std::string&) {
    append_integer(out, listed.*number);
}

constexpr Field fields[] = {
    {"name", [](auto& out, auto& of, auto&) { append_json_string(out, of.stream->name); }},
    {"id", [](auto& out, auto& of, auto&) { append_json_string(out, of.stream->id.text()); }},
    {"shard", [](auto& out, auto& of, auto&) { append_integer(out, of.stream->id.shard.value); }},
    {"leader", [](auto& out, auto&, auto& node) { append_json_string(out, node); }},
    {"partitions", [](auto& out, auto& of, auto&) { append_integer(out, of.stream->schema.partitions); }},
    {"events", append_number<&Listed::events>},
    {"bytes", append_number<&Listed::bytes>},
    {"stored_bytes", append_number<&Listed::stored_bytes>},
    {"created_at",
     [](auto& out, auto& of, auto&) { append_json_string(out, record::format_rfc3339(of.stream->created_at_ms)); }},
    {"received",
     [](auto& out, auto& of, auto&) { append_integer(out, of.stored + of.duplicate + of.dead_lettered + of.refused); }},
    {"stored", append_number<&Listed::stored>},
    {"duplicate", append_number<&Listed::duplicate>},
    {"dead_lettered", append_number<&Listed::dead_lettered>},
    {"refused", append_number<&Listed::refused>},
    {"retain",
     [](auto& out, auto& of, auto&) { append_json_string(out, record::format_duration(of.stream->retain_ms)); }},
    {"retain_bytes",
     [](auto& out, auto& of, auto&) {
         out += of.stream->retain_bytes < 0 ? "null" : std::to_string(of.stream->retain_bytes);
     }},
    {"last_event_at",
     [](auto& out, auto& of, auto&) {
         out += of.last_event_ms ? '"' + record::format_rfc3339(*of.last_event_ms) + '"' : "null";
     }},
};

// "name,events", or all. Nothing: one is unknown or named twice.
std::optional<std::vector<const Field*>> parse_fields(std::string_view text) {
    std::vector<const Field*> wanted;
    if (text.empty())
        for (const Field& field : fields)
            wanted.push_back(&field);
    while (!text.empty()) {
        const auto* field = std::ranges::find(fields, take_item(text, ','), &Field::name);
        if (field == std::end(fields) || std::ranges::find(wanted, field) != wanted.end()) return std::nullopt;
        wanted.push_back(field);
    }
    return wanted;
}

}  // namespace

Result<std::string> answer_streams(const RouteContext& context, std::string_view bytes) {
    WireReader in(bytes);
    const sql::StreamScope scope = TRY(statement::read_scope(in));
    TRY(statement::check_ready(context.statements));
    (void)catch_up_with_leader(context);
    std::string answer;
    WireWriter out(answer);
    out.bytes(context.statements.leader());
    for (const Listed& listed : TRY(read_streams(context, scope))) {
        const record::Stream& stream = *listed.stream;
        out.bytes(stream.name);
        out.u64(stream.id.packed());
        out.i32(stream.schema.partitions);
        for (const std::int64_t number : {stream.created_at_ms, stream.retain_ms, stream.retain_bytes})
            out.i64(number);
        for (const auto number : listed_numbers)
            out.i64(listed.*number);
        out.i64(listed.last_event_ms.value_or(-1));
    }
    return answer;
}

Result<Answer> handle_streams(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"prefix", "sort", "after", "limit", "fields", "partial"}));
    const bool may_be_partial = TRY(flag_parameter(parameters, "partial"));
    const auto sort = parse_sort(parameter(parameters, "sort").value_or("name"));
    if (!sort) return bad_input("sort is name, events, bytes or created_at, with - in front for descending");
    const auto limit_text = parameter(parameters, "limit");
    const auto limit =
        static_cast<std::size_t>(limit_text ? TRY(parse_count("limit", *limit_text, page_max)) : page_default);
    const auto wanted = parse_fields(parameter(parameters, "fields").value_or(""));
    if (!wanted) return bad_input("fields are members of a stream, each once, such as name,events");
    std::optional<Position> after;
    if (const auto after_text = filled_parameter(parameters, "after")) {
        after = sort->parse_position(*after_text);
        if (!after) return bad_input("after is the `next` of a page in the same order");
    }
    TRY(statement::check_ready(context.statements));
    std::vector<Listed> all = TRY(read_streams(context, call.caller.streams));
    std::string missing;
    if (cluster::is_sharded(context.options.shards)) {
        const auto down = TRY(add_other_shards(*context.options.shards, call.caller.streams, may_be_partial, all));
        for (const ShardId shard : down)
            missing += concat(missing.empty() ? "" : ",", shard.value);
    }
    const std::string prefix(parameter(parameters, "prefix").value_or(""));
    for (Listed& listed : all)
        listed.position = sort->position_of(listed);
    std::erase_if(all, [&](const Listed& listed) {
        return !listed.position.name.starts_with(prefix) || (after && !sort->before(*after, listed.position));
    });
    const auto before = [&sort](const Position& a, const Position& b) { return sort->before(a, b); };
    std::ranges::sort(all, before, &Listed::position);
    const std::string leader = context.statements.leader();
    const ShardId own = context.parts.catalog.home().id();
    std::string out = "{\"streams\":[";
    for (const Listed& listed : std::span(all).first(std::min(limit, all.size()))) {
        append_comma(out);
        out += '{';
        for (const Field* field : *wanted) {
            append_name(out, field->name);
            field->append(out, listed, listed.stream->id.shard == own ? leader : listed.leader);
        }
        out += '}';
    }
    out += ']';
    if (!missing.empty()) out += ",\"missing_shards\":[" + missing + "]";
    if (all.size() > limit)
        append_member(out, "next", sort->text_of(all[limit - 1].position));
    else
        out += ",\"next\":null";
    return Answer{.body = std::move(out) + "}\n"};
}

Result<Answer> handle_views(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    TRY(statement::check_ready(context.statements));
    query::QueryRequest request;
    request.sql = "SELECT * FROM sys.views ORDER BY name";
    request.scope = call.caller.streams;
    request.now_ms = context.parts.clock.wall_ms();
    TextSink sink(ResultFormat::json_objects);
    const statement::Request gathered{.text = request.sql,
                                      .arrived_us = call.arrived_us,
                                      .committed = call.committed,
                                      .pool = &context.own_queries()};
    TRY(cluster::is_sharded(context.options.shards)
            ? statement::execute(context.statements, call.caller, gathered, sink).summary
            : context.own_queries().run(request, sink));
    return Answer{.body = "{\"views\":[" + sink.text.substr(sink.rows_begin) + "]}\n"};
}

Result<Answer> handle_stream(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const auto [snapshot, stream, shard] = TRY(called_stream(context, call));
    wait_for_own_writes(context, call, shard);
    const StreamState state = TRY(read_stream_state(context, *stream, call.caller.streams, *snapshot));
    const std::string node = context.statements.leader();
    std::string out = "{";
    append_members(out,
                   {{"name", stream->name}, {"id", stream->id.text()}, {"leader", node}, {"shard", shard.id().value}});
    append_members(out, {{"version", stream->version}, {"created_at", record::format_rfc3339(stream->created_at_ms)}});
    out += ",\"partitions\":[";
    for (std::size_t p = 0; p < state.offsets.size(); ++p) {
        const auto [start, end, removed] = state.offsets[p];
        append_object(out, {{"partition", p},
                            {"leader", node},
                            {"start_offset", start},
                            {"end_offset", end},
                            JsonMember("removed", removed).only_if(removed > 0)});
    }
    out += ']';
    append_columns(out, stream->schema);
    append_settings(out, *stream);
    const auto& [stored, duplicate, dead_lettered, refused_count] = state.counters;
    append_name(out, "counters");
    append_object(out, {{"received", stored + duplicate + dead_lettered + refused_count},
                        {"stored", stored},
                        {"duplicate", duplicate},
                        {"dead_lettered", dead_lettered},
                        {"refused", refused_count}});
    append_member(out, "bad_times", state.bad_times);
    if (state.kept_since_ms && stream->is_shortened(*state.kept_since_ms, shard.append_clock_ms()))
        append_member(out, "kept_since", record::format_rfc3339(*state.kept_since_ms));
    out += ",\"changes\":[" + state.changes + ']';
    append_member(out, "applied_index", index_text(shard.id(), state.applied));
    return Answer{.body = out + "}\n"};
}

}  // namespace weir::http
