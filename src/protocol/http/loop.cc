// Connections: accept, read, write, deadlines, the end. What the bytes mean is in connection.cc.
#include "http/detail/loop.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "http/detail/bearer.h"
#include "http/detail/body_pace.h"
#include "http/live/ws_handshake.h"
#include "http/serving/token_check.h"
#include "obs/log.h"
#include "os/clock.h"
#include "os/priority.h"
#include "tls/session.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <sys/socket.h>
#include <type_traits>
#include <utility>
#include <variant>

namespace weir::http {
namespace {

using intake::Account;

constexpr std::uint64_t tick_ms = 500;                   // one coarse timer for all connections
constexpr std::int64_t head_us_max = 10'000'000;         // a request's head, from its first byte
constexpr std::int64_t write_stall_us_max = 30'000'000;  // an answer that nobody reads
constexpr std::int64_t short_stall_us_max = 5'000'000;   // an unread answer, while memory is short
constexpr std::int64_t live_stall_us_max = 120'000'000;  // a tail: a pager may stand still for a while
constexpr std::uint64_t stopped_queries_ms = 1000;       // for answers to say that their queries were stopped
constexpr std::int64_t idle_us_max = 75'000'000;         // between requests
constexpr std::int64_t crowded_idle_us_max = 5'000'000;  // between requests, close to the connection limit
constexpr std::int64_t limit_warning_every_us = 60'000'000;
constexpr std::size_t answer_bytes_kept = 16 * limits::mib;  // by the allocator, when they have left
constexpr std::int64_t return_every_us = 2'000'000;          // where there is little room
constexpr unsigned vanished_ms_max = 120'000;  // a peer that acknowledges nothing that long is gone: no FIN ever comes

std::string too_slow(const BodyPace& pace) {
    const std::int64_t bytes_a_second = static_cast<std::int64_t>(pace.bytes) * 1'000'000 / pace.window_us;
    std::string text = concat("the body arrived more slowly than ", bytes_a_second / 1024, " KiB per second");
    if (pace.window_us != body_pace(0, false).window_us)
        text += ", the minimum for its size while memory is short; nothing was stored, send it again later";
    return text;
}

Result<net::Bound> bind_or_share(const ServerOptions& options) {
    Error bad{Errc::invalid_argument,
              "[http] listen must be host:port (an IP address or localhost): " + options.listen};
    const Result<os::HostPort> wanted = os::parse_host_port(options.listen);
    if (!wanted) return bad;
    Result<net::Bound> bound =
        options.socket < 0 ? net::bind_port(wanted.value(), false)
                           : net::Bound{{}, net::Socket(::fcntl(options.socket, F_DUPFD_CLOEXEC, 0)), net::Socket()};
    if (!bound && bound.error().code == Errc::invalid_argument) return bad;
    os::SocketAddress own;
    own.size = sizeof own.bytes;
    if (bound &&
        ::getsockname(bound.value().tcp.descriptor(), reinterpret_cast<sockaddr*>(&own.bytes), &own.size) == 0) {
        bound.value().address = own.host_port();
        return bound;
    }
    const int number = bound ? errno : bound.error().os_errno;
    const char* why =
        number == EADDRINUSE
            ? "address already in use; another program has that address: stop it, or choose another with --http"
        : number == EADDRNOTAVAIL ? "address not available"
        : number == EACCES        ? "permission denied"
                                  : std::strerror(number);
    return Error{Errc::io, concat("cannot listen on ", options.listen, ": ", why), number};
}

// The key of a client that cannot send the field Authorization.
std::optional<std::string> key_elsewhere(RouteId route, const RequestHead& head) {
    if (route == RouteId::socket) return key_of_protocols(head.ws_protocols);
    if (route != RouteId::influx) return std::nullopt;
    const auto query = parse_query(query_of(head.target));  // version 1 has ?u=NAME&p=PASSWORD
    return query ? std::optional<std::string>(parameter(query.value(), "p")) : std::nullopt;
}

// A body, a query or a tail may take hours. What is being stored is over in a moment, and whoever asked for other rules
// is still to hear of them.
bool may_last(const Connection& c) {
    if (c.state == ConnectionState::body || c.state == ConnectionState::upgraded) return true;
    if (c.state != ConnectionState::busy && c.state != ConnectionState::sending) return false;
    if (c.route == nullptr || c.route->id == RouteId::reload || c.route->id == RouteId::remove_key) return false;
    return c.route->place == Place::pool || c.route->place == Place::live;
}

}  // namespace

void Connection::set_reading(bool is_on) {
    if (state == ConnectionState::closed) return;
    reading = is_on && !half_closed;
    link->set_reading(reading);
}

std::string Connection::who() const {
    if (grant != nullptr) return grant->customer();
    return caller.name + '@' + caller.peer.substr(0, caller.peer.rfind(':'));
}

Result<std::unique_ptr<Loop>> Loop::open(const ServerOptions& options, ServerParts parts, auth::Authenticator& auth,
                                         LiveServer& live, std::shared_ptr<Mailbox> mailbox) {
    net::Bound bound = TRY(bind_or_share(options));
    std::unique_ptr<Loop> loop(new Loop(options, parts, auth, live, std::move(mailbox)));
    Loop& self = *loop;
    self.address_ = bound.address.text();
    // on_accept() has the limit of connections, because guests count too.
    self.net_ = TRY(net::Loop::open({SIZE_MAX, options.rules.tls, tick_ms}, self, parts.clock));
    self.net_->serve(std::move(bound), {.uses_tls = options.rules.tls != nullptr,
                                        .unacknowledged_ms_max = vanished_ms_max,
                                        .lingers_in_drain = true,
                                        .awaits_uploads = true});
    self.net_->watch(self.mailbox_->fd(), [&self] { self.on_mail(); });
    self.net_->watch(self.intake_.descriptor(), [&self] { self.on_receipts(); });
    return loop;
}

Loop::Loop(const ServerOptions& options, ServerParts parts, auth::Authenticator& auth, LiveServer& live,
           std::shared_ptr<Mailbox> mailbox)
    : options_(options),
      parts_(parts),
      mailbox_(std::move(mailbox)),
      rules_(std::make_shared<const AccessRules>(options.rules)),
      auth_(auth),
      live_(live),
      budget_(options.memory, parts.ledger != nullptr ? *parts.ledger : own_ledger_, parts.catalog, parts.clock),
      intake_({options.undeclared_streams, kept_answer, true, std::clamp<std::size_t>(os::usable_cores() / 4, 1, 3)},
              {parts.catalog, parts.metrics, parts.clock, options.shards}, budget_),
      short_sql_(parts),
      runs_(parts, options.shards, short_sql_),
      token_rates_(os::random_u64()),
      metrics_(parts.metrics),
      open_ingest_(auth, parts.metrics, parts.clock),
      passes_({*this, options, parts.catalog, parts.clock, budget_, mailbox_}, metrics_),
      guests_({*this, options, parts.catalog, parts.clock, budget_, mailbox_}, auth, live) {
    if (rules_->tls) metrics_.certificate_expires(rules_->tls->certificate().valid_until_ms);
}

void Loop::run(Workers& workers) {
    owned_.assert_owner();
    workers_ = &workers;
    date_ = http_date(parts_.clock.wall_ms());
    guests_.invite();
    net_->run();
    guests_.dismiss();
    owned_.release();
}

Connection& Loop::add_connection(net::Connection& link) {
    Connection& c = *(connections_[link.id()] = std::make_unique<Connection>());
    c.link = &link;
    c.id = ConnectionId(link.id());
    c.body = budget_.lease(Account::bodies);
    c.buffers = budget_.lease(Account::buffers);
    return c;
}

Connection* Loop::add_guest(Guest& guest) {
    if (connections_.size() >= limits::connections_max) return nullptr;
    guest.connection = ConnectionId(net_->take_id());
    Connection& c = add_connection(guest);
    c.guest = &guest;
    return &c;
}

std::size_t Loop::connection_limit() const {
    return std::min(options_.connections_max, rules_->tls ? tls_connections_max : SIZE_MAX);
}

// Close to the limit, idle connections make room, so that a client that leaks them cannot lock out health checks.
std::int64_t Loop::idle_limit_us() const {
    return connections_.size() * 10 > connection_limit() * 9 ? crowded_idle_us_max : idle_us_max;
}

void Loop::on_accept(net::Connection& link) {
    Connection& c = add_connection(link);
    if (connections_.size() > connection_limit()) {
        metrics_.refused(Refusal::connections);
        if (const std::int64_t now_us = parts_.clock.monotonic_us(); now_us >= next_limit_warning_us_) {
            next_limit_warning_us_ = now_us + limit_warning_every_us;
            obs::log(obs::Level::warning, "too_many_connections",
                     {{"port", "http"},
                      {"limit", std::to_string(connection_limit())},
                      {"peer", link.peer().host_port().text()},
                      {"try", "find the client that leaks connections, or raise the limit of open files"}});
        }
        return close(c);
    }
    if (rules_->tls) c.state = ConnectionState::handshake;
    metrics_.connections(connections_.size());
    c.caller.peer = link.peer().host_port().text();
}

void Loop::on_handshake(net::Connection& link) {
    Connection& c = *connections_.at(link.id());
    if (!hold(c)) turn_away(c);
}

std::string Loop::answer_to_plain_text() const {
    const Problem problem{
        .status = 400, .code = "https_required", .detail = "this port uses TLS: connect with https://"};
    return whole_answer(answer_of(problem), {.keep_alive = false, .date = date_}, false);
}

// A gRPC client cannot show the response, so the log says it too.
void Loop::refuse_http2(Connection& c) {
    constexpr const char* advice =
        "this port speaks HTTP/1.1, not gRPC or HTTP/2; nothing was stored. For an OpenTelemetry SDK, set "
        "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf";
    if (const std::int64_t now_us = parts_.clock.monotonic_us(); now_us >= next_http2_warning_us_) {
        next_http2_warning_us_ = now_us + limit_warning_every_us;
        obs::log(obs::Level::warning, "grpc_not_supported",
                 {{"peer", c.link->peer().host_port().text()}, {"error", advice}});
    }
    Problem problem = c.parser->failure();
    problem.detail = advice;
    fail(c, problem, Refusal::http2);
}

void Loop::on_refused(net::Connection& link, net::Refusal /*reason*/, const std::string& why) {
    metrics_.refused(why == net::late_handshake ? Refusal::header_time : Refusal::tls);
    Connection& c = *connections_.at(link.id());
    if (c.state != ConnectionState::handshake) return;
    c.state = ConnectionState::lingering;
    hold(c);
}

void Loop::on_open(net::Connection& link) {
    Connection& c = *connections_.at(link.id());
    c.mark_us = parts_.clock.monotonic_us();
    if (std::exchange(c.state, ConnectionState::idle) == ConnectionState::handshake) {
        c.session = budget_.lease(Account::sessions, tls::session_bytes);
        hold(c);
    }
    c.set_reading(true);
}

// The rest of a body goes right to where it stays.
std::span<char> Loop::read_space(net::Connection& link) {
    const Connection& c = *connections_.at(link.id());
    return c.state == ConnectionState::body && c.pending.empty() ? c.parser->body_space() : std::span<char>();
}

void Loop::on_bytes(net::Connection& link, std::string_view bytes) {
    Connection& c = *connections_.at(link.id());
    if (c.state == ConnectionState::lingering) return;
    if (c.state == ConnectionState::upgraded) {
        on_socket_bytes(c, bytes);
    } else if (c.state == ConnectionState::busy || c.state == ConnectionState::sending) {
        c.pending.append(bytes);
        if (c.pending.size() >= pending_bytes_max) c.set_reading(false);
    } else {
        if (c.pending.empty()) {
            const std::size_t used = drive(c, bytes);
            if (c.state != ConnectionState::closed && c.state != ConnectionState::lingering)
                c.pending.assign(bytes.substr(used));
        } else {
            c.pending.append(bytes);
            const std::size_t used = drive(c, c.pending);
            c.pending.erase(0, used);
        }
        // Frames that came right behind the handshake.
        if (c.state == ConnectionState::upgraded) on_socket_bytes(c, std::exchange(c.pending, {}));
    }
    if (!hold(c)) turn_away(c);
}

void Loop::on_end(net::Connection& link, bool is_cut) {
    Connection& c = *connections_.at(link.id());
    if (is_cut) return close(c);
    c.half_closed = true;
    if (c.flow) c.flow->hung_up.store(true);
    passes_.hang_up(c);
    // A complete request still gets its answer. A tail never completes, so it ends when the client closes its side.
    if (c.is_live || (c.state != ConnectionState::busy && c.state != ConnectionState::sending)) close(c);
}

void Loop::write(Connection& c, std::string&& bytes, bool counts) {
    // A WebSocket's handshake and pings do not count, and the node of a guest's client has its own.
    if (c.state == ConnectionState::closed || bytes.empty() || (c.guest != nullptr && !counts)) return;
    const std::size_t size = bytes.size(), memory = rules_->tls ? size : bytes.capacity();
    const net::Sent sent = c.link->send(std::move(bytes));
    if (sent == net::Sent::ended) return close(c);
    if (sent == net::Sent::all) {
        // A guest credits its output when that is fetched.
        if (counts && c.flow && c.guest == nullptr) c.flow->credits.post(static_cast<std::int64_t>(size));
        return;
    }
    if (c.unsent_bytes == 0) c.mark_us = parts_.clock.monotonic_us();
    c.unsent_bytes += size;
    // Of a larger one on(ReplyPart) has asked already. This is one that the socket would have taken of a reader.
    if (c.answered && !c.is_live && !budget_.may_queue_answer(size)) {
        metrics_.refused(Refusal::answer_memory);
        return close(c);
    }
    c.unsent.push_back(
        {counts, budget_.lease(Account::unsent, size), budget_.lease(Account::answers, c.is_live ? 0 : memory)});
    owes_memory_ |= budget_.bytes(Account::answers) > answer_bytes_kept;
}

void Loop::on_sent(net::Connection& link, bool is_ok) {
    Connection& c = *connections_.at(link.id());
    if (!is_ok) return close(c);
    const std::size_t bytes = c.unsent.front().bytes.bytes();
    const bool counts = c.unsent.front().counts;
    c.unsent.pop_front();
    c.unsent_bytes -= bytes;
    repay_memory();
    c.mark_us = parts_.clock.monotonic_us();
    if (counts && c.flow) c.flow->credits.post(static_cast<std::int64_t>(bytes));
    if (c.unsent_bytes > 0) return;
    if (c.state == ConnectionState::lingering) return link.finish();
    if (c.state != ConnectionState::sending || !c.answered) return;
    finish(c);
    resume(c);
}

void Loop::repay_memory() {
    if (!owes_memory_ || budget_.bytes(Account::answers) > limits::mib) return;
    owes_memory_ = !workers_->submit(ReturnMemory{});
}

void Loop::linger(Connection& c) {
    c.state = ConnectionState::lingering;
    c.mark_us = parts_.clock.monotonic_us();
    c.pending.clear();
    c.parser.reset();  // and the body that it may hold
    c.head_bytes = 0;
    hold(c);
    if (c.half_closed || c.guest != nullptr) return close(c);
    // finish() allows a silent client 2 s, and a slow reader may have longer for what waits.
    c.unsent_bytes == 0 ? c.link->finish() : c.set_reading(true);
}

void Loop::close(Connection& c) {
    if (c.state == ConnectionState::closed) return;
    // In HTTP/1.0 the end of the connection ends the answer: one that is not whole must not look so.
    const bool is_torn = c.http10 && c.state == ConnectionState::sending && (!c.answered || c.unsent_bytes > 0);
    passes_.end_all(c);
    c.state = ConnectionState::closed;
    c.guest = nullptr;
    if (c.flow) {
        c.flow->hung_up.store(true);
        c.flow->credits.post(std::int64_t(Flow::gone));
    }
    c.body.resize(0);
    c.buffers.resize(0);
    if (c.open) c.open->hold(0);
    intake_.cancel(c.ticket);
    c.link->close_with(is_torn ? net::Farewell::reset : net::Farewell::proper);
}

void Loop::forget(ConnectionId id) {
    close(*connections_.at(id.value));  // net may have closed it by itself
    connections_.erase(id.value);
    repay_memory();
    if (connections_.empty()) metrics_.body_bytes_in_flight(budget_.bytes(Account::bodies));
    metrics_.connections(connections_.size());
}

std::optional<std::uint64_t> Loop::before_sleep() {
    replay_applied();
    passes_.advance();
    guests_.advance();
    const bool must_poll = intake_.before_sleep() || !unapplied_.empty() || passes_.has_due();
    return must_poll ? std::optional<std::uint64_t>(intake::poll_ms) : std::nullopt;
}

void Loop::on_tick() {
    const std::int64_t now = parts_.clock.monotonic_us();
    date_ = http_date(parts_.clock.wall_ms());
    metrics_.body_bytes_in_flight(budget_.bytes(Account::bodies));
    workers_->expire(now);
    runs_.tick(now);
    intake_.expire();
    guests_.tick(now);
    if (!connections_.empty() && budget_.free_memory().is_tight() && now >= next_return_us_ &&
        workers_->submit(ReturnMemory{}))
        next_return_us_ = now + return_every_us;
    // close() only marks: the map changes in forget().
    for (auto& [id, c] : connections_)
        if (c->guest == nullptr && c->state != ConnectionState::closed) check_deadlines(*c, now);
}

// How long a client may take nothing of what waits for it.
std::int64_t Loop::stall_us_max(const Connection& c, std::int64_t now_us) const {
    if (!c.is_live) return now_us < answers_short_us_ ? short_stall_us_max : write_stall_us_max;
    const bool is_in_the_way = now_us < tails_short_us_ && c.unsent_bytes > tails_short_holders_;
    return is_in_the_way ? short_stall_us_max : live_stall_us_max;
}

void Loop::check_deadlines(Connection& c, std::int64_t now_us) {
    const std::int64_t since = now_us - c.mark_us;
    if (c.unsent_bytes > 0) {
        if (c.socket) c.socket->heard_us = now_us;  // a ping would stand behind all that: silence says nothing
        const std::size_t left = c.link->untaken_bytes();
        if (left != c.mark_bytes) {
            c.mark_bytes = left;
            c.mark_us = now_us;
        } else if (since > stall_us_max(c, now_us)) {
            metrics_.refused(Refusal::write_time);
            close(c);
        }
        return;
    }
    switch (c.state) {
        case ConnectionState::idle:
            if (since <= idle_limit_us()) return;
            metrics_.refused(Refusal::idle_time);
            return close(c);
        case ConnectionState::head: {
            if (since <= head_us_max) return;
            Problem p{.status = 408,
                      .code = "request_timeout",
                      .detail = "the request's headers took longer than 10 s to arrive",
                      .retryable = true};
            return fail(c, p, Refusal::header_time);
        }
        case ConnectionState::body:
        case ConnectionState::discarding: {
            const bool is_short = now_us < short_until_us_;
            const BodyPace pace = body_pace(c.body.bytes(), is_short);
            const bool is_new_pace = is_short && c.mark_us < short_since_us_;  // what came before went by the usual one
            if (!is_new_pace && since < pace.window_us) return;
            if (is_new_pace || c.parser->body_bytes() - c.mark_bytes >= pace.bytes) {
                c.mark_us = now_us;
                c.mark_bytes = c.parser->body_bytes();
                return;
            }
            // Senders that see a 408 take it for their own fault and drop the events.
            if (pace.window_us != body_pace(0, false).window_us)
                return fail(c, problem_of({Errc::overloaded, too_slow(pace)}), Refusal::body_memory);
            return fail(c, {.status = 408, .code = "request_timeout", .detail = too_slow(pace), .retryable = true},
                        Refusal::body_time);
        }
        case ConnectionState::upgraded:
            return tick_socket(c, now_us);
        case ConnectionState::busy:  // queries and the intake have their own deadlines
            if (c.is_held_back) submit_events(c);
            return;
        case ConnectionState::handshake:  // net has the deadlines of these two
        case ConnectionState::lingering:
        case ConnectionState::sending:
        case ConnectionState::closed:
            return;
    }
}

bool Loop::authenticate(Connection& c) {
    if (c.guest != nullptr) {
        guests_.identify(c);
        return true;
    }
    if (const auto token = offered_token(c.route, c.parser->head())) return authenticate_token(c, *token);
    const Permission needs = c.route != nullptr ? c.route->needs : Permission::read;
    const std::string_view route = c.route != nullptr ? c.route->pattern : "an unknown address";
    const RequestHead& sent = c.parser->head();
    auto key = c.route != nullptr && sent.authorizations == 0 ? key_elsewhere(c.route->id, sent) : std::nullopt;
    const auto with_key = key ? std::make_unique<RequestHead>(sent) : nullptr;
    if (key) {
        with_key->authorization = key->insert(0, "Bearer ");
        with_key->authorizations = 1;
    }
    const RequestHead& head = key ? *with_key : sent;
    const bool has_cookie = !head.cookie.empty() && head.authorizations == 0 && is_own_page(head, *rules_);
    const auto logins = logins_in(has_cookie ? head.cookie : "", *rules_);
    auto problem = check_bearer(auth_, head, needs, route, c.caller, logins.empty() ? nullptr : logins.back());
    // What a browser sends that is not of an origin the operator named; behind a proxy that one may be this page's own.
    const bool is_page = is_browser(head) && (c.origin.empty() || same_text(head.sec_fetch_site, "same-origin"));
    c.caller.only_reads = rules_->page_reads_only && (is_page || c.caller.login);
    const bool changes = needs == Permission::write || needs == Permission::admin;
    if (!problem && changes) {
        if (const Status allowed = auth_.check_changes(c.caller, route); !allowed)
            problem = problem_of(allowed.error());
    }
    if (problem) refuse(c, *problem, problem->status == 401 ? Refusal::unauthorised : Refusal::forbidden);
    return !problem;
}

Connection* Loop::find(ConnectionId id) {
    const auto found = connections_.find(id.value);
    return found == connections_.end() || found->second->state == ConnectionState::closed ? nullptr
                                                                                          : found->second.get();
}

void Loop::on_mail() {
    owned_.assert_owner();
    mailbox_->drain(mail_);
    const auto deliver = [this]<class M>(M&& mail) {
        if constexpr (std::is_same_v<M, GuestCalled>)
            guests_.on(std::forward<M>(mail));
        else if constexpr (std::is_same_v<M, StatementElsewhere> || std::is_same_v<M, PassRefreshed> ||
                           std::is_same_v<M, PassAnswered>)
            passes_.on(std::forward<M>(mail));
        else
            on(std::forward<M>(mail));
    };
    for (Mail& mail : mail_)
        std::visit(deliver, std::move(mail));
    mail_.clear();  // an answer that found no room is still in it
}

void Loop::on(QueryFound&& mail) {
    Connection* c = find(mail.call->connection);
    const std::size_t bytes = mail.call->body.capacity();
    const bool is_inflated = c != nullptr && c->state == ConnectionState::busy && bytes > c->body.bytes();
    const bool has_room = !is_inflated || budget_.hold_body(c->body, bytes);
    if ((has_room && workers_->submit(std::move(mail.call))) || c == nullptr) return;
    turn_call_away(*c);
    resume(*c);
}

void Loop::on(TailsWait&& mail) {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    const bool goes_on = now_us < tails_short_us_;
    tails_short_holders_ = goes_on ? std::min(tails_short_holders_, mail.holders) : mail.holders;
    tails_short_us_ = now_us + shortage_us;
}

void Loop::on(RulesChanged&& mail) {
    const auto before = std::exchange(rules_, std::move(mail.rules));
    auth_.change(rules_->keys);
    if (rules_->tls) net_->set_certificate(rules_->tls);
    if (rules_->tls) metrics_.certificate_expires(rules_->tls->certificate().valid_until_ms);
    for (auto& [id, connection] : connections_) {
        Connection& c = *connection;
        if (c.guest != nullptr || !may_last(c)) continue;
        const bool has_good_origin = c.origin.empty() || allows_origin(*rules_, c.origin);
        const bool is_open = c.route != nullptr && c.route->needs == Permission::open;
        const bool has_rights = c.caller.login
                                    ? auth::find_login(rules_->logins, *c.caller.login) != nullptr
                                    : is_open || auth::is_still_valid(c.caller.name, before->keys, rules_->keys);
        const bool has_good_token =
            c.grant == nullptr || token_secret(options_, *before) == token_secret(options_, *rules_);
        if (has_good_origin && has_rights && has_good_token) continue;
        if (c.state == ConnectionState::upgraded)
            close_socket(c, WsClose::policy, "the API key or origin is no longer allowed");
        else
            close(c);
    }
}

void Loop::on_drain() {
    draining_ = true;
    passes_.stop_tails();
    live_.stop();
    for (auto& [id, c] : connections_) {
        c->keep_alive = false;
        if (c->state == ConnectionState::idle) close(*c);
    }
}

std::uint64_t Loop::on_drain_timeout() {
    const bool is_over = std::exchange(has_stopped_queries_, true);
    // Kills and does not wait: what runs comes back with an error, and a moment is left to say so.
    if (!is_over) parts_.queries.stop();
    if (!is_over && parts_.own_queries != nullptr) parts_.own_queries->stop();
    for (auto& [id, c] : connections_)
        if (is_over || !c->flow) close(*c);
    return is_over ? 0 : stopped_queries_ms;
}

}  // namespace weir::http
