// GET /v1/streams/{stream}/fields: what a search can name, and the SQL that reads each field.
// GET /v1/streams/{stream}/search: how a search is read, term by term.
#include "base/json_text.h"
#include "base/number_text.h"
#include "binder/search.h"
#include "binder/search_calls.h"
#include "binder/tokens.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "query/sampled_fields.h"
#include "record/event_fields.h"
#include "record/session_zone.h"
#include "record/time_rule.h"
#include "statement/execute.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <vector>

namespace weir::http {
namespace {

struct SampledStream {
    record::StreamPtr stream;
    sql::TableShape shape;
    std::vector<query::SampledField> sample;
};

Result<SampledStream> sampled_stream(const RouteContext& context, const Call& call) {
    const auto [snapshot, stream, shard] = TRY(called_stream(context, call));
    (void)wait_and_say_if_behind(context, call, shard);
    TRY(check_reads_customers(context, call));
    const auto reader = TRY(open_tables(context, shard));
    TRY(reader->begin_snapshot());
    std::vector<query::SampledField> sample = TRY(query::sampled_fields(*reader, stream->id));
    reader->end_snapshot();
    return SampledStream{stream, sql::stream_shape(stream->name, stream->schema), std::move(sample)};
}

// Runs a query with this search to get its warnings, which depend on the events. Returns nothing if the query fails.
std::optional<Warnings> warnings_of_query(const RouteContext& context, const Call& call, const std::string& stream,
                                          const std::string& search, std::string_view zone) {
    const std::string in_zone = zone.empty() ? "" : " AT TIME ZONE " + sql::quote_string(zone);
    const statement::Request request{.text = concat("SELECT 1 FROM ", sql::quoted_name(stream), " WHERE search(",
                                                    sql::quote_string(search), in_zone, ") LIMIT 0"),
                                     .arrived_us = call.arrived_us,
                                     .committed = call.committed,
                                     .pool = &context.statements.queries};
    TextSink none(ResultFormat::ndjson);
    const statement::Outcome outcome = statement::execute(context.statements, call.caller, request, none);
    return outcome.summary ? std::optional(outcome.summary.value().warnings) : std::nullopt;
}

JsonMember filled_or_null(std::string_view name, std::string_view text) {
    return text.empty() ? JsonMember(name, RawJson{"null"}) : JsonMember(name, text);
}

// A negative `share` means that it is unknown, and is written as null.
void append_search_field(std::string& out, const query::SampledField& field, std::string_view source,
                         const std::string& sql) {
    std::string share = field.share < 0 ? "null" : "";
    if (share.empty()) append_real(share, std::ceil(field.share * 1000) / 1000);
    append_object(out, {{"name", field.name},
                        {"source", source},
                        filled_or_null("path", field.path),
                        {"type", field.type},
                        {"sql", sql},
                        {"share", RawJson{share}}});
}

std::string search_fields_json(const SampledStream& of, const std::string& event) {
    std::string out = "[";
    std::vector<std::string> listed;
    for (std::size_t c = 0; c < of.shape.fields.size(); ++c) {
        const record::Column& column = of.stream->schema.columns[c];
        const std::vector<std::string>& names = of.shape.fields[c].names;
        const bool is_bare = of.shape.fields[c].reads_bare_value;
        double share = names.empty() || is_bare || of.sample.empty() ? -1 : 0;
        for (const query::SampledField& field : of.sample)
            if (share >= 0 && std::ranges::count(names, field.name) > 0) share = std::min(share + field.share, 1.0);
        const std::string path = column.source != record::ColumnSource::value ? "" : is_bare ? "$" : column.path_text;
        append_search_field(out, {column.name, path, column.declared_type(), share}, "column",
                            sql::quoted_if_needed(column.name));
        listed.push_back(column.name);
        listed.insert(listed.end(), names.begin(), names.end());
    }
    for (const query::SampledField& field : of.sample) {
        if (field.type.empty() || std::ranges::count(listed, field.name) > 0) continue;
        listed.push_back(field.name);
        if (field.path.empty() && (field.name == "_key" || field.name == "_value"))
            append_search_field(out, field, field.name == "_key" ? "key" : "column", field.name);
        else if (field.path.empty() && field.name.starts_with(record::header_prefix))
            append_search_field(out, field, "header",
                                concat("header_value(_headers, ",
                                       sql::quote_string(field.name.substr(record::header_prefix.size())), ")"));
        else
            append_search_field(out, field, field.path.empty() ? "pair" : "member",
                                concat("event_field(", event, ", ", sql::quote_string(field.name), ")"));
    }
    return out + ']';
}

std::string time_field_json(const SampledStream& of) {
    const record::Schema& schema = of.stream->schema;
    std::string time = schema.event_time < 0 ? "_append_time" : sql::quoted_if_needed(of.shape.event_time);
    if (schema.has_event_days()) time = concat("CAST(", time, " AS TIMESTAMP)");
    if (schema.event_clock >= 0) time = concat("(", time, " + ", sql::quoted_if_needed(of.shape.event_clock), ")");
    if (schema.event_zone != nullptr)
        time =
            concat("(CAST(", time, " AS TIMESTAMP) AT TIME ZONE ", sql::quote_string(schema.event_zone->zone()), ")");
    if (schema.event_time >= 0 && (schema.lenient || schema.keeps_all()))
        time = concat("coalesce(", time, ", _append_time)");
    return json_object({filled_or_null("field", of.shape.event_time), {"sql", time}});
}

// Returns the member that most sampled events have their level or message in. Null: there is none.
const query::SampledField* usual_log_member(const SampledStream& of, record::LogRole role, bool takes_vague) {
    const auto listed = role == record::LogRole::level ? record::level_member : record::message_member;
    const query::SampledField* best = nullptr;
    for (const query::SampledField& field : of.sample) {
        const record::LogMember* member = field.path.empty() ? nullptr : listed(field.name);
        if (member == nullptr || (member->is_vague && !takes_vague) ||
            (role == record::LogRole::message && field.type != "TEXT"))
            continue;
        if (best == nullptr || (field.share >= 0.5 && member < listed(best->name))) best = &field;
    }
    return best;
}

}  // namespace

Result<Answer> handle_fields(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    using record::LogRole;
    TRY(check_known(parameters, {}));
    const SampledStream of = TRY(sampled_stream(context, call));
    const sql::LogSql log = sql::log_sql(of.shape);
    const query::SampledField* message =
        usual_log_member(of, LogRole::message, usual_log_member(of, LogRole::level, false) != nullptr);
    const query::SampledField* level = usual_log_member(of, LogRole::level, message != nullptr);
    const auto role_json = [&of](LogRole role, const std::string& column, const query::SampledField* usual,
                                 const std::string& sql) {
        const auto declared = std::ranges::find(of.shape.fields, role, &sql::FieldColumn::role);
        const bool is_declared = declared != of.shape.fields.end();
        return json_object({filled_or_null("field", column.empty() && usual != nullptr ? usual->name : column),
                            {"sql", sql},
                            filled_or_null("scale", is_declared ? declared->scale : "").only_if(role == LogRole::level),
                            {"declared", is_declared}});
    };
    const bool is_log = std::ranges::count(of.shape.fields, LogRole::message, &sql::FieldColumn::role) > 0 ||
                        (message != nullptr ? message->share >= 0.5 : !log.message_column.empty());
    return json_answer({{"stream", of.stream->name},
                        {"time", RawJson{time_field_json(of)}},
                        {"level", RawJson{role_json(LogRole::level, log.level_column, level, log.level)}},
                        {"message", RawJson{role_json(LogRole::message, log.message_column, message, log.message)}},
                        {"event", RawJson{json_object({{"sql", log.event}})}},
                        {"is_log", is_log},
                        {"fields", RawJson{search_fields_json(of, log.event)}}});
}

Result<Answer> handle_search(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"q", "time_zone"}));
    const std::string zone_name(parameter(parameters, "time_zone").value_or(""));
    std::optional<record::SessionZone> zone;
    if (!zone_name.empty()) zone = TRY(record::SessionZone::of(zone_name));
    const std::string text(parameter(parameters, "q").value_or(""));
    const SampledStream of = TRY(sampled_stream(context, call));
    const sql::Search search = TRY(sql::compile_search_in(zone, text, of.shape, ""));
    std::string terms = "[";
    const std::optional<Warnings> of_query = warnings_of_query(context, call, of.stream->name, text, zone_name);
    Warnings warnings;
    for (const sql::SearchTerm& term : search.terms) {
        query::UnknownField doubt{term.warning, ""};
        WarningCode code = term.may_match ? WarningCode::unknown_member : WarningCode::search_term;
        const auto unknown =
            term.member.empty() ? std::nullopt : query::unknown_field(*of.stream, of.sample, term.member);
        if (unknown && (!of_query || std::ranges::count(*of_query, unknown->warning, &Warning::text) > 0)) {
            doubt = *unknown;
            code = WarningCode::unknown_member;
        }
        if (!doubt.warning.empty()) add_once(warnings, {code, doubt.warning});
        append_object(terms, {{"text", text.substr(term.from, term.to - term.from)},
                              {"from", term.from},
                              {"to", term.to},
                              {"kind", term.kind},
                              filled_or_null("field", term.field),
                              {"negated", term.is_negated},
                              {"meaning", term.meaning},
                              {"highlight", RawJson{json_strings(term.highlights)}},
                              filled_or_null("warning", doubt.warning),
                              filled_or_null("suggestion", doubt.suggestion)});
    }
    for (const Warning& warning : of_query.value_or(Warnings()))
        if (warning.code == WarningCode::near_miss) warnings.push_back(warning);
    return json_answer({{"sql", search.sql},
                        {"terms", RawJson{terms + ']'}},
                        {"warnings", RawJson{json_strings(texts_of(warnings))}},
                        {"warning_codes", RawJson{json_warning_codes(warnings)}}});
}

}  // namespace weir::http
