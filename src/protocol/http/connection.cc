// What the bytes of a connection mean: heads, bodies, answers, and what goes on where.
#include "base/ascii.h"
#include "base/check.h"
#include "base/limits.h"
#include "cluster/shard_calls.h"
#include "http/detail/body_pace.h"
#include "http/detail/ingest_answer.h"
#include "http/detail/ingest_plan.h"
#include "http/detail/loop.h"
#include "http/detail/media_type.h"
#include "http/live/ws_handshake.h"
#include "http/routes/page_route.h"
#include "http/serving/token_check.h"
#include "sql/relation_statements.h"
#include "statement/customers.h"
#include "tls/session.h"

#include <algorithm>
#include <utility>

namespace weir::http {
namespace {

constexpr std::size_t discard_bytes_max =
    256 * limits::kib;  // a refused body up to this is read, so that the connection lives

constexpr std::int64_t unapplied_us_max = 10'000'000;  // that a retry waits for apply to write its answer

constexpr std::string_view http2_preface = "PRI * HTTP/2.0";

constexpr std::string_view home_text =
    "This is weir. It stores the events that you send, removes duplicates, and answers SQL.\n"
    "\n"
    "  POST /v1/streams/{stream}/events      events: a JSON object, an array, NDJSON, or CloudEvents\n"
    "  POST /v1/logs, /es/_bulk, /write ...  events from OpenTelemetry, Elasticsearch and Influx senders\n"
    "  POST /api/v1/write                    samples from Prometheus remote write\n"
    "  POST /loki/api/v1/push                logs from Loki's clients\n"
    "  POST /v1/hooks/{hook}                 signed webhooks\n"
    "  POST /v1/public/{stream}?key=         events from web pages, with a public key\n"
    "  GET  /v1/streams/{stream}/events      events in log order\n"
    "  GET  /v1/streams/{stream}/event       the bytes of one: ?partition=0&offset=41\n"
    "  GET  /v1/streams/{stream}/tail        events as they arrive: server-sent events\n"
    "  GET  /v1/views/{view}/tail            rows as they change\n"
    "  GET  /v1/ws                           both, over a WebSocket\n"
    "  POST /v1/sql                          SELECT ..., CREATE STREAM ..., SHOW STREAMS\n"
    "  GET  /v1/streams                      list of streams\n"
    "  GET  /v1/streams/{stream}             columns, settings and counters of a stream\n"
    "  GET  /v1/streams/{stream}/histogram   events over time\n"
    "  GET  /v1/views                        materialized views\n"
    "  GET  /v1/queries                      saved queries; GET, PUT and DELETE of /v1/queries/{name}\n"
    "  GET  /v1/queries/{name}/rows          the result of one; POST /v1/tokens opens it to a customer\n"
    "  GET  /iceberg/v1/namespaces           the tables of sinks, as an Iceberg REST catalog\n"
    "  GET  /v1/cluster                      nodes and shards\n"
    "  POST /v1/config/reload                reload the settings\n"
    "  GET  /v1/metrics/history              metrics of the last hour and day\n"
    "  GET  /metrics                         for Prometheus\n"
    "  GET  /livez, /readyz                  for orchestrators\n"
    "  GET  /openapi.json                    all routes, as an OpenAPI description\n"
    "\n"
    "  In a browser this address shows the page: streams, live events, metrics, SQL.\n"
    "\n"
    "  curl -X POST 'http://HOST/v1/streams/clicks/events' -d '{\"event_id\":\"1\",\"event_type\":\"click\"}'\n"
    "  curl -X POST 'http://HOST/v1/sql' -d 'SELECT count(*) FROM clicks'\n";

Refusal reason_of(int status) {
    constexpr std::pair<int, Refusal> reasons[] = {{403, Refusal::cross_origin}, {404, Refusal::route},
                                                   {405, Refusal::method},       {413, Refusal::too_large},
                                                   {415, Refusal::media_type},   {421, Refusal::host}};
    for (const auto& [known, reason] : reasons)
        if (known == status) return reason;
    return Refusal::bad_request;
}

// Whether a person is there, in a browser, when nothing else is: the page tells them so, with ways on. What asks below
// /v1/ is a program, even if it would take HTML, as Java's does by itself.
bool is_page_address(const RequestHead& head, std::string_view path) {
    const bool reads = head.method == "GET" || head.method == "HEAD";
    return reads && wants_html(head.accept) && !path.starts_with("/v1/");
}

// What the parameter of the route's path names: "stream" for /v1/streams/{stream}.
std::string_view noun_of(const Route& route) {
    const std::size_t begin = route.pattern.find('{') + 1;
    const std::string_view noun = route.pattern.substr(begin, route.pattern.find('}') - begin);
    return noun == "query" ? "saved query" : noun;
}

Problem too_large(const Route& route) {
    const std::size_t bytes_max = route.body_bytes_max;
    if (route.id == RouteId::share_dashboard)
        return problem_of(
            {Errc::too_large, "this route takes no body. To limit a dashboard to some customers, use POST /v1/tokens"});
    if (bytes_max == 0) return problem_of({Errc::too_large, "this route takes no body"});
    return problem_of({Errc::too_large, concat("the body is larger than ", bytes_max, " bytes; split it")});
}

// Whether bytes that arrive now belong to a request.
bool reads_request(const Connection& c) {
    return c.state == ConnectionState::idle || c.state == ConnectionState::head || c.state == ConnectionState::body ||
           c.state == ConnectionState::discarding;
}

Answer refusal_for(const Connection& c, const Problem& problem) {
    if (c.route != nullptr && c.route->id == RouteId::iceberg) return iceberg_refusal(problem);
    return c.foreign ? c.foreign->refusal(problem) : answer_of(problem);
}

// Adds statement::check_replaces_own_rows() to the translation of a body, because only that may name the stream. The
// intake would pass such events on to another shard, which does not know their key.
void check_translated_rows(const catalog::Catalog& catalog, const cluster::Shards* shards, const auth::Caller& caller,
                           intake::Plan& plan) {
    if (!caller.is_per_customer || !plan.translate) return;
    plan.translate = [&catalog, shards, caller, named = plan.stream, translate = std::move(plan.translate)](
                         std::string_view body, std::size_t bytes_max) -> Result<record::Translated> {
        record::Translated made = TRY(translate(body, bytes_max));
        if (made.text.empty()) return made;
        const std::string name = made.stream.empty() ? named : made.stream;
        const auto present = catalog.snapshot();
        TRY(statement::check_replaces_own_rows(*present, caller, name));
        if (!cluster::is_sharded(shards) || present->stream(present->declared_name(name)) != nullptr) return made;
        const auto directory = shards->directory();
        const auto* owner = directory->owner(name);
        if (owner == nullptr || owner->type != apply::NameType::table) return made;
        return make_error(Errc::forbidden, "this key (", caller.name, ") is per customer, and ", name,
                          " is a table of another shard, whose key this route cannot check: send its rows to "
                          "/v1/streams/",
                          name, "/events");
    };
}

}  // namespace

std::size_t Loop::drive(Connection& c, std::string_view bytes) {
    std::size_t used = 0;
    c.in_drive = true;
    std::int64_t now_us = 0;  // read once for a request that has arrived whole
    while (used < bytes.size() && reads_request(c)) {
        if (used == 0 || c.state == ConnectionState::idle) now_us = parts_.clock.monotonic_us();
        if (c.state == ConnectionState::idle) {
            if (!c.parser) c.parser = std::make_unique<RequestParser>();
            c.state = ConnectionState::head;
            c.head_bytes = 0;
            c.mark_us = now_us;
            c.began_us = 0;
        }
        const RequestParser::Put put = c.parser->put(bytes.substr(used));
        if (put.step == ParseStep::failed && c.head_bytes == 0 && bytes.substr(used).starts_with(http2_preface)) {
            refuse_http2(c);
            break;
        }
        used += put.consumed;
        if (c.state == ConnectionState::head) c.head_bytes += put.consumed;
        if (put.step == ParseStep::failed) {
            const Problem problem = c.parser->failure();
            if (c.state == ConnectionState::head && problem.status == 413) {
                c.parser->drop_prefix(rules_->base_path);
                const RequestHead& head = c.parser->head();
                c.foreign = ForeignRequest::of(match_route(head.method, head.path()).route, head);
            }
            fail(c, problem, problem.status == 413 ? Refusal::too_large : Refusal::bad_request);
            break;
        }
        if (put.step == ParseStep::head) {
            on_head(c, now_us);
            if ((c.state == ConnectionState::body || c.state == ConnectionState::discarding) && c.parser->complete())
                on_complete(c, now_us);
            continue;
        }
        if (c.state == ConnectionState::body && c.open && c.guest == nullptr &&
            !c.open->hold(c.parser->body_memory())) {
            const std::string why =
                concat("too many webhooks are arriving at once: the limit is ", OpenBodies::bytes_max / limits::mib,
                       " MiB, and ", OpenBodies::sender_bytes_max / limits::mib,
                       " MiB from one address; nothing was stored, send it again later");
            fail(c, problem_of({Errc::overloaded, why}), Refusal::body_memory);
            break;
        }
        if (c.state == ConnectionState::body && !budget_.hold_body(c.body, c.parser->body_memory())) {
            if (now_us >= short_until_us_) short_since_us_ = now_us;
            short_until_us_ = now_us + shortage_us;
            const char* why = "too many bytes of requests are in flight; nothing was stored, send it again later";
            fail(c, problem_of({Errc::overloaded, why}), Refusal::body_memory);
            break;
        }
        if (put.step == ParseStep::need_more) {
            if (!c.parser->begun()) c.state = ConnectionState::idle;
            break;
        }
        on_complete(c, now_us);
    }
    c.in_drive = false;
    return used;
}

void Loop::resume(Connection& c) {
    if (c.in_drive || c.state != ConnectionState::idle) return;
    if (!c.pending.empty()) {
        const std::size_t used = drive(c, c.pending);
        c.pending.erase(0, std::min(used, c.pending.size()));
        if (c.state == ConnectionState::upgraded) on_socket_bytes(c, std::exchange(c.pending, {}));
    }
    if (c.is_live && c.half_closed) return close(c);  // as in on_end()
    const bool waits_for_input = reads_request(c);
    if (waits_for_input && c.half_closed) return close(c);
    const bool has_room = hold(c);
    if (waits_for_input || (c.pending.size() < pending_bytes_max && has_room)) c.set_reading(true);
}

bool Loop::hold(Connection& c) {
    if (c.state == ConnectionState::closed) return true;
    if (c.pending.empty() && c.pending.capacity() > intake::buffer_bytes_free) c.pending.shrink_to_fit();
    std::size_t bytes = c.head_bytes + c.pending.capacity();
    if (c.state == ConnectionState::handshake) bytes += tls::handshake_bytes;
    if (c.socket) bytes += c.socket->decoder.held_bytes();
    return budget_.hold_buffers(c.buffers, bytes);
}

// Over the budget of what is held beside bodies.
void Loop::turn_away(Connection& c) {
    switch (c.state) {
        case ConnectionState::handshake:
            metrics_.refused(Refusal::head_memory);
            return close(c);
        case ConnectionState::idle:
        case ConnectionState::head:
        case ConnectionState::body:
        case ConnectionState::discarding:
            return fail(
                c,
                problem_of({Errc::overloaded,
                            "too much memory is in use for request headers; nothing was stored, send it again later"}),
                Refusal::head_memory);
        case ConnectionState::upgraded:
            metrics_.refused(Refusal::head_memory);
            return close_socket(c, WsClose::try_again, "too much memory is in use for incomplete messages");
        case ConnectionState::busy:
        case ConnectionState::sending:
            return c.set_reading(false);  // resume() reads on
        case ConnectionState::lingering:
        case ConnectionState::closed:
            return;
    }
}

void Loop::on_head(Connection& c, std::int64_t now_us) {
    const RequestHead& head = c.parser->head();
    c.began_us = c.mark_us = now_us;
    c.mark_bytes = 0;
    c.keep_alive = head.keep_alive && !draining_;
    c.http10 = head.http10;
    c.head_only = head.method == "HEAD";
    c.head_bytes += head.upgrade.size() + head.connection.size() + head.ws_protocols.size() +
                    head.content_encoding.size();  // copies
    c.answered = c.cut_short = c.is_held_back = false;
    c.route = nullptr;
    c.origin.clear();
    // For a guest, the node that has the client has applied its own rules.
    const bool is_guest = c.guest != nullptr;
    if (!is_guest) c.cors.clear();
    if (!is_guest) c.grant.reset();
    if (!is_guest && !head.origin.empty() && allows_origin(*rules_, head.origin)) {
        c.origin = head.origin;
        c.cors = cors_fields(head.origin);
    }

    if (!is_guest) c.parser->drop_prefix(rules_->base_path);
    const std::string_view path = head.path();
    Match match = match_route(head.method, path);
    c.foreign = ForeignRequest::of(match.route, head);
    if (auto problem = is_guest ? std::nullopt : check_forwarded(*rules_, head, match.route))
        return refuse(c, *problem, Refusal::forbidden);
    if (is_open_ingest(match.route)) return on_open_head(c, match);
    const bool is_lost = match.route == nullptr && match.allow.empty() && is_page_address(head, path);
    const RouteId id = match.route != nullptr ? match.route->id : RouteId::none;
    const bool is_page = is_lost || id == RouteId::home || id == RouteId::shell || id == RouteId::embed ||
                         (id == RouteId::sso && head.method == "GET");
    // A token has its own list of origins.
    const bool is_token_preflight = preflights_token(head);
    const bool is_for_token =
        (is_token_preflight || offered_token(match.route, head)) && allows_host(*rules_, head.host);
    if (auto problem = is_guest || is_for_token ? std::nullopt : check_browser(*rules_, head, is_page))
        return refuse(c, *problem, reason_of(problem->status));
    // Without reading a body, so the connection ends if there is one.
    const auto answer_now = [&](Answer reply) {
        if (!c.parser->complete()) c.keep_alive = false;
        answer(c, std::move(reply));
    };
    if (is_lost) {
        metrics_.refused(Refusal::route);
        Answer shell = page_shell(head, path);  // asks for no key, as at the page's own addresses
        if (shell.status == 200) shell.status = 404;
        return answer_now(shell);
    }
    if (is_token_preflight) {
        c.cors = token_preflight_fields(head.origin);
        return answer_now({.status = 204, .content_type = {}});
    }
    if (match.route == nullptr && head.method == "OPTIONS" && !c.cors.empty() && !match.allow.empty()) {
        // The preflight of a configured origin.
        c.cors += concat("Access-Control-Allow-Methods: ", match.allow,
                         "\r\nAccess-Control-Allow-Headers: ", fields_allowed(head.requested_fields), "\r\n");
        return answer_now({.status = 204, .content_type = {}});
    }
    if (match.route == nullptr && head.method == "OPTIONS" && !head.webhook_request_origin.empty()) {
        // Before keys: the consent says nothing but that events are taken here, from whoever may send them.
        const Match events = match_route("POST", path);
        if (events.route != nullptr && events.route->place == Place::ingest)
            return answer_now(webhook_consent(match.allow));
    }
    // Before 404 and 405: whoever has no key learns nothing of what is here.
    c.route = match.route;
    if (!authenticate(c)) return;
    if (id == RouteId::openapi && may_run_queries(c)) c.route = match.route = &own_description_route;
    if (match.route == nullptr && match.allow.empty()) {
        const bool wants_registry = path.starts_with("/subjects") || path.starts_with("/schemas/");
        const char* hint =
            wants_registry ? "; the schema registry's URL ends in /registry" : "; GET / lists the routes";
        return refuse(c, problem_of({Errc::not_found, concat("there is nothing at ", path.substr(0, 200), hint)}),
                      Refusal::route);
    }
    if (match.route == nullptr) {
        const std::string detail = "this route allows " + match.allow;
        return refuse(c, {.status = 405, .code = "method_not_allowed", .detail = detail, .allow = match.allow},
                      Refusal::method);
    }
    const std::string_view noun = match.parameter.empty() ? "" : noun_of(*match.route);
    if (!noun.empty() && noun != "node" && noun != "group" && noun != "key") {
        if (const Status good = sql::check_name(match.parameter); !good) {
            const bool read = match.route->place != Place::ingest && match.route->method != "PUT";
            Error error{good.error().code, good.error().detail};
            if (read) error = {Errc::not_found, concat("there is no ", noun, ' ', match.parameter.substr(0, 300))};
            return refuse(c, problem_of(error), Refusal::bad_request);
        }
    }
    if (c.foreign) {
        c.plan = {};
        if (auto problem =
                c.foreign->begin(head, {auth_, c.caller, *rules_, parts_.catalog, parts_.clock.wall_ms()}, c.plan))
            return refuse(c, *problem, reason_of(problem->status));
    } else if (match.route->place == Place::ingest) {
        c.plan = {};
        if (auto problem = plan_ingest(head, std::move(match.parameter), c.plan))
            return refuse(c, *problem, reason_of(problem->status));
        if (!c.plan.key.empty()) c.plan.principal = c.caller.name;
    } else if (!coding_of(head.content_encoding)) {
        return refuse(c, unsupported_coding(head.content_encoding), Refusal::media_type);
    }
    c.plan.owner = c.caller.owner();
    const std::size_t bytes_max = match.route->body_bytes_max;
    if (head.content_length.value_or(0) > bytes_max) return refuse(c, too_large(*match.route), Refusal::too_large);
    if (match.route->place == Place::ingest && !is_guest && (!c.foreign || c.plan.translate)) {
        begin_trace(c);
        if (is_over_limit(c)) return;
    }
    c.parser->limit_body(bytes_max);
    if (auto refusal = id == RouteId::socket ? refuse_upgrade(head) : std::nullopt) {
        metrics_.refused(Refusal::bad_request);
        return answer_now(*refusal);
    }
    c.live_parameter.clear();
    if (match.route->place == Place::live) c.live_parameter = std::move(match.parameter);
    if (match.route->place == Place::pool) {
        c.call = std::make_unique<Call>();
        c.call->connection = c.id;
        c.call->route = match.route;
        c.call->method = head.method;
        c.call->path = path;
        c.call->parameter = std::move(match.parameter);
        c.call->query = query_of(head.target);
        c.call->content_type = head.content_type.substr(0, 200);
        c.call->coding = coding_of(head.content_encoding).value_or(Coding::identity);
        c.call->is_browser = is_browser(head);
        c.call->was_passed = is_guest;
        c.call->caller = c.caller;
        c.call->grant = c.grant;
        c.call->rules = rules_;
        c.call->who = c.who();
        c.call->is_own_page = is_own_page(head, *rules_);
        if (id == RouteId::login || id == RouteId::logout || id == RouteId::sso) {
            c.call->cookies = head.cookie;
            c.call->host = head.host;
            c.call->origin = head.origin;
        }
    }
    await_body(c);
}

void Loop::await_body(Connection& c) {
    const RequestHead& head = c.parser->head();
    c.state = ConnectionState::body;
    if (head.expect.empty() || head.http10) return;
    if (!same_text(head.expect, "100-continue")) {
        Problem p{.status = 417, .code = "expectation_failed", .detail = "Expect supports only 100-continue"};
        return refuse(c, p, Refusal::bad_request);
    }
    if (!c.parser->complete()) write(c, "HTTP/1.1 100 Continue\r\n\r\n");
}

void Loop::refuse(Connection& c, const Problem& problem, Refusal reason) {
    const RequestHead& head = c.parser->head();
    // A client that waits for 100 Continue sends no body now, or does: only the end of the connection is unambiguous.
    const bool small = head.content_length.value_or(0) <= discard_bytes_max && !head.chunked && head.expect.empty();
    if (!c.parser->complete() && !small) return fail(c, problem, reason);
    metrics_.refused(reason);
    c.parser->discard_body();
    c.refusal = refusal_for(c, problem);
    c.state = ConnectionState::discarding;
    // With no body to come, drive() sees complete() and goes on.
}

void Loop::fail(Connection& c, const Problem& problem, Refusal reason) {
    metrics_.refused(reason);
    if (c.began_us == 0) {  // the head never became one
        c.began_us = c.mark_us;
        c.route = nullptr;
        c.cors.clear();
        c.head_only = c.http10 = false;
    }
    c.keep_alive = false;
    answer(c, refusal_for(c, problem));
}

void Loop::on_complete(Connection& c, std::int64_t now_us) {
    if (c.state == ConnectionState::discarding) return answer(c, std::move(c.refusal));
    CHECK(c.state == ConnectionState::body && c.route != nullptr);
    c.state = ConnectionState::busy;
    c.mark_us = now_us;
    if (c.open && !verify_open_body(c)) return;
    if (cluster::is_sharded(options_.shards) && passes_.take_request(c)) return;
    switch (c.route->place) {
        case Place::ingest:
            return submit_events(c);
        case Place::probe:
            return probe(c);
        case Place::pool:
            return start_call(c);
        case Place::live:
            return start_live(c);
    }
}

void Loop::probe(Connection& c) {
    const RequestHead& head = c.parser->head();
    Answer reply{.content_type = "text/plain; charset=utf-8"};
    if (c.route->id == RouteId::shell || (c.route->id == RouteId::home && wants_html(head.accept))) {
        reply = page_shell(head, head.path());
    } else if (c.route->id == RouteId::embed) {
        reply = embed_page(c);
    } else if (c.route->id == RouteId::asset) {
        reply = page_asset(head, head.path());
    } else if (c.route->id == RouteId::openapi) {
        reply = api_description(options_.version);
    } else if (c.route->id == RouteId::home) {
        reply.headers = "Vary: Accept\r\n";
        reply.body =
            with_replaced(std::string(home_text), "http://HOST", (rules_->tls ? "https://" : "http://") + address_);
    } else if (c.route->id == RouteId::livez) {
        reply.body = "ok\n";
    } else if (draining_) {
        reply = refused({Errc::shutting_down, "this node is shutting down"});
    } else if (const Status serves = parts_.catalog.home().serves_writes(); !serves) {
        reply = refused(serves.error());
    } else if (const Status loaded = auth_.check_loaded();
               !loaded && parts_.catalog.home().id() == cluster::first_shard) {
        reply = refused(loaded.error());  // other shards stay ready without shard 0
    } else {
        reply.body = "ready\n";
    }
    answer(c, std::move(reply));
}

void Loop::start_call(Connection& c) {
    Call& call = *c.call;
    call.body = c.parser->take_body();
    call.headers = c.cors;
    call.keep_alive = c.keep_alive;
    call.http10 = c.http10;
    call.arrived_us = parts_.clock.monotonic_us();
    call.committed = parts_.catalog.home().committed();
    if (c.route->id == RouteId::query_rows || c.route->id == RouteId::embedded_dashboard) return start_run(c);
    if (const auto known = c.route->handler == handle_sql ? short_sql_.answer(call) : std::nullopt) {
        c.call.reset();
        return answer(c, *known);
    }
    call.flow = c.flow = std::make_shared<Flow>();
    call.flow->hung_up.store(c.half_closed);
    budget_.hold_body(c.body, call.body.capacity());
    if (workers_->submit(std::shared_ptr<Call>(std::move(c.call)))) return;
    turn_call_away(c);
}

void Loop::turn_call_away(Connection& c) {
    c.flow.reset();
    metrics_.refused(Refusal::pool_queue);
    answer(c, refusal_for(c, problem_of({Errc::overloaded, "too many requests are queued; try again later"})));
}

void Loop::drop_reply(Connection& c, bool is_whole) {
    answers_short_us_ = parts_.clock.monotonic_us() + shortage_us;
    metrics_.refused(Refusal::answer_memory);
    if (!is_whole) {  // its worker goes on until it hears of this; what it says meanwhile must not meet a later request
        c.keep_alive = false;
        c.flow->credits.post(std::int64_t(Flow::gone));
    }
    c.flow.reset();
    answer(c, refused({Errc::overloaded, "too many responses are waiting for slow clients; try again later"}));
    resume(c);
}

void Loop::drop_line(const Connection& c) {
    if (c.route->method != "GET") return;  // a statement may be a short one
    for (const auto& call : workers_->take_waiting(c.who(), c.route->id))
        if (Connection* next = find(call->connection)) drop_reply(*next, true);
}

void Loop::answer(Connection& c, Answer reply) {
    if (c.state == ConnectionState::closed) return;
    if (c.open) c.open->hide_details(reply);
    end_trace(c, reply.status);
    if (reply.status == 503 && c.foreign && retries_only_after_close(c.parser->head())) {
        metrics_.answered(RouteId::elastic, 503, static_cast<double>(parts_.clock.monotonic_us() - c.began_us) / 1e6);
        return close(c);
    }
    // Senders that pipeline keep their order by this: behind events that were turned away for now, or whose fate is
    // unknown, nothing more of the connection is looked at. What is already here is dropped by finish().
    const bool is_for_now = reply.status == 429 || reply.status == 503 || reply.status == 504;
    if (c.route != nullptr && c.route->place == Place::ingest && is_for_now) {
        c.cut_short = c.keep_alive && !draining_;
        c.keep_alive = false;
    }
    c.status = reply.status;
    c.state = ConnectionState::sending;
    c.answered = true;
    write(c, whole_answer(std::move(reply),
                          {.keep_alive = c.keep_alive, .http10 = c.http10, .date = date_, .headers = c.cors},
                          c.head_only));
    if (c.state == ConnectionState::sending && c.unsent_bytes == 0) finish(c);
}

void Loop::finish(Connection& c) {
    if (c.guest != nullptr) {
        // A response to events says "Connection: close" when this node stops. Its client then sends again what it has
        // pipelined, so the other node must not store that. A pool's response may have promised to keep the connection.
        const bool has_events = c.route != nullptr && c.route->place == Place::ingest;
        c.guest->end = c.keep_alive || (draining_ && !has_events) ? PassEnd::done : PassEnd::done_and_close;
        return close(c);
    }
    const RouteId id = c.route != nullptr ? c.route->id : RouteId::none;
    const std::int64_t now = parts_.clock.monotonic_us();
    metrics_.answered(id, c.status, static_cast<double>(now - c.began_us) / 1e6);
    c.body.resize(0);
    c.flow.reset();
    c.is_live = false;
    c.call.reset();
    c.foreign.reset();
    if (c.open) open_ingest_.count(*std::exchange(c.open, nullptr), c.status);
    c.head_bytes = 0;
    if (!c.keep_alive || draining_) {
        // Unread input would turn the close into a reset, which can overtake the answer.
        return c.parser->complete() && c.pending.empty() && !c.cut_short ? close(c) : linger(c);
    }
    c.parser->reset();
    c.answered = false;
    c.state = ConnectionState::idle;
    c.mark_us = now;
    c.mark_bytes = 0;
}

void Loop::submit_events(Connection& c) {
    if (is_held_back(c)) return;
    std::string body = c.parser->take_body();
    if (c.foreign && !c.plan.translate) return answer(c, c.foreign->handshake(body));
    count_body(c, body.size());
    if (c.foreign) {
        check_translated_rows(parts_.catalog, options_.shards, c.caller, c.plan);
    } else if (c.caller.is_per_customer) {
        if (const Status own = statement::check_replaces_own_rows(*parts_.catalog.snapshot(), c.caller, c.plan.stream);
            !own) {
            metrics_.refused(Refusal::forbidden);
            return answer(c, refusal_for(c, problem_of(own.error())));
        }
    }
    // Requests from webhooks and browsers are never held, because those senders do not retry. Agents that use a foreign
    // protocol time out early, so they get the short hold.
    if (c.plan.request_fields.empty()) c.plan.hold_ms = c.foreign ? replica::short_hold_ms : replica::long_hold_ms;
    c.ticket = intake_.submit(c.id.value, std::move(c.plan), std::move(body), c.body.take());
}

void Loop::on_receipts() {
    intake_.collect(receipts_);
    for (const intake::Receipt& receipt : receipts_)
        if (Connection* c = find(ConnectionId(receipt.owner))) on_receipt(*c, receipt);
    receipts_.clear();
}

void Loop::on_receipt(Connection& c, const intake::Receipt& receipt) {
    CHECK(c.state == ConnectionState::busy);
    if (c.guest != nullptr && guests_.on_receipt(c, receipt)) return;
    count_receipt(c, receipt);
    if (auto next = c.foreign ? c.foreign->next_plan(receipt) : std::nullopt) {
        check_translated_rows(parts_.catalog, options_.shards, c.caller, *next);
        c.ticket = intake_.submit(c.id.value, std::move(*next), {}, budget_.lease(intake::Account::bodies));
        return;
    }
    if (receipt.outcome.answered_at < 0) {
        answer(c, c.foreign ? c.foreign->answer(receipt) : c.open ? c.open->answer(receipt) : ingest_answer(receipt));
        return resume(c);
    }
    c.body_print = receipt.body_print;
    unapplied_.push_back({{c.id, receipt.shard, receipt.outcome.applied_index, receipt.outcome.answered_at},
                          parts_.clock.monotonic_us() + unapplied_us_max});
}

// The answer to the first request with this key is in a file: not for the loop.
void Loop::replay_applied() {
    if (unapplied_.empty()) return;
    const std::int64_t now_us = parts_.clock.monotonic_us();
    for (const Unapplied& one : std::exchange(unapplied_, {})) {
        Connection* c = find(one.kept.connection);
        if (c == nullptr || c->state != ConnectionState::busy) continue;  // given up
        if (one.kept.shard->visible() >= one.kept.index) {
            if (workers_->submit(one.kept)) continue;
            metrics_.refused(Refusal::pool_queue);
            on(AnswerRead{c->id, Error{Errc::overloaded, "too many requests wait"}});
        } else if (now_us < one.until_us) {
            one.kept.shard->expect_reads();
            unapplied_.push_back(one);
        } else {
            on(AnswerRead{c->id, Error{Errc::overloaded, "the first request is stored but not applied yet"}});
        }
    }
}

void Loop::on(AnswerRead&& mail) {
    Connection* c = find(mail.connection);
    if (c == nullptr || c->state != ConnectionState::busy) return;  // given up
    answer(*c, replayed_answer(mail.kept, c->body_print));
    resume(*c);
}

void Loop::on(ReplyPart&& mail) {
    Connection* c = find(mail.connection);
    if (c == nullptr) return;
    // A WebSocket that has said its last, or an answer that was dropped: the thread that makes it did not know yet.
    const bool is_dropped = c->state == ConnectionState::sending && c->answered;
    if (c->state == ConnectionState::lingering || is_dropped) return;
    CHECK(c->flow != nullptr);
    if (mail.cut) return close(*c);
    if (c->state == ConnectionState::busy && !c->is_live) {
        // Of a streamed one as much may come to wait.
        const std::size_t bytes = std::max<std::size_t>(mail.bytes.size(), mail.last ? 0 : Reply::unsent_max);
        if (bytes > answer_bytes_tried && !budget_.may_queue_answer(bytes)) {
            drop_line(*c);
            return drop_reply(*c, mail.last);
        }
    }
    if (c->state == ConnectionState::upgraded) {
        write(*c, std::move(mail.bytes));
        if (mail.last) end_socket(*c);
        return;
    }
    if (mail.close) c->keep_alive = false;
    c->status = mail.status;
    c->state = ConnectionState::sending;
    c->answered = mail.last;
    if (!mail.bytes.empty()) write(*c, std::move(mail.bytes));
    if (c->state != ConnectionState::sending || !c->answered || c->unsent_bytes > 0) return;
    finish(*c);
    resume(*c);
}

}  // namespace weir::http
