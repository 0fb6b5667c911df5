// POST /v1/streams/{stream}/proposal: the columns and the CREATE STREAM that fit the beginning of a file.
// GET /v1/streams/{stream}/identity: which cluster and which stream a sender reaches under this name.
#include "base/format_rules.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "http/detail/call.h"
#include "http/detail/ingest_answer.h"
#include "http/detail/read_wait.h"
#include "record/path.h"
#include "record/proposal.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/statement.h"

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

namespace weir::http {
namespace {

using record::DateOrder;
using record::Proposal;
using record::ProposedColumn;

Status take_sample_type(std::string_view content_type, record::Sample& sample) {
    const MediaType type = media_type_of(content_type);
    if (type.name == "text/csv") sample.is_table = true;
    if (is_json_type(type.name) || type.name == "application/x-ndjson") sample.is_table = false;
    for (const auto& [name, value] : type.parameters)
        if (const Status set = sample.table.set(name, value); !set)
            return bad_input("in Content-Type, " + set.error().detail);
    if (type.charset.empty()) return {};
    sample.encoding = record::parse_text_encoding(type.charset);
    if (!sample.encoding) return bad_input(concat("the charset must be one of ", record::text_encodings_read));
    return {};
}

// `list` has the bytes of each table, as in "120,4096-cut".
Status take_sample_files(std::string_view list, record::Sample& sample) {
    std::string_view rest = sample.bytes;
    while (!list.empty() && sample.files.size() < record::proposal_tables_max) {
        const std::string_view item = list.substr(0, list.find(','));
        const bool is_cut = item.ends_with("-cut");
        const auto size = number_from<std::size_t>(item.substr(0, item.size() - (is_cut ? 4 : 0)));
        if (!size || *size > rest.size()) break;
        sample.files.push_back({rest.substr(0, *size), !is_cut});
        rest.remove_prefix(*size);
        list.remove_prefix(std::min(list.size(), item.size() + 1));
    }
    if (list.empty() && rest.empty() && sample.is_table == true) return {};
    return bad_input(concat("files must list the sizes of up to ", record::proposal_tables_max,
                            " CSV files that make up the body, such as files=120,4096-cut"));
}

Result<record::Sample> sample_of(const Call& call, const Parameters& parameters) {
    record::Sample sample{.bytes = call.body};
    TRY(take_sample_type(call.content_type, sample));
    sample.is_whole = !TRY(flag_parameter(parameters, "cut"));
    if (TRY(flag_parameter(parameters, "types"))) {
        sample.stated_types = sample.bytes.substr(0, sample.bytes.find('\n'));
        sample.bytes.remove_prefix(sample.stated_types.size());
    }
    if (const auto files = filled_parameter(parameters, "files")) TRY(take_sample_files(*files, sample));
    const std::string_view order = parameter(parameters, "date_order").value_or("");
    if (!order.empty() && order != "dmy" && order != "mdy") return bad_input("date_order takes dmy or mdy");
    if (!order.empty()) sample.date_order = order == "dmy" ? DateOrder::day_first : DateOrder::month_first;
    sample.wants_dates = TRY(flag_parameter(parameters, "dates"));
    sample.time_zone = parameter(parameters, "time_zone").value_or("");
    if (!sample.time_zone.empty()) TRY(record::LocalClock::of(sample.time_zone, record::sql_zone_table));
    if (const auto each = filled_parameter(parameters, "each")) {
        auto path = record::parse_path(*each);
        if (!path) return bad_input("each must be the path of an array, such as each=$.Records");
        sample.each = std::move(path).value();
    }
    return sample;
}

constexpr std::int64_t followed_log_kept_ms = 30LL * 86'400'000;

// Leaves a year of room for the next file, or a day if the times may only lack their zone. SQL takes 100 years.
std::string max_future_of(const ProposedColumn& column) {
    return concat(column.future_days <= 1 ? 1 : std::min<std::int64_t>(column.future_days / 365 + 2, 100) * 365, "d");
}

std::string proposed_statement(const record::Sample& sample, const Proposal& proposal, std::string_view retain,
                               std::string_view text_column) {
    std::vector<std::string> lines;
    for (const ProposedColumn& column : proposal.columns) {
        const bool has_zone = !column.zone.empty() && column.choices[column.chosen].type == "TIMESTAMP";
        const bool needs_from = !column.pair.empty() || (!column.path.empty() && column.path != "$." + column.name);
        lines.push_back(concat(sql::quoted_if_needed(column.name), " ", column.choices[column.chosen].sql,
                               has_zone ? " ZONE " + sql::quote_string(column.zone) : "",
                               needs_from ? " FROM " + sql::quote_string(column.path) : "",
                               column.pattern.empty() ? "" : " MATCH " + sql::quote_string(column.pattern),
                               column.pair.empty() ? "" : " PAIR " + sql::quote_string(column.pair),
                               column.log_clause.empty() ? "" : " " + column.log_clause));
    }
    if (!text_column.empty() && std::ranges::count(proposal.columns, text_column, &ProposedColumn::name) == 0)
        lines.push_back(sql::quoted_if_needed(text_column) + " TEXT");
    if (proposal.event_time) {
        const ProposedColumn& time = proposal.columns[*proposal.event_time];
        std::string names = sql::quoted_if_needed(time.name);
        if (proposal.event_clock)
            names = concat("(", names, ", ", sql::quoted_if_needed(proposal.columns[*proposal.event_clock].name), ")",
                           sample.time_zone.empty() ? "" : " ZONE " + sql::quote_string(sample.time_zone));
        lines.push_back(concat("EVENT TIME ", names, time.future_days > 0 ? " MAX FUTURE " + max_future_of(time) : ""));
    }
    if (proposal.id)
        lines.push_back(concat("DEDUP KEY (", sql::quoted_if_needed(proposal.columns[*proposal.id].name),
                               ") WITHIN 7d IF IDENTICAL"));
    return concat("CREATE STREAM ", sql::quoted_if_needed(sample.stream), " (\n  ", join_with(lines, ",\n  "),
                  "\n) PARTITIONS 1 RETAIN ", retain);
}

void append_proposed_column(std::string& out, const ProposedColumn& column) {
    std::string choices = "[";
    for (const record::TypeChoice& choice : column.choices)
        append_object(choices, {{"type", choice.type},
                                {"sql", choice.sql},
                                {"rejected", choice.rejected},
                                JsonMember("first_rejected", choice.first_rejected).only_if(choice.rejected > 0)});
    append_object(out, {{"label", column.label},
                        JsonMember("path", column.path).only_if(!column.path.empty()),
                        JsonMember("match", column.pattern).only_if(!column.pattern.empty()),
                        JsonMember("pair", column.pair).only_if(!column.pair.empty()),
                        JsonMember("log", column.log_clause).only_if(!column.log_clause.empty()),
                        JsonMember("zone", column.zone).only_if(!column.zone.empty()),
                        {"name", column.name},
                        {"type", column.choices[column.chosen].type},
                        {"declared", column.is_declared},
                        {"values", column.values},
                        {"unique", column.is_unique},
                        JsonMember("max_future", max_future_of(column)).only_if(column.future_days > 0),
                        {"first_values", RawJson{json_strings(column.first_values)}},
                        {"first_dates", RawJson{json_strings(column.first_dates)}},
                        {"choices", RawJson{choices + ']'}}});
}

std::string layout_json(const Proposal& proposal) {
    const record::CsvLayout layout = proposal.layout.value_or(record::CsvLayout());
    return json_object({{"separator", std::string(1, layout.separator)},
                        {"header", layout.has_header},
                        {"title_rows", layout.header_row},
                        {"malformed_rows", proposal.malformed_rows},
                        {"leading_rows", RawJson{json_strings(proposal.leading_rows)}}});
}

// Whether SWAP or RENAME TO gave the stream its name, so that it continues the one that had the name before.
Result<bool> took_its_name(const RouteContext& context, const record::Stream& stream) {
    auto tables = TRY(open_tables(context, context.parts.catalog.shard_of(stream)));
    bool is_renamed = false;
    TRY(tables->begin_snapshot());
    TRY(tables->query_internal(
        concat("SELECT statement FROM _changes WHERE stream = ", static_cast<std::int64_t>(stream.id.packed())),
        [&is_renamed](const std::vector<store::Value>& row) {
            const auto parsed = sql::parse(row[0].text);
            const auto* alter = parsed ? std::get_if<sql::AlterStream>(&parsed.value()) : nullptr;
            is_renamed = is_renamed || (alter != nullptr && !alter->new_name.empty());
        }));
    tables->end_snapshot();
    return is_renamed;
}

}  // namespace

Result<Answer> handle_proposal(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters,
                    {"cut", "types", "date_order", "each", "follow", "text_column", "dates", "time_zone", "files"}));
    if (context.parts.clock.monotonic_us() >= call.query_deadline_us)
        return Error{Errc::overloaded, "all threads for queries were busy; try again"};
    record::Sample sample = TRY(sample_of(call, parameters));
    const bool follows = TRY(flag_parameter(parameters, "follow"));
    const std::optional<std::int64_t> setting_ms = context.parts.catalog.retain_setting_ms();
    // A setting does not shorten what is proposed, because the proposed DEDUP WITHIN must fit.
    const std::string retain = record::format_duration(
        follows && setting_ms ? std::max(*setting_ms, followed_log_kept_ms) : record::retain_forever_ms);
    const std::string min = follows && !setting_ms ? " MIN " + record::format_duration(followed_log_kept_ms) : "";
    const auto snapshot = context.parts.catalog.snapshot();
    const record::StreamPtr stream = snapshot->stream(snapshot->declared_name(call.parameter));
    if (stream != nullptr) sample.present = stream->schema.columns;
    sample.stream = call.parameter;
    sample.now_ms = context.parts.clock.wall_ms();
    Proposal proposal = TRY(record::propose_columns(sample));
    if (snapshot->format < since::dedup_if_identical) proposal.id.reset();  // a plain key could drop changed rows

    std::string columns = "[";
    for (const ProposedColumn& column : proposal.columns)
        append_proposed_column(columns, column);
    const auto name_of = [&proposal](std::optional<std::size_t> c) { return c ? proposal.columns[*c].name : ""; };
    const bool has_order = proposal.date_order != DateOrder::unknown;
    const bool is_settled = !proposal.columns.empty() && (has_order || proposal.ordered_date.empty());
    const std::string repeated_id =
        json_object({{"column", name_of(proposal.repeated_id)}, {"count", proposal.repeated_ids}});
    const std::string statement =
        proposed_statement(sample, proposal, retain + min, parameter(parameters, "text_column").value_or(""));
    return json_answer(
        {{"rows", proposal.rows},
         {"content_type", proposal.layout      ? "text/csv"
                          : proposal.has_lines ? "application/x-ndjson"
                                               : "application/json"},
         JsonMember("table", RawJson{layout_json(proposal)}).only_if(proposal.layout.has_value()),
         JsonMember("envelope", proposal.envelope).only_if(!proposal.envelope.empty()),
         {"columns", RawJson{columns + ']'}},
         JsonMember("ambiguous_date", proposal.ordered_date).only_if(!proposal.ordered_date.empty()),
         JsonMember("date_order", proposal.date_order == DateOrder::day_first ? "dmy" : "mdy").only_if(has_order),
         JsonMember("event_time", name_of(proposal.event_time)).only_if(proposal.event_time.has_value()),
         JsonMember("event_clock", name_of(proposal.event_clock)).only_if(proposal.event_clock.has_value()),
         JsonMember("id", name_of(proposal.id)).only_if(proposal.id.has_value()),
         JsonMember("repeated_id", RawJson{repeated_id}).only_if(proposal.repeated_id.has_value()),
         {"retain", retain},
         {"notes", RawJson{json_strings(proposal.notes)}},
         JsonMember("statement", statement).only_if(is_settled)});
}

Result<Answer> handle_identity(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {}));
    // A key that may only send can ask too, so the route leaves the scope to its handler.
    TRY(context.statements.auth.check_stream(call.caller, call.parameter, call.route->pattern));
    TRY(statement::check_ready(context.statements));
    // A node that lags could deny a stream that exists, and its sender would then send everything again.
    if (!statement::catch_up_with_leader(context.statements).is_current())
        return Error{Errc::overloaded, "this node is behind the log; try again"};
    const auto snapshot = context.parts.catalog.snapshot();
    const record::StreamPtr stream = snapshot->stream(snapshot->declared_name(call.parameter));
    const std::string cluster = public_cluster_id(context.parts.catalog.home());
    if (stream == nullptr) return json_answer({{"cluster_id", cluster}});
    const bool is_renamed = TRY(took_its_name(context, *stream));
    return json_answer({{"cluster_id", cluster}, {"stream_id", public_stream_id(*stream)}, {"renamed", is_renamed}});
}

}  // namespace weir::http
