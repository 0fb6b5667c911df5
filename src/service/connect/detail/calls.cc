#include "connect/detail/calls.h"

#include "base/ascii.h"
#include "binder/tokens.h"
#include "connection/webhook.h"
#include "record/time.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"

#include <algorithm>
#include <set>
#include <variant>

namespace weir::connect {
namespace {

// Whether events of `from` reach the sink's own stream, through flows and the answers of other sinks.
bool feeds_sink(const catalog::CatalogSnapshot& present, ObjectId from, const Definition& sink) {
    const std::vector<Definition> connectors = definitions_in(*present.objects);
    std::set<ObjectId> reached{from};
    for (std::size_t before = 0; std::exchange(before, reached.size()) != reached.size();) {
        for (const auto& flow : present.views)
            if (std::ranges::any_of(flow.value->sources, [&reached](ObjectId id) { return reached.contains(id); }))
                reached.insert(flow.value->id);
        for (const Definition& other : connectors)
            if (other.makes_calls() && reached.contains(ObjectId::from_packed(other.relation_id)))
                reached.insert(ObjectId::from_packed(other.answers_id));
    }
    return reached.contains(ObjectId::from_packed(sink.relation_id));
}

std::string cycle_text(const Definition& sink) {
    return concat("the answers in ", sink.said.call.stream, " would reach ", sink.said.relation,
                  " and cause calls without end. Return them into a stream that ", sink.said.relation,
                  " does not read");
}

Result<ObjectId> create_answer_stream(const Parts& parts, const record::Stream& input, const std::string& name) {
    const record::Schema& schema = input.schema;
    const std::string text = concat(
        "CREATE STREAM ", sql::quoted_if_needed(name),
        " (event_time TIMESTAMP, input JSON, status INTEGER, answer JSON, EVENT TIME event_time DELAY ",
        record::format_duration(schema.delay_ms),
        schema.idle_after_ms < 0 ? "" : " IDLE AFTER " + record::format_duration(schema.idle_after_ms), " MAX FUTURE ",
        record::format_duration(schema.future_allowed_ms()),
        schema.trusts_clocks ? " CLOCKS TRUSTED" : " CLOCKS UNTRUSTED", ") PARTITIONS ", schema.partitions, " RETAIN ",
        input.retain_ms == record::retain_forever_ms ? "FOREVER" : record::format_duration(input.retain_ms));
    const Format format = parts.catalog.snapshot()->format;
    TRY(sql::check_name(name));
    auto create = std::get<sql::CreateStream>(TRY(sql::parse(text)));
    create.sent.text = text;
    create.retain_bytes = input.retain_bytes;
    create.retain_min_ms = input.retain_min_ms;
    TRY(sql::settle_stream(create, nullptr, format));
    const Result<catalog::Changed> created = parts.catalog.create(create);
    if (created) return created.value().id;
    if (created.error().code != Errc::already_exists) return created.error();
    return make_error(Errc::conflict, "the answers need a stream on the shard of ", input.name, ", and ",
                      created.error().detail, ". Choose another name");
}

}  // namespace

std::vector<std::string*> request_columns(sql::CallClauses& call) {
    std::vector<std::string*> columns;
    for (std::string& column : call.path)
        columns.push_back(&column);
    for (auto* list : {&call.query, &call.members})
        for (auto& [column, name] : *list)
            columns.push_back(&column);
    if (!call.body.empty()) columns.push_back(&call.body);
    return columns;
}

Status bind_call_clauses(const Parts& parts, connection::Kind kind, Definition& sink) {
    if (kind != connection::Kind::webhook)
        return make_error(Errc::invalid_argument, "RETURNING INTO needs a connection with an HTTP address, and ",
                          sink.said.connection, " is ", connection::kind_name(kind));
    if (sink.is_keyed)
        return make_error(Errc::invalid_argument, "RETURNING INTO makes a call for each event, and ",
                          sink.said.relation, " has rows that change. Read a stream or a derived stream");
    for (std::string* name : request_columns(sink.said.call)) {
        const auto column = std::ranges::find(sink.columns, lower_ascii(*name), lower_ascii);
        if (column == sink.columns.end())
            return make_error(Errc::invalid_argument, sink.said.relation, " has no column ", *name,
                              ". Add it with ALTER STREAM, or compute it in a derived stream");
        *name = *column;
    }
    return check_placeholders(TRY(parts.connections()->named(sink.said.connection)), sink.said.call);
}

Status check_placeholders(const connection::Connection& service, const sql::CallClauses& call) {
    if (const auto names = connection::placeholders_in(service.parts.query); !names.empty())
        return make_error(Errc::invalid_argument, "the url of ", service.name, " has {", names[0],
                          "} in its query. Remove that parameter, and give the sink QUERY (column AS parameter)");
    const std::vector<std::string_view> names = connection::placeholders_in(service.parts.path);
    for (std::size_t at = 0; at < names.size(); at++) {
        const auto is_it = [&](const std::string& column) { return sql::same_word(column, names[at]); };
        if (at >= call.path.size() || (!is_it(call.path[at]) && std::ranges::any_of(call.path, is_it)))
            return make_error(Errc::invalid_argument, "the url of ", service.name, " has {", names[at],
                              "}. Give the sink PATH (column, ...), with one column for each such name, in the url's "
                              "order");
    }
    return {};
}

std::vector<std::string> warnings_of_placeholders(const Parts& parts, const Definition& sink) {
    const auto connections = parts.connections();
    const auto service = connections->named(sink.said.connection);
    if (sink.makes_calls() || !service || service.value().kind != connection::Kind::webhook) return {};
    const std::string address = concat(service.value().parts.path, '?', service.value().parts.query);
    const std::vector<std::string_view> names = connection::placeholders_in(address);
    if (names.empty()) return {};
    return {concat("{", names[0], "} in the url of ", sink.said.connection,
                   " is sent as it is. To fill it from each event, use RETURNING INTO with PATH or QUERY")};
}

Status open_answer_stream(const Parts& parts, Definition& sink) {
    const auto present = parts.catalog.snapshot();
    std::string& name = sink.said.call.stream;
    name = present->declared_name(name);
    const record::StreamPtr answers = present->stream(name), input = present->stream(sink.said.relation);
    if (answers == nullptr) {
        if (input == nullptr) return catalog::no_stream(*present, sink.said.relation);
        sink.answers_id = TRY(create_answer_stream(parts, *input, name)).packed();
        return {};
    }
    if (feeds_sink(*present, answers->id, sink)) return Error{Errc::invalid_argument, cycle_text(sink)};
    if (answers->is_derived) return apply::takes_no_events(*answers);
    if (answers->is_table())
        return make_error(Errc::invalid_argument, name,
                          " is a table, and answers are events. Return them into a stream, and derive the table");
    sink.answers_id = answers->id.packed();
    return {};
}

Status check_call_limits(const Definition& sink, connection::Kind kind) {
    const sql::CallClauses& call = sink.said.call;
    if (sink.makes_calls() && call.attempts == 0)
        return Error{
            Errc::invalid_argument,
            "with RETURNING INTO, ATTEMPTS must be at least 1. To wait at an event that fails, use ON ERROR STOP"};
    if (sink.makes_calls() || call_limits_settings({}, call).empty()) return {};
    if (kind != connection::Kind::webhook)
        return make_error(Errc::invalid_argument,
                          "CONCURRENCY, RATE, ATTEMPTS, TIMEOUT and CACHE need a connection with an HTTP address, and ",
                          sink.said.connection, " is ", connection::kind_name(kind));
    if (call.cache_ms > 0) return Error{Errc::invalid_argument, "CACHE keeps answers, so it needs RETURNING INTO"};
    if (sink.is_keyed && (call.concurrency > 1 || call.attempts > 0 || call.rate > 0))
        return make_error(Errc::invalid_argument, "CONCURRENCY, RATE and ATTEMPTS are for streams. The rows of ",
                          sink.said.relation,
                          " replace each other and are sent in order, so its webhook can only have TIMEOUT");
    return {};
}

void alter_call_limits(const sql::CallClauses& limits, Definition& sink) {
    for (const auto limit : sql::call_limits)
        if (limits.*limit >= 0) sink.said.call.*limit = limits.*limit;
}

std::string call_limits_settings(const sql::CallClauses& stored, const sql::CallClauses& wanted) {
    if (std::ranges::all_of(sql::call_limits, [&](const auto limit) { return stored.*limit == wanted.*limit; }))
        return {};
    return concat(" CONCURRENCY ", wanted.concurrency, " RATE ", wanted.rate, " PER ",
                  record::format_duration(wanted.rate_per_ms), " ATTEMPTS ", wanted.attempts, " TIMEOUT ",
                  record::format_duration(wanted.timeout_ms), " CACHE ", record::format_duration(wanted.cache_ms));
}

Result<record::StreamPtr> answer_stream(const catalog::CatalogSnapshot& present, const Definition& sink) {
    record::StreamPtr answers = present.stream(sink.said.call.stream);
    if (answers == nullptr || answers->id.packed() != sink.answers_id)
        return make_error(Errc::unsupported, "stream ", sink.said.call.stream,
                          " was dropped. To go on with a new one of that name: RESUME SINK ",
                          sql::quoted_if_needed(sink.said.name));
    if (feeds_sink(present, answers->id, sink)) return Error{Errc::unsupported, cycle_text(sink)};
    return answers;
}

}  // namespace weir::connect
