// GET /v1/queries/{query}/rows, and how a bound query runs on a pool thread.
#include "base/check.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "http/detail/bearer.h"
#include "http/detail/read_wait.h"
#include "http/detail/sql_request.h"
#include "http/serving/endpoint.h"
#include "http/serving/tiles.h"
#include "statement/doubts.h"
#include "statement/execute.h"
#include "statement/visible.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::size_t served_bytes_max = 8 * limits::mib;
// More than a result may have, because a query can aggregate its filled rows.
constexpr std::int64_t holder_buckets_max = 100'000;

// Keeps the whole result, which has to be known for its ETag.
class ServedRows final : public query::ResultSink {
  public:
    ServedRows(ResultFormat format, const Call& call) : writer_(format), call_(call) {}
    bool columns(const std::vector<query::QueryColumn>& columns) override {
        writer_.columns(columns, text);
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        writer_.row(values, text);
        return fits();
    }
    bool part(const query::RowPart& part) override {
        writer_.part(part, text);
        return fits();
    }
    bool wanted() override { return !call_.flow->hung_up.load(); }
    bool fits() const { return text.size() <= served_bytes_max; }

    std::string text;

  private:
    ResultWriter writer_;
    const Call& call_;
};

class KeptTexts final : public query::ResultSink {
  public:
    explicit KeptTexts(const Call& call) : call_(call) {}
    bool columns(const std::vector<query::QueryColumn>&) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        std::vector<std::string>& texts = rows.emplace_back();
        for (const store::Value& value : values)
            texts.emplace_back(value.text);
        return true;
    }
    bool wanted() override { return call_.flow == nullptr || !call_.flow->hung_up.load(); }

    TextRows rows;

  private:
    const Call& call_;
};

// A token's holder is told which parameters failed, but not the SQL of the CHECK.
Error failed_check(const std::string& condition, bool is_holder) {
    std::vector<std::string> names;
    for (const sql::Token& token : sql::parameters_in(condition))
        if (std::ranges::count(names, token.text.substr(1)) == 0) names.emplace_back(token.text.substr(1));
    return bad_input(concat("the query does not allow ",
                            names.size() == 1 ? "this value of parameter " : "these values of parameters ",
                            join_with(names, " and "), is_holder ? "" : concat(": CHECK (", condition, ')')));
}

Problem problem_for_holder(const Error& error) {
    if (error.reason == Reason::not_current)
        return {.status = 409, .code = "not_current", .detail = "these rows are not available now"};
    if (error.reason == Reason::needs_customer)
        return problem_of(
            {Errc::forbidden, "these rows are per customer, and this token has no customers; get a new one that has"});
    if (error.code == Errc::too_large)
        return problem_of(make_error(Errc::too_large, "the query is too large, or fills more than ", holder_buckets_max,
                                     " buckets; ask for less, such as a shorter time range"));
    const Problem full = problem_of(error);
    if (full.status == 503 || full.status == 504 || error.code == Errc::deadline)
        return problem_of({Errc::overloaded, "the server could not answer in time; try again later"});
    return {.status = full.status == 500 ? 500 : 400,
            .code = "query_failed",
            .detail = "the query failed; the server's operator can see why in the query log"};
}

Warnings warnings_for_holder(const ResultEnd& end) {
    if (!end.health.empty())
        return {{WarningCode::not_current, concat("these rows are not current: their health is '", end.health, '\'')}};
    if (end.behind) return {{WarningCode::behind, "the result may lack the newest events"}};
    if (end.warnings.empty()) return {};
    return {{WarningCode::withheld, "the query has a warning, which a caller with an API key can see"}};
}

Answer answer_of_failed_run(Error error, bool is_holder, const std::string& text) {
    if (is_holder) return answer_of(problem_for_holder(error));
    if (error.reason == Reason::not_current)
        return answer_of({.status = 409, .code = "not_current", .detail = error.detail});
    error.position = -1;  // it refers to the rewritten SQL, not to the stored text
    return refused(error, text);
}

// Whether a value in a row may have caused the failure. The row could belong to another customer, so a token's query
// then runs again, and tests the token's conditions first.
bool may_be_by_value(const statement::Outcome& outcome) {
    if (outcome.summary) return false;
    return outcome.summary.error().code == Errc::invalid_argument || outcome.summary.error().code == Errc::too_large;
}

std::vector<std::uint32_t> fixed_numbers(const Endpoint& endpoint, const auth::Grant& grant) {
    std::vector<std::uint32_t> numbers;
    for (std::uint32_t i = 0; i < endpoint.parameters.size(); ++i)
        if (grant.fixed_value(endpoint.parameters[i].name) != nullptr) numbers.push_back(i + 1);
    return numbers;
}

}  // namespace

Result<TextRows> read_texts(const RouteContext& context, const Call& call, const auth::Caller& caller,
                            statement::Request request) {
    request.min_index = {{context.parts.catalog.home().id(), LogIndex()}};
    request.arrived_us = call.arrived_us;
    request.worst_health = std::nullopt;
    KeptTexts kept(call);
    TRY(statement::execute(context.statements, caller, request, kept).summary);
    return std::move(kept.rows);
}

Result<Warnings> doubts_of_text(const RouteContext& context, const Call& call, const auth::Caller& caller,
                                const Endpoint& endpoint) {
    KeptTexts columns(call);
    const statement::Request request{.text = "DESCRIBE " + endpoint.sql,
                                     .parameters = default_values(endpoint),
                                     .has_exact_parameters = true,
                                     .arrived_us = call.arrived_us,
                                     .committed = call.committed,
                                     .pool = &context.statements.queries,
                                     .worst_health = std::nullopt};
    return TRY(statement::execute(context.statements, caller, request, columns).summary).warnings;
}

Result<std::shared_ptr<const apply::CatalogObject>> find_saved(const RouteContext& context, const Call& call,
                                                               bool is_dashboard, const std::string& name) {
    TRY(statement::check_ready(context.statements));
    const apply::CatalogKind& kind = *apply::find_catalog_kind(is_dashboard ? "dashboard" : "query");
    const auto objects = context.parts.catalog.snapshot()->objects;
    const auto found = objects->find({kind.name, name});
    if (found == objects->end()) return call.grant != nullptr ? target_changed() : apply::no_object(kind, name);
    // A token was checked when it was made, and the worker applies its key's scope.
    if (call.grant != nullptr || !call.caller.streams.is_limited()) return found->second;
    const auto visible = TRY(statement::VisibleTables::of(context.statements, call.caller));
    const apply::CatalogObject& object = *found->second;
    if (is_dashboard ? visible.has_dashboard(object) : visible.has_queries({object.body[apply::QueryMember::sql]}))
        return found->second;
    return apply::no_object(kind, name);
}

Answer run_bound(const RouteContext& context, const Call& call, const BoundQuery& query, Reply& reply) {
    const bool is_holder = call.grant != nullptr;
    // The query's own TIMEOUT does not count the wait for a thread.
    const std::int64_t waited_ms = (context.parts.clock.monotonic_us() - call.arrived_us) / 1000;
    const std::int64_t timeout_ms =
        query.timeout_ms > 0 ? std::min(query.timeout_ms, (call.query_deadline_us - call.arrived_us) / 1000)
                             : std::min(waited_ms + query.endpoint->timeout_ms, limits::sql_timeout_ms_default);
    auth::Caller caller = call.caller;
    Result<sql::StreamScope> scope = scope_for(caller.streams, query.customers);
    if (!scope) return refused(scope.error());
    caller.streams = std::move(scope).value();
    // execute() checks this too, but its error would become a 400, as if the SQL were at fault.
    if (const Status may = context.statements.auth.check_role(caller, auth::Role::reader, "a query without a customer");
        !may)
        return refused(
            {Errc::forbidden, may.error().detail + ". Add weir.customer=ID to the URL (weir: --customer ID)"});
    if (const std::string& checks = query.endpoint->checks_sql; !checks.empty()) {
        const Result<TextRows> failed =
            read_texts(context, call, caller,
                       {.text = checks,
                        .parameters = query.values,
                        .timeout_ms = std::min(timeout_ms, limits::sql_timeout_ms_default),
                        .logged_text = concat("/* CHECKs of ", call.parameter, " */ ", checks)});
        if (!failed) return answer_of_failed_run(failed.error(), is_holder, checks);
        for (const std::vector<std::string>& row : failed.value())
            if (!row.empty() && !row[0].empty()) return refused(failed_check(row[0], is_holder));
    }
    statement::Freshness read;
    statement::Request request{
        .text = query.endpoint->sql,
        .parameters = query.values,
        .timeout_ms = timeout_ms,
        .extends_timeout = query.timeout_ms == 0 && !query.endpoint->has_timeout,
        .rows_max = query.rows_max > 0 ? query.rows_max
                    : is_holder        ? limits::sql_first_rows
                                       : limits::sql_rows_all,
        .series_rows_max = is_holder ? holder_buckets_max : 0,
        .has_exact_parameters = true,
        .amount_parameters = amount_parameters(query, call.grant.get()),
        .arrived_us = call.arrived_us,
        .committed = call.committed,
        .on_read = [&read](const statement::Freshness& freshness, std::int64_t) { read = freshness; },
        .logged_text = concat("/* ", call.parameter, is_holder ? ", with a token */ " : " */ ", query.endpoint->sql),
        .worst_health = catalog::worst_accepted(query.requires_current, query.allows_stale || query.is_tile),
        .hides_causes = is_holder,
        .query_zone = query.time_zone,
        .wants_buckets = query.is_tile,
        .binding = query.endpoint->binding};
    if (call.run.empty()) {
        CHECK(!is_holder);
        if (call.method == "HEAD") return Answer{.content_type = content_type_of(query.format)};
        Result<Answer> streamed = stream_query(context, caller, request, query.format, reply);
        return streamed ? std::move(streamed).value() : answer_of_failed_run(streamed.error(), false, request.text);
    }
    std::optional<ServedRows> served(std::in_place, query.format, call);
    const auto run = [&] {
        return query.is_tile ? execute_tile(context, caller, request, *served)
                             : statement::execute(context.statements, caller, request, *served);
    };
    statement::Outcome outcome = run();
    if (is_holder && !call.grant->fixed.empty() && served->fits() && may_be_by_value(outcome)) {
        request.first_parameters = fixed_numbers(*query.endpoint, *call.grant);
        served.emplace(query.format, call);
        outcome = run();
    }
    ServedRows& rows = *served;
    if (!rows.fits() && !is_holder) {
        reply.unshare();
        return {};
    }
    const bool may_cut = query.is_tile || query.rows_max > 0;
    if (!rows.fits() || (outcome.summary && outcome.summary.value().truncated && !may_cut))
        return refused(make_error(Errc::too_large, "the result has more than ", limits::sql_first_rows, " rows or ",
                                  served_bytes_max / limits::mib,
                                  " MiB, which is the limit for a token; ask for less"));
    if (!outcome.summary && !is_holder && outcome.cause == statement::Cause::role)
        return answer_of(role_problem(outcome.summary.error(), auth::Role::admin));
    if (!outcome.summary) return answer_of_failed_run(outcome.summary.error(), is_holder, request.text);
    if (is_holder && !statement::check_token_run(context.statements, call.caller, outcome.summary.value().warnings))
        return answer_of(
            {.status = 400,
             .code = "query_failed",
             .detail = "the query was refused because of a warning, which a caller with an API key can see"});
    ResultEnd end{outcome.summary.value().truncated, {}, 0, !read.is_current(), outcome.summary.value().warnings};
    if (!read.faults.empty()) end.health = enum_name(read.faults.front().health);
    if (is_holder) end.warnings = warnings_for_holder(end);
    Answer answer = rows_answer(query.format, std::move(rows.text), end);
    answer.headers += freshness_fields(read);
    if (!read.faults.empty()) answer.headers += health_fields(read.faults.front());
    return answer;
}

Result<Answer> handle_query_rows(const RouteContext& context, const Call& call, const Parameters& parameters,
                                 Reply& reply) {
    // The loop binds what it can. The rest is wrong, or names a query that this node does not have yet.
    if (call.bound == nullptr) (void)catch_up_with_leader(context);
    const auto bind_anew = [&]() -> Result<BoundQuery> {
        Result<Endpoint> endpoint = Endpoint::of_saved(*TRY(find_saved(context, call, false, call.parameter)));
        if (!endpoint) return call.grant != nullptr ? target_changed() : endpoint.error();
        return bind_call(std::make_shared<const Endpoint>(std::move(endpoint).value()), call, parameters);
    };
    const bool is_bound = call.bound != nullptr && (call.grant != nullptr || !call.caller.streams.is_limited());
    const BoundQuery query = is_bound ? *call.bound : TRY(bind_anew());
    Answer answer = run_bound(context, call, query, reply);
    if (answer.status != 400) return answer;
    // A rename may have restated the query while it waited.
    const Result<BoundQuery> again = bind_anew();
    if (!again || again.value().endpoint->sql == query.endpoint->sql) return answer;
    return run_bound(context, call, again.value(), reply);
}

}  // namespace weir::http
