// The loop's part of serving: it checks tokens, and sends the answers of shared runs.
#include "http/serving/token_check.h"

#include "auth/activity.h"
#include "auth/origins.h"
#include "base/ascii.h"
#include "base/text.h"
#include "http/detail/bearer.h"
#include "http/detail/browser.h"
#include "http/detail/loop.h"
#include "http/detail/sql_request.h"
#include "http/routes/page_route.h"
#include "http/serving/endpoint.h"

#include <memory>
#include <utility>

namespace weir::http {
namespace {

constexpr std::uint64_t token_burst_s = 5;  // a dashboard asks for all its tiles at once

// A browser may keep the rows, but must ask before it shows them again.
constexpr std::string_view served_lines =
    "Cache-Control: private, no-cache\r\nVary: Authorization\r\nX-Content-Type-Options: nosniff\r\n"
    "Access-Control-Expose-Headers: Age, ETag\r\n";

Problem token_problem(const Error& error) {
    Problem problem = problem_of(error);
    if (problem.status == 401) problem.authenticate = R"(Bearer realm="weir", error="invalid_token")";
    return problem;
}

bool opens_address(const auth::Grant& grant, RouteId route, std::string_view name) {
    if (is_tail(route)) return grant.follows(name);
    return route == RouteId::openapi || grant.target(route == RouteId::embedded_dashboard, name) != nullptr;
}

}  // namespace

std::optional<std::string> offered_token(const Route* route, const RequestHead& head) {
    constexpr std::string_view scheme = "Bearer ";
    if (route == nullptr || !takes_tokens(route->id)) return std::nullopt;
    std::string token;
    if (head.authorizations == 1 && starts_with_text(head.authorization, scheme)) {
        token = trimmed(head.authorization.substr(scheme.size()));
    } else if (head.authorizations == 0 && is_tail(route->id)) {
        if (const Result<Parameters> url = parse_query(query_of(head.target)))
            token = parameter(url.value(), "token").value_or("");
    }
    return token.starts_with(auth::token_prefix) ? std::optional(std::move(token)) : std::nullopt;
}

bool preflights_token(const RequestHead& head) {
    if (head.method != "OPTIONS" || head.origin.empty()) return false;
    const Route* route = match_route("GET", head.path()).route;
    return route != nullptr && takes_tokens(route->id);
}

std::string token_preflight_fields(std::string_view origin) {
    return concat(cors_fields(origin),
                  "Access-Control-Allow-Methods: GET, HEAD\r\nAccess-Control-Allow-Headers: ", fields_allowed(""),
                  ", If-None-Match\r\nAccess-Control-Max-Age: 7200\r\n");
}

Result<auth::Grant> Loop::verified(std::string_view token, const auth::Caller& caller, std::string_view route) {
    Result<auth::Grant> grant = auth::verify_token(
        token, [this](std::string_view name) { return auth_.key_named(name); }, token_secret(options_, *rules_),
        parts_.clock.wall_ms());
    if (grant) return grant;
    TRY(auth_.check_loaded());
    auth_.note(auth::Failure::wrong_key, {caller.peer, {}}, route, grant.error().detail);
    return grant;
}

bool Loop::authenticate_token(Connection& c, std::string_view token) {
    const RequestHead& head = c.parser->head();
    const bool is_foreign = !head.origin.empty() && !is_own_page(head, *rules_);
    const auto turn_down = [&](const Problem& problem, Refusal reason) {
        refuse(c, problem, reason);
        return false;
    };
    // Any page may learn that its token has ended.
    c.cors = is_foreign ? cors_fields(head.origin) : "";
    Result<auth::Grant> checked = verified(token, c.caller, c.route->pattern);
    if (!checked) return turn_down(token_problem(checked.error()), Refusal::unauthorised);
    c.grant = std::make_shared<const auth::Grant>(std::move(checked).value());
    const auth::Grant& grant = *c.grant;
    c.caller = {c.caller.peer, {}};
    auth_.admit(*auth_.key_named(grant.key), c.caller);
    c.caller.role = auth::Role::reader;
    c.caller.only_reads = true;
    Result<sql::StreamScope> scope = scope_for(c.caller.streams.for_no_customer(), grant.customers);
    if (!scope) return turn_down(token_problem({Errc::unauthorised, scope.error().detail}), Refusal::unauthorised);
    c.caller.streams = std::move(scope).value();
    if (is_foreign && !auth::allows_origin(grant.origins, head.origin)) {
        c.cors.clear();
        return turn_down({.status = 403, .code = "cross_origin", .detail = "this token is not for this origin"},
                         Refusal::cross_origin);
    }
    if (!opens_address(grant, c.route->id, match_route(head.method, head.path()).parameter)) {
        auth_.note(auth::Failure::role, c.caller, c.route->pattern, "a token for something else");
        return turn_down(problem_of({Errc::forbidden, "this token does not open this address"}), Refusal::forbidden);
    }
    const std::uint64_t rate = grant.requests_per_second;
    const std::int64_t wait_us = token_rates_.take(grant.customer(), rate, rate * token_burst_s, c.began_us);
    if (wait_us == 0) return true;
    c.caller.meter->count_throttled();
    return turn_down({.status = 429,
                      .code = "rate_limited",
                      .detail = concat("this token allows ", rate, " requests per second; try again later"),
                      .retry_after_s = static_cast<int>(wait_us / 1'000'000) + 1,
                      .retryable = true},
                     Refusal::rate_limit);
}

// Anybody else gets the description without saved queries, also with a wrong key.
bool Loop::may_run_queries(Connection& c) {
    if (c.guest != nullptr || c.grant != nullptr || !auth_.has_keys()) return true;
    const RequestHead& head = c.parser->head();
    return head.authorizations > 0 && !check_bearer(auth_, head, Permission::read, c.route->pattern, c.caller);
}

// A frame cannot send a header, so its token is in the URL. The page has no data, and asks for it with that token.
Answer Loop::embed_page(const Connection& c) {
    const RequestHead& head = c.parser->head();
    const Result<Parameters> url = parse_query(query_of(head.target));
    const Result<auth::Grant> grant =
        url ? verified(parameter(url.value(), "token").value_or(""), c.caller, c.route->pattern) : url.error();
    if (!grant) return answer_of(token_problem(grant.error()));
    if (grant.value().target(true, match_route(head.method, head.path()).parameter) == nullptr)
        return refused({Errc::forbidden, "this token does not open this address"});
    const std::vector<std::string>& origins = grant.value().origins;
    return page_shell(head, head.path(), origins.empty() ? "'none'" : join_with(origins, " "));
}

void Loop::start_run(Connection& c) {
    c.call->flow = c.flow = std::make_shared<Flow>();
    c.flow->hung_up.store(c.half_closed);
    auth_.activity().note_read(c.caller, c.route->name, c.call->parameter);
    const SharedRuns::Known known = runs_.ask(std::move(c.call), *workers_);
    if (known.answer != nullptr) send_rows(c, *known.answer, known.age_s);
}

void Loop::run_unshared(Connection& c, const Call& equal) {
    const auto call = std::make_shared<Call>(equal);
    call->run.clear();
    call->connection = c.id;
    call->flow = c.flow;
    call->caller = c.caller;
    call->who = c.who();
    call->method = c.head_only ? "HEAD" : "GET";
    call->headers = c.cors;
    call->keep_alive = c.keep_alive;
    call->http10 = c.http10;
    call->arrived_us = parts_.clock.monotonic_us();  // it gets its whole time
    call->query_deadline_us += call->arrived_us - equal.arrived_us;
    if (!workers_->submit(call)) turn_call_away(c);
}

void Loop::on(RunEnded&& mail) {
    for (const SharedRuns::Delivery& one : runs_.end(mail, *workers_)) {
        Connection* c = find(one.connection);
        if (c == nullptr) continue;
        if (one.unshared != nullptr)
            run_unshared(*c, *one.unshared);
        else
            send_rows(*c, *one.answer);
        resume(*c);
    }
}

void Loop::send_rows(Connection& c, const TaggedAnswer& rows, std::int64_t age_s) {
    c.flow.reset();
    if (rows.etag.empty()) {
        Answer refusal = rows.answer;
        refusal.headers += interface_lines;
        if (refusal.status == 401)
            refusal.headers += "WWW-Authenticate: Bearer realm=\"weir\", error=\"invalid_token\"\r\n";
        return answer(c, std::move(refusal));
    }
    std::string headers = concat(rows.answer.headers, served_lines, "ETag: ", rows.etag, "\r\n");
    if (age_s > 0) append_all(headers, "Age: ", age_s, "\r\n");
    if (c.parser->head().if_none_match.find(rows.etag) != std::string_view::npos)
        return answer(c, {.status = 304, .content_type = {}, .headers = std::move(headers)});
    if (const std::size_t size = rows.answer.body.size();
        size > answer_bytes_tried && !budget_.may_queue_answer(size)) {
        metrics_.refused(Refusal::answer_memory);
        return answer(c,
                      refused({Errc::overloaded, "too many responses are waiting for slow clients; try again later"}));
    }
    answer(c, {200, rows.answer.content_type, std::move(headers), rows.answer.body});
}

}  // namespace weir::http
