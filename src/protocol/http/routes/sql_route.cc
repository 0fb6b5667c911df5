// GET and POST /v1/sql: a statement (statement/execute.h), and its rows as they come.
#include "base/ascii.h"
#include "base/reason.h"
#include "binder/tokens.h"
#include "http/detail/bearer.h"
#include "http/detail/call.h"
#include "http/detail/ingest_plan.h"
#include "http/detail/parquet_result.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "http/detail/sql_request.h"
#include "http/serving/tiles.h"
#include "query/query_log.h"
#include "sql/statement.h"
#include "statement/execute.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::http {
namespace {

// Text a result gathers before the answer begins. Until then an error has its own status; from then on it can only
// cut the answer off. NDJSON is for those who want rows as they come, the others get the better errors.
constexpr std::size_t unsent_max = 1 << 20;
constexpr std::size_t ndjson_unsent_max = 32 << 10;
constexpr std::int64_t ndjson_patience_us = 50'000;

// Rows on their way from a query to a client, no more than `unsent_max` behind each other.
class AnswerSink : public query::ResultSink {
  public:
    AnswerSink(const RouteContext& context, ResultFormat format, Reply& reply)
        : context_(context),
          format_(format),
          writer_(format),
          reply_(reply),
          sent_us_(context.parts.clock.monotonic_us()) {}

    void begin_read(const statement::Freshness& freshness, std::int64_t deadline_us) {
        is_read_ = true;
        is_behind_ = !freshness.is_current();
        fields_ = freshness_fields(freshness);
        if (!freshness.faults.empty()) {
            health_ = enum_name(freshness.faults.front().health);
            fields_ += health_fields(freshness.faults.front());
        }
        if (!end_field_names(format_).empty()) {
            fields_ += warning_fields(freshness.warnings);
            warnings_in_head_ = std::ssize(freshness.warnings);
        }
        reply_.wait_until(deadline_us);
        reply_.allow_spool();
    }
    bool columns(const std::vector<query::QueryColumn>& columns) override {
        writer_.columns(columns, text_);
        parquet_.columns(columns);
        return !context_.stopping.load();
    }
    bool row(const std::vector<store::Value>& values) override {
        if (format_ == ResultFormat::parquet)
            written_ = parquet_.row(values, text_);
        else
            writer_.row(values, text_);
        return written_ && pass_on();
    }
    bool part(const query::RowPart& part) override {
        if (format_ == ResultFormat::parquet)
            written_ = parquet_.part(part, text_);
        else
            writer_.part(part, text_);
        return written_ && pass_on();
    }
    const Status& written() const { return written_; }  // why it stopped the query, if the format is to blame
    // A client that closes its end gives up a query that has no rows yet. Sending rows notices the closed end anyway.
    bool wanted() override { return !reply_.hung_up(); }

    // The whole answer, or nothing if its beginning was sent already.
    Result<Answer> finish(ResultEnd end) {
        end.behind = is_behind_;
        end.health = health_;
        end.warnings.erase(end.warnings.begin(), end.warnings.begin() + warnings_in_head_);
        if (end_field_names(format_).empty())  // JSON has the notice itself
            std::erase(end.warnings, Warning(WarningCode::lost_rows, end.notice));
        if (format_ == ResultFormat::parquet) {
            TRY(parquet_.end(text_));
            for (Warning& warning : parquet_.warnings())
                end.warnings.push_back(std::move(warning));
        }
        if (!is_read_ && !reply_.began()) {
            writer_.end(end, text_);
            return Answer{.content_type = content_type_of(format_),
                          .headers = end.warnings.empty() ? "" : end_fields(format_, end),
                          .body = std::move(text_)};
        }
        if (!reply_.began()) {
            Answer answer = whole_answer(format_, writer_, end, std::move(text_));
            answer.headers += fields_;
            return answer;
        }
        writer_.end(end, text_);
        if (reply_.piece(text_)) reply_.end(end.truncated || !end.warnings.empty() ? end_fields(format_, end) : "");
        return Answer();
    }

  private:
    // Sends what has gathered, once it is enough. False: nobody wants more.
    bool pass_on() {
        // A change has its rows only when it is done, so sending them early would just move its warnings to a trailer.
        if (format_ == ResultFormat::ndjson && is_read_) {
            const std::int64_t now = context_.parts.clock.monotonic_us();
            if (text_.size() < ndjson_unsent_max && now - sent_us_ < ndjson_patience_us) return true;
            sent_us_ = now;
        } else if (text_.size() < unsent_max) {
            return true;
        }
        const bool is_wanted =
            (reply_.began() || reply_.begin(content_type_of(format_), end_field_names(format_), fields_)) &&
            reply_.piece(text_) && !context_.stopping.load();
        text_.clear();
        return is_wanted;
    }

    const RouteContext& context_;
    ResultFormat format_;
    bool is_read_ = false, is_behind_ = false;
    std::string_view health_;
    std::string fields_;                   // of the answer's head
    std::ptrdiff_t warnings_in_head_ = 0;  // those about health, because few clients read trailers
    ResultWriter writer_;
    ParquetResult parquet_;
    Status written_;
    Reply& reply_;
    std::int64_t sent_us_;
    std::string text_;
};

ResultEnd end_of_result(const RouteContext& context, const statement::Outcome& outcome, std::int64_t arrived_us) {
    const query::QuerySummary& summary = outcome.summary.value();
    return {.truncated = summary.truncated,
            .applied_index = index_text(context.parts.catalog.home().id(), summary.applied_index),
            .elapsed_ms = static_cast<double>(context.parts.clock.monotonic_us() - arrived_us) / 1000,
            .warnings = summary.warnings,
            .notice = outcome.notice};
}

bool is_definition(std::string_view statement) {
    const std::string_view first = sql::first_word(statement);
    return sql::same_word(first, "CREATE") || sql::same_word(first, "ALTER");
}

Problem statement_problem(const statement::Outcome& outcome, const std::string& text) {
    const Error& error = outcome.summary.error();
    if (error.reason == Reason::not_current) return {.status = 409, .code = "not_current", .detail = error.detail};
    switch (outcome.cause) {
        case statement::Cause::statement:
            break;
        case statement::Cause::role:
            return role_problem(error, auth::Role::admin);
        case statement::Cause::access:
            return problem_of(error);
        case statement::Cause::cancel_query:
            // Not the usual 503, which clients take as an invitation to run the query again.
            return {.status = 409, .code = errc_name(error.code), .detail = error.detail};
    }
    return sql_problem_of(error, text);
}

Result<BoundQuery> bind_named(const SqlRequest& asked, std::int64_t now_ms) {
    if (const auto parsed = sql::parse(asked.statement); parsed && !sql::is_read(parsed.value()))
        return bad_input("only a query takes parameters, range or tile; write ?1 and send params instead");
    TileChoices choices{*asked.named, {}, now_ms};
    if (!asked.range.empty())
        for (apply::DeclaredParameter& end : TRY(range_parameters(asked.range, now_ms)))
            choices.declared.push_back(std::move(end));
    if (asked.is_tile) return bind_tile(asked.statement, choices, nullptr, asked.binding);
    BoundQuery bound{std::make_shared<const Endpoint>(TRY(Endpoint::of(asked.statement, choices.declared)))};
    bound.values = TRY(bind_values(*bound.endpoint, {}, nullptr));
    return bound;
}

// Returns the place in `sent` of a place in the text that has run, or -1 if the two differ before it and after it.
std::int64_t position_as_sent(std::int64_t position, std::string_view ran, std::string_view sent) {
    if (position < 0 || position > std::ssize(ran)) return -1;
    const auto at = static_cast<std::size_t>(position);
    if (sent.starts_with(ran.substr(0, at))) return position;
    return sent.ends_with(ran.substr(at)) ? position + std::ssize(sent) - std::ssize(ran) : -1;
}

}  // namespace

void classify_sql(Call& call, const Parameters& parameters) {
    const auto request = read_sql_request(call.content_type, call.body, parameters);
    // The loop asks, and to read a definition may take longer than it has: a CHECK of 4 KB was good for 100 ms.
    if (!request || is_definition(request.value().statement)) return;
    const auto parsed = sql::parse(request.value().statement);
    if (!parsed) return;
    const sql::Statement& statement = parsed.value();
    if (!sql::is_read(statement)) {
        if (const auto* insert = std::get_if<sql::Insert>(&statement))
            call.write = {lower_ascii(insert->name), !sql::same_word(sql::first_word(insert->query), "VALUES")};
        if (const auto* update = std::get_if<sql::Update>(&statement)) call.write = {lower_ascii(update->name)};
        if (const auto* deletion = std::get_if<sql::DeleteRows>(&statement)) call.write = {lower_ascii(deletion->name)};
        return;
    }
    // SHOW computes next to nothing, but may wait for its min_index as long.
    if (std::holds_alternative<sql::Show>(statement) && request.value().min_index.empty()) return;
    call.query_deadline_us = call.arrived_us + request.value().timeout_ms * 1000;
}

Result<Answer> handle_sql(const RouteContext& context, const Call& call, const Parameters& parameters, Reply& reply) {
    auto read = read_sql_request(call.content_type, call.body, parameters);
    if (!read && read.error().code == Errc::unsupported) return answer_of(unsupported_media(read.error().detail));
    if (!read) return read.error();
    SqlRequest& asked = read.value();
    if (call.route->id == RouteId::get_sql) {
        if (!parameter(parameters, "query"))
            return bad_input("the parameter query is missing: GET /v1/sql?query=SELECT+1");
        if (const auto parsed = sql::parse(asked.statement); parsed && !sql::is_read(parsed.value()))
            return bad_input("GET only runs queries; send this statement with POST");
        // Rows are streamed, and a response to HEAD must have none.
        if (call.method == "HEAD") return Answer{.content_type = content_type_of(asked.format)};
    }
    if (!asked.named) return answer_sql(context, call, std::move(asked), nullptr, reply);
    const BoundQuery bound = TRY(bind_named(asked, context.parts.clock.wall_ms()));
    return answer_sql(context, call, std::move(asked), &bound, reply);
}

Result<Answer> answer_sql(const RouteContext& context, const Call& call, SqlRequest asked, const BoundQuery* bound,
                          Reply& reply) {
    AnswerSink sink(context, asked.format, reply);
    const bool is_tile = bound != nullptr && bound->is_tile;
    const bool is_shared_tile = call.route->handler != handle_sql;
    statement::Request request{
        .text = asked.statement,
        .parameters = std::move(asked.parameters),
        .min_index = std::move(asked.min_index),
        .timeout_ms = asked.timeout_ms,
        .extends_timeout = !asked.has_timeout && call.is_query(),
        .rows_max = is_tile && asked.rows_max == limits::sql_rows_all ? limits::sql_first_rows : asked.rows_max,
        // A change's timeout starts now. It may have waited for its thread behind delayed INSERTs, and backpressure
        // must not make it fail.
        .arrived_us = call.is_query() ? call.arrived_us : context.parts.clock.monotonic_us(),
        .committed = call.committed,
        .on_read = [&sink](const statement::Freshness& freshness,
                           std::int64_t until_us) { sink.begin_read(freshness, until_us); },
        // A shared dashboard's link is checked only here, and a tile can take several queries.
        .may_pass = !is_tile,
        .was_passed = call.was_passed,
        .time_zone = asked.time_zone,
        .worst_health = catalog::worst_accepted(asked.requires_current, asked.allows_stale || is_tile),
        .hides_causes = is_shared_tile,
        .query_zone = asked.time_zone,
        .wants_buckets = true,
        .binding = std::move(asked.binding)};
    if (bound != nullptr) {
        request.text =
            is_shared_tile ? concat(query::QueryLog::page_mark, ' ', bound->endpoint->sql) : bound->endpoint->sql;
        request.parameters = bound->values;
        // Named parameters mean what they will mean in a saved query.
        request.has_exact_parameters = !is_tile;
        request.amount_parameters = amount_parameters(*bound, nullptr);
    }
    auth::Caller caller = call.caller;
    if (asked.careful) caller.careful = asked.careful;
    caller.streams = TRY(scope_for(caller.streams, asked.customers));
    const statement::Outcome outcome = is_tile ? execute_tile(context, caller, request, sink)
                                               : statement::execute(context.statements, caller, request, sink);
    if (outcome.elsewhere) {
        reply.pass_to(*outcome.elsewhere, outcome.is_read);
        return Answer();
    }
    if (!outcome.summary && reply.began()) {
        reply.cut();
        return Answer();
    }
    if (!sink.written()) return refused(sink.written().error(), request.text);
    if (!outcome.summary) {
        Error error = outcome.summary.error();
        if (is_shared_tile && error.reason == Reason::needs_customer)
            error.detail =
                "these rows are per customer, and this link was not made to show all customers; ask for a new link";
        if (bound != nullptr)
            error.position = is_tile ? -1 : position_as_sent(error.position, request.text, asked.statement);
        return answer_of(statement_problem({std::move(error), outcome.cause}, asked.statement));
    }
    return sink.finish(end_of_result(context, outcome, call.arrived_us));
}

Result<Answer> stream_query(const RouteContext& context, const auth::Caller& caller, statement::Request request,
                            ResultFormat format, Reply& reply) {
    AnswerSink sink(context, format, reply);
    request.on_read = [&sink](const statement::Freshness& read, std::int64_t until_us) {
        sink.begin_read(read, until_us);
    };
    const statement::Outcome outcome = statement::execute(context.statements, caller, request, sink);
    if (outcome.summary) return sink.finish(end_of_result(context, outcome, request.arrived_us));
    if (!reply.began()) return outcome.summary.error();
    reply.cut();
    return Answer();
}

}  // namespace weir::http
