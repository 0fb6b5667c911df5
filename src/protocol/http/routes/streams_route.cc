// GET below /v1 that are not SQL: streams, one stream, views.
#include "apply/tables.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "base/wire.h"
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

// Rows as objects in one array.
class ObjectSink : public query::ResultSink {
  public:
    bool columns(const std::vector<query::QueryColumn>& columns) override {
        for (const auto& c : columns) {
            types_.push_back(c.type);
            std::string key;
            append_json_string(key, c.name);
            keys_.push_back(key + ':');
        }
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        out += out.empty() ? "{" : ",{";
        for (std::size_t i = 0; i < values.size(); ++i) {
            if (i > 0) out += ',';
            out += keys_[i];
            append_json_value(out, types_[i], values[i]);
        }
        out += '}';
        return true;
    }
    std::string out;

  private:
    std::vector<std::string> types_, keys_;
};

struct StreamState {
    std::vector<std::array<std::int64_t, 3>> offsets;  // a partition: start, end, gaps
    std::array<std::int64_t, 4> counters{};            // stored, duplicate, dead_lettered, refused
    std::int64_t bad_times = 0;                        // of the stored
    std::string changes;                               // JSON objects with commas between them, oldest first
    LogIndex applied;
};

// `row`: time, key, object, statement.
void append_change(std::string& out, const std::vector<store::Value>& row) {
    out += out.empty() ? "{" : ",{";
    append_member(out, "time", record::format_rfc3339(row[0].integer));
    append_name(out, "key");
    append_json_value(out, "TEXT", row[1]);
    append_member(out, "object", row[2].text);
    append_member(out, "statement", row[3].text);
    out += '}';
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
    append_name(out, "settings");
    out += '{';
    append_member(out, "partitions", schema.partitions);
    if (schema.partition_by >= 0) append_member(out, "partition_by", column(schema.partition_by));
    append_member(out, "retain", record::format_duration(stream.retain_ms));
    if (stream.retain_bytes >= 0) append_member(out, "retain_bytes", stream.retain_bytes);
    if (schema.event_time >= 0) {
        append_member(out, "event_time", column(schema.event_time));
        append_member(out, "delay", record::format_duration(schema.delay_ms));
        if (schema.idle_after_ms >= 0) append_member(out, "idle_after", record::format_duration(schema.idle_after_ms));
        append_member(out, "max_future", record::format_duration(schema.max_future_ms));
    }
    if (!schema.dedup_key.empty()) {
        out += ",\"dedup_key\":[";
        for (std::size_t i = 0; i < schema.dedup_key.size(); ++i) {
            if (i > 0) out += ',';
            append_json_string(out, column(schema.dedup_key[i]));
        }
        out += ']';
        append_member(out, "dedup_within", record::format_duration(schema.dedup_within_ms));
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
    append_name(out, "columns");
    out += '[';
    for (const record::Column& c : schema.columns) {
        append_comma(out);
        out += '{';
        append_member(out, "name", c.name);
        append_member(out, "type", c.is_untyped ? "ANY" : record::type_name(c.type));
        if (c.time_rule != nullptr && !c.time_rule->format().empty())
            append_member(out, "format", c.time_rule->format());
        if (c.number_format != record::NumberFormat::plain)
            append_member(out, "format", record::number_format_name(c.number_format));
        if (c.time_rule != nullptr && !c.time_rule->zone().empty()) append_member(out, "zone", c.time_rule->zone());
        append_member(out, "path", c.path_text);
        append_flag(out, "not_null", c.not_null);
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
        return (column == "name" ? "" : std::to_string(place.number) + ':') + std::string(place.name);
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
        const std::size_t comma = std::min(text.find(','), text.size());
        const auto* field = std::ranges::find(fields, text.substr(0, comma), &Field::name);
        if (field == std::end(fields) || std::ranges::find(wanted, field) != wanted.end()) return std::nullopt;
        wanted.push_back(field);
        text.remove_prefix(std::min(comma + 1, text.size()));
    }
    return wanted;
}

}  // namespace

Result<std::string> answer_streams(const RouteContext& context, std::string_view bytes) {
    WireReader in(bytes);
    const sql::StreamScope scope = TRY(statement::read_scope(in));
    TRY(check_ready(context));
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

Answer handle_streams(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (auto problem = check_known(parameters, {"prefix", "sort", "after", "limit", "fields", "partial"}))
        return answer_of(*problem);
    const auto partial = parameter(parameters, "partial").value_or("false");
    if (partial != "true" && partial != "false") return answer_of(bad_parameter("partial is true or false"));
    const auto sort = parse_sort(parameter(parameters, "sort").value_or("name"));
    if (!sort)
        return answer_of(bad_parameter("sort is name, events, bytes or created_at, with - in front for descending"));
    std::size_t limit = page_default;
    if (const auto text = parameter(parameters, "limit")) {
        const auto value = parse_unsigned(*text, page_max);
        if (!value || *value == 0) return answer_of(bad_parameter("limit is a number from 1 to 10000"));
        limit = static_cast<std::size_t>(*value);
    }
    const auto wanted = parse_fields(parameter(parameters, "fields").value_or(""));
    if (!wanted) return answer_of(bad_parameter("fields are members of a stream, each once, such as name,events"));
    std::optional<Position> after;
    const auto after_text = parameter(parameters, "after");
    if (after_text && !after_text->empty()) {
        after = sort->parse_position(*after_text);
        if (!after) return answer_of(bad_parameter("after is the `next` of a page in the same order"));
    }
    if (const Status ready = check_ready(context); !ready) return refused(ready.error());
    auto read = read_streams(context, call.caller.streams);
    if (!read) return refused(read.error());
    std::vector<Listed>& all = read.value();
    std::string missing;
    if (cluster::is_sharded(context.options.shards)) {
        const auto down = add_other_shards(*context.options.shards, call.caller.streams, partial == "true", all);
        if (!down) return refused(down.error());
        for (const ShardId shard : down.value())
            missing += (missing.empty() ? "" : ",") + std::to_string(shard.value);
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
    Answer answer;
    answer.body = "{\"streams\":[";
    for (const Listed& listed : std::span(all).first(std::min(limit, all.size()))) {
        append_comma(answer.body);
        answer.body += '{';
        for (const Field* field : *wanted) {
            append_name(answer.body, field->name);
            field->append(answer.body, listed, listed.stream->id.shard == own ? leader : listed.leader);
        }
        answer.body += '}';
    }
    answer.body += ']';
    if (!missing.empty()) answer.body += ",\"missing_shards\":[" + missing + "]";
    append_name(answer.body, "next");
    if (all.size() > limit)
        append_json_string(answer.body, sort->text_of(all[limit - 1].position));
    else
        answer.body += "null";
    answer.body += "}\n";
    return answer;
}

Answer handle_views(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    if (const Status ready = check_ready(context); !ready) return refused(ready.error());
    query::QueryRequest request;
    request.sql = "SELECT * FROM sys.views ORDER BY name";
    request.rows_max = page_max;
    request.scope = call.caller.streams;
    request.now_ms = context.parts.clock.wall_ms();
    ObjectSink sink;
    const statement::Request gathered{.text = request.sql,
                                      .arrived_us = call.arrived_us,
                                      .committed = call.committed,
                                      .pool = &context.own_queries()};
    const auto summary = cluster::is_sharded(context.options.shards)
                             ? statement::execute(context.statements, call.caller, gathered, sink).summary
                             : context.own_queries().run(request, sink);
    if (!summary) return refused(summary.error());
    Answer answer;
    answer.body = "{\"views\":[" + sink.out + "]}\n";
    return answer;
}

Answer handle_stream(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    // Before the name: a node that is still reading its log does not know its streams.
    if (const Status ready = check_ready(context); !ready) return refused(ready.error());
    const auto snapshot = catalog::within(context.parts.catalog.snapshot(), call.caller.streams);
    const auto stream = snapshot->stream(snapshot->declared_name(call.parameter));
    if (!stream) return refused(catalog::no_stream(*snapshot, call.parameter));
    shard::Handle& shard = context.parts.catalog.shard_of(*stream);
    [[maybe_unused]] const bool seen = wait_visible(context, shard, call.committed, own_writes_wait_ms);
    const auto read = read_stream_state(context, *stream, call.caller.streams, *snapshot);
    if (!read) return refused(read.error());
    const StreamState& state = read.value();
    const std::string node = context.statements.leader();
    Answer answer;
    std::string& out = answer.body;
    out += '{';
    append_member(out, "name", stream->name);
    append_member(out, "id", stream->id.text());
    append_member(out, "leader", node);
    append_member(out, "shard", static_cast<std::int64_t>(shard.id().value));
    append_member(out, "version", static_cast<std::int64_t>(stream->version));
    append_member(out, "created_at", record::format_rfc3339(stream->created_at_ms));
    out += ",\"partitions\":[";
    for (std::size_t p = 0; p < state.offsets.size(); ++p) {
        append_comma(out);
        out += '{';
        append_member(out, "partition", static_cast<std::int64_t>(p));
        append_member(out, "leader", node);
        append_member(out, "start_offset", state.offsets[p][0]);
        append_member(out, "end_offset", state.offsets[p][1]);
        if (state.offsets[p][2] > 0) append_member(out, "removed", state.offsets[p][2]);
        out += '}';
    }
    out += ']';
    append_columns(out, stream->schema);
    append_settings(out, *stream);
    const auto& [stored, duplicate, dead_lettered, refused_count] = state.counters;
    out += ",\"counters\":{";
    append_member(out, "received", stored + duplicate + dead_lettered + refused_count);
    append_member(out, "stored", stored);
    append_member(out, "duplicate", duplicate);
    append_member(out, "dead_lettered", dead_lettered);
    append_member(out, "refused", refused_count);
    out += '}';
    append_member(out, "bad_times", state.bad_times);
    out += ",\"changes\":[" + state.changes + ']';
    append_member(out, "applied_index", index_text(shard.id(), state.applied));
    out += "}\n";
    return answer;
}

}  // namespace weir::http
